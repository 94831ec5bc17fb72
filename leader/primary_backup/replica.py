"""The state that all roles of a node share: durable state, log, database and outbox."""

from collections.abc import Iterable
from dataclasses import dataclass

from google.protobuf.message import DecodeError, Message

from leader.primary_backup.log import KEYS_SPACE, Database, Epoch, Log
from leader.primary_backup.settings import ARBITER, PrimaryBackupSettings, is_lossless
from leader.raft.log import SPACE, Index
from leader.raft.reads import Keys, ReadResponse, build_read_response
from leader.raft.uncommitted import Layer
from leader.v1 import primary_backup_pb2
from replication.errors import CorruptStore, OperationError
from replication.node.messages import wrap_event
from replication.protocol import (
    Effect,
    Erase,
    Membership,
    NodeId,
    Observe,
    Persist,
    Put,
    Reply,
    RequestId,
    Response,
    Saved,
    Send,
    Write,
)
from replication.v1 import event_pb2, storage_pb2

META = "meta"
STATE = b"state"
CHECKPOINT = b"checkpoint"
COMMIT_INDEX = b"commit_index"

TRIM_DIVISOR = 4  # the log is trimmed once it exceeds its limit by a quarter


@dataclass(slots=True)
class Counters:
    """Event counts since the node started."""

    failovers: int = 0  # begun by this node's monitor
    promotions: int = 0
    demotions: int = 0
    votes_granted: int = 0
    votes_refused: int = 0
    fenced: int = 0  # refused messages of older epochs
    records_appended: int = 0
    rewound_records: int = 0
    rewound_acknowledged: int = 0
    resyncs: int = 0  # sent as a primary, or received as a standby
    writes: int = 0  # accepted as a primary
    reads: int = 0
    redirects: int = 0  # requests answered with NotLeader


