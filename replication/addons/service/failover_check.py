"""Checks that a fault which was aimed at the leader has caused a failover."""

from replication.addons.service.messages import LEADER, Request
from replication.protocol import NodeId

NO_FAILOVER_HINT = "if the test expects no failover, pass failover=False to the fault"


class FailoverCheck:
    """The failovers that a test has asked for since the last heal and that have not happened."""

    def __init__(self, *, is_automatic: bool) -> None:
        """``is_automatic`` says whether the cluster replaces a failed leader by itself."""
        self._is_automatic = is_automatic
        self._requests: dict[bool, Request] = {}  # the latest with and without a trigger
        self._pending: dict[NodeId, str] = {}  # what happened to a leader, such as "was killed"

    def record_request(self, request: Request) -> None:
        """Record the request whose faults follow, now or when its trigger fires."""
        self._requests[bool(request.trigger_text)] = request

    def record_leader_fault(self, leader: NodeId, change: str, *, is_triggered: bool) -> bool:
        """Record a fault of the leader; return whether healing should wait for a failover.

        A failover is required only if the request names "leader" alone: a named node may lead by
        chance, and a fault of several nodes is often meant to cause an outage.
        """
        request = self._requests[is_triggered]
        if request.failover and request.nodes == [LEADER] and self._is_automatic:
            self._pending[leader] = change
        return request.failover is not False

    def record_leader(self, leader: NodeId) -> None:
        """Record the current leader, or "" if there is none."""
        if leader:
            self._pending = {node: what for node, what in self._pending.items() if node == leader}

    def take_problems(self) -> list[str]:
        """Return a message for each failover that is missing, and forget those failovers."""
        pending, self._pending = self._pending, {}
        return [
            f"no failover: the leader {node} {change}, but no other node took over, because too "
            f"few nodes were left or the fault ended too early; {NO_FAILOVER_HINT}"
            for node, change in pending.items()
        ]
