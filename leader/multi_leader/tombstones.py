"""Garbage collection of tombstones, once no older write can arrive.

If a tombstone is purged too early, an older write can resurrect the key. So it is kept until every
leader has it, and this node has every write that those leaders had made by then. Tombstones are
processed in rounds, so the cost of a peer's report does not depend on the number of deletes.
"""

from leader.multi_leader.log import Log, Origin, Positions, includes
from leader.multi_leader.peers import Peer
from replication.protocol import NodeId
from replication.values.versions import Dot


class Deletes:
    """Tombstones awaiting garbage collection, by key and dot."""

    def __init__(self, peers: int) -> None:
        self._peers = peers
        self._next: dict[str, set[Dot]] = {}
        self._round: dict[str, set[Dot]] = {}
        self._upto: Positions = {}  # what was applied here when the round began
        self.forgotten: Positions = {}  # tombstones up to here may have been purged
        self.copied: Positions = {}  # snapshot pages may have supplied writes up to here
        # For each peer that has reached ``_upto``: its own last write at that time.
        self._had: dict[NodeId, tuple[Origin, int]] = {}

    def note(self, key: str, tombstones: set[Dot]) -> None:
        """Add a key's tombstones to the next round."""
        self._next[key] = tombstones

    def heard(self, peer: Peer) -> None:
        """Record a peer's progress report."""
        last_write = self._had.get(peer.node)
        if last_write is not None and last_write[0] != peer.origin:
            del self._had[peer.node]  # its disk is new
        if self._round and peer.node not in self._had and includes(peer.applied, self._upto):
            self._had[peer.node] = peer.origin, peer.applied.get(peer.origin, 0)

    def due(self, log: Log) -> dict[str, set[Dot]]:
        """Return the tombstones that can be purged now, and begin the next round."""
        due: dict[str, set[Dot]] = {}
        if self._round:
            if len(self._had) < self._peers or not includes(log.applied, dict(self._had.values())):
                return due
            due, self.forgotten = self._round, self._upto
            self._round = {}
        if not includes(log.applied, self.copied):
            return due  # not yet known which peers have the deletes from those pages
        self._round, self._next = self._next, {}
        self._upto, self._had = dict(log.applied), {}
        return due
