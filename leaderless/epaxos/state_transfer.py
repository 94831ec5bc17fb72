"""Copies a peer's state to a replica that needs instances which the peer has truncated.

The receiver asks for one chunk at a time, and keeps voting and executing meanwhile. It merges the
snapshot into its own state when it has all of it. If either end restarts, so does the transfer.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from leaderless.epaxos.replica import BACKOFF_FACTOR_MAX, Backoff, Replica
from leaderless.epaxos.state_machine import StateMachine
from leaderless.v1 import epaxos_pb2
from leaderless.v1.epaxos_pb2 import EPaxosMessage
from replication.v1 import event_pb2


@dataclass(slots=True)
class _Outgoing:
    rest: Iterator[epaxos_pb2.StateChunk]
    last: epaxos_pb2.StateChunk  # kept for retransmission
    requested_ns: int


@dataclass(slots=True)
class _Incoming:
    source: int
    started_ns: int
    backoff: Backoff
    machine: StateMachine
    snapshot: int = 0  # its id; 0 until the first chunk arrives
    position: int = 0  # of the next chunk
    bytes: int = 0
    # If false, a chunk for an earlier transfer may have been in flight at ``started_ns``.
    is_timed_from_request: bool = False


class StateTransfer:
    """The snapshots that a replica sends, at most one per peer, and the one that it receives."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._outgoing: dict[int, _Outgoing] = {}
        self._incoming: _Incoming | None = None
        self._unanswered_requests = 0

    @property
    def is_receiving(self) -> bool:
        return self._incoming is not None

    def tick(self) -> None:
        """Repeat an unanswered request, and drop the transfers whose other end has gone."""
        replica, incoming = self._replica, self._incoming
        if incoming is not None and not replica.peers.answers_fetches(incoming.source):
            self._incoming = None
        elif incoming is not None and incoming.backoff.expired(replica.now_ns):
            self._request_chunk(incoming)
        idle_ns = 8 * BACKOFF_FACTOR_MAX * replica.settings.retransmit_ns
        for receiver, outgoing in list(self._outgoing.items()):
            if replica.now_ns - outgoing.requested_ns > idle_ns:
                del self._outgoing[receiver]

    # The sender.

    def on_fetch(self, sender: int, request: epaxos_pb2.FetchState) -> None:
        """Send the requested chunk, or the first one of a new snapshot."""
        replica, outgoing = self._replica, self._outgoing.get(sender)
        if outgoing is not None and outgoing.last.snapshot == request.snapshot:
            if request.position == outgoing.last.position + 1:
                outgoing.last = next(outgoing.rest)
                outgoing.last.snapshot, outgoing.last.position = request.snapshot, request.position
            elif request.position != outgoing.last.position:
                return
        elif outgoing is None or outgoing.last.position or outgoing.last.HasField("checkpoint"):
            chunks = replica.machine.snapshot(replica.settings.chunk_bytes)
            outgoing = self._outgoing[sender] = _Outgoing(chunks, next(chunks), replica.now_ns)
            outgoing.last.snapshot = replica.rng.getrandbits(63) + 1
        outgoing.requested_ns = replica.now_ns
        replica.send([sender], EPaxosMessage(state_chunk=outgoing.last))

    # The receiver.

    def on_truncated(self, sender: int, truncated: epaxos_pb2.Truncated) -> None:
        """Begin a transfer if this replica still needs the instance."""
        replica = self._replica
        if self._incoming is None and truncated.instance not in replica.log.committed:
            machine = StateMachine(replica.quorums.n)
            self._incoming = _Incoming(sender, replica.now_ns, replica.start_backoff(), machine)
            self._incoming.is_timed_from_request = self._unanswered_requests == 0
            self._request_chunk(self._incoming)

    def on_chunk(self, sender: int, chunk: epaxos_pb2.StateChunk) -> StateMachine | None:
        """Add a chunk to the incoming snapshot; return the peer's state if it is now complete."""
        replica, incoming = self._replica, self._incoming
        self._unanswered_requests -= 1
        if incoming is None or incoming.source != sender:
            return None
        if chunk.position == 0 and chunk.snapshot != incoming.snapshot:
            incoming.snapshot, incoming.position, incoming.bytes = chunk.snapshot, 0, 0
            incoming.machine = StateMachine(replica.quorums.n)
        if (chunk.snapshot, chunk.position) != (incoming.snapshot, incoming.position):
            return None
        incoming.machine.restore_chunk(chunk)
        incoming.position += 1
        incoming.bytes += chunk.ByteSize()
        if not chunk.HasField("checkpoint"):
            incoming.backoff = replica.start_backoff()
            self._request_chunk(incoming)
            return None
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

    def _request_chunk(self, incoming: _Incoming) -> None:
        self._unanswered_requests += 1
        request = epaxos_pb2.FetchState(snapshot=incoming.snapshot, position=incoming.position)
        self._replica.send([incoming.source], EPaxosMessage(fetch_state=request))
