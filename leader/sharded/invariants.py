"""Invariants of a sharded cluster: Raft's in each group, and exactly one range for each key.

The groups' logs define the ranges. A new group's log continues from the index of the split, so its
history starts with that of its parent. Two-phase commit is atomic: a participant applies the writes
under a lock if and only if the coordinator's decision lists that lock.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import TypeAlias

from leader.raft import RaftCore
from leader.raft.invariants import CommittedState, RaftInvariants, Step
from leader.raft.log import Index
from leader.sharded.core import ShardedCore
from leader.sharded.group import Group
from leader.sharded.locks import (
    PreparedTransaction,
    TransactionId,
    Versions,
    first_key,
    transaction_id_of,
)
from leader.sharded.ranges import KeyRange, RangeMachine
from leader.sharded.settings import ShardedSettings
from leader.v1 import raft_pb2, sharded_pb2
from replication.errors import OperationError
from replication.node.invariants import Invariants, Result
from replication.protocol import Effect, NodeId, RequestBody, is_read
from replication.v1 import control_pb2, storage_pb2

LockId: TypeAlias = tuple[TransactionId, str, Index]  # with the key, and the entry that locked it


class CommitOutcomes:
    """The committed outcomes of all cross-range transactions, which must agree between ranges."""

    def __init__(self) -> None:
        self._decided: set[LockId] = set()
        self._aborted: set[LockId] = set()
        self._committed: set[LockId] = set()

    def decided(self, decision: sharded_pb2.Transaction) -> None:
        """Record a coordinator's decision to commit."""
        self._decided |= _lock_ids(decision)
        self._check_not_both(_lock_ids(decision))

    def released(self, prepare: sharded_pb2.Transaction, is_commit: bool) -> None:
        """Check a participant that has committed or aborted the transaction ``prepare``."""
        locks = _lock_ids(prepare)
        if not is_commit:
            self._aborted |= locks
            self._check_not_both(locks)
            return
        assert locks & self._decided, (
            f"Atomic commit: a participant committed transaction {transaction_id_of(prepare)} "
            f"under its lock of {prepare.locks[0].key}, which no decision lists"
        )
        self._committed |= locks

    def forgotten(self, before: sharded_pb2.Transaction, after: sharded_pb2.Transaction) -> None:
        """Check the locks that a coordinator has removed from its decision ``before``."""
        for name, key, _ in sorted(_lock_ids(before) - _lock_ids(after) - self._committed):
            raise AssertionError(
                f"Atomic commit: the coordinator of transaction {name} forgot its decision before "
                f"the participant with {key} had applied it"
            )

    def _check_not_both(self, locks: set[LockId]) -> None:
        for name, key, _ in sorted(locks & self._decided & self._aborted):
            raise AssertionError(
                f"Atomic commit: transaction {name} was committed, but its lock of {key} aborted"
            )


def _lock_ids(step: sharded_pb2.Transaction) -> set[LockId]:
    return {(transaction_id_of(step), lock.key, lock.index) for lock in step.locks}


