"""Cleanup after a ring change: drops keys that a node no longer owns once every owner has them.

The new owners have merged the data of enough old owners to have every write that W of them had. A
write on fewer replicas, because a client asked for a lower W or a disk was lost, may exist only
here. So this node reads the key from the owners. An owner that lacks a version, or does not answer,
gets a hint, and the copy stays until that is delivered; then all owners are read again. No progress
is persisted: the remaining work follows from the stored keys and the ring, also after a restart and
further changes.

If tombstones are purged, a leftover copy cannot be distinguished from one of a key that was deleted
long ago, and might resurrect the key. So it is then dropped at once, unless it has hints.
"""

from typing import Final

from leaderless.dynamo.hints import Handoff
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import PendingLeftover
from leaderless.dynamo.reads import digest_of
from leaderless.dynamo.settings import Purge, RingChanges
from leaderless.v1 import dynamo_pb2
from replication.protocol import Instant, NodeId
from replication.values.versions import decode

ASKED_MAX: Final = 256  # keys at a time


class Leftovers:
    """Hands off and drops the leftover copies of this node."""

    def __init__(self, node: Node, handoff: Handoff) -> None:
        self._node = node
        self._handoff = handoff
        # With eager ring changes others may still fetch them.
        self._kept = node.settings.ring_changes is RingChanges.EAGER
        self._purged = node.settings.purge is not Purge.NEVER
        self._asked = 0

    def look(self) -> None:
        """Queue the leftover copies for checking, after a start or a ring change."""
        node, keys = self._node, self._node.replica.keys()
        node.released |= {key: None for key in keys if node.name not in node.ring.owners(key)}
        node.released |= dict.fromkeys(node.stand_ins.keys())

    def ring_changed(self) -> None:
        """Queue the leftover copies; if tombstones are purged, drop those without hints at once."""
        node = self._node
        if self._purged and not self._kept:
            for key in list(node.replica.keys()):
                needed = node.name in node.ring.preference(key) or self._handoff.keeps(key)
                if not needed and node.replica.is_written(key):
                    node.forget(key, node.replica)
        self.look()

    def to_hand_over(self, key: str) -> bool:
        """Return whether ``key`` is a leftover copy that its owners may still lack."""
        if self._node.name in self._node.ring.owners(key):
            return False
        return self._handoff.keeps(key) or not (self._kept or self._purged)

    def wake_at(self) -> int | None:
        """Return when to call ``wake``: at once, or None if there is nothing to do."""
        return 0 if self._node.released and self._asked < ASKED_MAX else None

    def wake(self, now: Instant) -> None:
        """Drop the queued copies, or compare them with the owners' first."""
        node, unwritten = self._node, []
        while node.released and self._asked < ASKED_MAX:
            key, _ = node.released.popitem()
            if key in node.stand_ins and not self._handoff.keeps(key):
                # It was delivered, and only buffered hints kept it, which a crash has lost.
                node.forget(key, node.stand_ins)
            if not self._may_go(key):
                continue
            if not self._purged:
                self._ask(now, key)
            elif node.replica.is_written(key):
                node.forget(key, node.replica)
            else:
                unwritten.append(key)  # an acknowledged write goes to disk first
        node.released |= dict.fromkeys(unwritten)

    def _may_go(self, key: str) -> bool:
        node = self._node
        stays = self._kept or node.name in node.ring.owners(key) or self._handoff.keeps(key)
        return key in node.replica and not stays

    def _ask(self, now: Instant, key: str) -> None:
        node, owners = self._node, self._node.ring.owners(key)
        self._asked += 1
        item = PendingLeftover(key, node.replica.encoded(key), owners)
        deadline_ns = now.monotonic_ns + node.settings.read_timeout_ns
        number = node.pending.add(item, deadline_ns, self.answered)
        for owner in owners:
            node.outbox.question(owner, len(key)).loads.add(number=number, key=key, digest=True)

    def loaded(
        self, now: Instant, owner: NodeId, loaded: dynamo_pb2.Loaded, item: PendingLeftover
    ) -> None:
        """Handle an owner's reply: compare digests, and the full versions if those differ."""
        node = self._node
        if loaded.digest and loaded.digest != digest_of(item.encoded):
            node.outbox.question(owner, len(item.key)).loads.add(number=loaded.number, key=item.key)
            return
        theirs = decode(loaded.siblings)
        if loaded.digest or node.versioning.merge(theirs, decode(item.encoded)) is theirs:
            item.lacking.discard(owner)
        item.silent.discard(owner)
        if not item.silent:
            node.pending.remove(loaded.number)
            self.answered(now, item)

    def answered(self, now: Instant, item: PendingLeftover) -> None:
        """Drop a copy if every owner has it; give the others hints."""
        node, key = self._node, item.key
        self._asked -= 1
        if not self._may_go(key) or node.ring.owners(key) != item.owners:
            return  # the copy stays, or a new ring has restarted the check
        for owner in item.owners:
            if owner in item.lacking:
                self._handoff.bring(now, owner, key)
        if node.replica.encoded(key) != item.encoded:
            node.released[key] = None
        elif not item.lacking:
            node.forget(key, node.replica)
