"""An open loop stays on schedule through faults, or reports that it did not."""

from collections import defaultdict
from itertools import pairwise
from statistics import median

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import Verdict
from replication.history import History, Operation, Outcome, Phase, planned_client
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate

SLOW_LEADER = {"kind": "delay", "target": "leader", "delay": "100ms", "at": "200ms", "for": "1s"}
PARTITION = {"kind": "partition", "target": "n1", "at": "200ms", "for": "1s"}


def run(fault: dict, family=Family.LEADER, regions=(), control=False, **workload) -> History:
    tables = {
        "title": "A fault",
        "question": "Do requests wait?",
        "run": {"duration": "1500ms", "warmup": "0s", "control": control},
        "cluster": {"nodes": 3, "regions": [*regions]},
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}, "keys": {"count": 6}, **workload},
        "fault": [fault],
    }
    return simulate(read_scenario(tables, "test", "test").plan, family).history


def load(history: History) -> list[Operation]:
    return [operation for operation in history.operations if operation.phase is Phase.LOAD]


@pytest.mark.long
def test_a_write_to_a_slow_leader_takes_one_round_trip() -> None:
    history = run(SLOW_LEADER, mix={"put": 1.0})
    writes = load(history)
    assert history.driver.extra_clients > 0 == history.driver.queued
    assert all(op.invoke_ns == op.intended_ns and op.outcome is Outcome.OK for op in writes)
    [fault] = history.faults
    during = [op for op in writes if fault.injected_ns < op.intended_ns < fault.healed_ns]
    assert 200 <= median(op.complete_ns - op.intended_ns for op in during) / MILLISECOND_NS < 210
    assert {len(op.value) for op in writes} == {64}
    assert all(op.value.rstrip(".") == op.write_id.replace(":", "-") for op in writes)


def test_a_control_run_has_the_same_requests_from_the_same_planned_clients() -> None:
    faulty, control = (
        sorted((op.intended_ns, planned_client(op.client), op.kind, op.key) for op in load(history))
        for history in (run(SLOW_LEADER), run(SLOW_LEADER, control=True))
    )
    assert faulty == control


@pytest.mark.parametrize(
    "workload", [{"clients": 5, "initial_clients": 9}, {"keys": {"count": 15, "pick": "own"}}]
)
def test_a_fixed_number_of_clients_is_kept_and_its_waits_are_counted(workload: dict) -> None:
    history = run(SLOW_LEADER, **workload)
    waits_ns = [op.invoke_ns - op.intended_ns for op in load(history)]
    assert len(history.clients) == workload.get("clients", 15)
    assert history.driver.queued == sum(wait_ns > MILLISECOND_NS for wait_ns in waits_ns) > 0
    assert history.driver.queued_ns_max == max(waits_ns)


@pytest.mark.long
def test_requests_wait_once_the_limit_of_clients_is_reached(monkeypatch) -> None:
    monkeypatch.setattr("replication.running.runner.load.CLIENTS_MAX", 6)
    history = run(SLOW_LEADER, initial_clients=3)
    assert len(history.clients) == 6
    assert history.driver.queued > 0
    assert history.driver.planned == len(load(run(SLOW_LEADER, control=True, initial_clients=3)))


def test_an_extra_client_is_partitioned_with_its_planned_client() -> None:
    history = run(PARTITION, Family.LEADERLESS, ["us-east", "us-west"], initial_clients=3)
    [fault] = history.faults
    [isolated] = [side for side in fault.sides if "n1" in side]
    assert "c1.1" in isolated
    assert (history.clients["c1.1"], history.regions["c1.1"]) == ("n1", "us-east")
    during = [
        op
        for op in load(history)
        if fault.injected_ns < op.invoke_ns and op.complete_ns < fault.healed_ns
    ]
    assert any(op.client == "c1.1" for op in during)
    assert not any(op.outcome is Outcome.OK for op in during if op.client in isolated)


@pytest.mark.long
@pytest.mark.parametrize(
    "workload",
    [
        {"kind": "counter"},
        {"kind": "set", "conflict_retries": 2},
        {"kind": "append"},
        {"kind": "transfers"},
        {"kind": "on-call"},
        {"transactions": 0.5, "retries": 2, "preload": True},
    ],
    ids=str,
)
def test_extra_clients_are_sequential_and_pass_the_checks(workload: dict) -> None:
    history = run(SLOW_LEADER, initial_clients=3, **workload)
    requests = defaultdict(set)
    for op in load(history):
        requests[op.client].add((op.invoke_ns, op.complete_ns))
    assert len(requests) > 3
    for spans in requests.values():
        assert all(first[1] <= second[0] for first, second in pairwise(sorted(spans)))
    assert analyse(history).verdict is Verdict.VALID
