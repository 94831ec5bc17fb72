"""The final reads of every key after healing, retried for keys without a response. Pure."""

from collections.abc import Collection, Container, Iterable, Sequence

from replication.client.requests import level
from replication.client.session import Session
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.v1 import storage_pb2

READERS = 8
TURNS = 3  # attempts to get an answer for a key

Work = list[tuple[Session, list[PlannedOperation]]]


def unanswered(keys: Iterable[str], operations: Iterable[Operation]) -> list[str]:
    """Return the ``keys`` that have not been read back yet.

    A read of all replicas is rejected whenever a failure detector wrongly suspects one.
    """
    answered = {
        operation.key
        for operation in operations
        if operation.phase is Phase.FINAL and operation.outcome is Outcome.OK
    }
    return [key for key in keys if key not in answered]


def readers(
    plan: Plan,
    family: Family,
    nodes: Sequence[NodeId],
    offered: Collection[storage_pb2.Consistency.ValueType],
    keys: Sequence[str],
    turn: int,
) -> Work:
    """Return readers that share ``keys`` and start at different nodes; attempts count from 0."""
    key_count = len(plan.keys())
    work = []
    for number in range(min(READERS, len(keys))):
        home = nodes[number % len(nodes)]
        round_trip_ns = plan.clients[0].round_trip_ns
        client = PlannedClient(
            f"final-{number + 1}", home, Route.FOLLOW, round_trip_ns=round_trip_ns
        )
        session = Session(client, family, nodes, plan.timing.operation_timeout_ns)
        own_keys = keys[number::READERS]
        work.append((session, reads(client.name, own_keys, offered, 1 + turn * key_count)))
    return work


def reads(
    client: str,
    keys: Sequence[str],
    offered: Container[storage_pb2.Consistency.ValueType],
    first: int = 1,
) -> list[PlannedOperation]:
    """Return one read of every key, at the strictest of the levels ``offered``.

    Leaderless reads query ALL replicas, so a write that survives anywhere is not lost, and
    differences are repaired. LINEARIZABLE there queries a majority and repairs nothing. A backend
    that offers neither level is read at its default.
    """
    strictest = next((name for name in ("all", "linearizable") if level(name) in offered), None)
    return [
        PlannedOperation(
            client=client,
            sequence=sequence,
            due_ns=None,
            kind=OperationKind.GET,
            key=key,
            consistency=strictest,
        )
        for sequence, key in enumerate(keys, first)
    ]
