"""Models give the documented answer of their product."""

import shlex
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication import api
from replication.analysis.analyse import analyse
from replication.backends.models import load_models
from replication.backends.registry import LIKE
from replication.cli import main
from replication.history import History, Outcome
from replication.plan.model import FaultKind
from replication.plan.scenario import Scenario, read_scenario
from replication.protocol import SECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.harness.model_pairs import leader_fault, writes_of_other_nodes


def scenario(
    model: str, nodes: int, *faults: Any, duration_s: int = 10, settings: Any = (), **workload: Any
) -> Scenario:
    tables = {
        "title": "A model under a fault",
        "question": "Does it behave like its product?",
        "run": {"side": "leader", "duration": f"{duration_s}s"},
        "cluster": {"leader": LIKE + model, "nodes": nodes},
        "leader": {LIKE + model: dict(settings)},
        "workload": {
            "clients": 4,
            "arrival": {"kind": "open", "rate": f"{120 / duration_s:.2f}/s"},
            "keys": {"count": 150},
            **workload,
        },
        "fault": [*faults],
    }
    return read_scenario(tables, "known-answer", "known-answer.toml")


def history_of(chosen: Scenario) -> History:
    history = simulate(chosen.plan, Family.LEADER).history
    assert history.problems == []
    return history


@pytest.mark.long
@pytest.mark.parametrize(
    ("model", "kind", "duration_s", "loses_writes"),
    [
        ("rds", "kill", 130, False),
        ("rds", "partition", 130, False),
        ("postgresql", "kill", 40, False),
        ("postgresql", "partition", 40, True),
    ],
)
def test_two_nodes_fail_over(model: str, kind: str, duration_s: int, loses_writes: bool) -> None:
    history = history_of(scenario(model, 2, leader_fault(kind, 5), duration_s=duration_s))
    assert history.faults[0].injected_ns is not None
    outage_ns = writes_of_other_nodes(history)[0].invoke_ns - history.faults[0].injected_ns
    low_s, high_s = load_models()[model].outage or ()
    assert (low_s - 1) * SECOND_NS < outage_ns < high_s * SECOND_NS
    assert history.promises.durable == (model == "rds")
    assert (analyse(history).conflicts.lost_count > 0) == loses_writes


@pytest.mark.long
def test_an_empty_redis_master_wipes_its_replicas() -> None:
    history = history_of(scenario("redis-sentinel", 3, leader_fault("wipe", 5, **{"for": "2s"})))
    assert writes_of_other_nodes(history) == []
    assert analyse(history).conflicts.lost_count > 10


@pytest.mark.long
@pytest.mark.parametrize(("levels", "loses_writes"), [({}, False), ({"put": "one"}, True)])
def test_mongodb_rolls_back_acknowledged_writes_only_with_w_1(
    levels: dict[str, str], loses_writes: bool
) -> None:
    partition = leader_fault("partition", 2)
    history = history_of(
        scenario("mongodb", 3, partition, duration_s=20, consistency={"leader": levels})
    )
    assert writes_of_other_nodes(history)
    assert history.promises.durable != loses_writes
    assert (analyse(history).conflicts.lost_count > 0) == loses_writes


@pytest.mark.long
@pytest.mark.parametrize(
    ("model", "needs_leader"), [("mongodb", True), ("group-replication", True), ("dynamodb", False)]
)
def test_default_reads_wait_for_a_failover_only_if_they_go_to_the_primary(
    model: str, needs_leader: bool
) -> None:
    history = history_of(scenario(model, 3, leader_fault("kill", 1), duration_s=15))
    killed_ns = history.faults[0].injected_ns
    elected_ns = writes_of_other_nodes(history)[0].complete_ns
    reads = [op for op in history.operations if not op.kind.is_write and op.outcome is Outcome.OK]
    early = [
        op
        for op in reads
        if killed_ns < op.invoke_ns < op.complete_ns < (killed_ns + elected_ns) / 2
    ]
    assert bool(early) != needs_leader
    assert reads[-1].invoke_ns > elected_ns


FOLLOWER = {**leader_fault("kill", 1), "target": "follower"}


