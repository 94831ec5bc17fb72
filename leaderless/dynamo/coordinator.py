"""Coordinates operations on a key, or forwards them to a replica that does (Dynamo §4.5, §4.6, §5).

A primary of the key coordinates while one is alive. It stores its own copy first and assigns the
write its dot, so vectors have N entries in a cluster of any size. The paper lets any node
coordinate a read. Here that would save a hop for one read in five, but a primary has a local copy.
If fallbacks may count and no primary is alive, a fallback coordinates.
"""

from dataclasses import replace
from typing import TypeAlias

from leaderless.dynamo.compare_and_set import PaxosProposer
from leaderless.dynamo.hints import HintedHandoff
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import (
    DuplicateFilter,
    KeyRequestBody,
    Origin,
    PendingForward,
    PendingRead,
    PendingWrite,
    QuorumCache,
    QuorumRequirement,
    allows_fallback_nodes,
    counts_toward_owner_quorum,
    operation_timeout_ns,
    required_quorum,
    requires_paxos,
)
from leaderless.dynamo.reads import ReadCoordinator
from leaderless.dynamo.regions import eligible_replicas, restrict_to_regions
from leaderless.dynamo.ring import TargetReplicas, choose_targets
from leaderless.dynamo.settings import Quorum
from leaderless.dynamo.swim import ANNOUNCE_TO_ALL_MAX
from leaderless.dynamo.writes import WriteCoordinator, build_store_request
from leaderless.v1 import dynamo_pb2
from replication.errors import (
    InvalidRequest,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
)
from replication.node.messages import FIELD_BY_TYPE, unpack_result
from replication.protocol import REQUEST_IDS_PER_LIFETIME, Instant, NodeId, RequestId
from replication.v1 import storage_pb2
from replication.values.versions import encode


class Coordinator:
    """Gathers quorums for the operations that this node coordinates."""

    def __init__(
        self,
        node: Node,
        handoff: HintedHandoff,
        writes: WriteCoordinator,
        proposers: PaxosProposer | None,
    ) -> None:
        self._node = node
        self._proposers = proposers
        self._quorums = QuorumCache(node.settings)
        self.reads = ReadCoordinator(node, handoff)
        self.writes = writes

    def start_operation(
        self, now: Instant, origin: Origin, body: KeyRequestBody, deadline_ns: int
    ) -> None:
        """Start coordinating a read or write. This node is a primary or fallback of the key.

        The operation is answered by ``deadline_ns`` or within the configured read or write timeout,
        whichever ends sooner.
        """
        try:
            if requires_paxos(body):
                if self._proposers is None:
                    text = "compare-and-set and linearizable reads need compare_and_set = 'paxos'"
                    raise InvalidRequest(text)
                targets = self._choose_targets(body)
                self._require_live_quorum(targets, required_quorum(body, self._node.settings))
                self.require_capacity()
                self._proposers.start_operation(now, origin, body, deadline_ns)
                return
            assert not isinstance(body, storage_pb2.CompareAndSetRequest), (
                "compare-and-set uses Paxos"
            )
            quorum = self._quorums.get(body)
            targets = self._choose_targets(body)
            quorum, targets = restrict_to_regions(self._node, body, quorum, targets)
            dead = self._require_live_quorum(targets, quorum)
            self.require_capacity()
            if isinstance(body, storage_pb2.GetRequest):
                read = PendingRead(
                    origin, quorum, targets, body.key, now.monotonic_ns, targets.recipients
                )
                self.reads.start_read(now, read, deadline_ns)
            else:
                if self._proposers is not None:
                    self._proposers.on_plain_write(body.key)
                self.writes.start_write(now, origin, body, quorum, targets, dead, deadline_ns)
        except OperationError as refusal:
            # Nothing was stored or sent yet.
            self._node.reply_with_error(origin, refusal)

    def require_capacity(self) -> None:
        """Raise Overloaded if ``pending_max`` requests are pending."""
        pending, limit = len(self._node.pending), self._node.settings.pending_max
        if pending >= limit:
            raise Overloaded(f"{self._node.name} has {pending} requests pending (max {limit})")

    def resend_pending_to_new_owners(self, now: Instant) -> None:
        """Resend pending operations to the owners of their keys in the new ring.

        Replies from former owners, this node included, stop counting. Only primaries are asked:
        data on fallback nodes arrives by hinted handoff.
        """
        node = self._node
        for number, item in node.pending.items():
            if not isinstance(item, PendingRead | PendingWrite) or item.targets.primary_by_fallback:
                continue
            key = item.key if isinstance(item, PendingRead) else item.write.key
            targets = node.ring.targets(key)
            if isinstance(item, PendingRead) and not item.has_quorum:
                item.targets, item.queried = targets, targets.recipients
                item.answers = {
                    replica: answer
                    for replica, answer in item.answers.items()
                    if replica in item.queried
                }
                for replica in item.unanswered_replicas():
                    if replica != node.name:
                        node.outbox.request_load(replica, number, key)
            elif isinstance(item, PendingWrite):
                item.targets = targets
                item.acknowledged = [
                    replica for replica in item.acknowledged if replica in targets.recipients
                ]
                encoded = encode(item.write.siblings)
                store = build_store_request(number, item.write, encoded)
                for replica in targets.recipients:
                    if replica != node.name and replica not in item.acknowledged:
                        node.outbox.request_batch(replica, len(encoded)).stores.append(store)

    def _choose_targets(self, body: KeyRequestBody) -> TargetReplicas:
        node = self._node
        targets = node.ring.targets(body.key)
        if not allows_fallback_nodes(body, node.settings):
            return targets
        primaries, joint = targets.primaries, targets.joint_groups

        # ANY with strict quorums: a hint at the coordinator counts, but no other node acts as a
        # fallback.
        sloppy = node.settings.quorum is Quorum.SLOPPY
        fallbacks = node.ring.fallback_nodes(body.key) if sloppy else ()
        targets = choose_targets(primaries, fallbacks, node.is_alive, node.name)
        node.counters["stand_ins_asked"] += len(targets.primary_by_fallback)
        return replace(targets, joint_groups=joint) if joint else targets

    def _require_live_quorum(
        self, targets: TargetReplicas, quorum: QuorumRequirement
    ) -> list[NodeId]:
        """Check that the live targets can form a quorum; return the targets suspected dead.

        Raises QuorumUnreachable, before any side effect, if too few targets are alive.
        """
        node = self._node
        dead = [replica for replica in targets.recipients if not node.is_alive(replica)]
        if not dead and not targets.primary_by_fallback:
            return dead
        alive = [replica for replica in targets.recipients if replica not in dead]
        if quorum.count(alive) < quorum.replicas:
            raise QuorumUnreachable(quorum.replicas, quorum.count(alive))
        if targets.joint_groups and not quorum.is_met(alive, targets):
            fewest = min(
                sum(counts_toward_owner_quorum(replica, group, targets) for replica in alive)
                for group in targets.joint_groups
            )
            raise QuorumUnreachable(quorum.replicas, fewest)
        if not quorum.is_met(alive, targets):
            primaries = sum(replica not in targets.primary_by_fallback for replica in alive)
            raise QuorumUnreachable(quorum.primaries, primaries)
        return dead


