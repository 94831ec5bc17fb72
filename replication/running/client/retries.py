"""The attempts of one request, like the retry policy of a driver. No I/O.

As in etcd's client, a read is retried after any transient error, and a write only if it has
definitely not taken effect. The caller may allow resends of a write with an unknown outcome, with
the same write id. After such an attempt, a later refusal says nothing about the write's outcome.

Within one *round*, each node that is not suspected is tried once. Then the call backs off, longer
each time. An attempt that could be repeated gets the node's adaptive timeout, which grows with
each timeout of the call (as in RFC 6298). Any other attempt gets all the time that is left.
Retries after load shedding are limited by ``throttling``, and need the time for another refusal.

A long wait at a frozen node would miss the end of a failover, so the timeout for a silent node has
a cap. But a node behind a slow link is silent too, and only a longer wait tells the two apart. So
one request at a time may exceed the cap. If it succeeds, the adaptive timeout rises for all others.

A plain client suspects no node, and gives every attempt all the time that is left.
"""

from typing import TypeAlias

from replication.errors import (
    Conflict,
    Indefinite,
    NotLeader,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
    Unreachable,
)
from replication.protocol import (
    MILLISECOND_NS,
    NodeId,
    StorageRequest,
    StorageResponse,
    request_keys,
)
from replication.running.client.attempts import Attempt, Wait
from replication.running.client.routing import Router
from replication.v1 import storage_pb2

RETRY_PAUSES_NS = tuple(pause_ms * MILLISECOND_NS for pause_ms in (5, 10, 20, 40))
OVERLOAD_BACKOFF_NS = 50 * MILLISECOND_NS  # first backoff after Overloaded; it doubles each time
ANSWER_MARGIN_NS_MAX = 50 * MILLISECOND_NS
# However many calls wait for an election, one of them asks for the leader in each such interval.
LEADER_POLL_INTERVAL_NS = RETRY_PAUSES_NS[0]
SILENT_DOUBLINGS_MAX = 2  # of the adaptive timeout; this is the cap for a silent node
_BROKEN_CONNECTION_CODES = ("UNAVAILABLE", "CANCELLED")  # of gRPC

NextStep: TypeAlias = Attempt | Wait | None  # None: the call has failed with ``Call.error``


