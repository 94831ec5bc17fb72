"""Quorum writes: store locally, send to the other replicas, reply after W acknowledgements."""

from leaderless.dynamo.hints import HintedHandoff
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import (
    AcceptedWrite,
    ChosenWrite,
    Origin,
    PendingWrite,
    QuorumRequirement,
    WriteBody,
    describe_expired_timeout,
)
from leaderless.dynamo.ring import TargetReplicas
from leaderless.dynamo.settings import CompareAndSet, Resolve
from leaderless.v1 import dynamo_pb2
from replication.errors import InvalidRequest, QuorumTimeout, TooManySiblings, TryAgain
from replication.protocol import VALUE_BYTES_MAX, Instant, NodeId
from replication.v1 import event_pb2, storage_pb2
from replication.values import counters_and_sets
from replication.values.versions import (
    TIMESTAMP_NS_MAX,
    Siblings,
    Version,
    Versions,
    VersionVector,
    context_timestamp_ns,
    decode_context,
    dot_of,
    encode,
    encode_context,
)
from replication.values.write_ids import require_retry_of


def build_store_request(
    number: int, write: AcceptedWrite | ChosenWrite, encoded: bytes
) -> dynamo_pb2.Store:
    store = dynamo_pb2.Store()
    store.number, store.key, store.siblings = number, write.key, encoded
    if isinstance(write, ChosenWrite):
        store.chosen.CopyFrom(write.proposal)
    return store


