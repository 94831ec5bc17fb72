"""Anti-entropy: replicas compare their Merkle trees and exchange what differs (Dynamo §4.7).

In every interval a node sends its next peer the root hashes of the partitions that both hold. Where
they differ, the two exchange the digests one level further down, until they reach a leaf and list
its keys. A key may differ only because a write is in flight. So its versions are sent only if it
still differs a little later and one side has not changed meanwhile (Riak also repeats its
comparison).

The protocol is stateless: each message can be answered on its own, so any may be lost or late.
Sending is throttled in bytes per second, and messages queue here until the throttle allows them.
"""

from collections import deque
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from leaderless.dynamo.merkle import FIRST_LEAF, Digest, MerkleForest
from leaderless.dynamo.node import Node
from leaderless.v1 import dynamo_pb2
from replication.protocol import SECOND_NS, Instant, NodeId
from replication.v1 import event_pb2
from replication.values.versions import (
    Versions,
    copy_vector_to_message,
    decode,
    vector_from_message,
)

CONFIRM_AFTER_NS: Final = 200_000_000  # a write in flight has usually arrived by then
POSTPONED_RETRY_NS: Final = 50_000_000  # retry delay of an exchange that load has postponed
SUSPECT_KEYS_MAX: Final = 4096  # per peer; the next exchange finds the others
BACKLOG_MAX: Final = 4096  # messages waiting for the throttle; more are dropped
CHUNK_BYTES: Final = 64 * 1024


@dataclass(slots=True)
class _KeysToRecheck:
    """Keys that differed at the first comparison, with this node's digest and the peer's then."""

    due_ns: int
    keys: dict[str, tuple[Digest, Digest]]


@dataclass(slots=True)
class _ExchangeStats:
    number: int
    partitions: int  # number of partitions that both hold
    bytes_sent: int = 0
    is_answered: bool = False
    differing_partitions: int = 0
    suspect_keys: int = 0
    confirmed_keys: int = 0


