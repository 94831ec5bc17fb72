"""Forwards an operation from a node that does not store its key to one that does (Dynamo §4.5).

A write has one coordinator at a time, because a second one would give it a second dot. It moves to
another replica only after a refusal, which is final: a duplicate of the message gets the same
reply. Instead, a write waits for a slow coordinator until the client's deadline, unless that
coordinator is suspected or disconnected after ``write_timeout``. A read has no effect, so it also
goes to another replica if the first is late.

A replica whose connection is closed is chosen only if no other can coordinate. Unless
``notices_closed`` is set, it is not suspected for that: quorums, fallback nodes and hints follow
the failure detector alone.

At the coordinator, the operation waits for admission like one from a client
(``replication.node.forwarded``).
"""

from dataclasses import replace

from leaderless.dynamo.coordinator import Coordinator
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import (
    DuplicateFilter,
    KeyRequestBody,
    PendingForward,
    allows_fallback_nodes,
    describe_expired_timeout,
    operation_timeout_ns,
    required_quorum,
)
from leaderless.dynamo.regions import eligible_replicas
from leaderless.dynamo.settings import Quorum
from leaderless.v1 import dynamo_pb2
from replication.errors import (
    ForwardingTimeout,
    OperationError,
    QuorumUnreachable,
    TryAgain,
)
from replication.node.forwarded import ForwardedRequest
from replication.node.messages import FIELD_BY_TYPE, unpack_result
from replication.protocol import REQUEST_IDS_PER_LIFETIME, Instant, NodeId, RequestId
from replication.v1 import storage_pb2


