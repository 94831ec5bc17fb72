"""A Dynamo-style node with one classic mistake each, for the swarm to find.

Named in scenarios as ``leaderless = "tests.support.faulty.planted_dynamo:repair_overwrites"``. The
invariants of the honest core are theirs too.
"""

from collections.abc import Callable
from dataclasses import replace
from itertools import count
from random import Random

from google.protobuf.message import Message

from leaderless.dynamo import DynamoCore, DynamoSettings, backend
from leaderless.dynamo.invariants import invariants
from leaderless.dynamo.quorum import ChosenWrite, Need, Origin, PendingWrite
from leaderless.v1 import dynamo_pb2
from replication.protocol import Backend, Effect, Instant, Life, Membership, NodeId, Put, Saved
from tests.support.faulty.broken_dynamo import (
    KeepsOneOfTwo,
    RepairOverwrites,
    SendsBeforeItPersists,
)

__all__ = ["invariants"]  # found by replication.simulation.invariants


class LosesContexts(DynamoCore):
    """Forgets the context of a write that another node had to coordinate.

    The write then supersedes nothing, and what its writer had read and replaced comes back as a
    sibling.
    """

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        assert isinstance(message, dynamo_pb2.DynamoMessage), "the host parses our message type"
        if message.batch.forwards:
            # A message is shared with whoever else gets it: only a copy may be changed.
            mine = dynamo_pb2.DynamoMessage()
            mine.CopyFrom(message)
            for forward in mine.batch.forwards:
                if forward.HasField("put"):
                    forward.put.ClearField("context")
                elif forward.HasField("delete"):
                    forward.delete.ClearField("context")
            message = mine
        return super().receive(now, sender, message)


class ForgetsItsIncarnation(DynamoCore):
    """Calls itself the same whatever disk it has, so a wiped one gives away its old dots again."""

    def _identity(self, now: Instant, saved: Saved) -> tuple[str, Life, list[Put]]:
        _, life, writes = super()._identity(now, saved)
        return f"{self._membership.node}#0", life, writes


class CountsAnew(DynamoCore):
    """Numbers what it asks from 1 in each life.

    So a late answer to an earlier life counts for another question: a write is acknowledged that
    nobody has, a ring gets the votes of another (Paxos Made Simple §2.2).
    """

    def _identity(self, now: Instant, saved: Saved) -> tuple[str, Life, list[Put]]:
        actor, life, writes = super()._identity(now, saved)
        return actor, replace(life, numbers=count(1)), writes


class DropsWhatItOwnsNoMore(DynamoCore):
    """Drops its copies of what a new ring gives to others, whether or not anybody has them.

    What it has acknowledged alone is gone, if the time for its hints had not come yet.
    """

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        self._leftovers._ask = (  # type: ignore[method-assign]
            lambda now, key: self._node.forget(key, self._node.replica)
        )
        return effects

    def _ring_changed(self, now: Instant) -> None:
        pending = self._node.pending
        for number, item in pending.items():
            if isinstance(item, PendingWrite) and item.replied:
                pending.remove(number)
        super()._ring_changed(now)


class AnswersOnceItIsChosen(DynamoCore):
    """Acknowledges a compare-and-set that a majority has accepted and one replica has stored.

    Plain reads do not ask what was accepted.
    """

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        writes, honest = self._coordinator.writes, self._coordinator.writes.settle

        def settle(
            now: Instant, origin: Origin, write: ChosenWrite, wanted: Need, deadline_ns: int
        ) -> None:
            honest(now, origin, write, Need(1, 1), deadline_ns)

        writes.settle = settle  # type: ignore[method-assign]
        return effects


def _planted(
    core: Callable[[Membership, DynamoSettings, Random], DynamoCore], name: str
) -> Backend:
    return replace(backend, name=f"dynamo-{name}", title=f"Dynamo ({name})", create=core)


repair_overwrites = _planted(RepairOverwrites, "repair-overwrites")
loses_contexts = _planted(LosesContexts, "loses-contexts")
forgets_its_incarnation = _planted(ForgetsItsIncarnation, "forgets-its-incarnation")
keeps_one_of_two = _planted(KeepsOneOfTwo, "keeps-one-of-two")
sends_before_it_persists = _planted(SendsBeforeItPersists, "sends-before-it-persists")
counts_anew = _planted(CountsAnew, "counts-anew")
answers_once_it_is_chosen = _planted(AnswersOnceItIsChosen, "answers-once-it-is-chosen")
drops_what_it_owns_no_more = _planted(DropsWhatItOwnsNoMore, "drops-what-it-owns-no-more")
