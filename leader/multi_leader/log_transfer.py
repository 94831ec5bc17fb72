"""Sends a large backlog of the log with flow control. Other writes are sent without waiting."""

from collections import deque
from collections.abc import Iterator
from heapq import merge
from itertools import accumulate
from typing import NamedTuple

from leader.multi_leader.log import Log, Positions, vector_includes
from leader.v1 import multi_leader_pb2 as messages
from replication.node.flow_control import SendWindow


def exceeds_bytes(log: Log, after: Positions, upto: Positions, size: int) -> bool:
    """Return whether the records between two positions have more than ``size`` bytes."""
    sizes = (record.ByteSize() for record in _records_between(log, after, upto))
    return any(total > size for total in accumulate(sizes))


def _records_between(log: Log, after: Positions, upto: Positions) -> Iterator[messages.Record]:
    """Yield the records in a causal order, so that the receiver need not buffer them."""
    streams = [log.iterate(origin, after.get(origin, 0), last) for origin, last in upto.items()]
    return merge(*streams, key=_causal_depth)


def _causal_depth(record: messages.Record) -> int:
    return record.number + sum(position.number for position in record.after)


class Batch(NamedTuple):
    """The records of one message."""

    records: list[messages.Record]
    number: int = 0  # within a transfer, from 1


class LogTransfer:
    """The batches of one backlog that a peer has not acknowledged."""

    def __init__(self, window: SendWindow) -> None:
        self._window = window
        self.origins: set[str] = set()  # whose backlog is not completely sent
        self._batches: deque[tuple[Batch, Positions]] = deque()  # each with its last records
        self._next_batch = 1

    @property
    def is_finished(self) -> bool:
        return not self.origins and not self._batches

    def take_lost_batches(self, now_ns: int) -> list[Batch]:
        numbers = self._window.take_lost(now_ns, now_ns)
        return [batch for batch, _ in self._batches if batch.number in numbers]

    def take_batches(
        self, now_ns: int, log: Log, sent: Positions, records_max: int
    ) -> Iterator[Batch]:
        """Yield the batches that the window allows, and advance ``sent``."""
        upto = {origin: last for origin, last in log.applied.items() if origin in self.origins}
        records = _records_between(log, sent, upto)
        while records_max and self._window.has_room:
            batch, size, size_max = [], 0, self._window.message_bytes
            for record in records:
                batch.append(record)
                size += record.ByteSize()
                if size >= size_max or len(batch) == records_max:
                    break
            if not batch:
                break
            records_max -= len(batch)
            last_numbers = {record.origin: record.number for record in batch}
            sent.update(last_numbers)
            numbered = Batch(batch, self._next_batch)
            self._window.on_sent(now_ns, numbered.number, size, now_ns)
            self._batches.append((numbered, last_numbers))
            self._next_batch += 1
            yield numbered
        if vector_includes(sent, upto):
            self.origins.clear()

    def on_report(self, now_ns: int, received: Positions, answered_batch: int) -> None:
        acknowledged = None
        while self._batches and vector_includes(received, self._batches[0][1]):
            acknowledged, _ = self._batches.popleft()
        if acknowledged is not None:
            self._window.on_acknowledged(now_ns, acknowledged.number)
        self._window.on_arrived_early(now_ns, answered_batch)

    def go_back(self) -> None:
        """Forget the batches in flight. Their numbers are reused, which marks retransmissions."""
        self._next_batch -= len(self._batches)
        for _, last_numbers in self._batches:
            self.origins.update(last_numbers)
        self._batches.clear()
