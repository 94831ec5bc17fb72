"""Parses blocks of Jepsen events with list-append transactions into columns.

Most lines are decoded in bulk from their shapes. The others, such as nemesis events and errors with
a stack trace, go through a general parser one by one.
"""

import re
from dataclasses import dataclass, fields
from typing import Any

import numpy as np
from numpy.typing import NDArray

from replication.checker.bulk.arrays import concatenated_ranges, offsets_of
from replication.checker.formats.columnar import transaction_shapes as shapes
from replication.checker.formats.columnar.spans import UnsupportedInputError
from replication.checker.formats.edn import EdnReader
from replication.checker.transactions.graph import Ints, Mask
from replication.errors import ConfigError
from replication.util.nesting import parse_json

_KEY = re.compile(r"(.*?)(0|[1-9][0-9]{0,18})?", re.DOTALL)
_INTEGERS = range(-(1 << 63), 1 << 63)


@dataclass(slots=True)
class EventColumns:
    """The events of clients, and the actions in their values, as parallel arrays."""

    line: Ints  # by event
    type: Ints  # by event: a value of ``transaction_shapes.EVENT_TYPES``
    process: Ints  # by event
    time: Ints  # by event; empty if no event has a timestamp
    actions: Ints  # by event: the number of its actions
    is_append: Mask  # by action
    key_name: Ints  # by action; see ``transaction_shapes.KeyNames``
    key_integer: Ints  # by action
    first: Ints  # by action: the index of its first element in ``elements``
    size: Ints  # by action: the number of its elements
    elements: NDArray[np.signedinteger[Any]]


class EventParser:
    """Parses the blocks of one file in order. Raises UnsupportedInputError for unusual input."""

    def __init__(self, syntax: shapes.Syntax) -> None:
        self.nemesis_events = 0
        self._syntax = syntax
        self._names = shapes.KeyNames()
        self._tokens = shapes.ShapeTokens(syntax, self._names)
        self.field_names: set[Any] = self._tokens.field_names  # of the events of clients
        self._parts: list[EventColumns] = []
        self._lines = self._elements = 0
        self._inside_array = False

    def add_block(self, block: bytes) -> None:
        """Parse a block of whole lines that ends with a newline."""
        require(b"\0" not in block)
        split = shapes.split_block(block, self._syntax)
        tokens = np.frombuffer(b"".join(map(self._tokens.__getitem__, split.shapes)), np.intc)
        events, irregular = _decode_tokens(tokens, split)
        self._add_part(events)
        if len(irregular):
            ends = np.flatnonzero(np.frombuffer(b"\n" + block, dtype=np.uint8) == ord("\n"))
            spans = zip(ends[irregular].tolist(), ends[irregular + 1].tolist(), strict=True)
            texts = [block[start : end - 1] for start, end in spans]
            self._add_part(self._parse_irregular_lines(irregular.tolist(), texts))
        self._lines += len(split.shapes)

    def finish(self) -> EventColumns:
        """Return the events of all blocks. They are not sorted by line."""
        require(self._parts and not self._inside_array)
        require(f"{self._syntax.prefix}key" not in self.field_names)
        columns = []
        for column in fields(EventColumns):
            columns.append(np.concatenate([getattr(part, column.name) for part in self._parts]))
            for part in self._parts:
                delattr(part, column.name)  # keeps the peak memory low
        return EventColumns(*columns)

    def _add_part(self, events: EventColumns) -> None:
        """Add events whose lines and elements are numbered from 0 in the current block."""
        events.line += self._lines + 1
        events.first += self._elements
        self._elements += len(events.elements)
        self._parts.append(events)

    def _parse_irregular_lines(self, lines: list[int], texts: list[bytes]) -> EventColumns:
        prefix = self._syntax.prefix
        types = {prefix + name: role for name, role in shapes.EVENT_TYPES.items()}
        events: list[tuple[int, int, int, int]] = []
        times: list[int] = []
        actions: list[tuple[bool, int, int, int, int]] = []
        elements: list[int] = []
        for line, text in zip(lines, texts, strict=True):
            event = self._parse_record(text)
            if event is None:
                continue
            fields: list[Any] = [
                event.get(prefix + name) for name in ("type", "f", "value", "process")
            ]
            kind, function, value, process = fields
            require(isinstance(kind, str) and kind in types)
            if process == f"{prefix}nemesis":
                self.nemesis_events += 1
                continue
            self.field_names.update(event)
            require(function in (None, f"{prefix}txn"))
            if value is None and function and types[kind] in (shapes.FAIL, shapes.INFO):
                value = ()
            require(isinstance(value, list | tuple))
            events.append((line, types[kind], _integer(process), len(value)))
            if f"{prefix}time" in event:
                times.append(_integer(event[f"{prefix}time"]))
            for action in value:
                is_append, name, integer, items = self._parse_action(action)
                actions.append((is_append, name, integer, len(elements), len(items)))
                elements += map(_integer, items)
        by_event = np.array(events, dtype=np.int64).reshape(-1, 4).T
        by_action = np.array(actions, dtype=np.int64).reshape(-1, 5).T
        return EventColumns(
            line=by_event[0],
            type=by_event[1],
            process=by_event[2],
            time=np.array(times, dtype=np.int64),
            actions=by_event[3],
            is_append=by_action[0].astype(np.bool_),
            key_name=by_action[1],
            key_integer=by_action[2],
            first=by_action[3],
            size=by_action[4],
            elements=_narrowed(np.array(elements, dtype=np.int64)),
        )

    def _parse_record(self, raw: bytes) -> dict[Any, Any] | None:
        """Return the map on a line, or None if the line has no event."""
        try:
            text = raw.decode().strip(" \t\r")
            require(len(f"<{text}>".splitlines()) == 1)  # or readers disagree on line numbers
            if self._syntax is shapes.JSON:
                text = self._strip_array_syntax(text)
                records = [parse_json(text)] if text else []
            else:
                require(not text or text.startswith(("{", "#jepsen.history.Op{", ";")))
                records = [record for _, record in EdnReader(text, "").records()]
        except (ConfigError, ValueError):
            raise UnsupportedInputError from None
        require(len(records) <= 1 and all(isinstance(record, dict) for record in records))
        return records[0] if records else None

    def _strip_array_syntax(self, text: str) -> str:
        """Return a line of JSON without the brackets and commas of an array of events."""
        if text.startswith("[") and not self._inside_array:
            text, self._inside_array = text[1:], True
        if text.endswith("]") and self._inside_array:
            text, self._inside_array = text[:-1], False
        return text.strip(" ,")

    def _parse_action(self, action: Any) -> tuple[bool, int, int, Any]:
        """Return whether an action appends, the name and integer of its key, and its elements."""
        require(isinstance(action, list | tuple) and len(action) == 3)
        function, key, value = action
        is_append = function == f"{self._syntax.prefix}append"
        if is_append:
            value = (value,)
        else:
            require(function == f"{self._syntax.prefix}r")
            require(value is None or isinstance(value, list | tuple))
        match = _KEY.fullmatch(key) if isinstance(key, str) else None
        if match is None:
            return is_append, self._names[None, True], _integer(key), value or ()
        name = self._names[match[1], match[2] is not None]
        return is_append, name, _integer(int(match[2] or 0)), value or ()


