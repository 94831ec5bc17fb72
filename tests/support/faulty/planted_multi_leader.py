"""Several leaders without the cure of one anomaly each.

Those at the end are backends too, for the swarm to find:
``leader = "tests.support.faulty.planted_multi_leader:compares_times_only"``.
"""

from dataclasses import replace
from random import Random
from typing import Any

from leader.multi_leader import AsyncCore, CertifiedCore, Mode, MultiLeaderSettings, backend
from leader.multi_leader.certified import CertifyingMachine, read_of
from leader.multi_leader.invariants import invariants
from leader.multi_leader.log import Log, Positions, includes
from leader.multi_leader.peers import Peer
from leader.multi_leader.snapshots import Copies
from leader.multi_leader.tombstones import Deletes
from leader.raft.settings import RaftSettings
from leader.raft.state_machine import Command
from leader.v1 import multi_leader_pb2
from replication.errors import Overloaded
from replication.protocol import (
    Backend,
    Core,
    Effect,
    Instant,
    Membership,
    NodeId,
    Persist,
    Reply,
    Request,
    RequestId,
    Saved,
)
from replication.v1 import storage_pb2
from replication.values.versions import Dot, HybridClock, Siblings, decode, encode

__all__ = ["invariants"]  # found by replication.simulation.invariants


class _NoTieBreak(HybridClock):
    def merge(self, held: Siblings, incoming: Siblings) -> Siblings:
        return incoming if incoming.newest_ns() > held.newest_ns() else held


class ComparesTimesOnly(AsyncCore):
    """Of two writes of the same time each leader keeps the one that it heard of first (A3)."""

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self.keys._versioning = _NoTieBreak()


class KeepsTheTimeOfApplying(AsyncCore):
    """Dates a foreign write by when it came, not by when it was made (A4)."""

    def _apply(self) -> None:
        for record in self._waiting.values():
            siblings = multi_leader_pb2.Record.FromString(record.SerializeToString())
            held = _stamped(siblings.siblings, self._now_ns)
            record.siblings = held
        super()._apply()


def _stamped(encoded: bytes, now_ns: int) -> bytes:
    siblings = decode(encoded)
    for version in siblings.versions.values():
        version.timestamp_ns = now_ns
    return encode(siblings)


class IgnoresUnknownDeletes(AsyncCore):
    """A delete of a key that is not there leaves no tombstone (A7)."""

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        merge = self.keys.merge

        def ignoring(key: str, incoming: Siblings) -> Siblings:
            unknown = key not in self.keys.held and incoming.is_deleted()
            return incoming if unknown else merge(key, incoming)

        self.keys.merge = ignoring  # type: ignore[method-assign]


class IgnoresUnknownUpdates(AsyncCore):
    """A change of a key that is not there is dropped: "no such row" (A6)."""

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        merge = self.keys.merge

        def ignoring(key: str, incoming: Siblings) -> Siblings:
            follows = sum(incoming.vector.tops.values()) > len(incoming.versions)
            return incoming if follows and key not in self.keys.held else merge(key, incoming)

        self.keys.merge = ignoring  # type: ignore[method-assign]


class _Forgetful(Deletes):
    def due(self, log: Log) -> dict[str, set[Dot]]:
        due, self._next = self._next, {}
        return due


class ForgetsDeletesAtOnce(AsyncCore):
    """Tombstones go at the next heartbeat, whoever has them (A8)."""

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self.keys.deletes = _Forgetful(len(self.peers))


class DoesNotPassOn(AsyncCore):
    """Tells the others of its own writes only, in a star and a ring too (A12)."""

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self.routes._relays = False


class DropsOnlyItsOwn(AsyncCore):
    """Sends on whatever it hears, again and again, but for what it has written itself (A10)."""

    def _hear(self, peer: Peer, news: multi_leader_pb2.News) -> None:
        super()._hear(peer, news)
        for record in filter(self._is_foreign, news.records):
            for node in self.peers:
                self._tell(node, [record], gap=False)

    def _is_foreign(self, record: multi_leader_pb2.Record) -> bool:
        return record.origin != self.origin


class DropsNothing(DropsOnlyItsOwn):
    """Takes its own writes, when they come back, for those of somebody else (A11)."""

    def _is_foreign(self, record: multi_leader_pb2.Record) -> bool:
        return True


class BooksAlone(AsyncCore):
    """Compares with what it holds itself, though another leader may write the key too (A14)."""

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self.keys._home = True


