"""Fault triggers: the protocol events that a fault can wait for, with ``after``.

A triggered fault is armed at its time ``at``. It is injected in the middle of the first step of a
node in which the event happens. Only a simulation can stop a node there.
"""

from collections.abc import Collection
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from replication.node.message_kinds import normalize_message_kind
from replication.plan.problems import did_you_mean, format_alternatives
from replication.v1 import event_pb2

ELECTED: Final = "elected"
VOTED: Final = "voted"
COMMITTED: Final = "committed"
ACKNOWLEDGED: Final = "acknowledged"
PERSISTED: Final = "persisted"
SENT: Final = "sent"
RECEIVED: Final = "received"

# What the node has done, completing "after the node ...".
STEP_EVENTS: Final = {
    ELECTED: "wins an election",
    VOTED: "grants a vote",
    COMMITTED: "commits a write",
    ACKNOWLEDGED: "acknowledges a write",
    PERSISTED: "writes to its disk",
}
MESSAGE_EVENTS: Final = {SENT: "sends", RECEIVED: "receives"}
_HOST_EVENTS = ("node_started", "node_stopping", "link_faults_changed")
# The events that protocols record in the history, such as "snapshot-installed".
RECORDED_EVENTS: Final = tuple(
    field.name.replace("_", "-")
    for field in event_pb2.Event.DESCRIPTOR.oneofs_by_name["kind"].fields
    if field.name not in _HOST_EVENTS
)


class StepEffects(StrEnum):
    """Which effects of the triggering step are performed before the fault is injected."""

    WRITES = "writes"  # those before the next message or reply
    SOME = "some"  # a random prefix, which may end between two disk writes
    ALL = "all"


@dataclass(frozen=True, slots=True)
class Trigger:
    """The protocol event that a fault waits for."""

    event: str  # of STEP_EVENTS, MESSAGE_EVENTS or RECORDED_EVENTS
    message: str = ""  # of MESSAGE_EVENTS: the kind of message
    effects: StepEffects = StepEffects.WRITES
    for_ns: int | None = None  # duration from the event; None: the fault ends at a fixed time

    @property
    def action(self) -> str:
        """What the node does, such as "wins an election"."""
        if self.event in MESSAGE_EVENTS:
            return f"{MESSAGE_EVENTS[self.event]} {self.message}"
        return STEP_EVENTS.get(self.event, f"records {self.event}")


def parse_event(text: str) -> tuple[str, str]:
    """Split the value of ``after`` into an event and a kind of message, which may be empty."""
    event, _, message = text.partition(":")
    return event.strip().lower().replace("_", "-"), normalize_message_kind(message)


def event_problem(text: str) -> str | None:
    """Return why ``text`` is not a valid value of ``after``, or None if it is one."""
    event, message = parse_event(text)
    if event in MESSAGE_EVENTS:
        return None if message else f'the kind of message is missing, expected "{event}:KIND"'
    if event in STEP_EVENTS or event in RECORDED_EVENTS:
        return f'"{event}" takes no kind of message' if message else None
    common = (*STEP_EVENTS, *(f"{name}:KIND" for name in MESSAGE_EVENTS))
    expected = f', expected {", ".join(common)} or a recorded event such as "snapshot-installed"'
    hint = did_you_mean(event, (*STEP_EVENTS, *MESSAGE_EVENTS, *RECORDED_EVENTS))
    return f'"{text}" is not a protocol event{hint or expected}'


def message_kind_problem(kind: str, system: str, known: Collection[str]) -> str | None:
    """Return why ``kind`` is not among the ``known`` kinds of ``system``, or None if it is."""
    if kind in known:
        return None
    expected = f", expected {format_alternatives(sorted(known))}" if known else ""
    return f'{system} has no message of kind "{kind}"{did_you_mean(kind, [*known]) or expected}'
