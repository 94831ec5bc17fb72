"""Describes the client behaviour that can differ between the two clusters of a comparison.

Timeouts, failover to another node and read retries are the same for both clusters
(``replication.running.client.retries``), so they are not described.
"""

from collections.abc import Mapping

from replication.history import OperationKind
from replication.history.record import WRITE_RETRIES
from replication.plan.model import Route
from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload
from replication.promises import Promises
from replication.protocol import Family

READ_MODIFY_WRITE = "Read-modify-write"
TRANSACTIONS = "Multi-key operations"
TRANSFER_CLIENT = "Transfer client"
CONSISTENCY = "Requested consistency"
ITEMS_MAX = "Items that a client keeps in a set"
CONFLICT_RETRIES = "Retries of a read-modify-write after a conflict"
REFUSED_REQUESTS = "Requests refused for lack of a leader or quorum"
PLAIN_CLIENT_NODES = "Nodes that the plain client uses"

_ONE_TRANSACTION, _INTERACTIVE = "one transaction", "interactive transaction"


def client_policy(plan: Plan, family: Family, promises: Promises) -> dict[str, str]:
    """Describe how the clients of one cluster behave, as a mapping from topic to description.

    An example is "Multi-key operations": "one transaction". Topics that do not apply are omitted.
    """
    client = plan.clients[0]  # all have the same retries
    resends = family is Family.LEADER or promises.any_node_deduplicates
    policy = {}
    if family in plan.update_kinds:
        policy[READ_MODIFY_WRITE] = _update_method(plan, family)
    policy[TRANSACTIONS] = _ONE_TRANSACTION if family in plan.transacting else "separate requests"
    if documented := plan.recommended_transfers.get(family):
        policy[TRANSFER_CLIENT] = documented
    levels = {
        kind: level
        for kind in OperationKind
        if (level := plan.consistency(family, kind)) is not None
    }
    policy[CONSISTENCY] = (
        ", ".join(f"{kind} at {level}" for kind, level in levels.items()) or "default"
    )
    if plan.workload.operation_kinds != {OperationKind.GET}:
        policy[WRITE_RETRIES] = str(client.retries if resends else 0)
    if plan.conflict_retries:
        policy[CONFLICT_RETRIES] = str(plan.conflict_retries)
    if isinstance(plan.workload, GeneratedWorkload) and plan.workload.items_max:
        policy[ITEMS_MAX] = str(plan.workload.items_max)
    if family is Family.LEADERLESS or promises.has_leader:
        retried = "retried until the timeout" if resends else "retried once on each other node"
        policy[REFUSED_REQUESTS] = "not retried" if client.route is Route.PINNED else retried
    if nodes := describe_plain_client_nodes(plan, family):
        policy[PLAIN_CLIENT_NODES] = nodes
    return policy


def describe_plain_client_nodes(plan: Plan, family: Family) -> str:
    """Return a phrase for the nodes that a plain client contacts on one side.

    It is empty for other clients, and for a cluster in one data centre.
    """
    client, driver = plan.clients[0], plan.drivers.get(family)
    if plan.route(family) is not Route.PLAIN or len(client.data_centre) in (0, len(plan.nodes)):
        return ""
    if driver and driver.has_health_checks:
        return "the nodes of its own data centre, while one of them answers"
    if driver and driver.is_local:
        return "only the nodes of its own data centre"
    if family is Family.LEADERLESS and client.local_nodes:
        return "only the nodes of its own data centre, like Cassandra's Python driver"
    return "the nodes of all regions, like etcd's Go client"


def describe_transfer_client(policy: Mapping[str, str]) -> str:
    """Return a phrase for the transfer client of a cluster whose clients follow ``policy``."""
    if TRANSFER_CLIENT in policy:
        return policy[TRANSFER_CLIENT]
    method = policy.get(READ_MODIFY_WRITE)
    compares = method == OperationKind.COMPARE_AND_SET
    if policy.get(TRANSACTIONS) != _ONE_TRANSACTION:
        if compares:
            return "a separate compare-and-set for each account, without a transaction"
        return "the naive client, the only one without transactions: separate reads and writes"
    if compares:
        return "one atomic write on condition that neither account has changed since it was read"
    if method == _INTERACTIVE:
        return "the naive client: it reads and writes in one transaction, and requests no lock"
    return "the naive client: it reads both accounts, then writes both without a comparison"


def _update_method(plan: Plan, family: Family) -> str:
    if family in plan.updates_applied:
        return "server-side update"
    if family in plan.held_open:
        return _INTERACTIVE
    return plan.update_kinds[family].value
