"""Dynamo-style nodes with one classic bug each, for the fuzzer to find.

Scenarios name them as ``leaderless = "tests.support.faulty.planted_dynamo:repair_overwrites"``.
They are checked with the invariants of the correct core.
"""

from collections.abc import Callable
from dataclasses import replace
from itertools import count
from random import Random

from google.protobuf.message import Message

from leaderless.dynamo import DynamoCore, DynamoSettings, backend
from leaderless.dynamo.invariants import invariants
from leaderless.dynamo.quorum import ChosenWrite, Origin, PendingWrite, QuorumRequirement
from leaderless.v1 import dynamo_pb2
from replication.protocol import (
    Backend,
    Effect,
    Instant,
    Membership,
    NodeId,
    ProcessLifetime,
    Put,
    Saved,
)
from tests.support.faulty.broken_dynamo import (
    DropsSiblings,
    RepairOverwrites,
    SendsBeforeItPersists,
)

__all__ = ["invariants"]  # found by replication.running.simulation.invariants


class LosesContexts(DynamoCore):
    """Drops the causal context of a forwarded write.

    The write then supersedes nothing, so the versions that its client had read stay as siblings.
    """

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        assert isinstance(message, dynamo_pb2.DynamoMessage), "the host parses our message type"
        if message.batch.forwards:
            # Other recipients share the message object, so modify a copy.
            copy = dynamo_pb2.DynamoMessage()
            copy.CopyFrom(message)
            for forward in copy.batch.forwards:
                if forward.HasField("put"):
                    forward.put.ClearField("context")
                elif forward.HasField("delete"):
                    forward.delete.ClearField("context")
            message = copy
        return super().receive(now, sender, message)


class ReusesActorName(DynamoCore):
    """Uses the same actor name in every process lifetime, so a wiped node reuses its old dots."""

    def _begin_lifetime(self, now: Instant, saved: Saved) -> tuple[str, ProcessLifetime, list[Put]]:
        _, life, writes = super()._begin_lifetime(now, saved)
        return f"{self._membership.node}#0", life, writes


class ReusesRequestNumbers(DynamoCore):
    """Restarts its request numbers at 1 in each process lifetime.

    So a late reply from before a restart counts for a different request: a write is acknowledged
    without being replicated, or a ring gets the votes for another (Paxos Made Simple §2.2).
    """

    def _begin_lifetime(self, now: Instant, saved: Saved) -> tuple[str, ProcessLifetime, list[Put]]:
        actor, life, writes = super()._begin_lifetime(now, saved)
        return actor, replace(life, numbers=count(1)), writes


class DropsUnownedKeysEarly(DynamoCore):
    """Drops the keys that it no longer owns without checking that the new owners have them.

    A write that only this node acknowledged is lost if its hints were not stored yet.
    """

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        self._leftover_cleanup._query_owners = (  # type: ignore[method-assign]
            lambda now, key: self._node.drop_key(key, self._node.replica)
        )
        return effects

    def _on_ring_changed(self, now: Instant) -> None:
        pending = self._node.pending
        for number, item in pending.items():
            if isinstance(item, PendingWrite) and item.replied:
                pending.remove(number)
        super()._on_ring_changed(now)


class AcknowledgesBeforeReplicating(DynamoCore):
    """Acknowledges a compare-and-set that a majority has accepted but only one replica stores.

    Plain reads ignore accepted proposals, so they may miss it.
    """

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        writes, original = self._coordinator.writes, self._coordinator.writes.replicate_paxos_value

        def settle(
            now: Instant,
            origin: Origin,
            write: ChosenWrite,
            quorum: QuorumRequirement,
            deadline_ns: int,
        ) -> None:
            original(now, origin, write, QuorumRequirement(1, 1), deadline_ns)

        writes.replicate_paxos_value = settle  # type: ignore[method-assign]
        return effects


def _planted_backend(
    core: Callable[[Membership, DynamoSettings, Random], DynamoCore], name: str
) -> Backend:
    return replace(backend, name=f"dynamo-{name}", title=f"Dynamo ({name})", create=core)


repair_overwrites = _planted_backend(RepairOverwrites, "repair-overwrites")
loses_contexts = _planted_backend(LosesContexts, "loses-contexts")
forgets_its_incarnation = _planted_backend(ReusesActorName, "forgets-its-incarnation")
keeps_one_of_two = _planted_backend(DropsSiblings, "keeps-one-of-two")
sends_before_it_persists = _planted_backend(SendsBeforeItPersists, "sends-before-it-persists")
reuses_request_numbers = _planted_backend(ReusesRequestNumbers, "reuses-request-numbers")
answers_once_it_is_chosen = _planted_backend(
    AcknowledgesBeforeReplicating, "answers-once-it-is-chosen"
)
drops_what_it_owns_no_more = _planted_backend(DropsUnownedKeysEarly, "drops-what-it-owns-no-more")
