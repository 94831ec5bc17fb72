"""The lines in which a node process records its ``progress`` and its ``version_changes``."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from replication.node.progress import KeyProgress, LogProgress, Progress, ProgressReport
from replication.node.version_changes import (
    Applied,
    Merged,
    Overwritten,
    Restored,
    Superseded,
    VersionChange,
    VersionChanges,
    VersionReport,
)
from replication.protocol import NodeId

_KINDS: Mapping[str, type[Progress]] = {"log": LogProgress, "key": KeyProgress}
_NAMES = {kind: name for name, kind in _KINDS.items()}
_VERSIONS = "versions"
_parse_line = msgspec.json.Decoder(tuple[int, str, msgspec.Raw]).decode
_to_json = msgspec.json.Encoder().encode


def encode_report(time_ns: int, progress: Sequence[Progress]) -> bytes:
    """Encode a progress report as one JSON line. All items must have the same type."""
    return _to_json((time_ns, _NAMES[type(progress[0])], progress)) + b"\n"


def decode_reports(lines: bytes, node: NodeId, zero_ns: int) -> Iterator[ProgressReport]:
    """Yield (time_ns, node, progress) for each line of a node's progress file.

    Times are relative to ``zero_ns``. Lines that a crash left incomplete are skipped.
    """
    for time_ns, name, rows in _complete_lines(lines):
        if name in _KINDS:
            yield time_ns - zero_ns, node, [_KINDS[name](*row) for row in msgspec.json.decode(rows)]


def encode_version_report(time_ns: int, changes: VersionChanges) -> bytes:
    return _to_json((time_ns, _VERSIONS, changes)) + b"\n"


def decode_version_reports(lines: bytes, node: NodeId, zero_ns: int) -> Iterator[VersionReport]:
    """Yield the version changes in a node's progress file, as ``decode_reports`` does."""
    for time_ns, name, rows in _complete_lines(lines):
        if name == _VERSIONS:
            yield time_ns - zero_ns, node, [*map(_to_change, msgspec.json.decode(rows))]


def _to_change(row: list[Any]) -> VersionChange:
    """Convert a row by its shape. There is one for each copy of each write, so it has no tag."""
    match row:
        case [key, str(write_id), replaced_id]:
            return Applied(key, write_id, replaced_id)
        case [key, dot, str(write_id), space]:
            return Overwritten(key, tuple(dot), write_id, space)
        case [_, _, _]:
            return msgspec.convert(row, Superseded)
        case [_]:
            return msgspec.convert(row, Restored)
    return msgspec.convert(row, Merged)


def _complete_lines(lines: bytes) -> Iterator[tuple[int, str, msgspec.Raw]]:
    for line in lines.splitlines():
        try:
            yield _parse_line(line)
        except msgspec.DecodeError:
            continue
