"""The rules that each multi-leader node must follow; see ``replication.node.invariants``.

* ``async``: a write depends on all that its leader had applied, and loses to none of it unless
  wall clocks decide. A restart restores the log, the keys and the clients' last writes.
* ``certified``: Raft's rules.
"""

from collections.abc import Iterator, Sequence

from leader.multi_leader.certified import CertifiedCore, raft_settings
from leader.multi_leader.core import AsyncCore
from leader.multi_leader.log import Positions, vector_from_messages, vector_includes
from leader.multi_leader.settings import Mode, MultiLeaderSettings
from leader.raft.auxiliary_invariants import RaftAuxiliaryInvariants
from leader.raft.core import RaftCore
from leader.v1.multi_leader_pb2 import MultiLeaderMessage
from leader.v1.raft_pb2 import RaftMessage
from replication.node.invariants import Invariants, RecoveredPart, Turn, recovered_parts
from replication.protocol import Core, Effect, NodeId, Persist, Reply, Send
from replication.v1 import storage_pb2
from replication.values.versions import Siblings, Versions, encode


class AsyncAuxiliaryInvariants(Invariants[AsyncCore]):
    def __init__(self, settings: MultiLeaderSettings) -> None:
        self._settings = settings
        # By node, before its turn: the writes that it had applied, and its keys.
        self._before: dict[NodeId, tuple[Positions, dict[str, Siblings]]] = {}

    def started(self, node: NodeId, core: AsyncCore) -> None:
        self._before[node] = dict(core.log.applied), dict(core.keys.siblings_by_key)

    def stepped(self, node: NodeId, core: AsyncCore, turn: Turn) -> None:
        applied, keys = self._before[node]
        if self._settings.causal:
            _check_dependencies(core, applied)
        if not self._settings.home and self._settings.versions is not Versions.LWW:
            _check_writes_take_effect(core, keys, turn)
        if Persist in map(type, turn.effects):
            self.started(node, core)

    def recovered_state(self, core: AsyncCore, restarted: AsyncCore) -> Iterator[RecoveredPart]:
        return recovered_parts(_durable_state(core), _durable_state(restarted))


def _check_dependencies(core: AsyncCore, applied: Positions) -> None:
    written = applied.get(core.origin, 0)
    if core.log.applied.get(core.origin, 0) == written:
        return
    if core.log.has_records_after(core.origin, written):
        (record,) = core.log.records_after(core.origin, written, 1)
        named = vector_from_messages(record.after) | {core.origin: written}
        assert vector_includes(named, applied), (
            f"A write depends on all that its leader had applied: write {record.number} of "
            f"{core.origin} names {named}, after {applied}"
        )


def _check_writes_take_effect(core: AsyncCore, before: dict[str, Siblings], turn: Turn) -> None:
    for request_id, body in turn.requests:
        if not isinstance(body, storage_pb2.PutRequest) or body.update:
            continue
        stored = core.keys.siblings_of(body.key)
        is_unchanged = body.key in before and stored.versions == before[body.key].versions
        if is_unchanged and stored.find_write(body.write_id) is None:
            assert not any(
                type(effect) is Reply
                and effect.request_id == request_id
                and isinstance(effect.result, storage_pb2.PutResponse)
                for effect in turn.effects
            ), f"A write follows what its leader has: {core.node} discarded one of {body.key}"


def _durable_state(core: AsyncCore) -> dict[str, object]:
    log, keys = core.log, core.keys
    return {
        "log positions": log.applied,
        "log": {origin: records for origin, records in log._records.items() if records},
        "versions": {key: encode(siblings) for key, siblings in keys.siblings_by_key.items()},
        "last purged dot": keys._purged_counter,
        "last write of a client": core._deduplicator._last_writes,
    }


class CertifiedAuxiliaryInvariants(RaftAuxiliaryInvariants):
    """Raft's rules, for the log that orders all writes."""

    def started(self, node: NodeId, core: Core) -> None:
        super().started(node, _raft(core))

    def stepped(self, node: NodeId, core: Core, turn: Turn) -> None:
        frames = [
            (sender, [RaftMessage.FromString(message.raft)])
            for sender, message in turn.received(MultiLeaderMessage)
            if message.HasField("raft")
        ]
        effects = [*map(_unwrap, turn.effects)]
        super().stepped(node, _raft(core), Turn(turn.now_ns, frames, turn.requests, effects))

    def recovered_state(self, core: Core, restarted: Core) -> Iterator[RecoveredPart]:
        return super().recovered_state(_raft(core), _raft(restarted))


def _raft(core: Core) -> RaftCore:
    assert isinstance(core, CertifiedCore), "expected a CertifiedCore"
    return core.raft


def _unwrap(effect: Effect) -> Effect:
    """Return the Raft message in a ``Send``, which is empty for any other kind of message."""
    if type(effect) is not Send:
        return effect
    assert isinstance(effect.message, MultiLeaderMessage), "expected a MultiLeaderMessage"
    return Send(effect.to, RaftMessage.FromString(effect.message.raft))


def invariants(
    settings: MultiLeaderSettings, nodes: Sequence[NodeId]
) -> AsyncAuxiliaryInvariants | CertifiedAuxiliaryInvariants:
    if settings.mode is Mode.CERTIFIED:
        return CertifiedAuxiliaryInvariants(raft_settings(settings), nodes)
    return AsyncAuxiliaryInvariants(settings)
