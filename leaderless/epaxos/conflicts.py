"""An index of the instances that are not executed yet, by the slots that they access.

The state machine has the corresponding index of the executed instances.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Sequence

from leaderless.epaxos.instances import (
    NUMBER_BITS,
    NUMBER_MASK,
    Batch,
    InstanceId,
    Vector,
    includes,
    make_id,
)


class PendingIndex:
    """The unexecuted instances whose batch is known.

    The ids of a slot are sorted, hence grouped by coordinator. So a lookup does not scan the
    backlog of a popular key.
    """

    def __init__(self, n: int) -> None:
        self._n = n
        self._readers: dict[int, list[InstanceId]] = {}
        self._writers: dict[int, list[InstanceId]] = {}

    def add(self, instance_id: InstanceId, batch: Batch) -> None:
        for index, slots in ((self._readers, batch.reads), (self._writers, batch.writes)):
            for slot in slots:
                if slot in index:
                    insort(index[slot], instance_id)
                else:
                    index[slot] = [instance_id]

    def remove(self, instance_id: InstanceId, batch: Batch) -> None:
        for index, slots in ((self._readers, batch.reads), (self._writers, batch.writes)):
            for slot in slots:
                ids = index[slot]
                if len(ids) == 1:
                    del index[slot]
                else:
                    del ids[bisect_left(ids, instance_id)]

    def has_conflict(self, slot: int, *, writes: bool) -> bool:
        """Return whether an instance conflicts with a read, or a write, of ``slot``."""
        return slot in self._writers or (writes and slot in self._readers)

    def latest_conflicts(self, reads: Sequence[int], writes: Sequence[int]) -> Vector:
        """Return the smallest vector that contains all instances that conflict with these slots."""
        latest = [0] * self._n
        for ids in self._conflicting_lists(reads, writes):
            end = len(ids)
            while end:
                coordinator, number = ids[end - 1] >> NUMBER_BITS, ids[end - 1] & NUMBER_MASK
                latest[coordinator] = max(latest[coordinator], number)
                end = bisect_left(ids, coordinator << NUMBER_BITS, 0, end)
        return tuple(latest)

    def conflicts_within(
        self, instance_id: InstanceId, batch: Batch, vector: Vector
    ) -> set[InstanceId]:
        """Return the other instances in the set ``vector`` that conflict with this one."""
        found: set[InstanceId] = set()
        for ids in self._conflicting_lists(batch.reads, batch.writes):
            if len(ids) > 1:
                found.update(_within(ids, vector))
            elif ids[0] != instance_id and includes(vector, ids[0]):
                found.add(ids[0])
        found.discard(instance_id)
        return found

    def has_writer_within(self, slot: int, vector: Vector) -> bool:
        """Return whether an instance in the set ``vector`` writes ``slot``."""
        return slot in self._writers and bool(_within(self._writers[slot], vector))

    def conflicts(self, batch: Batch) -> set[InstanceId]:
        return set().union(*self._conflicting_lists(batch.reads, batch.writes))

    def _conflicting_lists(
        self, reads: Sequence[int], writes: Sequence[int]
    ) -> list[list[InstanceId]]:
        readers, writers = self._readers, self._writers
        return [*filter(None, (*map(writers.get, (*reads, *writes)), *map(readers.get, writes)))]


def _within(ids: list[InstanceId], vector: Vector) -> list[InstanceId]:
    """Return those of the sorted ``ids`` that the set ``vector`` contains."""
    found, start = [], 0
    while start < len(ids):
        coordinator = ids[start] >> NUMBER_BITS
        found += ids[start : bisect_right(ids, make_id(coordinator, vector[coordinator]), start)]
        start = bisect_left(ids, make_id(coordinator + 1, 0), start)
    return found
