"""Reads a list-append history into columns, from EDN or JSON with one Jepsen event per line."""

import re
from collections.abc import Iterator
from typing import BinaryIO

import numpy as np

from replication.checker.bulk import list_append
from replication.checker.bulk.arrays import concatenated_ranges, number_pairs, offsets_of
from replication.checker.bulk.list_append import ListAppendColumns
from replication.checker.formats.columnar import transaction_shapes as shapes
from replication.checker.formats.columnar.spans import UnsupportedInputError
from replication.checker.formats.columnar.transaction_events import (
    EventColumns,
    EventParser,
    require,
)
from replication.checker.formats.events import ignored_event_notes
from replication.checker.formats.sources import HistorySource
from replication.checker.transactions.isolation import TransactionFinding

_BLOCK_BYTES = 1 << 18  # keeps the temporary arrays in the CPU cache
_LINE_BYTES_MAX = 1 << 22
_EDN_START = re.compile(rb"(?:#jepsen\.history\.Op)?\{:")
_JSON_START = re.compile(rb'(?:\[\s{0,20})?\{"')


def prove_list_append(source: HistorySource) -> TransactionFinding | None:
    """Return the finding if ``source`` is proved to be a strictly serializable list-append history.

    None says nothing about the history.
    """
    with source.stream() as stream:
        history = read_list_append(stream)
    return None if history is None else list_append.prove_strict_serializable(history)


def read_list_append(stream: BinaryIO) -> ListAppendColumns | None:
    """Return the transactions in ``stream``, or None if it is not a plain list-append history.

    Elements and process IDs must be integers. If the events have timestamps, all must have one, and
    the timestamps must not decrease.
    """
    _keep_freed_memory()
    parser = None
    try:
        for block in _read_blocks(stream):
            parser = parser or EventParser(_detect_syntax(block))
            parser.add_block(block)
        if parser is None:
            return None
        notes = ignored_event_notes(parser.nemesis_events, parser.field_names)
        return _pair_events(parser.finish(), notes)
    except UnsupportedInputError:
        return None


def _keep_freed_memory() -> None:
    """Stop glibc from returning each block's temporary arrays to the operating system.

    Mapping those pages again takes a quarter of the time of reading. Freeing one large allocation
    raises glibc's thresholds: see "dynamic mmap threshold" in mallopt(3).
    """
    np.empty(64 * _BLOCK_BYTES, dtype=np.uint8)


def _detect_syntax(start: bytes) -> shapes.Syntax:
    if _EDN_START.match(start):
        return shapes.EDN
    require(_JSON_START.match(start))
    return shapes.JSON


def _read_blocks(stream: BinaryIO) -> Iterator[bytes]:
    """Yield blocks of whole lines, each ending with a newline."""
    while block := stream.read(_BLOCK_BYTES):
        rest = stream.readline(_LINE_BYTES_MAX)
        require(len(rest) < _LINE_BYTES_MAX)
        block += rest
        yield block if block.endswith(b"\n") else block + b"\n"


def _pair_events(events: EventColumns, notes: list[str]) -> ListAppendColumns:
    """Match each invocation with the next event of its process, which must be a completion."""
    require(len(events.line))
    by_line = np.argsort(events.line, kind="stable")
    if len(events.time):
        require(len(events.time) == len(by_line))
        time = events.time[by_line]
        require(np.all(time[1:] >= time[:-1]))
    else:
        notes = [*notes, "the events have no timestamp, so events are ordered by line"]

    by_process = by_line[np.argsort(events.process[by_line], kind="stable")]
    process, is_invocation = events.process[by_process], events.type[by_process] == shapes.INVOKE
    continues = process[1:] == process[:-1]
    # The events of a process alternate, and begin with an invocation.
    require(is_invocation[0] and np.all(is_invocation[1:] != (continues & is_invocation[:-1])))
    completions = np.flatnonzero(~is_invocation)
    last_event = np.arange(len(by_line))  # by invocation: its completion, or else itself
    last_event[by_process[completions - 1]] = by_process[completions]

    invocation = by_line[events.type[by_line] == shapes.INVOKE]
    completion = last_event[invocation]
    outcome = np.full(len(invocation), list_append.UNKNOWN)
    outcome[events.type[completion] == shapes.OK] = list_append.OK
    outcome[events.type[completion] == shapes.FAIL] = list_append.FAIL

    # Only an acknowledged transaction has results. The others keep the appends of their invocation.
    is_ok = outcome == list_append.OK
    source = np.where(is_ok, completion, invocation)
    first_action = offsets_of(events.actions)
    rows = concatenated_ranges(first_action[source], events.actions[source])
    transaction = np.repeat(np.arange(len(source)), events.actions[source])
    is_known = events.is_append[rows] | is_ok[transaction]
    rows, transaction = rows[is_known], transaction[is_known]
    require(len(rows))
    return ListAppendColumns(
        line=events.line[invocation],
        end_line=events.line[completion],
        outcome=outcome,
        transaction=transaction,
        is_append=events.is_append[rows],
        key=number_pairs(events.key_name[rows], events.key_integer[rows])[0],
        first=events.first[rows],
        size=events.size[rows],
        elements=events.elements,
        notes=notes,
    )