class Replica:
    """The state of one node that all its roles share, including its log and its stored keys.

    The roles queue messages, disk writes and replies in ``effects``, in the order in which the host
    must perform them. The core returns that list at the end of each call.
    """

    def __init__(self, membership: Membership, settings: PrimaryBackupSettings) -> None:
        self.node = membership.node
        self.is_arbiter = self.node == ARBITER
        self.data_nodes = membership.members
        # All voters.
        self.members = (*self.data_nodes, *settings.arbiters(len(self.data_nodes)))
        self.peers = [member for member in self.members if member != membership.node]
        self.settings = settings
        self.lossless = is_lossless(settings, len(self.data_nodes))
        self.state = primary_backup_pb2.BackupState()
        self.log = Log()
        self.database = Database()
        # Records up to here are on as many disks as the mode asks for, and are applied.
        self.commit_index: Index = 0
        self.counters = Counters()
        self.effects: list[Effect] = []
        self._saved_commit_index: Index = 0

    def load(self, saved: Saved) -> None:
        """Restore the state that was saved on disk; raise CorruptStore if it is inconsistent."""
        try:
            self.state = primary_backup_pb2.BackupState.FromString(saved.get(META, STATE) or b"")
            checkpoint = primary_backup_pb2.Checkpoint.FromString(
                saved.get(META, CHECKPOINT) or b""
            )
            keys = [
                (key.decode(), storage_pb2.Version.FromString(data))
                for key, data in saved.scan(KEYS_SPACE)
            ]
            records = [
                (key, primary_backup_pb2.LogRecord.FromString(data).epoch, data)
                for key, data in saved.scan(SPACE)
            ]
        except (DecodeError, UnicodeDecodeError) as error:
            raise CorruptStore(f"cannot parse the stored primary-backup state: {error}") from None
        self.log.restart_at_checkpoint(checkpoint.index, checkpoint.history)
        self.log.load(records)
        if self.log.last_term > self.state.epoch:
            raise CorruptStore(
                f"the stored log has a record of epoch {self.log.last_term}, "
                f"which is later than the node's stored epoch {self.state.epoch}"
            )
        self.database.replace(checkpoint.index, keys)
        commit_index = int.from_bytes(saved.get(META, COMMIT_INDEX) or b"", "big")
        if not checkpoint.index <= commit_index <= self.log.last_index and commit_index:
            raise CorruptStore(f"record {commit_index} is committed but missing from the log")
        self._saved_commit_index = commit_index
        self.commit_index = checkpoint.index
        self.commit(max(commit_index, checkpoint.index))

    def save_state(self, **changes: str | int) -> None:
        """Update fields of the epoch and vote state, which is durable before any later effect."""
        for name, value in changes.items():
            setattr(self.state, name, value)
        assert self.state.config_epoch <= self.state.epoch, "config_epoch must not exceed epoch"
        data = self.state.SerializeToString()
        self.effects.append(Persist([Put(META, STATE, data)]))

    def append(self, epoch: Epoch, data: bytes) -> Index:
        """Append a record to the log, not yet to disk."""
        self.counters.records_appended += 1
        return self.log.append(epoch, data)

    def persist_log(self, commit_index: Index, retained_index: Index | None = None) -> None:
        """Persist the new log records, and trim the log if it is too long.

        A new ``commit_index`` is saved with them. Losing it only slows down a restart, so it never
        causes a write of its own. The records after ``retained_index`` are not trimmed.
        """
        writes = self.log.take_writes()
        if not writes:
            return
        writes += self._trim(retained_index)
        if commit_index != self._saved_commit_index:
            self._saved_commit_index = commit_index
            writes.append(Put(META, COMMIT_INDEX, commit_index.to_bytes(8, "big")))
        self.effects.append(Persist(writes))

    def _trim(self, retained_index: Index | None) -> list[Write]:
        """Move old records from the log into the checkpoint; return the disk writes for that."""
        log, kept = self.log, self.settings.log_records_max
        until = self.database.applied_index - kept
        if retained_index is not None:
            until = min(until, retained_index)
        step = max(1, kept // TRIM_DIVISOR)
        if until - log.start_index < step:
            return []
        until = min(until, log.start_index + step + self.settings.trim_extra_records)
        newest: dict[str, bytes] = {}
        for index in range(log.start_index + 1, until + 1):
            record = primary_backup_pb2.LogRecord.FromString(log.data_at(index))
            for change in record.changes:
                newest[change.key] = change.version.SerializeToString()
        self.database.drop_undo_records(until - log.start_index)
        writes: list[Write] = [Put(KEYS_SPACE, key.encode(), data) for key, data in newest.items()]
        writes.append(log.trim(until))
        checkpoint = primary_backup_pb2.Checkpoint(index=until, history=log.epoch_history(until))
        writes.append(Put(META, CHECKPOINT, checkpoint.SerializeToString()))
        return writes

    def commit(self, index: Index) -> None:
        assert self.commit_index <= index <= self.log.handed_index, (
            "the commit index must not decrease or pass the last record sent to disk"
        )
        self.commit_index = index
        for record_index in range(self.database.applied_index + 1, index + 1):
            self.database.apply(record_index, self.log.data_at(record_index))

    def rewind(self, from_index: Index) -> None:
        """Drop the records from ``from_index`` on, which conflict with the primary's."""
        kept = from_index - 1
        lost = range(from_index, min(self.commit_index, self.log.last_index) + 1)
        self._report_truncation(range(from_index, self.log.last_index + 1), lost)
        self.database.rewind(kept)
        self.commit_index = min(self.commit_index, kept)
        self.log.truncate(from_index)
        if self._saved_commit_index > kept:
            # Written together with the records that are erased.
            self._saved_commit_index = -1

    def install_resync(
        self, index: Index, primary: Log, keys: list[primary_backup_pb2.StoredKey]
    ) -> None:
        """Replace this standby's state with ``keys``, the primary's snapshot at ``index``.

        ``primary`` is a log with the primary's epoch history but no records. It is used to report
        which of this node's records the primary does not have.
        """
        indexes = range(self.log.start_index + 1, self.log.last_index + 1)
        dropped = [i for i in indexes if not primary.matches(i, self.log.epoch_at(i))]
        self._report_truncation(dropped, [i for i in dropped if i <= self.commit_index])
        self.log.restart_at_checkpoint(index, primary.epoch_history())
        self.database.replace(index, ((item.key, item.version) for item in keys))
        self.commit_index = self._saved_commit_index = index
        checkpoint = primary_backup_pb2.Checkpoint(
            index=index, history=self.log.epoch_history(index)
        )
        writes: list[Write] = [Erase(SPACE, b"", None), Erase(KEYS_SPACE, b"", None)]
        writes += [
            Put(KEYS_SPACE, item.key.encode(), item.version.SerializeToString()) for item in keys
        ]
        writes.append(Put(META, CHECKPOINT, checkpoint.SerializeToString()))
        writes.append(Put(META, COMMIT_INDEX, index.to_bytes(8, "big")))
        self.effects.append(Persist(writes))

    def _report_truncation(self, dropped: Iterable[Index], acknowledged: Iterable[Index]) -> None:
        event = event_pb2.LogTruncated()
        # Empty with lossless settings unless a disk was lost; the invariants check that.
        lost = set(acknowledged)
        for index in dropped:
            event.entries += 1
            event.from_index = event.from_index or index
            for change in primary_backup_pb2.LogRecord.FromString(self.log.data_at(index)).changes:
                event.write_ids.append(change.version.write_id)
                if index in lost:
                    self.counters.rewound_acknowledged += 1
                    event.acknowledged.add(write_id=change.version.write_id, key=change.key)
        if event.entries:
            self.counters.rewound_records += event.entries
            self.emit_event(event)

    def read(self, keys: Keys, layer: Layer | None = None) -> ReadResponse:
        self.counters.reads += 1
        state = self.database if layer is None else layer
        response = build_read_response(state.get, keys)
        served = response.served
        served.node = self.node
        served.term = self.state.config_epoch
        served.log_index = state.applied_index
        return response

    def new_message(self) -> primary_backup_pb2.PrimaryBackupMessage:
        """Return an empty message whose header names the current epoch and its primary."""
        return primary_backup_pb2.PrimaryBackupMessage(
            epoch=self.state.config_epoch, primary=self.state.primary
        )

    def send(self, to: NodeId, message: primary_backup_pb2.PrimaryBackupMessage) -> None:
        self.effects.append(Send(to, message))

    def reply(self, request_id: RequestId, result: Response | OperationError) -> None:
        self.effects.append(Reply(request_id, result))

    def emit_event(self, payload: Message) -> None:
        if not self.is_arbiter:  # a history describes the nodes
            self.effects.append(Observe(wrap_event(payload)))

    def take_effects(self) -> list[Effect]:
        effects, self.effects = self.effects, []
        return effects
