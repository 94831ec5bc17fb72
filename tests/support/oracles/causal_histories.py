"""An oracle for simulated Dynamo clusters that uses causal histories instead of vectors.

The causal history of a write is the write itself and all writes that its client had read, directly
or transitively. The oracle builds these sets from the replies to clients, and checks everything
that the cores store and return against them.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import combinations

from google.protobuf.message import Message

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Purge, Quorum, ReadRepair
from leaderless.v1 import dynamo_pb2
from replication.protocol import Erase, NodeId, Persist
from replication.v1 import storage_pb2
from replication.values.versions import (
    EMPTY_SIBLINGS,
    EMPTY_VECTOR,
    Dot,
    Siblings,
    Version,
    Versions,
    VersionVector,
    decode,
    decode_context,
    make_versioning,
)
from tests.support.harness.dynamo_cluster import write_name

History = frozenset[str]
Rank = tuple[int, Dot]  # sort key of last-write-wins
NOTHING_READ: History = frozenset()


class Violation(AssertionError):
    """A guarantee was violated."""


def _lww_rank(version: Version) -> Rank:
    return version.timestamp_ns, (version.dot.actor, version.dot.counter)


@dataclass(frozen=True)
class AcknowledgedWrite:
    """A write that was acknowledged to its client."""

    at_ns: int
    write: str
    copies: int  # required by its consistency level
    primaries: int  # guaranteed primaries among them


@dataclass
class CausalOracle:
    """Raises Violation at the first violated guarantee. Keys and writes are named by strings."""

    settings: DynamoSettings
    histories: dict[tuple[str, str], History] = field(default_factory=dict)
    write_by_dot: dict[tuple[str, Dot], str] = field(default_factory=dict)  # the write of each dot
    ranks: dict[tuple[str, str], list[Rank]] = field(default_factory=lambda: defaultdict(list))
    retried: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))
    acknowledged: dict[str, list[AcknowledgedWrite]] = field(default_factory=dict)
    durable: dict[tuple[NodeId, str], Siblings] = field(default_factory=dict)
    requests: dict[int, tuple[str, Siblings]] = field(default_factory=dict)  # by number
    fallback_copies: dict[tuple[NodeId, str], Siblings] = field(default_factory=dict)
    ever_durable: dict[tuple[NodeId, str], VersionVector] = field(default_factory=dict)
    past_reads: dict[str, list[tuple[int, History]]] = field(
        default_factory=lambda: defaultdict(list)
    )
    purged: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))
    any_wiped: bool = False
    refusals: list[tuple[str, str]] = field(default_factory=list)
    max_siblings: int = 0

    def on_write_started(self, key: str, write: str, read: History) -> None:
        """Record a write whose client had read ``read``. A retry must have the same history."""
        assert self.histories.setdefault((key, write), read | {write}) == read | {write}

    def on_message_sent(self, node: NodeId, message: Message) -> None:
        """Check that a node acknowledges and returns only data that is on its disk."""
        assert isinstance(message, dynamo_pb2.DynamoMessage)
        for store in message.batch.stores:
            siblings = decode(store.siblings)
            self._register_dots(store.key, siblings)
            self.requests[store.number] = (store.key, siblings)
        for load in message.batch.loads:
            self.requests[load.number] = (load.key, EMPTY_SIBLINGS)
        for number in message.batch.stored:
            self._check_durable(node, *self.requests[number])
        for loaded in message.batch.loaded:
            key, _ = self.requests[loaded.number]
            self._check_durable(node, key, decode(loaded.siblings))

    def _check_durable(self, node: NodeId, key: str, siblings: Siblings) -> None:
        # It may have been handed over or purged in the same round.
        durable = self.ever_durable.get((node, key), EMPTY_VECTOR)
        for dot in siblings.versions:
            if not durable.covers(*dot):
                raise Violation(f"{node} exposed {dot} of {key} before it was durable")

    def on_persisted(self, node: NodeId, persist: Persist) -> None:
        """Check that a replica's vector grows and that it keeps exactly the concurrent writes."""
        for write in persist.writes:
            stored = {"kv": self.durable, "stand-in": self.fallback_copies}.get(write.space)
            if stored is None:
                continue
            if isinstance(write, Erase):
                key = write.start.decode()
                # It may have been stored and dropped between two disk writes.
                gone = stored.pop((node, key), EMPTY_SIBLINGS)
                if stored is self.durable and gone.versions:
                    self._on_purged(key, gone)
                continue
            key = write.key.decode()
            siblings = decode(write.value)
            self._register_dots(key, siblings)
            before = stored.get((node, key), EMPTY_SIBLINGS)
            if not siblings.vector.includes(before.vector):
                raise Violation(f"{node} forgot dots of {key}: {before.vector}, {siblings.vector}")
            stored[node, key] = siblings
            known = self.ever_durable.get((node, key), EMPTY_VECTOR)
            self.ever_durable[node, key] = known.join(siblings.vector)
            self.max_siblings = max(self.max_siblings, len(siblings.distinct_versions()))
            if self.settings.versions.keeps_siblings:
                self._check_siblings_are_concurrent(node, key, siblings)

    def _on_purged(self, key: str, gone: Siblings) -> None:
        """Record the purge of a deleted key, with all writes that its tombstones superseded."""
        if not gone.is_deleted():
            raise Violation(f"{key} was purged and not deleted: {gone}")
        for version in gone.versions.values():
            self.purged[key] |= self.histories[key, write_name(version)]
            if not self.settings.versions.keeps_siblings:
                self.purged[key] |= {
                    write
                    for (other, write), ranks in self.ranks.items()
                    if other == key and min(ranks) <= _lww_rank(version)
                }

    def on_disk_wiped(self, node: NodeId) -> None:
        """Record the loss of a disk. From now on, even an overlapping read may miss a write."""
        self.any_wiped = True
        for place in (self.durable, self.fallback_copies, self.ever_durable):
            for stored in [stored for stored in place if stored[0] == node]:
                del place[stored]

    def on_write_refused(self, key: str, write: str) -> None:
        """Record a definite error: this write must never take effect."""
        self.refusals.append((key, write))

    def on_write_acknowledged(
        self,
        at_ns: int,
        key: str,
        write: str,
        request: bytes,
        response: storage_pb2.PutResponse | storage_pb2.DeleteResponse,
        *,
        uses_default_quorum: bool,
    ) -> None:
        """Check that an acknowledged write's context is the request's context plus the new dot.

        ``uses_default_quorum`` is true if the write used the cluster's W, and false for level ANY.
        """
        dot = (response.dot.actor, response.dot.counter)
        if self._write_of_dot(key, dot) != write:
            raise Violation(
                f"{write} of {key} was answered with {dot} of {self._write_of_dot(key, dot)}"
            )
        before, after = decode_context(key, request), decode_context(key, response.context)
        if self.settings.versions is Versions.VERSION_VECTOR:
            seen = {self._write_of_dot(key, seen_dot) for seen_dot in dots_of(after)}
            if not after.includes(before) or not seen <= self.histories[key, write]:
                raise Violation(f"the context after {write} of {key} covers {sorted(seen)}")
        elif after != before.with_dot(*dot):
            raise Violation(f"the context after {write} of {key} is not {before} and {dot}")
        copies = self.settings.w if uses_default_quorum else 1
        primaries = copies
        if not uses_default_quorum or self.settings.quorum is Quorum.SLOPPY:
            primaries = sum(not replica.fallback for replica in response.served.replicas)
        acknowledged = AcknowledgedWrite(at_ns, write, copies, primaries)
        self.acknowledged.setdefault(key, []).append(acknowledged)

    def on_read_returned(
        self, began_ns: int, now_ns: int, key: str, response: storage_pb2.GetResponse
    ) -> History:
        """Check that a read sees all earlier acknowledged writes and that its context covers them.

        With blocking read repair and overlapping read quorums, reads must also be monotonic.
        Returns the causal history of the read.
        """
        shown = [write_name(version) for version in response.versions]
        if len(set(shown)) != len(shown):
            raise Violation(f"a read of {key} shows a write twice: {shown}")
        for version in response.versions:
            undone = write_name(version) in self.purged[key] - self.retried[key]
            if undone and not version.tombstone:
                raise Violation(f"{write_name(version)} of {key} was deleted and is back")
        seen = NOTHING_READ.union(*(self.histories[key, write] for write in shown))
        vector = decode_context(key, response.context)
        covered = {self._write_of_dot(key, dot) for dot in dots_of(vector)}
        if covered != seen:
            raise Violation(f"a read of {key} shows {sorted(seen)}, covers {sorted(covered)}")
        readers = sum(not replica.fallback for replica in response.served.replicas)
        if not self.any_wiped:
            before = [
                ack.write
                for ack in self.acknowledged.get(key, [])
                if ack.at_ns < began_ns and ack.primaries + readers > self.settings.n
            ]
            self._check_all_visible(key, before, response.versions)
            if self._reads_are_monotonic():
                earlier = [seen for at_ns, seen in self.past_reads[key] if at_ns < began_ns]
                before = sorted(set().union(*earlier))
                self._check_all_visible(key, before, response.versions, "was shown before")
                self.past_reads[key].append((now_ns, frozenset(shown)))
        return seen

    def _reads_are_monotonic(self) -> bool:
        settings = self.settings
        blocking = settings.read_repair is ReadRepair.BLOCKING
        return blocking and 2 * settings.r > settings.n and settings.quorum is Quorum.STRICT

    def check_refused_writes(self) -> None:
        """Check that no refused write was ever assigned a visible dot."""
        for key, write in self.refusals:
            if self.ranks.get((key, write)):
                raise Violation(f"{write} of {key} was refused, but took effect")

    def check_converged(self, key: str, replicas: Iterable[NodeId]) -> None:
        """Check that all replicas store the same versions."""
        for one, other in combinations(replicas, 2):
            stored, theirs = self._durable_siblings(one, key), self._durable_siblings(other, key)
            if not stored.is_equivalent(theirs):
                raise Violation(f"{one} and {other} differ in {key}: {stored}, {theirs}")

    def has_converged(self, key: str, replicas: Iterable[NodeId]) -> bool:
        """Return whether all replicas store the same versions."""
        first, *others = (self._durable_siblings(node, key) for node in replicas)
        return all(first.is_equivalent(other) for other in others)

    def _durable_siblings(self, node: NodeId, key: str) -> Siblings:
        stored = self.durable.get((node, key), EMPTY_SIBLINGS)
        # A replica may not have received the purge message yet.
        forgotten = self.settings.purge is not Purge.NEVER and stored.is_deleted()
        return EMPTY_SIBLINGS if forgotten else stored

    def check_no_lost_writes(self, key: str, replicas: Iterable[NodeId]) -> None:
        """Check that the merge of all disks has every acknowledged write or a successor.

        Up to W - 1 disks may have been wiped. In that case a write with fewer than W copies (level
        ANY or ONE) may be lost.
        """
        merged = EMPTY_SIBLINGS
        rules = make_versioning(self.settings.versions)
        stored = [self.durable.get((node, key), EMPTY_SIBLINGS) for node in replicas]
        stored += [siblings for (_, name), siblings in self.fallback_copies.items() if name == key]
        for siblings in stored:
            merged = rules.merge(merged, siblings)
        least = self.settings.w if self.any_wiped else 1
        writes = [ack.write for ack in self.acknowledged.get(key, []) if ack.copies >= least]
        self._check_all_visible(key, writes, merged.versions.values())

    def _check_all_visible(
        self,
        key: str,
        writes: list[str],
        versions: Iterable[Version],
        why: str = "was acknowledged",
    ) -> None:
        versions = list(versions)
        shown = [write_name(version) for version in versions]
        seen = NOTHING_READ.union(*(self.histories[key, write] for write in shown))
        highest = max(map(_lww_rank, versions), default=(0, ("", 0)))
        for write in [write for write in writes if write not in self.purged[key]]:
            if not self.settings.versions.keeps_siblings:
                # A retried write may have two timestamps; at least the smaller one is guaranteed.
                if highest < min(self.ranks[key, write]):
                    raise Violation(f"{write} of {key} {why}, an older {shown} is shown")
            elif write not in seen:
                raise Violation(f"{write} of {key} {why}, only {shown} is shown")

    def _register_dots(self, key: str, siblings: Siblings) -> None:
        for dot, version in siblings.versions.items():
            write = write_name(version)
            owner = self.write_by_dot.get((key, dot))
            if owner is None:
                self.write_by_dot[key, dot] = write
                self.ranks[key, write].append(_lww_rank(version))
                if len(self.ranks[key, write]) > 1:
                    self.retried[key].add(write)
                if self.settings.versions is Versions.HLC:
                    self._check_wins_over_read_versions(key, write, _lww_rank(version))
            elif owner != write:
                raise Violation(f"the dot {dot} of {key} names {owner} and {write}")

    def _check_wins_over_read_versions(self, key: str, write: str, rank: Rank) -> None:
        for read in self.histories[key, write] - {write}:
            if self.ranks[key, read] and rank < min(self.ranks[key, read]):
                raise Violation(f"{write} of {key} had read {read}, which wins over it")

    def _write_of_dot(self, key: str, dot: Dot) -> str:
        if (key, dot) not in self.write_by_dot:
            raise Violation(f"no client has written the dot {dot} of {key}")
        return self.write_by_dot[key, dot]

    def _check_siblings_are_concurrent(self, node: NodeId, key: str, siblings: Siblings) -> None:
        known = {self._write_of_dot(key, dot) for dot in dots_of(siblings.vector)}
        read = NOTHING_READ.union(*(self.histories[key, write] - {write} for write in known))
        # A write with two dots may be read under one and stay under the other.
        expected = known - read - self.retried[key]
        stored = {write_name(version) for version in siblings.versions.values()} - self.retried[key]
        # Plain version vectors keep some that were read.
        plain = self.settings.versions is Versions.VERSION_VECTOR
        if stored != expected and not (plain and stored > expected):
            raise Violation(f"{node} holds {sorted(stored)} of {key}, not {sorted(expected)}")


def dots_of(vector: VersionVector) -> Iterator[Dot]:
    """Yield every dot, by actor and counter; there may be many."""
    for actor, top in sorted(vector.tops.items()):
        for counter in range(1, top + 1):
            if vector.covers(actor, counter):
                yield actor, counter


def vector_of_dots(dots: Iterable[Dot]) -> VersionVector:
    """Return the vector of exactly these dots."""
    vector = VersionVector({})
    for actor, counter in dots:
        vector = vector.with_dot(actor, counter)
    return vector
