"""Quorum reads and read repair: reply after R answers, repair from all answers (Dynamo §5).

All replicas are asked for their versions. With ``read_fanout = "digest"``, as in Cassandra, only as
many as needed are asked, and only for a digest, which is compared with this node's own copy. Those
that differ are asked again in full. A late answer then delays the reply, so one more replica may be
asked after a while (a hedged read; Cassandra: speculative retry).

A repair sends the merge of all answers, and a replica merges it into its present versions. So only
newer versions replace older ones, however late the repair arrives, and no sibling is lost.
"""

from collections import deque
from collections.abc import Callable, Mapping
from functools import reduce
from hashlib import blake2b
from typing import Final

from leaderless.dynamo.hints import Handoff
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import PendingHedge, PendingRead, PendingRepair
from leaderless.dynamo.settings import Fanout, ReadRepair, resolved_of
from leaderless.v1 import dynamo_pb2
from replication.errors import QuorumTimeout
from replication.protocol import Instant, NodeId
from replication.v1 import event_pb2, storage_pb2
from replication.values.counters_and_sets import shown
from replication.values.versions import (
    EMPTY,
    Siblings,
    Versioning,
    Versions,
    decode,
    encode,
    encode_context,
)


def merge_answers(
    answers: Mapping[NodeId, bytes], decode: Callable[[bytes], Siblings], versioning: Versioning
) -> Siblings:
    """Return the merge of all ``answers``."""
    # Usually all answers are the same bytes.
    distinct = dict.fromkeys(answers.values())
    return reduce(versioning.merge, map(decode, distinct), EMPTY)


def compare_answers(
    answers: Mapping[NodeId, bytes], decode: Callable[[bytes], Siblings], versioning: Versioning
) -> tuple[Siblings, dict[NodeId, list[storage_pb2.WriteId]]]:
    """Return the merge, and the writes that each stale replica lacks.

    A stale replica may lack no write, and only hold a version that was replaced elsewhere.
    """
    merged = merge_answers(answers, decode, versioning)
    stale = {}
    for replica, answer in answers.items():
        siblings = decode(answer)
        if not merged.same(siblings):
            stale[replica] = [
                version.write_id
                for dot, version in sorted(merged.versions.items())
                if dot not in siblings.versions
            ]
    return merged, stale


DIGEST_BYTES: Final = 8
LATENCIES_KEPT: Final = 512
LATENCIES_LEAST: Final = 32  # fewer samples are too few for a percentile


def digest_of(encoded: bytes) -> bytes:
    """Return the digest that represents ``encoded`` in a digest read."""
    return blake2b(encoded, digest_size=DIGEST_BYTES).digest()