class AntiEntropy:
    """Runs the anti-entropy exchanges of one node."""

    def __init__(self, node: Node, forest: MerkleForest, due_ns: int) -> None:
        self._node = node
        self._forest = forest
        self._next_exchange_ns = due_ns
        self._next_peer_index = 0
        self._exchanges: dict[NodeId, _ExchangeStats] = {}
        self._suspect_keys: dict[NodeId, _KeysToRecheck] = {}
        self._backlog: deque[tuple[NodeId, dynamo_pb2.AntiEntropy, int]] = deque()
        self._busy_until_ns: dict[NodeId, int] = {}  # while a difference is checked
        self._next_send_ns = 0  # when the throttle allows the next message
        self._unreported_bytes = 0  # received since the last ``ReplicaSynced``

    # Time.

    def wake(self, now: Instant) -> None:
        now_ns = now.monotonic_ns
        interval_ns = self._node.settings.anti_entropy_ns
        if now_ns >= self._next_exchange_ns:
            has_capacity = self._node.has_spare_capacity()
            self._next_exchange_ns = now_ns + (interval_ns if has_capacity else POSTPONED_RETRY_NS)
            if has_capacity:
                self._start_exchange(now_ns)
        due = [peer for peer, doubts in self._suspect_keys.items() if doubts.due_ns <= now_ns]
        for peer in due:
            self._recheck_suspect_keys(now_ns, peer, self._suspect_keys.pop(peer))
        self._drain_backlog(now_ns)

    def wake_at(self) -> int:
        first_ns = self._next_exchange_ns
        if self._backlog:
            first_ns = min(first_ns, self._next_send_ns)
        for doubts in self._suspect_keys.values():
            first_ns = min(first_ns, doubts.due_ns)
        return first_ns

    def _start_exchange(self, now_ns: int) -> None:
        node = self._node
        for _ in node.peers:
            peer = node.peers[self._next_peer_index % len(node.peers)]
            self._next_peer_index += 1
            shared = node.ring.shared_partitions(node.name, peer)
            busy = self._busy_until_ns.get(peer, 0) > now_ns
            if shared and node.is_alive(peer) and not busy:
                break
        else:
            return
        self._emit_exchange_event(peer)
        number = next(node.request_numbers)
        roots = dynamo_pb2.MerkleRoots(
            exchange=number,
            partitions=shared,
            digests=[self._forest.tree(partition).root for partition in shared],
        )
        self._exchanges[peer] = _ExchangeStats(number, len(shared))
        self._enqueue_message(peer, dynamo_pb2.AntiEntropy(roots=roots))

    def _recheck_suspect_keys(self, now_ns: int, peer: NodeId, suspects: _KeysToRecheck) -> None:
        message = dynamo_pb2.AntiEntropy()
        for key, (before, theirs) in suspects.keys.items():
            mine = self._forest.digest(key)
            if mine == theirs:
                self._node.counters["merkle_keys_settled"] += 1
            else:
                doubt = message.doubts.add(
                    key=key, digest=mine, expected=theirs, unchanged=mine == before
                )
                if self._node.settings.versions is Versions.DVV:
                    copy_vector_to_message(doubt.vector, self._node.replica.siblings(key).vector)
        if message.doubts:
            self._enqueue_message(peer, message)

    # Messages.

    def receive(self, now: Instant, sender: NodeId, message: dynamo_pb2.AntiEntropy) -> None:
        now_ns = now.monotonic_ns
        self._unreported_bytes += message.ByteSize()
        answer = _ReplyBuilder()
        if message.HasField("roots"):
            self._compare_roots(sender, message.roots, answer)
        if message.HasField("compared"):
            self._on_roots_compared(sender, message.compared)
        for subtree in message.ranges:
            self._compare_range(subtree, answer)
        if message.keys:
            self._record_suspect_keys(now_ns, sender, message.keys)
        if message.keys or message.ranges:
            self._busy_until_ns[sender] = now_ns + 2 * CONFIRM_AFTER_NS
        for doubt in message.doubts:
            self._confirm_difference(sender, doubt, answer)
        if message.syncs:
            self._merge_synced_keys(sender, message.syncs, answer)
        for reply in answer.messages:
            self._enqueue_message(sender, reply)
        self._drain_backlog(now_ns)

    def _compare_roots(
        self, sender: NodeId, roots: dynamo_pb2.MerkleRoots, answer: "_ReplyBuilder"
    ) -> None:
        shared = frozenset(self._node.ring.shared_partitions(self._node.name, sender))
        compared = dynamo_pb2.MerkleCompared(exchange=roots.exchange)
        for partition, digest in zip(roots.partitions, roots.digests, strict=False):
            tree = self._forest.tree(partition)
            if partition not in shared:
                compared.not_held.append(partition)
            elif tree.root != digest:
                compared.differing.append(partition)
                answer.add_range(partition, 0, tree.child_digests(0))
        answer.message_with_room_for(0).compared.CopyFrom(compared)

    def _on_roots_compared(self, sender: NodeId, compared: dynamo_pb2.MerkleCompared) -> None:
        exchange = self._exchanges.get(sender)
        if exchange is None or exchange.number != compared.exchange or exchange.is_answered:
            return
        exchange.is_answered = True
        exchange.differing_partitions = len(compared.differing)
        counters = self._node.counters
        counters["merkle_exchanges"] += 1
        counters["merkle_ranges_compared"] += exchange.partitions
        counters["merkle_ranges_differing"] += exchange.differing_partitions

    def _compare_range(self, subtree: dynamo_pb2.MerkleRange, answer: "_ReplyBuilder") -> None:
        tree = self._forest.tree(subtree.partition)
        for child in tree.differing_children(subtree.node, subtree.digests):
            if child < FIRST_LEAF:
                answer.add_range(subtree.partition, child, tree.child_digests(child))
            else:
                answer.add_leaf_keys(subtree.partition, child, tree.leaf_keys(child))

    def _record_suspect_keys(
        self, now_ns: int, sender: NodeId, leaves: Iterable[dynamo_pb2.MerkleKeys]
    ) -> None:
        doubts = self._suspect_keys.setdefault(
            sender, _KeysToRecheck(now_ns + CONFIRM_AFTER_NS, {})
        )
        before = len(doubts.keys)
        for leaf in leaves:
            theirs = dict(zip(leaf.keys, leaf.digests, strict=False))
            mine = self._forest.tree(leaf.partition).leaf_keys(leaf.leaf)
            for key in theirs | mine:
                digests = mine.get(key, 0), theirs.get(key, 0)
                if digests[0] != digests[1] and len(doubts.keys) < SUSPECT_KEYS_MAX:
                    doubts.keys.setdefault(key, digests)
        added = len(doubts.keys) - before
        self._node.counters["merkle_keys_doubted"] += added
        if sender in self._exchanges:
            self._exchanges[sender].suspect_keys += added

    def _confirm_difference(
        self, sender: NodeId, doubt: dynamo_pb2.KeyDoubt, answer: "_ReplyBuilder"
    ) -> None:
        mine = self._forest.digest(doubt.key)
        counters = self._node.counters
        if mine == doubt.digest:
            counters["merkle_keys_settled"] += 1
        elif mine == doubt.expected or doubt.unchanged:
            counters["merkle_keys_differing"] += 1
            if sender in self._exchanges:
                self._exchanges[sender].confirmed_keys += 1
            self._reply_with_versions(doubt, answer)
        # Otherwise both have changed, and the next exchange will compare them.

    def _reply_with_versions(self, doubt: dynamo_pb2.KeyDoubt, answer: "_ReplyBuilder") -> None:
        """Add this node's versions of a differing key to the reply, unless the peer has them."""
        siblings = self._node.replica.siblings(doubt.key)
        encoded = self._node.replica.encoded_versions(doubt.key)
        seen = vector_from_message(doubt.vector)
        # Only dotted version vectors allow that conclusion. In the other schemes a vector may cover
        # versions that no stored version supersedes.
        if self._node.settings.versions is not Versions.DVV or seen == siblings.vector:
            answer.add_key_sync(doubt.key, encoded, reply=doubt.digest != 0)
        elif seen.includes(siblings.vector):
            answer.add_key_sync(doubt.key, b"", reply=True)
        else:
            answer.add_key_sync(doubt.key, encoded, reply=not siblings.vector.includes(seen))

    def _merge_synced_keys(
        self, sender: NodeId, syncs: Iterable[dynamo_pb2.KeySync], answer: "_ReplyBuilder"
    ) -> None:
        node = self._node
        synced = event_pb2.ReplicaSynced(peer=sender)
        for sync in syncs:
            before = node.replica.siblings(sync.key)
            if sync.siblings:
                changed, after = node.merge(sync.key, decode(sync.siblings), sync.siblings)
                if changed:
                    synced.keys.append(sync.key)
                    synced.bytes_differing += len(sync.key) + len(sync.siblings)
                    new = after.versions.keys() - before.versions.keys()
                    synced.write_ids.extend(after.versions[dot].write_id for dot in sorted(new))
            encoded = node.replica.encoded_versions(sync.key)
            if sync.reply and encoded != sync.siblings:
                answer.add_key_sync(sync.key, encoded, reply=False)
        if synced.keys:
            node.counters["merkle_keys_synced"] += len(synced.keys)
            node.counters["merkle_bytes_differing"] += synced.bytes_differing
            synced.bytes_received, self._unreported_bytes = self._unreported_bytes, 0
            node.emit_event(synced)

    # Sending.

    def _enqueue_message(self, peer: NodeId, message: dynamo_pb2.AntiEntropy) -> None:
        size = message.ByteSize()
        if size and len(self._backlog) < BACKLOG_MAX:
            self._backlog.append((peer, message, size))

    def _drain_backlog(self, now_ns: int) -> None:
        rate = self._node.settings.anti_entropy_bytes_per_s
        while self._backlog and self._next_send_ns <= now_ns:
            peer, message, size = self._backlog.popleft()
            begin_ns = max(self._next_send_ns, now_ns - SECOND_NS // 10)
            self._next_send_ns = begin_ns + size * SECOND_NS // rate
            self._node.counters["merkle_bytes_sent"] += size
            if peer in self._exchanges:
                self._exchanges[peer].bytes_sent += size
            self._node.outbox.send(peer, dynamo_pb2.DynamoMessage(anti_entropy=message))

    def _emit_exchange_event(self, peer: NodeId) -> None:
        exchange = self._exchanges.pop(peer, None)
        if exchange is None or not exchange.differing_partitions:
            return
        compared = event_pb2.RangesCompared(
            peer=peer,
            ranges=exchange.partitions,
            differing=exchange.differing_partitions,
            keys_doubted=exchange.suspect_keys,
            keys_differing=exchange.confirmed_keys,
            bytes_sent=exchange.bytes_sent,
        )
        self._node.emit_event(compared)


class _ReplyBuilder:
    """Builds an anti-entropy reply, split into messages of bounded size."""

    def __init__(self) -> None:
        self.messages: list[dynamo_pb2.AntiEntropy] = []
        self._bytes = 0

    def message_with_room_for(self, size: int) -> dynamo_pb2.AntiEntropy:
        """Return the last reply message, or a new one if ``size`` more bytes would not fit."""
        if not self.messages or self._bytes + size > CHUNK_BYTES:
            self.messages.append(dynamo_pb2.AntiEntropy())
            self._bytes = 0
        self._bytes += size
        return self.messages[-1]

    def add_range(self, partition: int, node: int, digests: list[Digest]) -> None:
        part = self.message_with_room_for(8 * len(digests))
        part.ranges.add(partition=partition, node=node, digests=digests)

    def add_leaf_keys(self, partition: int, leaf: int, digests: Mapping[str, Digest]) -> None:
        part = self.message_with_room_for(sum(len(key) + 10 for key in digests))
        part.keys.add(partition=partition, leaf=leaf, keys=digests.keys(), digests=digests.values())

    def add_key_sync(self, key: str, siblings: bytes, *, reply: bool) -> None:
        """Add a key's versions. With ``reply``, the peer is asked to send its own back."""
        part = self.message_with_room_for(len(key) + len(siblings))
        part.syncs.add(key=key, siblings=siblings, reply=reply)
