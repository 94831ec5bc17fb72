"""Quorum writes: store locally, send to the other replicas, reply after W acknowledgements."""

from leaderless.dynamo.hints import Handoff
from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import (
    AcceptedWrite,
    ChosenWrite,
    Need,
    Origin,
    PendingWrite,
    WriteBody,
)
from leaderless.dynamo.ring import Targets
from leaderless.dynamo.settings import Purge, Resolve
from leaderless.v1 import dynamo_pb2
from replication.errors import InvalidRequest, Overloaded, QuorumTimeout
from replication.protocol import VALUE_BYTES_MAX, Instant, NodeId
from replication.v1 import event_pb2, storage_pb2
from replication.values import counters_and_sets
from replication.values.versions import (
    Siblings,
    Version,
    Versions,
    VersionVector,
    context_timestamp_ns,
    decode_context,
    encode,
    encode_context,
)


def store_of(number: int, write: AcceptedWrite | ChosenWrite, encoded: bytes) -> dynamo_pb2.Store:
    """Return the message that asks another node to store ``write``."""
    store = dynamo_pb2.Store(number=number, key=write.key, siblings=encoded)
    if isinstance(write, ChosenWrite):
        store.chosen.CopyFrom(write.proposal)
    return store


class Writes:
    """Coordinates quorum writes, and stores hints for replicas that miss them."""

    def __init__(self, node: Node, handoff: Handoff) -> None:
        self._node = node
        self._handoff = handoff

    def begin(
        self,
        now: Instant,
        origin: Origin,
        body: WriteBody,
        wanted: Need,
        targets: Targets,
        dead: list[NodeId],
        deadline_ns: int,
    ) -> None:
        """Store the write here and send it on; ``dead`` nodes get a hint at once.

        Raises an OperationError if it is refused, before anything is stored or sent.
        """
        node = self._node
        absent = targets.stand_ins.get(node.name)
        if absent is not None:
            refusal = self._handoff.refusal(now, absent, body.key)
            if refusal is not None:
                raise Overloaded(f"{node.name} refused hints for {absent}: {refusal}")
        write = self._accept(now, body, stand_in=absent is not None)
        node.counters["writes"] += 1
        encoded = encode(write.siblings)
        if absent is None:
            node.merge_new(write.key, write.siblings, encoded, write.dot)
        else:
            self._handoff.stand_in(now, absent, write.key, write.siblings, encoded)
        deadline_ns = min(deadline_ns, now.monotonic_ns + node.settings.write_timeout_ns)
        self._send(now, PendingWrite(origin, wanted, targets, write, dead), encoded, deadline_ns)

    def settle(
        self, now: Instant, origin: Origin, write: ChosenWrite, wanted: Need, deadline_ns: int
    ) -> None:
        """Replicate a value chosen by Paxos so that plain reads see it, then answer.

        This node has it already. Cassandra's commit has a consistency level and hints, too.
        """
        targets = self._node.ring.targets(write.key)
        dead = [replica for replica in targets.asked if not self._node.alive(replica)]
        pending = PendingWrite(origin, wanted, targets, write, dead)
        self._send(now, pending, encode(write.siblings), deadline_ns)

    def _send(self, now: Instant, pending: PendingWrite, encoded: bytes, deadline_ns: int) -> None:
        """Send a write that is stored here to the other nodes."""
        node, targets = self._node, pending.targets
        number = node.pending.add(pending, deadline_ns, self.expire)
        pending.began_ns = now.monotonic_ns
        node.start_retransmit_timer(now.monotonic_ns, number)
        store = store_of(number, pending.write, encoded)
        for replica in targets.asked:
            if replica != node.name:
                stores = node.outbox.question(replica, len(encoded)).stores
                stores.append(store)
                if replica in targets.stand_ins:
                    stores[-1].hint_for = targets.stand_ins[replica]
        for replica in pending.hinted:
            # It is sent the write anyway, since it may be alive.
            self._handoff.remember(now, replica, pending.write.key)
        # Counted at once: no answer overtakes this node's own write (see ``Outbox``).
        self.stored(node.name, number, pending)

    def stored(self, replica: NodeId, number: int, pending: PendingWrite) -> None:
        """Handle an acknowledgement: the write is durable at ``replica``."""
        if pending.add(replica):
            self._reply(pending)
        if pending.complete():
            self._node.pending.remove(number)

    def expire(self, now: Instant, pending: PendingWrite) -> None:
        """Time out a write.

        Replicas that have not acknowledged get a hint, even if the client gets an error, which only
        means that replicas may hold the write. Cassandra does the same after a timeout.
        """
        self._node.counters["writes_incomplete"] += 1
        # If it was purged or moved away since, there is nothing to send.
        if self._node.encoded(pending.write.key):
            for primary in pending.missed():
                self._handoff.remember(now, primary, pending.write.key)
        if not pending.replied:
            timeout = QuorumTimeout(
                len(pending.need.counted(pending.acknowledged)), pending.need.replicas
            )
            self._node.fail(pending.origin, timeout)

    def _accept(self, now: Instant, body: WriteBody, *, stand_in: bool) -> AcceptedWrite:
        """Return the write of ``body`` with its dot. Nothing is stored yet.

        A retry is recognised by its write id while its version is still here, and keeps its dot. If
        that was replaced, or if the first attempt reached only other replicas, the retry is a
        separate write with a second dot. The first one's version stays as its sibling, and readers
        are shown one of the two.
        """
        node = self._node
        context = decode_context(body.key, body.context)
        replica = node.stand_ins if stand_in else node.replica
        stored = replica.siblings(body.key)
        if isinstance(body, storage_pb2.PutRequest) and body.update:
            size = len(replica.encoded(body.key))
            return self._accept_update(now, body, stored, context, size)
        version = stored.holding(body.write_id) if stored.versions else None
        if version is not None:
            node.counters["writes_recognised"] += 1
        else:
            self._require_room(body.key, stored, context)
            version = self._new_version(now, body, stored, context)
        dot = (version.dot.actor, version.dot.counter)
        is_delete = isinstance(body, storage_pb2.DeleteRequest)
        write, seen = node.versioning.accept(stored, version, context)
        return AcceptedWrite(body.key, dot, write, seen, is_delete)

    def _accept_update(
        self,
        now: Instant,
        body: storage_pb2.PutRequest,
        held: Siblings,
        context: VersionVector,
        size: int,
    ) -> AcceptedWrite:
        """Return the write for a counter or set update (see ``counters_and_sets``)."""
        node = self._node
        assert node.settings.versions is Versions.DVV, "CRDT updates are only admitted with dvv"
        counters_and_sets.require_form(body)
        version = counters_and_sets.recognised(held, body, node.actor)
        if version is not None:
            node.counters["writes_recognised"] += 1
        else:
            if size > VALUE_BYTES_MAX and body.update == counters_and_sets.ADD:
                raise InvalidRequest(
                    f"the set has {size} bytes, expected at most {VALUE_BYTES_MAX} before an add"
                )
            if body.update == counters_and_sets.REMOVE and not held.vector.includes(context):
                raise Overloaded(f"{node.name} has not seen the element to remove: try again")
            version = self._new_version(now, body, held, context)
            version.value = counters_and_sets.value_of(held, body, node.actor)
            version.tombstone = body.update == counters_and_sets.REMOVE
            version.update = body.update
        dot = (version.dot.actor, version.dot.counter)
        write = counters_and_sets.write_of(held, version, body.value, context)
        # A counter's version includes increments that this writer has not read.
        seen = context if body.update == counters_and_sets.INCREMENT else context.with_dot(*dot)
        return AcceptedWrite(body.key, dot, write, seen, is_delete=False)

    def _new_version(
        self, now: Instant, body: WriteBody, held: Siblings, context: VersionVector
    ) -> Version:
        node = self._node
        actor, counter = node.next_dot(body.key, context)
        is_delete = isinstance(body, storage_pb2.DeleteRequest)
        return Version(
            value=b"" if isinstance(body, storage_pb2.DeleteRequest) else body.value,
            tombstone=is_delete,
            write_id=body.write_id,
            dot=storage_pb2.Dot(actor=actor, counter=counter),
            timestamp_ns=self._timestamp_ns(now, body, held),
        )

    def _timestamp_ns(self, now: Instant, body: WriteBody, held: Siblings) -> int:
        settings = self._node.settings
        read_ns = held.newest_ns()
        if settings.versions is Versions.HLC:
            read_ns = max(read_ns, context_timestamp_ns(body.context))
        timestamp_ns = self._node.versioning.timestamp_ns(now.wall_ns, read_ns)
        # Sibling versioning needs no timestamp, but ``resolve = "lww"`` and tombstone purging do.
        is_delete = (
            isinstance(body, storage_pb2.DeleteRequest) or body.update == storage_pb2.UPDATE_REMOVE
        )
        if settings.resolve is Resolve.LWW or (is_delete and settings.purge is not Purge.NEVER):
            return timestamp_ns or now.wall_ns
        return timestamp_ns

    def _reply(self, pending: PendingWrite) -> None:
        write = pending.write
        if isinstance(write, ChosenWrite):
            if isinstance(write.answer, storage_pb2.CompareAndSetResponse):
                self._node.counters["compare_and_sets"] += 1
                served = self._node.served(pending.acknowledged, pending.targets)
                write.answer.served.CopyFrom(served)
            self._node.answer(pending.origin, write.answer)
            return
        # Return the writer's context: the key's current vector covers more than it has read.
        hybrid = self._node.settings.versions is Versions.HLC
        newest_ns = write.siblings.newest_ns() if hybrid else 0
        context = encode_context(write.key, write.seen, newest_ns)
        served = self._node.served(pending.acknowledged, pending.targets)
        dot = write.siblings.versions[write.dot].dot
        kind = storage_pb2.DeleteResponse if write.is_delete else storage_pb2.PutResponse
        self._node.answer(pending.origin, kind(context=context, served=served, dot=dot))

    def _require_room(self, key: str, held: Siblings, context: VersionVector) -> None:
        limit = self._node.settings.siblings_max
        if len(held.versions) < limit:
            return
        staying = self._node.versioning.staying(held, context)
        if staying >= limit:
            self._node.observe(event_pb2.SiblingsExcessive(key=key, siblings=staying, refused=True))
            raise InvalidRequest(
                f"the key has {len(held.versions)} siblings, at most {limit} are kept: "
                "read it and write with the context of that read"
            )
