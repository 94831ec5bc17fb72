"""Replication progress: the writes that a node has stored, from which replication lag is computed.

A core may have a ``replication_progress`` method (``ReportsProgress``). Its host calls it after
every turn that wrote to disk and records the result when the write is durable. Reports are not
events or messages: they change nothing in the run, and only the lags enter the history.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol, TypeAlias

from replication.protocol import Core, NodeId
from replication.values.versions import Bounds, Siblings


class LogProgress(NamedTuple):
    """The end of a node's replicated log."""

    replicas: Sequence[NodeId]
    term: int
    last_index: int
    # (term, first index) of all terms, for logs that can lose acknowledged entries. Empty in Raft,
    # where the log of a later term has every committed entry (Leader Completeness, §5.4).
    term_starts: Sequence[tuple[int, int]] = ()
    key_range: tuple[str, str | None] | None = None  # [start, end) of a shard; None: all keys


class KeyProgress(NamedTuple):
    """The version vector of one key on a node: every write that it has stored or superseded."""

    replicas: Sequence[NodeId]
    key: str
    tops: dict[str, int]  # this and ``holes`` as in ``VersionVector``
    holes: dict[str, Bounds]
    timestamp_ns: int  # of the winner under last-write-wins, otherwise 0
    # (write id, actor, counter) of the version if there are no siblings. The client of a
    # compare-and-set does not learn its dot.
    version: tuple[str, str, int] | None


Progress: TypeAlias = LogProgress | KeyProgress
Report: TypeAlias = tuple[int, NodeId, Sequence[Progress]]  # with the time when it became durable


class ReportsProgress(Protocol):
    """The optional ``replication_progress`` method of a core."""

    def __call__(self, *, everything: bool) -> Sequence[Progress]:
        """Return the progress of the turn that ``flush`` has just ended, changing no state.

        ``everything`` is set in the first turn: a crash may have come between a sync and its
        report.
        """


def progress_of(core: Core) -> ReportsProgress | None:
    """Return the ``replication_progress`` method of ``core``, None if it has none."""
    return getattr(core, "replication_progress", None)


def key_progress(
    key: str, siblings: Siblings, replicas: Sequence[NodeId], lww: bool
) -> KeyProgress:
    """Return the progress of a node that stores ``siblings`` for ``key``."""
    timestamp_ns, only_version = 0, None
    if len(siblings.versions) == 1:
        (((actor, counter), version),) = siblings.versions.items()
        write_id = version.write_id
        only_version = f"{write_id.client_id}:{write_id.sequence}", actor, counter
        timestamp_ns = version.timestamp_ns if lww else 0
    vector = siblings.vector
    return KeyProgress(replicas, key, vector.tops, vector.holes, timestamp_ns, only_version)


_KINDS: Mapping[str, type[Progress]] = {"log": LogProgress, "key": KeyProgress}
_NAMES = {kind: name for name, kind in _KINDS.items()}
_to_json = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode


def encode_report(time_ns: int, progress: Sequence[Progress]) -> bytes:
    """Return one line of a node's progress file. All of ``progress`` is of one type."""
    return _to_json((time_ns, _NAMES[type(progress[0])], progress)).encode() + b"\n"


def decode_reports(lines: bytes, node: NodeId, zero_ns: int) -> Iterator[Report]:
    """Yield the reports of a progress file, timed from ``zero_ns``; skip lines torn by a crash."""
    for line in lines.splitlines():
        try:
            time_ns, name, rows = json.loads(line)
        except ValueError:
            continue
        yield time_ns - zero_ns, node, [_KINDS[name](*row) for row in rows]
