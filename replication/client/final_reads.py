"""Plans the final reads, which read every key back after all faults have healed.

Keys whose read failed are read again. This module does no I/O.
"""

from collections.abc import Collection, Container, Iterable, Sequence

from replication.client.requests import parse_consistency
from replication.client.routing import Topology
from replication.client.session import Session
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.v1 import storage_pb2

READERS = 8
ATTEMPTS_MAX = 3  # attempts to get an answer for a key
TIMEOUT_NS_MIN = 1_000_000_000  # a short timeout of the workload must not hide the final state

ReadAssignments = list[tuple[Session, list[PlannedOperation]]]


def unread_keys(keys: Iterable[str], operations: Iterable[Operation]) -> list[str]:
    """Return the ``keys`` that have no successful final read in ``operations`` yet.

    Final reads can fail even in a healthy cluster: a read of all replicas is rejected whenever a
    failure detector wrongly suspects one.
    """
    answered = {
        operation.key
        for operation in operations
        if operation.phase is Phase.FINAL and operation.outcome is Outcome.OK
    }
    return [key for key in keys if key not in answered]


def assign_final_reads_to_clients(
    plan: Plan,
    family: Family,
    nodes: Sequence[NodeId],
    offered: Collection[storage_pb2.Consistency.ValueType],
    keys: Sequence[str],
    attempt: int,
    session_type: type[Session] = Session,
) -> ReadAssignments:
    """Divide the final reads of ``keys`` among clients that start at different nodes.

    Returns each client's session with its planned reads. ``attempt`` is the zero-based number of
    this pass over the keys, and ``offered`` has the consistency levels that the backend supports.
    """
    key_count = len(plan.keys())
    # A node with a CPU share pauses between its turns, so it needs more requests in each.
    readers = round(READERS / plan.cpu_share)
    work = []
    for number in range(min(readers, len(keys))):
        home = nodes[number % len(nodes)]
        round_trip_ns = plan.clients[0].round_trip_ns
        client = PlannedClient(
            f"final-{number + 1}", home, Route.FOLLOW, round_trip_ns=round_trip_ns
        )
        timeout_ns = max(plan.timing.operation_timeout_ns, TIMEOUT_NS_MIN)
        session = session_type(client, Topology(family, nodes), timeout_ns)
        own_keys = keys[number::readers]
        work.append((session, plan_reads(client.name, own_keys, offered, 1 + attempt * key_count)))
    return work


def plan_reads(
    client: str,
    keys: Sequence[str],
    offered: Container[storage_pb2.Consistency.ValueType],
    first_sequence: int = 1,
) -> list[PlannedOperation]:
    """Plan one read of each key, at the strictest consistency level in ``offered``.

    Leaderless clusters are read at level ALL, which finds a write that survives on any replica and
    repairs differences. At LINEARIZABLE they would query only a majority and repair nothing. A
    backend that offers neither level is read at its default.
    """
    strictest = next(
        (name for name in ("all", "linearizable") if parse_consistency(name) in offered), None
    )
    return [
        PlannedOperation(
            client=client,
            sequence=sequence,
            due_ns=None,
            kind=OperationKind.GET,
            key=key,
            consistency=strictest,
        )
        for sequence, key in enumerate(keys, first_sequence)
    ]
