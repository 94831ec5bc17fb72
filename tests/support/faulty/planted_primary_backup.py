"""Primary-backup with one classic bug each, for its invariants to find.

Named in scenarios as ``leader = "tests.support.faulty.planted_primary_backup:leads_unelected"``.
They are checked against the invariants of the correct core.
"""

from collections.abc import Callable
from dataclasses import replace
from random import Random

from google.protobuf.message import Message

from leader.primary_backup import PrimaryBackupCore, PrimaryBackupSettings, backend
from leader.primary_backup.invariants import invariants
from leader.primary_backup.monitor import Failover, Monitor
from leader.primary_backup.primary import Primary
from leader.raft.log import Index
from leader.raft.reads import Keys
from leader.v1 import primary_backup_pb2
from replication.errors import Conflict
from replication.protocol import (
    Backend,
    Effect,
    Instant,
    Membership,
    NodeId,
    Persist,
    RequestId,
)

__all__ = ["invariants"]  # found by replication.running.simulation.invariants


class _QuorumlessMonitor(Monitor):
    @property
    def _majority(self) -> int:
        return 1


class LeadsUnelected(PrimaryBackupCore):
    """Counts its own suspicion and its own vote as a majority."""

    def __init__(
        self, membership: Membership, settings: PrimaryBackupSettings, rng: Random
    ) -> None:
        super().__init__(membership, settings, rng)
        self.monitor.__class__ = _QuorumlessMonitor


class PromotesLeastAdvanced(PrimaryBackupCore):
    """Promotes the least advanced of its voters."""

    def __init__(
        self, membership: Membership, settings: PrimaryBackupSettings, rng: Random
    ) -> None:
        super().__init__(membership, settings, rng)
        monitor = self.monitor

        def decide(failover: Failover) -> None:
            least = min(failover.votes, key=lambda voter: failover.votes[voter])
            failover.votes = {least: failover.votes[least]}
            Monitor._choose_new_primary(monitor, failover)

        monitor._choose_new_primary = decide  # type: ignore[method-assign]


class _EndlessLease(Primary):
    def holds_lease(self, now_ns: int) -> bool:
        self._lease_until_ns = now_ns + 1_000_000_000
        return True


class NeverStepsDown(PrimaryBackupCore):
    """Serves reads as a primary however long it has not heard from a majority."""

    def _become_primary(self, epoch: int) -> None:
        super()._become_primary(epoch)
        assert self.primary is not None
        self.primary.__class__ = _EndlessLease


class ForgetsItsEpoch(PrimaryBackupCore):
    """Answers before its epoch is on disk, and never writes it."""

    def __init__(
        self, membership: Membership, settings: PrimaryBackupSettings, rng: Random
    ) -> None:
        super().__init__(membership, settings, rng)
        replica = self.replica
        original = replica.save_state

        def save_state(**changes: str | int) -> None:
            original(**changes)
            assert isinstance(replica.effects.pop(), Persist)

        replica.save_state = save_state  # type: ignore[method-assign]


class AltersRecords(PrimaryBackupCore):
    """Stores records that differ from those the primary sent."""

    def _on_replication_message(
        self, sender: NodeId, message: primary_backup_pb2.PrimaryBackupMessage
    ) -> None:
        altered = primary_backup_pb2.PrimaryBackupMessage()
        altered.CopyFrom(message)
        for number, data in enumerate(altered.replicate.records):
            record = primary_backup_pb2.LogRecord.FromString(data)
            if record.changes:
                record.changes[0].version.value += b"!"
                altered.replicate.records[number] = record.SerializeToString()
        super()._on_replication_message(sender, altered)


class IgnoresLostResync(PrimaryBackupCore):
    """Continues a resync although the standby has restarted and needs the first chunk.

    The standby then cannot finish the resync until there is another primary.
    """

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        assert isinstance(message, primary_backup_pb2.PrimaryBackupMessage), "our message_type"
        lost = message.WhichOneof("kind") == "resync_lost"
        return [] if lost else super().receive(now, sender, message)


class _EarlyConflictPrimary(Primary):
    def _reply_when_committed(
        self, request_id: RequestId, based_on: Index, answer: Keys | Conflict, deadline_ns: int
    ) -> None:
        based_on = 0 if isinstance(answer, Conflict) else based_on
        super()._reply_when_committed(request_id, based_on, answer, deadline_ns)


class RefusesTooEarly(PrimaryBackupCore):
    """Rejects a compare-and-set because of an uncommitted write, which may still be lost."""

    def _become_primary(self, epoch: int) -> None:
        super()._become_primary(epoch)
        assert self.primary is not None
        self.primary.__class__ = _EarlyConflictPrimary


Create = Callable[[Membership, PrimaryBackupSettings, Random], PrimaryBackupCore]


def _planted(name: str, create: Create) -> Backend:
    return replace(backend, name=name, title="Primary-backup, broken", create=create)


leads_unelected = _planted("backups-lead-unelected", LeadsUnelected)
promotes_least_advanced = _planted("backups-promote-least-advanced", PromotesLeastAdvanced)
never_steps_down = _planted("backups-never-step-down", NeverStepsDown)
forgets_its_epoch = _planted("backups-forget-their-epoch", ForgetsItsEpoch)
alters_records = _planted("backups-alter-records", AltersRecords)
repeats_one_part = _planted("backups-repeat-one-part", IgnoresLostResync)
refuses_too_early = _planted("backups-refuse-too-early", RefusesTooEarly)
