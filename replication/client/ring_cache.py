"""Token-aware routing: a client's copy of the hash ring (Dynamo §6.4; Cassandra's drivers).

Each request names the version of the client's ring, and a node with a newer one adds it to the
response. So a client learns the ring with its first request, and a stale ring costs one forward.
"""

from collections.abc import Sequence

from replication.protocol import NodeId
from replication.v1 import storage_pb2
from replication.values.tokens import hash_position, partition_of


class RingCache:
    """The newest ring that one client has received."""

    def __init__(self, client: str) -> None:
        self.version = 0
        self._replicas: list[Sequence[NodeId]] = []  # by partition
        self._rotation = hash_position(client)

    def update(self, ring: storage_pb2.Ring) -> None:
        if ring.version > self.version:
            self.version = ring.version
            self._replicas = [partition.replicas[:] for partition in ring.partitions]

    def replicas_first(self, key: str, nodes: Sequence[NodeId]) -> Sequence[NodeId]:
        """Return ``nodes``, which begin with the home node, with the replicas of ``key`` in front.

        The home node stays first if it is a replica. Otherwise each client begins at its own place
        in the preference list, which spreads the load.
        """
        replicas = self._replicas and self._replicas[partition_of(key, len(self._replicas))]
        if not replicas:
            return nodes
        start = self._rotation % len(replicas)
        rotated = (nodes[0], *replicas[start:], *replicas[:start])
        preferred = [node for node in rotated if node in replicas and node in nodes]
        return list(dict.fromkeys((*preferred, *nodes)))
