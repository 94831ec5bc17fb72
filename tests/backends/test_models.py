"""Models of named systems: each fails over within the range that its table gives."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.analyse import verdicts
from replication.analysis.findings import Verdict
from replication.analysis.metrics.failover import failovers
from replication.analysis.view import View
from replication.backends.models import models
from replication.backends.registry import load_backend
from replication.cli import main
from replication.errors import ConfigError
from replication.fuzz.seeds import run_seed
from replication.history import History
from replication.plan.load import find_scenario, load_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate

pytestmark = pytest.mark.long  # it simulates many clusters

FAMILIES = {name: load_backend(f"like:{name}").family for name in models()}
REPLACED = [name for name, model in models().items() if model.outage]
LEADERLESS = [name for name, family in FAMILIES.items() if family is Family.LEADERLESS]
MANUAL = ["mysql", "mysql-semi-sync"]


def planned(name: str, *overrides: str) -> Plan:
    choice = f"cluster.{FAMILIES[name]}=like:{name}"
    return load_scenario("leader-crash", [choice, "rate=40/s", *overrides]).plan


def outage_s(history: History) -> float:
    """Return how long it took from the crash to the first acknowledged write."""
    (failover,) = failovers(View(history))
    (step,) = (each for each in failover.steps if each.name == "first acknowledged write")
    assert step.after_fault_ns is not None
    return step.after_fault_ns / 1e9


@pytest.mark.parametrize("name", REPLACED)
def test_nobody_can_write_for_as_long_as_the_table_says(name: str) -> None:
    plan = planned(name)
    history = simulate(plan, Family.LEADER, load_only=True).history
    assert history.problems == []
    promised = history.promises.election
    outage = models()[name].outage
    assert promised is not None
    assert outage is not None
    # The last word of a leader may be a heartbeat old when it dies.
    assert outage[0] - promised.heartbeat_ns / 1e9 <= outage_s(history) <= outage[1]


@pytest.mark.parametrize("name", MANUAL)
def test_a_leader_that_only_an_operator_replaces_is_missed_until_it_is_back(name: str) -> None:
    plan = planned(name)
    history = simulate(plan, Family.LEADER, load_only=True).history
    assert 3 < outage_s(history) < 4, "the fault lasts 3 s"
    assert "No standby takes over by itself" in plan.remark


def test_an_operator_promotes_a_replica_of_mysql() -> None:
    transfer = {"kind": "transfer", "at": "4s"}
    tables = planned("mysql", "fault[1].for=5s").scenario
    tables = {**tables, "fault": [*tables["fault"], transfer]}
    plan = read_scenario(tables, "by-hand", "by-hand.toml").plan
    history = simulate(plan, Family.LEADER, load_only=True).history
    assert [each.problem for each in history.faults] == [None, None]
    found = failovers(View(history))[0]
    assert 1e9 < found.write_outage_ns < 2.5e9, "the leader dies at 2.5 s and is back at 7.5 s"


@pytest.mark.parametrize("name", LEADERLESS)
def test_leaderless_models_keep_their_promises(name: str) -> None:
    found = verdicts(simulate(planned(name), Family.LEADERLESS).history)
    broken = [each for each in found.values() if each.verdict is Verdict.VIOLATED]
    assert not [each.title for each in broken if each.promised]


def test_a_slow_failover_gets_a_longer_run_with_as_many_operations() -> None:
    usual, slow = planned("etcd"), planned("rds")
    assert usual.timing.duration_ns == 8_000_000_000
    times = slow.timing.duration_ns // usual.timing.duration_ns
    assert f"{times} times as long" in slow.remark
    assert "times as long" not in usual.remark
    assert [each.at_ns for each in slow.faults] == [each.at_ns * times for each in usual.faults]
    assert slow.timing.operation_timeout_ns == usual.timing.operation_timeout_ns
    counts = [
        sum(1 for client in plan.clients for _ in plan.operations(client.name))
        for plan in (usual, slow)
    ]
    assert counts[0] / 2 < counts[1] < counts[0] * 2


def test_a_scenario_expects_nothing_of_a_model_that_it_does_not_name(tmp_path: Path) -> None:
    assert {each.side for each in planned("mongodb").expectations} == {Family.LEADERLESS}
    file = tmp_path / "mine.toml"
    text = find_scenario("leader-crash").read_text()
    file.write_text(text.replace("nodes = 5", 'nodes = 5\nleader = "like:mongodb"'))
    assert {each.side for each in load_scenario(file).plan.expectations} == {*Family}


def test_its_settings_can_be_changed_like_any_others() -> None:
    settings = planned("rds", "promotion_delay=9s").backends[Family.LEADER].settings
    assert settings.promotion_delay_ns == 9_000_000_000
    assert settings.lease_ns == 27_000_000_000


def test_the_scenario_says_whose_timeouts_are_fitted_to_the_outage() -> None:
    """Their outage is in the documented range because it was put there."""
    for variant in load_scenario("failover-as-shipped").variants:
        name = variant.removeprefix("like-").removesuffix("-fitted")
        deciding = {"detection_timeout", "election_timeout_min"}
        fitted = bool(deciding & models()[name].fitted.keys())
        assert variant.endswith("-fitted") == fitted, variant


def test_every_figure_is_documented_or_fitted_and_has_a_source() -> None:
    for name, model in models().items():
        assert not model.documented.keys() & model.fitted.keys(), name
        assert model.source, name
        assert model.lacks, name


def test_the_command_line_tells_where_the_figures_come_from() -> None:
    told = CliRunner().invoke(main, ["settings", "like:rds"]).output
    assert "modelled on Amazon RDS" in told
    assert "60 to 120 s, documented" in told
    assert "Amazon RDS User Guide" in told
    assert "(fitted)" in told
    listed = CliRunner().invoke(main, ["systems"]).output
    assert all(f"like:{name}" in listed for name in models())


def test_an_unknown_model_is_answered_with_those_that_exist() -> None:
    with pytest.raises(ConfigError, match='no model "like:oracle"; there are: postgresql, rds'):
        load_backend("like:oracle")
    with pytest.raises(ConfigError, match='did you mean "like:rds"'):
        load_backend("rds")


def test_a_cluster_may_take_as_long_to_serve_as_its_failover_takes() -> None:
    """At seed 5 the leader dies shortly before the end: a new one serves 80 s later, not 30."""
    scenario = load_scenario(
        "tests/support/fast_storm.toml", ["cluster.leader=like:rds"]
    ).plan.scenario
    assert run_seed(scenario, "storm", 5, Family.LEADER).failure is None
