"""The lines in which a node process records its replication progress (``progress``)."""

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from replication.node.progress import KeyProgress, LogProgress, Progress, ProgressReport
from replication.protocol import NodeId

_KINDS: Mapping[str, type[Progress]] = {"log": LogProgress, "key": KeyProgress}
_NAMES = {kind: name for name, kind in _KINDS.items()}
_to_json = msgspec.json.Encoder().encode


def encode_report(time_ns: int, progress: Sequence[Progress]) -> bytes:
    """Encode a progress report as one JSON line. All items must have the same type."""
    return _to_json((time_ns, _NAMES[type(progress[0])], progress)) + b"\n"


def decode_reports(lines: bytes, node: NodeId, zero_ns: int) -> Iterator[ProgressReport]:
    """Yield (time_ns, node, progress) for each line of a node's progress file.

    Times are relative to ``zero_ns``. Lines that a crash left incomplete are skipped.
    """
    for line in lines.splitlines():
        try:
            time_ns, name, rows = msgspec.json.decode(line)
        except msgspec.DecodeError:
            continue
        yield time_ns - zero_ns, node, [_KINDS[name](*row) for row in rows]