def require(condition: Any) -> None:
    """Raise UnsupportedInputError unless ``condition`` is true."""
    if not condition:
        raise UnsupportedInputError


def _integer(value: Any) -> int:
    require(type(value) is int and value in _INTEGERS)
    return int(value)


def _narrowed(numbers: Ints) -> NDArray[np.signedinteger[Any]]:
    """Return the numbers in the smallest signed type that holds them, to save memory."""
    largest = max(int(numbers.max(initial=0)), -int(numbers.min(initial=0)) - 1)
    return numbers.astype(np.min_scalar_type(-largest - 1))


def _decode_tokens(tokens: NDArray[np.intc], split: shapes.SplitBlock) -> tuple[EventColumns, Ints]:
    """Return the events on the regular lines of a block, and the indexes of the irregular lines."""
    role = (tokens & shapes.ROLE_MASK).astype(np.uint8)
    length = (tokens >> shapes.LENGTH_SHIFT & shapes.LENGTH_MASK).astype(np.uint8)
    has_run = length != shapes.NO_RUN
    expected = length[has_run]
    assert len(expected) == len(split.run_first) - 1, "every run has a token"
    require(np.all((expected == np.diff(split.run_first)) | (expected == shapes.ANY_LENGTH)))
    # The numbers of token i are those from bounds[i] up to bounds[i + 1].
    runs_before = np.zeros(len(tokens) + 1, dtype=np.int64)
    np.cumsum(has_run, out=runs_before[1:])
    bounds = split.run_first[runs_before]
    numbers = split.numbers
    invalid = np.flatnonzero(numbers == shapes.INVALID_NUMBER)
    holders = np.searchsorted(bounds, invalid, side="right") - 1
    require(np.all((role[holders] == shapes.IGNORED) & (length[holders] == shapes.ANY_LENGTH)))

    starts = np.flatnonzero(role <= shapes.IRREGULAR)
    is_regular = role[starts] != shapes.IRREGULAR
    starts = starts[is_regular]
    times = np.flatnonzero((role == shapes.TIME) | (role == shapes.NEGATIVE_TIME))
    keys = np.flatnonzero((role == shapes.APPEND_KEY) | (role == shapes.READ_KEY))
    is_append = role[keys] == shapes.APPEND_KEY
    end = bounds[keys + 2]
    size = np.where(is_append, 1, end - bounds[keys + 1])
    elements = numbers[concatenated_ranges(end - size, size)]
    events = EventColumns(
        line=np.flatnonzero(is_regular),
        type=role[starts].astype(np.int64),
        process=numbers[bounds[np.flatnonzero(role == shapes.PROCESS)]],
        time=numbers[bounds[times]] * np.where(role[times] == shapes.TIME, 1, -1),
        actions=np.diff(np.searchsorted(keys, starts), append=len(keys)),
        is_append=is_append,
        key_name=(tokens[keys] >> shapes.NAME_SHIFT).astype(np.int64),
        key_integer=numbers.take(bounds[keys], mode="clip") * has_run[keys],
        first=offsets_of(size),
        size=size,
        elements=_narrowed(elements),
    )
    return events, np.flatnonzero(~is_regular)
