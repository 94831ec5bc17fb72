"""The retry policy of lock formats 5 and 6, where it differs from today's."""

from replication.client.retries import NextStep
from replication.errors import OperationError, Overloaded, QuorumUnreachable, TryAgain
from replication.lab.legacy.recovery import SlowRecoveryCall
from replication.lab.legacy.routing import StickySession


class _EarlierCall(SlowRecoveryCall):
    """Takes every transient refusal for load shedding, and a broken connection for slowness.

    It retries a shed request however little time is left.
    """

    def on_error(self, now_ns: int, error: OperationError) -> NextStep:
        if isinstance(error, TryAgain):
            error = Overloaded(error.message, error.stopping)
        return super().on_error(now_ns, error)

    def _is_connection_lost(self, error: OperationError) -> bool:
        return False

    def _may_retry_overload(self, now_ns: int) -> bool:
        return self._router.throttle.record_refusal(now_ns, self.node, self.attempt_start_ns)

    def _has_cause_from_live_node(self) -> bool:
        return isinstance(self.error, QuorumUnreachable)


class EarlierSession(StickySession):
    """A session with the earlier retry policy."""

    call_type = _EarlierCall