class RangeState(CommittedState):
    """The committed state of one range, and its bounds at each index."""

    def __init__(
        self, settings: ShardedSettings, machine: RangeMachine, outcomes: CommitOutcomes
    ) -> None:
        super().__init__(settings)
        self._outcomes = outcomes
        assert machine.keys is not None, "the state machine must have a key range"
        self._machine: RangeMachine = machine
        self._ranges: list[tuple[Index, KeyRange]] = [(machine.applied_index, machine.keys)]
        self._settings = settings
        self._session_counts = [(0, machine.sessions)]
        for key, version in machine.items():
            self._history[key] = [(machine.applied_index, version)]

    @property
    def keys(self) -> KeyRange:
        """The key range after all committed entries have been applied."""
        return self._ranges[-1][1]

    def keys_at(self, index: Index) -> KeyRange | None:
        """Return the range after entry ``index``, or None if the group did not exist yet."""
        ranges = [keys for since, keys in self._ranges if since <= index]
        return ranges[-1] if ranges else None

    def commit(self, index: Index, data: bytes) -> None:
        """Apply the serialised committed entry at ``index`` to the expected state.

        Check the locks, transaction outcomes and splits that result from it.
        """
        transactions = self._machine.transactions
        prepared, decided = dict(transactions.prepared), dict(transactions.decided)
        versions = self._machine._versions  # a split replaces the map
        locked = {key: versions.get(key) for txn in prepared.values() for key in txn.keys}
        super().commit(index, data)
        for answer in transactions.take_prepare_results():
            self._check_prepared(answer)
        self._check_locks(prepared, locked)
        for name in transactions.decided.keys() - decided.keys():
            self._outcomes.decided(transactions.decided[name])
        for name, decision in decided.items():
            after = transactions.decided.get(name, sharded_pb2.Transaction())
            if after is not decision:
                self._outcomes.forgotten(decision, after)
        for name in prepared.keys() - transactions.prepared.keys():
            command = sharded_pb2.RangeCommand.FromString(raft_pb2.Entry.FromString(data).extension)
            if command.HasField("transaction"):  # otherwise a split has moved the locks
                is_commit = command.transaction.step == sharded_pb2.Transaction.STEP_COMMIT
                self._outcomes.released(prepared[name].step, is_commit)
        keys = self._machine.keys
        assert keys is not None, "the state machine must have a key range"
        if keys != self.keys:
            self._ranges.append((index, keys))
            self._check_split(versions, prepared)

    def _check_prepared(self, answer: sharded_pb2.Transaction) -> None:
        """Check that a range confirms only locks of its own keys, whose values it has."""
        for lock in answer.locks if answer.step == sharded_pb2.Transaction.STEP_PREPARED else ():
            assert lock.key in self.keys, (
                f"Each key has one range: the range {self.keys} confirmed a lock of {lock.key}"
            )

    def _check_locks(
        self,
        before: Mapping[TransactionId, PreparedTransaction],
        versions: Mapping[str, storage_pb2.Version | None],
    ) -> None:
        """Check that the keys that were locked ``before`` an entry keep their ``versions``."""
        machine = self._machine
        assert machine.keys is not None, "the state machine must have a key range"
        prepared = machine.transactions.prepared
        for name, transaction in prepared.items():
            for key, is_exclusive in transaction.keys.items():
                if key not in machine.keys:
                    continue
                assert name not in before or machine.get(key) == versions[key], (
                    f"Locks exclude writes: {key} changed while transaction {name} had locked it"
                )
                holders = sum(key in other.keys for other in prepared.values())
                assert holders == 1 or not is_exclusive, (
                    f"Locks exclude each other: {holders} transactions have locked {key}"
                )

    def _check_split(
        self, versions: Versions, prepared: Mapping[TransactionId, PreparedTransaction]
    ) -> None:
        """Check that each key has kept its version, its locks and the sessions of its writers."""
        lower, upper = self._machine, self._machine._splits[-1].machine
        assert upper._sessions == lower._sessions, (
            f"A split keeps the state: the range {upper.keys} lacks client sessions"
        )
        for key in {*versions, *(key for txn in prepared.values() for key in txn.keys)}:
            owner = lower if key in self.keys else upper
            locks = {name for name, txn in prepared.items() if key in txn.keys}
            is_outside = key not in owner._key_range
            assert is_outside or (
                owner.get(key) == versions.get(key) and locks <= owner.transactions.prepared.keys()
            ), f"A split keeps the state: the range {owner.keys} lacks a version or lock of {key}"

    def _keys_changed_by(self, entry: raft_pb2.Entry) -> Iterable[str]:
        if entry.HasField("transact") or not entry.extension:
            return super()._keys_changed_by(entry)
        command = sharded_pb2.RangeCommand.FromString(entry.extension)
        return [lock.key for lock in command.transaction.locks]

    def version_at(self, key: str, index: Index) -> storage_pb2.Version | None:
        """Return the version of ``key`` after entry ``index``; None if outside the range."""
        keys = self.keys_at(index)
        return super().version_at(key, index) if keys is not None and key in keys else None

    def take_splits(self) -> list[tuple[Index, "RangeState"]]:
        """Return the ranges that were split off this one, each with the index of its split."""
        births = self._machine.take_splits()
        return [
            (birth.index, RangeState(self._settings, birth.machine, self._outcomes))
            for birth in births
        ]


# For each group called in a step: the checks to run once its effects have left the node.
Token: TypeAlias = list[tuple[str, RaftCore, Step]]


