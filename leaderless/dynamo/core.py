"""One Dynamo-style node as a pure state machine that dispatches inputs to its components."""

from collections import deque
from collections.abc import Iterable
from functools import lru_cache
from random import Random
from typing import TypeAlias

from google.protobuf.message import Message

from leaderless.dynamo.anti_entropy import AntiEntropy
from leaderless.dynamo.cleanup import Leftovers
from leaderless.dynamo.compare_and_set import Proposers
from leaderless.dynamo.coordinator import Coordinator, Forwarder
from leaderless.dynamo.detector import SwimDetector, make_detector
from leaderless.dynamo.hints import Handoff
from leaderless.dynamo.membership import Rings
from leaderless.dynamo.merkle import MerkleForest
from leaderless.dynamo.node import Node, Outbox
from leaderless.dynamo.paxos import Acceptors
from leaderless.dynamo.quorum import (
    PendingHint,
    PendingLeftover,
    PendingRead,
    PendingTable,
    PendingWrite,
)
from leaderless.dynamo.reads import digest_of
from leaderless.dynamo.replica import STAND_IN_SPACE, Replica
from leaderless.dynamo.retransmission import Retransmitter
from leaderless.dynamo.ring import claim, make_ring
from leaderless.dynamo.settings import CompareAndSet, DynamoSettings
from leaderless.dynamo.tombstones import Tombstones
from leaderless.dynamo.writes import Writes
from leaderless.v1 import dynamo_pb2
from replication.errors import ConfigError, Overloaded
from replication.node.progress import KeyProgress, key_progress
from replication.protocol import (
    Effect,
    Instant,
    Life,
    Membership,
    NodeId,
    Persist,
    Put,
    Request,
    RequestId,
    Saved,
    Write,
    begin_life,
    of_one_key,
)
from replication.v1 import control_pb2, event_pb2
from replication.values.versions import decode, versioning

META = "meta"
REFUSED_HINTS_MAX = 256  # remembered to recognise retransmissions
PEERS_MAX = 4_096  # cache size: nodes of a large cluster report nearly the same peer statuses
# A component with timers of its own.
Part: TypeAlias = Handoff | Rings | Proposers | Tombstones | Leftovers | Retransmitter


