"""Taking, storing and receiving snapshots of the state machine (dissertation §5).

Every node takes its own snapshots, whatever its role, and then drops the log entries that they
cover. The node keeps serving meanwhile: the image is copy-on-write, and its chunks are written some
milliseconds apart. The previous snapshot stays valid until the last chunk is durable. One write
then makes the new one valid and drops the old one.

A leader's snapshot arrives in the same chunks, each written before it is acknowledged. A node that
restarts half-way continues where it was, with any leader that sends the same bytes, and keeps its
old state until the last chunk is there.

In memory, a snapshot shares its records with the state, so it costs only the versions that were
overwritten since. If those are many, the node releases it and has it only on disk. A follower that
needs a snapshot then gets a new one, which is also less to send than the old one and the log.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from zlib import crc32

from leader.raft.log import META, Index
from leader.raft.settings import RaftSettings
from leader.raft.state_machine import ChunkParts, MakeMachine, StateMachine
from leader.v1 import raft_pb2
from replication.errors import CorruptStore
from replication.protocol import Erase, NodeId, Put, Saved, Write

SPACE = "snapshot"
SNAPSHOT = b"snapshot"
INCOMING = b"incoming"

# A snapshot is released once the versions overwritten since exceed this fraction of its size, and
# of the setting ``snapshot_bytes``.
STALE_FRACTION = 0.2


def chunk_key(index: Index, number: int) -> bytes:
    return index.to_bytes(8, "big") + number.to_bytes(4, "big")


def erase_snapshot(index: Index) -> Erase:
    return Erase(SPACE, chunk_key(index, 0), chunk_key(index + 1, 0))


@dataclass(slots=True)
class Chunks:
    """The serialised chunks of a snapshot, each joined from its parts when it is read."""

    parts: list[ChunkParts] = field(default_factory=list)
    checksum: int = 0

    def __len__(self) -> int:
        return len(self.parts)

    def __getitem__(self, number: int) -> bytes:
        return b"".join(self.parts[number])

    def __iter__(self) -> Iterator[bytes]:
        return map(b"".join, self.parts)

    def append(self, parts: ChunkParts, data: bytes) -> None:
        """Add the chunk ``data``, which consists of ``parts``."""
        self.parts.append(parts)
        self.checksum = crc32(data, self.checksum)


@dataclass(slots=True)
class CompleteSnapshot:
    """A whole snapshot, with its chunks for followers unless it has been released."""

    header: raft_pb2.Snapshot
    # The header has their checksum.
    chunks: Chunks = field(compare=False)

    @property
    def is_released(self) -> bool:
        return not self.chunks


@dataclass(slots=True)
class _SnapshotInProgress:
    header: raft_pb2.Snapshot  # its last three fields grow with the chunks
    rest: Iterator[ChunkParts]
    began_ns: int
    replaced_bytes: int  # of the state's ``VersionMap`` at the beginning
    chunks: Chunks = field(default_factory=Chunks)


@dataclass(slots=True)
class IncomingSnapshot:
    """A snapshot that is being received, and the state built from it so far."""

    header: raft_pb2.Snapshot
    machine: StateMachine
    sender: NodeId
    began_ns: int
    chunks: Chunks = field(default_factory=Chunks)
    is_timed_from_request: bool = False  # otherwise from a chunk's arrival, or from a restart
    # By number: the chunks that arrived before an earlier one. The leader's window bounds them.
    early_chunks: dict[int, bytes] = field(default_factory=dict)


class Snapshots:
    """Manages a node's stored snapshot, and any snapshot that it is taking or receiving.

    Methods do no I/O. They return the disk writes for the caller to persist.
    """

    def __init__(self, settings: RaftSettings, make_machine: MakeMachine = StateMachine) -> None:
        self._settings = settings
        self._make_machine = make_machine
        self.complete: CompleteSnapshot | None = None
        self.index: Index = 0  # of the complete snapshot, 0 without one
        self.size = 0  # in bytes
        self.incoming: IncomingSnapshot | None = None
        self._offer: tuple[raft_pb2.Snapshot, int] | None = None  # and when it first came
        self._in_progress: _SnapshotInProgress | None = None
        # When to write the next chunk; None if no snapshot is being taken.
        self.due_ns: int | None = None
        self.is_awaited = False  # a follower needs a snapshot, and the complete one is released
        self._replaced_bytes = 0  # of the state's ``VersionMap`` at the complete snapshot
        self._unused_parts: list[ChunkParts] = []  # freed step by step

    @property
    def written_bytes(self) -> int:
        """The size so far of the snapshot that is being taken."""
        return 0 if self._in_progress is None else self._in_progress.header.bytes

    def load(self, saved: Saved, now_ns: int) -> tuple[StateMachine, list[Write]]:
        """Restore the snapshots from disk, and return (state machine, cleanup writes).

        The state machine is empty if there is no complete snapshot. The cleanup writes erase the
        chunks of abandoned snapshots. Raises CorruptStore if chunks are missing or damaged.
        """
        machine, chunks = self._make_machine(self._settings), Chunks()
        complete, received = saved.get(META, SNAPSHOT), saved.get(META, INCOMING)
        header = None if complete is None else raft_pb2.Snapshot.FromString(complete)
        if received is not None:
            self._begin_incoming(raft_pb2.Snapshot.FromString(received), "", now_ns)
        if header is not None:
            _check_stored_chunks(saved, header)
        unfinished: dict[Index, Write] = {}
        for index, data in _stored_chunks(saved):
            if header is not None and index == header.index:
                chunks.append(machine.restore_chunk(data), data)
            elif self.incoming is not None and index == self.incoming.header.index:
                self._add_chunk(data)
            else:
                unfinished[index] = erase_snapshot(index)
        if header is not None:
            self._set_complete_snapshot(CompleteSnapshot(header, chunks), 0)
            machine.finish_restore(header)
        return machine, list(unfinished.values())

    def release_stale(self, machine: StateMachine) -> None:
        """Release the complete snapshot if much of it is outdated, and free some unused memory.

        A transfer that has begun keeps its own reference to the chunks.
        """
        if self._unused_parts:
            del self._unused_parts[-self._settings.chunks_freed_per_step :]
        complete = self.complete
        if complete is None or complete.is_released:
            return
        stale_bytes = machine.versions.replaced_bytes - self._replaced_bytes
        if stale_bytes > STALE_FRACTION * max(self.size, self._settings.snapshot_bytes):
            self._unused_parts += complete.chunks.parts
            self.complete = CompleteSnapshot(complete.header, Chunks())

    # Taking a snapshot.

    def begin(self, header: raft_pb2.Snapshot, machine: StateMachine, now_ns: int) -> None:
        """Begin to take a snapshot of ``machine``; ``header`` describes the last applied entry."""
        assert self._in_progress is None, "a snapshot is already being taken"
        assert self.incoming is None, "cannot take a snapshot while receiving one"
        rest = machine.chunk_parts(self._settings.snapshot_chunk_bytes)
        replaced_bytes = machine.versions.replaced_bytes
        self._in_progress = _SnapshotInProgress(header, rest, now_ns, replaced_bytes)
        self.due_ns = now_ns

    def next_chunk(self, now_ns: int) -> list[Write] | None:
        """Return the disk write of the next chunk, or None once all have been written."""
        taking = self._in_progress
        assert taking is not None, "no snapshot is being taken"
        parts = next(taking.rest, None)
        if parts is None:
            return None
        number, data = len(taking.chunks), b"".join(parts)
        taking.chunks.append(parts, data)
        taking.header.bytes += len(data)
        taking.header.checksum = taking.chunks.checksum
        taking.header.chunks = number + 1
        self.due_ns = now_ns + self._settings.compaction_gap_ns
        return [Put(SPACE, chunk_key(taking.header.index, number), data)]

    def finish(self) -> tuple[raft_pb2.Snapshot, int, list[Write]]:
        """Make the snapshot just taken current; return its header, start time and disk writes."""
        taking, self._in_progress, self.due_ns = self._in_progress, None, None
        assert taking is not None, "no snapshot is being taken"
        complete = CompleteSnapshot(taking.header, taking.chunks)
        writes = self._replace_stored_snapshot(complete, taking.replaced_bytes)
        return taking.header, taking.began_ns, writes

    def _replace_stored_snapshot(
        self, complete: CompleteSnapshot, replaced_bytes: int
    ) -> list[Write]:
        writes: list[Write] = [Put(META, SNAPSHOT, complete.header.SerializeToString())]
        if self.complete is not None:
            writes.append(erase_snapshot(self.index))
            self._unused_parts += self.complete.chunks.parts
        self._set_complete_snapshot(complete, replaced_bytes)
        return writes

    def _set_complete_snapshot(self, complete: CompleteSnapshot, replaced_bytes: int) -> None:
        self.complete, self._replaced_bytes = complete, replaced_bytes
        self.index, self.size = complete.header.index, complete.header.bytes
        self.is_awaited = False

    def abandon_in_progress(self) -> list[Write]:
        """Abandon the snapshot that is being taken; return the disk writes that erase it."""
        taking, self._in_progress, self.due_ns = self._in_progress, None, None
        return [erase_snapshot(taking.header.index)] if taking is not None else []

    # Receiving a snapshot.

    def chunks_received(self, header: raft_pb2.Snapshot) -> int:
        incoming = self.incoming
        return len(incoming.chunks) if incoming is not None and incoming.header == header else 0

    def record_offer(self, header: raft_pb2.Snapshot, now_ns: int) -> None:
        """Start timing a transfer. The leader sends its first chunk when it has the response."""
        if self._offer is None or self._offer[0] != header:
            self._offer = header, now_ns

    def receive(
        self, header: raft_pb2.Snapshot, number: int, data: bytes, sender: NodeId, now_ns: int
    ) -> list[Write]:
        """Return the disk writes of chunk ``number``. An early one waits for those before it."""
        writes: list[Write] = []
        if self.incoming is None or self.incoming.header != header:
            if number != 0:
                return []
            writes += self.abandon_in_progress() + self.discard_incoming()
            writes.append(Put(META, INCOMING, header.SerializeToString()))
            self._begin_incoming(header, sender, now_ns)
        assert self.incoming is not None, "no snapshot is being received"
        incoming = self.incoming
        if number >= len(incoming.chunks):
            incoming.early_chunks[number] = data
        while len(incoming.chunks) in incoming.early_chunks:
            chunk = incoming.early_chunks.pop(len(incoming.chunks))
            writes.append(Put(SPACE, chunk_key(header.index, len(incoming.chunks)), chunk))
            self._add_chunk(chunk)
            incoming.sender = sender
        return writes

    def _begin_incoming(self, header: raft_pb2.Snapshot, sender: NodeId, now_ns: int) -> None:
        machine = self._make_machine(self._settings)
        self.incoming = IncomingSnapshot(header, machine, sender, now_ns)
        if self._offer is not None and self._offer[0] == header:
            self.incoming.began_ns, self.incoming.is_timed_from_request = self._offer[1], True

    def _add_chunk(self, data: bytes) -> None:
        assert self.incoming is not None, "no snapshot is being received"
        self.incoming.chunks.append(self.incoming.machine.restore_chunk(data), data)

    def install(self) -> tuple[IncomingSnapshot, list[Write]]:
        """Make the fully received snapshot current; return it and the disk writes."""
        incoming, self.incoming = self.incoming, None
        assert incoming is not None, "no snapshot was received"
        assert incoming.chunks.checksum == incoming.header.checksum, (
            "the received snapshot has a wrong checksum"
        )
        incoming.machine.finish_restore(incoming.header)
        complete = CompleteSnapshot(incoming.header, incoming.chunks)
        writes = self._replace_stored_snapshot(complete, 0)
        return incoming, [*writes, _FORGET_INCOMING]

    def discard_incoming(self) -> list[Write]:
        """Discard a partly received snapshot; return the disk writes that erase it."""
        incoming, self.incoming = self.incoming, None
        if incoming is None:
            return []
        return [erase_snapshot(incoming.header.index), _FORGET_INCOMING]


_FORGET_INCOMING = Erase(META, INCOMING, INCOMING + b"\0")


def _stored_chunks(saved: Saved) -> Iterator[tuple[Index, bytes]]:
    """Yield each stored chunk with the index of its snapshot; raise CorruptStore at a gap."""
    counts: dict[Index, int] = {}
    for key, data in saved.scan(SPACE):
        index = int.from_bytes(key[:8], "big")
        number = counts.get(index, 0)
        if int.from_bytes(key[8:], "big") != number:
            raise CorruptStore(
                f"chunk {number} is missing from a stored snapshot; found key {key.hex()} instead"
            )
        counts[index] = number + 1
        yield index, data


def _check_stored_chunks(saved: Saved, header: raft_pb2.Snapshot) -> None:
    """Raise CorruptStore unless the stored chunks match ``header``. It keeps none in memory."""
    count, checksum = 0, 0
    for index, data in _stored_chunks(saved):
        if index == header.index:
            count, checksum = count + 1, crc32(data, checksum)
    if (count, checksum) != (header.chunks, header.checksum):
        raise CorruptStore(f"the chunks of the snapshot at {header.index} are damaged")


def checksum_of(chunks: Iterable[bytes]) -> int:
    checksum = 0
    for data in chunks:
        checksum = crc32(data, checksum)
    return checksum
