"""Invariants of multi-leader replication, checked at every step of a simulation.

* An origin never reuses a sequence number for a different write.
* With ``causal``, no node has a write without those that its origin had applied before it.
* Leaders that have applied the same writes have the same state, regardless of order (strong
  eventual consistency: Shapiro et al., "Conflict-free Replicated Data Types", 2011).
* ``certified``: Raft's invariants, and at most one write that is based on a version succeeds.
"""

from collections.abc import Sequence
from functools import lru_cache
from typing import Final, TypeAlias
from zlib import crc32

from leader.multi_leader.certified import CertifiedCore, CertifyingMachine, raft_settings
from leader.multi_leader.core import AsyncCore
from leader.multi_leader.keys import KEYS
from leader.multi_leader.log import SPACE, vector_from_messages, vector_includes
from leader.multi_leader.settings import Mode, MultiLeaderSettings
from leader.raft.invariants import CommittedState, RaftInvariants
from leader.raft.invariants import Step as RaftStep
from leader.raft.settings import RaftSettings
from leader.v1 import multi_leader_pb2 as messages
from replication.errors import OperationError
from replication.node.invariants import Invariants, Result
from replication.protocol import Core, Effect, NodeId, Persist, Put, RequestBody, Send
from replication.v1 import control_pb2, storage_pb2
from replication.values.versions import Dot, Siblings

KeyHashes: TypeAlias = dict[str, int]  # by key: the hash of its live versions
DOTS_MAX: Final = 65_536  # cache size: each step hashes all live versions of the keys it changed
Step: TypeAlias = tuple[list[messages.Record], frozenset[tuple[str, int]], int]


class AsyncInvariants(Invariants[AsyncCore]):
    """Checks the invariants of ``async`` mode. A node restarts as a new origin."""

    def __init__(self, settings: MultiLeaderSettings) -> None:
        self._causal = settings.causal
        self._records: dict[tuple[str, int], bytes] = {}
        self._key_hashes: dict[NodeId, KeyHashes] = {}
        self._state_hashes: dict[NodeId, int] = {}
        self._hash_by_vector: dict[frozenset[tuple[str, int]], tuple[NodeId, int]] = {}

    def started(self, node: NodeId, core: AsyncCore) -> None:
        self._key_hashes[node] = {
            key: _hash_live_versions(siblings)
            for key, siblings in core.keys.siblings_by_key.items()
        }
        self._state_hashes[node] = sum(self._key_hashes[node].values())

    def stepped(self, node: NodeId, core: AsyncCore, effects: Sequence[Effect]) -> Step | None:
        """Check that the writes a node applied in a simulation step respect causal order.

        Return (applied records, version vector, state hash) for ``released`` to check, or None if
        the step applied no records and acknowledged no snapshot page.
        """
        records, copied = [], False
        for effect in effects:
            if type(effect) is Persist:
                for write in effect.writes:
                    if write.space == SPACE and isinstance(write, Put):
                        records.append(messages.Record.FromString(write.value))
                    elif write.space == KEYS:
                        key = (write.key if isinstance(write, Put) else write.start).decode()
                        live = _hash_live_versions(core.keys.siblings_of(key))
                        self._state_hashes[node] += live - self._key_hashes[node].get(key, 0)
                        self._key_hashes[node][key] = live
            elif type(effect) is Send and isinstance(effect.message, messages.MultiLeaderMessage):
                copied |= effect.message.HasField("page_taken")
        if not records and not copied:
            return None
        for record in records if self._causal else ():
            assert vector_includes(core.log.applied, vector_from_messages(record.after)), (
                f"Causal delivery: {node} applied write "
                f"{record.number} of {record.origin} before its causal dependencies"
            )
        return records, frozenset(core.log.applied.items()), self._state_hashes[node]

    def released(self, node: NodeId, core: AsyncCore, token: Step) -> None:
        records, applied, state_hash = token
        for record in records:
            first = self._records.setdefault((record.origin, record.number), record.siblings)
            assert first == record.siblings, (
                f"Unique sequence numbers: {node} has a different write under sequence number "
                f"{record.number} of {record.origin}"
            )
        other, expected_hash = self._hash_by_vector.setdefault(applied, (node, state_hash))
        assert expected_hash == state_hash, (
            f"Strong convergence: {node} and {other} applied the same writes, "
            "but their states differ"
        )


class CertifiedInvariants(RaftInvariants):
    """Raft's invariants, for the log that orders all writes."""

    def __init__(
        self, settings: RaftSettings, nodes: Sequence[NodeId], checks_reads: bool = False
    ) -> None:
        """With ``checks_reads``, a write is based on the version that its client has read."""
        super().__init__(settings, nodes)
        self._checks_reads = checks_reads
        self.inherit_committed_entries([], CommittedState(settings, CertifyingMachine))
        self._winners: dict[tuple[str, bytes], storage_pb2.WriteId] = {}  # by key and version read

    def started(self, node: NodeId, core: Core, durable_index: int = 0) -> None:
        assert isinstance(core, CertifiedCore), "wrong core type for this checker"
        super().started(node, core.raft, durable_index)

    def stepped(self, node: NodeId, core: Core, effects: Sequence[Effect]) -> RaftStep | None:
        assert isinstance(core, CertifiedCore), "wrong core type for this checker"
        return super().stepped(node, core.raft, core.inner)

    def released(self, node: NodeId, core: Core, token: RaftStep) -> None:
        assert isinstance(core, CertifiedCore), "wrong core type for this checker"
        super().released(node, core.raft, token)

    def replied(self, node: NodeId, body: RequestBody, result: Result) -> None:
        """Check that a read is not stale, or record the log index of an acknowledged write.

        Writes are not checked against the node's commit index, because a node may acknowledge a
        write before it learns of the commit locally.
        """
        if isinstance(body, storage_pb2.GetRequest):
            super().replied(node, body, result)
        elif not isinstance(result, OperationError | control_pb2.CommandResponse):
            self._read_floors.write_acknowledged(result.served.log_index)
            if isinstance(body, storage_pb2.PutRequest | storage_pb2.DeleteRequest):
                self._check_first_committer_wins(body)

    def _check_first_committer_wins(
        self, body: storage_pb2.PutRequest | storage_pb2.DeleteRequest
    ) -> None:
        if self._disk_wiped or not (self._checks_reads and body.context):
            return
        first = self._winners.setdefault((body.key, body.context), body.write_id)
        assert first == body.write_id, (
            f"First committer wins: the writes {first.client_id}:{first.sequence} and "
            f"{body.write_id.client_id}:{body.write_id.sequence} were based on the same version "
            f"of {body.key}, and both were acknowledged"
        )


def invariants(
    settings: MultiLeaderSettings, nodes: Sequence[NodeId]
) -> AsyncInvariants | CertifiedInvariants:
    if settings.mode is Mode.CERTIFIED:
        return CertifiedInvariants(raft_settings(settings), nodes, settings.check_reads)
    return AsyncInvariants(settings)


def _hash_live_versions(siblings: Siblings) -> int:
    """Hash the versions visible to readers; nodes purge tombstones at different times."""
    return sum(
        _hash_dot(dot) for dot, version in siblings.versions.items() if not version.tombstone
    )


@lru_cache(maxsize=DOTS_MAX)
def _hash_dot(dot: Dot) -> int:
    return crc32(f"{dot}".encode())
