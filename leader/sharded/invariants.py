"""Invariants of a sharded cluster: Raft's in each group, and exactly one range for each key.

The groups' logs define the ranges. A new group's log continues from the index of the split, so its
history starts with that of its parent.

A violation raises AssertionError with the name of the property, the nodes and the positions.
"""

from collections.abc import Iterable, Sequence
from typing import TypeAlias

from leader.raft import RaftCore
from leader.raft.invariants import CommittedState, RaftInvariants, Step
from leader.raft.log import Index
from leader.sharded.core import ShardedCore
from leader.sharded.group import Group
from leader.sharded.locks import first_key
from leader.sharded.ranges import KeyRange, RangeMachine
from leader.sharded.settings import ShardedSettings
from leader.v1 import raft_pb2, sharded_pb2
from replication.errors import OperationError
from replication.protocol import Core, Effect, NodeId, RequestBody, Response, is_read
from replication.v1 import control_pb2, storage_pb2


class RangeState(CommittedState):
    """The committed state of one range, and its bounds at each index."""

    def __init__(self, settings: ShardedSettings, machine: RangeMachine) -> None:
        super().__init__(settings)
        assert machine.keys is not None, "the state machine must have a key range"
        self._machine: RangeMachine = machine
        self._ranges: list[tuple[Index, KeyRange]] = [(machine.applied_index, machine.keys)]
        self._settings = settings
        for key, version in machine.items():
            self._history[key] = [(machine.applied_index, version)]

    @property
    def keys(self) -> KeyRange:
        """The range after all committed entries."""
        return self._ranges[-1][1]

    def keys_at(self, index: Index) -> KeyRange | None:
        """Return the range after entry ``index``, or None if the group did not exist yet."""
        ranges = [keys for since, keys in self._ranges if since <= index]
        return ranges[-1] if ranges else None

    def commit(self, index: Index, data: bytes) -> None:
        """Apply the next entry."""
        super().commit(index, data)
        self._machine.transactions.take_answers()
        keys = self._machine.keys
        assert keys is not None, "the state machine must have a key range"
        if keys != self.keys:
            self._ranges.append((index, keys))

    def _keys_of(self, entry: raft_pb2.Entry) -> Iterable[str]:
        if entry.HasField("transact") or not entry.extension:
            return super()._keys_of(entry)
        command = sharded_pb2.RangeCommand.FromString(entry.extension)
        return [lock.key for lock in command.transaction.locks]

    def version_at(self, key: str, index: Index) -> storage_pb2.Version | None:
        """Return the version of ``key`` after entry ``index``; None if outside the range."""
        keys = self.keys_at(index)
        return super().version_at(key, index) if keys is not None and key in keys else None

    def take_births(self) -> list[tuple[Index, "RangeState"]]:
        """Return the ranges that were split off this one, each with the index of its split."""
        births = self._machine.take_births()
        return [(birth.index, RangeState(self._settings, birth.machine)) for birth in births]


# For each group called in a step: the checks to run once its effects have left the node.
Token: TypeAlias = list[tuple[str, RaftCore, Step]]


