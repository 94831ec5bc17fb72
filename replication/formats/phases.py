"""Tables with two rows per operation, its invocation and its completion, under any names."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from replication.formats.columns import Columns
from replication.formats.names import plain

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
LOOKED_AT = 200  # rows


def find_phase(names: Sequence[str], rows: Sequence[tuple[int, Sequence[Any]]]) -> int | None:
    """Return the index of the column that distinguishes invocation from completion, or None."""
    for index, name in enumerate(names):
        if plain(name) in _NAMES:
            phases = {_phase(row, index) for _, row in rows}
            if None not in phases and {"invoke", "ok"} <= phases:
                return index
    return None


def _phase(row: Sequence[Any], place: int) -> str | None:
    return _PHASES.get(plain(row[place])) if place < len(row) else None


def events(
    rows: Iterable[tuple[int, Sequence[Any]]], phase: int, columns: Columns, cell: Any
) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield (line, event) with the field names of Jepsen's JSON events."""

    def of(role: str, row: Sequence[Any]) -> Any:
        index = columns.places.get(role)
        return None if index is None or index >= len(row) else cell(row[index])

    for line, row in rows:
        kind = _phase(row, phase)
        value, result = of("value", row), of("result", row)
        event = {"type": kind, "f": of("operation", row), "process": of("client", row)}
        event["value"] = result if kind == "ok" and result is not None else value
        if "expected" in columns:
            event["value"] = [of("expected", row), value]
        if "key" in columns:
            event["key"] = of("key", row)
        index = columns.places.get("start")
        event["time"] = None if index is None or index >= len(row) else row[index]
        yield line, event
