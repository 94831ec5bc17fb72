"""Node-level failure detector: node heartbeats replace the heartbeats of sleeping groups."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from replication.protocol import NodeId


@dataclass(slots=True)
class _Peer:
    heard_ns: int
    life: int = 0  # identifies the peer's process lifetime; 0: no message received yet
    ranges_led: int = 0


class Peers:
    """Liveness of the other nodes. Times are on this node's clock."""

    def __init__(self, nodes: Iterable[NodeId], silence_ns: int, now_ns: int) -> None:
        """A peer is suspected (``silent``) after ``silence_ns`` without a message."""
        self._silence_ns = silence_ns
        self._of: dict[NodeId, _Peer] = {}
        self.silent: set[NodeId] = set()
        self.keep(nodes, now_ns)

    def __iter__(self) -> Iterator[NodeId]:
        return iter(self._of)

    def keep(self, nodes: Iterable[NodeId], now_ns: int) -> None:
        """Monitor exactly ``nodes``, keeping the state of those that are already known."""
        self._of = {node: self._of.get(node) or _Peer(now_ns) for node in nodes}
        self.silent &= self._of.keys()

    def unheard_ns(self, node: NodeId, now_ns: int) -> int:
        """Return how long ``node`` has been silent."""
        return now_ns - self._of[node].heard_ns

    def heard(self, node: NodeId, life: int, now_ns: int) -> int | None:
        """Record a message; return the gap if ``node`` was suspected or restarted, else None."""
        peer = self._of.get(node)
        if peer is None:
            return None  # not a member
        gone_ns = now_ns - peer.heard_ns
        gone = node in self.silent or peer.life not in (0, life)
        self.silent.discard(node)
        peer.heard_ns, peer.life = now_ns, life
        return gone_ns if gone else None

    def note_led(self, node: NodeId, ranges: int) -> None:
        """Note how many ranges a peer leads."""
        if node in self._of:
            self._of[node].ranges_led = ranges

    def led_by(self, node: NodeId) -> int:
        """Return how many ranges a peer last reported leading."""
        return self._of[node].ranges_led if node in self._of else 0

    def fallen_silent(self, now_ns: int) -> list[NodeId]:
        """Return the peers that have become suspected since the last call."""
        suspected = [
            node
            for node in self._of
            if node not in self.silent and self.unheard_ns(node, now_ns) >= self._silence_ns
        ]
        self.silent.update(suspected)
        return suspected
