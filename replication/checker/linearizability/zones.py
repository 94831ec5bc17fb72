"""Linearizability of registers by zones (Gibbons and Korach, "Testing Shared Memories", 1997).

A cluster is a write and the reads that returned its value. The value was certainly current from the
first completion of any of these operations, ``first``, to the last invocation, ``last``. Two
clusters of a key exclude each other if and only if each has an operation that ended before one of
the other began::

    first(A) < last(B)  and  first(B) < last(A)

since the key would have had to go from A to B and back. With unique values, a history in which no
read precedes its write is linearizable exactly if no two clusters of a key exclude each other. A
cluster with first < last is a *forward zone*, others are *backward zones*, which never exclude each
other. So it is enough to look for two forward zones that overlap, and for a backward zone inside a
forward one. One sort covers all keys, each shifted into a range of its own: O(n log n) for n
operations, whatever their concurrency.

The initial value is a cluster whose write completed before everything. A write with an unknown
outcome never completes. Unread, it excludes nothing and can be left out; if it was read, its first
read bounds it.

``find_zone_violations`` checks a history as columns, a million operations in a fraction of a
second. A row is an acknowledged read, or a write that may have happened. Rows, keys and values are
numbered, and each value belongs to one write, so a read shows which write it saw.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import chain
from typing import Generic, Protocol, TypeAlias, TypeVar

import numpy as np
from numpy.typing import NDArray

from replication.checker.view import NEVER, Mask

Ints: TypeAlias = NDArray[np.int64]

BEFORE_ALL = np.iinfo(np.int64).min
INITIAL_VALUE = -1  # the value of a key before its first write


class _Invoked(Protocol):
    invoke_ns: int


T = TypeVar("T", bound=_Invoked)


@dataclass(slots=True)
class ValueClusters:
    """Parallel arrays with one row per cluster: a write and the reads that returned its value."""

    key: Ints  # a number per key, from 0
    first: Ints  # the first completion; BEFORE_ALL for the initial value
    last: Ints  # the last invocation


def conflicting_zones(clusters: ValueClusters) -> Ints:
    """Return index pairs (A, B) of clusters that no linearization can put in either order.

    B is the cluster whose zone starts later, or is backward. There is one pair for each such B.
    """
    # Only the order of the times matters. As ranks they fit into a range of their own per key.
    times, ranks = np.unique(np.concatenate((clusters.first, clusters.last)), return_inverse=True)
    first, last = ranks.reshape(2, -1) + clusters.key * len(times)
    forward = np.flatnonzero(first < last)
    backward = np.flatnonzero(first >= last)
    forward = forward[np.argsort(first[forward], kind="stable")]
    starts, ends = first[forward], last[forward]
    # For each forward zone, the furthest end of all that start no later. Zones of earlier keys end
    # before this key's range, so they do not matter.
    furthest = np.maximum.accumulate(ends)
    rank = np.arange(len(forward))
    leads = np.ones(len(forward), dtype=np.bool_)
    leads[1:] = ends[1:] > furthest[:-1]
    holder = np.maximum.accumulate(np.where(leads, rank, 0))

    overlapping = 1 + np.flatnonzero(starts[1:] < furthest[:-1])
    pairs = [np.stack((forward[holder[overlapping - 1]], forward[overlapping]), axis=1)]
    if len(forward):
        before = np.searchsorted(starts, last[backward], side="left") - 1
        inside = (before >= 0) & (furthest[before] > first[backward])
        pairs.append(np.stack((forward[holder[before[inside]]], backward[inside]), axis=1))
    result: Ints = np.concatenate(pairs)
    return result


@dataclass(slots=True)
class RegisterColumns:
    """Register operations as parallel arrays. Keys and values are replaced by numbers."""

    key: Ints  # from 0
    value: Ints  # the value written or read; INITIAL_VALUE for reads only
    write: Mask
    invoke: Ints
    complete: Ints  # NEVER for a write with an unknown outcome

    @classmethod
    def from_rows(cls, rows: Iterable[tuple[int, int, bool, int, int]]) -> "RegisterColumns":
        """Build the arrays from tuples of (key, value, is write, invoke time, completion time)."""
        columns = np.fromiter(chain.from_iterable(rows), dtype=np.int64).reshape(-1, 5).T
        key, value, write, invoke, complete = np.ascontiguousarray(columns)
        return cls(key, value, write > 0, invoke, complete)


@dataclass(slots=True)
class ZoneViolations:
    """The violations that the zone algorithm found, as row indexes into ``RegisterColumns``."""

    unwritten_reads: Ints  # reads of a value that was never written to their key
    future_reads: Ints  # reads that ended before their write began
    # Pairs of values that exclude each other, as an array of shape (n, 4): two rows of each value.
    conflicting_values: Ints
    duplicate_writes: Ints  # writes of a duplicate value, which cannot be checked

    @property
    def rows(self) -> list[list[int]]:
        alone = np.concatenate((self.unwritten_reads, self.future_reads))
        return [*([row] for row in alone.tolist()), *self.conflicting_values.tolist()]


def find_zone_violations(columns: RegisterColumns) -> ZoneViolations:
    """Return the linearizability violations among the register operations in ``columns``.

    If there are none and no value was written twice, the history is linearizable.
    """
    values = int(columns.value.max(initial=-1)) + 1
    write_rows = np.flatnonzero(columns.write)
    writer = np.full(values, -1, dtype=np.int64)  # the row that wrote each value
    writer[columns.value[write_rows]] = write_rows
    repeated = write_rows[writer[columns.value[write_rows]] != write_rows]

    read_rows = np.flatnonzero(~columns.write)
    seen = columns.value[read_rows]
    source = np.where(seen == INITIAL_VALUE, -1, writer[seen] if values else -1)
    wrote = source >= 0
    foreign = np.zeros(len(read_rows), dtype=np.bool_)
    foreign[wrote] = columns.key[source[wrote]] != columns.key[read_rows[wrote]]
    nowhere = foreign | (~wrote & (seen != INITIAL_VALUE))
    early = wrote & ~foreign
    early[early] = columns.complete[read_rows[early]] < columns.invoke[source[early]]

    checked = np.ones(len(columns.key), dtype=np.bool_)
    checked[read_rows[nowhere | early]] = False
    checked[repeated] = False
    rows = np.flatnonzero(checked)
    # The clusters: the values, then the initial value of each key.
    value = columns.value[rows]
    number = np.where(value == INITIAL_VALUE, values + columns.key[rows], value)
    used, cluster = np.unique(number, return_inverse=True)
    invoke, complete = columns.invoke[rows], columns.complete[rows]
    clusters = ValueClusters(
        np.empty(len(used), dtype=np.int64),
        np.full(len(used), NEVER, dtype=np.int64),
        np.full(len(used), BEFORE_ALL, dtype=np.int64),
    )
    clusters.key[cluster] = columns.key[rows]
    np.minimum.at(clusters.first, cluster, complete)
    np.maximum.at(clusters.last, cluster, invoke)
    clusters.first[used >= values] = BEFORE_ALL
    pairs = conflicting_zones(clusters)
    ends = _zone_boundary_rows(clusters, cluster, invoke, complete, np.unique(pairs))
    exclusive = [
        [int(rows[row]) for member in pair for row in ends[member]] for pair in pairs.tolist()
    ]
    return ZoneViolations(
        read_rows[nowhere],
        read_rows[early],
        np.array(exclusive, dtype=np.int64).reshape(len(exclusive), 4),
        repeated,
    )


def _zone_boundary_rows(
    clusters: ValueClusters, cluster: Ints, invoke: Ints, complete: Ints, wanted: Ints
) -> dict[int, tuple[int, int]]:
    """Map each ``wanted`` cluster to the rows of its first-completed and last-invoked operation.

    ``cluster`` gives the cluster of each row.
    """
    ends: dict[int, tuple[int, int]] = {}
    if len(wanted) == 0:
        return ends
    order = np.argsort(cluster, kind="stable")
    bounds = np.searchsorted(cluster[order], np.stack((wanted, wanted + 1)))
    for number, start, end in zip(wanted.tolist(), *bounds.tolist(), strict=True):
        rows = order[start:end]
        last = int(rows[np.argmax(invoke[rows])])
        first = int(rows[np.argmin(complete[rows])])
        ends[number] = last if clusters.first[number] == BEFORE_ALL else first, last
    return ends


@dataclass(slots=True)
class ValueZone(Generic[T]):
    """One value of a key, with the operations that bound the time in which it was current."""

    first: T  # first to complete: the value was written by then
    last: T  # last to be invoked: the value was current after that
    write: T | None  # None for the initial value


@dataclass(slots=True)
class StaleReadProof(Generic[T]):
    """At most four operations that prove a read stale."""

    read: T
    newer: T  # the write that it missed
    proof: T  # that write or a read of it, which ended before ``read`` began
    # An operation with the old value, and one with the new value that began after it had ended.
    # Empty if the old value is the initial one.
    order: tuple[T, ...] = ()


def explain_stale_read(
    old: ValueZone[T], new: ValueZone[T], ended_before: Callable[[T, T], bool]
) -> StaleReadProof[T]:
    """Select the evidence from two zones that exclude each other; ``old`` must be a forward zone.

    If both are forward zones, each value was read after the other was present. The value written
    first is then the old one. An acknowledged write is a simpler proof than a read of it.
    """
    assert new.write is not None, "the initial value is the oldest"
    is_forward = ended_before(new.first, new.last)
    if is_forward and old.write is not None and new.write.invoke_ns < old.write.invoke_ns:
        return explain_stale_read(new, old, ended_before)
    newer = new.write
    stale = StaleReadProof(old.last, newer, newer if ended_before(newer, old.last) else new.first)
    if old.write is not None:
        later = newer if ended_before(old.first, newer) else new.last
        stale.order = old.write if ended_before(old.write, later) else old.first, later
    return stale
