"""The replication log of one node, and the database that results from applying it."""

from bisect import bisect_right
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeAlias

from leader.raft import log as raft
from leader.raft.log import Index
from leader.v1 import primary_backup_pb2, raft_pb2
from replication.node.version_changes import Applied, Restored, VersionChanges, write_id_of
from replication.protocol import Write
from replication.v1 import storage_pb2
from replication.values.contents import items_in_key_order

Epoch: TypeAlias = raft.Term


class Log(raft.Log):
    """The replication log: Raft's log, extended with the first index of every epoch.

    An index corresponds to PostgreSQL's LSN or Redis's offset. An epoch has one primary, as a Raft
    term has one leader. Old records are replaced by a checkpoint, but the start of every epoch is
    kept for ever, as in PostgreSQL's timeline history files. It shows where two logs diverged even
    after the records are gone.
    """

    def __init__(self) -> None:
        super().__init__()
        # Parallel ascending lists: ``_epochs[i]`` begins at ``_starts[i]``.
        self._epochs: list[Epoch] = []
        self._starts: list[Index] = []

    def epoch_at(self, index: Index) -> Epoch:
        """Return the epoch of the record at ``index``, even if that record has been trimmed."""
        position = bisect_right(self._starts, index)
        return self._epochs[position - 1] if position else 0

    def matches(self, index: Index, term: Epoch) -> bool:
        """Return whether the record at ``index``, even if trimmed, belongs to epoch ``term``."""
        return index <= self.last_index and self.epoch_at(index) == term

    def last_index_with_term_at_most(self, index: Index, term: Epoch) -> Index:
        """Return the highest index up to ``index`` whose epoch is at most ``term``."""
        position = bisect_right(self._epochs, term)
        end = self._starts[position] - 1 if position < len(self._starts) else self.last_index
        return min(index, end, self.last_index)

    def epoch_starts(self) -> list[tuple[Epoch, Index]]:
        """Return (epoch, index of its first record) for every epoch."""
        return [*zip(self._epochs, self._starts, strict=True)]

    def epoch_history(self, until: Index | None = None) -> list[primary_backup_pb2.EpochStart]:
        """Return where each epoch begins, up to index ``until``."""
        return [
            primary_backup_pb2.EpochStart(epoch=epoch, index=start)
            for epoch, start in zip(self._epochs, self._starts, strict=True)
            if until is None or start <= until
        ]

    def append(self, term: Epoch, data: bytes) -> Index:
        if term != self.last_term:
            self._epochs.append(term)
            self._starts.append(self.last_index + 1)
        return super().append(term, data)

    def truncate(self, from_index: Index) -> list[bytes]:
        while self._starts and self._starts[-1] >= from_index:
            del self._starts[-1], self._epochs[-1]
        return super().truncate(from_index)

    def trim(self, until: Index) -> Write:
        """Drop the records up to ``until``, all on disk; return the write that erases them."""
        return self.compact(until)[0]

    def restart_at_checkpoint(
        self, index: Index, history: Sequence[primary_backup_pb2.EpochStart]
    ) -> None:
        """Empty the log so that it continues after a checkpoint at ``index``."""
        self._epochs = [start.epoch for start in history if start.index <= index]
        self._starts = [start.index for start in history if start.index <= index]
        self.restart(index, self.epoch_at(index))

    def load(self, saved: Iterable[tuple[bytes, Epoch, bytes]]) -> None:
        """Append the records read from disk, given as (store key, epoch, serialised record).

        Raises CorruptStore if a record is missing or the epochs decrease.
        """
        self.restore(raft_pb2.LogStart(index=self.last_index, term=self.last_term), saved)


KEYS_SPACE = "kv"


class Database:
    """The key-value state that results from applying the log up to ``applied_index``.

    A standby that followed a replaced primary may have to *rewind* (PostgreSQL's ``pg_rewind``). So
    the version that a record replaced is kept as long as the record is in the log.
    """

    def __init__(self) -> None:
        self.applied_index: Index = 0
        self.version_changes: VersionChanges | None = None
        self._versions: dict[str, storage_pb2.Version] = {}  # tombstones included
        # For each record since the checkpoint: its keys and their previous versions.
        self._undo: deque[list[tuple[str, storage_pb2.Version | None]]] = deque()

    def __len__(self) -> int:
        return len(self._versions)

    def get(self, key: str) -> storage_pb2.Version | None:
        """Return the version of ``key``, possibly a tombstone; None if it was never written."""
        return self._versions.get(key)

    def items(self) -> Iterator[tuple[str, storage_pb2.Version]]:
        """Yield every key and its version, tombstones included, in order of keys."""
        return items_in_key_order(self._versions)

    def apply(self, index: Index, data: bytes) -> None:
        assert index == self.applied_index + 1, "records are applied in order, each once"
        self.applied_index = index
        record = primary_backup_pb2.LogRecord.FromString(data)
        self._undo.append([(item.key, self._versions.get(item.key)) for item in record.changes])
        for change in record.changes:
            key, version = change.key, change.version
            if self.version_changes is not None:
                replaced_id = write_id_of(self._versions.get(key))
                self.version_changes.append(Applied(key, write_id_of(version), replaced_id))
            self._versions[key] = version

    def rewind(self, index: Index) -> None:
        """Undo the records after ``index``, newest first."""
        while self.applied_index > index:
            self.applied_index -= 1
            for key, before in self._undo.pop():
                if before is not None:
                    self._versions[key] = before
                else:
                    del self._versions[key]

    def drop_undo_records(self, records: int) -> None:
        for _ in range(records):
            self._undo.popleft()

    def replace(self, index: Index, keys: Iterable[tuple[str, storage_pb2.Version]]) -> None:
        """Replace all contents with ``keys``, the state of a database at log index ``index``."""
        self.applied_index = index
        self._versions = dict(keys)
        self._undo.clear()
        if self.version_changes is not None:
            self.version_changes.append(Restored([]))


class DatabaseLayer:
    """The uncommitted records above ``base``; implements ``leader.raft.uncommitted.Layer``."""

    def __init__(self, base: Database) -> None:
        self.applied_index = base.applied_index
        self._base = base
        self._versions: dict[str, storage_pb2.Version] = {}

    def replay(self, index: Index, data: bytes) -> None:
        self.applied_index = index
        for change in primary_backup_pb2.LogRecord.FromString(data).changes:
            self._versions[change.key] = change.version

    def get(self, key: str) -> storage_pb2.Version | None:
        version = self._versions.get(key)
        return self._base.get(key) if version is None else version
