"""Detects the protocol events that triggered faults wait for, and stops a node at them.

Events are recognised from a step's inputs and effects, so they work for every ``Core``. When a
trigger fires, the node performs a prefix of the step's effects and then holds the rest, until the
nemesis has injected the fault. That takes no virtual time.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from random import Random
from typing import Any, TypeAlias

from replication.node.invariants import Frame
from replication.node.message_kinds import MessageTest
from replication.plan import triggers
from replication.plan.triggers import StepEffects, Trigger
from replication.protocol import Core, Effect, NodeId, Observe, Persist, Reply, Send
from replication.v1 import event_pb2, storage_pb2

# The Raft groups or logs that a node leads, each with its term and its commit index.
Leadership: TypeAlias = Mapping[str, tuple[int, int]]
Release: TypeAlias = Callable[[], None]

_WRITE_RESPONSES = (
    storage_pb2.PutResponse,
    storage_pb2.DeleteResponse,
    storage_pb2.CompareAndSetResponse,
)


@dataclass(slots=True)
class Step:
    """What a node has received and done in one turn."""

    frames: Sequence[Frame]
    effects: Sequence[Effect]
    led_before: Leadership
    led_after: Leadership


# Returns how many of the step's effects the event includes, or None if it did not happen.
Detector: TypeAlias = Callable[[Step], int | None]


@dataclass(eq=False, slots=True)
class ArmedTrigger:
    """A trigger that waits for its event."""

    trigger: Trigger
    detect: Detector
    accepts: Callable[[NodeId], bool]  # whether an event of this node counts
    rng: Random
    # Called when the node has stopped, with the function that lets it continue.
    on_stopped: Callable[[NodeId, Release], None]
    is_wanted: bool = True


class TriggerSet:
    """The armed triggers of one simulation, oldest first. A step fires at most one of them."""

    def __init__(self, kinds: Callable[[], Mapping[str, MessageTest]]) -> None:
        self._kinds = kinds
        self.armed: list[ArmedTrigger] = []

    def arm(
        self,
        trigger: Trigger,
        accepts: Callable[[NodeId], bool],
        rng: Random,
        on_stopped: Callable[[NodeId, Release], None],
    ) -> ArmedTrigger:
        """Wait for the trigger's event on a node that ``accepts`` allows, until ``disarm``."""
        armed = ArmedTrigger(trigger, self._detector(trigger), accepts, rng, on_stopped)
        self.armed.append(armed)
        return armed

    def disarm(self, armed: ArmedTrigger) -> None:
        """Stop waiting for an event; does nothing if the trigger has fired."""
        armed.is_wanted = False
        if armed in self.armed:
            self.armed.remove(armed)

    def rearm(self, armed: ArmedTrigger) -> None:
        """Wait for the next event, because the node crashed before it had stopped at this one."""
        if armed.is_wanted:
            self.armed.insert(0, armed)

    def fire(self, node: NodeId, step: Step) -> tuple[ArmedTrigger, list[Effect], int] | None:
        """Return the trigger that ``step`` fires, if any.

        With it come the step's effects in the order in which they happen, and how many of them
        precede the fault.
        """
        for armed in self.armed:
            if armed.detect(step) is not None and armed.accepts(node):
                self.armed.remove(armed)
                effects = _in_group_commit_order(step.effects)
                included = armed.detect(replace(step, effects=effects)) or 0
                return armed, effects, _effects_before_fault(armed, effects, included)
        return None

    def _detector(self, trigger: Trigger) -> Detector:
        if trigger.event in _DETECTORS:
            return _DETECTORS[trigger.event]
        if trigger.event not in triggers.MESSAGE_EVENTS:
            field: Any = trigger.event.replace("-", "_")
            return _observed(lambda event: event.HasField(field))
        # A lab's faults are planned for its starter code, whose messages a student may rename.
        test = self._kinds().get(trigger.message, lambda _: False)
        if trigger.event == triggers.SENT:
            return _performed(Send, lambda send: test(send.message))
        return _received(test)


def get_leadership_reporter(core: Core) -> Callable[[], Leadership] | None:
    """Return the optional ``leadership`` method of ``core``, or None if it has none.

    It makes elections and commits visible that leave no trace among a step's effects.
    """
    return getattr(core, "leadership", None)


def _effects_before_fault(armed: ArmedTrigger, effects: Sequence[Effect], included: int) -> int:
    match armed.trigger.effects:
        case StepEffects.ALL:
            return len(effects)
        case StepEffects.SOME:
            return included + int(armed.rng.random() * (len(effects) - included + 1))
    outputs = (n for n in range(included, len(effects)) if type(effects[n]) in (Send, Reply))
    return next(outputs, len(effects))


def _in_group_commit_order(effects: Sequence[Effect]) -> list[Effect]:
    """Move the outputs between two writes behind the last one, since the writes share one sync."""
    # The invariant checker's callback follows the last write.
    writes = [n for n, effect in enumerate(effects) if type(effect) is Persist or callable(effect)]
    first, end = (writes[0], writes[-1] + 1) if writes else (0, 0)
    between = sorted(effects[first:end], key=lambda effect: type(effect) in (Send, Reply))
    return [*effects[:first], *between, *effects[end:]]


def _performed(kind: type, test: Callable[[Any], bool]) -> Detector:
    """Detect an effect of type ``kind`` that passes ``test``. The event includes that effect."""

    def detect(step: Step) -> int | None:
        for position, effect in enumerate(step.effects, 1):
            if type(effect) is kind and test(effect):
                return position
        return None

    return detect


def _observed(test: Callable[[event_pb2.Event], bool]) -> Detector:
    """Detect a recorded event that passes ``test``. It includes none of the step's effects."""
    find = _performed(Observe, lambda observe: test(observe.event))
    return lambda step: None if find(step) is None else 0


def _acknowledges_write(reply: Reply) -> bool:
    if isinstance(reply.result, storage_pb2.TransactResponse):
        return not reply.result.reads
    return isinstance(reply.result, _WRITE_RESPONSES)


_acknowledged = _performed(Reply, _acknowledges_write)
_became_leader = _observed(lambda event: event.role_changed.role == event_pb2.ROLE_LEADER)
_voted = _observed(lambda event: event.vote_cast.granted and not event.vote_cast.pre_vote)


def _elected(step: Step) -> int | None:
    for group, (term, _) in step.led_after.items():
        if group not in step.led_before or step.led_before[group][0] != term:
            return 0
    return _became_leader(step)


def _committed(step: Step) -> int | None:
    for group, (_, commit_index) in step.led_after.items():
        if group in step.led_before and step.led_before[group][1] < commit_index:
            return 0
    return None if _acknowledged(step) is None else 0


def _received(test: MessageTest) -> Detector:
    def detect(step: Step) -> int | None:
        for _, messages in step.frames:
            for message in messages:
                if test(message):
                    return 0
        return None

    return detect


_DETECTORS: Mapping[str, Detector] = {
    triggers.ELECTED: _elected,
    triggers.VOTED: _voted,
    triggers.COMMITTED: _committed,
    triggers.ACKNOWLEDGED: _acknowledged,
    triggers.PERSISTED: _performed(Persist, lambda _: True),
}
