"""Copies a peer's state to a replica that needs instances which the peer has truncated.

The receiver asks for a window of chunks, and keeps voting and executing meanwhile. It merges the
snapshot into its own state when it has all of it. If either end restarts, so does the transfer.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from math import ceil

from leaderless.epaxos.replica import BACKOFF_FACTOR_MAX, Replica
from leaderless.epaxos.state_machine import StateMachine
from leaderless.v1 import epaxos_pb2
from leaderless.v1.epaxos_pb2 import EPaxosMessage
from replication.node.flow_control import SendWindow
from replication.v1 import event_pb2

REQUESTS_MAX = 64  # in flight


class _Outgoing:
    """A snapshot whose chunks are built on request, and kept until they have arrived."""

    def __init__(self, replica: Replica) -> None:
        self.id = replica.rng.getrandbits(63) + 1
        self.requested_ns = replica.now_ns
        self.built_chunks = self.built_bytes = self.released_chunks = 0
        self.is_built = False
        self._chunk_bytes = 0
        self._rest = replica.machine.snapshot(lambda: self._chunk_bytes)
        self._chunks: dict[int, epaxos_pb2.StateChunk] = {}

    def chunk(self, position: int, chunk_bytes: int) -> epaxos_pb2.StateChunk | None:
        """Return a chunk, or None if it is released or beyond the end."""
        self._chunk_bytes = max(1, chunk_bytes)
        while self.built_chunks <= position and not self.is_built:
            chunk = self._chunks[self.built_chunks] = next(self._rest)
            chunk.snapshot, chunk.position = self.id, self.built_chunks
            self.built_chunks += 1
            self.built_bytes += chunk.ByteSize()
            self.is_built = chunk.HasField("checkpoint")
        return self._chunks.get(position)

    def can_answer(self, request: epaxos_pb2.FetchState) -> bool:
        # A late first chunk can make the receiver start again, and wait for a released chunk.
        is_stuck = request.after_timeout and request.received < self.released_chunks
        return request.snapshot == self.id and not is_stuck

    def release(self, received: int) -> None:
        self.released_chunks = max(self.released_chunks, received)
        self._chunks = {at: chunk for at, chunk in self._chunks.items() if at >= received}


@dataclass(slots=True)
class _Incoming:
    source: int
    started_ns: int
    window: SendWindow
    machine: StateMachine
    snapshot: int = 0  # its id; 0 until the first chunk arrives
    position: int = 0  # of the next chunk
    next_request: int = 0
    progressed_ns: int = 0
    round: int = 0  # the number of the last probe
    early_chunks: dict[int, epaxos_pb2.StateChunk] = field(default_factory=dict)
    key_bytes: int = 1  # the mean in the latest chunk
    bytes: int = 0
    # If false, a chunk for an earlier transfer may have been in flight at ``started_ns``.
    is_timed_from_request: bool = False


class StateTransfer:
    """The snapshots that a replica sends, at most one per peer, and the one that it receives."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._outgoing: dict[int, _Outgoing] = {}
        self._incoming: _Incoming | None = None
        self._windows: defaultdict[int, SendWindow] = defaultdict(replica.create_window)
        self._unanswered_requests = 0

    @property
    def sent_bytes(self) -> int:
        """The progress of the largest transfer from this replica that has several chunks."""
        sizes = (each.built_bytes for each in self._outgoing.values() if each.built_chunks > 1)
        return max(sizes, default=0)

    @property
    def is_receiving(self) -> bool:
        return self._incoming is not None

    def tick(self) -> None:
        """Repeat an unanswered request, and drop the transfers whose other end has gone."""
        replica, incoming = self._replica, self._incoming
        if incoming is not None and incoming.window.expire(replica.now_ns):
            incoming.next_request = incoming.position
            if self._has_lost_source(incoming):
                self._incoming = None
            else:
                self._request_chunks(incoming, after_timeout=True)
        elif incoming is not None:
            self._request_lost_chunks(incoming)
            # The answer to an empty fetch follows the chunks, so it shows the loss of the last one.
            incoming.round += 1
            probe = epaxos_pb2.FetchCommits(number=incoming.round)
            replica.send([incoming.source], EPaxosMessage(fetch_commits=probe))
        idle_ns = 8 * BACKOFF_FACTOR_MAX * replica.settings.retransmit_ns
        for receiver, outgoing in list(self._outgoing.items()):
            # Over a slow link, a receiver that is still heard may be waiting for a large chunk.
            factor = 8 if replica.peers.by_index[receiver].heard and not outgoing.is_built else 1
            if replica.now_ns - outgoing.requested_ns > factor * idle_ns:
                del self._outgoing[receiver]

    # The sender.

    def on_fetch(self, sender: int, request: epaxos_pb2.FetchState) -> None:
        """Send the requested chunk, or the first one of a new snapshot."""
        replica, outgoing = self._replica, self._outgoing.get(sender)
        position = request.position
        if outgoing is not None and outgoing.can_answer(request):
            outgoing.release(request.received)
        elif position > request.received:
            return  # only the first request of a window is answered with a new snapshot
        else:
            position = 0
            if outgoing is None or outgoing.built_chunks > 1 or outgoing.is_built:
                outgoing = self._outgoing[sender] = _Outgoing(replica)
        if chunk := outgoing.chunk(position, request.bytes_max):
            outgoing.requested_ns = replica.now_ns
            replica.send([sender], EPaxosMessage(state_chunk=chunk))

    # The receiver.

    def _has_lost_source(self, incoming: _Incoming) -> bool:
        """Return whether to give up after a timeout. A begun transfer outlasts a short silence."""
        replica = self._replica
        timeout_ns = BACKOFF_FACTOR_MAX * replica.settings.recovery_timeout_ns
        stalled_ns = replica.now_ns - incoming.progressed_ns
        if replica.peers.answers_fetches(incoming.source):
            return False
        return not incoming.position or stalled_ns > timeout_ns

    def on_truncated(self, sender: int, truncated: epaxos_pb2.Truncated) -> None:
        """Begin a transfer if this replica still needs the instance."""
        replica = self._replica
        if self._incoming is None and truncated.instance not in replica.log.committed:
            machine = StateMachine(replica.quorums.n)
            self._windows[sender].restart()
            self._incoming = _Incoming(sender, replica.now_ns, self._windows[sender], machine)
            self._incoming.is_timed_from_request = self._unanswered_requests == 0
            self._request_chunks(self._incoming)

    def on_probe_answered(self, sender: int, number: int) -> None:
        incoming = self._incoming
        if incoming is not None and sender == incoming.source and number <= incoming.round:
            # A probe may overtake the requests just before it, and so all their chunks.
            incoming.window.on_round_answered(self._replica.now_ns, number - 1)

    def on_chunk(self, sender: int, chunk: epaxos_pb2.StateChunk) -> StateMachine | None:
        """Add a chunk to the incoming snapshot; return the peer's state if it is now complete."""
        replica, incoming = self._replica, self._incoming
        self._unanswered_requests -= 1
        if incoming is None or incoming.source != sender:
            return None
        if chunk.position == 0 and chunk.snapshot != incoming.snapshot:
            if incoming.snapshot:
                incoming.window.restart()
            incoming.snapshot, incoming.position, incoming.bytes = chunk.snapshot, 0, 0
            incoming.next_request, incoming.early_chunks = 1, {}
            incoming.machine = StateMachine(replica.quorums.n)
        if chunk.snapshot != incoming.snapshot or chunk.position < incoming.position:
            return None
        incoming.early_chunks[chunk.position] = chunk
        if chunk.position > incoming.position:
            incoming.window.on_arrived_early(replica.now_ns, chunk.position)
            self._request_chunks(incoming)
            return None
        while incoming.position in incoming.early_chunks:
            chunk = incoming.early_chunks.pop(incoming.position)
            incoming.machine.restore_chunk(chunk)
            incoming.position += 1
            incoming.bytes += chunk.ByteSize()
        incoming.progressed_ns = replica.now_ns
        incoming.next_request = max(incoming.next_request, incoming.position)
        if not chunk.HasField("checkpoint"):
            incoming.key_bytes = chunk.ByteSize() // len(chunk.keys) if chunk.keys else 1
            incoming.window.on_acknowledged(replica.now_ns, chunk.position)
            self._request_chunks(incoming)
            return None
        del self._windows[sender]  # the link may have changed by the next transfer
        # The requests beyond the end get no answer.
        self._unanswered_requests -= incoming.next_request - incoming.position
        self._incoming = None
        replica.counters.snapshots_installed += 1
        installed = event_pb2.SnapshotInstalled(
            sender=replica.members[sender],
            index=sum(chunk.checkpoint.executed) + len(chunk.checkpoint.also_executed),
            bytes=incoming.bytes,
            duration_ns=replica.now_ns - incoming.started_ns,
            timed_from_request=incoming.is_timed_from_request,
        )
        replica.emit_event(event_pb2.Event(snapshot_installed=installed))
        return incoming.machine

    def _request_chunks(self, incoming: _Incoming, *, after_timeout: bool = False) -> None:
        replica, window = self._replica, incoming.window
        self._request_lost_chunks(incoming)
        end = incoming.position + (REQUESTS_MAX if incoming.snapshot else 1)
        while window.has_room and incoming.next_request < end:
            position = incoming.next_request
            incoming.next_request += 1
            if position in incoming.early_chunks:
                continue
            size = min(replica.settings.chunk_bytes, window.message_bytes)
            expected_bytes = ceil(size / incoming.key_bytes) * incoming.key_bytes
            window.on_sent(replica.now_ns, position, expected_bytes, incoming.round)
            self._send_request(incoming, position, size, after_timeout=after_timeout)

    def _request_lost_chunks(self, incoming: _Incoming) -> None:
        replica, window = self._replica, incoming.window
        size = min(replica.settings.chunk_bytes, window.message_bytes)
        # These requests restart the timer, but the sender may have released the chunk.
        is_overdue = replica.now_ns - incoming.progressed_ns > replica.settings.recovery_timeout_ns
        for position in window.take_lost(replica.now_ns, incoming.round):
            self._send_request(incoming, position, size, after_timeout=is_overdue)

    def _send_request(
        self, incoming: _Incoming, position: int, size: int, *, after_timeout: bool
    ) -> None:
        self._unanswered_requests += 1
        request = epaxos_pb2.FetchState(
            snapshot=incoming.snapshot,
            position=position,
            bytes_max=size,
            received=incoming.position,
            after_timeout=after_timeout,
        )
        self._replica.send([incoming.source], EPaxosMessage(fetch_state=request))
