"""Multi-leader cores that each lack the safeguard against one anomaly.

Those at the end are backends too, for the fuzzer to find:
``leader = "tests.support.faulty.planted_multi_leader:compares_times_only"``.
"""

from dataclasses import replace
from random import Random
from typing import Any

from leader.multi_leader import AsyncCore, CertifiedCore, Mode, MultiLeaderSettings, backend
from leader.multi_leader.certified import CertifyingMachine, encode_read_context
from leader.multi_leader.invariants import invariants
from leader.multi_leader.log import Log, Positions, vector_includes
from leader.multi_leader.peers import Peer
from leader.multi_leader.snapshots import SnapshotTransfers
from leader.multi_leader.tombstones import TombstoneCollector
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
from replication.values.versions import Dot, HybridClockLastWriteWins, Siblings, decode, encode

__all__ = ["invariants"]  # found by replication.running.simulation.invariants


class _NoTieBreak(HybridClockLastWriteWins):
    def merge(self, stored: Siblings, incoming: Siblings) -> Siblings:
        return incoming if incoming.newest_timestamp_ns() > stored.newest_timestamp_ns() else stored


class ComparesTimesOnly(AsyncCore):
    """Has no tie-break: with equal timestamps, each leader keeps the first write it saw (A3)."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.keys._versioning = _NoTieBreak()


class RestampsReplicatedWrites(AsyncCore):
    """Timestamps a replicated write on arrival instead of at its origin (A4)."""

    def _apply_buffered_records(self) -> None:
        for record in self._buffered_records.values():
            siblings = multi_leader_pb2.Record.FromString(record.SerializeToString())
            record.siblings = _with_timestamp(siblings.siblings, self._now_ns)
        super()._apply_buffered_records()


def _with_timestamp(encoded: bytes, now_ns: int) -> bytes:
    siblings = decode(encoded)
    for version in siblings.versions.values():
        version.timestamp_ns = now_ns
    return encode(siblings)


class IgnoresUnknownDeletes(AsyncCore):
    """A delete of a key that is not there leaves no tombstone (A7)."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        merge = self.keys.merge

        def ignoring(key: str, incoming: Siblings) -> Siblings:
            unknown = key not in self.keys.siblings_by_key and incoming.is_deleted()
            return incoming if unknown else merge(key, incoming)

        self.keys.merge = ignoring  # type: ignore[method-assign]


class IgnoresUnknownUpdates(AsyncCore):
    """A change of a key that is not there is dropped: "no such row" (A6)."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        merge = self.keys.merge

        def ignoring(key: str, incoming: Siblings) -> Siblings:
            follows = sum(incoming.vector.tops.values()) > len(incoming.versions)
            return (
                incoming
                if follows and key not in self.keys.siblings_by_key
                else merge(key, incoming)
            )

        self.keys.merge = ignoring  # type: ignore[method-assign]


class _EagerTombstoneCollector(TombstoneCollector):
    def take_purgeable(self, log: Log) -> dict[str, set[Dot]]:
        due, self._next_round = self._next_round, {}
        return due


class PurgesTombstonesEarly(AsyncCore):
    """Purges tombstones at the next heartbeat, even if other leaders lack them (A8)."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.keys.tombstones = _EagerTombstoneCollector(len(self.peers))


class DoesNotForward(AsyncCore):
    """Replicates only its own writes, even in a star or a ring (A12)."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.routes._relays = False


class FloodsForeignWrites(AsyncCore):
    """Forwards every write that it receives, every time, except its own (A10)."""

    def _on_peer_update(self, peer: Peer, news: multi_leader_pb2.News) -> None:
        super()._on_peer_update(peer, news)
        for record in filter(self._is_foreign, news.records):
            for node in self.peers:
                self._send_records(node, [record], gap=False)

    def _is_foreign(self, record: multi_leader_pb2.Record) -> bool:
        return record.origin != self.origin


class FloodsAllWrites(FloodsForeignWrites):
    """Also forwards its own writes when they come back (A11)."""

    def _is_foreign(self, record: multi_leader_pb2.Record) -> bool:
        return True


class ComparesLocally(AsyncCore):
    """Runs compare-and-set locally, although another leader may write the key too (A14)."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.keys._home = True


class ReappliesDuplicates(AsyncCore):
    """Applies a duplicate of an increment again (A15)."""

    def _on_peer_update(self, peer: Peer, news: multi_leader_pb2.News) -> None:
        for record in news.records:
            if record.number <= self.log.applied.get(record.origin, 0):
                duplicate = storage_pb2.PutRequest(key=record.key, value=b"1")
                duplicate.update = storage_pb2.UPDATE_INCREMENT
                self._apply_local_write(Instant(self._now_ns, self._now_ns), duplicate)
        super()._on_peer_update(peer, news)