def last_write_s(history: History) -> float:
    """Return when the last write was acknowledged during the workload."""
    writes = (op for op in history.operations if op.kind.is_write and op.outcome is Outcome.OK)
    times_ns = (op.complete_ns or 0 for op in writes)
    return (max(t for t in times_ns if t < history.load_end_ns) - history.load_start_ns) / SECOND_NS


@pytest.mark.long
@pytest.mark.parametrize(("value_bytes", "is_promoted"), [(100_000, False), (100, True)])
def test_patroni_promotes_no_standby_that_is_far_behind(
    value_bytes: int, is_promoted: bool
) -> None:
    faults = {**FOLLOWER, "until": "21s"}, leader_fault("kill", 20)
    chosen = scenario("postgresql", 2, *faults, duration_s=60, value_bytes=value_bytes)
    history = history_of(chosen)
    assert (last_write_s(history) > 40) == is_promoted
    assert (analyse(history).conflicts.lost_count > 0) == is_promoted


def test_patroni_in_synchronous_mode_goes_on_without_its_standby() -> None:
    settings = {"synchronous_mode": True}
    history = history_of(scenario("postgresql", 2, FOLLOWER, duration_s=40, settings=settings))
    assert history.promises.durable
    assert last_write_s(history) > 35


@pytest.mark.long
@pytest.mark.parametrize(("kind", "serves"), [("stop", True), ("kill", False)])
@pytest.mark.parametrize("target", ["leader", "follower"])
def test_the_last_galera_node_serves_if_the_others_have_shut_down(
    kind: str, target: str, serves: bool
) -> None:
    faults = ({"kind": kind, "target": target, "at": at} for at in ("2s", "10s"))
    history = history_of(scenario("galera", 3, *faults, duration_s=20))
    side = analyse(history)
    assert (last_write_s(history) > 18) == serves
    assert side.verdict == "valid"
    assert {replica.node for replica in history.contents} == {*history.nodes}
    assert not serves or side.availability["writes"].longest_outage_ns < SECOND_NS


@pytest.mark.long
@pytest.mark.parametrize(("min_replicas", "accepts_s"), [(0, 40), (1, 10)])
def test_an_isolated_redis_master_stops_with_min_replicas(
    min_replicas: int, accepts_s: int
) -> None:
    settings = {"min_replicas": min_replicas}
    fault = leader_fault("partition", 2)
    history = history_of(scenario("redis-sentinel", 3, fault, duration_s=42, settings=settings))
    [master] = history.faults[0].nodes
    history.operations = [op for op in history.operations if op.node == master]
    assert last_write_s(history) - 2 == pytest.approx(accepts_s, abs=5)


@pytest.mark.needs("namespaces")
@pytest.mark.parametrize(
    ("fault", "settings", "is_suggested"),
    [
        ('kind="jitter",jitter="20ms"', ["r=2"], True),
        ('kind="jitter",jitter="20ms"', ["hint_window=1h"], False),
        ('kind="delay",delay="20ms"', ["r=2"], False),
    ],
)
def test_a_model_that_withholds_figures_suggests_the_same_run_on_its_database(
    fault: str, settings: list[str], is_suggested: bool, tmp_path: Path
) -> None:
    overrides = ["cluster.leaderless=like:cassandra", "run.duration=2s", "rate=20/s", *settings]
    overrides.append(f'fault=[{{{fault},target="n1",at="1s"}}]')
    options = [word for override in overrides for word in ("--set", override)]
    command = ["simulate", "steady", "--side", "leaderless", *options, "--out", str(tmp_path)]
    output = CliRunner().invoke(main, command).stdout
    suggested = [
        shlex.split(line.partition(": ")[2])
        for line in output.splitlines()
        if "replication run" in line
    ]
    assert len(suggested) == is_suggested
    for words in suggested:
        plan = api.load_scenario(words[2], words[6::2], ["leaderless"]).plan
        choice = plan.backends[Family.LEADERLESS]
        assert (choice.name, choice.settings.r, choice.settings.w) == ("cassandra", 2, 1)
        assert [fault.kind for fault in plan.faults] == [FaultKind.JITTER]
