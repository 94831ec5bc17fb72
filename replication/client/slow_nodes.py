"""Latency-aware node selection for clients that may ask any node.

A node with a slow disk or slow links to its peers still answers, late or with a timeout error of
its own, so the failure detector never suspects it. Like the latency-aware policy of Cassandra's
drivers, a client avoids such a node for a while.
"""

from collections import Counter

from replication.protocol import MILLISECOND_NS, NodeId

# A response is slow if it takes longer than SLOW_FACTOR times the client's usual one of the same
# type, plus SLOW_MARGIN_NS, plus what a detour through another region may cost.
SLOW_FACTOR = 4
SMOOTHING = 8  # the usual latency is a moving average of the responses that were not slow
SLOW_MARGIN_NS = 20 * MILLISECOND_NS
SLOW_RESPONSES = 2  # in a row: a single one may be a lost message or a short pause
AVOID_NS = 10_000 * MILLISECOND_NS


class SlowNodeTracker:
    """The nodes that one client avoids because their responses have become slow."""

    def __init__(self, detour_ns: int) -> None:
        self._margin_ns = SLOW_MARGIN_NS + detour_ns
        self._usual_ns: dict[bool, int] = {}  # of writes (True) and of reads
        self._streaks: Counter[tuple[NodeId, bool]] = Counter()
        self._avoid_until_ns: dict[NodeId, int] = {}

    def record(self, now_ns: int, node: NodeId, latency_ns: int, *, is_write: bool) -> None:
        """Record the latency of a successful attempt at ``node``."""
        usual_ns = self._usual_ns.get(is_write, latency_ns)
        if latency_ns <= SLOW_FACTOR * usual_ns + self._margin_ns:
            self._usual_ns[is_write] = usual_ns + (latency_ns - usual_ns) // SMOOTHING
            if self._streaks:
                del self._streaks[node, is_write]
            return
        self.record_slow(now_ns, node, is_write=is_write)

    def record_slow(self, now_ns: int, node: NodeId, *, is_write: bool) -> None:
        """Count a response of ``node`` as slow, whatever the usual latency is."""
        self._streaks[node, is_write] += 1
        if self._streaks[node, True] + self._streaks[node, False] >= SLOW_RESPONSES:
            self._avoid_until_ns[node] = now_ns + AVOID_NS

    def record_silence(self, now_ns: int, node: NodeId) -> None:
        """Stop avoiding slow nodes, because ``node``, which was preferred to them, did not answer.

        The client may be in a network partition, with only the slow nodes on its side.
        """
        if not self.is_slow(now_ns, node):
            self._avoid_until_ns.clear()

    def is_slow(self, now_ns: int, node: NodeId) -> bool:
        """Return whether other nodes should be preferred to ``node``."""
        return self._avoid_until_ns.get(node, now_ns) > now_ns
