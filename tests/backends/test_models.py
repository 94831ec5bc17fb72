"""Models of named systems: each fails over within the outage range in ``models.toml``."""

from collections import Counter
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.analyse import analyse
from replication.analysis.metrics.availability.failover import failovers
from replication.analysis.metrics.lookup import metric_value
from replication.backends.measured import OUTAGE, find_measurement
from replication.backends.models import load_models
from replication.backends.registry import load_backend
from replication.checker.findings import Verdict
from replication.checker.view import View
from replication.cli import main
from replication.errors import ConfigError
from replication.experiments.fuzz.seeds import run_seed
from replication.history import History
from replication.plan.load import find_scenario, load_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.notes import note_texts
from tests.support.shortcuts import run_checks

pytestmark = pytest.mark.long  # it simulates many clusters

FAMILIES = {name: load_backend(f"like:{name}").family for name in load_models()}
AUTOMATIC_FAILOVER = [name for name, model in load_models().items() if model.outage]
LEADERLESS = [name for name, family in FAMILIES.items() if family is Family.LEADERLESS]
MANUAL_FAILOVER = ["mysql", "mysql-semi-sync"]


def plan_with_model(name: str, *overrides: str) -> Plan:
    choice = f"cluster.{FAMILIES[name]}=like:{name}"
    return load_scenario("leader-crash", [choice, "rate=40/s", "run.stretch=true", *overrides]).plan


def outage_s(history: History) -> float:
    """Return how long it took from the crash to the first acknowledged write."""
    (failover,) = failovers(View(history))
    (step,) = (step for step in failover.steps if step.name == "first acknowledged write")
    assert step.after_fault_ns is not None
    return step.after_fault_ns / 1e9


@pytest.mark.parametrize("name", AUTOMATIC_FAILOVER)
def test_write_outage_is_within_the_range_of_the_model(name: str) -> None:
    """The range is that of a lost machine, which like a paused node closes no connections."""
    notices_exits = load_models()[name].presets.get("elect_on_disconnect")
    plan = plan_with_model(name, *(["fault[1].kind=pause"] if notices_exits else []))
    history = simulate(plan, Family.LEADER, load_only=True).history
    assert history.problems == []
    election = history.promises.election
    outage = load_models()[name].outage
    assert election is not None
    assert outage is not None
    # The leader's last heartbeat may be one interval old when it crashes.
    assert outage[0] - election.heartbeat_ns / 1e9 <= outage_s(history) <= outage[1]


@pytest.mark.parametrize("name", MANUAL_FAILOVER)
def test_manual_failover_leaves_writes_unavailable_until_the_leader_restarts(name: str) -> None:
    plan = plan_with_model(name, "restart_delay=0s", "reconnect_interval=100ms")
    history = simulate(plan, Family.LEADER, load_only=True).history
    assert 3 < outage_s(history) < 4, "the fault lasts 3 s"
    assert note_texts(plan.notes, "manual-failover")


