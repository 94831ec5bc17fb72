"""Failure detection, and the choice of the replica that recovers an instance.

Two replicas are *connected* if each has heard from the other within ``recovery_timeout``. Only a
replica that is connected to a quorum takes new commands or starts a recovery. A replica whose disk
is not admitted (``admission``) is connected to none.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum

from leaderless.epaxos.instances import Vector, union
from leaderless.epaxos.quorums import Quorums
from leaderless.v1 import epaxos_pb2


class DiskStatus(Enum):
    """Whether a replica's disk may vote; see ``admission``. The values are stored."""

    NEW = b"new"
    ADMITTED = b"admitted"
    EXCLUDED = b"excluded"


@dataclass(slots=True)
class Peer:
    """What a replica knows of another."""

    heard_ns: int  # its last message, or the start of this replica
    committed: Vector  # this and the next two: from its last heartbeat
    hears_me: bool = False
    has_quorum: bool = False
    first_committed: Vector | None = None  # from its first heartbeat since this replica started
    heard: bool = False  # within the timeout
    suspected: bool = False  # silent for the timeout; at the start, a peer is neither

    @property
    def connected(self) -> bool:
        return self.heard and self.hears_me


class Peers:
    """The other replicas, by their index among the members."""

    def __init__(self, me: int, quorums: Quorums, now_ns: int) -> None:
        self._me = me
        self._quorums = quorums
        self.by_index = {
            index: Peer(now_ns, (0,) * quorums.n) for index in range(quorums.n) if index != me
        }
        self.own_disk = DiskStatus.NEW
        self.connected: list[int] = []
        self.has_quorum = quorums.slow == 1

    @property
    def is_admitted(self) -> bool:
        return self.own_disk is DiskStatus.ADMITTED

    @property
    def awaits_first_contact(self) -> bool:
        """Whether a peer has been neither heard nor suspected since this replica started."""
        return any(not (peer.heard or peer.suspected) for peer in self.by_index.values())

    def answers_fetches(self, index: int) -> bool:
        """Return whether to fetch from a peer. No peer reports that it hears an excluded disk."""
        peer = self.by_index[index]
        return peer.heard and (peer.hears_me or self.own_disk is DiskStatus.EXCLUDED)

    def on_heartbeat(self, sender: int, heartbeat: epaxos_pb2.ReplicaHeartbeat) -> None:
        peer = self.by_index[sender]
        peer.hears_me, peer.has_quorum = self._me in heartbeat.hears, heartbeat.has_quorum
        peer.committed = tuple(heartbeat.committed)
        if peer.first_committed is None:
            peer.first_committed = peer.committed

    def had_more_commits(self, own: Sequence[int]) -> bool:
        """Return whether a peer's first heartbeat reported instances outside the set ``own``."""
        reports = (peer.first_committed for peer in self.by_index.values())
        return any(report and union([own, report]) != tuple(own) for report in reports)

    def update_connections(self) -> None:
        """Recompute ``connected`` and ``has_quorum`` after a peer has changed."""
        self.connected = [index for index in self._heard() if self.by_index[index].hears_me]
        self.has_quorum = 1 + len(self.connected) >= self._quorums.slow

    def _heard(self) -> list[int]:
        return [index for index, peer in self.by_index.items() if peer.heard and self.is_admitted]

    def heartbeat(
        self, disk_ids: Sequence[int], highest: Sequence[int], committed: Sequence[int]
    ) -> epaxos_pb2.ReplicaHeartbeat:
        return epaxos_pb2.ReplicaHeartbeat(
            hears=self._heard(),
            disk_ids=disk_ids,
            has_quorum=self.has_quorum,
            highest=highest,
            committed=committed,
        )

    def is_responsible_for(self, coordinator: int) -> bool:
        """Return whether this replica should finish the instances of ``coordinator``.

        That is the first replica with a quorum, counting from the coordinator itself. Replicas may
        disagree on it for a while: ballots keep that safe.
        """
        index = coordinator
        while index != self._me:
            peer = self.by_index[index]
            if peer.connected and peer.has_quorum:
                return False
            index = (index + 1) % self._quorums.n
        return self.has_quorum

    def committed_by_all(self, own: Sequence[int]) -> Vector:
        """Return the instances of the set ``own`` that every peer has reported as committed."""
        vectors = (peer.committed for peer in self.by_index.values())
        return tuple(map(min, zip(own, *vectors, strict=True)))
