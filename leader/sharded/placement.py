"""Which nodes hold the replicas of a range. Every node computes the same placement."""

from collections.abc import Sequence
from dataclasses import dataclass
from hashlib import blake2b

from leader.raft.membership import Configuration
from replication.protocol import NodeId
from replication.values.placement import Regions, choose_replicas


@dataclass(frozen=True, slots=True)
class Placement:
    """The rule that assigns ranges to the members of a cluster."""

    replicas: int = 0  # of each range but the first; 0: one on every node
    round_robin: Sequence[str] = ()  # the names of the ranges that take the nodes in turn
    regions: Regions = ()  # over which the replicas of a range are spread
    zones: Regions = ()  # likewise, within each region

    def of(self, name: str, members: Configuration) -> Configuration:
        """Return the nodes that should hold the range ``name``.

        The first range is on all nodes, so every node knows the cluster's members. Ranges outside
        ``round_robin`` use rendezvous hashing: when a node joins or leaves, only the ranges that it
        gains or held are moved, but a few ranges are spread unevenly.
        """
        if not name or not 0 < self.replicas < len(members.voters):
            return members
        candidates = self.preference_list(name, members.voters)
        return Configuration(choose_replicas(candidates, self.replicas, self.regions, self.zones))

    def preference_list(self, name: str, voters: Sequence[NodeId]) -> list[NodeId]:
        """Return all voters, in the order in which they are considered for the range."""
        if name in self.round_robin:
            ring, start = sorted(voters), self.round_robin.index(name) % len(voters)
            return [*ring[start:], *ring[:start]]

        def weight(node: NodeId) -> bytes:
            return blake2b(f"{node}/{name}".encode(), digest_size=8).digest()

        return sorted(voters, key=weight)