class Reads:
    """Coordinates quorum reads and their read repair."""

    def __init__(self, node: Node, handoff: Handoff) -> None:
        self._node = node
        self._handoff = handoff
        self._repairs = 0  # sent, not yet confirmed
        self._latencies_ns: deque[int] = deque(maxlen=LATENCIES_KEPT)
        self._hedge_after_ns = node.settings.hedge_after_ns

    def begin(self, now: Instant, read: PendingRead, deadline_ns: int) -> None:
        """Ask as many replicas as ``read_fanout`` says, this node first."""
        node, settings = self._node, self._node.settings
        node.counters["reads"] += 1
        deadline_ns = min(deadline_ns, now.monotonic_ns + settings.read_timeout_ns)
        number = node.pending.add(read, deadline_ns, self.expire)
        node.start_retransmit_timer(now.monotonic_ns, number)
        by_digest = settings.read_fanout is Fanout.DIGEST
        if by_digest:
            read.asked = self._just_enough(read)
            node.counters["digest_reads"] += len(read.asked) - 1
            if self._hedge_after_ns is not None:
                hedge_ns = now.monotonic_ns + self._hedge_after_ns
                read.hedge = node.pending.add(PendingHedge(number), hedge_ns, self._hedge)
        load = dynamo_pb2.Load(number=number, key=read.key, digest=by_digest)
        for replica in read.asked:
            if replica != node.name:
                node.outbox.question(replica, len(read.key)).loads.append(load)
        self.loaded(now, node.name, number, node.encoded(read.key))

    def _just_enough(self, read: PendingRead) -> tuple[NodeId, ...]:
        chosen: list[NodeId] = [self._node.name]
        for replica in self._by_health(read):
            if read.need.met(chosen, read.targets):
                break
            chosen.append(replica)
        return tuple(chosen)

    def _by_health(self, read: PendingRead) -> list[NodeId]:
        """Return the other replicas that may be asked, dead ones last."""
        others = [replica for replica in read.targets.asked if replica != self._node.name]
        return sorted(others, key=self._node.alive, reverse=True)

    def _hedge(self, now: Instant, hedge: PendingHedge) -> None:
        """Ask one more replica, since the others are slow."""
        node = self._node
        read = node.pending.get(hedge.read)
        if not isinstance(read, PendingRead) or read.enough:
            return
        spare = [replica for replica in self._by_health(read) if replica not in read.asked]
        if spare:
            node.counters["hedged_reads"] += 1
            read.hedged = spare[0]
            read.asked = (*read.asked, spare[0])
            node.outbox.question(spare[0], len(read.key)).loads.add(number=hedge.read, key=read.key)

    # Answers.

    def digested(self, now: Instant, replica: NodeId, number: int, digest: bytes) -> None:
        """Handle a digest, which counts as a full answer if it matches this node's copy.

        That copy is the first answer. It is missing if this node no longer owns the key.
        """
        node = self._node
        read = node.pending.get(number)
        if not isinstance(read, PendingRead) or replica in read.doubted:
            return
        node.counters["read_bytes"] += len(digest)
        own = read.answers.get(node.name)
        if own is not None and digest == digest_of(own):
            self.loaded(now, replica, number, own)
        elif replica not in read.answers:
            node.counters["digest_mismatches"] += 1
            read.doubted.append(replica)
            node.outbox.question(replica, len(read.key)).loads.add(number=number, key=read.key)

    def loaded(self, now: Instant, replica: NodeId, number: int, siblings: bytes) -> None:
        """Handle a replica's versions of the key."""
        read = self._node.pending.get(number)
        if not isinstance(read, PendingRead):
            return
        if read.add(replica, siblings):
            self._complete(now, number, read)
        self._conclude(now, number, read)

    def _complete(self, now: Instant, number: int, read: PendingRead) -> None:
        """Reply, since the quorum has answered; with blocking repair, repair first.

        Then R replicas have the returned versions, and any R of N include one of them, so no later
        read returns older ones (Cassandra: monotonic quorum reads).
        """
        blocking = self._node.settings.read_repair is ReadRepair.BLOCKING
        if not blocking or read.need.replicas < 2 or len(set(read.answers.values())) < 2:
            self._reply(now, read)
            return
        self._node.counters["read_mismatches"] += 1
        self._node.counters["blocking_repairs"] += 1
        decode, versioning = self._decoder(read.key), self._node.versioning
        merged, stale = compare_answers(read.answers, decode, versioning)
        read.repaired = encode(merged)
        read.confirmed = [replica for replica in read.answers if replica not in stale]
        for replica, lacked in stale.items():
            self._send_repair(now, read, PendingRepair(read.key, replica, lacked, number), merged)
        self._reply_if_repaired(now, read)

    def _reply_if_repaired(self, now: Instant, read: PendingRead) -> None:
        if not read.replied and read.need.met(read.confirmed, read.targets):
            self._reply(now, read)

    def _conclude(self, now: Instant, number: int, read: PendingRead) -> None:
        """End a read once no more answers are expected."""
        # Waiting for a dead replica would delay the repair of the others.
        if read.replied and not any(map(self._node.alive, read.missing())):
            self._node.pending.remove(number)
            self._repair(now, read)

    def expire(self, now: Instant, read: PendingRead) -> None:
        """Time out a read: repair from the answers so far, and fail it if it has no reply yet."""
        self._repair(now, read)
        if not read.replied:
            got = len(read.answers if read.repaired is None else read.confirmed)
            self._node.fail(read.origin, QuorumTimeout(got, read.need.replicas))

    def _reply(self, now: Instant, read: PendingRead) -> None:
        node = self._node
        read.replied = True
        counted = read.answers if read.repaired is None else read.confirmed
        if read.repaired is None:
            siblings = merge_answers(read.answers, self._decoder(read.key), node.versioning)
        else:
            siblings = self._decoder(read.key)(read.repaired)
        versions, resolved = resolved_of(node.settings.resolve, shown(siblings))
        newest_ns = siblings.newest_ns() if node.settings.versions is Versions.HLC else 0
        response = storage_pb2.GetResponse(
            versions=versions,
            resolved=resolved,
            context=encode_context(read.key, siblings.seen, newest_ns),
            served=node.served(counted, read.targets),
        )
        node.answer(read.origin, response)
        if node.settings.read_fanout is Fanout.DIGEST:
            self._end_hedge(now, read)

    def _end_hedge(self, now: Instant, read: PendingRead) -> None:
        node = self._node
        if read.hedge is not None and node.pending.get(read.hedge) is not None:
            node.pending.remove(read.hedge)
        if read.hedged in read.answers:
            node.counters["hedges_won"] += 1
        percentile = node.settings.hedge_percentile
        if percentile is None:
            return
        # Without the hedge it would have taken longer, by an unknown amount.
        self._latencies_ns.append(now.monotonic_ns - read.began_ns)
        sample_count = len(self._latencies_ns)
        if sample_count >= LATENCIES_LEAST and node.counters["reads"] % LATENCIES_LEAST == 0:
            rank = min(sample_count - 1, int(sample_count * percentile / 100))
            self._hedge_after_ns = max(1, sorted(self._latencies_ns)[rank])

    # Repair.

    def _repair(self, now: Instant, read: PendingRead) -> None:
        """Send the merged versions to every stale primary that answered (Dynamo §5).

        Fallback nodes are not repaired: they keep only the writes made while a primary was down.
        """
        node = self._node
        if len(set(read.answers.values())) < 2:
            return
        if read.repaired is None:
            node.counters["read_mismatches"] += 1
        if node.settings.read_repair is ReadRepair.OFF:
            return
        merged, stale = compare_answers(read.answers, self._decoder(read.key), node.versioning)
        for replica, lacked in stale.items():
            if replica in read.targets.stand_ins:
                continue
            if not node.may_work_in_the_background() or self._repairs >= node.settings.repairs_max:
                node.counters["read_repairs_shed"] += 1
                continue
            self._send_repair(now, read, PendingRepair(read.key, replica, lacked), merged)

    def _send_repair(
        self, now: Instant, read: PendingRead, repair: PendingRepair, merged: Siblings
    ) -> None:
        node, encoded = self._node, encode(merged)
        absent = read.targets.stand_ins.get(repair.replica, "")
        if repair.replica == node.name:
            changed = (
                self._handoff.stand_in(now, absent, read.key, merged, encoded)
                if absent
                else node.merge(read.key, merged, encoded)[0]
            )
            self._repaired(now, repair, changed)
            return
        self._repairs += 1
        deadline_ns = now.monotonic_ns + node.settings.write_timeout_ns
        number = node.pending.add(repair, deadline_ns, self._unconfirmed)
        node.counters["read_repairs_sent"] += 1
        store = dynamo_pb2.Store(number=number, key=read.key, siblings=encoded, hint_for=absent)
        node.outbox.batch(repair.replica, len(encoded)).repairs.append(store)
        if repair.read is not None:
            read.repairs[repair.replica] = store

    def repaired(self, now: Instant, replica: NodeId, number: int, changed: bool) -> None:
        """Handle the acknowledgement of a repair."""
        repair = self._node.pending.get(number)
        if isinstance(repair, PendingRepair) and repair.replica == replica:
            self._node.pending.remove(number)
            self._repairs -= 1
            self._repaired(now, repair, changed)

    def _unconfirmed(self, now: Instant, repair: PendingRepair) -> None:
        """Time out a repair: the next read of the key detects whether it is still needed."""
        self._repairs -= 1

    def _repaired(self, now: Instant, repair: PendingRepair, changed: bool) -> None:
        # If nothing changed, the replica had already caught up.
        if changed:
            self._node.counters["versions_healed"] += len(repair.lacked)
            repaired = event_pb2.ReadRepaired(
                key=repair.key, replica=repair.replica, write_ids=repair.lacked
            )
            self._node.observe(repaired)
        read = None if repair.read is None else self._node.pending.get(repair.read)
        if isinstance(read, PendingRead) and repair.read is not None:
            assert read.repaired is not None, "a blocking repair has set its versions"
            read.confirmed.append(repair.replica)
            read.answers[repair.replica] = read.repaired
            self._reply_if_repaired(now, read)
            if repair.replica != self._node.name:
                self._conclude(now, repair.read, read)

    def _decoder(self, key: str) -> Callable[[bytes], Siblings]:
        """Return a ``decode`` that reuses this node's decoded versions of ``key``."""
        replica = self._node.replica
        own = replica.encoded(key)
        return lambda data: replica.siblings(key) if data == own else decode(data)
