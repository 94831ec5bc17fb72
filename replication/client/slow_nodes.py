"""Latency-aware node selection for requests that several nodes can serve.

A node with a slow disk or slow links to its peers still answers, late or with a timeout error of
its own, so the failure detector never suspects it. Like the latency-aware policy of Cassandra's
drivers, a client avoids such a node for a while.

A healthy node is slow too while it waits for a quorum, and a client cannot see what a node waits
for. So once another node has responded quickly, the avoided node gets one more request, its
*trial*. A quick response ends the avoidance. A node thus stays avoided only if it was slow both
before and after another one was fast. There is one trial write if its writes were slow, and one
trial read if its reads were. The trials are repeated while the node stays slow, as in a half-open
circuit breaker, so a lasting fault delays single requests and not all of its clients.

A coordinator's quorum timeout counts as a slow response, but a refusal or a broken connection does
not. A ``local`` read moves to another node only if the reads of its node are slow.
"""

from replication.protocol import MILLISECOND_NS, NodeId

# A response is slow if it takes longer than SLOW_FACTOR times the client's usual one of the same
# type, plus SLOW_MARGIN_NS, plus what a detour through another region may cost.
SLOW_FACTOR = 4
SMOOTHING = 8  # the usual latency is a moving average of the responses that were not slow
SLOW_MARGIN_NS = 20 * MILLISECOND_NS
# All responses must be slow for this long: those that one short pause delays arrive together.
SLOW_PERIOD_NS = 50 * MILLISECOND_NS
TRIAL_INTERVAL_NS = 10_000 * MILLISECOND_NS
AVOID_NS = 2 * TRIAL_INTERVAL_NS  # from the latest slow response, so a slow trial renews it


class SlowNodeTracker:
    """The nodes that clients avoid because their responses have become slow.

    Reads and writes are tracked separately, since a slow disk may delay only the writes.
    """

    def __init__(self, detour_ns: int) -> None:
        self._margin_ns = SLOW_MARGIN_NS + detour_ns
        self._usual_ns: dict[bool, int] = {}  # of writes (True) and of reads
        self._slow_since_ns: dict[NodeId, dict[bool, int]] = {}
        self._avoid_until_ns: dict[NodeId, int] = {}
        # Each trial is a node and whether the request is a write.
        self.due_trials: set[tuple[NodeId, bool]] = set()
        self._next_trial_ns: dict[tuple[NodeId, bool], int] = {}

    def record(self, now_ns: int, node: NodeId, latency_ns: int, *, is_write: bool) -> None:
        """Record the latency of a successful attempt at ``node``."""
        usual_ns = self._usual_ns.get(is_write, latency_ns)
        if latency_ns > SLOW_FACTOR * usual_ns + self._margin_ns:
            self.record_slow(now_ns, node, is_write=is_write)
            return
        self._usual_ns[is_write] = usual_ns + (latency_ns - usual_ns) // SMOOTHING
        if since_ns := self._slow_since_ns.get(node):
            since_ns.pop(is_write, None)
            # A request that was still under way may yet be slow, and then needs another trial.
            self._next_trial_ns.pop((node, is_write), None)
            if not since_ns:
                self._avoid_until_ns.pop(node, None)
        if self._avoid_until_ns:
            self._schedule_trials(now_ns, is_write=is_write)

    def _schedule_trials(self, now_ns: int, *, is_write: bool) -> None:
        for node, since_ns in self._slow_since_ns.items():
            trial = node, is_write
            is_avoided = is_write in since_ns and self.is_slow(now_ns, node)
            if is_avoided and now_ns >= self._next_trial_ns.get(trial, now_ns):
                self.due_trials.add(trial)

    def take_trial(self, now_ns: int, node: NodeId, *, is_write: bool) -> bool:
        """Return whether a trial of ``node`` is due. If so, the caller sends its request there."""
        trial = node, is_write
        if trial not in self.due_trials:
            return False
        self.due_trials.remove(trial)
        self._next_trial_ns[trial] = now_ns + TRIAL_INTERVAL_NS
        return self.is_slow(now_ns, node)

    def repeat_trial(self, node: NodeId, *, is_write: bool) -> None:
        """Allow another trial, because a refusal does not show how fast ``node`` serves."""
        self._next_trial_ns.pop((node, is_write), None)

    def record_slow(self, now_ns: int, node: NodeId, *, is_write: bool) -> None:
        """Count a response of ``node`` as slow, whatever the usual latency is."""
        since_ns = self._slow_since_ns.setdefault(node, {})
        since_ns.setdefault(is_write, now_ns)
        if now_ns - min(since_ns.values()) >= SLOW_PERIOD_NS:
            if not self.is_slow(now_ns, node):
                # The whole cluster may be slow, so the earlier comparisons no longer count.
                self.due_trials.clear()
                self._next_trial_ns.clear()
            self._avoid_until_ns[node] = now_ns + AVOID_NS

    def record_silence(self, now_ns: int, node: NodeId) -> None:
        """Stop avoiding slow nodes, because ``node``, which was preferred to them, did not answer.

        The client may be in a network partition, with only the slow nodes on its side.
        """
        if not self.is_slow(now_ns, node):
            self._avoid_until_ns.clear()

    def forget(self, node: NodeId) -> None:
        """Drop the samples of a node that is down, or that no other node can replace."""
        self._slow_since_ns.pop(node, None)
        self._avoid_until_ns.pop(node, None)

    def is_slow(self, now_ns: int, node: NodeId) -> bool:
        """Return whether other nodes should be preferred to ``node``."""
        return self._avoid_until_ns.get(node, now_ns) > now_ns

    def has_slow_reads(self, now_ns: int, node: NodeId) -> bool:
        """Return whether ``node`` is slow, and not only for writes."""
        return self.is_slow(now_ns, node) and False in self._slow_since_ns[node]
