"""Parses the start and end times of a table's rows: integers, decimals or ISO 8601 dates."""

import re
from typing import Any

import numpy as np
from numpy.typing import NDArray

from replication.checker.bulk.arrays import PRODUCT_MAX, Ints, number_distinct, number_pairs
from replication.checker.formats.columnar.spans import (
    Spans,
    UnsupportedInputError,
    number_texts,
    parse_digits,
)
from replication.checker.formats.columnar.table import Table
from replication.checker.formats.columns import ColumnRoles
from replication.checker.formats.times import parse_timestamp
from replication.checker.view import NEVER, Mask

_SECONDS = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d", re.ASCII)
_SECONDS_SIZE = len("2026-01-31T12:00:00")
_FRACTION_DIGITS_MAX = 9
_DECIMAL_SIZE_MAX = 32


def parse_intervals(table: Table, columns: ColumnRoles) -> tuple[Ints, Ints, bool]:
    """Return the start and end of each row, and whether they are ranks instead of the times.

    A missing end is NEVER. Times with fractions are replaced by their ranks, as in the general
    reader. Raises UnsupportedInputError unless all times are valid and have the same format.
    """
    last = "end" if "end" in columns else "duration"
    starts, ends = (_time_cells(table, columns.indexes[role]) for role in ("start", last))
    ended = np.flatnonzero(ends.size > 0)
    if last == "end" and "duration" in columns:
        durations = _time_cells(table, columns.indexes["duration"])
        _parse_times(durations[durations.size > 0], 1)  # unused, but they must be valid
        if (durations.size[ends.size == 0] > 0).any():
            raise UnsupportedInputError("some rows have a duration instead of an end")
    ends = ends[ended]
    start, start_kind = _parse_times(starts, columns.units_ns.get("start", 1))
    end, end_kind = _parse_times(ends, columns.units_ns.get(last, 1))
    if len(ended) and end_kind != (start_kind if last == "end" else "number"):
        raise UnsupportedInputError("the times have different formats")
    are_ranks = start.dtype.kind == "f"
    if are_ranks:
        end = _as_floats(end)
    elif end.dtype.kind == "f":
        raise UnsupportedInputError("only the end times have fractions")
    if last == "duration":
        np.add(end, start[ended], out=end)
    if (end < start[ended]).any():
        raise UnsupportedInputError("an operation ends before it starts")
    if are_ranks:
        return *rank_times(start, end, ended), True
    complete = np.full(len(start), NEVER)
    complete[ended] = end
    return start.astype(np.int64, copy=False), complete, False


def rank_times(start: NDArray[Any], end: NDArray[Any], ended: Ints) -> tuple[Ints, Ints]:
    """Return the ranks of each row's start and end, given the ``end`` of the rows ``ended``."""
    ranks, _ = number_distinct(np.concatenate((start, end)))
    complete = np.full(len(start), NEVER)
    complete[ended] = ranks[len(start) :]
    return ranks[: len(start)], complete


def _time_cells(table: Table, column: int) -> Spans:
    cells = table.cells(column)
    if not table.is_json:
        return cells
    is_null = cells.enclosed("n", "l")
    cells = cells.shrunk(cells.enclosed('"', '"'))
    cells.end[is_null] = cells.begin[is_null]
    return cells


def _parse_times(cells: Spans, unit_ns: int) -> tuple[NDArray[np.int64 | np.float64], str]:
    """Return the times in ``cells`` and their kind, as ``parse_timestamp`` does for one."""
    if len(cells) and _SECONDS.match(cells.text(0)):
        return _parse_dates(cells)
    numbers, is_integer = parse_digits(cells)
    if int(numbers.max(initial=0, where=is_integer)) * unit_ns >= PRODUCT_MAX:
        raise UnsupportedInputError("a time is too large")
    numbers *= unit_ns
    if is_integer.all():
        return numbers, "number"
    times = np.empty(len(cells))
    times[is_integer] = _as_floats(numbers[is_integer])
    times[~is_integer] = _parse_decimals(cells[~is_integer]) * unit_ns
    return times, "number"


def _as_floats(times: NDArray[np.int64 | np.float64]) -> NDArray[np.float64]:
    floats = times.astype(np.float64)
    if times.dtype.kind == "i" and (floats.astype(np.int64) != times).any():
        raise UnsupportedInputError("an integer time would be rounded")
    return floats


def _parse_decimals(cells: Spans) -> NDArray[np.float64]:
    """Parse numbers such as 12.5 or 1.25e-05."""
    size = cells.size
    if size.min() == 0 or size.max() > _DECIMAL_SIZE_MAX:
        raise UnsupportedInputError("a time is missing or too long")
    words = np.zeros((len(cells), _DECIMAL_SIZE_MAX // 8), np.uint64)
    for index, (rows, word) in enumerate(cells.words()):
        words[rows, index] = word
    characters = words.view(np.uint8)
    # One cell of each pattern of digits and other characters is validated.
    patterns = np.where(_is_digit(characters), np.uint8(ord("1")), characters).view(np.uint64)
    numbers = np.zeros(len(cells), np.int64)
    for column in patterns.T[: (int(size.max()) + 7) // 8]:
        numbers, count = number_pairs(numbers, number_distinct(column)[0])
    examples = np.zeros(count, np.int64)
    examples[numbers] = np.arange(len(cells))
    for row in examples.tolist():
        if not re.fullmatch(r"\d+(\.\d+(e[+-]?\d\d?)?|e[+-]?\d\d?)", cells.text(row), re.ASCII):
            raise UnsupportedInputError("a time is not a decimal number")
    return words.view(f"S{_DECIMAL_SIZE_MAX}").ravel().astype(np.float64)


def _is_digit(characters: NDArray[np.uint8]) -> Mask:
    return characters - np.uint8(ord("0")) < 10


def _parse_dates(cells: Spans) -> tuple[Ints, str]:
    """Parse dates by calling ``parse_timestamp`` once for each distinct second and time zone."""
    buffer = cells.buffer
    if cells.size.min() < _SECONDS_SIZE:
        raise UnsupportedInputError("a time is not a date")
    point = cells.begin + _SECONDS_SIZE
    has_fraction = (buffer.bytes[point] == ord(".")) & _is_digit(buffer.bytes[point + 1])
    end, growing = point + has_fraction, has_fraction.copy()
    for _ in range(_FRACTION_DIGITS_MAX):
        growing &= _is_digit(buffer.bytes[end])
        end += growing
    digits = Spans(buffer, point + has_fraction, end)
    fraction_ns = parse_digits(digits)[0] * 10 ** (_FRACTION_DIGITS_MAX - digits.size)

    second, seconds = number_texts(Spans(buffer, cells.begin, point))
    zone, zones = number_texts(Spans(buffer, end, cells.end))
    numbers, count = number_pairs(second, zone)
    examples = np.zeros(count, np.int64)
    examples[numbers] = np.arange(len(cells))
    times, kinds = [], set()
    for row in examples.tolist():
        prefix, suffix = seconds.text(second[row]), zones.text(zone[row])
        try:
            time, kind = parse_timestamp(prefix + suffix)
        except ValueError as error:
            raise UnsupportedInputError(str(error)) from None
        is_plain = _SECONDS.fullmatch(prefix) and suffix[:1] not in (".", ",")
        if not is_plain or not 0 <= time < PRODUCT_MAX:
            raise UnsupportedInputError("a date is unusual")
        times.append(time)
        kinds.add(kind)
    if len(kinds) > 1:
        raise UnsupportedInputError("the times have different formats")
    return np.array(times, np.int64)[numbers] + fraction_ns, kinds.pop()
