"""State shared by the components of one node, and the outbox that collects their effects."""

from collections import Counter, OrderedDict
from collections.abc import Callable, Iterable, Iterator
from copy import deepcopy
from dataclasses import dataclass, field
from heapq import heappush
from typing import Final, Protocol

from google.protobuf.message import Message

from leaderless.dynamo.quorum import DuplicateFilter, Origin, PendingRequestTable
from leaderless.dynamo.replica import ReplicaStore
from leaderless.dynamo.response_times import ResponseTimes
from leaderless.dynamo.ring import Ring, TargetReplicas
from leaderless.dynamo.settings import DynamoSettings, Purge
from leaderless.v1 import dynamo_pb2
from replication.errors import OperationError, Overloaded, QuorumTimeout, QuorumUnreachable
from replication.node.flow_control import SendWindow
from replication.node.messages import pack_result, wrap_event
from replication.protocol import (
    Effect,
    NodeId,
    Observe,
    Persist,
    Reply,
    RequestId,
    Response,
    Send,
    StorageResponse,
    Write,
)
from replication.v1 import event_pb2, storage_pb2
from replication.values.versions import (
    Dot,
    Siblings,
    Versioning,
    VersionVector,
    encode,
    is_plain_overwrite,
    sibling_change_events,
    version_dropped_event,
    without_value,
)

# Background work stops when ``pending_max / BACKGROUND_DIVISOR`` requests are pending.
BACKGROUND_DIVISOR: Final = 4
# The least silence after which a transfer counts as interrupted.
TRANSFER_TIMEOUT_NS: Final = 500_000_000

# Counters of a node's status since it started, in the order of the report.
COUNTERS = (
    "reads",  # reads and writes coordinated here
    "writes",
    "forwarded",  # forwarded to a replica of the key
    "retransmissions",  # of requests that a peer had not answered
    "stand_ins_asked",  # fallback nodes asked instead of a dead primary
    "overloaded",  # shed, since too many requests were pending or a forwarded one waited too long
    "quorum_unreachable",
    "quorum_timeouts",
    "writes_recognised",  # retries of writes that were still stored
    "writes_incomplete",  # not acknowledged by every replica in time
    "read_mismatches",  # reads with different answers
    "read_bytes",  # received from other replicas
    "digest_reads",  # replicas asked for a digest only
    "digest_mismatches",  # those asked again in full
    "hedged_reads",  # one more replica was asked, since answers were slow
    "hedges_won",  # and its answer was used
    "blocking_repairs",  # reads that repaired before the reply
    "read_repairs_sent",
    "read_repairs",  # that changed something
    "read_repairs_shed",  # not sent, since the node was busy
    "versions_healed",  # missing at replicas until a read repair
    "siblings_created",
    "siblings_resolved",
    "versions_dropped",
    "compare_and_sets",  # successful ones coordinated here
    "ballots_lost",  # to another proposer
    "proposals_recovered",  # unfinished ones of other proposers
    "ring_epoch",  # of the current ring
    "stale_rings_refused",  # requests from an older ring epoch
    "transfer_keys",  # received with moved partitions
    "transfer_bytes",
    "false_suspicions",  # peers suspected, then heard again without a restart
    "merkle_exchanges",  # begun here and answered
    "merkle_ranges_compared",  # partitions compared in these
    "merkle_ranges_differing",
    "merkle_keys_doubted",  # different at the first comparison, mostly due to writes in flight
    "merkle_keys_settled",  # equal at the second
    "merkle_keys_differing",  # still different at the second: these are sent
    "merkle_keys_synced",  # that changed something
    "merkle_bytes_differing",  # of the different keys
    "merkle_bytes_sent",  # all bytes that anti-entropy sent
    "hints_stored",
    "hints_delivered",
    "hint_bytes",  # delivered
    "hints_expired",
    "hints_refused",
    "hint_replays_deferred",  # since the node was busy
    "tombstones_purged",
    "deletes_undone",  # versions that came back after their tombstone was purged
)

# Counters of events, by kind.
COUNTER_BY_EVENT = {
    "siblings_created": "siblings_created",
    "siblings_resolved": "siblings_resolved",
    "version_dropped": "versions_dropped",
    "read_repaired": "read_repairs",
    "hint_stored": "hints_stored",
    "hint_expired": "hints_expired",
    "hint_refused": "hints_refused",
    "tombstone_purged": "tombstones_purged",
    "delete_undone": "deletes_undone",
}


