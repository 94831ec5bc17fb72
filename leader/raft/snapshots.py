"""Taking, storing and receiving snapshots of the state machine (dissertation §5).

Every node takes its own snapshots, whatever its role, and then drops the log entries that they
cover. The node keeps serving meanwhile: the image is a shallow copy (versions and sessions are
replaced, never changed), and its chunks are written one by one, some milliseconds apart. The
previous snapshot stays valid until the last chunk is durable. One write then makes the new one
valid and drops the old one.

A leader's snapshot arrives in the same chunks, each written before it is acknowledged. A node that
restarts half-way continues where it was, with any leader that sends the same bytes, and keeps its
old state until the last chunk is there.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from zlib import crc32

from leader.raft.log import META, Index
from leader.raft.settings import RaftSettings
from leader.raft.state_machine import MakeMachine, StateMachine
from leader.v1 import raft_pb2
from replication.errors import CorruptStore
from replication.protocol import Erase, NodeId, Put, Saved, Write

SPACE = "snapshot"
SNAPSHOT = b"snapshot"
INCOMING = b"incoming"

CHUNK_GAP_NS = 5_000_000  # between two chunks, to leave time for other work


def chunk_key(index: Index, number: int) -> bytes:
    return index.to_bytes(8, "big") + number.to_bytes(4, "big")


def erase_snapshot(index: Index) -> Erase:
    return Erase(SPACE, chunk_key(index, 0), chunk_key(index + 1, 0))


@dataclass(slots=True)
class CompleteSnapshot:
    """A whole snapshot; its chunks are kept in memory to be sent to followers."""

    header: raft_pb2.Snapshot
    chunks: list[bytes]


@dataclass(slots=True)
class _SnapshotInProgress:
    header: raft_pb2.Snapshot  # its last three fields grow with the chunks
    rest: Iterator[bytes]
    began_ns: int
    chunks: list[bytes] = field(default_factory=list)


@dataclass(slots=True)
class IncomingSnapshot:
    """A snapshot that is being received, and the state built from it so far."""

    header: raft_pb2.Snapshot
    machine: StateMachine
    sender: NodeId
    began_ns: int
    chunks: list[bytes] = field(default_factory=list)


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
        self._in_progress: _SnapshotInProgress | None = None
        # When to write the next chunk; None if no snapshot is being taken.
        self.due_ns: int | None = None

    def load(self, saved: Saved, now_ns: int) -> tuple[StateMachine, list[Write]]:
        """Restore the snapshots from disk, and return (state machine, cleanup writes).

        The state machine is empty if there is no complete snapshot. The cleanup writes erase the
        chunks of abandoned snapshots. Raises CorruptStore if chunks are missing or damaged.
        """
        found: dict[Index, list[bytes]] = {}
        for key, data in saved.scan(SPACE):
            chunks = found.setdefault(int.from_bytes(key[:8], "big"), [])
            if int.from_bytes(key[8:], "big") != len(chunks):
                raise CorruptStore(
                    f"chunk {len(chunks)} is missing from a stored snapshot; "
                    f"found key {key.hex()} instead"
                )
            chunks.append(data)
        machine = self._make_machine(self._settings)
        complete = saved.get(META, SNAPSHOT)
        if complete is not None:
            header = raft_pb2.Snapshot.FromString(complete)
            chunks = found.pop(header.index, [])
            if (header.chunks, header.checksum) != (len(chunks), checksum_of(chunks)):
                raise CorruptStore(f"the chunks of the snapshot at {header.index} are damaged")
            self._set_complete_snapshot(CompleteSnapshot(header, chunks))
            for data in chunks:
                machine.restore_chunk(data)
            machine.finish_restore(header)
        received = saved.get(META, INCOMING)
        if received is not None:
            header = raft_pb2.Snapshot.FromString(received)
            self._begin_incoming(header, "", now_ns)
            for data in found.pop(header.index, []):
                self._add_chunk(data)
        # The others were unfinished when the node stopped.
        return machine, [erase_snapshot(index) for index in found]

    # Taking a snapshot.

    def begin(self, header: raft_pb2.Snapshot, machine: StateMachine, now_ns: int) -> None:
        """Begin to take a snapshot of ``machine``; ``header`` describes the last applied entry."""
        assert self._in_progress is None, "a snapshot is already being taken"
        assert self.incoming is None, "cannot take a snapshot while receiving one"
        rest = machine.shallow_copy().chunks(self._settings.snapshot_chunk_bytes)
        self._in_progress = _SnapshotInProgress(header, rest, now_ns)
        self.due_ns = now_ns

    def next_chunk(self, now_ns: int) -> list[Write] | None:
        """Return the disk write of the next chunk, or None once all have been written."""
        taking = self._in_progress
        assert taking is not None, "no snapshot is being taken"
        data = next(taking.rest, None)
        if data is None:
            return None
        number = len(taking.chunks)
        taking.chunks.append(data)
        taking.header.bytes += len(data)
        taking.header.checksum = crc32(data, taking.header.checksum)
        taking.header.chunks = number + 1
        self.due_ns = now_ns + CHUNK_GAP_NS
        return [Put(SPACE, chunk_key(taking.header.index, number), data)]

    def finish(self) -> tuple[raft_pb2.Snapshot, int, list[Write]]:
        """Make the snapshot just taken current; return its header, start time and disk writes."""
        taking, self._in_progress, self.due_ns = self._in_progress, None, None
        assert taking is not None, "no snapshot is being taken"
        writes = self._replace_stored_snapshot(CompleteSnapshot(taking.header, taking.chunks))
        return taking.header, taking.began_ns, writes

    def _replace_stored_snapshot(self, complete: CompleteSnapshot) -> list[Write]:
        writes: list[Write] = [Put(META, SNAPSHOT, complete.header.SerializeToString())]
        if self.complete is not None:
            writes.append(erase_snapshot(self.index))
        self._set_complete_snapshot(complete)
        return writes

    def _set_complete_snapshot(self, complete: CompleteSnapshot) -> None:
        self.complete = complete
        self.index, self.size = complete.header.index, complete.header.bytes

    def abandon_in_progress(self) -> list[Write]:
        """Abandon the snapshot that is being taken; return the disk writes that erase it."""
        taking, self._in_progress, self.due_ns = self._in_progress, None, None
        return [erase_snapshot(taking.header.index)] if taking is not None else []

    # Receiving a snapshot.

    def chunks_received(self, header: raft_pb2.Snapshot) -> int:
        incoming = self.incoming
        return len(incoming.chunks) if incoming is not None and incoming.header == header else 0

    def receive(
        self, header: raft_pb2.Snapshot, number: int, data: bytes, sender: NodeId, now_ns: int
    ) -> list[Write]:
        """Return the disk writes of chunk ``number``. One that is out of order is ignored."""
        writes: list[Write] = []
        if self.incoming is None or self.incoming.header != header:
            if number != 0:
                return []
            writes += self.abandon_in_progress() + self.discard_incoming()
            writes.append(Put(META, INCOMING, header.SerializeToString()))
            self._begin_incoming(header, sender, now_ns)
        assert self.incoming is not None, "no snapshot is being received"
        if number == len(self.incoming.chunks):
            writes.append(Put(SPACE, chunk_key(header.index, number), data))
            self._add_chunk(data)
            self.incoming.sender = sender
        return writes

    def _begin_incoming(self, header: raft_pb2.Snapshot, sender: NodeId, now_ns: int) -> None:
        machine = self._make_machine(self._settings)
        self.incoming = IncomingSnapshot(header, machine, sender, now_ns)

    def _add_chunk(self, data: bytes) -> None:
        assert self.incoming is not None, "no snapshot is being received"
        self.incoming.machine.restore_chunk(data)
        self.incoming.chunks.append(data)

    def install(self) -> tuple[IncomingSnapshot, list[Write]]:
        """Make the fully received snapshot current; return it and the disk writes."""
        incoming, self.incoming = self.incoming, None
        assert incoming is not None, "no snapshot was received"
        assert checksum_of(incoming.chunks) == incoming.header.checksum, (
            "the received snapshot has a wrong checksum"
        )
        incoming.machine.finish_restore(incoming.header)
        writes = self._replace_stored_snapshot(CompleteSnapshot(incoming.header, incoming.chunks))
        return incoming, [*writes, _FORGET_INCOMING]

    def discard_incoming(self) -> list[Write]:
        """Discard a partly received snapshot; return the disk writes that erase it."""
        incoming, self.incoming = self.incoming, None
        if incoming is None:
            return []
        return [erase_snapshot(incoming.header.index), _FORGET_INCOMING]


_FORGET_INCOMING = Erase(META, INCOMING, INCOMING + b"\0")


def checksum_of(chunks: list[bytes]) -> int:
    checksum = 0
    for data in chunks:
        checksum = crc32(data, checksum)
    return checksum
