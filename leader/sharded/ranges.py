"""The state machine of one key range, and range splits.

A split is an entry in the range's own log. Every replica has the same keys when it applies the
entry, so all derive the same two states and no data is transferred. The upper part becomes the
initial state of a new group, which continues from the entry's term and index, so the writes to a
key keep their order across a split.

Ranges are never merged, so a range only loses keys at its upper end. A group can therefore be named
permanently after its first key, and if two groups both appear to own a key, the one with the
greater first key does. No epoch numbers are needed to detect outdated ranges.

A leader accepts a command for the range as it knows it, but a split may precede the command in the
log. So each key is checked again when its command is applied (TiKV does the same: ``apply.rs``,
``check_region_epoch``).
"""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain
from typing import ClassVar

from leader.raft.log import LOG_START, META, Index, Term
from leader.raft.replica import HARD_STATE
from leader.raft.settings import RaftSettings
from leader.raft.snapshots import SNAPSHOT, SPACE, checksum_of, chunk_key
from leader.raft.state_machine import ChunkParts, Outcome, StateMachine
from leader.sharded.locks import KeyLocked, Transactions, sorted_transaction_keys, transaction_id_of
from leader.v1 import raft_pb2, sharded_pb2
from replication.errors import NotLeader
from replication.protocol import NodeId, Put
from replication.v1 import storage_pb2
from replication.values.writes import Command, versions_written_by


@dataclass(frozen=True, slots=True)
class KeyRange:
    """The keys from ``start`` up to but excluding ``end``; unbounded if ``end`` is None."""

    start: str
    end: str | None = None

    def __contains__(self, key: str) -> bool:
        return self.start <= key and (self.end is None or key < self.end)


@dataclass(slots=True)
class SplitResult:
    """The state of the new range that a split creates, and the split's position in the log."""

    machine: "RangeMachine"
    term: Term
    index: Index
    members: raft_pb2.Configuration  # at the time of the split


