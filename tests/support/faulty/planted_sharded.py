"""Sharded cores that each lack the safeguard against one anomaly.

Those at the end are backends too, for the fuzzer to find:
``leader = "tests.support.faulty.planted_sharded:checks_too_early"``.
"""

from collections.abc import Container, Iterable, Iterator
from dataclasses import replace

from leader.raft.state_machine import Command, Outcome, StateMachine
from leader.sharded import ShardedCore, backend
from leader.sharded.coordinator import Coordinator
from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.invariants import invariants
from leader.sharded.locks import Transactions
from leader.sharded.ranges import RangeMachine, SplitResult
from leader.v1.sharded_pb2 import Transaction
from replication.errors import NotLeader, OperationError
from replication.protocol import (
    Effect,
    Instant,
    NodeId,
    Persist,
    Reply,
    Request,
    RequestId,
    Response,
)
from replication.v1 import storage_pb2

__all__ = ["invariants"]  # found by replication.running.simulation.invariants


class _ForgetfulGroups(Groups):
    def _stop_placeholder_core(self, group: Group) -> tuple[int, NodeId]:
        super()._stop_placeholder_core(group)
        return 0, ""


class ForgetsVotes(ShardedCore):
    """A late split resets the new group's term and vote (M1)."""

    groups_type = _ForgetfulGroups


class _OverwritingGroups(Groups):
    def _create_split_group(self, parent: Group, birth: SplitResult) -> None:
        assert birth.machine.keys is not None, "it has a range"
        group = self.find_by_name(birth.machine.keys.start)
        if group is not None:
            group.core.replica.machine.keys = None  # type: ignore[attr-defined]
        super()._create_split_group(parent, birth)


class OverwritesNewer(ShardedCore):
    """A late split overwrites newer state from a snapshot (M2)."""

    groups_type = _OverwritingGroups


class _HalfWritingGroups(Groups):
    def _create_split_group(self, parent: Group, birth: SplitResult) -> None:
        super()._create_split_group(parent, birth)
        assert birth.machine.keys is not None, "it has a range"
        group = self.find_by_name(birth.machine.keys.start)
        assert group is not None, "the split must have created it"
        group.effects = [effect for effect in group.effects if not isinstance(effect, Persist)]


class WritesHalfASplit(ShardedCore):
    """Persists the shrunken old range, but not the new one (M3)."""

    groups_type = _HalfWritingGroups


class _OldGroups(Groups):
    def group_for_key(self, key: str) -> Group:
        return next(iter(self))


class ReadsFromOldRange(ShardedCore):
    """Serves every key from the first range, as if no range had been split (M4)."""

    groups_type = _OldGroups

    def _on_group_reply(self, group: Group, reply: Reply) -> Effect | None:
        if isinstance(reply.result, storage_pb2.GetResponse):
            group.pending_requests -= 1
            return reply
        return super()._on_group_reply(group, reply)


class _UncheckedMachine(RangeMachine):
    def _apply_once(self, outcome: Outcome, command: Command) -> Outcome:
        return StateMachine._apply_once(self, outcome, command)


class _UncheckingGroups(Groups):
    machine_type = _UncheckedMachine


class ChecksTooEarly(ShardedCore):
    """Checks the key of a write on arrival, but not when the write is applied (M5)."""

    groups_type = _UncheckingGroups


class _LateMachine(RangeMachine):
    def _apply_split(self, at: str, term: int) -> None:
        """Ignore the split."""


class _LateGroups(Groups):
    machine_type = _LateMachine


class AppliesSplitsLate(ShardedCore):
    """Keeps using the old range after its split is committed (M11)."""

    groups_type = _LateGroups


class PinsLeaseToOneNode(ShardedCore):
    """n1 holds the lease even if it is not the leader: all others redirect to it (M10)."""

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        if self._node != "n1":
            return [Reply(request_id, NotLeader("n1", 0))]
        return super().submit(now, request_id, request)


class _ForgetfulTransactions(Transactions):
    def snapshot_steps(self) -> Iterator[Transaction]:
        return iter(())


class _ForgetfulMachine(RangeMachine):
    transactions_type = _ForgetfulTransactions


class _ForgetfulLocksGroups(Groups):
    machine_type = _ForgetfulMachine


class ForgetsLocks(ShardedCore):
    """Snapshots omit prepared transactions, so a restart leaves them partly applied."""

    groups_type = _ForgetfulLocksGroups


class _WriteOnlyLocks(Transactions):
    def find_locked_key(self, keys: Iterable[str], writing: Container[str] = ()) -> str | None:
        return super().find_locked_key([key for key in keys if key in writing], writing)


class _WriteOnlyLocksMachine(RangeMachine):
    transactions_type = _WriteOnlyLocks


class _WriteOnlyLocksGroups(Groups):
    machine_type = _WriteOnlyLocksMachine


class ReadsPastLocks(ShardedCore):
    """Locks are for writers only, so a transaction may read one range earlier than another."""

    groups_type = _WriteOnlyLocksGroups


class _EarlyAbortCoordinator(Coordinator):
    def end_transaction(self, request_id: RequestId, result: Response | OperationError) -> None:
        attempt = self._pending.get(request_id)
        if attempt is not None and isinstance(result, OperationError):
            attempt.decided_at = None
        super().end_transaction(request_id, result)


class LosesDecisions(ShardedCore):
    """A coordinator aborts when its request times out, although the decision may still commit."""

    coordinator_type = _EarlyAbortCoordinator


checks_too_early = replace(backend, name="sharded-checks-too-early", create=ChecksTooEarly)
forgets_votes = replace(backend, name="sharded-forgets-votes", create=ForgetsVotes)
forgets_locks = replace(backend, name="sharded-forgets-locks", create=ForgetsLocks)
reads_past_locks = replace(backend, name="sharded-reads-past-locks", create=ReadsPastLocks)
loses_decisions = replace(backend, name="sharded-loses-decisions", create=LosesDecisions)
