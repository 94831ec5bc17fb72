"""Tombstone garbage collection. The Dynamo paper omits it; this follows its successors.

A tombstone is a version. It has to stay while any copy of the deleted value may reappear, since a
replica that has purged it would treat such a copy as new and resurrect the key (a zombie). ``purge
= "time"`` purges it after a grace period, as Cassandra does, and so creates zombies if a replica
was down for longer. ``"after_repair"`` then also asks all members, and purges it only if all
primaries have exactly this tombstone and no node holds a hint or another copy of the key (Riak asks
all primaries; Scylla ties its purge to repair). The vote cannot see messages in flight, so the
grace period must exceed the time for which a write can be delayed or retransmitted.
"""

from heapq import heappop, heappush
from typing import Final

from leaderless.dynamo.hints import HintedHandoff
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import PendingPurgeVote
from leaderless.dynamo.reads import versions_digest
from leaderless.dynamo.settings import Purge
from leaderless.v1 import dynamo_pb2
from replication.protocol import MILLISECOND_NS, Instant, NodeId
from replication.v1 import event_pb2
from replication.values.versions import EMPTY_VECTOR, Siblings

RETRY_DELAY_NS: Final = 500 * MILLISECOND_NS  # until the next attempt
PURGED_MAX: Final = 10_000  # purged keys remembered to detect zombies


