"""The replicated state machine: keys with one version each, and a session per client.

Replicas execute instances that do not conflict in different orders, so the state is divided into
**slots** that change independently. Every key and every client id hashes to a slot. Two instances
conflict if one writes a slot that the other reads or writes. All replicas therefore apply the same
writes to a slot in the same order.

A slot also records each coordinator's last executed instance that wrote it, and that read it. This
is all that dependencies and recovery need to know of an executed instance, so the log can drop it.

**Sessions** make a write take effect at most once. A write also writes the slot of its client, so
it is ordered with its retries and with the client's other writes. A session is the sequence number
of the client's last write and its outcome:

    a higher sequence    is applied
    the same sequence    is a retry: it changes nothing and gets the original answer
    a lower sequence     changes nothing, and the answer is indefinite

There is no common clock or log position by which sessions could expire. Instead, a slot keeps the
sessions of the ``SESSIONS_PER_SLOT`` clients that wrote last.
"""

from collections.abc import Callable, Iterator, Sequence
from copy import copy
from typing import Final, TypeAlias
from zlib import crc32

from leaderless.epaxos.instances import Batch, Instance, InstanceSet, Vector, split_id, union
from leaderless.v1 import epaxos_pb2
from replication.errors import Indefinite, InvalidRequest, OperationError
from replication.node.version_changes import Applied, VersionChanges, write_id_of
from replication.protocol import Put, Saved, Write
from replication.v1 import storage_pb2
from replication.values.ordered_updates import apply_update
from replication.values.write_ids import reused_write_id_error, update_checksum
from replication.values.writes import (
    Command,
    conflict_error,
    passes_check,
    preconditions_of,
    versions_written_by,
)

KEY_SLOTS: Final = 1 << 16
CLIENT_SLOTS: Final = 1 << 16
SESSIONS_PER_SLOT: Final = 4
ITEM_OVERHEAD_BYTES: Final = 64  # roughly, of a key or a slot in a snapshot

KEYS, SLOTS, META = "keys", "slots", "meta"
CHECKPOINT: Final = b"checkpoint"


def key_slot(key: str) -> int:
    return crc32(key.encode()) % KEY_SLOTS


def client_slot(client_id: str) -> int:
    return KEY_SLOTS + crc32(client_id.encode()) % CLIENT_SLOTS


def encode_write(command: Command, write: epaxos_pb2.BatchedWrite) -> None:
    """Fill in ``write`` from a request. The coordinator does this once for all replicas."""
    write_id, checksum = command.write_id, 0
    if type(command) is storage_pb2.PutRequest and command.update:
        write.update.CopyFrom(command)
        checksum = update_checksum(command)
    else:
        for key, version in versions_written_by(command):
            write.versions.add(key=key, version=version.SerializeToString())
            checksum = crc32(version.value, crc32(key.encode(), checksum) ^ version.tombstone)
    for check in preconditions_of(command):
        expected = check.expected if check.HasField("expected") else None
        write.checks.add(key=check.key, expected=expected)
    write.client_id, write.sequence = write_id.client_id, write_id.sequence
    write.client_slot, write.checksum = client_slot(write_id.client_id), checksum


# The last write of a client: its id, the sequence number, the checksum that tells a retry from a
# different write with the same id, the key that failed its check, and why an update was refused.
# The last two are empty if the write was applied.
Session: TypeAlias = tuple[str, int, int, str, str]


