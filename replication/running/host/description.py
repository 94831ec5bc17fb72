"""A node's answer to ``Describe``, from which clients choose their routing and retries."""

from hashlib import blake2b
from math import ceil

from replication.promises import Family, Promises
from replication.protocol import MILLISECOND_NS, level_name
from replication.running.host.config import NodeConfig
from replication.v1 import storage_pb2


def describe_cluster(
    config: NodeConfig, family: Family, settings: object, promises: Promises
) -> storage_pb2.DescribeResponse:
    """Return the description of the cluster that the node ``config`` belongs to."""
    session_timeout_ns: int = getattr(settings, "session_timeout_ns", 0)
    identity = config.cluster_nonce, config.backend, sorted(config.settings.items())
    return storage_pb2.DescribeResponse(
        node=config.node,
        members=[
            storage_pb2.MemberAddress(node=node, address=address)
            for node, address in config.client_addresses.items()
            if node not in config.spares
        ],
        leaderless=family is Family.LEADERLESS,
        multi_leader=family is Family.LEADER and not promises.has_leader_per_key,
        keeps_siblings=promises.keeps_siblings,
        deduplicates=promises.deduplicates,
        follower_read_levels=[
            level
            for level in storage_pb2.Consistency.values()
            if level_name(level) in promises.follower_read_levels
        ],
        session_timeout_ms=ceil(session_timeout_ns / MILLISECOND_NS),
        cluster_id=blake2b(repr(identity).encode(), digest_size=8).hexdigest(),
    )