class RequestForwarder:
    """Forwards client operations to a replica of the key, and accepts forwarded operations.

    The replica's answer is relayed as it is, so ``Served.node`` names the node that really served.
    """

    def __init__(self, node: Node, coordinator: Coordinator) -> None:
        self._node = node
        self._coordinator = coordinator
        # By sender and its process lifetime.
        self._duplicate_filters: dict[tuple[NodeId, int], DuplicateFilter] = {}
        self._received: list[ForwardedRequest] = []  # not yet passed to admission control
        # Peers whose connection has closed, each with whether it has opened again.
        self._disconnected: dict[NodeId, bool] = {}

    def forward(
        self, now: Instant, request_id: RequestId, body: KeyRequestBody, deadline_ns: int
    ) -> None:
        """Send the operation to the first primary of its key that is connected and not slow.

        That node checks whether a quorum is reachable. If this node has not heard from a primary
        yet, as after its start, the operation waits for the first contact.
        """
        node, now_ns = self._node, now.monotonic_ns
        try:
            needed = required_quorum(body, node.settings).replicas
            self._coordinator.require_capacity()
        except OperationError as refusal:
            node.reply_with_error(request_id, refusal)
            return
        timeout_at_ns = min(deadline_ns, now_ns + operation_timeout_ns(body, node.settings))
        halfway_ns = (now_ns + timeout_at_ns) // 2
        if isinstance(body, storage_pb2.GetRequest):
            deadline_ns = timeout_at_ns
        self._route(now, PendingForward(request_id, body, needed, halfway_ns, deadline_ns))

    def on_connection_changed(self, peer: NodeId, is_open: bool) -> None:
        self._disconnected[peer] = is_open

    def on_peer_heard(self, peer: NodeId) -> None:
        """Use a peer again at its first message after its connection has opened.

        Only that message gives its process lifetime. An earlier one may be from the dead process.
        """
        if self._disconnected.get(peer):
            del self._disconnected[peer]

    def on_first_contact(self, now: Instant, peer: NodeId) -> None:
        """Forward the operations that were waiting for a first message from ``peer``."""
        for number, item in self._node.pending.items():
            if isinstance(item, PendingForward) and not item.sent and peer in self._primaries(item):
                self._node.pending.remove(number)
                self._route(now, item)

    def on_overdue(self, now_ns: int, number: int, operation: PendingForward) -> None:
        """Look for a further coordinator of an operation whose retransmission timer has fired."""
        if not operation.sent:
            self._contact_unknown_primaries(operation)
        elif self._should_hedge(now_ns, operation):
            excluded = (self._node.name, *operation.tried)
            primaries = self._connected(self._live_primaries(operation))
            if others := [peer for peer in primaries if peer not in excluded]:
                self._send(now_ns, number, operation, others)

    def relay_reply(self, now: Instant, sender: NodeId, message: dynamo_pb2.Forwarded) -> None:
        """Pass a coordinator's result to the client, or try another replica after a refusal."""
        node = self._node
        operation = node.pending.get(message.number)
        if not isinstance(operation, PendingForward) or sender not in operation.sent:
            return
        was_asked_last = sender == next(reversed(operation.sent))
        sent_ns, _ = operation.sent.pop(sender)
        node.coordinator_times.record(now.monotonic_ns, sender, sent_ns)
        result = unpack_result(message)
        # These errors are definite, and another replica might not return them. After load shedding
        # only the client retries, since it has a budget for that.
        if not isinstance(result, TryAgain | QuorumUnreachable):
            node.pending.remove(message.number)
            node.outbox.reply(operation.request_id, result)
        elif was_asked_last:  # otherwise the read has moved on already
            node.pending.remove(message.number)
            self._route(now, replace(operation, sent={}, refusal=result))

    def on_forwarded_request(self, sender: NodeId, message: dynamo_pb2.Forward) -> None:
        """Accept an operation forwarded by ``sender``; a write runs at most once.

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
        if self._node.is_stopping:
            self._node.reply_with_error(origin, TryAgain(f"{self._node.name} is stopping"))
            return
        kind = message.WhichOneof("request")
        assert kind is not None, "a forwarded message always contains a request"
        if message.budget_ns <= 0:
            # Admission control would take this late retransmission for a sign of overload.
            error = TryAgain(f"the request reached {self._node.name} after its deadline")
            self._node.reply_with_error(origin, error)
            return
        self._received.append(ForwardedRequest(origin, getattr(message, kind), message.budget_ns))

    def take_received(self) -> list[ForwardedRequest]:
        """Return the forwarded operations that were accepted since the last call."""
        received, self._received = self._received, []
        return received

    def coordinate(self, now: Instant, request: ForwardedRequest, deadline_ns: int) -> None:
        """Start an admitted operation. The ring may have changed while it waited."""
        origin, body = request.origin, request.body
        primary = self._node.name in self._node.ring.preference_list(body.key)
        if not primary and not allows_fallback_nodes(body, self._node.settings):
            text = f"{self._node.name} is not a replica of the key: the nodes' rings differ"
            self._node.reply_with_error(origin, TryAgain(text))
            return
        self._coordinator.start_operation(now, origin, body, deadline_ns)

    # Routing.

    def _should_hedge(self, now_ns: int, operation: PendingForward) -> bool:
        """Return whether to send a late operation to one more coordinator.

        A coordinator that still sends other messages is probably just busy. It gets more time,
        since repeating its reads elsewhere would add to the load.
        """
        if not isinstance(operation.body, storage_pb2.GetRequest):
            return False
        silent_since_ns = now_ns - self._node.settings.retransmit_ns
        is_silent = all(self._node.heard_ns[peer] <= silent_since_ns for peer in operation.sent)
        return is_silent or now_ns >= operation.halfway_ns

    def _route(self, now: Instant, operation: PendingForward) -> None:
        """Find a coordinator for an operation that is not pending and has had no effect."""
        node, now_ns = self._node, now.monotonic_ns
        primaries = self._live_primaries(operation)
        # Wait for a primary for only half of the time, since a fallback or retry needs the rest.
        if (
            operation.tried.issuperset(self._connected(primaries))
            and now_ns < operation.halfway_ns
            and self._contact_unknown_primaries(operation)
        ):
            number = node.pending.add(operation, operation.halfway_ns, self._route)
            node.start_retransmit_timer(now_ns, number)
            return
        candidates = primaries or self._live_fallbacks(operation.body)
        candidates = self._connected(candidates) or candidates
        untried = [peer for peer in candidates if peer not in operation.tried]
        if not untried or now_ns >= operation.deadline_ns:
            self._refuse(operation, untried)
        elif node.name in untried:
            self._coordinator.start_operation(
                now, operation.request_id, operation.body, operation.deadline_ns
            )
        else:
            timeout_at_ns = self._timeout_at_ns(now_ns, operation)
            number = operation.number = node.pending.add(operation, timeout_at_ns, self._on_timeout)
            node.start_retransmit_timer(now_ns, number)
            node.counters["forwarded"] += not operation.tried
            self._send(now_ns, number, operation, untried)

    def _send(
        self, now_ns: int, number: int, operation: PendingForward, candidates: list[NodeId]
    ) -> None:
        """Send the operation to the first of ``candidates`` that is not slow."""
        node, body = self._node, operation.body
        fast = node.replica_times.exclude_slow_peers(now_ns, candidates)
        target = node.coordinator_times.exclude_slow_peers(now_ns, fast)[0]
        # The coordinator gives up a little sooner, so that its own answer arrives in time.
        budget_ns = (operation.deadline_ns - now_ns) * 9 // 10
        life = node.peer_lifetime_ids[target]
        message = dynamo_pb2.Forward(number=number, budget_ns=budget_ns, life=life)
        getattr(message, FIELD_BY_TYPE[type(body)]).CopyFrom(body)
        operation.tried.add(target)
        operation.sent[target] = now_ns, message
        node.outbox.request_batch(target, body.ByteSize()).forwards.append(message)

    def _contact_unknown_primaries(self, operation: PendingForward) -> bool:
        """Ask each primary that is neither known nor suspected to reply; False if there is none."""
        node = self._node
        unknown = [
            primary
            for primary in self._primaries(operation)
            if node.is_alive(primary) and not self._can_coordinate(primary)
        ]
        for primary in unknown:
            node.outbox.request_heartbeat(primary)
        return bool(unknown)

    def _primaries(self, operation: PendingForward) -> tuple[NodeId, ...]:
        body = operation.body
        return eligible_replicas(self._node, body, self._node.ring.preference_list(body.key))

    def _live_primaries(self, operation: PendingForward) -> list[NodeId]:
        return list(filter(self._can_coordinate, self._primaries(operation)))

    def _live_fallbacks(self, body: KeyRequestBody) -> list[NodeId]:
        node = self._node
        if not allows_fallback_nodes(body, node.settings):
            return []
        if node.settings.quorum is Quorum.STRICT:
            return [node.name]
        fallbacks = list(filter(self._can_coordinate, node.ring.fallback_nodes(body.key)))
        return fallbacks[: node.settings.n]

    def _connected(self, peers: list[NodeId]) -> list[NodeId]:
        return [peer for peer in peers if peer not in self._disconnected]

    def _can_coordinate(self, replica: NodeId) -> bool:
        # The message names the receiver's process lifetime, which must therefore be known.
        known = replica == self._node.name or replica in self._node.peer_lifetime_ids
        return known and self._node.is_alive(replica)

    def _refuse(self, operation: PendingForward, untried: list[NodeId]) -> None:
        node, request_id = self._node, operation.request_id
        if operation.refusal is not None:  # its coordinator has counted it
            node.outbox.reply(request_id, operation.refusal)
        elif untried:
            node.reply_with_error(request_id, TryAgain("the deadline passed before forwarding"))
        else:
            node.reply_with_error(request_id, QuorumUnreachable(operation.quorum_size, 0))

    def _timeout_at_ns(self, now_ns: int, operation: PendingForward) -> int:
        timeout_ns = operation_timeout_ns(operation.body, self._node.settings)
        return min(operation.deadline_ns, now_ns + timeout_ns)

    def _on_timeout(self, now: Instant, operation: PendingForward) -> None:
        """Wait longer for a live coordinator, or fail an operation that may have taken effect."""
        node, now_ns = self._node, now.monotonic_ns
        first_sent_ns = min((sent_ns for sent_ns, _ in operation.sent.values()), default=now_ns)
        is_awaited = any(map(node.is_alive, self._connected([*operation.sent])))
        if is_awaited and now_ns < operation.deadline_ns:
            timeout_at_ns = self._timeout_at_ns(now_ns, operation)
            node.pending.extend(operation.number, operation, timeout_at_ns, self._on_timeout)
            return
        message = f"no answer from {' or '.join(operation.sent)}"
        is_read = isinstance(operation.body, storage_pb2.GetRequest)
        timeout = describe_expired_timeout(now_ns - first_sent_ns, node.settings, is_read=is_read)
        if timeout and (is_read or not is_awaited):
            message += f" within {timeout}"
        error = ForwardingTimeout(message, operation.quorum_size)
        self._node.reply_with_error(operation.request_id, error)
