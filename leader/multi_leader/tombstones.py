"""Garbage collection of tombstones, once no older write can arrive.

If a tombstone is purged too early, an older write can resurrect the key. So it is kept until every
leader has it, and this node has every write that those leaders had made by then. Tombstones are
processed in rounds, so the cost of a peer's report does not depend on the number of deletes.
"""

from leader.multi_leader.log import Log, Origin, Positions, vector_includes, writes_of
from leader.multi_leader.peers import Peer
from replication.protocol import NodeId
from replication.values.versions import Dot


class TombstoneCollector:
    def __init__(self, peers: int) -> None:
        self._peers = peers
        self._next_round: dict[str, set[Dot]] = {}
        self._current_round: dict[str, set[Dot]] = {}
        self._upto: Positions = {}  # what was applied here when the round began
        self.purged_up_to: Positions = {}  # tombstones up to here may have been purged
        self.snapshot_up_to: Positions = {}  # snapshot pages may have supplied writes up to here
        # For each peer that has reached ``_upto``: its origin and its own writes at that time.
        self._peer_last_writes: dict[NodeId, tuple[Origin, Positions]] = {}

    def add_tombstones(self, key: str, tombstones: set[Dot]) -> None:
        self._next_round[key] = tombstones

    def record_peer_progress(self, peer: Peer) -> None:
        """Record whether ``peer`` has received all tombstones of the current collection round."""
        last_write = self._peer_last_writes.get(peer.node)
        if last_write is not None and last_write[0] != peer.origin:
            del self._peer_last_writes[peer.node]  # it may have lost data
        if (
            self._current_round
            and peer.node not in self._peer_last_writes
            and vector_includes(peer.applied, self._upto)
        ):
            self._peer_last_writes[peer.node] = peer.origin, writes_of(peer.node, peer.applied)

    def take_purgeable(self, log: Log) -> dict[str, set[Dot]]:
        """Return the tombstones that can be purged now, and begin the next round."""
        due: dict[str, set[Dot]] = {}
        if self._current_round:
            if len(self._peer_last_writes) < self._peers:
                return due
            for _, writes in self._peer_last_writes.values():
                if not vector_includes(log.applied, writes):
                    return due
            due, self.purged_up_to = self._current_round, self._upto
            self._current_round = {}
        if not vector_includes(log.applied, self.snapshot_up_to):
            return due  # not yet known which peers have the deletes from those pages
        self._current_round, self._next_round = self._next_round, {}
        self._upto, self._peer_last_writes = dict(log.applied), {}
        return due