class WriteCoordinator:
    """Coordinates quorum writes, and stores hints for replicas that miss them."""

    def __init__(self, node: Node, handoff: HintedHandoff) -> None:
        self._node = node
        self._handoff = handoff
        self._has_hybrid_clock = node.settings.versions is Versions.HLC
        # Voldemort's timestamps decide only between versions of different coordinators.
        self._supersedes_stored = (
            node.settings.reads_versions_first
            or node.settings.compare_and_set is CompareAndSet.COORDINATOR
        )

    def start_write(
        self,
        now: Instant,
        origin: Origin,
        body: WriteBody,
        quorum: QuorumRequirement,
        targets: TargetReplicas,
        dead: list[NodeId],
        deadline_ns: int,
        *,
        is_conditional: bool = False,
    ) -> None:
        """Start a quorum write: store it locally and send it to the other replicas.

        Hints are stored at once for the nodes in ``dead``. Raises OperationError if the write is
        refused, before anything is stored or sent. If ``is_conditional``, ``body`` stands for a
        compare-and-set that has passed its check.
        """
        node = self._node
        absent = targets.primary_by_fallback.get(node.name)
        if absent is not None:
            refusal = self._handoff.refusal_reason(now, absent, body.key)
            if refusal is not None:
                raise TryAgain(f"{node.name} refused hints for {absent}: {refusal}")
        write = self._accept_write(now, body, stand_in=absent is not None)
        write.is_conditional = is_conditional
        node.counters["writes"] += 1
        encoded = encode(write.siblings)
        if absent is None:
            node.merge_new_write(write.key, write.siblings, encoded, write.dot)
        else:
            self._handoff.store_as_fallback(now, absent, write.key, write.siblings, encoded)
        deadline_ns = min(deadline_ns, now.monotonic_ns + node.settings.write_timeout_ns)
        pending = PendingWrite(origin, quorum, targets, write, dead)
        self._send_to_replicas(now, pending, encoded, deadline_ns)

    def replicate_paxos_value(
        self,
        now: Instant,
        origin: Origin,
        write: ChosenWrite,
        quorum: QuorumRequirement,
        deadline_ns: int,
    ) -> None:
        """Replicate a value chosen by Paxos so that plain reads see it, then answer.

        This node has it already. Cassandra's commit has a consistency level and hints, too.
        """
        targets = self._node.ring.targets(write.key)
        dead = [replica for replica in targets.recipients if not self._node.is_alive(replica)]
        pending = PendingWrite(origin, quorum, targets, write, dead)
        self._send_to_replicas(now, pending, encode(write.siblings), deadline_ns)

    def _send_to_replicas(
        self, now: Instant, pending: PendingWrite, encoded: bytes, deadline_ns: int
    ) -> None:
        """Send a write that this node has already stored to the other replicas of its key."""
        node, targets = self._node, pending.targets
        number = node.pending.add(pending, deadline_ns, self.on_write_timeout)
        pending.began_ns = now.monotonic_ns
        node.start_retransmit_timer(now.monotonic_ns, number)
        store = build_store_request(number, pending.write, encoded)
        for replica in targets.recipients:
            if replica != node.name:
                if targets.primary_by_fallback:
                    store.hint_for = targets.primary_by_fallback.get(replica, "")
                node.outbox.request_store(replica, store, len(encoded))
        for replica in pending.hinted:
            # A suspected replica may be alive, so the loop above sends it the write as well.
            self._handoff.store_hint(now, replica, pending.write.key)
        # This node's copy counts towards the quorum before it is on disk. That is safe, because
        # ``Outbox`` sends a reply only after the disk writes of the same round.
        self.on_store_ack(node.name, number, pending)

    def on_store_ack(self, replica: NodeId, number: int, pending: PendingWrite) -> None:
        if pending.record_ack(replica):
            self._reply(pending)
        if pending.is_fully_acknowledged():
            self._node.pending.remove(number)

    def on_write_timeout(self, now: Instant, pending: PendingWrite) -> None:
        """Time out a write.

        Replicas that have not acknowledged get a hint, even if the client gets an error, which only
        means that replicas may hold the write. Cassandra does the same after a timeout.
        """
        self._node.counters["writes_incomplete"] += 1
        # If it was purged or moved away since, there is nothing to send.
        if self._node.encoded_versions(pending.write.key):
            for primary in pending.primaries_needing_hint():
                self._handoff.store_hint(now, primary, pending.write.key)
        if not pending.replied:
            got, needed = pending.quorum.shortfall(pending.acknowledged, pending.targets)
            waited_ns = now.monotonic_ns - pending.began_ns
            timeout = describe_expired_timeout(waited_ns, self._node.settings, is_read=False)
            self._node.reply_with_error(pending.origin, QuorumTimeout(got, needed, timeout=timeout))

    def _accept_write(self, now: Instant, body: WriteBody, *, stand_in: bool) -> AcceptedWrite:
        """Assign a dot to a client's put or delete, and return the write without storing it.

        A retry is recognised by its write id and keeps its dot, as long as this node still has the
        version of the first attempt. If that version was replaced, or reached only other replicas,
        the retry is a separate write with a second dot. The first attempt's version stays as its
        sibling, and readers are shown one of the two.

        Raises InvalidRequest if the stored version with this write id has a different value.
        """
        node = self._node
        key, replica = body.key, node.fallback_store if stand_in else node.replica
        stored = replica.siblings(key)
        context = decode_context(key, body.context, stored.seen)
        if isinstance(body, storage_pb2.PutRequest) and body.update:
            size = len(replica.encoded_versions(key))
            return self._accept_update(now, body, stored, context, size)
        version = stored.find_write(body.write_id) if stored.versions else None
        if version is not None:
            require_retry_of(version, body)
            node.counters["writes_recognised"] += 1
        else:
            self._enforce_sibling_limit(key, stored, context)
            version = self._new_version(now, body, stored, context)
        write, seen = node.versioning.accept_write(stored, version, context)
        is_delete = not isinstance(body, storage_pb2.PutRequest)
        return AcceptedWrite(key, dot_of(version), write, seen, is_delete)

    def _accept_update(
        self,
        now: Instant,
        body: storage_pb2.PutRequest,
        stored: Siblings,
        context: VersionVector,
        size: int,
    ) -> AcceptedWrite:
        """Assign a dot to a counter or set update, and return the write without storing it."""
        node = self._node
        assert node.settings.versions is Versions.DVV, "CRDT updates are only admitted with dvv"
        counters_and_sets.validate_update(body)
        version = counters_and_sets.find_applied_update(stored, body, node.actor)
        if version is not None:
            require_retry_of(version, body)
            node.counters["writes_recognised"] += 1
        else:
            if size > VALUE_BYTES_MAX and body.update == counters_and_sets.ADD:
                raise InvalidRequest(
                    f"the set has {size} bytes, expected at most {VALUE_BYTES_MAX} before an add"
                )
            if body.update == counters_and_sets.REMOVE and not stored.vector.includes(context):
                raise TryAgain(f"{node.name} has not seen the element to remove: try again")
            version = self._new_version(now, body, stored, context)
            version.value = counters_and_sets.updated_value(stored, body, node.actor)
            version.tombstone = body.update == counters_and_sets.REMOVE
            version.update = body.update
            version.deleted_ns = now.wall_ns if version.tombstone else 0
        dot = dot_of(version)
        write = counters_and_sets.build_update_write(stored, version, body.value, context)
        if body.update == counters_and_sets.REMOVE:
            # An earlier removal that reached no quorum may have removed the element here, and its
            # dots are no longer known. Only the whole state is sure to cover them.
            write = node.versioning.merge(stored, write)
        # A counter's version includes increments that this writer has not read.
        seen = context if body.update == counters_and_sets.INCREMENT else context.with_dot(*dot)
        return AcceptedWrite(body.key, dot, write, seen, is_delete=False)

    def _new_version(
        self, now: Instant, body: WriteBody, stored: Siblings, context: VersionVector
    ) -> Version:
        # Setting fields takes half as long as passing messages to the constructor.
        version = Version()
        version.timestamp_ns = self._timestamp_ns(now, body, stored)
        if self._supersedes_stored and version.timestamp_ns:
            version.timestamp_ns = max(version.timestamp_ns, stored.newest_timestamp_ns() + 1)
        version.write_id.CopyFrom(body.write_id)
        dot = version.dot
        dot.actor, dot.counter = self._node.next_dot(body.key, context)
        if isinstance(body, storage_pb2.PutRequest):
            version.value = body.value
        else:
            version.tombstone, version.deleted_ns = True, now.wall_ns
        return version

    def _timestamp_ns(self, now: Instant, body: WriteBody, stored: Siblings) -> int:
        settings = self._node.settings
        if body.timestamp_ns > 0 and settings.versions is Versions.LWW:
            return min(body.timestamp_ns, TIMESTAMP_NS_MAX)
        read_ns = 0
        if self._has_hybrid_clock:
            read_ns = max(stored.newest_timestamp_ns(), context_timestamp_ns(body.context))
        if timestamp_ns := self._node.versioning.timestamp_ns(now.wall_ns, read_ns):
            return timestamp_ns
        # Sibling versioning needs no timestamp, but ``resolve = "lww"`` does.
        return now.wall_ns if settings.resolve is Resolve.LWW else 0

    def _reply(self, pending: PendingWrite) -> None:
        write = pending.write
        if isinstance(write, ChosenWrite):
            if isinstance(write.answer, storage_pb2.CompareAndSetResponse):
                self._node.counters["compare_and_sets"] += 1
                served = self._node.build_served_by_message(pending.acknowledged, pending.targets)
                write.answer.served.CopyFrom(served)
            self._node.send_reply(pending.origin, write.answer)
            return
        served = self._node.build_served_by_message(pending.acknowledged, pending.targets)
        if write.is_conditional:
            self._node.counters["compare_and_sets"] += 1
            self._node.send_reply(pending.origin, storage_pb2.CompareAndSetResponse(served=served))
            return
        # Return the writer's context: the key's current vector covers more than it has read.
        newest_ns = write.siblings.newest_timestamp_ns() if self._has_hybrid_clock else 0
        response = storage_pb2.DeleteResponse() if write.is_delete else storage_pb2.PutResponse()
        response.context = encode_context(write.key, write.seen, newest_ns)
        response.served.CopyFrom(served)
        response.dot.CopyFrom(write.siblings.versions[write.dot].dot)
        self._node.send_reply(pending.origin, response)

    def _enforce_sibling_limit(self, key: str, stored: Siblings, context: VersionVector) -> None:
        limit = self._node.settings.siblings_max
        if len(stored.versions) < limit:
            return
        staying = self._node.versioning.count_surviving_siblings(stored, context)
        if staying >= limit:
            excessive = event_pb2.SiblingsExcessive(key=key, siblings=staying, refused=True)
            self._node.emit_event(excessive)
            raise TooManySiblings(
                f"the key has {len(stored.versions)} siblings, at most {limit} are kept: "
                "read it and write with the context of that read"
            )
