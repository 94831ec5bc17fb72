"""The clients' failure detector for one node: an adaptive timeout and a circuit breaker.

A node is suspected once it has left all requests unanswered for most of its timeout, without
waiting for a write's deadline. (Cassandra's Java driver also avoids a node that has requests in
flight and has hardly responded for 200 ms.) After a timeout it stays suspected until it
answers, usually to a probe (``probes``). A client without probes tries it with one request at a
time, after a period that doubles with each timeout.
"""

from replication.protocol import MILLISECOND_NS

ATTEMPT_TIMEOUT_NS_MIN = 250 * MILLISECOND_NS  # the wait for a nearby node before trying another
SUSPICION_NS = 500 * MILLISECOND_NS
SUSPICION_NS_MAX = 4_000 * MILLISECOND_NS
# The timeout is this multiple of the recent peak latency, so that a slow but live node gets to
# finish. A request can need more round trips than those before it, as a follower read does.
PEAK_FACTOR = 3
PEAK_DECAY = 8  # each response lowers the peak latency by this fraction of it
STALL_FACTOR = 4  # a stalled request takes more than this multiple of the shortest timeout


class FailureDetector:
    """Tracks whether one node answers, and how long that may take."""

    def __init__(self, network_ns: int) -> None:
        """``network_ns`` is the time for the network round trips of one operation."""
        self.in_flight = 0
        self.long_waits = 0  # the requests in flight whose timeout exceeds the cap of ``retries``
        self.answered_ns = -1  # the time of the last answer
        self.timeout_ns = self._timeout_ns_min = ATTEMPT_TIMEOUT_NS_MIN + network_ns
        self._peak_ns = 0
        self._served_quickly_ns = -1  # the time of the last quick response, or the end of a stall
        self._silent_since_ns: int | None = None  # the first request after the last answer
        self._waited_ns = 0  # since the last answer, by callers that have left
        self._overdue_ns = 0  # when the answer to that request became, or will become, overdue
        self._timed_out_ns = 0
        self._suspicion_ns = 0  # from then on; 0: no timeout since the last answer
        self._stopping_until_ns = 0

    def record_request(self, now_ns: int) -> None:
        self.in_flight += 1
        if self._silent_since_ns is None:
            self._silent_since_ns = now_ns - self._waited_ns
            self._overdue_ns = self._silent_since_ns + self.timeout_ns * 4 // 5

    def record_answer(self, now_ns: int) -> None:
        """Record a response or an error of the node, which may be its own timeout."""
        self.in_flight -= 1
        self.end_silence(now_ns)

    def end_silence(self, now_ns: int) -> None:
        """Record any answer, such as that to a probe, which does not count as in flight."""
        self.answered_ns = now_ns
        self._silent_since_ns, self._suspicion_ns, self._waited_ns = None, 0, 0

    def record_success(self, now_ns: int, latency_ns: int) -> None:
        """Record a response. Errors are no samples of the latency, as in Karn's algorithm."""
        self.record_answer(now_ns)
        if latency_ns < self._timeout_ns_min:
            self._served_quickly_ns = now_ns
        # Nearly all responses are too fast to affect the timeout.
        if self.timeout_ns == self._timeout_ns_min > PEAK_FACTOR * latency_ns:
            return
        self._peak_ns = max(latency_ns, self._peak_ns - self._peak_ns // PEAK_DECAY)
        self.timeout_ns = max(self._timeout_ns_min, PEAK_FACTOR * self._peak_ns)

    def is_stall(self, now_ns: int, sent_ns: int) -> bool:
        """Return whether a request took very long, although the node served others quickly.

        Without such responses, the node may be far away or slow as a whole.
        """
        is_long = now_ns - sent_ns > STALL_FACTOR * self._timeout_ns_min
        return is_long and self._served_quickly_ns > sent_ns

    def record_stall(self, now_ns: int) -> None:
        """Record a response that is no sample. Other long requests in flight share its stall."""
        self.record_answer(now_ns)
        self._served_quickly_ns = now_ns

    def record_stopping(self, now_ns: int) -> None:
        """Avoid a node that is shutting down, so that no request is in flight when it exits."""
        self._stopping_until_ns = now_ns + SUSPICION_NS

    def record_cancellation(self) -> None:
        """Record the end of a request that was not sent, or whose caller has left."""
        self.in_flight -= 1
        if not self.in_flight and not self._suspicion_ns:
            self._silent_since_ns = None

    def record_unanswered_wait(self, now_ns: int, sent_ns: int) -> None:
        """Record the silence that a caller has seen, before the cancellation of its request.

        These waits add up, so a dead node is suspected even if no caller waits for a timeout.
        """
        if self._silent_since_ns is not None:
            self._waited_ns = now_ns - self._silent_since_ns
        self._suspect_if_overdue(now_ns, sent_ns)

    def record_timeout(self, now_ns: int, sent_ns: int) -> None:
        """Record that a request got no answer. Concurrent timeouts count as one."""
        self.in_flight -= 1
        self._suspect_if_overdue(now_ns, sent_ns)

    def _suspect_if_overdue(self, now_ns: int, sent_ns: int) -> None:
        if self._silent_since_ns is None or now_ns < self._overdue_ns:
            return
        if not self._suspicion_ns or sent_ns >= self._timed_out_ns:
            self._timed_out_ns = now_ns
            self._suspicion_ns = min(2 * self._suspicion_ns or SUSPICION_NS, SUSPICION_NS_MAX)

    def silence_ns(self, now_ns: int) -> int:
        """Return for how long the node has left all requests unanswered."""
        return 0 if self._silent_since_ns is None else now_ns - self._silent_since_ns

    def is_suspected(self, now_ns: int) -> bool:
        """Return whether other nodes should be tried first."""
        if now_ns < self._stopping_until_ns:
            return True
        if self._silent_since_ns is None or now_ns < self._overdue_ns:
            return False
        return self.in_flight > 0 or self._suspicion_ns > 0

    def allows_trial(self, now_ns: int) -> bool:
        """Return whether a client without probes may try this suspected node again."""
        is_due = self._suspicion_ns > 0 and now_ns >= self._timed_out_ns + self._suspicion_ns
        return is_due and not self.in_flight

    def is_given_up(self, now_ns: int, patience_ns: float) -> bool:
        """Return whether the node is suspected, and has been silent for over ``patience_ns``."""
        return self.silence_ns(now_ns) > patience_ns and self.is_suspected(now_ns)

    def should_ignore_hint(self, now_ns: int, term_learned_ns: int) -> bool:
        """Return whether to ignore a redirect to this node, because it has just become silent.

        The other nodes may be about to replace it. A term that was learned during the silence
        shows that they have not.
        """
        return (
            self._silent_since_ns is not None
            and term_learned_ns <= self._silent_since_ns
            and self.is_suspected(now_ns)
            and now_ns < max(self._overdue_ns, self._timed_out_ns) + SUSPICION_NS
        )
