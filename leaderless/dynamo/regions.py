"""LOCAL_QUORUM: a majority of the key's replicas in the coordinator's region, as in Cassandra.

It needs ``per_region`` placement, which keeps N replicas in each region (NetworkTopologyStrategy).
A write is sent to the replicas of all regions, and only local acknowledgements count. A read asks
local replicas only. So quorums overlap within a region, and not between regions.
"""

from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import Forwardable, Need, is_local
from leaderless.dynamo.ring import NOBODY, Targets
from replication.protocol import NodeId
from replication.v1 import storage_pb2


def eligible(node: Node, body: Forwardable, replicas: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
    """Return the ``replicas`` that may coordinate a request and count for its quorum."""
    if not is_local(body):
        return replicas
    region = next((nodes for nodes in node.settings.region_nodes if node.name in nodes), ())
    return tuple(replica for replica in replicas if replica in region)


def localize(node: Node, body: Forwardable, wanted: Need, targets: Targets) -> tuple[Need, Targets]:
    """Return the quorum and the targets of a request, restricted to this region at LOCAL_QUORUM."""
    if not is_local(body):
        return wanted, targets
    local = eligible(node, body, targets.primaries)
    if isinstance(body, storage_pb2.GetRequest):
        targets = Targets(local, local, NOBODY)
    return Need(wanted.replicas, wanted.primaries, among=local), targets
