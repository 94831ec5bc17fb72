"""The routing of lock formats 5 to 8, where it differs from today's."""

from replication.client.routing import Router
from replication.client.session import Session


class _StickyRouter(Router):
    """Stays with a slow node if the cluster has a leader, and for local reads."""

    def has_choice(self, *, at_home: bool) -> bool:
        return not self.follows_leader

    def _should_leave_home(self, now_ns: int) -> bool:
        return False


class StickySession(Session):
    """Today's session with the earlier routing."""

    router_type = _StickyRouter
