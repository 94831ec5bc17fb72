"""Replication progress: the writes that a node has stored.

The replication lag and the convergence time are computed from it.

A core may have a ``replication_progress`` method (``ReportsProgress``). Its host calls it after
every turn that wrote to disk and records the result when the write is durable. Reports are not
events or messages: they change nothing in the run, and only those figures enter the history.

A log has one position to report in a turn, but a store without one has an entry for each key. So
that observing costs both alike, a busy real node reports only a sample of its keys, which is the
same on all nodes. After a fault, every key is needed for the convergence time.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple, Protocol, TypeAlias

from replication.protocol import Core, NodeId
from replication.values.tokens import cached_position
from replication.values.versions import Bounds, Siblings


class LogProgress(NamedTuple):
    """How far a node's replicated log extends: its term and the index of its last entry."""

    replicas: Sequence[NodeId]
    term: int
    last_index: int
    # (term, first index) of all terms, for logs that can lose acknowledged entries. Empty in Raft,
    # where the log of a later term has every committed entry (Leader Completeness, §5.4).
    term_starts: Sequence[tuple[int, int]] = ()
    key_range: tuple[str, str | None] | None = None  # [start, end) of a shard; None: all keys

    def covers_key(self, key: str) -> bool:
        start, end = self.key_range or ("", None)
        return start <= key and (end is None or key < end)

    def contains(self, term: int, index: int) -> bool:
        """Return whether the log has the entry that was committed at ``index`` in ``term``."""
        if self.last_index < index or self.term < term:
            return False
        terms = [started for started, first in self.term_starts if first <= index]
        return not terms or terms[-1] == term


class KeyProgress(NamedTuple):
    """The writes of one key that a node has stored or seen superseded, as a version vector."""

    replicas: Sequence[NodeId]
    key: str
    tops: dict[str, int]  # this and ``holes`` as in ``VersionVector``
    holes: dict[str, Bounds]
    timestamp_ns: int  # of the winner under last-write-wins, otherwise 0
    # (write id, actor, counter) of the version if there are no siblings. The client of a
    # compare-and-set does not learn its dot.
    version: tuple[str, str, int] | None
    siblings: Sequence[tuple[str, int]] = ()  # their dots, if there are several


Progress: TypeAlias = LogProgress | KeyProgress
# With the time at which the progress became durable.
ProgressReport: TypeAlias = tuple[int, NodeId, Sequence[Progress]]


class ReportsProgress(Protocol):
    """The optional ``replication_progress`` method of a core."""

    def __call__(self, *, everything: bool, key_stride: int = 1) -> Sequence[Progress]:
        """Return the replication progress made by the writes of the core's last ``flush``.

        With ``everything``, the progress of all stored data is returned. The host asks for that
        after a start, because a crash may have come between a sync and its report. Keys are
        limited to ``sample_keys`` with ``key_stride``. A key that
        was purged has an empty version vector. The call changes no state.
        """


def get_progress_reporter(core: Core) -> ReportsProgress | None:
    return getattr(core, "replication_progress", None)


def sample_keys(keys: Iterable[str], stride: int) -> Iterable[str]:
    """Return about one in ``stride`` of ``keys``, chosen by a hash of the key."""
    return keys if stride == 1 else [key for key in keys if not cached_position(key) % stride]


def key_progress(
    key: str, siblings: Siblings, replicas: Sequence[NodeId], lww: bool
) -> KeyProgress:
    """Return the progress of a key. Its timestamp is reported only with last-write-wins."""
    timestamp_ns, only_version = 0, None
    if len(siblings.versions) == 1:
        (((actor, counter), version),) = siblings.versions.items()
        write_id = version.write_id
        only_version = f"{write_id.client_id}:{write_id.sequence}", actor, counter
        timestamp_ns = version.timestamp_ns if lww else 0
    vector = siblings.vector
    dots = () if only_version else tuple(siblings.versions)
    return KeyProgress(replicas, key, vector.tops, vector.holes, timestamp_ns, only_version, dots)
