"""The trial that isolates a region, and the summary of its runs."""

from math import inf

import pytest

from replication.addons.decide.candidates import candidates
from replication.addons.decide.figures import design_losses, trial_outages, worst
from replication.addons.decide.needs import Needs
from replication.addons.decide.partition import summarize_partition
from replication.addons.decide.trials import PARTITION, Trial, scenario_tables, trial_names
from replication.analysis.analyse import analyse
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.advice_sample import fake_trials

# The best region for the leader is not the first one.
NEEDS = Needs(("ap-southeast", "eu-central", "us-east"), may_lose_writes=True, may_read_stale=True)


def test_only_several_regions_get_a_partition() -> None:
    assert PARTITION in trial_names(NEEDS)
    assert PARTITION not in trial_names(Needs(("eu-central",)))


@pytest.mark.long
@pytest.mark.parametrize("key", ["consensus", "asynchronous", "quorum-last"])
def test_partition_isolates_the_leaders_region_and_reports_each_side(key: str) -> None:
    [design] = [entry for entry in candidates(NEEDS) if entry.key == key]
    plan = read_scenario(scenario_tables(NEEDS, design, PARTITION), key, "the needs").plan
    side = analyse(simulate(plan, Family(design.side), invariants=False).history)
    others = fake_trials(design)
    trials = [Trial(PARTITION, others[0].run, side), *others]
    summary = summarize_partition(NEEDS, trials)
    assert summary is not None
    assert summary.outage_ns == summary.others.outage_ns
    assert summary.outage_ns in [figure.value for figure in trial_outages(NEEDS, design, trials)]
    if key == "consensus":
        assert summary.isolated.outage_ns == inf
        assert 10**9 < summary.others.outage_ns < 10**10
        assert summary.lost_writes == 0
    elif key == "asynchronous":
        assert summary.others.outage_ns > 20 * 10**9
        assert worst(list(design_losses(NEEDS, design, trials))).value == summary.lost_writes > 10
    else:
        assert (summary.isolated.outage_ns, summary.others.outage_ns) == (0, 0)
        assert summary.isolated.success_rate == 1
