"""Describes the client behaviour that can differ between the two clusters of a comparison.

Timeouts, failover to another node and read retries are the same for both clusters
(``replication.client.session``), so they are not described.
"""

from replication.history import OperationKind
from replication.plan.model import Route
from replication.plan.plan import Plan
from replication.protocol import Family

READ_MODIFY_WRITE = "Read-modify-write"
TRANSACTIONS = "Multi-key operations"
CONSISTENCY = "Requested consistency"
WRITE_RETRIES = "Retries of a write with unknown outcome"
REFUSED_REQUESTS = "Requests refused for lack of a leader or quorum"


def client_policy(plan: Plan, family: Family, *, has_leader: bool) -> dict[str, str]:
    """Describe how the clients of one cluster behave, as a mapping from topic to description.

    An example is "Multi-key operations": "one transaction". Topics that do not apply are omitted.
    """
    client = plan.clients[0]  # all have the same route and retries
    policy = {}
    if family in plan.update_kinds:
        policy[READ_MODIFY_WRITE] = _update_method(plan, family)
    policy[TRANSACTIONS] = "one transaction" if family in plan.transacting else "separate requests"
    levels = {
        kind: level
        for kind in OperationKind
        if (level := plan.consistency(family, kind)) is not None
    }
    policy[CONSISTENCY] = (
        ", ".join(f"{kind} at {level}" for kind, level in levels.items()) or "default"
    )
    if plan.workload.operation_kinds != {OperationKind.GET}:
        policy[WRITE_RETRIES] = str(client.retries if family is Family.LEADER else 0)
    if family is Family.LEADERLESS or has_leader:
        retried = family is Family.LEADER and client.route is not Route.PINNED
        policy[REFUSED_REQUESTS] = "retried until the timeout" if retried else "not retried"
    return policy


def _update_method(plan: Plan, family: Family) -> str:
    if family in plan.updates_applied:
        return "server-side update"
    if family in plan.held_open:
        return "interactive transaction"
    return plan.update_kinds[family].value
