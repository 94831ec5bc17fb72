"""Graceful shutdown: a node announces its exit, so that no operation waits for it in vain.

A peer that gets the announcement treats the node as dead until it hears from another process
lifetime. It acknowledges once its operations that involve the node have been answered. The node
may exit when all its live peers have acknowledged. Both messages are repeated, and safety depends
on neither: a shutdown without them is a crash.
"""

from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import PendingForward, PendingRead, PendingRequest, PendingWrite
from leaderless.v1 import dynamo_pb2
from replication.protocol import Instant, NodeId


class ShutdownNotices:
    """Announces this node's shutdown, and acknowledges those of its peers."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._unacknowledged: list[NodeId] = []
        # By stopping peer: the numbers of the operations that delay the acknowledgement.
        self._operations: dict[NodeId, list[int]] = {}
        self._interval_ns = node.settings.retransmit_ns or node.settings.heartbeat_ns
        self._due_ns = 0

    def announce(self, now: Instant) -> None:
        node = self._node
        node.is_stopping = True
        self._unacknowledged = list(node.peers) if node.is_member else []
        self._send_notices(now)

    def is_acknowledged(self) -> bool:
        return not any(map(self._node.is_alive, self._unacknowledged))

    def on_heartbeat(self, now: Instant, sender: NodeId, heartbeat: dynamo_pb2.Heartbeat) -> None:
        node = self._node
        if heartbeat.stopping and sender not in node.stopped_peers:
            if self.wake_at() is None:
                self._due_ns = now.monotonic_ns + self._interval_ns
            node.stopped_peers.add(sender)
            self._operations[sender] = [number for number, _ in node.pending.items()]
        if heartbeat.HasField("stopped_life"):
            if heartbeat.stopped_life != node.lifetime_id:
                node.outbox.ensure_heartbeat(sender)  # it has missed the restart
            elif sender in self._unacknowledged:
                self._unacknowledged.remove(sender)

    def forget(self, peer: NodeId) -> bool:
        """Leave ``peer`` to the failure detector again; return whether it had shut down."""
        had_stopped = peer in self._node.stopped_peers
        self._node.stopped_peers.discard(peer)
        self._operations.pop(peer, None)
        return had_stopped

    def flush(self) -> None:
        """Acknowledge the shutdown of each peer for which no earlier operation waits any more."""
        if not self._operations:
            return
        for peer, numbers in list(self._operations.items()):
            while numbers and not _involves(self._node.pending.get(numbers[-1]), peer):
                numbers.pop()
            if not numbers:
                del self._operations[peer]
                self._acknowledge(peer)

    def wake_at(self) -> int | None:
        return self._due_ns if self._unacknowledged or self._node.stopped_peers else None

    def wake(self, now: Instant) -> None:
        due_ns = self.wake_at()
        if due_ns is not None and due_ns <= now.monotonic_ns:
            self._send_notices(now)

    def _send_notices(self, now: Instant) -> None:
        node = self._node
        self._due_ns = now.monotonic_ns + self._interval_ns
        for peer in self._unacknowledged:
            node.outbox.send_heartbeat(peer, dynamo_pb2.Heartbeat(stopping=True))
        for peer in sorted(node.stopped_peers - self._operations.keys()):
            if peer in node.peers and node.detector.is_alive(peer):
                # This also finds a restarted peer, which under SWIM may not write to this node.
                self._acknowledge(peer)
            else:
                self.forget(peer)

    def _acknowledge(self, peer: NodeId) -> None:
        life = self._node.peer_lifetime_ids[peer]
        self._node.outbox.send_heartbeat(peer, dynamo_pb2.Heartbeat(stopped_life=life))


def _involves(operation: PendingRequest | None, peer: NodeId) -> bool:
    """Return whether a client waits for ``operation``, and the answer may depend on ``peer``."""
    if isinstance(operation, PendingRead | PendingWrite):
        return not operation.replied and peer in operation.targets.recipients
    return isinstance(operation, PendingForward) and peer in operation.sent
