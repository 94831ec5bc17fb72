"""The replication log: each leader's writes in order, kept until all leaders have them."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final, TypeAlias

from leader.v1 import multi_leader_pb2 as messages
from replication.protocol import Erase, NodeId, Put, Saved, Write

Origin: TypeAlias = str  # a leader and one of its process lifetimes: "n1#17"
Positions: TypeAlias = dict[Origin, int]  # version vector: by origin, all writes up to that number

SPACE: Final = "log"
META: Final = "meta"
DROPPED: Final = b"dropped"


class Log:
    """The writes that this node has applied, in sequence for each origin (accepting leader)."""

    def __init__(self) -> None:
        self.applied: Positions = {}
        self._dropped: Positions = {}  # truncated: all leaders had them, or the log was too long
        self._records: dict[Origin, list[messages.Record]] = {}

    def load(self, saved: Saved) -> None:
        dropped = messages.News.FromString(saved.get(META, DROPPED) or b"")
        self._dropped = vector_from_messages(dropped.applied)
        self.applied = dict(self._dropped)
        for _, data in saved.scan(SPACE):
            self._append(messages.Record.FromString(data))

    def add(self, record: messages.Record) -> Write:
        """Append a record after the last one from the same origin; return its disk write."""
        self._append(record)
        return Put(SPACE, _record_key(record.origin, record.number), record.SerializeToString())

    def _append(self, record: messages.Record) -> None:
        expected = self.applied.get(record.origin, 0) + 1
        assert record.number == expected, (
            f"expected write {expected} of {record.origin}, got {record.number}"
        )
        self.applied[record.origin] = record.number
        self._records.setdefault(record.origin, []).append(record)

    def has_records_after(self, origin: Origin, number: int) -> bool:
        """Return whether the log still has all writes of ``origin`` after ``number``."""
        return number >= self._dropped.get(origin, 0)

    def records_after(self, origin: Origin, number: int, limit: int) -> list[messages.Record]:
        """Return up to ``limit`` writes of ``origin`` that follow ``number``."""
        start = number - self._dropped.get(origin, 0)
        return self._records.get(origin, [])[start : start + limit]

    def iterate(self, origin: Origin, after: int, last: int) -> Iterator[messages.Record]:
        """Yield the writes of ``origin`` that follow ``after``, up to ``last``."""
        assert self.has_records_after(origin, after), "the records have not been dropped"
        dropped = self._dropped.get(origin, 0)
        for index in range(after - dropped, last - dropped):
            yield self._records[origin][index]

    def drop_prefix(self, upto: Positions, records_max: int) -> list[Write]:
        """Drop the records in ``upto``, keeping at most ``records_max`` per origin.

        Return the disk writes that erase them.
        """
        writes: list[Write] = []
        for origin, records in self._records.items():
            number = max(upto.get(origin, 0), self.applied[origin] - records_max)
            count = number - self._dropped.get(origin, 0)
            if count > 0:
                del records[:count]
                self._dropped[origin] = number
                writes.append(Erase(SPACE, _record_key(origin, 0), _record_key(origin, number + 1)))
        return [*writes, self._make_dropped_positions_write()] if writes else []

    def advance_to_snapshot(self, upto: Positions) -> list[Write]:
        """Mark the writes up to ``upto`` as applied by a snapshot; return the disk writes."""
        writes: list[Write] = []
        for origin, number in upto.items():
            if number > self.applied.get(origin, 0):
                self._records[origin] = []
                self.applied[origin] = self._dropped[origin] = number
                writes.append(Erase(SPACE, _record_key(origin, 0), _record_key(origin, number + 1)))
        return [*writes, self._make_dropped_positions_write()] if writes else []

    def _make_dropped_positions_write(self) -> Write:
        dropped = messages.News(applied=vector_to_messages(self._dropped))
        return Put(META, DROPPED, dropped.SerializeToString())


def leader_of(origin: Origin) -> NodeId:
    return origin.rpartition("#")[0]


def writes_of(leader: NodeId, vector: Positions) -> Positions:
    """Return the part of ``vector`` that ``leader`` accepted, in any of its process lifetimes."""
    return {origin: number for origin, number in vector.items() if leader_of(origin) == leader}


def vector_includes(one: Mapping[Origin, int], other: Mapping[Origin, int]) -> bool:
    return all(one.get(origin, 0) >= number for origin, number in other.items())


def vector_to_messages(vector: Mapping[Origin, int]) -> list[messages.Position]:
    return [messages.Position(origin=origin, number=number) for origin, number in vector.items()]


def vector_from_messages(positions: Iterable[messages.Position]) -> Positions:
    return {position.origin: position.number for position in positions}


def _record_key(origin: Origin, number: int) -> bytes:
    return b"%s\0%s" % (origin.encode(), number.to_bytes(8, "big"))
