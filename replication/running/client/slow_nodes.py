"""Latency-aware node selection for requests that several nodes can serve.

A node with a slow disk or slow links to its peers still answers, late or with a timeout error of
its own, so the failure detector never suspects it. Like the latency-aware policy of Cassandra's
drivers, a client avoids such a node.

A healthy node is slow too while it waits for a quorum, and a client cannot see what a node waits
for. So once another node has responded quickly, the avoided node is probed (``probes``), and the
probe is repeated for as long as the node stays slow. Only a response that is about as quick as
those of the other nodes ends the avoidance. That limit is stricter than the one at which the
avoidance begins, because the usual latency rises while the clients use a more distant node.

A coordinator's quorum timeout counts as a slow response, but a refusal or a broken connection does
not. A ``local`` read moves to another node only if the reads of its node are slow.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from replication.protocol import MILLISECOND_NS, NodeId, StorageRequest

# A response is slow if it takes longer than SLOW_FACTOR times the client's usual one of the same
# type, plus SLOW_MARGIN_NS, plus what a detour through another region may cost.
SLOW_FACTOR = 4
SMOOTHING = 8  # the usual latency is a moving average of the responses that were not slow
SLOW_MARGIN_NS = 20 * MILLISECOND_NS
# All responses must be slow for this long: those that one short pause delays arrive together.
SLOW_PERIOD_NS = 50 * MILLISECOND_NS


@dataclass(slots=True)
class _Slowness:
    """A period in which all reads, or all writes, of one node were slow."""

    since_ns: int
    request: StorageRequest  # the latest of them, which a probe imitates


class SlowNodeTracker:
    """The nodes that clients avoid because their responses have become slow.

    Reads and writes are tracked separately, since a slow disk may delay only the writes.
    """

    def __init__(self, detour_ns: int, distances_ns: Mapping[NodeId, int]) -> None:
        self._margin_ns = SLOW_MARGIN_NS + detour_ns
        self._distances_ns = distances_ns
        self._usual_ns: dict[bool, int] = {}  # of writes (True) and of reads
        self._slowness: dict[NodeId, dict[bool, _Slowness]] = {}
        self._avoided: dict[NodeId, int] = {}  # each with the earliest time of its next probe
        self.due_probes: list[NodeId] = []

    def record(
        self, now_ns: int, node: NodeId, request: StorageRequest, latency_ns: int, *, is_write: bool
    ) -> None:
        """Record the latency of an application's successful attempt at ``node``."""
        usual_ns = self._usual_ns.get(is_write, latency_ns)
        if node in self._avoided and is_write in self._slowness[node]:
            limit_ns = self._recovery_limit_ns(node, usual_ns)
        else:
            limit_ns = SLOW_FACTOR * usual_ns + self._margin_ns
        if latency_ns > limit_ns:
            self.record_slow(now_ns, node, request, is_write=is_write)
            return
        self._usual_ns[is_write] = usual_ns + (latency_ns - usual_ns) // SMOOTHING
        if node in self._slowness:
            self._end_slowness(node, is_write=is_write)
        if self._avoided:
            self._schedule_probes(now_ns, node)

    def record_probe(self, node: NodeId, latency_ns: int, *, is_write: bool) -> None:
        """Record the latency of a successful probe, which is no sample of the usual latency."""
        limit_ns = self._recovery_limit_ns(node, self._usual_ns.get(is_write, latency_ns))
        if node in self._slowness and latency_ns <= limit_ns:
            self._end_slowness(node, is_write=is_write)

    def record_slow(
        self, now_ns: int, node: NodeId, request: StorageRequest, *, is_write: bool
    ) -> None:
        """Count a response of ``node`` as slow, whatever the usual latency is."""
        periods = self._slowness.setdefault(node, {})
        periods.setdefault(is_write, _Slowness(now_ns, request)).request = request
        since_ns = min(period.since_ns for period in periods.values())
        if node not in self._avoided and now_ns - since_ns >= SLOW_PERIOD_NS:
            # The whole cluster may be slow, so the earlier comparisons no longer count.
            self.due_probes.clear()
            self._avoided = dict.fromkeys((*self._avoided, node), now_ns)

    def record_silence(self, node: NodeId) -> None:
        """Stop avoiding slow nodes, because ``node``, which was preferred to them, did not answer.

        The client may be in a network partition, with only the slow nodes on its side.
        """
        if node not in self._avoided:
            self._avoided.clear()
            self.due_probes.clear()

    def take_probe(self, now_ns: int, node: NodeId, interval_ns: int) -> None:
        """Record that the caller tests ``node``, which is one of ``due_probes``."""
        self.due_probes.remove(node)
        self._avoided[node] = now_ns + interval_ns

    def repeat_probe(self, node: NodeId) -> None:
        """Allow another probe without the usual interval."""
        if node in self._avoided:
            self._avoided[node] = 0

    def forget(self, node: NodeId) -> None:
        """Drop the samples of a node that is down, or that no other node can replace."""
        self._slowness.pop(node, None)
        self._avoided.pop(node, None)
        if node in self.due_probes:
            self.due_probes.remove(node)

    def is_slow(self, node: NodeId) -> bool:
        """Return whether other nodes should be preferred to ``node``."""
        return node in self._avoided

    def slow_request(self, node: NodeId, *, is_write: bool) -> StorageRequest | None:
        """Return the latest slow read or write, if ``node`` is avoided for that type of request."""
        period = self._slowness[node].get(is_write) if node in self._avoided else None
        return None if period is None else period.request

    def _recovery_limit_ns(self, node: NodeId, usual_ns: int) -> int:
        return usual_ns + SLOW_MARGIN_NS + self._distances_ns.get(node, 0)

    def _end_slowness(self, node: NodeId, *, is_write: bool) -> None:
        if self._slowness[node].pop(is_write, None):
            self.repeat_probe(node)  # the other type may have recovered too
        if not self._slowness[node]:
            self.forget(node)

    def _schedule_probes(self, now_ns: int, quick_node: NodeId) -> None:
        """Schedule probes of the nodes that the clients could prefer to ``quick_node``."""
        distance_ns = self._distances_ns.get(quick_node, 0)
        for node, next_probe_ns in self._avoided.items():
            is_due = now_ns >= next_probe_ns and node not in self.due_probes
            if is_due and self._distances_ns.get(node, 0) <= distance_ns:
                self.due_probes.append(node)
