"""The routing of lock formats 5 to 8, where it differs from today's."""

from replication.lab.legacy.recovery import RedirectedRouter, SlowRecoverySession


class _StickyRouter(RedirectedRouter):
    """Stays with a slow node if the cluster has a leader, and for local reads."""

    def has_choice(self, *, at_home: bool) -> bool:
        return not self.follows_leader

    def _should_leave_home(self, now_ns: int) -> bool:
        return False


class StickySession(SlowRecoverySession):
    """The session of lock format 9 with the earlier routing."""

    router_type = _StickyRouter