# A larger message is closed and another begun, so that large values do not make huge frames.
MESSAGE_BYTES_MAX = 512 * 1024


@dataclass(slots=True)
class _OpenMessage:
    """A message that still takes items. Protobuf creates a part again unless it is referenced."""

    message: dynamo_pb2.DynamoMessage
    batch: dynamo_pb2.Batch
    add_store: Callable[[], dynamo_pb2.Store]
    payload_bytes: int = 0


class Outbox:
    """Collects a node's outgoing messages, replies and events until ``flush`` returns them.

    A round consists of all inputs between two flushes.

    The order is: send requests, persist, send other messages, reply, observe. So no reply of this
    node precedes the disk writes of the same round. Its requests may: a store request guarantees
    nothing about the sender's own copy, and its dot is never reused even if a crash loses it, since
    every restart creates a new actor. All replicas then sync a write in parallel with the
    coordinator, which saves the latency of one sync.

    There is one message per peer and round, not one per operation: making, writing and parsing a
    message costs more than its content (6.0 against 2.4 microseconds for a store to two peers, at
    100 per round).
    """

    def __init__(self, lifetime_id: int) -> None:
        self._lifetime_id = lifetime_id
        self.epoch = 0  # of the current ring
        self._open_messages: dict[NodeId, _OpenMessage] = {}
        # The peers whose open message must wait for the disk.
        self._peers_awaiting_sync: set[NodeId] = set()
        self._peers_asked: set[NodeId] = set()  # for a heartbeat, in this round
        self._sends: list[Effect] = []
        self._replies: list[Effect] = []
        self._observations: list[Effect] = []
        self._client_ring = storage_pb2.Ring()  # a cache
        self._rings_by_request: dict[RequestId, storage_pb2.Ring] = {}

    def batch_after_sync(self, peer: NodeId, payload_bytes: int = 0) -> dynamo_pb2.Batch:
        """Like ``request_batch``, for items that may be sent only after the disk sync."""
        self._peers_awaiting_sync.add(peer)
        return self.request_batch(peer, payload_bytes)

    def request_batch(self, peer: NodeId, payload_bytes: int) -> dynamo_pb2.Batch:
        """Return the batch to ``peer`` for requests, which need not wait for the disk sync.

        The batch has room for ``payload_bytes`` more bytes.
        """
        return self._message_with_room(peer, payload_bytes).batch

    def request_store(self, peer: NodeId, store: dynamo_pb2.Store, payload_bytes: int) -> None:
        """Add a copy of ``store`` to the batch for ``peer``."""
        self._message_with_room(peer, payload_bytes).add_store().CopyFrom(store)

    def request_load(self, peer: NodeId, number: int, key: str, *, digest: bool = False) -> None:
        load = self._message_with_room(peer, len(key)).batch.loads.add()
        load.number, load.key, load.digest = number, key, digest

    def send(self, peer: NodeId, message: dynamo_pb2.DynamoMessage) -> None:
        """Send ``message`` unbatched; the caller must not modify it afterwards."""
        message.life, message.epoch = self._lifetime_id, self.epoch
        self._sends.append(Send(peer, message))

    def ensure_heartbeat(self, peer: NodeId) -> None:
        """Queue a heartbeat to ``peer``, unless a batch for that peer is already queued."""
        if peer not in self._open_messages:
            self.send_heartbeat(peer, dynamo_pb2.Heartbeat())

    def request_heartbeat(self, peer: NodeId) -> None:
        """Ask ``peer`` for a heartbeat, at most once in a round."""
        if peer not in self._peers_asked:
            self._peers_asked.add(peer)
            self.send_heartbeat(peer, dynamo_pb2.Heartbeat(wants_reply=True))

    def send_heartbeat(self, peer: NodeId, heartbeat: dynamo_pb2.Heartbeat) -> None:
        self.send(peer, dynamo_pb2.DynamoMessage(heartbeat=heartbeat))

    def update_client_ring(self, request_id: RequestId, known_version: int, ring: Ring) -> None:
        """Add the current ``ring`` to a request's response if the client's is older (§6.4)."""
        version = self.epoch + 1
        if known_version < version:
            if self._client_ring.version != version:
                self._client_ring = ring.to_message(version)
            self._rings_by_request[request_id] = self._client_ring

    def reply(self, request_id: RequestId, result: Response | OperationError) -> None:
        """Answer a client of this node."""
        ring = self._rings_by_request.pop(request_id, None)
        if ring is not None and not isinstance(result, OperationError):
            result = deepcopy(result)  # it may be part of a received message
            result.served.ring.CopyFrom(ring)
        self._replies.append(Reply(request_id, result))

    def observe(self, event: event_pb2.Event) -> None:
        self._observations.append(Observe(event))

    def flush(self, writes: list[Write]) -> list[Effect]:
        """Return the collected effects, including a ``Persist`` of ``writes``, and reset."""
        effects: list[Effect] = []
        if writes:
            for peer in list(self._open_messages):
                if peer not in self._peers_awaiting_sync:
                    effects.append(Send(peer, self._open_messages.pop(peer).message))
            effects.append(Persist([*writes]))
        # Closed messages are older than open ones.
        effects += self._sends
        effects += [Send(peer, each.message) for peer, each in self._open_messages.items()]
        effects += self._replies
        effects += self._observations
        self._open_messages, self._sends, self._replies, self._observations = {}, [], [], []
        self._peers_awaiting_sync = set()
        self._peers_asked.clear()
        return effects

    def _message_with_room(self, peer: NodeId, payload_bytes: int) -> _OpenMessage:
        current = self._open_messages.get(peer)
        if current is None or current.payload_bytes + payload_bytes > MESSAGE_BYTES_MAX:
            if current is not None:
                self._sends.append(Send(peer, current.message))
            message = dynamo_pb2.DynamoMessage()
            message.life, message.epoch = self._lifetime_id, self.epoch
            batch = message.batch
            batch.SetInParent()
            current = self._open_messages[peer] = _OpenMessage(message, batch, batch.stores.add)
        current.payload_bytes += payload_bytes
        return current


