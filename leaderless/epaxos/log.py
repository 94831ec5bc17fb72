"""The instances that a replica stores, in memory and on disk, and their truncation.

A checkpoint stores the state machine, and then the log drops the executed instances that every
peer has committed. If a peer is down, it drops the oldest ones beyond ``log_instances_max`` and
``log_bytes_max`` too, and that peer will need a state transfer.

An instance that is executed but not in the log is *truncated*. A replica never votes on it again,
for it would vote as if it had never heard of it.
"""

from collections.abc import Sequence
from typing import Final

from leaderless.epaxos.conflicts import PendingIndex
from leaderless.epaxos.instances import (
    COMMITTED,
    Batch,
    Instance,
    InstanceId,
    InstanceSet,
    Vector,
    includes,
    make_id,
    split_id,
    union,
)
from leaderless.epaxos.settings import EPaxosSettings
from leaderless.epaxos.state_machine import StateMachine
from leaderless.v1 import epaxos_pb2
from replication.protocol import Erase, Put, Saved, Write

SPACE: Final = "log"
BATCH, VOTE = b"b", b"v"  # the last byte of a key


def log_key(instance_id: InstanceId, suffix: bytes = b"") -> bytes:
    return instance_id.to_bytes(8, "big") + suffix


class Log:
    """A replica's instances. Changes reach the disk through ``take_writes``."""

    def __init__(self, n: int, machine: StateMachine, settings: EPaxosSettings) -> None:
        self._machine = machine
        self._settings = settings
        self.instances: dict[InstanceId, Instance] = {}
        self.pending = PendingIndex(n)
        self.highest = [0] * n  # of the instances that are known to exist
        self.committed = InstanceSet(self.highest)  # truncated ones included
        self.known = InstanceSet(self.highest)  # committed, or with a batch: conflicts are known
        self.clock = 0  # the highest Lamport clock of a batch
        self.bytes = 0  # of all batches
        self._truncated = [0] * n  # nothing is stored up to here
        self._changed: dict[InstanceId, Instance] = {}
        self._has_new_vote = False
        self._writes: list[Write] = []

    def load(self, saved: Saved) -> list[Instance]:
        """Restore the log after the state machine; return the committed, unexecuted instances."""
        self._include_executed()
        self._truncated = list(self._machine.executed.prefix)
        for key, data in saved.scan(SPACE):
            instance_id = int.from_bytes(key[:8], "big")
            instance = self.instances.setdefault(instance_id, Instance(instance_id))
            self.note(instance_id)
            coordinator, number = split_id(instance_id)
            self._truncated[coordinator] = min(self._truncated[coordinator], number - 1)
            if key[8:] == BATCH:
                self._attach_batch(instance, Batch(data))
                continue
            vote = epaxos_pb2.Vote.FromString(data)
            instance.phase, instance.noop = vote.phase, vote.noop
            instance.ballot, instance.accepted_ballot = vote.ballot, vote.accepted_ballot
            instance.dependencies = tuple(vote.dependencies)
            if vote.phase == COMMITTED:
                self.committed.add(instance_id)
                self.known.add(instance_id)
        return [
            instance
            for instance in self.instances.values()
            if instance.phase == COMMITTED and instance.id not in self._machine.executed
        ]

    def note(self, instance_id: InstanceId) -> None:
        """Record that an instance exists, and so all earlier ones of its coordinator."""
        coordinator, number = split_id(instance_id)
        if number > self.highest[coordinator]:
            self.highest[coordinator] = number

    def note_all(self, vector: Sequence[int]) -> None:
        self.highest = list(union([self.highest, vector]))

    def open(self, instance_id: InstanceId) -> Instance | None:
        """Return the instance, in its initial phase if it is new; None if it is truncated."""
        instance = self.instances.get(instance_id)
        if instance is None and instance_id not in self._machine.executed:
            instance = self.instances[instance_id] = Instance(instance_id)
            self.note(instance_id)
        return instance

    def dependencies_for(self, reads: Sequence[int], writes: Sequence[int]) -> Vector:
        """Return a set with all known instances that conflict with these slots (lines 9, 16).

        A no-op conflicts with everything. Recovery relies on that: it concludes from an instance
        that is missing in a replica's answer that the replica had not seen it.
        """
        machine = self._machine
        pending = self.pending.latest_conflicts(reads, writes)
        return union([machine.noops, pending, *machine.conflicts(reads, writes)])

    # Changes.

    def store_batch(self, instance: Instance, batch: Batch) -> None:
        """Store the batch of an instance. From now on, conflicting instances depend on it."""
        assert instance.batch is None, "an instance has one batch"
        self._attach_batch(instance, batch)
        self._writes.append(Put(SPACE, log_key(instance.id, BATCH), batch.data))

    def _attach_batch(self, instance: Instance, batch: Batch) -> None:
        instance.batch = batch
        self.bytes += len(batch.data)
        self.clock = max(self.clock, batch.clock)
        self.known.add(instance.id)
        if instance.id not in self._machine.executed:
            self.pending.add(instance.id, batch)

    def store_vote(self, instance: Instance) -> None:
        """Store the phase, ballots and value that ``instance`` has at the next flush."""
        self._changed[instance.id] = instance
        self._has_new_vote = True

    def record_commit(self, instance: Instance) -> None:
        """Record a commit. It is stored with the next write, because it can be learned again."""
        self._changed[instance.id] = instance
        self.committed.add(instance.id)
        self.known.add(instance.id)

    def take_writes(self, *, everything: bool) -> list[Write]:
        """Return the disk writes for all changes so far.

        Without ``everything``, return none if the only changes are commits that were learned.
        """
        if not (everything or self._writes or self._has_new_vote):
            return []
        writes, self._writes, self._has_new_vote = self._writes, [], False
        for instance in self._changed.values():
            vote = instance.vote().SerializeToString()
            writes.append(Put(SPACE, log_key(instance.id, VOTE), vote))
        self._changed.clear()
        return writes

    # Truncation. The caller persists a checkpoint atomically with the resulting writes.

    def truncate(self, committed_by_all: Vector, transferred_bytes: int = 0) -> None:
        """Drop the executed instances that no peer needs, and the oldest beyond the limits.

        The receiver of a snapshot needs the instances that follow it. So during a transfer only
        ``log_bytes_max`` applies, raised by the ``transferred_bytes`` so far.
        """
        kept_max = self._settings.log_instances_max // len(self.highest)
        if transferred_bytes:
            kept_max = max(self.highest)
        for coordinator, executed in enumerate(self._machine.executed.prefix):
            unneeded = min(executed, max(committed_by_all[coordinator], executed - kept_max))
            self._truncate_to(coordinator, unneeded)
        for coordinator, executed in enumerate(self._machine.executed.prefix):
            if self.bytes > self._settings.log_bytes_max + transferred_bytes:
                self._truncate_to(coordinator, executed)

    def _truncate_to(self, coordinator: int, last_number: int) -> None:
        if last_number > self._truncated[coordinator]:
            for number in range(self._truncated[coordinator] + 1, last_number + 1):
                self._forget(make_id(coordinator, number))
            self._erase(make_id(coordinator, 0), make_id(coordinator, last_number))
            self._truncated[coordinator] = last_number

    def merge_state(self, other: StateMachine) -> None:
        """Merge a peer's state into the state machine, and drop the instances that it covers."""
        executed = self._machine.executed
        skipped = [
            instance
            for instance in self.instances.values()
            if instance.id in other.executed and instance.id not in executed
        ]
        self._machine.merge(other)
        self._include_executed()
        for instance in skipped:
            if instance.batch is not None:
                self.pending.remove(instance.id, instance.batch)
            self._forget(instance.id)
            if not includes(executed.prefix, instance.id):
                self._erase(instance.id, instance.id)
        for instance_id in [i for i in self.instances if includes(executed.prefix, i)]:
            self._forget(instance_id)
        for coordinator, number in enumerate(executed.prefix):
            self._erase(make_id(coordinator, 0), make_id(coordinator, number))
        self._truncated = list(executed.prefix)

    def _include_executed(self) -> None:
        executed = self._machine.executed
        self.committed.update(executed)
        self.known.update(executed)
        self.clock = max(self.clock, self._machine.clock)
        self.note_all(executed.prefix)
        for instance_id in executed.beyond:
            self.note(instance_id)

    def _forget(self, instance_id: InstanceId) -> None:
        self._changed.pop(instance_id, None)
        instance = self.instances.pop(instance_id, None)
        if instance is not None and instance.batch is not None:
            self.bytes -= len(instance.batch.data)

    def _erase(self, first_id: InstanceId, last_id: InstanceId) -> None:
        self._writes.append(Erase(SPACE, log_key(first_id), log_key(last_id + 1)))
