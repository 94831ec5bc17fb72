"""Clients of a Dynamo coordinator that always times out, on a whole simulated cluster."""

from pathlib import Path

import pytest

from replication.history import History, Operation, Outcome
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import SECOND_NS, Family
from replication.running.simulation.execute import simulate

SCENARIO = Path(__file__).with_name("slow_coordinator.toml")
SLOW_NODE = "n3"


def history_with(*changes: str) -> History:
    return simulate(make_plan(load_scenario(SCENARIO, changes), 1), Family.LEADERLESS).history


def writes_during_the_fault(history: History) -> list[Operation]:
    """Return the writes that began and ended during the fault."""
    (fault,) = history.faults
    return [
        operation
        for operation in history.operations
        if operation.kind.is_write
        and operation.complete_ns is not None
        and fault.injected_ns <= operation.intended_ns <= operation.complete_ns < fault.healed_ns
    ]


@pytest.mark.long
@pytest.mark.parametrize("changes", [(), ("cluster.nodes=3",), ("workload.clients=120",)], ids=str)
def test_all_clients_leave_the_slow_node_together(changes: tuple[str, ...]) -> None:
    history = history_with(*changes)
    writes = writes_during_the_fault(history)
    late_homes = [
        history.clients[write.client]
        for write in writes
        if write.outcome is not Outcome.OK and write.node == SLOW_NODE
        if write.invoke_ns - writes[0].invoke_ns >= SECOND_NS
    ]
    assert SLOW_NODE not in late_homes
    # The clients of another node may try the slow one while their own waits for a forwarded write.
    assert len(late_homes) <= 1


@pytest.mark.long
def test_pinned_clients_of_the_slow_node_keep_failing() -> None:
    writes = writes_during_the_fault(history_with("cluster.nodes=3", 'workload.route="pinned"'))
    acknowledged = [write.outcome is Outcome.OK for write in writes]
    assert sum(acknowledged) / len(writes) == pytest.approx(2 / 3, abs=0.08)
    sent = [write for write in writes if write.attempts]
    assert all((write.outcome is Outcome.OK) == (write.node != SLOW_NODE) for write in sent)
