"""State shared by the components of one node, and the outbox that collects their effects."""

from collections import Counter, OrderedDict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from heapq import heappush
from typing import TYPE_CHECKING, Final

from google.protobuf.message import Message

from leaderless.dynamo.quorum import Once, Origin, PendingTable
from leaderless.dynamo.replica import Replica
from leaderless.dynamo.response_times import ResponseTimes
from leaderless.dynamo.ring import Ring, Targets
from leaderless.dynamo.settings import DynamoSettings, Purge
from leaderless.v1 import dynamo_pb2
from replication.errors import OperationError, Overloaded, QuorumTimeout, QuorumUnreachable
from replication.node.messages import event_of, fill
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
    change_events,
    encode,
    version_dropped,
    without_value,
)

if TYPE_CHECKING:
    from leaderless.dynamo.detector import Detector

# Background work stops when ``pending_max / BACKGROUND_SHARE`` requests are pending.
BACKGROUND_SHARE: Final = 4

# Counters of a node's status since it started, in the order of the report.
COUNTERS = (
    "reads",  # reads and writes coordinated here
    "writes",
    "forwarded",  # forwarded to a replica of the key
    "retransmissions",  # of requests that a peer had not answered
    "stand_ins_asked",  # fallback nodes asked instead of a dead primary
    "overloaded",  # refused, since too many requests were pending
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
COUNTED = {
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


class Outbox:
    """The effects of one round of inputs, ordered by ``flush``.

    The order is: send requests, persist, send other messages, reply, observe. So no reply of this
    node precedes the disk writes of the same round. Its requests may: a store request guarantees
    nothing about the sender's own copy, and its dot is never reused even if a crash loses it, since
    every restart creates a new actor. All replicas then sync a write in parallel with the
    coordinator, which saves the latency of one sync.

    There is one message per peer and round, not one per operation: making, writing and parsing a
    message costs more than its content (6.0 against 2.4 microseconds for a store to two peers, at
    100 per round).
    """

    def __init__(self, life: int) -> None:
        self._life = life
        self.epoch = 0  # of the current ring
        self._open: dict[NodeId, dynamo_pb2.DynamoMessage] = {}
        self._open_bytes: dict[NodeId, int] = {}
        self._answering: set[NodeId] = set()  # peers whose open message must wait for the disk
        self._sends: list[Effect] = []
        self._replies: list[Effect] = []
        self._observations: list[Effect] = []

    def batch(self, peer: NodeId, payload_bytes: int = 0) -> dynamo_pb2.Batch:
        """Return a batch to ``peer`` with space for the payload, sent after the disk writes."""
        self._answering.add(peer)
        return self.question(peer, payload_bytes)

    def question(self, peer: NodeId, payload_bytes: int) -> dynamo_pb2.Batch:
        """Like ``batch``, but for a request, which may be sent before the disk writes."""
        message = self._open.get(peer)
        if message is None:
            message = self._begin(peer)
        elif self._open_bytes[peer] + payload_bytes > MESSAGE_BYTES_MAX:
            self._sends.append(Send(peer, message))
            message = self._begin(peer)
        self._open_bytes[peer] += payload_bytes
        return message.batch

    def send(self, peer: NodeId, message: dynamo_pb2.DynamoMessage) -> None:
        """Send ``message`` unbatched; the caller must not modify it afterwards."""
        message.life, message.epoch = self._life, self.epoch
        self._sends.append(Send(peer, message))

    def heartbeat(self, peer: NodeId) -> None:
        """Make sure that ``peer`` gets a message in this round."""
        if peer not in self._open:
            heartbeat = dynamo_pb2.Heartbeat()
            message = dynamo_pb2.DynamoMessage(
                life=self._life, heartbeat=heartbeat, epoch=self.epoch
            )
            self._sends.append(Send(peer, message))

    def reply(self, request_id: RequestId, result: Response | OperationError) -> None:
        """Answer a client of this node."""
        self._replies.append(Reply(request_id, result))

    def observe(self, event: event_pb2.Event) -> None:
        """Add an event to the history."""
        self._observations.append(Observe(event))

    def flush(self, writes: list[Write]) -> list[Effect]:
        """Return and clear all effects; those that depend on ``writes`` come after them."""
        effects: list[Effect] = []
        if writes:
            for peer in [peer for peer in self._open if peer not in self._answering]:
                effects.append(Send(peer, self._open.pop(peer)))
            effects.append(Persist([*writes]))
        # Closed messages are older than open ones.
        effects += self._sends
        effects += [Send(peer, message) for peer, message in self._open.items()]
        effects += self._replies
        effects += self._observations
        self._open, self._sends, self._replies, self._observations = {}, [], [], []
        self._answering = set()
        return effects

    def _begin(self, peer: NodeId) -> dynamo_pb2.DynamoMessage:
        message = dynamo_pb2.DynamoMessage(
            life=self._life, batch=dynamo_pb2.Batch(), epoch=self.epoch
        )
        self._open[peer] = message
        self._open_bytes[peer] = 0
        return message


@dataclass(slots=True)
class Node:
    """State shared by the components of one node, for one process lifetime."""

    name: NodeId
    actor: str  # the name in dots, unique to this process lifetime
    settings: DynamoSettings
    ring: Ring
    versioning: Versioning
    replica: Replica
    stand_ins: Replica  # versions kept for primaries that missed them
    pending: PendingTable
    outbox: Outbox
    life: int  # identifies the process lifetime: a new number at each start
    numbers: Iterator[int]  # request numbers, never reused after a restart
    peers: list[NodeId]  # the other members, in the same order everywhere
    detector: "Detector" = field(init=False)
    lives: dict[NodeId, int] = field(default_factory=dict)  # last known lifetime of each peer
    counters: Counter[str] = field(default_factory=lambda: Counter(dict.fromkeys(COUNTERS, 0)))
    is_member: bool = True
    served_by: dict[tuple[NodeId, ...], storage_pb2.Served] = field(default_factory=dict)
    forgotten: dict[str, int] = field(default_factory=dict)  # by key: see ``next_dot``
    deleted: dict[str, None] = field(default_factory=dict)  # for ``TombstoneCollector``
    released: dict[str, None] = field(default_factory=dict)  # for ``LeftoverCleanup``
    purged: dict[str, VersionVector] = field(default_factory=dict)  # to detect resurrected keys
    late_ns: int = 0  # how late the last timer fired
    replica_times: ResponseTimes = field(default_factory=ResponseTimes)  # of stores and loads
    coordinator_times: ResponseTimes = field(default_factory=ResponseTimes)  # of forwards
    # A heap of (due_ns, number of the operation, when its requests were last sent).
    retransmit_timers: list[tuple[int, int, int]] = field(default_factory=list)
    # Recent replies to forwarded operations, for retransmitted ones. None: a read, which is redone.
    forward_replies: OrderedDict[Origin, dynamo_pb2.Forwarded | None] = field(
        default_factory=OrderedDict
    )

    def start_retransmit_timer(self, now_ns: int, number: int) -> None:
        """Have ``Retransmitter`` repeat the requests of operation ``number`` until it is done."""
        if self.settings.retransmit_ns:
            heappush(self.retransmit_timers, (now_ns + self.settings.retransmit_ns, number, now_ns))

    def encoded(self, key: str) -> bytes:
        """Return this node's versions of ``key``, merged from its primary and fallback stores.

        A ring change may have made a fallback node a primary. The writes that it accepted as a
        fallback were acknowledged, and are dropped only after their handoff.
        """
        if key not in self.stand_ins:
            return self.replica.encoded(key)
        if key not in self.replica:
            return self.stand_ins.encoded(key)
        own, fallback = self.replica.siblings(key), self.stand_ins.siblings(key)
        return encode(self.versioning.merge(own, fallback))

    def next_dot(self, key: str, context: VersionVector) -> Dot:
        """Return an unused dot for a write of ``key``.

        It is later than the dots in the primary and fallback stores, those dropped since the last
        start, and those in the context: a reader may remember a dot that this node has dropped.
        """
        actor = self.actor
        return actor, 1 + max(
            self.forgotten.get(key, 0),
            self.replica.siblings(key).vector.top(actor),
            self.stand_ins.siblings(key).vector.top(actor),
            context.top(actor),
        )

    def forget(self, key: str, replica: Replica) -> None:
        """Drop ``key`` from ``replica``, but remember the highest dot that this actor used."""
        top = replica.siblings(key).vector.top(self.actor)
        if top:
            self.forgotten[key] = max(top, self.forgotten.get(key, 0))
        replica.drop(key)

    def may_work_in_the_background(self) -> bool:
        """Return whether there is spare capacity for read repair, hints and anti-entropy.

        A node whose timers fire a whole heartbeat interval late is overloaded.
        """
        if self.late_ns > self.settings.heartbeat_ns:
            return False
        return len(self.pending) * BACKGROUND_SHARE < self.settings.pending_max

    def merge(
        self, key: str, incoming: Siblings, encoded: bytes, replica: Replica | None = None
    ) -> tuple[bool, Siblings]:
        """Merge into ``replica`` (default: the primary store), and emit events for the changes.

        Returns whether anything changed, and the versions stored now.
        """
        into = self.replica if replica is None else replica
        before, after = into.merge(key, incoming, encoded)
        if before is after:
            return False, after
        if self.settings.purge is not Purge.NEVER and into is self.replica:
            self._watch_deletes(key, after)
        if not before.versions and into is self.replica and self.name not in self.ring.owners(key):
            self.released[key] = None  # arrived late, e.g. as read repair under an earlier ring
        if before.versions or len(after.versions) > 1:
            for event in change_events(key, before, after):
                self.record(event)
            warn = self.settings.siblings_warn
            if len(before.versions) <= warn < len(after.versions):
                siblings = sum(not version.update for version in after.versions.values())
                if siblings > warn:
                    self.observe(event_pb2.SiblingsExcessive(key=key, siblings=siblings))
        return True, after

    def merge_new(self, key: str, write: Siblings, encoded: bytes, dot: Dot) -> None:
        """Merge a write with a new ``dot``, and report if another version discards it at once."""
        changed, stored = self.merge(key, write, encoded)
        if changed and dot not in stored.versions:
            self.record(version_dropped(key, write.versions[dot], stored))

    def _watch_deletes(self, key: str, after: Siblings) -> None:
        if after.is_deleted():
            self.deleted[key] = None
        vector = self.purged.get(key)
        if vector is None:
            return
        for dot, version in after.versions.items():
            if vector.covers(*dot) and not version.tombstone:
                self.observe(event_pb2.DeleteUndone(key=key, version=without_value(version)))
                del self.purged[key]
                return

    def observe(self, happened: Message) -> None:
        """Wrap ``happened`` in an ``Event``, add it to the history, and count it."""
        self.record(event_of(happened))

    def record(self, event: event_pb2.Event) -> None:
        """Add ``event`` to the history, and count it."""
        counter = COUNTED.get(event.WhichOneof("kind") or "")
        if counter is not None:
            self.counters[counter] += 1
        self.outbox.observe(event)

    def fail(self, origin: Origin, error: OperationError) -> None:
        """Answer with an error, and count it."""
        if isinstance(error, QuorumUnreachable):
            self.counters["quorum_unreachable"] += 1
        elif isinstance(error, QuorumTimeout):
            self.counters["quorum_timeouts"] += 1
        elif isinstance(error, Overloaded):
            self.counters["overloaded"] += 1
        self.answer(origin, error)

    def answer(self, origin: Origin, result: StorageResponse | OperationError) -> None:
        """Answer a client of this node, or the node that forwarded."""
        if isinstance(origin, int):
            self.outbox.reply(origin, result)
            return
        sender, number = origin
        size = 0 if isinstance(result, OperationError) else result.ByteSize()
        forwarded = dynamo_pb2.Forwarded(number=number)
        fill(forwarded, result)
        self.outbox.batch(sender, size).forwarded.append(forwarded)
        is_read = isinstance(result, storage_pb2.GetResponse)
        self.forward_replies[origin] = None if is_read else forwarded
        if len(self.forward_replies) > Once.REMEMBERED:
            self.forward_replies.popitem(last=False)

    def served(self, replicas: Iterable[NodeId], targets: Targets) -> storage_pb2.Served:
        """Return the ``Served`` message for ``replicas``; cached unless fallbacks took part."""
        key = tuple(replicas)
        stand_ins = targets.stand_ins
        served = None if stand_ins else self.served_by.get(key)
        if served is None:
            counted = [
                storage_pb2.Replica(node=replica, fallback=replica in stand_ins) for replica in key
            ]
            served = storage_pb2.Served(node=self.name, replicas=counted)
            if not stand_ins:
                self.served_by[key] = served
        return served

    def alive(self, replica: NodeId) -> bool:
        """Return whether ``replica`` seems alive to this node; it is always alive to itself.

        A node that is not a member gets no heartbeats, and takes all others to be alive.
        """
        own = replica == self.name or not self.is_member
        return own or self.detector.alive(replica)
