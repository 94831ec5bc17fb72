"""Invariants of primary-backup replication, checked at every step of a simulation in every mode.

* An epoch has one primary, and a node does not go back to an older epoch.
* Two logs with a record of the same index and epoch are equal up to it.
* With lossless settings, every later primary has all acknowledged writes, and a read at a primary
  sees every write that was acknowledged before the read began.

A node's decision counts once other nodes can see it (see ``replication.node.invariants``).
"""

from collections.abc import Sequence
from typing import TypeAlias

from leader.primary_backup.core import PrimaryBackupCore
from leader.primary_backup.log import Epoch
from leader.primary_backup.settings import ARBITER, DefaultRead, PrimaryBackupSettings, is_lossless
from leader.raft.log import Index
from replication.errors import OperationError
from replication.node.invariants import Invariants, ReadFloors, Result
from replication.protocol import (
    Effect,
    NodeId,
    Observe,
    RequestBody,
    StorageRequest,
    is_read,
    request_keys,
)
from replication.v1 import control_pb2, storage_pb2

# The externally visible state: the node's epoch, and the epoch it is primary of (0 if none).
Token: TypeAlias = tuple[Epoch, Epoch]


class PrimaryBackupInvariants(Invariants[PrimaryBackupCore]):
    def __init__(self, settings: PrimaryBackupSettings, nodes: Sequence[NodeId]) -> None:
        self._lossless = is_lossless(settings, len({*nodes} - {ARBITER}))
        self._reads_primary = settings.default_read is DefaultRead.PRIMARY
        self._epochs: dict[NodeId, Epoch] = dict.fromkeys(nodes, 0)
        self._primaries: dict[Epoch, NodeId] = {}
        self._records: dict[tuple[Index, Epoch], tuple[bytes, Epoch]] = {}
        self._checked: dict[NodeId, tuple[Index, Epoch]] = dict.fromkeys(nodes, (0, 0))
        # By index: the epoch of each acknowledged record.
        self._acknowledged: dict[Index, Epoch] = {}
        self._read_floors = ReadFloors()
        self._disk_wiped = False

    def started(self, node: NodeId, core: PrimaryBackupCore) -> None:
        self._checked[node] = (0, 0)
        assert self._disk_wiped or core.replica.state.epoch >= self._epochs[node], (
            f"Epochs do not go back: {node} had announced epoch {self._epochs[node]}, but "
            f"restarted in epoch {core.replica.state.epoch}"
        )

    def submitted(self, node: NodeId, body: RequestBody) -> None:
        if isinstance(body, control_pb2.CommandRequest) or not is_read(body):
            return
        if body.consistency == storage_pb2.CONSISTENCY_LEASE or (
            body.consistency == storage_pb2.CONSISTENCY_UNSPECIFIED and self._reads_primary
        ):
            self._read_floors.read_submitted(node, body)

    def stepped(
        self, node: NodeId, core: PrimaryBackupCore, effects: Sequence[Effect]
    ) -> Token | None:
        """Check a node's log, and return what ``released`` must check."""
        if self._disk_wiped:
            return None
        self._check_log_matching(node, core)
        for effect in effects if self._lossless else ():
            if isinstance(effect, Observe) and effect.event.HasField("log_truncated"):
                assert not effect.event.log_truncated.acknowledged, (
                    f"No acknowledged write is lost: {node} truncated records that it knows were "
                    "acknowledged"
                )
        primary = core.primary
        return (core.replica.state.epoch, 0 if primary is None else primary.epoch)

    def released(self, node: NodeId, core: PrimaryBackupCore, token: Token) -> None:
        """Check that a node's epoch never decreases, and that each epoch has only one primary.

        This is called with the ``token`` that ``stepped`` returned, once the writes of that turn
        are durable. If the settings are lossless, a new primary must also have every acknowledged
        write.
        """
        if self._disk_wiped:
            return
        epoch, leads = token
        assert epoch >= self._epochs[node], (
            f"Epochs do not go back: {node} went from epoch {self._epochs[node]} to {epoch}"
        )
        self._epochs[node] = epoch
        if not leads or self._primaries.get(leads) == node:
            return
        first = self._primaries.setdefault(leads, node)
        assert first == node, (
            f"An epoch has one primary: {first} and {node} are both primary in epoch {leads}"
        )
        if self._lossless:
            self._check_has_acknowledged_writes(node, core, leads)

    def replied(self, node: NodeId, body: RequestBody, result: Result) -> None:
        """Record an acknowledged write, or check that a read at the primary is not stale.

        The checks apply only to lossless settings, and only until a disk is wiped.
        """
        if self._disk_wiped or isinstance(result, OperationError) or not self._lossless:
            return
        if isinstance(body, control_pb2.CommandRequest):
            return
        assert not isinstance(result, control_pb2.CommandResponse), "only a command has one"
        index, epoch = result.served.log_index, result.served.term
        if not is_read(body):
            known = self._acknowledged.setdefault(index, epoch)
            assert known == epoch, (
                f"One record per index: a write to {_format_keys(body)} was acknowledged at index "
                f"{index} in epoch {epoch}, and another write at that index in epoch {known}"
            )
            self._read_floors.write_acknowledged(index)
            return
        floor = self._read_floors.pop(node, body)
        assert index >= floor, (
            f"Reads of a primary see acknowledged writes: {node} read {_format_keys(body)} at "
            f"index {index}, but the write at index {floor} was acknowledged before the read began"
        )

    def stopped(self, node: NodeId, wiped: bool) -> None:
        """Stop checking if a disk was wiped: no mode tolerates that."""
        if wiped:
            self._disk_wiped = True

    def _check_log_matching(self, node: NodeId, core: PrimaryBackupCore) -> None:
        log = core.replica.log
        last_index, last_epoch = self._checked[node]
        if not log.matches(last_index, last_epoch):
            last_index = min(core.replica.commit_index, last_index)
        for index in range(max(last_index, log.start_index) + 1, log.last_index + 1):
            key = (index, log.epoch_at(index))
            seen = (log.data_at(index), log.epoch_at(index - 1))
            known = self._records.setdefault(key, seen)
            assert known == seen, (
                f"Log matching: record {index} of epoch {key[1]} on "
                f"{node} differs from the first copy seen"
            )
        self._checked[node] = (log.last_index, log.last_term)

    def _check_has_acknowledged_writes(
        self, node: NodeId, core: PrimaryBackupCore, primary_epoch: Epoch
    ) -> None:
        log = core.replica.log
        for index, epoch in self._acknowledged.items():
            assert epoch >= primary_epoch or log.matches(index, epoch), (
                f"No acknowledged write is lost: {node} is the primary of epoch {primary_epoch}, "
                f"but lacks acknowledged record {index} of epoch {epoch}"
            )


def _format_keys(body: StorageRequest) -> str:
    return ", ".join(request_keys(body))


invariants = PrimaryBackupInvariants
