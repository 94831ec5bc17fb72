"""Plans the final reads, which read the keys back after all faults have healed.

Keys whose read failed are read again. This module does no I/O.
"""

from collections.abc import Collection, Container, Iterable, Sequence

from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.plan import Plan
from replication.plan.workloads.operations import named_rng
from replication.protocol import Family, NodeId
from replication.running.client.requests import parse_consistency
from replication.running.client.routing import Topology
from replication.running.client.session import Session
from replication.v1 import storage_pb2

READERS = 8
# Distant readers mostly wait, so each such part of the round trip adds as many again.
ROUND_TRIP_PER_READERS_NS = 20_000_000
DISTANCE_FACTOR_MAX = 8
ATTEMPTS_MAX = 3  # attempts to get an answer for a key
TIMEOUT_NS_MIN = 1_000_000_000  # a short timeout of the workload must not hide the final state
# A sample of the unused keys shows data that no client wrote. It fills up the keys that are read
# to KEYS_MIN, and has at least UNUSED_KEYS_MIN.
KEYS_MIN = 1_000
UNUSED_KEYS_MIN = 100

ReadAssignments = list[tuple[Session, list[PlannedOperation]]]


def keys_to_read(plan: Plan, operations: Iterable[Operation]) -> list[str]:
    """Return every key that ``operations`` used, and a seeded sample of the plan's other keys."""
    declared = plan.keys()
    keys = {operation.key for operation in operations}
    wanted = max(KEYS_MIN, len(keys) + UNUSED_KEYS_MIN)
    if len(declared) <= wanted:
        return [*declared, *sorted(keys.difference(declared))]
    draw = named_rng(plan.seed, "final reads").random
    while len(keys) < wanted:
        keys.add(declared[int(draw() * len(declared))])
    return sorted(keys)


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
    earlier_reads: int,
) -> ReadAssignments:
    """Divide the final reads of ``keys`` among clients that start at different nodes.

    Returns each client's session with its planned reads. Their sequence numbers start after
    ``earlier_reads``. ``offered`` has the consistency levels that the backend supports.
    """
    distance_factor = 1 + plan.longest_round_trip_ns // ROUND_TRIP_PER_READERS_NS
    # A node with a CPU share pauses between its turns, so it needs more requests in each.
    readers = round(READERS * max(1 / plan.cpu_share, min(distance_factor, DISTANCE_FACTOR_MAX)))
    work = []
    for number in range(min(readers, len(keys))):
        home = nodes[number % len(nodes)]
        round_trip_ns = plan.clients[0].round_trip_ns
        client = PlannedClient(
            f"final-{number + 1}", home, Route.FOLLOW, round_trip_ns=round_trip_ns
        )
        timeout_ns = max(plan.timing.operation_timeout_ns, TIMEOUT_NS_MIN)
        session = Session(client, Topology(family, nodes), timeout_ns)
        own_keys = keys[number::readers]
        work.append((session, plan_reads(client.name, own_keys, offered, 1 + earlier_reads)))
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