class ShardedInvariants:
    """Checks one cluster; implements ``replication.simulation.invariants.Watcher``."""

    def __init__(self, settings: ShardedSettings, nodes: Sequence[NodeId]) -> None:
        self._settings = settings
        self._nodes = nodes
        self._of: dict[str, RaftInvariants] = {}
        self._states: dict[str, RangeState] = {}  # of the groups whose first state is committed
        self._cores: dict[tuple[NodeId, str], RaftCore] = {}
        # Keyed by node and ``id()`` of a read. The read is retained so that its id is not reused.
        self._asked: dict[tuple[NodeId, int], tuple[RaftInvariants, RequestBody]] = {}
        self._clock_ppm: dict[NodeId, int] = {}
        self._void = False  # a disk was wiped
        names = settings.first_keys
        for name, end in zip(names, [*names[1:], None], strict=True):
            machine = RangeMachine(settings, KeyRange(name, end), raft_pb2.Configuration())
            self._begin(name, RangeState(settings, machine), [])

    def _named(self, name: str) -> RaftInvariants:
        checker = self._of.get(name)
        if checker is None:
            checker = self._of[name] = RaftInvariants(self._settings, self._nodes)
            for node, ppm in self._clock_ppm.items():
                checker.clock_runs(node, ppm)
        return checker

    def _begin(self, name: str, state: RangeState, committed: list[tuple[bytes, int]]) -> None:
        self._states[name] = state
        self._named(name).inherit(committed, state)

    def _having(self, key: str) -> str:
        """Return the name of the group that owns ``key`` according to the committed state."""
        return max(name for name in self._states if name <= key)

    def _look_for_births(self, name: str) -> None:
        state = self._states.get(name)
        births = [] if state is None else state.take_births()
        for index, child in births:
            self._begin(child.keys.start, child, self._of[name].committed(index))
        if births:
            ranges = [self._states[start].keys for start in sorted(self._states)]
            assert [keys.end for keys in ranges] == [*(keys.start for keys in ranges[1:]), None], (
                f"Each key has one range: after a split of {name!r} the ranges are {ranges}"
            )

    def clock_runs(self, node: NodeId, ppm: int) -> None:
        """See ``RaftInvariants``."""
        self._clock_ppm[node] = ppm
        for checker in self._of.values():
            checker.clock_runs(node, ppm)

    def started(self, node: NodeId, core: Core) -> None:
        """Check that a starting node has lost nothing that it had exposed to others."""
        assert isinstance(core, ShardedCore), "expected a ShardedCore"
        groups = [*core.groups]
        for name in sorted(self._of.keys() - {group.name for group in groups}):
            self._of[name].absent(node)
        for group in groups:
            self._cores[node, group.name] = group.core
            shown = [self._shown_by(other, group.name) for other in groups]
            self._named(group.name).started(node, group.core, max(shown))
            self._look_for_births(group.name)

    def _shown_by(self, group: Group, parent: str) -> Index:
        """Return the index up to which the stored ``group`` proves that ``parent`` committed.

        This applies to a group from a split that has not been visible outside its node; otherwise
        the result is 0.
        """
        state = self._states.get(parent)
        unknown = group.keys is not None and group.name not in self._states
        is_child = unknown and state is not None and group.name in state.keys
        return group.core.replica.snapshots.index if is_child else 0

    def submitted(self, node: NodeId, body: RequestBody) -> None:
        """Record the state that a linearizable read must observe."""
        if not isinstance(body, control_pb2.CommandRequest) and is_read(body):
            checker = self._of[self._having(first_key(body))]
            self._asked[node, id(body)] = checker, body
            checker.submitted(node, body)

    def stepped(self, node: NodeId, core: Core, effects: Sequence[Effect]) -> Token | None:
        """Check the logs; return the checks to run once the effects have left the node."""
        assert isinstance(core, ShardedCore), "expected a ShardedCore"
        token: Token = []
        # Sorting by name puts each group after its parent.
        for group, group_effects in sorted(core.groups.turns, key=lambda turn: turn[0].name):
            invariants = self._named(group.name)
            if self._cores.get((node, group.name)) is not group.core:
                self._cores[node, group.name] = group.core
                invariants.replaced(node)
            step = invariants.stepped(node, group.core, group_effects)
            if step is not None:
                token.append((group.name, group.core, step))
        return token or None

    def released(self, node: NodeId, core: Core, token: object) -> None:
        """Check the state that is now visible outside the node."""
        assert isinstance(token, list), "the token must come from this checker"
        for name, group_core, step in token:
            self._of[name].released(node, group_core, step)
            self._look_for_births(name)

    def replied(self, node: NodeId, body: RequestBody, result: Response | OperationError) -> None:
        """Check that the answering range owned the key, and that a read's result is valid."""
        if self._void or isinstance(result, OperationError | control_pb2.CommandResponse):
            return
        assert not isinstance(body, control_pb2.CommandRequest), "a command needs a CommandResponse"
        name, index = result.served.first_key, result.served.log_index
        keys = self._states[name].keys_at(index)
        key = first_key(body)
        assert keys is None or key in keys, (
            f"Each key has one range: {node} served {key} from group {name!r}, which covered "
            f"only {keys} at index {index}"
        )
        invariants, _ = self._asked.pop((node, id(body)), (self._of[name], body))
        invariants.replied(node, body, result)

    def stopped(self, node: NodeId, wiped: bool) -> None:
        """Stop checking after a disk is wiped, which is outside Raft's fault model."""
        self._void = self._void or wiped
        for checker in self._of.values():
            checker.stopped(node, wiped)


def invariants(settings: ShardedSettings, nodes: tuple[NodeId, ...]) -> ShardedInvariants:
    """Return the watcher of one simulated cluster."""
    return ShardedInvariants(settings, nodes)
