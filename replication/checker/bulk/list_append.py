"""Proves a list-append history strictly serializable with array operations.

The proof derives the same version order as ``replication.checker.transactions.lists``, and gives
up wherever that module would report an anomaly. Both then use the same dependency graph, so they
find the same serial order. Every list starts empty.
"""

from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from replication.checker.bulk.arrays import concatenated_ranges, offsets_of, starts_of_runs
from replication.checker.findings import Coverage, Verdict
from replication.checker.transactions.descriptions import serial_order_summary
from replication.checker.transactions.graph import (
    Ints,
    Mask,
    serialization_points,
    strict_serial_order,
)
from replication.checker.transactions.isolation import LEVELS, TransactionFinding
from replication.checker.transactions.versions import VersionOrder
from replication.checker.verdicts import finalize_external_history_finding
from replication.checker.view import NEVER
from replication.history import Outcome

OUTCOMES = (Outcome.OK, Outcome.FAIL, Outcome.UNKNOWN)  # indexed by ``ListAppendColumns.outcome``
OK, FAIL, UNKNOWN = range(len(OUTCOMES))
_READS_PER_BATCH = 1 << 13  # keeps the temporary arrays in the CPU cache


@dataclass(slots=True)
class ListAppendColumns:
    """A history of list-append transactions as parallel arrays.

    Transactions are in invocation order. Their actions (appends and reads) are in the same order,
    and in program order within a transaction. Only acknowledged transactions have reads.
    """

    line: Ints  # by transaction: the line of its invocation; lines are in real-time order
    end_line: Ints  # by transaction: the line of its completion; unused if the outcome is unknown
    outcome: Ints  # by transaction: OK, FAIL or UNKNOWN
    transaction: Ints  # by action
    is_append: Mask  # by action
    key: Ints  # by action; keys are numbered from 0, without gaps
    first: Ints  # by action: the index of its first element in ``elements``
    size: Ints  # by action: the length of the list that was read, or 1 for an append
    elements: NDArray[np.signedinteger[Any]]
    notes: list[str]


class _NotProvedError(Exception):
    """Raised when the history has an anomaly, or a property that the proof does not cover."""


def prove_strict_serializable(history: ListAppendColumns) -> TransactionFinding | None:
    """Return the finding for a strictly serializable history, or None if the proof fails."""
    try:
        versions, took_effect = _infer_version_order(history)
    except _NotProvedError:
        return None
    end = np.where(history.outcome == UNKNOWN, NEVER, history.end_line)
    graph = versions.dependency_graph(history.line, end)
    order = strict_serial_order(graph, serialization_points(graph))
    if order is None:
        return None
    order = order[order < graph.transactions]
    lines = history.line[order[took_effect[order]]].tolist()
    finding = TransactionFinding(
        "transactions",
        "Transactions",
        Verdict.VALID,
        serial_order_summary(len(lines)),
        _coverage(history),
        levels={level.option: Verdict.VALID for level in LEVELS},
        order=lines,
    )
    finalize_external_history_finding(finding, ())
    return finding


def _coverage(history: ListAppendColumns) -> Coverage:
    """Count the transactions and keys. Outcomes are listed in order of first occurrence."""
    counts = np.bincount(history.outcome)
    outcomes = sorted(
        np.flatnonzero(counts).tolist(), key=lambda code: int(np.argmax(history.outcome == code))
    )
    total = len(history.line)
    return Coverage(
        total,
        {OUTCOMES[code].value: int(counts[code]) for code in outcomes},
        {"transactions": total},
        int(history.key.max()) + 1,
        notes=[*history.notes],
    )


def _require(condition: Any) -> None:
    """Give up the proof unless ``condition``, a boolean or a mask, is true everywhere."""
    if not np.all(condition):
        raise _NotProvedError