class AnswersBeforeTheFlush(CertifiedCore):
    """Writes to its disk when the next timer fires, and answers at once (C9)."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._unwritten: list[Effect] = []

    def _collect_effects(self, now: Instant, raft_effects: list[Effect]) -> list[Effect]:
        effects = super()._collect_effects(now, raft_effects)
        self._unwritten += [effect for effect in effects if isinstance(effect, Persist)]
        return [effect for effect in effects if not isinstance(effect, Persist)]

    def wake(self, now: Instant) -> list[Effect]:
        unwritten, self._unwritten = self._unwritten, []
        return unwritten + super().wake(now)


class HomeMoves(AsyncCore):
    """Moves keys from n1 to a new home leader, which accepts writes immediately (A17).

    The fix is to wait until the new home has all writes of the old one: ``after``.
    """

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.home: NodeId = "n1"
        self.after: Positions = {}

    def home_leader_of(self, key: str) -> NodeId:
        return self.home

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        if self.home == self.node and not vector_includes(self.log.applied, self.after):
            return [Reply(request_id, Overloaded("the key is moving here"))]
        return super().submit(now, request_id, request)


class _IndexingMachine(CertifyingMachine):
    def __init__(self, settings: RaftSettings) -> None:
        super().__init__(settings)
        self.index: dict[str, bytes] = {}  # by key: the read context of its last write

    def _find_conflict_key(self, command: Command) -> str | None:
        assert isinstance(command, storage_pb2.PutRequest | storage_pb2.DeleteRequest)
        if command.context != self.index.get(command.key, command.context):
            return command.key
        self.index[command.key] = encode_read_context(
            storage_pb2.Version(write_id=command.write_id)
        )
        return None


class UsesCertificationIndex(CertifiedCore):
    """Certifies against an index of recent writes, as Group Replication and Galera do.

    A key that is not in the index counts as unchanged. So the time of pruning matters (C4, C5), and
    a node that is restored from a snapshot has no index (C6).
    """

    machine_type = _IndexingMachine

    def clean_up(self) -> None:
        """Forget all writes up to now."""
        self.raft.replica.machine.index.clear()  # type: ignore[attr-defined]


class _RejectedWriteIndexingMachine(_IndexingMachine):
    def _find_conflict_key(self, command: Command) -> str | None:
        key = super()._find_conflict_key(command)
        if key is not None:
            self.index[key] = encode_read_context(storage_pb2.Version(write_id=command.write_id))
        return key


class IndexesRejectedWrites(CertifiedCore):
    """A write that was refused stays in the index, as if it had changed its key."""

    machine_type = _RejectedWriteIndexingMachine


class _LenientMachine(CertifyingMachine):
    lenient = False

    def _find_conflict_key(self, command: Command) -> str | None:
        return None if self.lenient else super()._find_conflict_key(command)


class CertifiesPerNode(CertifiedCore):
    """The verdict depends on more than the log: n1 refuses nothing."""

    machine_type = _LenientMachine

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        self.raft.replica.machine.lenient = self.node == "n1"  # type: ignore[attr-defined]
        return effects


class _NonAtomicSnapshots(SnapshotTransfers):
    def on_page(self, now_ns: int, sender: NodeId, page: multi_leader_pb2.Page) -> None:
        for item in page.keys:
            self._keys.merge(item.key, decode(item.siblings))
        super().on_page(now_ns, sender, page)


class ExposesPartialSnapshots(AsyncCore):
    """Exposes each page of a snapshot as soon as it arrives."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._snapshots.__class__ = _NonAtomicSnapshots


def _planted(core: type[AsyncCore], name: str) -> Backend:
    def create(membership: Membership, settings: MultiLeaderSettings, rng: Random) -> Core:
        certified = settings.mode is Mode.CERTIFIED  # certified mode has no planted bug
        return (backend.create if certified else core)(membership, settings, rng)

    title = f"Multi-leader ({name})"
    return replace(backend, name=f"leaders-{name}", title=title, create=create)


compares_times_only = _planted(ComparesTimesOnly, "compares-times-only")
keeps_the_time_of_applying = _planted(RestampsReplicatedWrites, "keeps-the-time-of-applying")
ignores_unknown_deletes = _planted(IgnoresUnknownDeletes, "ignores-unknown-deletes")
forgets_deletes_at_once = _planted(PurgesTombstonesEarly, "forgets-deletes-at-once")
shows_half_copies = _planted(ExposesPartialSnapshots, "shows-half-copies")
