"""Reads history tables that have two rows per operation: its invocation and its completion."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from replication.formats.columns import ColumnRoles
from replication.formats.names import normalize_name

_NAMES = ("event", "phase", "stage", "type", "kind", "state", "status")
_PHASES = {
    word: phase
    for phase, words in (
        ("invoke", "invoke invocation call start started begin request req send sent"),
        ("ok", "ok return returned end ended done response resp reply complete completed finish"),
        ("fail", "fail failed refused rejected aborted"),
        ("info", "info timeout timed-out unknown error"),
    )
    for word in words.split()
}
SAMPLE_ROWS = 200  # rows


def find_event_type_column(
    names: Sequence[str], rows: Sequence[tuple[int, Sequence[Any]]]
) -> int | None:
    """Return the index of the column that marks each row as an invocation or a completion.

    Returns None if the table has no such column.
    """
    for index, name in enumerate(names):
        if normalize_name(name) in _NAMES:
            phases = {_row_event_type(row, index) for _, row in rows}
            if None not in phases and {"invoke", "ok"} <= phases:
                return index
    return None


def _row_event_type(row: Sequence[Any], place: int) -> str | None:
    return _PHASES.get(normalize_name(row[place])) if place < len(row) else None


def rows_to_events(
    rows: Iterable[tuple[int, Sequence[Any]]], phase: int, columns: ColumnRoles, cell: Any
) -> Iterator[tuple[int, dict[str, Any]]]:
    """Convert table rows to Jepsen-style events, and yield (line number, event).

    ``phase`` is the index of the column that marks a row as an invocation or a completion. ``cell``
    is the function that parses a cell.
    """

    def of(role: str, row: Sequence[Any]) -> Any:
        index = columns.indexes.get(role)
        return None if index is None or index >= len(row) else cell(row[index])

    for line, row in rows:
        kind = _row_event_type(row, phase)
        value, result = of("value", row), of("result", row)
        event = {"type": kind, "f": of("operation", row), "process": of("client", row)}
        event["value"] = result if kind == "ok" and result is not None else value
        if "expected" in columns:
            event["value"] = [of("expected", row), value]
        if "key" in columns:
            event["key"] = of("key", row)
        index = columns.indexes.get("start")
        event["time"] = None if index is None or index >= len(row) else row[index]
        yield line, event
