"""Anti-entropy: replicas compare their Merkle trees and exchange what differs (Dynamo §4.7).

In every interval a node sends its next peer the root hashes of the partitions that both hold. Where
they differ, the two exchange the digests one level further down, until they reach a leaf and list
its keys. A key may differ only because a write is in flight. So its versions are sent only if it
still differs a little later and one side has not changed meanwhile (Riak also repeats its
comparison).

Each message can be answered on its own, so any may be lost or late. ``repair_queue`` throttles the
replies, and builds them in steps of bounded size. A node that lacks much data gets each key about
once:

- A large amount of data in subtrees that are empty at the peer is sent without further comparison.
- A node that receives a full message of versions declines its other peers, until that source has
  finished, stops sending or is suspected.
- A node does not compare with a peer to which it is replaying a large amount of hints.
- A node that receives many hints or partitions declines all peers.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import accumulate
from typing import Final, NamedTuple

from leaderless.dynamo.hints import HintedHandoff
from leaderless.dynamo.merkle import FIRST_LEAF, Digest, MerkleForest, child_nodes
from leaderless.dynamo.node import Node
from leaderless.dynamo.repair_queue import Part, RepairQueue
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
# A source has stopped when it is silent for this long, plus the time to send that many messages.
SOURCE_TIMEOUT_NS: Final = 500_000_000
SOURCE_TIMEOUT_MESSAGES: Final = 3


class _Subtree(NamedTuple):
    """A node of a Merkle tree that differs from the peer's."""

    partition: int
    node: int
    is_empty_at_peer: bool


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

    def __init__(
        self, node: Node, forest: MerkleForest, handoff: HintedHandoff, due_ns: int
    ) -> None:
        self._node = node
        self._forest = forest
        self._handoff = handoff
        self._queue = RepairQueue(node, self._count_sent_bytes)
        self._next_exchange_ns = due_ns
        self._next_peer_index = 0
        self._exchanges: dict[NodeId, _ExchangeStats] = {}
        self._suspect_keys: dict[NodeId, deque[_KeysToRecheck]] = {}  # no deque is empty
        self._busy_until_ns: dict[NodeId, int] = {}  # while a difference is checked
        self._unreported_bytes = 0  # received since the last ``ReplicaSynced``
        # The peer that last sent a full message of versions, and when it counts as stopped.
        self._source: NodeId | None = None
        self._source_until_ns = 0

    def on_ring_changed(self) -> None:
        """Drop the unfinished replies, whose partitions may have other owners by now."""
        self._queue.cancel_all()

    # Time.

    def wake(self, now: Instant) -> None:
        now_ns = now.monotonic_ns
        interval_ns = self._node.settings.anti_entropy_ns
        if now_ns >= self._next_exchange_ns:
            is_idle = self._queue.is_idle(now_ns) and self._current_source(now_ns) is None
            is_idle = is_idle and not self._node.is_receiving_bulk_data(now_ns)
            has_capacity = is_idle and self._node.has_spare_capacity()
            self._next_exchange_ns = now_ns + (interval_ns if has_capacity else POSTPONED_RETRY_NS)
            if has_capacity:
                self._start_exchange(now_ns)
        for peer, batches in list(self._suspect_keys.items()):
            if batches[0].due_ns <= now_ns:
                self._queue.send(now_ns, peer, self._recheck_suspect_keys(batches.popleft()))
                if not batches:
                    del self._suspect_keys[peer]
        self._queue.wake(now_ns)

    def wake_at(self) -> int:
        first_ns = self._next_exchange_ns
        send_ns = self._queue.wake_at()
        if send_ns is not None:
            first_ns = min(first_ns, send_ns)
        for batches in self._suspect_keys.values():
            first_ns = min(first_ns, batches[0].due_ns)
        return first_ns

    def _start_exchange(self, now_ns: int) -> None:
        node = self._node
        for _ in node.peers:
            peer = node.peers[self._next_peer_index % len(node.peers)]
            self._next_peer_index += 1
            shared = node.ring.shared_partitions(node.name, peer)
            busy = self._busy_until_ns.get(peer, 0) > now_ns or self._is_repairing(peer)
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
        self._queue.send(now_ns, peer, iter([dynamo_pb2.AntiEntropy(roots=roots)]))

    def _is_repairing(self, peer: NodeId) -> bool:
        """Return whether a new exchange would find what is about to be sent to ``peer`` anyway.

        Hints that are limited to a lower rate than anti-entropy are not waited for.
        """
        if peer in self._queue:
            return True
        if self._handoff.is_slower_than_anti_entropy:
            return False
        return self._handoff.bytes_to_replay(peer) > self._node.settings.bulk_bytes

    def _recheck_suspect_keys(self, suspects: _KeysToRecheck) -> Iterator[Part]:
        replica = self._node.replica
        for key, (before, theirs) in suspects.keys.items():
            mine = self._forest.digest(key)
            if mine == theirs:
                self._node.counters["merkle_keys_settled"] += 1
                continue
            doubt = dynamo_pb2.KeyDoubt(
                key=key, digest=mine, expected=theirs, unchanged=mine == before
            )
            is_large = len(replica.encoded_versions(key)) > self._node.settings.small_versions_bytes
            if is_large or self._node.settings.versions is Versions.DVV:
                copy_vector_to_message(doubt.vector, replica.siblings(key).vector)
            yield doubt

    # Messages.

    def receive(self, now: Instant, sender: NodeId, message: dynamo_pb2.AntiEntropy) -> None:
        now_ns = now.monotonic_ns
        self._unreported_bytes += message.ByteSize()
        if message.acknowledged:
            self._queue.on_acknowledged(now_ns, sender, message.acknowledged)
            return
        if message.finished:
            if self._source == sender:
                self._source = None
            return
        if message.number:
            self._queue.acknowledge(sender, message.number)
        if message.declined:
            self._abandon_exchange(sender)
            return
        self._merge_synced_keys(sender, message.syncs)
        source = self._current_source(now_ns)
        if source not in (None, sender) or self._node.is_receiving_bulk_data(now_ns):
            self._abandon_exchange(sender)
            self._queue.send(now_ns, sender, iter([dynamo_pb2.AntiEntropy(declined=True)]))
            return
        if message.full and (source == sender or any(sync.siblings for sync in message.syncs)):
            self._set_source(now_ns, sender, message.ByteSize())
        if message.HasField("roots") and self._is_repairing(sender):
            return
        if message.HasField("compared"):
            self._on_roots_compared(sender, message.compared)
        if message.keys:
            self._record_suspect_keys(now_ns, sender, message.keys)
        if message.keys or message.ranges:
            self._busy_until_ns[sender] = now_ns + 2 * CONFIRM_AFTER_NS
        wants_versions = message.doubts or any(sync.reply for sync in message.syncs)
        if message.HasField("roots") or message.ranges or wants_versions:
            self._queue.send(now_ns, sender, self._reply(sender, message))

    def _current_source(self, now_ns: int) -> NodeId | None:
        """Return the peer that is sending this node a large amount of data, if there is one."""
        if self._source is None or now_ns >= self._source_until_ns:
            return None
        return self._source if self._node.is_alive(self._source) else None

    def _set_source(self, now_ns: int, peer: NodeId, message_bytes: int) -> None:
        message_ns = message_bytes * SECOND_NS // self._node.settings.anti_entropy_bytes_per_s
        self._source = peer
        self._source_until_ns = now_ns + SOURCE_TIMEOUT_NS + SOURCE_TIMEOUT_MESSAGES * message_ns

    def _abandon_exchange(self, peer: NodeId) -> None:
        self._queue.cancel(peer)
        self._suspect_keys.pop(peer, None)

    def _reply(self, sender: NodeId, message: dynamo_pb2.AntiEntropy) -> Iterator[Part]:
        if message.HasField("roots"):
            yield from self._compare_roots(sender, message.roots)
        yield from self._compare_ranges(message.ranges)
        for doubt in message.doubts:
            if self._confirm_difference(sender, doubt):
                yield self._versions_for(doubt)
        for sync in message.syncs:
            encoded = self._node.replica.encoded_versions(sync.key)
            if sync.reply and encoded != sync.siblings:
                yield dynamo_pb2.KeySync(key=sync.key, siblings=encoded)

    def _compare_roots(self, sender: NodeId, roots: dynamo_pb2.MerkleRoots) -> Iterator[Part]:
        shared = frozenset(self._node.ring.shared_partitions(self._node.name, sender))
        compared = dynamo_pb2.MerkleCompared(exchange=roots.exchange)
        differing = []
        for partition, digest in zip(roots.partitions, roots.digests, strict=False):
            if partition not in shared:
                compared.not_held.append(partition)
            elif self._forest.tree(partition).root != digest:
                compared.differing.append(partition)
                differing.append(_Subtree(partition, 0, not digest))
        yield dynamo_pb2.AntiEntropy(compared=compared)
        yield from self._descend(differing)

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

    def _compare_ranges(self, ranges: Iterable[dynamo_pb2.MerkleRange]) -> Iterator[Part]:
        differing = []
        for parent in ranges:
            partition, theirs = parent.partition, parent.digests[:]
            first = child_nodes(parent.node).start
            for child in self._forest.tree(partition).differing_children(parent.node, theirs):
                differing.append(_Subtree(partition, child, not theirs[child - first]))
        yield from self._descend(differing)

    def _descend(self, differing: list[_Subtree]) -> Iterator[Part]:
        """Yield the next level of each subtree, or its versions if the peer lacks much data."""
        replica = self._node.replica
        sizes = (len(replica.encoded_versions(key)) for key in self._keys_lacked(differing))
        is_bulk = any(total > self._node.settings.bulk_bytes for total in accumulate(sizes))
        if is_bulk:
            # A key that is written during a long repair reaches the peer with that write.
            with self._forest.watch_changes() as changed_keys:
                for key in self._keys_lacked(differing):
                    if key not in changed_keys:
                        self._node.counters["merkle_keys_differing"] += 1
                        yield dynamo_pb2.KeySync(key=key, siblings=replica.encoded_versions(key))
        for partition, node, is_empty_at_peer in differing:
            if is_bulk and is_empty_at_peer:
                continue
            tree = self._forest.tree(partition)
            if node < FIRST_LEAF:
                children = tree.child_digests(node)
                yield dynamo_pb2.MerkleRange(partition=partition, node=node, digests=children)
            else:
                digests = tree.leaf_keys(node)
                yield dynamo_pb2.MerkleKeys(
                    partition=partition, leaf=node, keys=digests.keys(), digests=digests.values()
                )

    def _keys_lacked(self, differing: list[_Subtree]) -> Iterator[str]:
        """Yield this node's keys in the subtrees that are empty at the peer."""
        for partition, node, is_empty_at_peer in differing:
            if is_empty_at_peer:
                yield from self._forest.tree(partition).keys_below(node)

    def _record_suspect_keys(
        self, now_ns: int, sender: NodeId, leaves: Iterable[dynamo_pb2.MerkleKeys]
    ) -> None:
        due_ns = now_ns + CONFIRM_AFTER_NS
        batches = self._suspect_keys.setdefault(sender, deque([_KeysToRecheck(due_ns, {})]))
        added = 0
        for leaf in leaves:
            theirs = dict(zip(leaf.keys, leaf.digests, strict=False))
            mine = self._forest.tree(leaf.partition).leaf_keys(leaf.leaf)
            for key in theirs | mine:
                digests = mine.get(key, 0), theirs.get(key, 0)
                if digests[0] == digests[1] or key in batches[-1].keys:
                    continue
                if len(batches[-1].keys) == self._node.settings.repair_message_parts:
                    batches.append(_KeysToRecheck(due_ns, {}))
                batches[-1].keys[key] = digests
                added += 1
        self._node.counters["merkle_keys_doubted"] += added
        if sender in self._exchanges:
            self._exchanges[sender].suspect_keys += added

    def _confirm_difference(self, sender: NodeId, doubt: dynamo_pb2.KeyDoubt) -> bool:
        """Return whether a key still differs, and one side has not changed it meanwhile."""
        mine = self._forest.digest(doubt.key)
        counters = self._node.counters
        if mine == doubt.digest:
            counters["merkle_keys_settled"] += 1
            return False
        if mine != doubt.expected and not doubt.unchanged:
            return False  # the next exchange compares them again
        counters["merkle_keys_differing"] += 1
        if sender in self._exchanges:
            self._exchanges[sender].confirmed_keys += 1
        return True

    def _versions_for(self, doubt: dynamo_pb2.KeyDoubt) -> dynamo_pb2.KeySync:
        """Return this node's versions of a differing key, or only a request for the peer's."""
        key, replica = doubt.key, self._node.replica
        mine, theirs = replica.siblings(key).vector, vector_from_message(doubt.vector)
        # Only with dotted version vectors has the peer superseded all that its vector covers. In
        # the other schemes, this node may keep a version. The next exchange then finds equal
        # vectors, and sends it.
        if theirs != mine and theirs.includes(mine):
            return dynamo_pb2.KeySync(key=key, reply=True)
        if self._node.settings.versions is Versions.DVV and theirs != mine:
            wants_reply = not mine.includes(theirs)
        else:
            wants_reply = doubt.digest != 0
        encoded = replica.encoded_versions(key)
        return dynamo_pb2.KeySync(key=key, siblings=encoded, reply=wants_reply)

    def _merge_synced_keys(self, sender: NodeId, syncs: Iterable[dynamo_pb2.KeySync]) -> None:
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
        if synced.keys:
            node.counters["merkle_keys_synced"] += len(synced.keys)
            node.counters["merkle_bytes_differing"] += synced.bytes_differing
            synced.bytes_received, self._unreported_bytes = self._unreported_bytes, 0
            node.emit_event(synced)

    # Statistics.

    def _count_sent_bytes(self, peer: NodeId, size: int) -> None:
        self._node.counters["merkle_bytes_sent"] += size
        if peer in self._exchanges:
            self._exchanges[peer].bytes_sent += size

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