class StateMachine:
    """The state that results from the instances in ``executed``.

    The values of its dictionaries are replaced and never changed, so a shallow copy is a snapshot.
    """

    def __init__(self, n: int) -> None:
        self._empty: Vector = (0,) * n
        self.executed = InstanceSet(self._empty)
        self.noops = self._empty  # each coordinator's last instance that became a no-op
        self.clock = 0  # the highest Lamport clock of an executed batch
        self.versions: dict[str, bytes] = {}  # each a serialised Version; tombstones included
        self.written: dict[int, Vector] = {}  # by slot
        self.read: dict[int, Vector] = {}
        self._sessions: dict[int, tuple[Session, ...]] = {}  # in the order of their last write
        self._changed_keys: set[str] = set()  # since the last checkpoint
        self._changed_slots: set[int] = set()
        self.version_changes: VersionChanges | None = None
        # The last reported write of each key, which saves decoding the version that is replaced.
        self._reported_ids: dict[str, str] = {}

    def conflicts(self, reads: Sequence[int], writes: Sequence[int]) -> set[Vector]:
        """Return vectors whose union covers the executed instances that conflict with these slots.

        Each nonzero number in them is that of a conflicting instance.
        """
        written, read = self.written, self.read
        return {*filter(None, (*map(written.get, (*reads, *writes)), *map(read.get, writes)))}

    # Execution.

    def apply(self, instance: Instance) -> list[OperationError | None]:
        """Execute a committed instance; return for each of its writes the error, or None."""
        assert instance.id not in self.executed, "an instance is executed once"
        self.executed.add(instance.id)
        coordinator, number = split_id(instance.id)
        if instance.noop:
            self.noops = _raised(self.noops, coordinator, number)
            return []
        batch = instance.batch
        assert batch is not None, "a committed instance has its batch"
        self._record_accesses(batch, coordinator, number)
        return list(map(self._apply_once, epaxos_pb2.CommandBatch.FromString(batch.data).writes))

    def _record_accesses(self, batch: Batch, coordinator: int, number: int) -> None:
        self.clock = max(self.clock, batch.clock)
        raised: dict[Vector, Vector] = {}  # slots that were accessed together share their vector
        for vectors, slots in ((self.written, batch.writes), (self.read, batch.reads)):
            for slot in slots:
                vector = vectors.get(slot, self._empty)
                if (new := raised.get(vector)) is None:
                    new = raised[vector] = _raised(vector, coordinator, number)
                vectors[slot] = new
            self._changed_slots.update(slots)

    def _apply_once(self, write: epaxos_pb2.BatchedWrite) -> OperationError | None:
        client_id, sequence, slot = write.client_id, write.sequence, write.client_slot
        sessions = []
        for session in self._sessions.get(slot, ()):
            if session[0] != client_id:
                sessions.append(session)
            elif sequence <= session[1]:
                return _outcome_of_retry(write, session)
        conflict_key = ""
        for check in write.checks[:]:
            if not passes_check(check, self.get(check.key)):
                conflict_key = check.key
                break
        refusal = self._apply_update(write.update) if write.HasField("update") else ""
        sessions.append((client_id, sequence, write.checksum, conflict_key, refusal))
        self._sessions[slot] = tuple(sessions[-SESSIONS_PER_SLOT:])
        if refusal:
            return InvalidRequest(refusal)
        if conflict_key:
            return conflict_error(conflict_key)
        for stored in write.versions[:]:
            self._store(stored.key, stored.version)
        return None

    def _store(self, key: str, version: bytes) -> None:
        if self.version_changes is not None:
            replaced_id = self._reported_ids.get(key) or write_id_of(self.get(key))
            self._reported_ids[key] = write_id = write_id_of(
                storage_pb2.Version.FromString(version)
            )
            self.version_changes.append(Applied(key, write_id, replaced_id))
        self.versions[key] = version
        self._changed_keys.add(key)

    def _apply_update(self, update: storage_pb2.PutRequest) -> str:
        """Update a counter or set; return why that was refused, or ""."""
        result = apply_update(self.get(update.key), update)
        if isinstance(result, InvalidRequest):
            return result.message
        self._store(update.key, result.SerializeToString())
        return ""

    def get(self, key: str) -> storage_pb2.Version | None:
        """Return the version of ``key``, possibly a tombstone; None if it was never written."""
        data = self.versions.get(key)
        return None if data is None else storage_pb2.Version.FromString(data)

    # Checkpoints.

    @property
    def changed_slots(self) -> int:
        """The number of slots that the next checkpoint will write."""
        return len(self._changed_slots)

    def checkpoint(self) -> list[Write]:
        """Return the disk writes, to be persisted atomically, that store all changes so far."""
        writes: list[Write] = [Put(META, CHECKPOINT, self._header().SerializeToString())]
        for key in sorted(self._changed_keys):
            writes.append(Put(KEYS, key.encode(), self.versions[key]))
        for slot in sorted(self._changed_slots):
            state = self._slot_state(slot).SerializeToString()
            writes.append(Put(SLOTS, slot.to_bytes(4, "big"), state))
        self._changed_keys, self._changed_slots = set(), set()
        return writes

    def load(self, saved: Saved) -> None:
        """Restore the last checkpoint into this empty state."""
        for key, data in saved.scan(KEYS):
            self.versions[key.decode()] = data
        for _, data in saved.scan(SLOTS):
            self._restore_slot(epaxos_pb2.SlotState.FromString(data))
        if (header := saved.get(META, CHECKPOINT)) is not None:
            self._restore_header(epaxos_pb2.Checkpoint.FromString(header))

    def _header(self) -> epaxos_pb2.Checkpoint:
        return epaxos_pb2.Checkpoint(
            executed=self.executed.prefix,
            also_executed=sorted(self.executed.beyond),
            noops=self.noops,
            clock=self.clock,
        )

    def _restore_header(self, header: epaxos_pb2.Checkpoint) -> None:
        self.executed = InstanceSet(header.executed, header.also_executed)
        self.noops, self.clock = tuple(header.noops), header.clock

    def _slot_state(self, slot: int) -> epaxos_pb2.SlotState:
        state = epaxos_pb2.SlotState(
            slot=slot, written=self.written.get(slot), read=self.read.get(slot)
        )
        for client_id, sequence, checksum, conflict_key, refusal in self._sessions.get(slot, ()):
            state.sessions.add(
                client_id=client_id,
                sequence=sequence,
                checksum=checksum,
                conflict_key=conflict_key,
                refusal=refusal,
            )
        return state

    def _restore_slot(self, state: epaxos_pb2.SlotState) -> None:
        if state.written:
            self.written[state.slot] = tuple(state.written)
        if state.read:
            self.read[state.slot] = tuple(state.read)
        if state.sessions:
            self._sessions[state.slot] = tuple(
                (last.client_id, last.sequence, last.checksum, last.conflict_key, last.refusal)
                for last in state.sessions
            )

    # Snapshots, for state transfer.

    def snapshot(self, chunk_bytes: Callable[[], int]) -> Iterator[epaxos_pb2.StateChunk]:
        """Return the present state as chunks of about ``chunk_bytes()``, built lazily."""
        frozen = copy(self)
        frozen.versions, frozen._sessions = self.versions.copy(), self._sessions.copy()
        frozen.written, frozen.read = self.written.copy(), self.read.copy()
        return frozen._chunks(self._header(), chunk_bytes)

    def _chunks(
        self, header: epaxos_pb2.Checkpoint, chunk_bytes: Callable[[], int]
    ) -> Iterator[epaxos_pb2.StateChunk]:
        chunk, size = epaxos_pb2.StateChunk(), 0
        items: list[str | int] = [*self.versions, *(self.written.keys() | self.read.keys())]
        for item in items:
            if size >= chunk_bytes():
                yield chunk
                chunk, size = epaxos_pb2.StateChunk(), 0
            size += ITEM_OVERHEAD_BYTES
            if isinstance(item, str):
                size += chunk.keys.add(key=item, version=self.versions[item]).ByteSize()
            else:
                chunk.slots.append(self._slot_state(item))
        chunk.checkpoint.CopyFrom(header)
        yield chunk

    def restore_chunk(self, chunk: epaxos_pb2.StateChunk) -> None:
        """Load one chunk into a state that is being received."""
        for stored in chunk.keys:
            self.versions[stored.key] = stored.version
        for state in chunk.slots:
            self._restore_slot(state)
        if chunk.HasField("checkpoint"):
            self._restore_header(chunk.checkpoint)

    def merge(self, other: "StateMachine") -> None:
        """Advance to the state that results from the instances executed here or in ``other``.

        Each replica may have executed, and truncated, instances that the other has not, so neither
        state can replace the other. But for each slot, both have applied a prefix of the same
        sequence of writes. The longer prefix has the greater vector, because the conflicting
        instances of one coordinator are executed in the order of their numbers.
        """
        newer = {
            slot for slot, vector in other.written.items() if vector > self.written.get(slot, ())
        }
        for slot in newer:
            self.written[slot] = other.written[slot]
            if slot in other._sessions:
                self._sessions[slot] = other._sessions[slot]
        for key, version in other.versions.items():
            if key_slot(key) in newer:
                self.versions[key] = version
                self._changed_keys.add(key)
        self._reported_ids.clear()
        for slot, vector in other.read.items():
            self.read[slot] = union([vector, self.read.get(slot, vector)])
        self._changed_slots.update(newer, other.read)
        self.executed.update(other.executed)
        self.noops = union([self.noops, other.noops])
        self.clock = max(self.clock, other.clock)


def _outcome_of_retry(write: epaxos_pb2.BatchedWrite, session: Session) -> OperationError | None:
    """Return the error, if any, for a write that is no newer than its client's ``session``."""
    client_id, sequence, checksum, conflict_key, refusal = session
    if write.sequence < sequence:
        return Indefinite("SUPERSEDED", "a later write by this client is already applied")
    if write.checksum != checksum:
        return reused_write_id_error(storage_pb2.WriteId(client_id=client_id, sequence=sequence))
    if refusal:
        return InvalidRequest(refusal)
    return conflict_error(conflict_key) if conflict_key else None


def _raised(vector: Vector, coordinator: int, number: int) -> Vector:
    """Return ``vector`` with at least ``number`` for ``coordinator``."""
    if vector[coordinator] >= number:
        return vector
    numbers = list(vector)
    numbers[coordinator] = number
    return tuple(numbers)
