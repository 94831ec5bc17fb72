"""Proves lists and grow-only sets linearizable in bulk. Both start empty.

The reads reveal the order: a read of n elements follows the additions of these elements and
precedes all others. Additions that no read observed come last.
"""

import numpy as np

from replication.checker.bulk.arrays import Ints, concatenated_ranges, number_pairs, offsets_of
from replication.checker.bulk.operations import READ, Operations, linearize


def unproven_lists(operations: Operations) -> Ints:
    """Return the keys, possibly repeated, that were not proven linearizable as lists."""
    reads, appends, longest = _split(operations)
    key, sizes, elements = operations.key[reads], operations.value[reads], operations.elements
    offsets = offsets_of(sizes)
    # Every read must be a prefix of one longest read of its key, which gives the order.
    reference = np.zeros(operations.keys, np.int64)
    is_longest = sizes == longest[key]
    reference[key[is_longest]] = offsets[is_longest]
    differing = np.flatnonzero(elements != elements[concatenated_ranges(reference[key], sizes)])
    diverged = key[np.searchsorted(offsets, differing, "right") - 1]

    owner = np.repeat(np.arange(operations.keys), longest)
    ordered = elements[concatenated_ranges(reference, longest)]
    append = _find_additions(operations, appends, owner, ordered)
    length = np.arange(1, len(owner) + 1) - offsets_of(longest)[owner]
    length_after = np.append(longest[operations.key[appends]] + 1, 0)  # the last is for -1
    length_after[append] = length
    unexplained = owner[(append < 0) | (length_after[append] != length)]
    late = _contradict_real_time(operations, appends, length_after[:-1], longest)
    return np.concatenate((diverged, unexplained, late))


def unproven_sets(operations: Operations) -> Ints:
    """Return the keys, possibly repeated, that were not proven linearizable as sets."""
    reads, adds, largest = _split(operations)
    key, sizes = operations.key[reads], operations.value[reads]
    read = np.repeat(np.arange(len(reads)), sizes)
    add = _find_additions(operations, adds, key[read], operations.elements)
    pairs = np.sort(read * (len(adds) + 1) + add + 1)
    repeated = pairs[1:][pairs[1:] == pairs[:-1]] // (len(adds) + 1)

    # The size of the smallest read that contains each addition.
    size_after = np.append(largest[operations.key[adds]] + 1, 0)  # the last is for -1
    np.minimum.at(size_after, add, sizes[read])
    size_after = size_after[:-1]
    # A read must contain every element of the reads that are no larger.
    base = offsets_of(largest + 2)
    slots = base[operations.key[adds]] + size_after
    added = np.cumsum(np.bincount(slots, minlength=int((largest + 2).sum())))
    incomplete = added[base[key] + sizes] - added[base[key]] != sizes
    late = _contradict_real_time(operations, adds, size_after, largest)
    return np.concatenate((key[read[add < 0]], key[repeated], key[incomplete], late))


def _split(operations: Operations) -> tuple[Ints, Ints, Ints]:
    """Return the rows of the reads, those of the additions, and each key's largest read size."""
    is_read = operations.kind == READ
    reads = np.flatnonzero(is_read)
    largest = np.zeros(operations.keys, np.int64)
    np.maximum.at(largest, operations.key[reads], operations.value[reads])
    return reads, np.flatnonzero(~is_read), largest


def _find_additions(operations: Operations, additions: Ints, key: Ints, element: Ints) -> Ints:
    """Return for each ``key`` and ``element`` an index into the rows ``additions``, or -1."""
    names, count = number_pairs(
        np.concatenate((operations.key[additions], key)),
        np.concatenate((operations.value[additions], element)),
    )
    by_name = np.full(count, -1)
    by_name[names[: len(additions)]] = np.arange(len(additions))
    return by_name[names[len(additions) :]]


def _contradict_real_time(
    operations: Operations, additions: Ints, size_after: Ints, largest: Ints
) -> Ints:
    """Return the keys on which the order by size contradicts real time.

    Each of the rows ``additions`` directly precedes the reads of its ``size_after``.
    """
    step = 2 * operations.value
    step[additions] = 2 * size_after - 1
    step += offsets_of(2 * largest + 2)[operations.key]
    _, late = linearize(step, operations.invoke, operations.complete)
    return operations.key[late]