class RangeMachine(StateMachine):
    """The Raft state machine of one key range, with support for splits and transaction locks."""

    transactions_type: ClassVar[type[Transactions]] = Transactions

    def __init__(
        self, settings: RaftSettings, keys: KeyRange | None, members: raft_pb2.Configuration
    ) -> None:
        super().__init__(settings)
        self._settings = settings
        self.keys = keys  # None: unknown until a snapshot arrives
        self._members = members
        self._splits: list[SplitResult] = []
        self.transactions = self.transactions_type()

    def take_splits(self) -> list[SplitResult]:
        """Return the ranges that were split off this one since the last call."""
        births, self._splits = self._splits, []
        return births

    def apply(self, index: Index, entry: raft_pb2.Entry) -> Outcome:
        """Apply the next entry. One with an extension is a split or a step of two-phase commit."""
        if not entry.extension:
            outcome = super().apply(index, entry)
            if entry.HasField("configuration"):
                self._members = entry.configuration
            return outcome
        outcome = self._advance_to_entry(index, entry)
        command = sharded_pb2.RangeCommand.FromString(entry.extension)
        step = command.transaction
        if not command.HasField("transaction"):
            self._apply_split(command.at, entry.term)
        elif entry.HasField("transact"):
            return self._apply_decision(outcome, entry.transact, step)
        elif step.step == sharded_pb2.Transaction.STEP_PREPARE:
            self.transactions.prepare(index, step, self._key_range, self._versions)
        elif step.step == sharded_pb2.Transaction.STEP_DONE:
            self.transactions.acknowledge_commit(step)
        else:
            self.transactions.commit_or_abort(step, self._key_range, self._versions)
        return outcome

    @property
    def _key_range(self) -> KeyRange:
        assert self.keys is not None, "a group without a key range cannot apply entries"
        return self.keys

    def chunk_parts(self, chunk_bytes: int) -> Iterator[ChunkParts]:
        """Return the snapshot's chunks: the range's bounds, its transactions, then its keys."""
        start, end = self._key_range.start, self._key_range.end
        extensions = [sharded_pb2.KeyRange(start=start, end=end)]
        for step in self.transactions.snapshot_steps():
            extensions.append(sharded_pb2.KeyRange(start=start, end=end, transactions=[step]))
        chunks = (raft_pb2.SnapshotChunk(extension=each.SerializeToString()) for each in extensions)
        first_parts = ((chunk.SerializeToString(),) for chunk in chunks)
        return chain(first_parts, super().chunk_parts(chunk_bytes))

    def finish_restore(self, snapshot: raft_pb2.Snapshot) -> None:
        super().finish_restore(snapshot)
        self._members = snapshot.configuration

    def _load_other_fields(self, chunk: raft_pb2.SnapshotChunk) -> None:
        if chunk.extension:
            keys = sharded_pb2.KeyRange.FromString(chunk.extension)
            self.keys = KeyRange(keys.start, keys.end if keys.HasField("end") else None)
            for step in keys.transactions:
                self.transactions.restore(step)
        super()._load_other_fields(chunk)

    def _apply_once(self, outcome: Outcome, command: Command) -> Outcome:
        if type(command) is storage_pb2.TransactRequest:
            objection = self._access_error(sorted_transaction_keys(command), command, outcome.term)
        elif self.keys is None or command.key not in self.keys:
            objection = NotLeader("", outcome.term)
        elif self.transactions.find_locked_key((command.key,), (command.key,)) is not None:
            objection = KeyLocked(command.key, writes=True)
        else:
            objection = None
        if objection is None:
            return super()._apply_once(outcome, command)
        outcome.refusal = objection
        return outcome

    def _access_error(
        self, keys: list[str], command: storage_pb2.TransactRequest, term: Term
    ) -> NotLeader | KeyLocked | None:
        if any(key not in self._key_range for key in keys):
            return NotLeader("", term)
        written = {write.key for write in command.writes}
        locked_key = self.transactions.find_locked_key(keys, written)
        return None if locked_key is None else KeyLocked(locked_key, locked_key in written)

    def _apply_decision(
        self, outcome: Outcome, command: storage_pb2.TransactRequest, step: sharded_pb2.Transaction
    ) -> Outcome:
        """Commit a transaction: apply this range's part, and record the decision for the others.

        If another range has reported a conflict, record that instead, so that a retry gets the same
        result.
        """
        conflicts = step.step == sharded_pb2.Transaction.STEP_REFUSED
        locked = {lock.key for lock in step.locks}
        keys = [key for key in sorted_transaction_keys(command) if key not in locked]
        if conflicts:
            keys = keys[:1]
        outcome.refusal = self._access_error(keys, command, outcome.term)
        if outcome.refusal is not None:
            return outcome
        checks = [] if conflicts else [check for check in command.checks if check.key in keys]
        own = storage_pb2.TransactRequest(write_id=command.write_id, checks=checks)
        first = super()._apply_once(outcome, own)
        if first is not outcome or outcome.superseded or outcome.conflict or outcome.refusal:
            return first  # a duplicate, superseded, a failed check in this range, or a reused id
        if conflicts:
            outcome.conflict, outcome.conflict_key = True, step.conflict_key
            return outcome
        for key, version in versions_written_by(command):
            if key in keys:
                self._versions[key] = version
        outcome.written_key = command.writes[0].key
        self.transactions.decided[transaction_id_of(step)] = step
        return outcome

    def _apply_split(self, at: str, term: Term) -> None:
        keys = self.keys
        if keys is None or at not in keys or at == keys.start:
            return  # an earlier split has already moved this key
        upper = RangeMachine(self._settings, KeyRange(at, keys.end), self._members)
        upper.applied_index, upper.time_ms = self.applied_index, self.time_ms
        # The new group needs the sessions to detect retries of earlier writes.
        upper._sessions = self._sessions.copy()
        upper._expiry_due_ms = self._expiry_due_ms
        self._versions, upper._versions = self._versions.split(at)
        self.keys = KeyRange(keys.start, at)
        upper.transactions.prepared = self.transactions.prepared_in_range(upper._key_range)
        self.transactions.prepared = self.transactions.prepared_in_range(self.keys)
        self._splits.append(SplitResult(upper, term, self.applied_index, self._members))


def initial_disk_state(
    split: SplitResult, chunk_bytes: int, term_and_vote: tuple[Term, NodeId]
) -> list[Put]:
    """Return the initial disk state of a new group: a snapshot followed by an empty log.

    ``term_and_vote`` is the term and the vote that this node already has in the group, because
    peers applied the split earlier and requested its vote. Both must be preserved.
    """
    machine, index = split.machine, split.index
    chunks = list(machine.chunks(chunk_bytes))
    header = raft_pb2.Snapshot(
        index=index,
        term=split.term,
        configuration=split.members,
        cluster_time_ms=machine.time_ms,
        chunks=len(chunks),
        bytes=sum(map(len, chunks)),
        checksum=checksum_of(chunks),
    )
    term, vote = term_and_vote if term_and_vote[0] >= split.term else (split.term, "")
    start = raft_pb2.LogStart(index=index, term=split.term)
    return [
        Put(META, HARD_STATE, raft_pb2.HardState(term=term, vote=vote).SerializeToString()),
        Put(META, LOG_START, start.SerializeToString()),
        Put(META, SNAPSHOT, header.SerializeToString()),
        *(Put(SPACE, chunk_key(index, number), data) for number, data in enumerate(chunks)),
    ]