class ShardedInvariants(Invariants[ShardedCore]):
    def __init__(self, settings: ShardedSettings, nodes: Sequence[NodeId]) -> None:
        self._settings = settings
        self._nodes = nodes
        self._checkers: dict[str, RaftInvariants] = {}
        self._states: dict[str, RangeState] = {}  # of the groups whose first state is committed
        self._cores: dict[tuple[NodeId, str], RaftCore] = {}
        # Keyed by node and ``id()`` of a read. The read is retained so that its id is not reused.
        self._pending_reads: dict[tuple[NodeId, int], tuple[RaftInvariants, RequestBody]] = {}
        self._clock_ppm: dict[NodeId, int] = {}
        self._wiped: list[NodeId] = []
        names, outcomes = settings.first_keys, CommitOutcomes()
        for name, end in zip(names, [*names[1:], None], strict=True):
            machine = RangeMachine(settings, KeyRange(name, end), raft_pb2.Configuration())
            self._register_range(name, RangeState(settings, machine, outcomes), [])

    def _checker_for(self, name: str) -> RaftInvariants:
        checker = self._checkers.get(name)
        if checker is None:
            checker = self._checkers[name] = RaftInvariants(self._settings, self._nodes)
            for node, ppm in self._clock_ppm.items():
                checker.clock_runs(node, ppm)
            for node in self._wiped:
                checker.stopped(node, wiped=True)
        return checker

    def _register_range(
        self, name: str, state: RangeState, committed: list[tuple[bytes, int]]
    ) -> None:
        self._states[name] = state
        self._checker_for(name).inherit_committed_entries(committed, state)

    def _owning_group(self, key: str) -> str:
        """Return the name of the group that owns ``key`` according to the committed state."""
        return max(name for name in self._states if name <= key)

    def _check_splits(self, name: str) -> None:
        state = self._states.get(name)
        births = [] if state is None else state.take_splits()
        for index, child in births:
            committed = self._checkers[name].committed_entries(index)
            self._register_range(child.keys.start, child, committed)
        if births:
            ranges = [self._states[start].keys for start in sorted(self._states)]
            assert [keys.end for keys in ranges] == [*(keys.start for keys in ranges[1:]), None], (
                f"Each key has one range: after a split of {name!r} the ranges are {ranges}"
            )

    def clock_runs(self, node: NodeId, ppm: int) -> None:
        self._clock_ppm[node] = ppm
        for checker in self._checkers.values():
            checker.clock_runs(node, ppm)

    def started(self, node: NodeId, core: ShardedCore) -> None:
        groups = [*core.groups]
        for name in sorted(self._checkers.keys() - {group.name for group in groups}):
            self._checkers[name].check_missing_log(node)
        for group in groups:
            self._cores[node, group.name] = group.core
            shown = [self._proven_commit_index(other, group.name) for other in groups]
            self._checker_for(group.name).started(node, group.core, max(shown))
            self._check_splits(group.name)

    def _proven_commit_index(self, group: Group, parent: str) -> Index:
        """Return the index up to which ``group`` on disk proves that ``parent`` had committed.

        A group that was split off ``parent`` proves that the split was committed. This matters only
        if the node restarted before others could see the split. In all other cases the result is 0.
        """
        state = self._states.get(parent)
        unknown = group.keys is not None and group.name not in self._states
        is_child = unknown and state is not None and group.name in state.keys
        return group.core.replica.snapshots.index if is_child else 0

    def submitted(self, node: NodeId, body: RequestBody) -> None:
        if not isinstance(body, control_pb2.CommandRequest) and is_read(body):
            checker = self._checkers[self._owning_group(first_key(body))]
            self._pending_reads[node, id(body)] = checker, body
            checker.submitted(node, body)

    def stepped(self, node: NodeId, core: ShardedCore, effects: Sequence[Effect]) -> Token | None:
        """Check the log of each Raft group, and return what ``released`` must check."""
        token: Token = []
        # Sorting by name puts each group after its parent.
        for group, group_effects in sorted(core.groups.turn_effects, key=lambda turn: turn[0].name):
            invariants = self._checker_for(group.name)
            if self._cores.get((node, group.name)) is not group.core:
                self._cores[node, group.name] = group.core
                invariants.on_core_replaced(node)
            step = invariants.stepped(node, group.core, group_effects)
            if step is not None:
                token.append((group.name, group.core, step))
        return token or None

    def released(self, node: NodeId, core: ShardedCore, token: Token) -> None:
        for name, group_core, step in token:
            self._checkers[name].released(node, group_core, step)
            self._check_splits(name)

    def replied(self, node: NodeId, body: RequestBody, result: Result) -> None:
        """Check that the group that served a request owned the key at the reply's log index.

        That group's own checker then verifies that a write was committed, or a read not stale.
        """
        if self._wiped or isinstance(result, OperationError | control_pb2.CommandResponse):
            return
        assert not isinstance(body, control_pb2.CommandRequest), "a command needs a CommandResponse"
        name, index = result.served.first_key, result.served.log_index
        keys = self._states[name].keys_at(index)
        key = first_key(body)
        assert keys is None or key in keys, (
            f"Each key has one range: {node} served {key} from group {name!r}, which covered "
            f"only {keys} at index {index}"
        )
        invariants, _ = self._pending_reads.pop((node, id(body)), (self._checkers[name], body))
        invariants.replied(node, body, result)

    def stopped(self, node: NodeId, wiped: bool) -> None:
        """Stop checking after a disk is wiped, which is outside Raft's fault model."""
        if wiped:
            self._wiped.append(node)
        for checker in self._checkers.values():
            checker.stopped(node, wiped)


invariants = ShardedInvariants
