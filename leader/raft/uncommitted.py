"""Local reads that see the uncommitted end of the log, for the setting ``replay_delay``.

The replicas of MongoDB, PostgreSQL, MySQL and Redis replay what they receive without waiting for a
commit index, and undo it in a rollback. Here the node's own state still has only committed entries,
so the safety of the protocol does not depend on this module. The other entries are replayed into a
temporary layer above that state, which only local reads use.
"""

from collections import deque
from collections.abc import Callable
from typing import Protocol

from leader.raft.log import Index, Log, Term
from leader.raft.settings import RaftSettings
from leader.raft.state_machine import Outcome, StateMachine
from leader.v1 import raft_pb2
from replication.v1 import storage_pb2
from replication.values.writes import Command


class Layer(Protocol):
    """The keys that result from replaying further log entries above the committed state."""

    applied_index: Index

    def replay(self, index: Index, data: bytes) -> None:
        """Apply the serialised entry that follows ``applied_index``."""

    def get(self, key: str) -> storage_pb2.Version | None:
        """Return the version of ``key``, possibly a tombstone; None if it was never written."""


class Replay:
    """How far a node has replayed its log, if each entry takes ``delay_ns`` from its arrival."""

    def __init__(self, delay_ns: int, new_layer: Callable[[], Layer]) -> None:
        self._delay_ns = delay_ns
        self._new_layer = new_layer
        # For each recent message: when it is replayed, and where the log ended before it.
        self._arrivals: deque[tuple[int, Index]] = deque()
        self._layer: Layer | None = None
        self._commit_index: Index = 0  # on which the layer rests
        self._last_term: Term = 0  # of the last entry in the layer

    def record_arrival(self, now_ns: int, previous_last_index: Index) -> None:
        """Record that the entries after ``previous_last_index`` have just arrived."""
        self._drop_replayed_arrivals(now_ns)
        self._arrivals.append((now_ns + self._delay_ns, previous_last_index))

    def visible_state(self, now_ns: int, log: Log, commit_index: Index, last_index: Index) -> Layer:
        """Return the state that a local read sees, which has no entry after ``last_index``."""
        self._drop_replayed_arrivals(now_ns)
        if self._arrivals:
            last_index = min(last_index, self._arrivals[0][1])
        layer = self._layer
        if (
            layer is None
            or commit_index != self._commit_index
            or layer.applied_index > last_index
            or not log.matches(layer.applied_index, self._last_term)  # after a rollback
        ):
            layer = self._layer = self._new_layer()
            self._commit_index = commit_index
        for index in range(layer.applied_index + 1, last_index + 1):
            layer.replay(index, log.data_at(index))
        self._last_term = log.term_at(layer.applied_index)
        return layer

    def _drop_replayed_arrivals(self, now_ns: int) -> None:
        while self._arrivals and self._arrivals[0][0] <= now_ns:
            self._arrivals.popleft()


class RaftLayer(StateMachine):
    """A ``Layer`` above ``base``. It evaluates conditions and retries as the commit will."""

    def __init__(self, settings: RaftSettings, base: StateMachine) -> None:
        super().__init__(settings)
        self.applied_index, self.time_ms = base.applied_index, base.time_ms
        self._base = base

    def replay(self, index: Index, data: bytes) -> None:
        self.apply(index, raft_pb2.Entry.FromString(data))

    def get(self, key: str) -> storage_pb2.Version | None:
        version = super().get(key)
        return self._base.get(key) if version is None else version

    def _apply_once(self, outcome: Outcome, command: Command) -> Outcome:
        client_id = command.write_id.client_id
        if session := self._base._sessions.get(client_id):
            self._sessions.setdefault(client_id, session)
        return super()._apply_once(outcome, command)
