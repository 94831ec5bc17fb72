"""The advice ends with a command that tests a latency limit on the advised designs."""

import json
import shlex
from dataclasses import replace

import pytest
from click.testing import CliRunner

from replication.addons.decide import measure
from replication.addons.decide.candidates import candidates
from replication.addons.decide.latency_setup import setup_text
from replication.addons.decide.needs import Needs
from replication.addons.decide.page import summary
from replication.addons.decide.trials import CRASH, FAULT_FREE, PARTITION, SLOW, seed_count
from replication.cli import main
from tests.support.advice_sample import THREE_CONTINENTS, advice_for, design_of
from tests.support.harness.failover_page import plan

ZONES = Needs(zones=("a", "b", "c"))
REGIONS = Needs(regions=THREE_CONTINENTS, may_read_stale=True)


@pytest.mark.long
def test_the_last_line_of_the_advice_runs_and_judges_the_limits(tmp_path, monkeypatch):
    for module in measure.__name__, "replication.addons.decide.recommend":
        monkeypatch.setattr(f"{module}.candidates", lambda needs: candidates(needs)[5:6])
    needs = Needs(reads_per_s=0, writes_per_s=40)
    advice, _ = measure.decide(needs, tmp_path, lambda _: None, workers=1)
    *_, command = summary(advice)
    options = ["--seed", "1", "--workers", "1", "--format", "json", "--out", str(tmp_path)]
    result = CliRunner().invoke(main, [*shlex.split(command.text)[1:], *options])
    assert result.exit_code in (0, 1), result.output
    [column] = json.loads(result.stdout)["columns"]
    assert [*column["limits"]] == ["write p99 below 50 ms"]
    assert {*column["limits"].values()} <= {"valid", "violated"}


@pytest.mark.long
@pytest.mark.parametrize("needs", [ZONES, REGIONS])
def test_the_setup_of_every_design_has_the_users_rate_and_both_limits(tmp_path, needs):
    for design in candidates(needs):
        advice = replace(advice_for(needs), advised=design, tied=())
        _, report, experiments = plan(tmp_path, setup_text(advice))
        [column], setup = report.columns, experiments[0].setup
        assert [limit.name for limit in column.limits] == ["write-p99", "read-p99"]
        assert setup.backend.name == design.backend
        assert setup.plan.workload.arrival.rate_per_s == needs.rate


@pytest.mark.parametrize(
    ("needs", "design", "counts"),
    [
        (ZONES, "consensus", [1, 3, 3, 1]),
        (ZONES, "quorum-last", [1, 1, 1, 1]),
        (REGIONS, "asynchronous", [3, 3, 3, 1]),
        (REGIONS, "quorum-last", [3, 3, 1, 1]),
    ],
)
def test_a_trial_is_repeated_only_if_its_seed_can_change_the_advice(needs, design, counts):
    trials = FAULT_FREE, CRASH, PARTITION, SLOW
    assert [seed_count(needs, design_of(needs, design), trial) for trial in trials] == counts
