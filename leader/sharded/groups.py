"""The Raft groups of one node: key lookup, scheduling, and collection of their effects.

Within a turn, groups are called in any order. They are independent, except that one group may be
created by a split that another applies.
"""

from bisect import bisect_right, insort
from collections.abc import Callable, Iterator
from functools import partial
from random import Random
from typing import TypeAlias

from leader.raft import log, snapshots
from leader.raft.log import Term
from leader.sharded.group import Group, GroupCore
from leader.sharded.ranges import Birth, KeyRange, RangeMachine, first_state
from leader.sharded.settings import ShardedSettings
from leader.sharded.store import Written, parts
from leader.v1 import raft_pb2
from replication.protocol import (
    Effect,
    Erase,
    Instant,
    Membership,
    NodeId,
    Observe,
    Persist,
    Reply,
    Saved,
    Write,
)
from replication.v1 import event_pb2

# Group events that are recorded in the history; the others are dropped as per-group detail.
TOLD = frozenset(("log_truncated", "snapshot_taken", "snapshot_sent", "snapshot_installed"))
# Message kinds that create a group that this node does not know yet.
OPENING = frozenset(("request_vote", "append_entries", "install_snapshot"))

# Erases a partial snapshot: all that a group without keys may have on disk besides its term.
_CLEAR: list[Write] = [
    Erase(snapshots.SPACE, b"", None),
    Erase(log.META, snapshots.INCOMING, snapshots.INCOMING + b"\0"),
]

# Maps a group's reply to the effect to emit; None if there is none yet (e.g. it was rerouted).
Answer: TypeAlias = Callable[[Group, Reply], Effect | None]


