"""Tombstone garbage collection. The Dynamo paper omits it; this follows its successors.

A tombstone is a version. It has to stay while any copy of the deleted value may reappear, since a
replica that has purged it would treat such a copy as new and resurrect the key (a zombie). ``purge
= "time"`` purges it after a grace period, as Cassandra does, and so creates zombies if a replica
was down for longer. ``"after_repair"`` then also asks all members, and purges it only if all
primaries have exactly this tombstone and no node holds a hint or another copy of the key (Riak asks
all primaries; Scylla ties its purge to repair).
"""

from heapq import heappop, heappush
from typing import Final

from leaderless.dynamo.hints import Handoff
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import PendingPurge
from leaderless.dynamo.reads import digest_of
from leaderless.dynamo.settings import Purge
from leaderless.v1 import dynamo_pb2
from replication.protocol import MILLISECOND_NS, Instant, NodeId
from replication.v1 import event_pb2
from replication.values.versions import Siblings

AGAIN_NS: Final = 500 * MILLISECOND_NS  # until the next attempt
ASKED_MAX: Final = 64  # keys at a time
PURGED_MAX: Final = 10_000  # purged keys remembered to detect zombies


class Tombstones:
    """Tracks the tombstones of this node and purges them when allowed."""

    def __init__(self, node: Node, handoff: Handoff) -> None:
        self._node = node
        self._handoff = handoff
        self._due: list[tuple[int, str]] = []  # a heap of (end of the grace period, key)
        self._waiting: set[str] = set()  # the keys in it
        self._asked = 0
        self._left: dict[str, None] = {}  # due keys whose first primary is another node

    def load(self, now: Instant) -> None:
        """Find the deleted keys of a store that was just loaded."""
        if self._node.settings.purge is Purge.NEVER:
            return
        for key in list(self._node.replica.keys()):
            self._note(now, key)

    def ring_changed(self, now: Instant) -> None:
        """Recheck the due keys: this node may be the first primary of more of them now."""
        left, self._left = self._left, {}
        for key in left:
            self._note(now, key)

    def wake_at(self) -> int | None:
        """Return when a grace period ends, None if nothing is deleted."""
        return self._due[0][0] if self._due else None

    def wake(self, now: Instant) -> None:
        """Purge the tombstones whose grace period has ended, or ask the members to agree."""
        node = self._node
        for key in node.deleted:
            self._note(now, key)
        node.deleted.clear()
        while self._due and self._due[0][0] <= now.monotonic_ns:
            _, key = heappop(self._due)
            self._waiting.discard(key)
            siblings = node.replica.siblings(key)
            if not siblings.is_deleted():
                continue  # It was written again.
            if self._left_ns(now, siblings):
                self._note(now, key)  # And deleted again, with a new grace period.
            elif node.settings.purge is Purge.TIME:
                self._purge(key, siblings)
            elif node.ring.preference(key)[0] == node.name:
                self._ask(now, key)
            else:
                self._left[key] = None

    def _note(self, now: Instant, key: str) -> None:
        siblings = self._node.replica.siblings(key)
        if key not in self._waiting and siblings.is_deleted():
            self._wait(now.monotonic_ns + self._left_ns(now, siblings), key)

    def _left_ns(self, now: Instant, held: Siblings) -> int:
        """Return the remaining grace period of a deleted key.

        It counts from the time of the delete itself. A copy from another replica is no younger, so
        replicas do not keep a tombstone alive for each other.
        """
        grace_ns = self._node.settings.tombstone_grace_ns
        return max(0, held.newest_ns() + grace_ns - now.wall_ns)

    def _wait(self, at_ns: int, key: str) -> None:
        self._waiting.add(key)
        heappush(self._due, (at_ns, key))

    def _purge(self, key: str, held: Siblings) -> None:
        node = self._node
        purged = event_pb2.TombstonePurged(
            key=key, write_ids=[version.write_id for version in held.distinct()]
        )
        node.observe(purged)
        node.purged[key] = held.vector
        if len(node.purged) > PURGED_MAX:
            del node.purged[next(iter(node.purged))]
        self._left.pop(key, None)
        node.forget(key, node.replica)

    # ``purge = "after_repair"``: the key's first primary collects the members' agreement.

    def _ask(self, now: Instant, key: str) -> None:
        node = self._node
        alive = all(map(node.alive, node.peers))
        if not alive or self._asked >= ASKED_MAX or not node.may_work_in_the_background():
            self._wait(now.monotonic_ns + AGAIN_NS, key)
            return
        self._asked += 1
        pending = PendingPurge(key, digest_of(node.replica.encoded(key)), set(node.peers))
        deadline_ns = now.monotonic_ns + node.settings.write_timeout_ns
        number = node.pending.add(pending, deadline_ns, self.unanswered)
        for peer in node.peers:
            node.outbox.batch(peer, len(key)).purges.add(
                number=number, key=key, digest=pending.digest
            )
        self._decide(now, number, pending)

    def asked(self, now: Instant, sender: NodeId, question: dynamo_pb2.Purge) -> None:
        """Reply whether this node agrees to purge the key, or purge it if that is decided."""
        node = self._node
        if question.decided:
            if digest_of(node.replica.encoded(question.key)) == question.digest:
                self._purge(question.key, node.replica.siblings(question.key))
            return
        agreed = self._agrees(question.key, question.digest)
        node.outbox.batch(sender).purged.add(number=question.number, agreed=agreed)

    def _agrees(self, key: str, digest: bytes) -> bool:
        node = self._node
        if self._handoff.keeps(key):
            return False
        if node.name in node.ring.preference(key):
            return digest_of(node.replica.encoded(key)) == digest
        return key not in node.replica and key not in node.stand_ins

    def answered(self, now: Instant, sender: NodeId, answer: dynamo_pb2.Purged) -> None:
        """Handle a member's reply; when all agree, all primaries purge the key."""
        pending = self._node.pending.get(answer.number)
        if not isinstance(pending, PendingPurge) or sender not in pending.waiting:
            return
        if not answer.agreed:
            self._node.pending.remove(answer.number)
            self.unanswered(now, pending)
            return
        pending.waiting.remove(sender)
        self._decide(now, answer.number, pending)

    def _decide(self, now: Instant, number: int, pending: PendingPurge) -> None:
        node = self._node
        if pending.waiting:
            return
        node.pending.remove(number)
        self._asked -= 1
        if not self._agrees(pending.key, pending.digest):
            self._note(now, pending.key)
            return
        for primary in node.ring.preference(pending.key):
            if primary != node.name:
                node.outbox.batch(primary, len(pending.key)).purges.add(
                    number=number, key=pending.key, digest=pending.digest, decided=True
                )
        self._purge(pending.key, node.replica.siblings(pending.key))

    def unanswered(self, now: Instant, pending: PendingPurge) -> None:
        """Retry later: a member did not answer, or did not agree."""
        self._asked -= 1
        if pending.key not in self._waiting:
            self._wait(now.monotonic_ns + AGAIN_NS, pending.key)