class FailureDetector(Protocol):
    """Decides which peers are alive. ``detector.SilenceDetector`` describes the methods."""

    def is_alive(self, peer: NodeId) -> bool: ...

    def set_peers(self, peers: list[NodeId], now_ns: int) -> None: ...

    def suspected_peers(self) -> list[NodeId]: ...

    def record_message(self, peer: NodeId, now_ns: int) -> bool: ...

    def detect_failures(self, now_ns: int) -> list[tuple[NodeId, int]]: ...

    def heartbeat_due(self, now_ns: int) -> bool: ...

    def wake_at(self) -> int: ...


@dataclass(slots=True)
class Node:
    """State shared by the components of one Dynamo node, from its start until it exits."""

    name: NodeId
    actor: str  # the name in dots, unique to this process lifetime
    settings: DynamoSettings
    ring: Ring
    versioning: Versioning
    replica: ReplicaStore
    fallback_store: ReplicaStore  # versions kept for primaries that missed them
    pending: PendingRequestTable
    outbox: Outbox
    lifetime_id: int  # identifies the process lifetime: a new number at each start
    request_numbers: Iterator[int]  # request numbers, never reused after a restart
    peers: list[NodeId]  # the other members, in the same order everywhere
    detector: FailureDetector = field(init=False)
    _purges_tombstones: bool = field(init=False)
    # The last known lifetime of each peer.
    peer_lifetime_ids: dict[NodeId, int] = field(default_factory=dict)
    heard_ns: dict[NodeId, int] = field(default_factory=dict)  # each peer's latest message
    stopped_peers: set[NodeId] = field(default_factory=set)  # see ``shutdown``
    closed_peers: set[NodeId] = field(default_factory=set)  # only with ``notices_closed``
    is_stopping: bool = False
    counters: Counter[str] = field(default_factory=lambda: Counter(dict.fromkeys(COUNTERS, 0)))
    is_member: bool = True
    served_cache: dict[tuple[NodeId, ...], storage_pb2.Served] = field(default_factory=dict)
    dropped_dot_counters: dict[str, int] = field(default_factory=dict)  # by key: see ``next_dot``
    new_tombstone_keys: dict[str, None] = field(default_factory=dict)  # for ``TombstoneCollector``
    cleanup_queue: dict[str, None] = field(default_factory=dict)  # for ``UnownedKeyCleanup``
    # Kept to detect resurrected keys.
    purged_vectors: dict[str, VersionVector] = field(default_factory=dict)
    purged_timestamps_ns: dict[str, int] = field(default_factory=dict)  # for last-write-wins
    receives_bulk_until_ns: int | None = None  # see ``note_bulk_data``
    timer_lag_ns: int = 0  # how late the last timer fired
    replica_times: ResponseTimes = field(default_factory=ResponseTimes)  # of stores and loads
    coordinator_times: ResponseTimes = field(default_factory=ResponseTimes)  # of forwards
    # A heap of (due_ns, number of the operation, when its requests were last sent).
    retransmit_timers: list[tuple[int, int, int]] = field(default_factory=list)
    # Recent replies to forwarded operations, for retransmitted ones. None: a read, which is redone.
    forward_replies: OrderedDict[Origin, dynamo_pb2.Forwarded | None] = field(
        default_factory=OrderedDict
    )

    def __post_init__(self) -> None:
        self.replica.primary = self.name
        self._purges_tombstones = self.settings.purge is not Purge.NEVER

    def create_window(self) -> SendWindow:
        """Return the flow control for one transfer of hints, repairs or partitions."""
        return SendWindow(
            TRANSFER_TIMEOUT_NS,
            initial_message_bytes=self.settings.initial_message_bytes,
            # A write that times out behind a transfer leaves a hint, which is more to transfer.
            round_trip_max_ns=self.settings.write_timeout_ns * 3 // 4,
        )

    def note_bulk_data(self, now_ns: int) -> None:
        """Record that many hints or partitions are arriving. Anti-entropy waits for their end."""
        self.receives_bulk_until_ns = now_ns + TRANSFER_TIMEOUT_NS

    def is_receiving_bulk_data(self, now_ns: int) -> bool:
        return self.receives_bulk_until_ns is not None and now_ns < self.receives_bulk_until_ns

    def start_retransmit_timer(self, now_ns: int, number: int) -> None:
        """Start the timer that resends the unanswered requests of pending operation ``number``."""
        if self.settings.retransmit_ns:
            heappush(self.retransmit_timers, (now_ns + self.settings.retransmit_ns, number, now_ns))

    def encoded_versions(self, key: str) -> bytes:
        """Return this node's versions of ``key``, merged from its primary and fallback stores.

        A ring change may have made a fallback node a primary. The writes that it accepted as a
        fallback were acknowledged, and are dropped only after their handoff.
        """
        if key not in self.fallback_store:
            return self.replica.encoded_versions(key)
        if key not in self.replica:
            return self.fallback_store.encoded_versions(key)
        own, fallback = self.replica.siblings(key), self.fallback_store.siblings(key)
        return encode(self.versioning.merge(own, fallback))

    def next_dot(self, key: str, context: VersionVector) -> Dot:
        """Return an unused dot for a write of ``key``.

        It is later than the dots in the primary and fallback stores, those dropped since the last
        start, and those in the context: a reader may remember a dot that this node has dropped.
        """
        actor = self.actor
        return actor, 1 + max(
            self.dropped_dot_counters.get(key, 0),
            self.replica.siblings(key).vector.tops.get(actor, 0),
            self.fallback_store.siblings(key).vector.tops.get(actor, 0),
            context.tops.get(actor, 0),
        )

    def drop_key(self, key: str, replica: ReplicaStore) -> None:
        """Delete ``key`` from ``replica``, remembering its last dot so that it is not reused."""
        top = replica.siblings(key).vector.max_counter(self.actor)
        if top:
            self.dropped_dot_counters[key] = max(top, self.dropped_dot_counters.get(key, 0))
        replica.drop(key)

    def has_spare_capacity(self) -> bool:
        """Return whether there is spare capacity for read repair, hints and anti-entropy.

        A node whose timers fire a whole heartbeat interval late is overloaded.
        """
        if self.timer_lag_ns > self.settings.heartbeat_ns:
            return False
        return len(self.pending) * BACKGROUND_DIVISOR < self.settings.pending_max

    def merge(
        self, key: str, incoming: Siblings, encoded: bytes, replica: ReplicaStore | None = None
    ) -> tuple[bool, Siblings]:
        """Merge ``incoming`` into the stored versions of ``key``, and emit events for changes.

        ``replica`` is the store to merge into, by default the primary store. Returns whether
        anything changed, and the versions stored now.
        """
        into = self.replica if replica is None else replica
        before, after = into.merge(key, incoming, encoded)
        if before is after:
            return False, after
        if self._purges_tombstones and into is self.replica:
            self._track_deletes(key, after)
        if not before.versions and into is self.replica and self.name not in self.ring.owners(key):
            # It arrived late, for instance as a read repair under an earlier ring.
            self.cleanup_queue[key] = None
        if not is_plain_overwrite(before, after):
            for event in sibling_change_events(key, before, after):
                self.record_event(event)
            warn = self.settings.siblings_warn
            if len(before.versions) <= warn < len(after.versions):
                siblings = sum(not version.update for version in after.versions.values())
                if siblings > warn:
                    self.emit_event(event_pb2.SiblingsExcessive(key=key, siblings=siblings))
        return True, after

    def merge_new_write(self, key: str, write: Siblings, encoded: bytes, dot: Dot) -> None:
        """Store a new write, and emit an event if last-write-wins discards it immediately."""
        changed, stored = self.merge(key, write, encoded)
        if changed and dot not in stored.versions:
            self.record_event(version_dropped_event(key, write.versions[dot], stored))

    def forget_purge(self, key: str) -> None:
        del self.purged_vectors[key]
        self.purged_timestamps_ns.pop(key, None)

    def _track_deletes(self, key: str, after: Siblings) -> None:
        if after.is_deleted():
            self.new_tombstone_keys[key] = None
        vector = self.purged_vectors.get(key)
        if vector is None:
            return
        # With last-write-wins, the tombstone also outranked older versions that it had not seen.
        purged_ns = self.purged_timestamps_ns.get(key, 0)
        for dot, version in after.versions.items():
            was_deleted = vector.covers(*dot) or 0 < version.timestamp_ns <= purged_ns
            if was_deleted and not version.tombstone:
                self.emit_event(event_pb2.DeleteUndone(key=key, version=without_value(version)))
                self.forget_purge(key)
                return

    def emit_event(self, payload: Message) -> None:
        self.record_event(wrap_event(payload))

    def record_event(self, event: event_pb2.Event) -> None:
        counter = COUNTER_BY_EVENT.get(event.WhichOneof("kind") or "")
        if counter is not None:
            self.counters[counter] += 1
        self.outbox.observe(event)

    def reply_with_error(self, origin: Origin, error: OperationError) -> None:
        if isinstance(error, QuorumUnreachable):
            self.counters["quorum_unreachable"] += 1
        elif type(error) is QuorumTimeout:
            self.counters["quorum_timeouts"] += 1
        elif isinstance(error, Overloaded) and error.is_load_shedding:
            self.counters["overloaded"] += 1
        self.send_reply(origin, error)

    def send_reply(self, origin: Origin, result: StorageResponse | OperationError) -> None:
        """Send an operation's result to the client, or to the node that forwarded the operation."""
        if isinstance(origin, int):
            self.outbox.reply(origin, result)
            return
        sender, number = origin
        size = 0 if isinstance(result, OperationError) else result.ByteSize()
        forwarded = dynamo_pb2.Forwarded(number=number)
        pack_result(forwarded, result)
        self.outbox.batch_after_sync(sender, size).forwarded.append(forwarded)
        is_read = isinstance(result, storage_pb2.GetResponse)
        self.forward_replies[origin] = None if is_read else forwarded
        if len(self.forward_replies) > DuplicateFilter.WINDOW_SIZE:
            self.forward_replies.popitem(last=False)

    def build_served_by_message(
        self, replicas: Iterable[NodeId], targets: TargetReplicas
    ) -> storage_pb2.Served:
        """Return the part of a response that lists the coordinator and the answering replicas.

        A node appears once for each of its vnodes. The message is cached and shared unless fallback
        nodes or several vnodes of one node took part.
        """
        key = tuple(replicas)
        is_plain = not (targets.primary_by_fallback or targets.shared_vnodes)
        served = self.served_cache.get(key) if is_plain else None
        if served is None:
            counted = [
                storage_pb2.Replica(node=vnode.host, fallback=vnode.is_fallback)
                for vnode in targets.vnodes_of(key)
            ]
            served = storage_pb2.Served(node=self.name, replicas=counted)
            if is_plain:
                self.served_cache[key] = served
        return served

    def is_alive(self, replica: NodeId) -> bool:
        """Return whether this node believes that ``replica`` is alive (always true of itself).

        A node that is not a member gets no heartbeats, and takes all others to be alive.
        """
        if replica == self.name or not self.is_member:
            return True
        if replica in self.stopped_peers or replica in self.closed_peers:
            return False
        return self.detector.is_alive(replica)
