"""Estimates the version order of registers, which reads do not reveal, from real time.

A version is current from its write to its last read, and no other version of its key is current in
between (Gibbons and Korach 1997). This orders most pairs of versions. That narrows the interval in
which each transaction can have taken effect, which orders more pairs. Correctness does not depend
on the estimate: it is verified, and repaired where it fails.
"""

from dataclasses import dataclass

import numpy as np

from replication.checker.bulk.arrays import concatenated_ranges
from replication.checker.transactions.graph import Ints, Mask

_ROUNDS_MAX = 5  # further rounds rarely improve the estimate
_STEPS_MAX = 100


@dataclass(slots=True)
class VersionsAndReads:
    """Parallel arrays of register versions (key, writer) and of reads (reader, version read)."""

    key: Ints  # by version
    writer: Ints
    reader: Ints  # by read
    source: Ints  # the version that it saw


def estimate_version_ranks(written: VersionsAndReads, begin: Ints, end: Ints) -> Ints:
    """Estimate the order of each key's versions from the transactions' start and end times.

    Returns one sort key per version. Older versions get smaller sort keys.
    """
    key, writer, source, reader = written.key, written.writer, written.source, written.reader
    when = begin[writer]
    if not len(writer):
        return when
    # Replace times by their ranks.
    begin, end = np.unique((begin, end), return_inverse=True)[1].reshape(2, -1)
    before, after = writer[source], reader
    for _ in range(_ROUNDS_MAX):
        earliest = _propagate_times(before, after, begin)
        latest = -_propagate_times(after, before, -end)
        live_from, live_to = latest[writer], earliest[writer]  # surely current, unless empty
        fresh = ~_stale_read_mask(written, earliest, latest)
        np.maximum.at(live_to, source[fresh], earliest[reader[fresh]])
        when = np.minimum(live_from, live_to)
        order = np.lexsort((when, key))
        pairs = [
            _pair_adjacent_versions(direction, key, live_from < live_to)
            for direction in (order, order[::-1])
        ]
        one, other = np.concatenate(pairs, axis=1)
        # A version that was current after the other was written is newer, unless both overlap.
        newer, older = live_to[one] > live_from[other], live_to[other] > live_from[one]
        first = np.concatenate([one[older & ~newer], other[newer & ~older]])
        second = np.concatenate([other[older & ~newer], one[newer & ~older]])
        # The writer and all readers of the first come before the writer of the second.
        row, read = _reads_of_versions(source[fresh], first)
        known = np.concatenate([writer[first], reader[fresh][read]])
        follows = np.concatenate([writer[second], writer[second][row]])
        others = known != follows
        before = np.concatenate([writer[source], known[others]])
        after = np.concatenate([reader, follows[others]])
    # If the interval is empty, use the writer's midpoint, which is the same for all of its keys.
    middle = np.clip((earliest + latest)[writer] // 2, live_to, live_from)
    return np.where(live_from < live_to, live_from, middle)


def _propagate_times(source: Ints, target: Ints, moment: Ints) -> Ints:
    """Return the times ``moment``, raised so that no edge's target is earlier than its source."""
    moment = moment.copy()
    rows, moved = np.arange(len(source)), np.zeros(len(moment), dtype=np.bool_)
    for _ in range(_STEPS_MAX):
        at, heads = moment[source[rows]], target[rows]
        push = at > moment[heads]
        np.maximum.at(moment, heads[push], at[push])
        moved[:] = False
        moved[heads[push]] = True
        rows = np.flatnonzero(moved[source])
        if not len(rows):
            break
    return moment


def _stale_read_mask(written: VersionsAndReads, earliest: Ints, latest: Ints) -> Mask:
    """Return a mask of the reads that saw a version which had certainly been overwritten."""
    begin, end = earliest[written.writer], latest[written.writer]
    # All keys share one time axis, on which each key has its own range.
    stretch = int(max(earliest.max(initial=0), latest.max(initial=0))) + 1
    base = written.key * stretch
    order = np.argsort(base + begin)
    # Suffix minimum of the end times, with versions sorted by start time.
    soonest = np.minimum.accumulate((base + end)[order][::-1])[::-1]
    later = np.searchsorted((base + begin)[order], base + end, side="right")
    replaced = np.append(soonest, np.iinfo(np.int64).max)[later]
    return replaced[written.source] < base[written.source] + earliest[written.reader]


def _pair_adjacent_versions(order: Ints, key: Ints, eligible: Mask) -> Ints:
    """Pair each version with the nearest earlier ``eligible`` version of the same key.

    "Earlier" refers to the sequence ``order``. The result has two rows: the earlier versions, and
    the versions that they are paired with.
    """
    places = np.arange(len(order))
    last = np.maximum.accumulate(np.where(eligible[order], places, -1))
    near = np.concatenate([[-1], last[:-1]])
    pairs = np.array([order[near], order])
    return pairs[:, (near >= 0) & (key[pairs[0]] == key[pairs[1]])]


def _reads_of_versions(source: Ints, versions: Ints) -> tuple[Ints, Ints]:
    """Return for each read of ``versions`` the position of its version, and its own index."""
    order = np.argsort(source, kind="stable")
    first = np.searchsorted(source[order], versions)
    count = np.searchsorted(source[order], versions, side="right") - first
    return np.repeat(np.arange(len(versions)), count), order[concatenated_ranges(first, count)]
