"""The transfer of partitions from their old owners to new ones after a ring change."""

from bisect import bisect_right
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final

from leaderless.dynamo.merkle import key_digest
from leaderless.dynamo.node import Node
from leaderless.dynamo.paxos import Acceptors
from leaderless.v1 import dynamo_pb2
from replication.node.flow_control import BACKOFF_FACTOR_MAX, QUEUE_NS, REORDER_NS_MIN, SendWindow
from replication.protocol import SECOND_NS, Instant, NodeId
from replication.values.tokens import hash_position
from replication.values.versions import decode

# This bounds what both nodes hash for one request.
KNOWN_BYTES_MAX: Final = 1024 * 1024
RESEND_INTERVAL_NS: Final = 500_000_000
UNANSWERED_MAX: Final = 3  # unanswered requests to an owner before it is skipped, if not needed
# An owner gets one more concurrent request for each such part of its round trip. Nearby, more
# requests would only wait for its CPU, ahead of the clients.
ROUND_TRIP_NS_PER_REQUEST: Final = 4_000_000
REQUESTS_PER_STEP_MAX: Final = 4  # to one owner


@dataclass(slots=True)
class _FetchProgress:
    """Progress of fetching one partition from one old owner."""

    node: NodeId
    partition: int
    number: int  # of the request for the keys after ``after_key``; retries keep it
    after_key: str = ""
    done: bool = False
    resend_ns: int = 0  # when to resend the request, once it was sent
    attempts: int = 0  # of this request
    sent_ns: int = 0  # of the first attempt
    last_sent_ns: int = 0
    is_overtaken: bool = False  # a later request has been answered, so this one is probably lost
    asked_bytes: int = 0
    position: int = 0  # in the owner's window
    charged_bytes: int = 0  # the expected size, which already counts toward the rate limit
    probe_ns: int | None = None  # when to repeat the request before it has timed out

    def pull(self) -> dynamo_pb2.Pull:
        return dynamo_pb2.Pull(partition=self.partition, after=self.after_key, number=self.number)