class Call:
    """One request, from its first attempt until it succeeds or fails."""

    # Most calls end with their first attempt, and never change these defaults.
    error: OperationError | None = None
    error_node: NodeId | None = None
    may_have_applied = False  # whether an attempt of this write has had an unknown outcome
    _nodes: list[NodeId] | None = None  # as the router has ordered them, the next one first
    _failed_in_round: tuple[NodeId, ...] = ()
    _was_sent_in_round = False
    _node_after_pause: NodeId | None = None
    _pauses = 0
    _overloads = 0
    _timeouts = 0  # how often the timeout has doubled
    _silences = 0  # the attempts that got no answer
    _timeout_limit_ns: int | None = None  # of the current attempt
    _is_long_wait = False  # whether the current attempt counts in ``FailureDetector.long_waits``
    _is_trial = False  # whether the first attempt tests a node that is avoided

    def __init__(
        self, router: Router, request: StorageRequest, deadline_ns: int, resends_max: int = 0
    ) -> None:
        """``resends_max`` is how often a write may be sent again after an unknown outcome."""
        self._router = router
        self._request = request
        self._deadline_ns = deadline_ns
        self._resends_max = resends_max
        if type(request) is storage_pb2.TransactRequest:
            keys = (*request_keys(request), *(check.key for check in request.checks))
            self._key, self._is_write = min(keys, default=""), not request.reads
        else:
            self._key = request.key
            self._is_write = type(request) is not storage_pb2.GetRequest
            if router.ring:
                request.ring_version = router.ring.version
        self._at_home = router.begin_operation(request.consistency, is_write=self._is_write)
        self._only_node = router.pinned_node
        self._is_outstanding = False
        self.first_node = self.node = ""  # of the first and of the latest attempt
        self.attempt_start_ns = 0
        self.attempts = self.redirects = 0
        self.resends = 0  # after an unknown outcome
        self._transaction_client = ""

    def keep_transaction_open(self, client: str, read_node: NodeId) -> None:
        """Make this a part of an interactive transaction, whose writes go to ``read_node``."""
        self._transaction_client, self._at_home = client, False
        if self._is_write:
            self._only_node = read_node

    def begin(self, now_ns: int, *, may_be_trial: bool = False) -> Attempt:
        """Return the first attempt.

        A caller that sends no probes sets ``may_be_trial``, so that its requests test bad nodes.
        """
        self.first_node = (
            self._only_node
            or (may_be_trial and self._begin_trial(now_ns))
            or self._router.preferred_node(now_ns, self._key, at_home=self._at_home)
            or self._first_node_of_round(now_ns)
        )
        return self._start_attempt(now_ns, self.first_node)

    def withdraw_if_throttled(self) -> bool:
        """Return whether the first attempt must not be sent, and the call has ended with it."""
        detector = self._router.detectors[self.node]
        if self._router.throttle.admit(self.node, detector.in_flight):
            return False
        self._stop_waiting()
        detector.record_cancellation()
        return True

    @property
    def answer_timeout_ns(self) -> int:
        """How long to wait for the current node, if another one can be tried afterwards."""
        timeout_ns = self._router.detectors[self.node].timeout_ns << self._timeouts
        return min(timeout_ns, self._timeout_limit_ns or timeout_ns)

    def on_response(self, now_ns: int, response: StorageResponse) -> None:
        """Learn from the response that ends this call."""
        router, node, latency_ns = self._router, self.node, now_ns - self.attempt_start_ns
        self._stop_waiting()
        if self._was_stalled(now_ns):
            router.detectors[node].record_stall(now_ns)
        else:
            router.detectors[node].record_success(now_ns, latency_ns)
        router.throttle.record_success(node)
        has_choice = router.has_choice(at_home=self._at_home)
        if has_choice and self._was_redirected:
            # The other nodes do not serve this request after all.
            router.slow_nodes.forget(node)
            has_choice = False
        if has_choice:
            if router.avoids_slow_nodes:
                router.slow_nodes.record(
                    now_ns, node, self._request, latency_ns, is_write=self._is_write
                )
            if router.ring and response.served.HasField("ring"):
                router.learn_ring(response.served.ring)
        elif not self._at_home:
            router.learn_leader(now_ns, node, response.served, is_write=self._is_write)

    def on_error(self, now_ns: int, error: OperationError) -> NextStep:
        """Handle the error of the current attempt, and return the next step."""
        # The adapter of a real database reports a node's silence as this error.
        if isinstance(error, Indefinite) and error.code == "TIMEOUT":
            return self.on_timeout(now_ns, error)
        router, latency_ns = self._router, now_ns - self.attempt_start_ns
        self._end_attempt(error)
        detector = router.detectors[self.node]
        is_connection_lost = isinstance(error, Unreachable) or (
            isinstance(error, Indefinite) and error.code in _BROKEN_CONNECTION_CODES
        )
        if is_connection_lost:
            router.slow_nodes.forget(self.node)
        if isinstance(error, Unreachable):
            detector.record_cancellation()
            return self._on_node_down(now_ns)
        has_timed_out_before = self._timeouts > 0
        # A live node reports its own timeout just before the client's. The cluster may then be
        # slow as a whole, and another short attempt would waste the remaining time.
        if isinstance(error, QuorumTimeout) or 2 * latency_ns >= self.answer_timeout_ns:
            self._timeouts += 2
        detector.record_answer(now_ns)
        if error.definite:
            return self._on_refusal(now_ns, error)
        if router.has_choice(at_home=self._at_home) and not self._was_redirected:
            if not is_connection_lost:
                self._record_slow(now_ns)
        elif isinstance(error, QuorumTimeout) and not (self._is_write or has_timed_out_before):
            # No other node would be faster than a slow leader, so it gets a second, longer attempt.
            return self._attempt_if_time_left(now_ns, self.node)
        return self._on_unknown_outcome(now_ns)

    def on_timeout(self, now_ns: int, error: OperationError | None = None) -> NextStep:
        """Handle the silence of the current attempt's node, and return the next step.

        A definite ``error`` means that the connection timed out before the request was sent.
        """
        error = error or Indefinite("TIMEOUT", f"no answer from {self.node} in time")
        self._end_attempt(error)
        self._timeouts += 1
        self._silences += 1
        self._router.record_timeout(now_ns, self.node, self.attempt_start_ns)
        if error.definite:
            return self._on_node_down(now_ns)
        # A node with a stalled disk may answer the read of a probe, so it must also pass a write.
        if self._is_write and self.node in self._router.prober.answered:
            self._record_slow(now_ns)
        if self._router.is_plain:
            self.may_have_applied |= self._is_write
            return None
        return self._on_unknown_outcome(now_ns)

    def resume(self, now_ns: int) -> NextStep:
        """Begin a new round after the pause of a ``Wait`` step."""
        assert not self._is_outstanding, "no attempt is outstanding"
        self._failed_in_round, self._was_sent_in_round = (), False
        router, node = self._router, self._only_node or self._node_after_pause
        if node is None and router.follows_leader and not self._at_home:
            leader = router.leaders.range_containing(self._key)
            if leader.is_confirmed:
                node = router.preferred_node(now_ns, self._key, at_home=False)
            if node is None:
                if now_ns < leader.next_poll_ns:
                    return self._back_off(now_ns)
                leader.next_poll_ns = now_ns + LEADER_POLL_INTERVAL_NS
        return self._attempt_if_time_left(now_ns, node or self._first_node_of_round(now_ns))

    def abandon(self) -> None:
        """End the call without the result of its outstanding attempt, if it has one."""
        if self._is_outstanding:
            self._stop_waiting()
            self.may_have_applied |= self._is_write
            self._router.detectors[self.node].record_cancellation()

    @property
    def _was_redirected(self) -> bool:
        return self.redirects > 0 and self._router.follows_leader

    def _was_stalled(self, now_ns: int) -> bool:
        """Return whether this is a write whose latency must not raise the timeout of reads.

        A write that cannot be repeated waits out any stall, such as that for a dead standby. A
        timeout of that length would keep reads at the node throughout its next failure.
        """
        detector = self._router.detectors[self.node]
        return not self._is_repeatable and detector.is_stall(now_ns, self.attempt_start_ns)

    @property
    def _is_repeatable(self) -> bool:
        return not self._is_write or self.resends < self._resends_max

    def _record_slow(self, now_ns: int) -> None:
        router = self._router
        has_choice = router.has_choice(at_home=self._at_home) and not self._was_redirected
        if has_choice and router.avoids_slow_nodes:
            router.slow_nodes.record_slow(now_ns, self.node, self._request, is_write=self._is_write)

    def _begin_trial(self, now_ns: int) -> NodeId | None:
        router = self._router
        if not router.has_choice(at_home=self._at_home):
            return None
        node = router.take_trial(now_ns, self._key, is_write=self._is_write)
        self._is_trial = node is not None
        return node

    def _on_node_down(self, now_ns: int) -> NextStep:
        self._router.leaders.range_containing(self._key).forget(self.node)
        is_transaction_lost = self._transaction_client and self._is_write
        return None if is_transaction_lost else self._try_next_node(now_ns)

    def _on_refusal(self, now_ns: int, error: OperationError) -> NextStep:
        is_trial = self._is_trial and self.attempts == 1
        if is_trial and isinstance(error, Conflict | QuorumUnreachable):
            self._router.slow_nodes.repeat_probe(self.node)
        match error:
            case NotLeader():
                return self._on_redirect(now_ns, error)
            case Overloaded(stopping=True):
                self._router.detectors[self.node].record_stopping(now_ns)
                return self._on_node_down(now_ns)
            case Overloaded(is_load_shedding=True) if not self._may_retry_overload(now_ns):
                return None
            case Overloaded() if self._router.is_leaderless:
                return self._try_next_node(now_ns)
            case Overloaded():  # the other nodes would only redirect to this one
                return self._back_off(now_ns, self.node)
            case QuorumUnreachable() if not (self._only_node or self._router.follows_leader):
                # Only this coordinator may be isolated. Cassandra's drivers try another one too.
                return self._try_next_node(now_ns)
        return None

    def _may_retry_overload(self, now_ns: int) -> bool:
        has_budget = self._router.throttle.record_refusal(now_ns, self.node, self.attempt_start_ns)
        # A retry waits about as long as this attempt. If it is still in a queue at the deadline,
        # its outcome is unknown, although the node will refuse it.
        return has_budget and self._deadline_ns - now_ns >= 2 * (now_ns - self.attempt_start_ns)

    def _on_redirect(self, now_ns: int, hint: NotLeader) -> NextStep:
        self.redirects += 1
        self._router.learn_from_redirect(now_ns, self._key, self.node, hint)
        if self._only_node:
            return None
        leader = self._router.redirect_target(now_ns, self._key, hint)
        if leader is None or leader in self._failed_in_round:
            return self._back_off(now_ns)
        follower = self.node
        attempt = self._attempt_if_time_left(now_ns, leader)
        if attempt and self._router.is_plain and self._router.topology.emulates_forwarding:
            attempt.via = follower
        return attempt

    def _on_unknown_outcome(self, now_ns: int) -> NextStep:
        self._router.leaders.range_containing(self._key).forget(self.node)
        if self._is_write:
            self.may_have_applied = True
            if self.resends == self._resends_max:
                return None
            self.resends += 1
        return self._try_next_node(now_ns)

    def _try_next_node(self, now_ns: int) -> NextStep:
        if node := None if self._only_node else self._next_node(now_ns):
            return self._attempt_if_time_left(now_ns, node)
        # Clients of a quorum store fail fast. With consensus they wait, as they do for a leader.
        if isinstance(self.error, QuorumUnreachable) and not self._router.topology.deduplicates:
            return None
        return self._back_off(now_ns)

    def _next_node(self, now_ns: int) -> NodeId | None:
        """Return the next node that is not suspected and has not failed in this round.

        If all those are down, it is the suspected node that has answered most recently.
        """
        detectors = self._router.detectors
        left = [node for node in self._ordered_nodes(now_ns) if node not in self._failed_in_round]
        for node in left:
            if self._router.is_plain or not detectors[node].is_suspected(now_ns):
                return node
        if self._was_sent_in_round:
            return None
        return max(left, key=lambda node: detectors[node].answered_ns, default=None)

    def _first_node_of_round(self, now_ns: int) -> NodeId:
        node = self._next_node(now_ns)
        assert node is not None, "a new round always has a node to try"
        return node

    def _ordered_nodes(self, now_ns: int) -> list[NodeId]:
        if self._nodes is None:
            self._nodes = self._router.order_nodes(now_ns, self._key)
        return self._nodes

    def _back_off(self, now_ns: int, next_node: NodeId | None = None) -> Wait | None:
        # Rejecting requests also costs an overloaded node time.
        if isinstance(self.error, Overloaded) and not self.error.stopping:
            pause_ns = OVERLOAD_BACKOFF_NS << self._overloads
            if not self.error.is_load_shedding:
                # The state may end at any time, so the pause must not take all the time left.
                half_left_ns = (self._deadline_ns - now_ns) // 2
                pause_ns = min(pause_ns, max(half_left_ns, RETRY_PAUSES_NS[-1]))
            until_ns = now_ns + pause_ns
            self._overloads += 1
        else:
            until_ns = now_ns + RETRY_PAUSES_NS[min(self._pauses, len(RETRY_PAUSES_NS) - 1)]
            self._pauses += 1
        self._node_after_pause = next_node
        # The next round begins with the nodes that this one has not tried.
        self._ordered_nodes(now_ns).sort(key=self._failed_in_round.__contains__)
        return Wait(until_ns) if until_ns + MILLISECOND_NS <= self._deadline_ns else None

    def _attempt_if_time_left(self, now_ns: int, node: NodeId) -> Attempt | None:
        has_time = self._deadline_ns - now_ns >= MILLISECOND_NS
        return self._start_attempt(now_ns, node) if has_time else None

    def _start_attempt(self, now_ns: int, node: NodeId) -> Attempt:
        self.attempts += 1
        self.node, self.attempt_start_ns, self._is_outstanding = node, now_ns, True
        detector = self._router.detectors[node]
        detector.record_request(now_ns)
        if self._timeouts > SILENT_DOUBLINGS_MAX:
            self._timeout_limit_ns = self._find_timeout_limit_ns(now_ns)
        timeout_ns = left_ns = self._deadline_ns - now_ns
        if self._is_repeatable and not self._router.is_plain:
            timeout_ns = min(left_ns, self.answer_timeout_ns)
        if timeout_ns > detector.timeout_ns << SILENT_DOUBLINGS_MAX:
            self._is_long_wait = True
            detector.long_waits += 1
        return Attempt(
            node,
            self._request,
            timeout_ns - min(timeout_ns // 10, ANSWER_MARGIN_NS_MAX),
            now_ns + timeout_ns,
            self._transaction_client,
            left_ns,
        )

    def _find_timeout_limit_ns(self, now_ns: int) -> int | None:
        """Return the longest wait for the current node, however often the timeout has doubled."""
        detector = self._router.detectors[self.node]
        cap_ns = detector.timeout_ns << SILENT_DOUBLINGS_MAX
        silence_ns = detector.silence_ns(now_ns)
        if silence_ns >= cap_ns:
            return cap_ns if detector.long_waits else silence_ns
        # The timeouts that live nodes have reported count in full, since the cluster may be slow.
        excess_silences = max(0, self._silences - SILENT_DOUBLINGS_MAX)
        return detector.timeout_ns << (self._timeouts - excess_silences)

    def _stop_waiting(self) -> None:
        self._is_outstanding = False
        if self._is_long_wait:
            self._is_long_wait = False
            self._router.detectors[self.node].long_waits -= 1

    def _end_attempt(self, error: OperationError) -> None:
        assert self._is_outstanding, "an attempt is outstanding"
        self._stop_waiting()
        self._failed_in_round += (self.node,)
        if not (isinstance(error, Unreachable) and self._has_cause_from_live_node()):
            self.error, self.error_node = error, self.node
        self._was_sent_in_round |= not isinstance(error, Unreachable)

    def _has_cause_from_live_node(self) -> bool:
        """Return whether ``error`` explains a failure better than that another node is down."""
        match self.error:
            case QuorumUnreachable():
                return True
            case QuorumTimeout() | Overloaded(stopping=False):
                return self._was_sent_in_round
        return False
