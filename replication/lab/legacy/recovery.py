"""The clients of lock formats 9 to 11, which recover late from a long fault."""

from replication.client.retries import Call
from replication.client.routing import Router, SharedState, Topology
from replication.client.session import Session
from replication.plan.model import PlannedClient


class SlowRecoveryCall(Call):
    """Has no limit on its timeouts, and never tests whether an avoided node is still slow."""

    def _find_timeout_limit_ns(self, now_ns: int) -> None:
        return None

    def _was_stalled(self, now_ns: int) -> bool:
        return False

    def _begin_trial(self, now_ns: int) -> None:
        return None


class RedirectedRouter(Router):
    """Stays with the node that a redirect has named, even if every node serves."""

    def __init__(
        self, client: PlannedClient, topology: Topology, shared: SharedState | None = None
    ) -> None:
        super().__init__(client, topology, shared)
        self._keeps_leader = True


class SlowRecoverySession(Session):
    """A session with the timeouts and the routing of lock format 11."""

    call_type = SlowRecoveryCall
    router_type = RedirectedRouter
