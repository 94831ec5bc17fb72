"""What the metrics of the main figures count, and what they divide by."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.history import Outcome
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.histories import Script


def test_an_update_that_timed_out_is_not_acknowledged():
    script = Script()
    script.history.read_modify_write = True
    for start, outcome in enumerate([Outcome.OK, Outcome.UNKNOWN, Outcome.FAIL]):
        script.write("c1", "k", 10 * start, 10 * start + 1, outcome=outcome)
    assert metric_value(analyse(script.history), "acknowledged-updates") == 1


@pytest.mark.long
def test_a_partition_has_its_own_stale_reads_and_its_discarded_writes_count_as_lost():
    timing = ["run.duration=1500ms", "run.warmup=0s", "fault[1].at=500ms", "fault[1].for=500ms"]
    settings = [*timing, "w=1", "r=1", "versions=lww", "workload.keys.count=4"]
    plan = load_scenario("single-fault:leader-partition", settings).plan
    side = analyse(simulate(plan, Family.LEADERLESS).history)
    during = next(window for window in side.windows if window.name == "during")
    share = metric_value(side, "fault-stale-share")
    assert share == during.stale_reads / during.reads.due > metric_value(side, "stale-share")
    assert metric_value(side, "lost-writes") == 0
    assert metric_value(side, "lost-or-discarded") == metric_value(side, "lww-discarded") > 0


@pytest.mark.long
def test_concurrent_blind_puts_in_a_linearizable_run_are_not_lost():
    timing = ["run.duration=300ms", "run.warmup=0s", "fault=[]", "rate=500/s"]
    settings = [*timing, "versions=lww", "workload.keys.count=1", "workload.mix={put=1}"]
    plan = load_scenario("single-fault:leader-crash", settings).plan
    side = analyse(simulate(plan, Family.LEADERLESS).history)
    assert metric_value(side, "lww-discarded") > metric_value(side, "lost-or-discarded") == 0
