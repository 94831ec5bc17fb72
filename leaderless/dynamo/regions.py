"""LOCAL_QUORUM: a majority of the key's replicas in the coordinator's region, as in Cassandra.

It needs ``per_region`` placement, which keeps N replicas in each region (NetworkTopologyStrategy).
A write is sent to the replicas of all regions, and only local acknowledgements count. A read asks
local replicas only. So quorums overlap within a region, and not between regions.
"""

from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import KeyRequestBody, QuorumRequirement, is_local_quorum
from leaderless.dynamo.ring import NO_FALLBACKS, TargetReplicas
from replication.protocol import NodeId
from replication.v1 import storage_pb2


def eligible_replicas(
    node: Node, body: KeyRequestBody, replicas: tuple[NodeId, ...]
) -> tuple[NodeId, ...]:
    """Return the ``replicas`` that may coordinate a request and count for its quorum."""
    if not is_local_quorum(body):
        return replicas
    region = next((nodes for nodes in node.settings.region_nodes if node.name in nodes), ())
    return tuple(replica for replica in replicas if replica in region)


def restrict_to_region(
    node: Node, body: KeyRequestBody, quorum: QuorumRequirement, targets: TargetReplicas
) -> tuple[QuorumRequirement, TargetReplicas]:
    """Return the quorum and the targets of a request, restricted to this region at LOCAL_QUORUM."""
    if not is_local_quorum(body):
        return quorum, targets
    local = eligible_replicas(node, body, targets.primaries)
    if isinstance(body, storage_pb2.GetRequest):
        targets = TargetReplicas(local, local, NO_FALLBACKS)
    return QuorumRequirement(quorum.replicas, quorum.primaries, eligible_replicas=local), targets
