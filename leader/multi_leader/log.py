"""The replication log: each leader's writes in order, kept until all leaders have them."""

from collections.abc import Iterable, Mapping
from typing import Final, TypeAlias

from leader.v1 import multi_leader_pb2 as messages
from replication.protocol import Erase, Put, Saved, Write

Origin: TypeAlias = str  # a leader and the process lifetime that initialised its disk: "n1#17"
Positions: TypeAlias = dict[Origin, int]  # version vector: by origin, all writes up to that number

SPACE: Final = "log"
META: Final = "meta"
DROPPED: Final = b"dropped"


class Log:
    """The writes that this node has applied, by origin, in order and without gaps."""

    def __init__(self) -> None:
        self.applied: Positions = {}
        self._dropped: Positions = {}  # truncated: all leaders had them, or the log was too long
        self._records: dict[Origin, list[messages.Record]] = {}

    def load(self, saved: Saved) -> None:
        """Restore the saved state."""
        dropped = messages.News.FromString(saved.get(META, DROPPED) or b"")
        self._dropped = numbers(dropped.applied)
        self.applied = dict(self._dropped)
        for _, data in saved.scan(SPACE):
            self._append(messages.Record.FromString(data))

    def add(self, record: messages.Record) -> Write:
        """Append the next write of its origin; return the disk write that persists it."""
        self._append(record)
        return Put(SPACE, _key(record.origin, record.number), record.SerializeToString())

    def _append(self, record: messages.Record) -> None:
        expected = self.applied.get(record.origin, 0) + 1
        assert record.number == expected, (
            f"expected write {expected} of {record.origin}, got {record.number}"
        )
        self.applied[record.origin] = record.number
        self._records.setdefault(record.origin, []).append(record)

    def has(self, origin: Origin, number: int) -> bool:
        """Return whether the log still has all writes of ``origin`` after ``number``."""
        return number >= self._dropped.get(origin, 0)

    def behind(self, origin: Origin, number: int, most: int) -> list[messages.Record]:
        """Return up to ``most`` writes of ``origin`` that follow ``number``."""
        start = number - self._dropped.get(origin, 0)
        return self._records.get(origin, [])[start : start + most]

    def drop(self, upto: Positions, longest: int) -> list[Write]:
        """Drop the writes up to ``upto``, and keep at most ``longest`` per origin."""
        writes: list[Write] = []
        for origin, records in self._records.items():
            number = max(upto.get(origin, 0), self.applied[origin] - longest)
            count = number - self._dropped.get(origin, 0)
            if count > 0:
                del records[:count]
                self._dropped[origin] = number
                writes.append(Erase(SPACE, _key(origin, 0), _key(origin, number + 1)))
        return [*writes, self._dropped_write()] if writes else []

    def jump(self, upto: Positions) -> list[Write]:
        """Advance to ``upto``: a snapshot from a peer has supplied the earlier writes."""
        writes: list[Write] = []
        for origin, number in upto.items():
            if number > self.applied.get(origin, 0):
                self._records[origin] = []
                self.applied[origin] = self._dropped[origin] = number
                writes.append(Erase(SPACE, _key(origin, 0), _key(origin, number + 1)))
        return [*writes, self._dropped_write()] if writes else []

    def _dropped_write(self) -> Write:
        dropped = messages.News(applied=positions(self._dropped))
        return Put(META, DROPPED, dropped.SerializeToString())


def includes(one: Mapping[Origin, int], other: Mapping[Origin, int]) -> bool:
    """Return whether version vector ``one`` includes every write in ``other``."""
    return all(one.get(origin, 0) >= number for origin, number in other.items())


def positions(numbers: Mapping[Origin, int]) -> list[messages.Position]:
    """Convert a version vector to protobuf messages."""
    return [messages.Position(origin=origin, number=number) for origin, number in numbers.items()]


def numbers(positions: Iterable[messages.Position]) -> Positions:
    """Convert protobuf messages to a version vector."""
    return {position.origin: position.number for position in positions}


def _key(origin: Origin, number: int) -> bytes:
    return b"%s\0%s" % (origin.encode(), number.to_bytes(8, "big"))
