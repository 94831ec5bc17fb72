"""Dynamo-style nodes that each violate one guarantee, to test that the checkers catch them.

Run one with ``--leaderless tests.support.faulty.broken_dynamo:acknowledges_after_one``.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from google.protobuf.message import Message

from leaderless.dynamo import DynamoCore, backend
from leaderless.dynamo.quorum import (
    AcceptedWrite,
    PendingRequestTable,
    PendingT,
    PendingWrite,
    QuorumRequirement,
    WriteBody,
)
from leaderless.v1 import dynamo_pb2
from replication.protocol import Effect, Instant, NodeId, Persist, Saved, Send
from replication.values.versions import (
    LastWriteWins,
    Siblings,
    Version,
    VersionVector,
    decode,
    siblings_from_single_write,
)


class _QuorumOfOneTable(PendingRequestTable):
    def add(
        self, item: PendingT, deadline_ns: int, on_timeout: Callable[[Instant, PendingT], None]
    ) -> int:
        if isinstance(item, PendingWrite):
            item.quorum = QuorumRequirement(1, 0)
        return super().add(item, deadline_ns, on_timeout)


class AcknowledgesAfterOne(DynamoCore):
    """Acknowledges when its own copy is stored, and still claims W."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        self._node.pending = _QuorumOfOneTable(self._node.request_numbers)
        return effects


class ReplicatesInTheBackground(AcknowledgesAfterOne):
    """Also delays replication until the next heartbeat.

    So writes acknowledged shortly before a crash or a partition exist on no other node.
    """

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        self._held_back: list[Effect] = []
        return super().start(now, saved)

    def wake(self, now: Instant) -> list[Effect]:
        due, self._held_back = self._held_back, []
        return [*super().wake(now), *due]

    def flush(self, now: Instant) -> list[Effect]:
        effects = super().flush(now)
        for effect in effects:
            if isinstance(effect, Send):
                assert isinstance(effect.message, dynamo_pb2.DynamoMessage)
                stores = list(effect.message.batch.stores)
                if stores:
                    batch = dynamo_pb2.Batch(stores=stores)
                    message = dynamo_pb2.DynamoMessage(life=effect.message.life, batch=batch)
                    self._held_back.append(Send(effect.to, message))
                    effect.message.batch.ClearField("stores")
        return effects


class RepairOverwrites(DynamoCore):
    """Overwrites its versions with a read repair instead of merging them."""

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        assert isinstance(message, dynamo_pb2.DynamoMessage)
        for repair in message.batch.repairs:
            replica = self._node.replica
            replica._encoded.pop(repair.key, None)
            replica._decoded.pop(repair.key, None)
            replica.merge(repair.key, decode(repair.siblings), repair.siblings)
        return super().receive(now, sender, message)


class RepliesAndNeverRepairs(DynamoCore):
    """Claims blocking read repair, but replies at once and never repairs."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        reads = self._coordinator.reads
        reads._on_quorum_reached = (  # type: ignore[method-assign]
            lambda now, number, read: reads._reply(now, read)
        )
        reads._repair_stale_replicas = lambda now, read: None  # type: ignore[method-assign]
        return effects


class ReusesDots(DynamoCore):
    """Derives a new dot from the client's context, ignoring the dots that it has issued."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        writes, original = self._coordinator.writes, self._coordinator.writes._new_version

        def from_what_was_read(
            now: Instant, body: WriteBody, stored: Siblings, context: VersionVector
        ) -> Version:
            version = original(now, body, stored, context)
            version.dot.counter = 1 + context.max_counter(version.dot.actor)
            return version

        writes._new_version = from_what_was_read  # type: ignore[method-assign]
        return effects


class SendsBeforeItPersists(DynamoCore):
    """Sends messages and replies before the disk write that they depend on."""

    def flush(self, now: Instant) -> list[Effect]:
        effects = super().flush(now)
        return sorted(effects, key=lambda effect: isinstance(effect, Persist))


class ContextCoversTheUnread(DynamoCore):
    """Answers a write with the vector of the key, as if the writer had read all its siblings."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        writes, original = self._coordinator.writes, self._coordinator.writes._accept_write

        def accept(now: Instant, body: WriteBody, *, stand_in: bool) -> AcceptedWrite:
            write = original(now, body, stand_in=stand_in)
            known = self._node.replica.siblings(body.key).vector
            version = write.siblings.versions[write.dot]
            write.siblings = siblings_from_single_write(version, known.join(write.siblings.vector))
            return write

        writes._accept_write = accept  # type: ignore[method-assign]
        return effects


class DropsSiblings(DynamoCore):
    """Drops siblings by the wall clock, and claims to keep them all."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        clock = LastWriteWins()

        def merge(stored: Siblings, incoming: Siblings) -> Siblings:
            return clock.merge(stored, incoming)

        self._node.replica._versioning.merge = merge  # type: ignore[method-assign]
        return effects


class ForgetsPromises(DynamoCore):
    """Its Paxos acceptors promise every ballot and accept every proposal."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        acceptors = self._acceptors
        prepare, propose = acceptors.prepare, acceptors.propose

        def forget(key: str) -> None:
            if acceptors.has_record(key):
                acceptors._records[key].ClearField("promised")

        def prepare_without_promise(key: str, ballot: dynamo_pb2.Ballot) -> dynamo_pb2.Promise:
            forget(key)
            return prepare(key, ballot)

        def propose_without_promise(key: str, proposal: dynamo_pb2.Proposal) -> dynamo_pb2.Verdict:
            forget(key)
            return propose(key, proposal)

        acceptors.prepare, acceptors.propose = prepare_without_promise, propose_without_promise  # type: ignore[method-assign]
        return effects


class HidesAcceptedProposals(DynamoCore):
    """Its Paxos acceptors omit accepted proposals from their promises."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        prepare = self._acceptors.prepare

        def silent(key: str, ballot: dynamo_pb2.Ballot) -> dynamo_pb2.Promise:
            promise = prepare(key, ballot)
            promise.ClearField("accepted")
            return promise

        self._acceptors.prepare = silent  # type: ignore[method-assign]
        return effects


def _broken_backend(name: str, create: Any) -> Any:
    return replace(backend, name=name, create=create)


acknowledges_after_one = _broken_backend("acknowledges-after-one", AcknowledgesAfterOne)
replicates_in_the_background = _broken_backend(
    "replicates-in-the-background", ReplicatesInTheBackground
)
repair_overwrites = _broken_backend("repair-overwrites", RepairOverwrites)
replies_and_never_repairs = _broken_backend("replies-and-never-repairs", RepliesAndNeverRepairs)
reuses_dots = _broken_backend("reuses-dots", ReusesDots)
sends_before_it_persists = _broken_backend("sends-before-it-persists", SendsBeforeItPersists)
context_covers_the_unread = _broken_backend("context-covers-the-unread", ContextCoversTheUnread)
keeps_one_of_two = _broken_backend("keeps-one-of-two", DropsSiblings)
forgets_promises = _broken_backend("forgets_promises", ForgetsPromises)
leaves_it_half_done = _broken_backend("leaves_it_half_done", HidesAcceptedProposals)
