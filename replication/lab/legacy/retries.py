"""The retry policy of lock formats 5 and 6, where it differs from today's."""

from collections.abc import Callable

from replication.client.locations import Locations
from replication.client.retries import Call, NextStep
from replication.client.routing import Topology
from replication.client.session import Session
from replication.errors import OperationError, Overloaded, QuorumUnreachable, TryAgain
from replication.plan.model import PlannedClient
from replication.plan.plan import Plan
from replication.promises import Promises
from replication.protocol import Family


class _EarlierCall(Call):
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


class EarlierSession(Session):
    """Today's session with the earlier retry policy."""

    call_type = _EarlierCall


def earlier_session_factory(
    plan: Plan, family: Family, promises: Promises
) -> Callable[[PlannedClient], Session]:
    topology = Topology.of(family, promises, plan.nodes, plan.spares)
    locations, timeout_ns = Locations(plan), plan.timing.operation_timeout_ns
    return lambda client: EarlierSession(client, topology, timeout_ns, locations.state_of(client))
