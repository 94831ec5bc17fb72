"""Limits what clients send to a cluster that sheds load.

Without a limit, each refused request returns several times, and the nodes spend their time on
refusals. As in gRPC's retry throttling (gRFC A6), successes earn the tokens that retries cost.

If those are used up, the overload is not a burst. Refusing five requests for each one that it
serves would still cost a node half of its time. So the requests in flight to that node are then
limited too, and the others fail in the client (Beyer et al., "Site Reliability Engineering",
chapter 21, calls this client-side throttling). A node can refuse much of its queue at
once. As with the congestion window of TCP (RFC 5681), one round trip lowers the limit only to a
fraction. Otherwise the node would be idle while the limit grows again.
"""

from collections import defaultdict
from dataclasses import dataclass
from math import inf

from replication.protocol import NodeId

SUCCESSES_PER_RETRY = 10
RETRIES_MAX = 500  # in a burst, such as a long queue that a node sheds
# A refusal lowers the limit by one, so a node gets about one excess request for two that it serves.
LIMIT_PER_SUCCESS = 0.5
FLOOR_FRACTION = 0.25


@dataclass(slots=True)
class _Window:
    """The requests in flight to one node."""

    limit: float = inf
    # Answers come in batches, so the present number says little about the node's load.
    peak: int = 0
    # The lowest limit that refusals of requests from before ``floor_ns`` can cause.
    floor: float = 1
    floor_ns: int = 0


class Throttle:
    """The retry budget and the concurrency limits that the clients at one location share."""

    def __init__(self) -> None:
        self._tokens = RETRIES_MAX * SUCCESSES_PER_RETRY
        self._windows: defaultdict[NodeId, _Window] = defaultdict(_Window)

    def record_success(self, node: NodeId) -> None:
        if self._tokens < RETRIES_MAX * SUCCESSES_PER_RETRY:
            self._tokens += 1
            self._windows[node].limit += LIMIT_PER_SUCCESS
            if self._tokens == RETRIES_MAX * SUCCESSES_PER_RETRY:
                self._windows.clear()

    def record_refusal(self, now_ns: int, node: NodeId, sent_ns: int) -> bool:
        """Record that ``node`` has shed a request, and return whether that may be retried."""
        if self._tokens >= SUCCESSES_PER_RETRY:
            self._tokens -= SUCCESSES_PER_RETRY
            return True
        window = self._windows[node]
        if sent_ns >= window.floor_ns:
            window.limit = min(window.limit, max(window.floor, window.peak))
            window.peak = 0
            window.floor, window.floor_ns = max(1, window.limit * FLOOR_FRACTION), now_ns
        window.limit = max(window.floor, window.limit - 1)
        return False

    def admit(self, node: NodeId, in_flight: int) -> bool:
        """Return whether a request may be sent, with which ``node`` has ``in_flight`` requests."""
        window = self._windows[node]
        if in_flight > window.peak:
            window.peak = in_flight
        return in_flight <= window.limit