class DynamoCore:
    """One node of a cluster; implements ``replication.protocol.Core``."""

    def __init__(self, membership: Membership, settings: DynamoSettings, rng: Random) -> None:
        self._membership = membership
        self._settings = settings
        self._rng = rng
        # The keys that the last flush wrote, as a replica and as a fallback node.
        self._flushed: tuple[Iterable[str], Iterable[str]] = ((), ())
        self._refused_hints: deque[tuple[NodeId, int]] = deque(maxlen=REFUSED_HINTS_MAX)

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """Start from the saved state, if there is any.

        Raises ConfigError if the store is another node's, or has another kind of versions.
        """
        actor, life, writes = self._identity(now, saved)
        name, settings = self._membership.node, self._settings
        rules = versioning(settings.versions)
        self._peers = [peer for peer in sorted(self._membership.members) if peer != name]
        forest = MerkleForest(settings.partitions) if settings.anti_entropy_ns else None
        self._node = Node(
            name=name,
            actor=actor,
            settings=settings,
            ring=make_ring(
                self._membership.members, settings.partitions, settings.n, settings.region_nodes
            ),
            versioning=rules,
            replica=Replica(rules, forest=forest),
            stand_ins=Replica(rules, STAND_IN_SPACE),
            pending=PendingTable(life.numbers),
            outbox=Outbox(life.number),
            life=life.number,
            numbers=life.numbers,
            peers=self._peers,
        )
        self._node.detector = make_detector(self._node, self._rng, now.monotonic_ns)
        self._node.replica.load(saved)
        self._node.stand_ins.load(saved)
        self._handoff = Handoff(self._node, len(self._membership.members))
        self._handoff.load(saved)
        self._tombstones = Tombstones(self._node, self._handoff)
        self._tombstones.load(now)
        self._leftovers = Leftovers(self._node, self._handoff)
        self._acceptors = Acceptors(self._node.replica.encoded)
        self._acceptors.load(saved)
        write_coordinator = Writes(self._node, self._handoff)
        self._proposers = None
        if settings.compare_and_set is CompareAndSet.PAXOS:
            rng = Random(self._rng.getrandbits(64))
            self._proposers = Proposers(self._node, self._acceptors, write_coordinator, rng)
        self._coordinator = Coordinator(
            self._node, self._handoff, write_coordinator, self._proposers
        )
        self._forwarder = Forwarder(self._node, self._coordinator)
        self._anti_entropy = None
        if forest is not None:
            # Nodes should not all begin at once.
            late_ns = self._rng.randrange(settings.anti_entropy_ns)
            due_ns = now.monotonic_ns + late_ns
            self._anti_entropy = AntiEntropy(self._node, forest, due_ns)
        rng = Random(self._rng.getrandbits(64))
        self._rings = Rings(self._node, self._acceptors, rng, self._ring_changed)
        members = self._membership.members
        initial = dynamo_pb2.RingState(owners=claim(members, settings.partitions))
        self._rings.load(now, saved, initial)
        parts: tuple[Part | None, ...] = (
            *(self._handoff, self._rings, self._proposers),
            *(self._tombstones, self._leftovers, Retransmitter(self._node)),
        )
        self._parts = [part for part in parts if part is not None]
        self._node.observe(event_pb2.RoleChanged(role=event_pb2.ROLE_REPLICA))
        # Persist first: the lifetime must be durable before its request numbers leave the node.
        effects = [Persist([*writes]), *self.wake(now)]
        # This drops nothing yet: a restarted node begins with all its data.
        self._leftovers.look()
        return effects

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        """Handle a peer's message; the replies come with the next ``flush``."""
        assert isinstance(message, dynamo_pb2.DynamoMessage), "the host parses DynamoMessage"
        self._advance(now)
        same_life = self._node.lives.get(sender) == message.life
        if not same_life:
            # Process lifetimes are unordered, since a peer that lost its disk may restart with any
            # number. If this is a late message from an earlier lifetime, the next one corrects it.
            # The heartbeat lets a peer that has just started forward operations to this node.
            self._node.lives[sender] = message.life
            self._node.outbox.heartbeat(sender)
            self._forwarder.heard(now, sender)
        if message.epoch != self._node.outbox.epoch:
            self._rings.hear_epoch(sender, message.epoch)
        if self._node.detector.heard(sender, now.monotonic_ns):
            self._node.observe(event_pb2.PeerTrusted(peer=sender))
            self._handoff.check_soon(now.monotonic_ns)
            if same_life and not isinstance(self._node.detector, SwimDetector):
                self._node.counters["false_suspicions"] += 1
        # Replies from an older ring epoch still count; requests from one are ignored.
        node = self._node
        stale = message.epoch < node.outbox.epoch
        kind = message.WhichOneof("kind")
        if kind == "batch":
            node.counters["stale_rings_refused"] += stale
            self._take_batch(now, sender, message.batch, stale)
        elif kind == "movement":
            self._rings.receive(now, sender, message.movement)
        elif kind == "anti_entropy" and self._anti_entropy is not None:
            self._anti_entropy.receive(now, sender, message.anti_entropy)
        elif kind == "paxos" and self._proposers is not None:
            if not stale:  # its proposer must choose acceptors from the current ring
                self._proposers.receive(now, sender, message.paxos)
        elif kind == "gossip" and isinstance(self._node.detector, SwimDetector):
            self._node.detector.receive(now.monotonic_ns, sender, message.gossip)
        return []

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        """Accept a client's operation; its effects come with the next ``flush``."""
        self._advance(now)
        body = request.body
        if isinstance(body, control_pb2.CommandRequest):
            self._rings.submit(now, request_id, body, request.deadline_ns)
        elif request.deadline_ns <= now.monotonic_ns:
            text = "the deadline passed before the operation started"
            self._node.fail(request_id, Overloaded(text))
        else:
            body = of_one_key(body)
            replicas = self._node.ring.preference(body.key)
            deadline_ns = request.deadline_ns
            if self._node.name in replicas:
                self._coordinator.perform(now, request_id, body, deadline_ns)
            else:
                self._forwarder.forward(now, request_id, body, replicas, deadline_ns)
        return []

    def wake(self, now: Instant) -> list[Effect]:
        """Run the timers that are due, and expire overdue requests."""
        self._advance(now)
        self._node.pending.wake(now)
        for part in self._parts:
            part.wake(now)
        if self._node.detector.heartbeat_due(now.monotonic_ns):
            for peer in self._peers:
                self._node.outbox.heartbeat(peer)
        if self._anti_entropy is not None:
            self._anti_entropy.wake(now)
        return []

    def wake_at(self) -> int | None:
        """Return when the next heartbeat, suspicion, deadline or background work is due."""
        first_ns = self._node.detector.wake_at()
        if self._anti_entropy is not None:
            first_ns = min(first_ns, self._anti_entropy.wake_at())
        for part in (self._node.pending, *self._parts):
            due_ns = part.wake_at()
            if due_ns is not None and due_ns < first_ns:
                first_ns = due_ns
        return first_ns

    def flush(self, now: Instant) -> list[Effect]:
        """Return the effects of all inputs since the last call, in the order of ``Outbox``."""
        node = self._node
        writes: list[Write] = []
        self._flushed = node.replica.changed, node.stand_ins.changed
        # Most turns change nothing, or only the replica.
        for part in (node.replica, node.stand_ins, self._handoff, self._rings, self._acceptors):
            if part.changed:
                writes += part.writes()
        return node.outbox.flush(writes)

    def status(self) -> control_pb2.NodeStatus:
        """Return this node's current view of itself and its peers."""
        node = self._node
        suspected = frozenset(node.detector.suspected())
        peers = [_peer(peer, peer not in suspected) for peer in self._peers]
        status = control_pb2.NodeStatus.FromString(b"".join(peers))
        status.node = node.name
        status.backend = "dynamo"
        status.role = event_pb2.ROLE_REPLICA
        status.serving = node.is_member
        status.keys = len(node.replica)
        status.counters.update(node.counters)
        return status

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        """Yield every key this node holds, in order of keys, with its versions but no values.

        The keys that it holds as a fallback node follow, also in order.
        """
        node = self._node
        yield from node.replica.contents(node.ring, self._leftovers.to_hand_over)
        yield from node.stand_ins.contents(node.ring, lambda _: True)

    def replication_progress(self, *, everything: bool) -> list[KeyProgress]:
        """See ``replication.node.progress``. Keys held as a fallback node are included.

        While a key moves, its replicas are its next owners.
        """
        node, ring = self._node, self._node.ring
        lww = not self._settings.versions.keeps_siblings
        return [
            key_progress(key, store.siblings(key), ring.moving(key) or ring.preference(key), lww)
            for store, changed in zip((node.replica, node.stand_ins), self._flushed, strict=True)
            for key in (store.keys() if everything else changed)
            if key in store
        ]

    def _identity(self, now: Instant, saved: Saved) -> tuple[str, Life, list[Put]]:
        """Return the actor name for this node's dots, the process lifetime, and what to persist.

        Each lifetime is a separate actor. So a dot need not be durable before it is sent: if it is
        lost together with its write, it is never used again, whatever else the disk lost. The wall
        clock is part of the name, in case the node gets the same random numbers at each start.
        """
        name, kind = self._membership.node, str(self._settings.versions)
        actor_suffix = self._rng.getrandbits(48) ^ (now.wall_ns % 2**48)
        stored_owner = saved.get(META, b"node")
        if stored_owner is not None:
            owner = stored_owner.decode()
            stored_kind = (saved.get(META, b"versions") or b"").decode()
            if owner != name:
                raise ConfigError([f"the store belongs to {owner}, but this node is {name}"])
            if stored_kind != kind:
                raise ConfigError(
                    [f"the store was written with versions = {stored_kind!r}, not {kind!r}"]
                )
        life = begin_life(saved, actor_suffix)
        pairs = {b"node": name.encode(), b"versions": kind.encode()}
        writes = [life.record, *(Put(META, key, value) for key, value in pairs.items())]
        return f"{name}#{actor_suffix:012x}", life, writes

    def _ring_changed(self, now: Instant) -> None:
        self._coordinator.reissue(now)
        if self._proposers is not None:
            self._proposers.ring_changed(now)
        self._handoff.redirect(now)
        self._leftovers.ring_changed()
        self._tombstones.ring_changed(now)

    def _take_store(self, now: Instant, sender: NodeId, store: dynamo_pb2.Store) -> None:
        if store.hint_for and (sender, store.number) in self._refused_hints:
            return  # retransmitted: the refusal is reported once
        if self._store(now, store):
            self._node.outbox.batch(sender).stored.append(store.number)
        else:
            self._refused_hints.append((sender, store.number))

    def _store(self, now: Instant, store: dynamo_pb2.Store) -> bool:
        """Apply a write; return False if it is meant for another node and its hint is refused."""
        siblings = decode(store.siblings)
        if not store.hint_for:
            self._node.merge(store.key, siblings, store.siblings)
            if store.HasField("chosen"):
                self._acceptors.learn(store.key, store.chosen)
            return True
        return self._handoff.stand_in(now, store.hint_for, store.key, siblings, store.siblings)

    def _repair(self, now: Instant, repair: dynamo_pb2.Store) -> bool | None:
        """Apply a read repair; return whether it changed anything, None if it is refused."""
        siblings = decode(repair.siblings)
        if not repair.hint_for:
            return self._node.merge(repair.key, siblings, repair.siblings)[0]
        before = self._node.stand_ins.siblings(repair.key)
        if not self._store(now, repair):
            return None
        return self._node.stand_ins.siblings(repair.key) is not before

    def _stored(self, now: Instant, sender: NodeId, number: int) -> None:
        match self._node.pending.get(number):
            case PendingWrite() as write:
                self._node.replica_times.record(now.monotonic_ns, sender, write.began_ns)
                self._coordinator.writes.stored(sender, number, write)
            case PendingHint() as hint:
                self._handoff.confirmed(now, sender, number, hint)

    def _loaded(self, now: Instant, sender: NodeId, loaded: dynamo_pb2.Loaded) -> None:
        reads = self._coordinator.reads
        pending = self._node.pending.get(loaded.number)
        if isinstance(pending, PendingRead) and sender != pending.hedged:
            self._node.replica_times.record(now.monotonic_ns, sender, pending.began_ns)
        match pending:
            case PendingLeftover() as leftover:
                self._leftovers.loaded(now, sender, loaded, leftover)
            case _ if loaded.digest:
                reads.digested(now, sender, loaded.number, loaded.digest)
            case _:
                self._node.counters["read_bytes"] += len(loaded.siblings)
                reads.loaded(now, sender, loaded.number, loaded.siblings)

    def _advance(self, now: Instant) -> None:
        """Advance the failure detector to ``now``, before any decision depends on it."""
        late_ns = now.monotonic_ns - self._node.detector.wake_at()
        if late_ns >= 0:
            self._node.late_ns = late_ns
        for peer, silence_ns in self._node.detector.check(now.monotonic_ns):
            self._node.observe(event_pb2.PeerSuspected(peer=peer, silence_ns=silence_ns))

    def _take_batch(
        self, now: Instant, sender: NodeId, batch: dynamo_pb2.Batch, stale: bool
    ) -> None:
        """Serve the replica requests in ``batch``, unless its ring epoch is ``stale``.

        Replies and forwarded operations are handled in any case.
        """
        reads = self._coordinator.reads
        # The fields are independent. Writes come first here, so that a read in the same message
        # sees them. Most batches set one field, and looping over the empty ones would cost time.
        for part, items in batch.ListFields():
            match part.name:
                case "stores" | "loads" | "repairs" | "purges" if stale:
                    continue
                case "stores":
                    for store in items:
                        self._take_store(now, sender, store)
                case "stored":
                    for number in items:
                        self._stored(now, sender, number)
                case "loads":
                    for load in items:
                        self._load(sender, load)
                case "loaded":
                    for loaded in items:
                        self._loaded(now, sender, loaded)
                case "repairs":
                    for repair in items:
                        changed = self._repair(now, repair)
                        if changed is not None:
                            repaired = self._node.outbox.batch(sender).repaired
                            repaired.add(number=repair.number, changed=changed)
                case "repaired":
                    for repaired in items:
                        reads.repaired(now, sender, repaired.number, repaired.changed)
                case "forwards":
                    for forward in items:
                        self._forwarder.take(now, sender, forward)
                case "forwarded":
                    for forwarded in items:
                        self._forwarder.relay(now, sender, forwarded)
                case "purges":
                    for request in items:
                        self._tombstones.asked(now, sender, request)
                case "purged":
                    for answer in items:
                        self._tombstones.answered(now, sender, answer)

    def _load(self, sender: NodeId, load: dynamo_pb2.Load) -> None:
        encoded = self._node.encoded(load.key)
        if load.digest:
            answers = self._node.outbox.batch(sender).loaded
            answers.add(number=load.number, digest=digest_of(encoded))
        else:
            answers = self._node.outbox.batch(sender, len(encoded)).loaded
            answers.add(number=load.number, siblings=encoded)


@lru_cache(maxsize=PEERS_MAX)
def _peer(peer: NodeId, alive: bool) -> bytes:
    """Return a serialized ``NodeStatus`` with one peer; concatenating them merges the peers."""
    status = control_pb2.PeerStatus(node=peer, alive=alive)
    return control_pb2.NodeStatus(peers=[status]).SerializeToString()
