"""The on-disk format of a history: two JSON Lines files in one folder per cluster.

``history.jsonl`` has a header, then operations and faults in order of completion. ``events.jsonl``
has the node events in time order, as plain values. The older formats 1 (without guarantees) and 2
(without transactions) can be read as well, and so can files that were compressed with gzip.
"""

import gzip
import json
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import fields
from io import BufferedIOBase
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from replication.errors import ConfigError, check_format
from replication.history import FaultRecord, History, NodeEvent, Operation
from replication.history.migration import migrate_fault, migrate_header, migrate_operation
from replication.util.nesting import parse_json

FORMAT = 4
HISTORY_FILE = "history.jsonl"
EVENTS_FILE = "events.jsonl"
T = TypeVar("T")


def write_history(history: History, folder: Path) -> None:
    """Write ``history.jsonl`` and ``events.jsonl`` into the existing directory ``folder``.

    ``history.jsonl`` appears last, and only when it is complete: checking a truncated history could
    report violations that did not happen.
    """
    events, partial = folder / EVENTS_FILE, folder / f".{HISTORY_FILE}.part"
    try:
        _write_lines(events, history.events)
        _write_lines(partial, _history_records(history))
    except BaseException:
        events.unlink(missing_ok=True)
        partial.unlink(missing_ok=True)
        raise
    partial.replace(folder / HISTORY_FILE)


def _write_lines(path: Path, records: Iterable[object]) -> None:
    # ``to_builtins`` converts dataclasses at any depth.
    encoder = json.JSONEncoder(
        default=msgspec.to_builtins, separators=(",", ":"), ensure_ascii=False
    )
    with path.open("w", encoding="utf-8", newline="\n") as stream:
        stream.writelines(encoder.encode(record) + "\n" for record in records)


def _history_records(history: History) -> Iterator[dict[str, Any]]:
    header = {field.name: getattr(history, field.name) for field in fields(history)}
    for name in ("operations", "faults", "events"):
        del header[name]
    for name in ("capacity_search", "slices", "catch_up", "node_catch_up", "version_graph"):
        if header[name] is None:
            del header[name]
    yield {"type": "header", "format": FORMAT, **header}
    for operation in history.operations:
        yield {"type": "operation", **_without_defaults(operation)}
    for fault in history.faults:
        yield {"type": "fault", **msgspec.to_builtins(fault)}


_OPERATION_FIELDS = fields(Operation)


def _without_defaults(operation: Operation) -> dict[str, Any]:
    record = {}
    for field in _OPERATION_FIELDS:
        value = getattr(operation, field.name)
        if value is not None and value != [] and value != field.default:
            record[field.name] = value
    if operation.seen:
        seen = msgspec.to_builtins(operation.seen)
        record["seen"] = [
            {name: value for name, value in version.items() if value is not None}
            for version in seen
        ]
    return record


def has_history(folder: Path) -> bool:
    """Return whether ``folder`` has a complete history."""
    return any((folder / name).exists() for name in (HISTORY_FILE, f"{HISTORY_FILE}.gz"))


def open_stored(path: Path) -> BufferedIOBase:
    """Open the file ``path`` for reading, or ``path.gz`` if only that exists."""
    compressed = path.with_name(f"{path.name}.gz")
    return gzip.open(compressed) if not path.exists() and compressed.exists() else path.open("rb")


def read_history(folder: Path) -> History:
    """Read a stored history; raise ConfigError with the location of any error."""
    lines = _read_lines(folder / HISTORY_FILE)
    place, header = next(lines, ("", {}))
    if not place:
        raise ConfigError([f"{folder / HISTORY_FILE} is empty"])
    if header.get("type") != "header":
        raise ConfigError([f"{place}: expected the header of a history"])
    check_format(place, header.get("format"), FORMAT)
    history = parse_header(place, header)
    for place, record in lines:
        match record.get("type"):
            case "operation":
                history.operations.append(parse_operation(place, record))
            case "fault":
                migrate_fault(record)
                history.faults.append(_convert_record(place, record, FaultRecord))
            case other:
                raise ConfigError([f"{place}: type is {other!r}, expected operation or fault"])
    for place, record in _read_lines(folder / EVENTS_FILE):
        history.events.append(_convert_record(place, record, NodeEvent))
    return history


def _read_lines(path: Path) -> Iterator[tuple[str, dict[str, Any]]]:
    try:
        with open_stored(path) as stream:
            for number, line in enumerate(stream, 1):
                place = f"{path}:{number}"
                if not line.isspace():
                    yield place, parse_record(place, line)
    except (gzip.BadGzipFile, EOFError, zlib.error) as error:
        raise ConfigError([f"{path}.gz: {error}"]) from None
    except OSError as error:
        raise ConfigError([f"{path}: {error.strerror}"]) from None


def parse_record(place: str, line: bytes) -> dict[str, Any]:
    """Parse a line with one JSON object. ``place`` is the file and line to name in errors."""
    try:
        record = parse_json(line.decode())
    except json.JSONDecodeError as error:
        message = f"column {error.colno}: {error.msg}, expected one JSON object"
        raise ConfigError([f"{place}: {message}"]) from None
    except ValueError as error:  # not UTF-8, nested too deeply, or a number with too many digits
        raise ConfigError([f"{place}: {error}"]) from None
    if not isinstance(record, dict):
        raise ConfigError([f"{place}: expected a JSON object"])
    return record


def _convert_record(location: str, record: dict[str, Any], kind: type[T]) -> T:
    try:
        return msgspec.convert(record, kind)
    except msgspec.ValidationError as error:
        raise ConfigError([f"{location}: {error}"]) from None


def parse_header(place: str, record: dict[str, Any]) -> History:
    """Parse the header of ``history.jsonl`` into a History without operations, faults or events."""
    migrate_header(record)
    return _convert_record(place, record, History)


def parse_operation(place: str, record: dict[str, Any]) -> Operation:
    operation = _convert_record(place, {"complete_ns": None, **record}, Operation)
    migrate_operation(operation)
    return operation
