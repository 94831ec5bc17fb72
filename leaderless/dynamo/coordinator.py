"""Coordinates operations on a key, or forwards them to a replica that does (Dynamo §4.5, §4.6, §5).

A primary of the key coordinates while one is alive. It stores its own copy first and assigns the
write its dot, so vectors have N entries in a cluster of any size. The paper lets any node
coordinate a read. Here that would save a hop for one read in five, but a primary has a local copy.
If fallbacks may count and no primary is alive, a fallback coordinates.
"""

from dataclasses import replace
from typing import TypeAlias

from leaderless.dynamo.compare_and_set import Proposers
from leaderless.dynamo.hints import Handoff
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import (
    Forwardable,
    Need,
    Once,
    Origin,
    PendingForward,
    PendingRead,
    PendingWrite,
    counts,
    is_conditional,
    may_stand_in,
    need,
)
from leaderless.dynamo.reads import Reads
from leaderless.dynamo.regions import eligible, localize
from leaderless.dynamo.ring import Targets, choose_targets
from leaderless.dynamo.settings import Quorum
from leaderless.dynamo.swim import GREET_ALL_MAX
from leaderless.dynamo.writes import Writes, store_of
from leaderless.v1 import dynamo_pb2
from replication.errors import (
    InvalidRequest,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
)
from replication.node.messages import FIELDS, result_of
from replication.protocol import NUMBERS_PER_LIFE, Instant, NodeId, RequestId
from replication.v1 import storage_pb2
from replication.values.versions import encode


class Coordinator:
    """Gathers quorums for the operations that this node coordinates."""

    def __init__(
        self, node: Node, handoff: Handoff, writes: Writes, proposers: Proposers | None
    ) -> None:
        self._node = node
        self._proposers = proposers
        self.reads = Reads(node, handoff)
        self.writes = writes

    def perform(self, now: Instant, origin: Origin, body: Forwardable, deadline_ns: int) -> None:
        """Begin an operation on a key for which this node is a primary or a fallback.

        It is answered by ``deadline_ns`` or the timeout of the settings, whichever is sooner.
        """
        try:
            if is_conditional(body):
                if self._proposers is None:
                    text = "compare-and-set and linearizable reads need compare_and_set = 'paxos'"
                    raise InvalidRequest(text)
                self._require_alive(self._targets(body), need(body, self._node.settings))
                self.require_room()
                self._proposers.perform(now, origin, body, deadline_ns)
                return
            assert not isinstance(body, storage_pb2.CompareAndSetRequest), (
                "compare-and-set uses Paxos"
            )
            quorum = need(body, self._node.settings)
            quorum, targets = localize(self._node, body, quorum, self._targets(body))
            dead = self._require_alive(targets, quorum)
            self.require_room()
            if isinstance(body, storage_pb2.GetRequest):
                read = PendingRead(
                    origin, quorum, targets, body.key, now.monotonic_ns, targets.asked
                )
                self.reads.begin(now, read, deadline_ns)
            else:
                if self._proposers is not None:
                    self._proposers.plain_write(body.key)
                self.writes.begin(now, origin, body, quorum, targets, dead, deadline_ns)
        except OperationError as refusal:
            # Nothing was stored or sent yet.
            self._node.fail(origin, refusal)

    def require_room(self) -> None:
        """Raise Overloaded if ``pending_max`` requests are pending."""
        pending, limit = len(self._node.pending), self._node.settings.pending_max
        if pending >= limit:
            raise Overloaded(f"{self._node.name} has {pending} requests pending (max {limit})")

    def reissue(self, now: Instant) -> None:
        """Resend pending operations to the owners of their keys in the new ring.

        Replies from former owners, this node included, stop counting. Only primaries are asked:
        data on fallback nodes arrives by hinted handoff.
        """
        node = self._node
        for number, item in node.pending.items():
            if not isinstance(item, PendingRead | PendingWrite) or item.targets.stand_ins:
                continue
            key = item.key if isinstance(item, PendingRead) else item.write.key
            targets = node.ring.targets(key)
            if isinstance(item, PendingRead) and not item.enough:
                item.targets, item.asked = targets, targets.asked
                item.answers = {
                    replica: answer
                    for replica, answer in item.answers.items()
                    if replica in item.asked
                }
                for replica in item.missing():
                    if replica != node.name:
                        loads = node.outbox.question(replica, len(key)).loads
                        loads.add(number=number, key=key)
            elif isinstance(item, PendingWrite):
                item.targets = targets
                item.acknowledged = [
                    replica for replica in item.acknowledged if replica in targets.asked
                ]
                encoded = encode(item.write.siblings)
                store = store_of(number, item.write, encoded)
                for replica in targets.asked:
                    if replica != node.name and replica not in item.acknowledged:
                        node.outbox.question(replica, len(encoded)).stores.append(store)

    def _targets(self, body: Forwardable) -> Targets:
        node = self._node
        targets = node.ring.targets(body.key)
        if not may_stand_in(body, node.settings):
            return targets
        primaries, joint = targets.primaries, targets.joint

        # ANY with strict quorums: a hint at the coordinator counts, but no other node acts as a
        # fallback.
        sloppy = node.settings.quorum is Quorum.SLOPPY
        targets = choose_targets(
            primaries, node.ring.beyond(body.key) if sloppy else (), node.alive, node.name
        )
        node.counters["stand_ins_asked"] += len(targets.stand_ins)
        return replace(targets, joint=joint) if joint else targets

    def _require_alive(self, targets: Targets, wanted: Need) -> list[NodeId]:
        """Return the targets that are suspected to be dead.

        Raises QuorumUnreachable, before any side effect, if the others cannot form a quorum.
        """
        node = self._node
        dead = [replica for replica in targets.asked if not node.alive(replica)]
        if not dead and not targets.stand_ins:
            return dead
        alive = wanted.counted(replica for replica in targets.asked if replica not in dead)
        if len(alive) < wanted.replicas:
            raise QuorumUnreachable(wanted.replicas, len(alive))
        if targets.joint and not wanted.met(alive, targets):
            fewest = min(
                sum(counts(replica, group, targets) for replica in alive) for group in targets.joint
            )
            raise QuorumUnreachable(wanted.replicas, fewest)
        if not wanted.met(alive, targets):
            primaries = sum(replica not in targets.stand_ins for replica in alive)
            raise QuorumUnreachable(wanted.primaries, primaries)
        return dead