def _infer_version_order(history: ListAppendColumns) -> tuple[VersionOrder, Mask]:
    """Return the version order of every key, and a mask of the transactions that took effect.

    Failed transactions are left out, so a read of one of their elements matches no append.
    """
    rows = np.flatnonzero(history.outcome[history.transaction] != FAIL)
    rows = rows[_stable_order(history.key[rows])]
    # From here on, the actions of one transaction on one key are adjacent: they form a group.
    transaction, key = history.transaction[rows], history.key[rows]
    is_append, first, size = history.is_append[rows], history.first[rows], history.size[rows]
    appends, reads = np.flatnonzero(is_append), np.flatnonzero(~is_append)
    _require(len(appends) > 0 and len(reads) > 0)
    starts_group = starts_of_runs(key, transaction)
    group = np.cumsum(starts_group) - 1

    keys = int(history.key.max()) + 1
    read_key, read_size = key[reads], size[reads]
    length, observed = _longest_reads(history.elements, keys, read_key, first[reads], read_size)
    # A position is an index into ``observed``. The positions of one key begin at its offset.
    offset = offsets_of(length)
    observed_key = np.repeat(np.arange(keys), length)
    append_key, writer = key[appends], transaction[appends]
    append_at = _match_appends(append_key, history.elements[first[appends]], observed_key, observed)
    position = np.full(len(appends), -1)
    position[append_at] = np.arange(len(observed))

    # An observed append directly follows the previous append of its group.
    starts_version = starts_of_runs(group[appends])
    later = np.flatnonzero(~starts_version & (position >= 0))
    _require((position[later - 1] >= 0) & (position[later - 1] + 1 == position[later]))

    # A read ends with the appends that its own transaction has made to the key so far.
    appends_before: Ints = np.cumsum(is_append) - is_append
    own: Ints = appends_before[reads] - appends_before[starts_group][group[reads]]
    read_end = offset[read_key] + read_size
    has_own = np.flatnonzero(own)
    _require(own <= read_size)
    _require(append_at[read_end[has_own] - 1] == appends_before[reads[has_own]] - 1)

    # The rest of a read ends with the final append of another transaction.
    foreign_end = read_end - own
    has_foreign = np.flatnonzero(read_size > own)
    last = append_at[foreign_end[has_foreign] - 1]
    ends_version = np.append(starts_version[1:], True)
    _require(ends_version[last] & (writer[last] != transaction[reads[has_foreign]]))

    is_version = starts_version[append_at]
    versions_before = np.concatenate([[0], np.cumsum(is_version)])
    versions = VersionOrder(
        versions_before[offset + length] - versions_before[offset],
        writer[append_at[is_version]],
        transaction[reads],
        read_key,
        versions_before[foreign_end] - versions_before[offset[read_key]],
    )
    took_effect = history.outcome == OK
    took_effect[versions.writer] = True
    unobserved = np.flatnonzero(ends_version & (position < 0) & took_effect[writer])
    for number, later_writer in zip(
        append_key[unobserved].tolist(), writer[unobserved].tolist(), strict=True
    ):
        versions.unobserved_writers.setdefault(number, []).append(later_writer)
    return versions, took_effect


def _stable_order(key: Ints) -> Ints:
    """Return the stable sorting permutation of key numbers, faster than a stable ``argsort``."""
    return np.sort(key << 32 | np.arange(len(key))) & 0xFFFF_FFFF


def _longest_reads(
    elements: NDArray[Any], keys: int, key: Ints, first: Ints, size: Ints
) -> tuple[Ints, NDArray[Any]]:
    """Return the length of each key's longest read, and the concatenation of those reads.

    ``key``, ``first`` and ``size`` describe the reads. Each must be a prefix of the longest.
    """
    length = np.zeros(keys, dtype=np.int64)
    np.maximum.at(length, key, size)
    is_longest = size == length[key]
    longest = np.zeros(keys, dtype=np.int64)
    longest[key[is_longest]] = first[is_longest]
    for start in range(0, len(key), _READS_PER_BATCH):
        batch = slice(start, start + _READS_PER_BATCH)
        actual = concatenated_ranges(first[batch], size[batch])
        expected = actual + np.repeat(longest[key[batch]] - first[batch], size[batch])
        _require(elements[actual] == elements[expected])
    return length, elements[concatenated_ranges(longest, length)]


def _match_appends(
    append_key: Ints, appended: NDArray[Any], observed_key: Ints, observed: NDArray[Any]
) -> Ints:
    """Return the index of the append that wrote each observed element.

    Within a key, no element may be appended twice, observed twice, or observed but not appended.
    """
    values = np.concatenate([appended, observed]).astype(np.int64)
    if values.min() < 0 or values.max() >> 32:
        values = np.unique(values, return_inverse=True)[1]
    pairs = np.concatenate([append_key, observed_key]) << 32 | values
    written, wanted = pairs[: len(appended)], pairs[len(appended) :]
    order = np.argsort(written, kind="stable")
    written = written[order]
    _require(written[1:] != written[:-1])
    found = np.searchsorted(written, wanted).clip(max=len(written) - 1)
    _require(written[found] == wanted)
    _require(np.bincount(found) <= 1)
    return np.asarray(order[found])
