"""Node-level failure detector: node heartbeats replace the heartbeats of sleeping groups."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from replication.protocol import NodeId


@dataclass(slots=True)
class _Peer:
    heard_ns: int
    boot_number: int = 0  # identifies the peer's process lifetime; 0: no message received yet
    ranges_led: int = 0


class FailureDetector:
    """Suspects other nodes of having failed when no message arrives from them for a timeout."""

    def __init__(self, nodes: Iterable[NodeId], silence_ns: int, now_ns: int) -> None:
        """Monitor ``nodes``, and suspect each after ``silence_ns`` without a message from it."""
        self._timeout_ns = silence_ns
        self._by_node: dict[NodeId, _Peer] = {}
        self.suspected: set[NodeId] = set()
        self.set_monitored_nodes(nodes, now_ns)

    def __iter__(self) -> Iterator[NodeId]:
        return iter(self._by_node)

    def set_monitored_nodes(self, nodes: Iterable[NodeId], now_ns: int) -> None:
        """Monitor exactly ``nodes``, keeping the state of those that are already known."""
        self._by_node = {node: self._by_node.get(node) or _Peer(now_ns) for node in nodes}
        self.suspected &= self._by_node.keys()

    def time_since_contact_ns(self, node: NodeId, now_ns: int) -> int:
        return now_ns - self._by_node[node].heard_ns

    def has_restarted(self, node: NodeId, boot_number: int) -> bool:
        """Return whether ``node`` had another boot number in its last recorded message."""
        peer = self._by_node.get(node)
        return peer is not None and peer.boot_number not in (0, boot_number)

    def record_contact(self, node: NodeId, boot_number: int, now_ns: int) -> int | None:
        """Record a message; return the silence in ns if ``node`` was suspected or restarted."""
        peer = self._by_node.get(node)
        if peer is None:
            return None  # not a member
        gone_ns = now_ns - peer.heard_ns
        gone = node in self.suspected or self.has_restarted(node, boot_number)
        self.suspected.discard(node)
        peer.heard_ns, peer.boot_number = now_ns, boot_number
        return gone_ns if gone else None

    def record_ranges_led(self, node: NodeId, ranges: int) -> None:
        if node in self._by_node:
            self._by_node[node].ranges_led = ranges

    def ranges_led_by(self, node: NodeId) -> int:
        return self._by_node[node].ranges_led if node in self._by_node else 0

    def detect_failures(self, now_ns: int) -> list[NodeId]:
        """Return the peers that have become suspected since the last call."""
        suspected = [
            node
            for node in self._by_node
            if node not in self.suspected
            and self.time_since_contact_ns(node, now_ns) >= self._timeout_ns
        ]
        self.suspected.update(suspected)
        return suspected
