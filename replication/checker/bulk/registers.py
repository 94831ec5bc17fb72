"""Proves registers linearizable in bulk, including compare-and-set.

Every write creates a version. A read or compare-and-set is assumed to have observed the last
version with its value whose write was invoked in time, which is certain if values are unique. A
write and the compare-and-sets that build on it form a chain, which no other write can interrupt.

Chain A must precede chain B if one of its operations completed before one of B was invoked:
first(A) < last(B), in the terms of ``replication.checker.linearizability.zones``. Unless the
reverse holds too, first(A) + last(A) < first(B) + last(B). So sorting the chains by this sum finds
a valid order whenever there is one.
"""

from dataclasses import dataclass

import numpy as np

from replication.checker.bulk.arrays import Ints, number_pairs, offsets_of, sort_with_order
from replication.checker.bulk.operations import CAS, READ, REFUSED, UPDATE, Operations, linearize
from replication.checker.view import NEVER, Mask

_INDEFINITE_CHAIN_MAX = 100  # consecutive compare-and-sets with an unknown outcome


@dataclass(slots=True)
class _Versions:
    """The initial value of each key, followed by the value of each write and compare-and-set."""

    key: Ints
    value: Ints
    invoke: Ints
    complete: Ints


def unproven_registers(operations: Operations, initial: Ints) -> Ints:
    """Return the keys, possibly repeated, that were not proven linearizable.

    ``initial`` holds the initial value of each key.
    """
    keys = np.arange(operations.keys)
    writes = np.flatnonzero((operations.kind == UPDATE) | (operations.kind == CAS))
    reads = np.flatnonzero(operations.kind == READ)
    versions = _Versions(
        np.concatenate((keys, operations.key[writes])),
        np.concatenate((initial, operations.value[writes])),
        np.concatenate((keys * operations.span, operations.invoke[writes])),
        np.concatenate((keys * operations.span, operations.complete[writes])),
    )
    swaps = np.flatnonzero(operations.kind[writes] == CAS)
    observed = _observed_versions(operations, versions, reads, writes[swaps])
    seen, swaps = observed[: len(reads)], swaps + len(keys)
    parent = np.arange(len(versions.key))
    parent[swaps] = observed[len(reads) :]
    unproven = [operations.key[reads[seen < 0]]]
    reads, seen = reads[seen >= 0], seen[seen >= 0]

    applied = np.concatenate((np.ones(len(keys), np.bool_), ~operations.indefinite[writes]))
    applied[seen] = True
    _apply_parents(applied, parent, swaps)
    root, depth, broken = _chains(parent, swaps[applied[swaps]], applied)
    unproven.append(versions.key[broken])

    kept = np.flatnonzero(applied)
    version = np.concatenate((kept, seen))
    invoke = np.concatenate((versions.invoke[kept], operations.invoke[reads]))
    complete = np.concatenate((versions.complete[kept], operations.complete[reads]))
    position = _chain_positions(root, kept, root[version], invoke, complete) + depth
    step = 2 * position[version]
    step[len(kept) :] += 1
    times, late = linearize(step, invoke, complete)
    unproven.append(versions.key[version[late]])

    values = np.zeros(len(kept), np.int64)
    values[position[kept]] = versions.value[kept]
    return np.concatenate((*unproven, _unexplained_refusals(operations, times[::2], values)))


def _observed_versions(
    operations: Operations, versions: _Versions, reads: Ints, swaps: Ints
) -> Ints:
    """Return the version that each of the rows ``reads`` and ``swaps`` observed, or -1 for none."""
    rows, count = np.concatenate((reads, swaps)), len(versions.key)
    names, distinct = number_pairs(
        np.concatenate((versions.key, operations.key[rows])),
        np.concatenate((versions.value, operations.value[reads], operations.expected[swaps])),
    )
    written, wanted = names[:count], names[count:]
    by_name = np.full(distinct, -1)
    by_name[written] = np.arange(count)
    if np.count_nonzero(by_name >= 0) == count:
        return by_name[wanted]
    span = operations.span
    order, invoked = sort_with_order(written * span + versions.invoke % span)
    deadline = wanted * span + operations.complete[rows] % span
    latest = order[np.searchsorted(invoked, deadline, "right") - 1]
    return np.where(written[latest] == wanted, latest, -1)


def _apply_parents(applied: Mask, parent: Ints, swaps: Ints) -> None:
    """Mark the versions that an applied compare-and-set replaced as applied too."""
    replaced = parent[swaps[applied[swaps]]]
    for _ in range(_INDEFINITE_CHAIN_MAX):
        replaced = replaced[(replaced >= 0) & ~applied[replaced]]
        if not len(replaced):
            return
        applied[replaced] = True
        replaced = parent[replaced]


def _chains(parent: Ints, swaps: Ints, applied: Mask) -> tuple[Ints, Ints, Ints]:
    """Return the first version of each version's chain, the distance to it, and the broken links.

    ``swaps`` are the versions of the applied compare-and-sets. A link is broken if the replaced
    version is missing, is replaced twice, or is part of a cycle.
    """
    root, depth = np.arange(len(parent)), np.zeros(len(parent), np.int64)
    linked = (parent[swaps] >= 0) & applied[parent[swaps]]
    orphans, swaps = swaps[~linked], swaps[linked]
    forks = swaps[np.bincount(parent[swaps])[parent[swaps]] > 1]
    root[swaps], depth[swaps] = parent[swaps], 1
    # Pointer jumping: each round doubles the distance that a version has covered.
    for _ in range(len(swaps).bit_length() + 1):
        swaps = swaps[depth[root[swaps]] > 0]
        depth[swaps] += depth[root[swaps]]
        root[swaps] = root[root[swaps]]
    root[swaps], depth[swaps] = swaps, 0
    return root, depth, np.concatenate((orphans, forks, swaps))


def _chain_positions(root: Ints, kept: Ints, chain: Ints, invoke: Ints, complete: Ints) -> Ints:
    """Sort the chains, and return for each version how many versions precede its chain.

    ``kept`` are the applied versions. The other arguments after ``root`` have a row per operation.
    """
    first, last = np.full(len(root), NEVER), np.zeros(len(root), np.int64)
    np.minimum.at(first, chain, complete)
    np.maximum.at(last, chain, invoke)
    sizes = np.bincount(root[kept], minlength=len(root))
    roots = np.flatnonzero(sizes)
    roots = roots[sort_with_order(first[roots] + last[roots])[0]]
    positions = np.zeros(len(root), np.int64)
    positions[roots] = offsets_of(sizes[roots])
    return positions[root]


def _unexplained_refusals(operations: Operations, times: Ints, values: Ints) -> Ints:
    """Return the keys of failed comparisons that began and ended while the expected value was set.

    ``values`` are the versions in their proposed order, and ``times`` says when each was written.
    """
    rows = np.flatnonzero(operations.kind == REFUSED)
    before = values[np.searchsorted(times, operations.invoke[rows], "left") - 1]
    after = values[np.searchsorted(times, operations.complete[rows], "right") - 1]
    expected = operations.expected[rows]
    return np.asarray(operations.key[rows[(before == expected) & (after == expected)]])