class AddsAgain(AsyncCore):
    """Carries out each change that it is told of, also when it is told twice (A15)."""

    def _hear(self, peer: Peer, news: multi_leader_pb2.News) -> None:
        for record in news.records:
            if record.number <= self.log.applied.get(record.origin, 0):
                again = storage_pb2.PutRequest(key=record.key, value=b"1")
                again.update = storage_pb2.UPDATE_INCREMENT
                self._write(Instant(self._now_ns, self._now_ns), again)
        super()._hear(peer, news)


class AnswersBeforeTheFlush(CertifiedCore):
    """Writes to its disk when the next timer fires, and answers at once (C9)."""

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._unwritten: list[Effect] = []

    def _done(self, now: Instant, inner: list[Effect]) -> list[Effect]:
        effects = super()._done(now, inner)
        self._unwritten += [each for each in effects if isinstance(each, Persist)]
        return [each for each in effects if not isinstance(each, Persist)]

    def wake(self, now: Instant) -> list[Effect]:
        unwritten, self._unwritten = self._unwritten, []
        return unwritten + super().wake(now)


class HomeMoves(AsyncCore):
    """Keys whose home was n1 get another one, which begins at once (A17).

    It is cured if the new home waits until it has all that the old one had written: ``after``.
    """

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self.home: NodeId = "n1"
        self.after: Positions = {}

    def home_of(self, key: str) -> NodeId:
        return self.home

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        if self.home == self.node and not includes(self.log.applied, self.after):
            return [Reply(request_id, Overloaded("the key is moving here"))]
        return super().submit(now, request_id, request)


class _IndexingMachine(CertifyingMachine):
    def __init__(self, settings: RaftSettings) -> None:
        super().__init__(settings)
        self.index: dict[str, bytes] = {}  # by key: the last write, as who has read it names it

    def _objection(self, command: Command) -> str | None:
        assert isinstance(command, storage_pb2.PutRequest | storage_pb2.DeleteRequest)
        if command.context != self.index.get(command.key, command.context):
            return command.key
        self.index[command.key] = read_of(storage_pb2.Version(write_id=command.write_id))
        return None


class KeepsAnIndex(CertifiedCore):
    """Knows from an index what was written lately, as Group Replication and Galera do.

    A key that is not in it counts as unchanged. So it matters when it is cleaned up (C4, C5), and
    a node that gets a copy of the state gets no index with it (C6).
    """

    machine_type = _IndexingMachine

    def clean_up(self) -> None:
        """Forget all writes up to now."""
        self.raft.replica.machine.index.clear()  # type: ignore[attr-defined]


class _GrudgingMachine(_IndexingMachine):
    def _objection(self, command: Command) -> str | None:
        key = super()._objection(command)
        if key is not None:
            self.index[key] = read_of(storage_pb2.Version(write_id=command.write_id))
        return key


class KeepsTheRefused(CertifiedCore):
    """A write that was refused stays in the index, as if it had changed its key."""

    machine_type = _GrudgingMachine


class _LenientMachine(CertifyingMachine):
    lenient = False

    def _objection(self, command: Command) -> str | None:
        return None if self.lenient else super()._objection(command)


class JudgesByWhoItIs(CertifiedCore):
    """The verdict depends on more than the log: n1 refuses nothing."""

    machine_type = _LenientMachine

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        self.raft.replica.machine.lenient = self.node == "n1"  # type: ignore[attr-defined]
        return effects


class _PartByPart(Copies):
    def take(self, now_ns: int, sender: NodeId, page: multi_leader_pb2.Page) -> None:
        for each in page.keys:
            self._keys.merge(each.key, decode(each.siblings))
        super().take(now_ns, sender, page)


class ShowsHalfCopies(AsyncCore):
    """Who catches up by a copy shows each part at once."""

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._copies.__class__ = _PartByPart


def _planted(core: type[AsyncCore], name: str) -> Backend:
    def create(membership: Membership, settings: MultiLeaderSettings, rng: Random) -> Core:
        certified = settings.mode is Mode.CERTIFIED  # as they are
        return (backend.create if certified else core)(membership, settings, rng)

    title = f"Several leaders ({name})"
    return replace(backend, name=f"leaders-{name}", title=title, create=create)


compares_times_only = _planted(ComparesTimesOnly, "compares-times-only")
keeps_the_time_of_applying = _planted(KeepsTheTimeOfApplying, "keeps-the-time-of-applying")
ignores_unknown_deletes = _planted(IgnoresUnknownDeletes, "ignores-unknown-deletes")
forgets_deletes_at_once = _planted(ForgetsDeletesAtOnce, "forgets-deletes-at-once")
shows_half_copies = _planted(ShowsHalfCopies, "shows-half-copies")