class TombstoneCollector:
    """Tracks the tombstones of this node and purges them when allowed."""

    def __init__(self, node: Node, handoff: HintedHandoff) -> None:
        self._node = node
        self._handoff = handoff
        self._due_heap: list[tuple[int, str]] = []  # a heap of (end of the grace period, key)
        self._scheduled_keys: set[str] = set()  # the keys in it
        self._votes_in_flight = 0
        self._started_wall_ns = 0
        # The keys that are due, but whose first primary is another node.
        self._keys_of_other_primaries: dict[str, None] = {}

    def load(self, now: Instant) -> None:
        self._started_wall_ns = now.wall_ns
        if self._node.settings.purge is Purge.NEVER:
            return
        for key in list(self._node.replica.keys()):
            self._schedule_if_deleted(now, key)

    def on_ring_changed(self, now: Instant) -> None:
        """Recheck the tombstones left to their key's first primary, which may now be this node."""
        left, self._keys_of_other_primaries = self._keys_of_other_primaries, {}
        for key in left:
            self._schedule_if_deleted(now, key)

    def wake_at(self) -> int | None:
        return self._due_heap[0][0] if self._due_heap else None

    def wake(self, now: Instant) -> None:
        """Purge tombstones whose grace period has ended, or start a vote on purging them.

        Only the first node of a key's preference list starts the vote.
        """
        node = self._node
        for key in node.new_tombstone_keys:
            self._schedule_if_deleted(now, key)
        node.new_tombstone_keys.clear()
        for _ in range(self._node.settings.purge_keys_per_step):
            if not self._due_heap or self._due_heap[0][0] > now.monotonic_ns:
                break
            _, key = heappop(self._due_heap)
            self._scheduled_keys.discard(key)
            siblings = node.replica.siblings(key)
            if not siblings.is_deleted():
                continue  # It was written again.
            if self._remaining_grace_ns(now, siblings):
                self._schedule_if_deleted(now, key)  # And deleted again, with a new grace period.
            elif node.settings.purge is Purge.TIME:
                self._purge_tombstone(key, siblings)
            elif node.ring.preference_list(key)[0] == node.name:
                self._start_purge_vote(now, key)
            else:
                self._keys_of_other_primaries[key] = None

    def _schedule_if_deleted(self, now: Instant, key: str) -> None:
        siblings = self._node.replica.siblings(key)
        if key not in self._scheduled_keys and siblings.is_deleted():
            self._schedule_check(now.monotonic_ns + self._remaining_grace_ns(now, siblings), key)

    def _remaining_grace_ns(self, now: Instant, siblings: Siblings) -> int:
        """Return the remaining grace period of a deleted key.

        It counts from when the coordinator stored the delete, like Cassandra's local deletion time,
        and not from its timestamp, which a client can choose. A copy from another replica is no
        younger, so replicas do not keep a tombstone alive for each other. If an earlier release has
        stored the tombstone without that time, the period counts from this node's start.
        """
        versions = siblings.versions.values()
        deleted_ns = max(version.deleted_ns or self._started_wall_ns for version in versions)
        return max(0, deleted_ns + self._node.settings.tombstone_grace_ns - now.wall_ns)

    def _schedule_check(self, at_ns: int, key: str) -> None:
        self._scheduled_keys.add(key)
        heappush(self._due_heap, (at_ns, key))

    def _purge_tombstone(self, key: str, siblings: Siblings) -> None:
        node = self._node
        write_ids = [version.write_id for version in siblings.distinct_versions()]
        node.emit_event(event_pb2.TombstonePurged(key=key, write_ids=write_ids))
        # A delete after a purge does not cover the versions that the purged one had deleted.
        earlier = node.purged_vectors.get(key, EMPTY_VECTOR)
        node.purged_vectors[key] = siblings.vector.join(earlier)
        if not node.settings.versions.keeps_siblings:
            node.purged_timestamps_ns[key] = siblings.newest_timestamp_ns()
        if len(node.purged_vectors) > PURGED_MAX:
            node.forget_purge(next(iter(node.purged_vectors)))
        self._keys_of_other_primaries.pop(key, None)
        node.drop_key(key, node.replica)

    # ``purge = "after_repair"``: the key's first primary collects the members' agreement.

    def _start_purge_vote(self, now: Instant, key: str) -> None:
        node = self._node
        alive = all(map(node.is_alive, node.peers))
        if (
            not alive
            or self._votes_in_flight >= self._node.settings.purge_votes_max
            or not node.has_spare_capacity()
        ):
            self._schedule_check(now.monotonic_ns + RETRY_DELAY_NS, key)
            return
        self._votes_in_flight += 1
        digest = versions_digest(node.replica.encoded_versions(key))
        pending = PendingPurgeVote(key, digest, set(node.peers))
        deadline_ns = now.monotonic_ns + node.settings.write_timeout_ns
        number = node.pending.add(pending, deadline_ns, self.on_vote_failed)
        for peer in node.peers:
            purges = node.outbox.batch_after_sync(peer, len(key)).purges
            purges.add(number=number, key=key, digest=digest)
        self._purge_if_all_agreed(now, number, pending)

    def on_purge_request(self, now: Instant, sender: NodeId, request: dynamo_pb2.Purge) -> None:
        """Vote on a request to purge a tombstone, or purge it if the vote has already passed."""
        node = self._node
        if request.decided:
            if versions_digest(node.replica.encoded_versions(request.key)) == request.digest:
                self._purge_tombstone(request.key, node.replica.siblings(request.key))
            return
        agreed = self._agrees_to_purge(request.key, request.digest)
        node.outbox.batch_after_sync(sender).purged.add(number=request.number, agreed=agreed)

    def _agrees_to_purge(self, key: str, digest: bytes) -> bool:
        node = self._node
        if self._handoff.has_hint(key):
            return False
        if node.name in node.ring.preference_list(key):
            return versions_digest(node.replica.encoded_versions(key)) == digest
        return key not in node.replica and key not in node.fallback_store

    def on_purge_reply(self, now: Instant, sender: NodeId, answer: dynamo_pb2.Purged) -> None:
        pending = self._node.pending.get(answer.number)
        if not isinstance(pending, PendingPurgeVote) or sender not in pending.unanswered_members:
            return
        if not answer.agreed:
            self._node.pending.remove(answer.number)
            self.on_vote_failed(now, pending)
            return
        pending.unanswered_members.remove(sender)
        self._purge_if_all_agreed(now, answer.number, pending)

    def _purge_if_all_agreed(self, now: Instant, number: int, pending: PendingPurgeVote) -> None:
        node = self._node
        if pending.unanswered_members:
            return
        node.pending.remove(number)
        self._votes_in_flight -= 1
        if not self._agrees_to_purge(pending.key, pending.digest):
            self._schedule_if_deleted(now, pending.key)
            return
        for primary in node.ring.preference_list(pending.key):
            if primary != node.name:
                purges = node.outbox.batch_after_sync(primary, len(pending.key)).purges
                purges.add(number=number, key=pending.key, digest=pending.digest, decided=True)
        self._purge_tombstone(pending.key, node.replica.siblings(pending.key))

    def on_vote_failed(self, now: Instant, pending: PendingPurgeVote) -> None:
        """Schedule another purge vote, because a member refused or did not reply."""
        self._votes_in_flight -= 1
        if pending.key not in self._scheduled_keys:
            self._schedule_check(now.monotonic_ns + RETRY_DELAY_NS, pending.key)
