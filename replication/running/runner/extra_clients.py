"""Extra clients, which keep an open loop on schedule while the cluster is slow.

A client has one operation in flight. If a request is due while its client ``c3`` is busy, the first
idle one of ``c3.1``, ``c3.2`` ... sends it. Each has a session of its own, and the home node and
network links of ``c3``.

A larger fixed number of clients would not do. With Poisson arrivals some requests would still wait,
and a client's operations would be so far apart that it could not observe a session anomaly.
"""

from collections import deque
from collections.abc import Iterator
from dataclasses import replace

from replication.history import History, planned_client
from replication.plan.model import PlannedOperation


class OperationQueue(Iterator[PlannedOperation]):
    """The operations that were assigned to one client. More may follow after it has run empty."""

    def __init__(self, client: str) -> None:
        self._client = client
        self.pending: deque[PlannedOperation] = deque()

    def __next__(self) -> PlannedOperation:
        if not self.pending:
            raise StopIteration
        planned = self.pending.popleft()
        return planned if planned.client == self._client else _reassign(planned, self._client)


def split_arrivals(
    operations: Iterator[PlannedOperation],
) -> Iterator[tuple[int, list[PlannedOperation]]]:
    """Yield each due time of an open loop, with the operations that one client must then send.

    These are a single operation, a read-modify-write or a transaction.
    """
    due_ns = 0
    arrival: list[PlannedOperation] = []
    for planned in operations:
        if planned.due_ns is not None:
            if arrival:
                yield due_ns, arrival
            due_ns, arrival = planned.due_ns, []
        arrival.append(planned)
    if arrival:
        yield due_ns, arrival


def _reassign(planned: PlannedOperation, client: str) -> PlannedOperation:
    """Return ``planned`` as an operation of ``client``, with the same sequence number.

    Checkers identify a value by the write id in it, so the value is renamed too.
    """
    value = planned.value
    if value is not None:
        value = value.replace(f"{planned.client}-", f"{client}-").rstrip(".").ljust(len(value), ".")
    return replace(
        planned,
        client=client,
        value=value,
        transaction=planned.transaction and planned.transaction.replace(planned.client, client),
        also=tuple(_reassign(part, client) for part in planned.also),
    )


def record_extra_clients(history: History) -> None:
    """Give each extra client the home node, region and partition sides of its planned client."""
    names = dict.fromkeys(operation.client for operation in history.operations)
    origins = {name: origin for name in names if (origin := planned_client(name)) != name}
    for places in (history.clients, history.regions):
        places.update({name: places[origin] for name, origin in origins.items() if places})
    for fault in history.faults:
        for side in fault.sides:
            members = set(side)
            side.extend(name for name, origin in origins.items() if origin in members)
