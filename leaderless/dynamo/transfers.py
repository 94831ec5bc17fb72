"""The transfer of partitions from their old owners to new ones after a ring change."""

from bisect import bisect_right
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from leaderless.dynamo.merkle import key_digest
from leaderless.dynamo.node import Node
from leaderless.dynamo.paxos import Acceptors
from leaderless.v1 import dynamo_pb2
from replication.protocol import SECOND_NS, Instant, NodeId
from replication.values.tokens import hash_position
from replication.values.versions import decode

# This bounds what both nodes hash for one request.
KNOWN_BYTES_MAX: Final = 1024 * 1024
RESEND_INTERVAL_NS: Final = 500_000_000
UNANSWERED_MAX: Final = 3  # unanswered requests to an owner before it is skipped, if not needed


@dataclass(slots=True)
class _FetchProgress:
    """Progress of fetching one partition from one old owner."""

    node: NodeId
    partition: int
    number: int  # of the request for the keys after ``after_key``; retries keep it
    after_key: str = ""
    done: bool = False
    resend_ns: int = 0  # when to resend the request, once it was sent


class PartitionTransfers:
    """Moves partition data after a ring change: fetches gained partitions, serves others.

    Writes acknowledged under the previous ring are on W of its N owners. So a new owner merges the
    data of N-W+1 of them, or of as many as intersect every other quorum. Then it has every such
    write, and that many old owners have adopted the new ring and refuse requests from the old
    epoch. Meanwhile new writes go to both old and new owners (``QuorumRequirement``).

    Each key is sent about once: owners take turns on a partition, and a request has the digests of
    the keys that the new owner has already. This starts after the first ``transfer_chunk_bytes``,
    since a smaller transfer is limited by round trips, not by bytes.

    Requests and merges are idempotent, so an interrupted transfer resumes where it stopped. Each
    old owner is asked separately: a dead one does not delay the others.
    """

    def __init__(
        self,
        node: Node,
        acceptors: Acceptors,
        send_pull: Callable[[NodeId, dynamo_pb2.Pull], None],
        on_finished: Callable[[Instant, int, int, int], None],
    ) -> None:
        self._node = node
        self._acceptors = acceptors
        self._send_pull = send_pull
        self._on_finished = on_finished  # (now, partitions, keys, bytes)
        self._sources: list[_FetchProgress] = []
        self._required_sources = 0
        self._replaced: set[NodeId] = set()
        self._in_flight: dict[NodeId, _FetchProgress] = {}  # requests in flight, one per old owner
        self._unanswered_counts: Counter[NodeId] = Counter()  # requests since the last reply
        self._next_request_ns = 0  # when the throttle allows the next request
        self.due_ns: int | None = None
        self._keys_received = self._bytes_received = 0
        # The sorted keys of the partitions that were requested in ``_listed_epoch``.
        self._listed_keys: dict[int, list[str]] = {}
        self._listed_epoch = -1

    def start_fetching(
        self,
        now: Instant,
        old_owners: dict[int, tuple[NodeId, ...]],
        required: int,
        replaced: Iterable[NodeId],
    ) -> None:
        """Start fetching each partition in ``old_owners`` from at least ``required`` owners.

        A ``replaced`` node that seems dead is assumed to be gone permanently, and then all the
        other old owners suffice.
        """
        self._sources = [
            _FetchProgress(owner, partition, next(self._node.request_numbers))
            for partition, owners in sorted(old_owners.items())
            for owner in owners
            if owner != self._node.name
        ]
        self._required_sources, self._replaced = required, {*replaced}
        self._keys_received = self._bytes_received = 0
        self._in_flight, self._unanswered_counts = {}, Counter()
        self._next_request_ns = self.due_ns = now.monotonic_ns
        self.wake(now)

    def stop_fetching(self) -> None:
        self._sources, self._in_flight, self.due_ns = [], {}, None

    def wake(self, now: Instant) -> None:
        """Request the next chunks of partition data, and resend requests that timed out."""
        now_ns = now.monotonic_ns
        if self.due_ns is None or now_ns < self.due_ns:
            return
        self._in_flight = {
            owner: source for owner, source in self._in_flight.items() if now_ns < source.resend_ns
        }
        fetches = self._open_fetches_by_owner()
        if not fetches:
            partitions = len({source.partition for source in self._sources})
            self.stop_fetching()
            self._on_finished(now, partitions, self._keys_received, self._bytes_received)
            return
        idle = [owner for owner in fetches if owner not in self._in_flight]
        if now_ns >= self._next_request_ns:
            for owner in idle:
                self._request_chunk(now_ns, fetches[owner])
        times = [source.resend_ns for source in self._in_flight.values()]
        if idle and now_ns < self._next_request_ns:
            times.append(self._next_request_ns)
        self.due_ns = min(times)

    def _request_chunk(self, now_ns: int, fetches: list[_FetchProgress]) -> None:
        """Continue the first of one owner's ``fetches`` that no other owner is answering."""
        avoids_duplicates = self._bytes_received > self._node.settings.transfer_chunk_bytes
        busy = set()
        for owner, other in self._in_flight.items():
            # An owner that has missed a request may be dead, so the others do not wait for it.
            if avoids_duplicates and self._unanswered_counts[owner] == 1:
                busy.add(other.partition)
        source = next((fetch for fetch in fetches if fetch.partition not in busy), None)
        if source is None:
            return
        self._in_flight[source.node] = source
        source.resend_ns = now_ns + RESEND_INTERVAL_NS
        self._unanswered_counts[source.node] += 1
        pull = dynamo_pb2.Pull(
            partition=source.partition, after=source.after_key, number=source.number
        )
        if avoids_duplicates:
            self._add_known_digests(pull)
        self._send_pull(source.node, pull)

    def _add_known_digests(self, pull: dynamo_pb2.Pull) -> None:
        replica, after, size = self._node.replica, pull.after, 0
        keys = sorted(key for key in replica.index.keys(pull.partition) if key > after)
        for count, key in enumerate(keys, 1):
            encoded = replica.encoded_versions(key)
            pull.known.append(key_digest(hash_position(key), encoded))
            size += len(encoded)
            if count == self._node.settings.transfer_known_keys_max or size >= KNOWN_BYTES_MAX:
                pull.until = key
                return

    def _open_fetches_by_owner(self) -> dict[NodeId, list[_FetchProgress]]:
        """Return each old owner's unfinished fetches, begun ones first; none if all are complete.

        All owners are asked, even more than required. But those that seem dead or do not answer are
        asked only if they are needed.
        """
        alive, responsive = {}, {}
        for owner in dict.fromkeys(source.node for source in self._sources):
            alive[owner] = self._node.is_alive(owner)
            responsive[owner] = self._unanswered_counts[owner] < UNANSWERED_MAX
        lost = {node for node in self._replaced if not (alive.get(node) or responsive.get(node))}
        complete: Counter[int] = Counter()
        possible: Counter[int] = Counter()
        for source in self._sources:
            complete[source.partition] += source.done
            possible[source.partition] += source.done or source.node not in lost
        fetches: dict[NodeId, list[_FetchProgress]] = {}
        for source in self._sources:
            required = min(self._required_sources, possible[source.partition])
            needed = complete[source.partition] < required
            if source.done or not (needed or (alive[source.node] and responsive[source.node])):
                continue
            of_owner = fetches.setdefault(source.node, [])
            of_owner.insert(0 if source.after_key else len(of_owner), source)
        return fetches

    def on_chunk(self, now: Instant, sender: NodeId, chunk: dynamo_pb2.Chunk) -> None:
        """Store a received chunk of partition data, and request more within the rate limit."""
        source = self._in_flight.get(sender)
        if source is None or chunk.number != source.number:
            return  # possibly of an earlier ring, whose data is no longer complete
        for moved in chunk.keys:
            if moved.siblings:
                self._node.merge(moved.key, decode(moved.siblings), moved.siblings)
            if moved.HasField("record"):
                self._acceptors.merge_record(moved.key, moved.record)
        size = chunk.ByteSize()
        self._keys_received += len(chunk.keys)
        self._bytes_received += size
        self._node.counters["transfer_bytes"] += size
        if chunk.last or chunk.keys:
            source.after_key = chunk.last or chunk.keys[-1].key
        source.done, source.number = chunk.done, next(self._node.request_numbers)
        del self._in_flight[sender]
        self._unanswered_counts[sender] = 0
        rate = self._node.settings.transfer_bytes_per_s
        # All old owners share the limit: the delays of chunks that arrive together add up.
        begin_ns = max(self._next_request_ns, now.monotonic_ns)
        self._next_request_ns = begin_ns + size * SECOND_NS // rate
        self.due_ns = now.monotonic_ns
        self.wake(now)

    def build_chunk(self, epoch: int, pull: dynamo_pb2.Pull) -> dynamo_pb2.Chunk:
        """Return the next chunk of keys of the partition that a new owner requests in ``pull``."""
        keys = self._list_keys(epoch, pull.partition)
        end = bisect_right(keys, pull.until) if pull.until else len(keys)
        known = frozenset(pull.known)
        chunk = dynamo_pb2.Chunk(number=pull.number)
        size = 0
        for position in range(bisect_right(keys, pull.after), end):
            if size > self._node.settings.transfer_chunk_bytes:
                return chunk
            key = keys[position]
            encoded = self._node.replica.encoded_versions(key)
            record = self._acceptors.get_record(key)
            if known and key_digest(hash_position(key), encoded) in known:
                if record is None:
                    continue
                encoded = b""
            size += chunk.keys.add(key=key, siblings=encoded, record=record).ByteSize()
        if end < len(keys):
            chunk.last = pull.until
        else:
            chunk.done = True
        return chunk

    def _list_keys(self, epoch: int, partition: int) -> list[str]:
        """Return the sorted keys of ``partition``.

        They are listed once per epoch, since the new owner gets later writes anyway.
        """
        replica = self._node.replica
        partitions: Iterable[int] = [partition]
        if epoch != self._listed_epoch:
            self._listed_epoch, self._listed_keys = epoch, {}
            if len(replica) <= self._node.settings.transfer_listed_keys_max:
                partitions = range(self._node.settings.partitions)
        for each in partitions:
            if each not in self._listed_keys:
                keys = {*replica.index.keys(each), *self._acceptors.index.keys(each)}
                self._listed_keys[each] = sorted(keys)
        return self._listed_keys[partition]
