"""Limits what clients send to a cluster that sheds load.

Without a limit, each refused request returns several times, and the nodes spend their time on
refusals. As in gRPC's retry throttling (gRFC A6), successes earn the tokens that retries cost.

If those are used up, the overload is not a burst. Refusing five requests for each one that it
serves would still cost a node half of its time. So the requests in flight to that node are then
limited too, and the others fail in the client (Beyer et al., "Site Reliability Engineering",
chapter 21, calls this client-side throttling).
"""

from math import inf

from replication.protocol import NodeId

SUCCESSES_PER_RETRY = 10
RETRIES_MAX = 500  # in a burst, such as the requests that a leadership transfer refuses
# A refusal lowers the limit by one, so a node gets about one excess request for two that it serves.
LIMIT_PER_SUCCESS = 0.5


class Throttle:
    """The retry budget and the concurrency limits that the clients at one location share."""

    def __init__(self) -> None:
        self._tokens = RETRIES_MAX * SUCCESSES_PER_RETRY
        self._in_flight_max: dict[NodeId, float] = {}

    def record_success(self, node: NodeId) -> None:
        if self._tokens < RETRIES_MAX * SUCCESSES_PER_RETRY:
            self._tokens += 1
            if node in self._in_flight_max:
                self._in_flight_max[node] += LIMIT_PER_SUCCESS
        elif self._in_flight_max:
            self._in_flight_max.clear()

    def record_refusal(self, node: NodeId, in_flight: int) -> bool:
        """Record that ``node`` was overloaded, and return whether the request may be retried.

        ``in_flight`` is the number of other requests that wait for that node.
        """
        if self._tokens >= SUCCESSES_PER_RETRY:
            self._tokens -= SUCCESSES_PER_RETRY
            return True
        self._in_flight_max[node] = max(1, min(self._in_flight_max.get(node, inf) - 1, in_flight))
        return False

    def allows(self, node: NodeId, in_flight: int) -> bool:
        """Return whether ``node`` may have ``in_flight`` requests of these clients."""
        return in_flight <= self._in_flight_max.get(node, inf)
