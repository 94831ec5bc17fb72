"""Sharded cores without the cure of one anomaly each.

Those at the end are backends too, for the swarm to find:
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
from leader.sharded.ranges import Birth, RangeMachine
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

__all__ = ["invariants"]  # found by replication.simulation.invariants


class _ForgetfulGroups(Groups):
    def _leave_empty(self, group: Group) -> tuple[int, NodeId]:
        super()._leave_empty(group)
        return 0, ""


class ForgetsVotes(ShardedCore):
    """A late split gives the new group a fresh term and no vote, whatever was promised (M1)."""

    groups_type = _ForgetfulGroups


class _OverwritingGroups(Groups):
    def _bear(self, parent: Group, birth: Birth) -> None:
        assert birth.machine.keys is not None, "it has a range"
        group = self.named(birth.machine.keys.start)
        if group is not None:
            group.core.replica.machine.keys = None  # type: ignore[attr-defined]
        super()._bear(parent, birth)


class OverwritesNewer(ShardedCore):
    """A late split replaces what a snapshot has brought meanwhile (M2)."""

    groups_type = _OverwritingGroups


class _HalfWritingGroups(Groups):
    def _bear(self, parent: Group, birth: Birth) -> None:
        super()._bear(parent, birth)
        assert birth.machine.keys is not None, "it has a range"
        group = self.named(birth.machine.keys.start)
        assert group is not None, "it was born"
        group.effects = [each for each in group.effects if not isinstance(each, Persist)]


class WritesHalfASplit(ShardedCore):
    """The old range becomes smaller on the disk, and the new one is not there yet (M3)."""

    groups_type = _HalfWritingGroups


class _OldGroups(Groups):
    def of(self, key: str) -> Group:
        return next(iter(self))


class BelievesTheClient(ShardedCore):
    """Answers for any key that it is asked for, as if no range had ever been divided (M4)."""

    groups_type = _OldGroups

    def _answer(self, group: Group, reply: Reply) -> Effect | None:
        if isinstance(reply.result, storage_pb2.GetResponse):
            group.requests -= 1
            return reply
        return super()._answer(group, reply)


class _UncheckedMachine(RangeMachine):
    def _once(self, outcome: Outcome, command: Command) -> Outcome:
        return StateMachine._once(self, outcome, command)


class _UncheckingGroups(Groups):
    machine_type = _UncheckedMachine


class ChecksTooEarly(ShardedCore):
    """Looks at the key of a write when it comes in, and not when it is applied (M5)."""

    groups_type = _UncheckingGroups


class _LateMachine(RangeMachine):
    def _split(self, at: str, term: int) -> None:
        """Put it off."""


class _LateGroups(Groups):
    machine_type = _LateMachine


class AppliesSplitsLate(ShardedCore):
    """Goes on with the old range after its split is committed (M11)."""

    groups_type = _LateGroups


class LeavesTheLease(ShardedCore):
    """n1 has the lease, whoever leads: all others send clients to it (M10)."""

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        if self._node != "n1":
            return [Reply(request_id, NotLeader("n1", 0))]
        return super().submit(now, request_id, request)


class _ForgetfulTransactions(Transactions):
    def steps(self) -> Iterator[Transaction]:
        return iter(())


class _ForgetfulMachine(RangeMachine):
    transactions_type = _ForgetfulTransactions


class _ForgetfulLocksGroups(Groups):
    machine_type = _ForgetfulMachine


class ForgetsLocks(ShardedCore):
    """Snapshots lack what is prepared: after a restart it is done by halves."""

    groups_type = _ForgetfulLocksGroups


class _OpenTransactions(Transactions):
    def met(self, keys: Iterable[str], writing: Container[str] = ()) -> str | None:
        return super().met([key for key in keys if key in writing], writing)


class _OpenMachine(RangeMachine):
    transactions_type = _OpenTransactions


class _OpenGroups(Groups):
    machine_type = _OpenMachine


class ReadsPastLocks(ShardedCore):
    """Locks are for writers only, so a transaction may read one range earlier than another."""

    groups_type = _OpenGroups


class _HastyCoordinator(Coordinator):
    def end(self, request_id: RequestId, result: Response | OperationError) -> None:
        attempt = self._attempts.get(request_id)
        if attempt is not None and isinstance(result, OperationError):
            attempt.decided_at = None
        super().end(request_id, result)


class LosesDecisions(ShardedCore):
    """Who no longer leads unlocks the keys, though the next leader may find a decision."""

    coordinator_type = _HastyCoordinator


checks_too_early = replace(backend, name="sharded-checks-too-early", create=ChecksTooEarly)
forgets_votes = replace(backend, name="sharded-forgets-votes", create=ForgetsVotes)
forgets_locks = replace(backend, name="sharded-forgets-locks", create=ForgetsLocks)
reads_past_locks = replace(backend, name="sharded-reads-past-locks", create=ReadsPastLocks)
loses_decisions = replace(backend, name="sharded-loses-decisions", create=LosesDecisions)