@dataclass(slots=True)
class _Owner:
    """The requests to one old owner."""

    window: SendWindow
    in_flight: dict[int, _FetchProgress] = field(default_factory=dict)  # by number
    requests: int = 0
    timeouts: int = 0  # rounds of requests that it has missed since its last reply
    round_trip_ns: int | None = None  # the shortest
    response_ns: int | None = None  # of the latest answered request, since its last attempt
    # How much of the requested size its recent chunks had. Small or known partitions have little.
    fill: float = 1.0

    @property
    def unanswered(self) -> int:
        return self.timeouts + bool(self.in_flight)

    def has_room(self, is_large: bool) -> bool:
        if not self.in_flight:
            return True
        if not is_large or self.timeouts or self.round_trip_ns is None:
            return False
        is_distant = len(self.in_flight) <= self.round_trip_ns // ROUND_TRIP_NS_PER_REQUEST
        return is_distant and self.window.has_room

    def expire(self, now_ns: int) -> None:
        self.window.expire(now_ns)
        waiting = {n: fetch for n, fetch in self.in_flight.items() if now_ns < fetch.resend_ns}
        if self.in_flight and not waiting:
            self.timeouts += 1
        self.in_flight = waiting

    def on_answer(self, now_ns: int, fetch: _FetchProgress, size: int) -> None:
        del self.in_flight[fetch.number]
        self.timeouts = 0
        fill = size / fetch.asked_bytes
        self.fill = (3 * self.fill + fill) / 4
        if fetch.attempts == 1:
            self.window.correct_size(fetch.position, size)
            self.window.on_acknowledged(now_ns, fetch.position)
        self.response_ns = now_ns - fetch.last_sent_ns
        round_trip_ns = now_ns - fetch.sent_ns
        self.round_trip_ns = min(round_trip_ns, self.round_trip_ns or round_trip_ns)
        # The link has a queue, which too low an estimate would lengthen until writes time out.
        if round_trip_ns - self.round_trip_ns > QUEUE_NS:
            self.fill = max(self.fill, fill)
        self._update_timers(now_ns, fetch, max(self.round_trip_ns // 4, REORDER_NS_MIN))

    def _update_timers(self, now_ns: int, answered: _FetchProgress, reorder_ns: int) -> None:
        """Resend soon what ``answered`` has overtaken (RFC 8985), and restart the other timers."""
        for fetch in self.in_flight.values():
            if fetch.is_overtaken:
                continue
            # Requests that swap places have responses that swap places in the link's whole queue.
            if fetch.last_sent_ns <= answered.sent_ns - REORDER_NS_MIN:
                fetch.is_overtaken = True
                fetch.resend_ns = now_ns + reorder_ns
            else:
                fetch.resend_ns = max(now_ns + RESEND_INTERVAL_NS, self.window.due_ns or 0)


class PartitionTransfers:
    """Moves partition data after a ring change: fetches gained partitions, serves others.

    Writes acknowledged under the previous ring are on W of its N owners. So a new owner merges the
    data of N-W+1 of them, or of as many as intersect every other quorum. Then it has every such
    write, and that many old owners have adopted the new ring and refuse requests from the old
    epoch. Meanwhile new writes go to both old and new owners (``QuorumRequirement``).

    Each key is sent about once: owners take turns on a partition, and a request has the digests of
    the keys that the new owner has already. A distant owner is asked for several partitions at a
    time, with flow control. Both start once the transfer seems to exceed ``transfer_chunk_bytes``.

    Requests and merges are idempotent, so an interrupted transfer resumes where it stopped. Each
    old owner is asked separately: a dead one does not delay the others.

    A small transfer has one request per owner in flight, so no later response reveals a loss. The
    request is repeated before its timeout, like TCP's tail loss probe (RFC 8985 §7). Otherwise each
    lost message would stop the transfer for ``RESEND_INTERVAL_NS``, even for an empty partition.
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
        self._owners: dict[NodeId, _Owner] = {}
        self._is_large = False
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
        names = dict.fromkeys(source.node for source in self._sources)
        self._owners = {name: _Owner(self._node.create_window()) for name in names}
        self._is_large = False
        self._next_request_ns = self.due_ns = now.monotonic_ns
        self.wake(now)

    def stop_fetching(self) -> None:
        self._sources, self._owners, self.due_ns = [], {}, None

    def wake(self, now: Instant) -> None:
        """Request the next chunks of partition data, and resend requests that timed out."""
        now_ns = now.monotonic_ns
        if self.due_ns is None or now_ns < self.due_ns:
            return
        for owner in self._owners.values():
            owner.expire(now_ns)
        fetches = self._open_fetches_by_owner()
        if not fetches:
            partitions = len({source.partition for source in self._sources})
            self.stop_fetching()
            self._on_finished(now, partitions, self._keys_received, self._bytes_received)
            return
        if now_ns >= self._next_request_ns:
            for name, of_owner in fetches.items():
                self._request_chunks(now_ns, self._owners[name], of_owner)
        times = []
        for owner in self._owners.values():
            for fetch in owner.in_flight.values():
                self._probe_if_due(now_ns, fetch)
                times.append(min(fetch.resend_ns, fetch.probe_ns or fetch.resend_ns))
        has_room = any(self._owners[name].has_room(self._is_large) for name in fetches)
        if has_room and now_ns < self._next_request_ns:
            times.append(self._next_request_ns)
        self.due_ns = min(times)

    def _request_chunks(self, now_ns: int, owner: _Owner, fetches: list[_FetchProgress]) -> None:
        """Continue the first of one owner's ``fetches`` that no other owner is answering."""
        if self._is_large:
            busy: set[int] = set()
            for other in self._owners.values():
                # An owner that has missed a request may be dead, so the others do not wait for it.
                if not other.timeouts:
                    busy.update(fetch.partition for fetch in other.in_flight.values())
            fetches = [fetch for fetch in fetches if fetch.partition not in busy]
            # Missing data comes first. What another owner has sent only needs to be compared.
            taken = {each.partition for each in self._sources if each.done or each.after_key}
            fetches.sort(key=lambda fetch: fetch.partition in taken and not fetch.after_key)
        for fetch in fetches[:REQUESTS_PER_STEP_MAX]:
            if owner.has_room(self._is_large):
                self._request_chunk(now_ns, owner, fetch)

    def _request_chunk(self, now_ns: int, owner: _Owner, fetch: _FetchProgress) -> None:
        pull = fetch.pull()
        if self._is_large:
            pull.bytes_max = owner.window.message_bytes
            self._add_known_digests(pull)
        fetch.attempts += 1
        fetch.last_sent_ns, fetch.is_overtaken = now_ns, False
        fetch.resend_ns = now_ns + RESEND_INTERVAL_NS
        if fetch.attempts == 1:
            fetch.sent_ns, fetch.asked_bytes = now_ns, self._chunk_bytes(pull)
            if self._is_large:
                self._add_to_window(now_ns, owner, fetch)
        elif self._is_large and owner.round_trip_ns is not None:
            factor = min(2**owner.timeouts, BACKOFF_FACTOR_MAX)
            fetch.resend_ns = now_ns + factor * RESEND_INTERVAL_NS
        fetch.probe_ns = None
        wait_ns = self._node.settings.retransmit_ns
        if wait_ns and owner.response_ns is not None and not owner.timeouts:
            fetch.probe_ns = now_ns + max(wait_ns, 2 * owner.response_ns)
        owner.in_flight[fetch.number] = fetch
        self._send_pull(fetch.node, pull)

    def _probe_if_due(self, now_ns: int, fetch: _FetchProgress) -> None:
        """Repeat an overdue request of a small transfer, with exponential backoff.

        An unanswered probe is no timeout, so it does not make the owner seem dead any sooner.
        """
        if self._is_large:
            fetch.probe_ns = None
        elif fetch.probe_ns is not None and now_ns >= fetch.probe_ns:
            fetch.probe_ns = now_ns + (now_ns - fetch.last_sent_ns)
            self._send_pull(fetch.node, fetch.pull())

    def _add_to_window(self, now_ns: int, owner: _Owner, fetch: _FetchProgress) -> None:
        expected_bytes = max(1, round(owner.fill * fetch.asked_bytes))
        fetch.position = owner.requests = owner.requests + 1
        owner.window.on_sent(now_ns, fetch.position, expected_bytes)
        fetch.resend_ns = max(fetch.resend_ns, owner.window.due_ns or 0)
        if owner.in_flight:
            fetch.charged_bytes = expected_bytes
            self._charge(now_ns, expected_bytes)

    def _charge(self, now_ns: int, size: int) -> None:
        """Delay the next request. All old owners share the rate limit, so their delays add up."""
        rate = self._node.settings.transfer_bytes_per_s
        self._next_request_ns = max(self._next_request_ns, now_ns) + size * SECOND_NS // rate

    def _chunk_bytes(self, pull: dynamo_pb2.Pull) -> int:
        settings = self._node.settings
        return min(settings.transfer_chunk_bytes, pull.bytes_max or settings.initial_message_bytes)

    def _seems_large(self) -> bool:
        """Return whether the partitions so far suggest more than ``transfer_chunk_bytes``."""
        chunk_bytes = self._node.settings.transfer_chunk_bytes
        done = sum(source.done for source in self._sources)
        partitions = len({source.partition for source in self._sources})
        expected_bytes = self._bytes_received * max(1, partitions / max(1, done))
        # A few small keys are too small a sample.
        return self._bytes_received > chunk_bytes // 16 and expected_bytes > chunk_bytes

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
            responsive[owner] = self._owners[owner].unanswered < UNANSWERED_MAX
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
        owner = self._owners.get(sender)
        if owner is None or chunk.number not in owner.in_flight:
            return  # possibly of an earlier ring, whose data is no longer complete
        source = owner.in_flight[chunk.number]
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
        owner.on_answer(now.monotonic_ns, source, size)
        self._charge(now.monotonic_ns, size - source.charged_bytes)
        source.done, source.number = chunk.done, next(self._node.request_numbers)
        source.attempts = source.charged_bytes = 0
        self._is_large = self._is_large or self._seems_large()
        if self._is_large:
            self._node.note_bulk_data(now.monotonic_ns)
        self.due_ns = now.monotonic_ns
        self.wake(now)

    def build_chunk(self, epoch: int, pull: dynamo_pb2.Pull) -> dynamo_pb2.Chunk:
        """Return the next chunk of keys of the partition that a new owner requests in ``pull``."""
        keys = self._list_keys(epoch, pull.partition)
        end = bisect_right(keys, pull.until) if pull.until else len(keys)
        known = frozenset(pull.known)
        chunk = dynamo_pb2.Chunk(number=pull.number)
        size, size_max = 0, self._chunk_bytes(pull)
        for position in range(bisect_right(keys, pull.after), end):
            if size > size_max:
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