class Groups:
    """All groups of one node. ``now`` is the time of the current turn."""

    machine_type = RangeMachine

    def __init__(
        self, membership: Membership, settings: ShardedSettings, rng: Random, answer: Answer
    ) -> None:
        self.node = membership.node
        self.now = Instant(0, 0)
        self.splits = 0  # splits made by groups that this node leads
        # The effects of each group in the last turn, for the invariant checker.
        self.turns: list[tuple[Group, list[Effect]]] = []
        self._membership = membership
        self._settings = settings
        self._rng = rng
        self._answer = answer
        self._led: dict[str, Group] = {}
        self._of: dict[str, Group] = {}
        self._names: list[str] = []  # sorted
        self._due: dict[str, int] = {}  # next timer of each awake group
        self._called: dict[str, Group] = {}  # called in this turn and not flushed since
        self._spoke: dict[str, Group] = {}  # groups whose effects were collected in this turn

    def __len__(self) -> int:
        return len(self._of)

    def __iter__(self) -> Iterator[Group]:
        """Yield the groups in the order of their keys."""
        return iter([self._of[name] for name in self._names])

    @property
    def first(self) -> Group:
        """The group of the first range, which every node has."""
        return self._of[""]

    @property
    def led(self) -> list[Group]:
        """The groups that this node leads."""
        return [*self._led.values()]

    @property
    def awake(self) -> list[Group]:
        """The groups that have a pending timer."""
        return [self._of[name] for name in self._due]

    @property
    def due_ns(self) -> int | None:
        """The time of the earliest pending timer, or None."""
        return min(self._due.values(), default=None)

    def of(self, key: str) -> Group:
        """Return the group for ``key``: the last known group that starts at or before it."""
        return self._of[self._names[bisect_right(self._names, key) - 1]]

    def named(self, name: str) -> Group | None:
        """Return the group with this name, or None if this node does not know it."""
        return self._of.get(name)

    def heard_of(self, name: str, message: raft_pb2.RaftMessage) -> Group | None:
        """Return the group that ``message`` is for, creating it if necessary, or None.

        Peers may have applied a split that this node has not reached yet, or will receive in a
        snapshot. The new group can already vote, but it has no configuration, so it does not start
        elections.
        """
        group = self._of.get(name)
        if group is None and message.WhichOneof("kind") in OPENING:
            core = self._make_core(None)
            group = self._add(name, core)
            self.take(group, core.start(group.now(self.now), Written()))
        return group

    def start(self, saved: Saved, first_keys: list[str]) -> None:
        """Start the groups that are on disk and those of the initial ranges."""
        stored = parts(saved)
        ranges = map(KeyRange, first_keys, [*first_keys[1:], None])
        initial = dict(zip(first_keys, ranges, strict=True))
        started = []
        for name in sorted({*initial, *stored}):
            core = self._make_core(initial.get(name))
            group = self._add(name, core)
            started.append((group, core.start(group.now(self.now), stored.get(name, Written()))))
        # Add all groups first, so that a replayed split finds the group that it created.
        for group, effects in started:
            self.take(group, effects)

    def _make_core(self, keys: KeyRange | None) -> GroupCore:
        """Create the core of a group; a group without a range has no members either."""
        membership = self._membership if keys is not None else Membership(self.node, ())
        members = raft_pb2.Configuration(voters=membership.members)
        make_machine = partial(self.machine_type, keys=keys, members=members)
        return GroupCore(membership, self._settings, self._rng, make_machine)

    def _add(self, name: str, core: GroupCore) -> Group:
        group = self._of[name] = Group(name, core, self.now.monotonic_ns)
        insort(self._names, name)
        return group

    # Turns.

    def take(self, group: Group, effects: list[Effect]) -> None:
        """Collect the effects of a call to a group, and mark it for flushing in this turn."""
        self._called[group.name] = group
        self._gather(group, effects)

    def _gather(self, group: Group, effects: list[Effect]) -> None:
        machine = group.core.replica.machine
        assert isinstance(machine, RangeMachine), "a group must have a RangeMachine"
        for birth in machine.take_births():
            self._bear(group, birth)
        self._spoke[group.name] = group
        if group.core.leader is None:
            self._led.pop(group.name, None)
        else:
            self._led[group.name] = group
        for effect in effects:
            if isinstance(effect, Reply):
                answer = self._answer(group, effect)
                if answer is not None:
                    group.effects.append(answer)
            elif not isinstance(effect, Observe) or effect.event.WhichOneof("kind") in TOLD:
                group.effects.append(effect)

    def wake_due(self) -> None:
        """Run the groups whose timers have expired."""
        now_ns = self.now.monotonic_ns
        for name in [name for name, due_ns in self._due.items() if due_ns <= now_ns]:
            group = self._of[name]
            self.take(group, group.core.wake(group.now(self.now)))

    def flush(self) -> list[tuple[str, list[Effect]]]:
        """End the turn: return the name and the effects of each group."""
        while self._called:
            group = self._called.pop(next(iter(self._called)))
            if not group.asleep:
                self._gather(group, group.core.flush(group.now(self.now)))
                self._plan(group)
        self.turns = [(group, group.take_effects()) for group in self._spoke.values()]
        self._spoke = {}
        return [(group.name, effects) for group, effects in self.turns]

    def _plan(self, group: Group) -> None:
        due_ns = group.wake_at()
        if due_ns is None:
            self._due.pop(group.name, None)
        else:
            self._due[group.name] = due_ns

    # Sleep.

    def wake(self, group: Group, silent_ns: int = 0) -> None:
        """Resume a sleeping group; its leader's node has been silent for the last ``silent_ns``."""
        if group.asleep:
            group.wake(self.now.monotonic_ns, silent_ns)
            self._called[group.name] = group

    def wake_led_by(self, node: NodeId, silent_ns: int = 0) -> None:
        """Wake the groups that ``node`` leads, as far as this one knows."""
        for group in self._of.values():
            if group.asleep and group.core.known_leader == node:
                self.wake(group, silent_ns)

    def put_to_sleep(self, group: Group) -> None:
        """Put a group to sleep until a request or a message wakes it."""
        group.sleep(self.now.monotonic_ns)
        self._due.pop(group.name, None)

    # Splits.

    def _bear(self, parent: Group, birth: Birth) -> None:
        """Create the group for the upper part of ``parent``, unless it already has a state."""
        keys = birth.machine.keys
        assert keys is not None, "the new group must have a key range"
        group = self._of.get(keys.start)
        if group is not None and group.keys is not None:
            return
        core = self._make_core(None)
        promised = self._leave_empty(group) if group is not None else (0, "")
        state = first_state(birth, self._settings.snapshot_chunk_bytes, promised)
        if group is not None:
            led = group.core.has_heard_leader
            group.core = core
            self.take(group, [Persist(_CLEAR), Persist([*state])])
            self.take(group, core.start(group.now(self.now), Written(state), led=led))
            return
        group = self._add(keys.start, core)
        self.take(group, [Persist([*state])])
        self.take(group, core.start(group.now(self.now), Written(state), led=False))
        leader = parent.core.leader
        if leader is not None and leader.term == birth.term:
            # The followers are about to apply the split too, so skip the election timeout.
            self.take(group, core.stand(group.now(self.now)))
            self.splits += 1
            split = event_pb2.RangeSplit(first_key=parent.name, at=group.name, rate=parent.rate)
            parent.effects.append(Observe(event_pb2.Event(range_split=split)))

    def _leave_empty(self, group: Group) -> tuple[Term, NodeId]:
        """Shut down a core that has no range yet; return its term and its vote."""
        core = group.core
        core.requests.redirect_reads(core.known_leader)
        self.take(group, core.replica.take_effects())
        return core.replica.term, core.replica.vote
