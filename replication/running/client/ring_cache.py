"""Token-aware routing: a client's copy of the hash ring (Dynamo §6.4; Cassandra's drivers).

Each request names the version of the client's ring, and a node with a newer one adds it to the
response. So a client learns the ring with its first request, and a stale ring costs one forward.
"""

from collections.abc import Sequence

from replication.protocol import NodeId
from replication.v1 import storage_pb2
from replication.values.tokens import partition_of


class RingCache:
    """The newest ring that the clients have received."""

    def __init__(self) -> None:
        self.version = 0
        self._replicas: list[Sequence[NodeId]] = []  # by partition

    def update(self, ring: storage_pb2.Ring) -> None:
        if ring.version > self.version:
            self.version = ring.version
            self._replicas = [partition.replicas[:] for partition in ring.partitions]

    def replicas(self, key: str) -> Sequence[NodeId]:
        """Return the replicas of ``key``; none while no ring is known."""
        return self._replicas[partition_of(key, len(self._replicas))] if self._replicas else ()