@pytest.mark.parametrize(
    ("name", "overrides", "readers"),
    [
        ("dynamodb", (), 3),
        ("zookeeper", (), 3),
        ("galera", (), 3),
        ("mongodb", (), 1),
        ("dynamodb", ("default_read=linearizable",), 1),
    ],
)
def test_reads_go_to_any_replica_only_where_the_product_sends_them_there(
    name: str, overrides: tuple[str, ...], readers: int
) -> None:
    plan = plan_with_model(
        name, "cluster.nodes=3", "rate=10/s", "workload.keys.count=2", *overrides
    ).as_control()
    history = simulate(plan, Family.LEADER, load_only=True).history
    late = history.operations[len(history.operations) // 2 :]  # all clients know the leader by now
    ((key, _),) = Counter(op.key for op in late).most_common(1)  # each range has its own leader
    assert len({op.node for op in late if op.key == key and not op.kind.is_write}) == readers
    assert len({op.node for op in late if op.key == key and op.kind.is_write}) == 1


def test_operator_can_promote_a_mysql_replica() -> None:
    transfer = {"kind": "transfer", "at": "4s"}
    tables = plan_with_model("mysql", "fault[1].for=5s").scenario
    tables = {**tables, "fault": [*tables["fault"], transfer]}
    plan = read_scenario(tables, "by-hand", "by-hand.toml").plan
    history = simulate(plan, Family.LEADER, load_only=True).history
    assert [fault.problem for fault in history.faults] == [None, None]
    failover = failovers(View(history))[0]
    assert 1e9 < failover.write_outage_ns < 2.5e9, (
        "the leader crashes at 2.5 s and restarts at 7.5 s"
    )


@pytest.mark.parametrize("name", LEADERLESS)
def test_leaderless_models_meet_their_guarantees(name: str) -> None:
    findings = run_checks(simulate(plan_with_model(name), Family.LEADERLESS).history)
    violated = [finding for finding in findings.values() if finding.verdict is Verdict.VIOLATED]
    assert not [finding.title for finding in violated if finding.promised]


def test_slow_failover_stretches_the_run_but_keeps_the_operation_count() -> None:
    usual, slow = plan_with_model("etcd"), plan_with_model("rds")
    assert usual.timing.duration_ns == 8_000_000_000
    times = slow.timing.duration_ns // usual.timing.duration_ns
    assert (usual.stretch, slow.stretch) == (1, times)
    expected_ns = [fault.at_ns * times for fault in usual.faults]
    assert [fault.at_ns for fault in slow.faults] == expected_ns
    assert slow.timing.operation_timeout_ns == usual.timing.operation_timeout_ns
    counts = [
        sum(1 for client in plan.clients for _ in plan.operations(client.name))
        for plan in (usual, slow)
    ]
    assert counts[0] / 2 < counts[1] < counts[0] * 2


def test_expectations_apply_only_to_a_model_that_the_scenario_names(tmp_path: Path) -> None:
    assert {expectation.side for expectation in plan_with_model("mongodb").expectations} == {
        Family.LEADERLESS
    }
    file = tmp_path / "mine.toml"
    text = find_scenario("leader-crash").read_text()
    file.write_text(text.replace("nodes = 5", 'nodes = 5\nleader = "like:mongodb"'))
    assert {expectation.side for expectation in load_scenario(file).plan.expectations} == {*Family}


def test_model_settings_can_be_overridden() -> None:
    plan = plan_with_model("redis-cluster", "min_replicas=1")
    settings = plan.backends[Family.LEADER].settings
    assert (settings.min_replicas, settings.detection_timeout_ns) == (1, 15_000_000_000)


def test_variant_names_mark_models_with_fitted_timeouts() -> None:
    """Their outage is in the documented range by construction."""
    for variant in load_scenario("failover-as-shipped").variants:
        name = variant.removeprefix("like-").removesuffix("-fitted")
        deciding = {"detection_timeout", "election_timeout_min"}
        fitted = bool(deciding & load_models()[name].fitted.keys())
        assert variant.endswith("-fitted") == fitted, variant


def test_the_failover_as_shipped_is_that_after_a_lost_machine() -> None:
    """ZooKeeper notices a killed process at once, and a lost machine only by its timeout."""
    plan = load_scenario("failover-as-shipped:like-zookeeper").plan
    outage_ns = metric_value(analyse(simulate(plan, Family.LEADER).history), "write-outage")
    shortest_s, longest_s = load_models()["zookeeper"].outage
    assert shortest_s <= outage_ns / 1e9 <= longest_s


def test_every_setting_is_documented_or_fitted_and_has_a_source() -> None:
    for name, model in load_models().items():
        assert not model.documented.keys() & model.fitted.keys(), name
        assert model.source, name


def test_settings_command_shows_the_sources_of_a_model() -> None:
    output = " ".join(CliRunner().invoke(main, ["settings", "like:rds"]).output.split())
    assert "RDS Multi-AZ (model)" in output
    assert "60 to 120 s, documented (typical)" in output
    assert "Amazon RDS User Guide" in output
    assert "(fitted)" in output
    assert all(text in output for text in load_models()["rds"].imitates)
    listed = CliRunner().invoke(main, ["systems"]).output
    assert all(f"like:{name}" in listed for name in load_models())


def test_outage_of_a_model_is_stated_with_the_worst_measured_one() -> None:
    for name in ("postgresql", "redis-cluster"):
        model = load_models()[name]
        worst = find_measurement(model.measured, OUTAGE)
        assert worst is not None
        assert model.outage_description.endswith(f"measured up to {worst.value / 1e9:.1f} s")
    assert load_models()["mongodb"].outage_description == "under 12 s, documented (median)"


def test_unknown_model_error_names_the_list_or_one_model() -> None:
    with pytest.raises(ConfigError, match='no model "like:oracle"; `replication systems` lists'):
        load_backend("like:oracle")
    with pytest.raises(ConfigError, match='did you mean "like:rds"'):
        load_backend("rds")


def test_recovery_timeout_allows_for_a_slow_failover() -> None:
    """With seed 5 the leader crashes near the end; the failover takes 80 s, not 30."""
    scenario = load_scenario(
        "tests/support/fast_storm.toml", ["cluster.leader=like:rds"]
    ).plan.scenario
    assert run_seed(scenario, "storm", 5, Family.LEADER).failure is None