# An operation, the primaries that were sent a heartbeat for it, and its deadline.
_Waiting: TypeAlias = tuple[RequestId, Forwardable, list[NodeId], int]


class Forwarder:
    """Forwards operations to a replica of their key, and coordinates those of other nodes.

    The replica's answer is relayed as it is, so ``Served.node`` names the node that really served.
    An operation is forwarded to one replica only: another coordinator would give a write a second
    dot. A retransmission to the same replica gets the same reply.
    """

    def __init__(self, node: Node, coordinator: Coordinator) -> None:
        self._node = node
        self._coordinator = coordinator
        self._taken: dict[tuple[NodeId, int], Once] = {}  # by sender and its process lifetime
        self._waiting: dict[int, _Waiting] = {}  # for a first message from a primary, by number

    def forward(
        self,
        now: Instant,
        request_id: RequestId,
        body: Forwardable,
        primaries: tuple[NodeId, ...],
        deadline_ns: int,
    ) -> None:
        """Send the operation to the first of its key's ``primaries`` that is alive and not slow.

        That node checks whether a quorum is reachable. The operation is refused here only if no
        primary has sent a message since this node started, and no fallback may coordinate. In a
        very large cluster most nodes have not been contacted yet: the primaries are sent a
        heartbeat now, and the operation waits for the first reply.
        """
        node = self._node
        try:
            needed = need(body, node.settings).replicas
            primaries = eligible(node, body, primaries)
            self._coordinator.require_room()
            # The message names the receiver's process lifetime, which must therefore be known.
            alive = [replica for replica in primaries if self._can_take(replica)]
            if not alive and may_stand_in(body, node.settings):
                fallbacks = [
                    replica for replica in node.ring.beyond(body.key) if self._can_take(replica)
                ]
                alive = fallbacks[: node.settings.n]
                if node.settings.quorum is Quorum.STRICT or node.name in alive:
                    alive = [node.name]
            if not alive:
                if self._greet(now, request_id, body, primaries, needed, deadline_ns):
                    return
                raise QuorumUnreachable(needed, 0)
        except OperationError as refusal:
            self._node.fail(request_id, refusal)
            return
        if alive[0] == node.name:
            self._coordinator.perform(now, request_id, body, deadline_ns)
            return
        now_ns = now.monotonic_ns
        fast = node.replica_times.without_slow(now_ns, alive)
        target = node.coordinator_times.without_slow(now_ns, fast)[0]
        budget_ns = self._budget_ns(now, body, deadline_ns)
        forwarded = PendingForward(request_id, needed, target, now_ns)
        number = node.pending.add(forwarded, now_ns + budget_ns, self._expire)
        node.start_retransmit_timer(now_ns, number)
        node.counters["forwarded"] += 1
        # The coordinator gives up a little sooner, so that its own answer arrives in time.
        message = forwarded.message = dynamo_pb2.Forward(
            number=number, budget_ns=budget_ns * 9 // 10, life=node.lives[target]
        )
        getattr(message, FIELDS[type(body)]).CopyFrom(body)
        node.outbox.question(target, body.ByteSize()).forwards.append(message)

    def heard(self, now: Instant, peer: NodeId) -> None:
        """Forward the operations that were waiting for a first message from ``peer``."""
        for number, (request_id, body, greeted, deadline_ns) in list(self._waiting.items()):
            if self._node.pending.get(number) is None:
                del self._waiting[number]  # timed out
            elif peer in greeted:
                del self._waiting[number]
                self._node.pending.remove(number)
                primaries = self._node.ring.preference(body.key)
                self.forward(now, request_id, body, primaries, deadline_ns)

    def _greet(
        self,
        now: Instant,
        request_id: RequestId,
        body: Forwardable,
        primaries: tuple[NodeId, ...],
        needed: int,
        deadline_ns: int,
    ) -> bool:
        """Send a heartbeat to primaries not contacted yet; return whether there were any."""
        node = self._node
        if len(node.peers) <= GREET_ALL_MAX:
            return False  # all were contacted at startup, and none has answered
        uncontacted = [
            primary for primary in primaries if primary not in node.lives and node.alive(primary)
        ]
        if uncontacted:
            for primary in uncontacted:
                node.outbox.heartbeat(primary)
            until_ns = now.monotonic_ns + self._budget_ns(now, body, deadline_ns)
            number = node.pending.add(
                PendingForward(request_id, needed, ""), until_ns, self._expire
            )
            self._waiting[number] = request_id, body, uncontacted, deadline_ns
        return bool(uncontacted)

    def _budget_ns(self, now: Instant, body: Forwardable, deadline_ns: int) -> int:
        settings = self._node.settings
        is_read = isinstance(body, storage_pb2.GetRequest)
        timeout_ns = settings.read_timeout_ns if is_read else settings.write_timeout_ns
        return min(timeout_ns, deadline_ns - now.monotonic_ns)

    def take(self, now: Instant, sender: NodeId, message: dynamo_pb2.Forward) -> None:
        """Coordinate an operation forwarded by ``sender``; a write runs at most once.

        A message addressed to this node before its last restart is ignored: the earlier process may
        have coordinated it already, or have answered that it had no effect.
        """
        if message.life != self._node.life:
            return
        life = (sender, message.number // NUMBERS_PER_LIFE)
        origin = (sender, message.number)
        if not self._taken.setdefault(life, Once()).take(message.number):
            replies = self._node.forward_replies
            if origin not in replies:
                return  # still in progress, or very old
            if (reply := replies[origin]) is not None:
                self._node.outbox.batch(sender, reply.ByteSize()).forwarded.append(reply)
                return
            del replies[origin]  # a read: its reply may be large, so it is redone and not kept
        kind = message.WhichOneof("request")
        assert kind is not None, "a forwarded message always contains a request"
        body: Forwardable = getattr(message, kind)
        primary = self._node.name in self._node.ring.preference(body.key)
        if not primary and not may_stand_in(body, self._node.settings):
            text = f"{self._node.name} is not a replica of the key: the nodes' rings differ"
            self._node.fail(origin, Overloaded(text))
            return
        deadline_ns = now.monotonic_ns + message.budget_ns
        self._coordinator.perform(now, origin, body, deadline_ns)

    def _can_take(self, replica: NodeId) -> bool:
        known = replica == self._node.name or replica in self._node.lives
        return known and self._node.alive(replica)

    def relay(self, now: Instant, sender: NodeId, message: dynamo_pb2.Forwarded) -> None:
        """Pass the coordinator's answer on to the client."""
        pending = self._node.pending.get(message.number)
        if isinstance(pending, PendingForward) and pending.coordinator == sender:
            self._node.pending.remove(message.number)
            self._node.coordinator_times.record(now.monotonic_ns, sender, pending.began_ns)
            self._node.outbox.reply(pending.request_id, result_of(message))

    def _expire(self, now: Instant, item: PendingForward) -> None:
        """Fail an operation whose coordinator has not answered; it may have taken effect."""
        if item.coordinator:
            self._node.fail(item.request_id, QuorumTimeout(0, item.needed))
        else:  # nothing was sent
            self._node.fail(item.request_id, QuorumUnreachable(item.needed, 0))