# An operation, the primaries that were sent a heartbeat for it, and its deadline.
_WaitingOperation: TypeAlias = tuple[RequestId, KeyRequestBody, list[NodeId], int]


class RequestForwarder:
    """Forwards client operations to a replica of the key, and accepts forwarded operations.

    The replica's answer is relayed as it is, so ``Served.node`` names the node that really served.
    An operation is forwarded to one replica only: another coordinator would give a write a second
    dot. A retransmission to the same replica gets the same reply.
    """

    def __init__(self, node: Node, coordinator: Coordinator) -> None:
        self._node = node
        self._coordinator = coordinator
        # By sender and its process lifetime.
        self._duplicate_filters: dict[tuple[NodeId, int], DuplicateFilter] = {}
        # By number: the operations that wait for a first message from a primary.
        self._waiting: dict[int, _WaitingOperation] = {}

    def forward(
        self,
        now: Instant,
        request_id: RequestId,
        body: KeyRequestBody,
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
            needed = required_quorum(body, node.settings).replicas
            primaries = eligible_replicas(node, body, primaries)
            self._coordinator.require_capacity()
            # The message names the receiver's process lifetime, which must therefore be known.
            alive = [replica for replica in primaries if self._can_coordinate(replica)]
            if not alive and allows_fallback_nodes(body, node.settings):
                fallbacks = list(filter(self._can_coordinate, node.ring.fallback_nodes(body.key)))
                alive = fallbacks[: node.settings.n]
                if node.settings.quorum is Quorum.STRICT or node.name in alive:
                    alive = [node.name]
            if not alive:
                if self._contact_unknown_primaries(
                    now, request_id, body, primaries, needed, deadline_ns
                ):
                    return
                raise QuorumUnreachable(needed, 0)
        except OperationError as refusal:
            self._node.reply_with_error(request_id, refusal)
            return
        if alive[0] == node.name:
            self._coordinator.start_operation(now, request_id, body, deadline_ns)
            return
        now_ns = now.monotonic_ns
        fast = node.replica_times.exclude_slow_peers(now_ns, alive)
        target = node.coordinator_times.exclude_slow_peers(now_ns, fast)[0]
        budget_ns = self._time_budget_ns(now, body, deadline_ns)
        forwarded = PendingForward(request_id, needed, target, now_ns)
        number = node.pending.add(forwarded, now_ns + budget_ns, self._on_forward_timeout)
        node.start_retransmit_timer(now_ns, number)
        node.counters["forwarded"] += 1
        # The coordinator gives up a little sooner, so that its own answer arrives in time.
        message = forwarded.message = dynamo_pb2.Forward(
            number=number, budget_ns=budget_ns * 9 // 10, life=node.peer_lifetime_ids[target]
        )
        getattr(message, FIELD_BY_TYPE[type(body)]).CopyFrom(body)
        node.outbox.request_batch(target, body.ByteSize()).forwards.append(message)

    def on_first_contact(self, now: Instant, peer: NodeId) -> None:
        """Forward the operations that were waiting for a first message from ``peer``."""
        for number, (request_id, body, greeted, deadline_ns) in list(self._waiting.items()):
            if self._node.pending.get(number) is None:
                del self._waiting[number]  # timed out
            elif peer in greeted:
                del self._waiting[number]
                self._node.pending.remove(number)
                primaries = self._node.ring.preference_list(body.key)
                self.forward(now, request_id, body, primaries, deadline_ns)

    def _contact_unknown_primaries(
        self,
        now: Instant,
        request_id: RequestId,
        body: KeyRequestBody,
        primaries: tuple[NodeId, ...],
        needed: int,
        deadline_ns: int,
    ) -> bool:
        """Park the operation until a primary never heard from replies; False if there is none."""
        node = self._node
        if len(node.peers) <= ANNOUNCE_TO_ALL_MAX:
            return False  # all were contacted at startup, and none has answered
        uncontacted = [
            primary
            for primary in primaries
            if primary not in node.peer_lifetime_ids and node.is_alive(primary)
        ]
        if uncontacted:
            for primary in uncontacted:
                node.outbox.ensure_heartbeat(primary)
            until_ns = now.monotonic_ns + self._time_budget_ns(now, body, deadline_ns)
            number = node.pending.add(
                PendingForward(request_id, needed, ""), until_ns, self._on_forward_timeout
            )
            self._waiting[number] = request_id, body, uncontacted, deadline_ns
        return bool(uncontacted)

    def _time_budget_ns(self, now: Instant, body: KeyRequestBody, deadline_ns: int) -> int:
        return min(operation_timeout_ns(body, self._node.settings), deadline_ns - now.monotonic_ns)

    def on_forwarded_request(
        self, now: Instant, sender: NodeId, message: dynamo_pb2.Forward
    ) -> None:
        """Coordinate an operation forwarded by ``sender``; a write runs at most once.

        A message addressed to this node before its last restart is ignored: the earlier process may
        have coordinated it already, or have answered that it had no effect.
        """
        if message.life != self._node.lifetime_id:
            return
        life = (sender, message.number // REQUEST_IDS_PER_LIFETIME)
        origin = (sender, message.number)
        duplicates = self._duplicate_filters.setdefault(life, DuplicateFilter())
        if not duplicates.add_if_new(message.number):
            replies = self._node.forward_replies
            if origin not in replies:
                return  # still in progress, or very old
            if (reply := replies[origin]) is not None:
                self._node.outbox.batch_after_sync(sender, reply.ByteSize()).forwarded.append(reply)
                return
            del replies[origin]  # a read: its reply may be large, so it is redone and not kept
        kind = message.WhichOneof("request")
        assert kind is not None, "a forwarded message always contains a request"
        body: KeyRequestBody = getattr(message, kind)
        primary = self._node.name in self._node.ring.preference_list(body.key)
        if not primary and not allows_fallback_nodes(body, self._node.settings):
            text = f"{self._node.name} is not a replica of the key: the nodes' rings differ"
            self._node.reply_with_error(origin, Overloaded(text))
            return
        deadline_ns = now.monotonic_ns + message.budget_ns
        self._coordinator.start_operation(now, origin, body, deadline_ns)

    def _can_coordinate(self, replica: NodeId) -> bool:
        known = replica == self._node.name or replica in self._node.peer_lifetime_ids
        return known and self._node.is_alive(replica)

    def relay_reply(self, now: Instant, sender: NodeId, message: dynamo_pb2.Forwarded) -> None:
        pending = self._node.pending.get(message.number)
        if isinstance(pending, PendingForward) and pending.coordinator == sender:
            self._node.pending.remove(message.number)
            self._node.coordinator_times.record(now.monotonic_ns, sender, pending.began_ns)
            self._node.outbox.reply(pending.request_id, unpack_result(message))

    def _on_forward_timeout(self, now: Instant, item: PendingForward) -> None:
        """Fail an operation whose coordinator has not answered; it may have taken effect."""
        if item.coordinator:
            self._node.reply_with_error(item.request_id, QuorumTimeout(0, item.quorum_size))
        else:  # nothing was sent
            self._node.reply_with_error(item.request_id, QuorumUnreachable(item.quorum_size, 0))
