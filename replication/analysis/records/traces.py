"""The events of a run that show how a mechanism works, as a scenario's ``trace`` asks for them."""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from replication.history.steps import Mechanism


class TraceOutcome(StrEnum):
    """How a trace ends. Of several variants, a summary shows the one whose outcome comes first."""

    LEADER_REPLACED = "leader-replaced"
    TWO_LEADERS = "two-leaders"
    ONE_LEADER = "one-leader"  # the leader was replaced, without a split brain
    WRITE_LOST = "write-lost"
    FALLBACK_MISSED = "fallback-missed"  # a stale read, with a fallback node in a quorum
    READ_MISSED = "read-missed"  # another stale read
    QUORUMS_OVERLAP = "quorums-overlap"
    FALLBACK_HINT = "fallback-hint"  # a fallback node delivered a hint
    REPLICA_HINT = "replica-hint"  # one of the key's replicas delivered a hint
    TREES_COMPARED = "trees-compared"
    KEYS_SENT = "keys-sent"  # anti-entropy repaired keys, but no leaf was seen to list them
    LEFT_BEHIND = "left-behind"  # a replica never got a write that it had missed
    SPREAD = "spread"
    DISCARDED = "discarded"  # by last-write-wins
    SIBLINGS = "siblings"
    NO_CONFLICT = "no-conflict"
    NOT_SEEN = "not-seen"  # the run has no example of the mechanism
    NOT_SIMULATED = "not-simulated"


@dataclass(slots=True)
class TraceEvent:
    """One event of a trace. ``report.labels.trace_events`` has a sentence for each ``kind``."""

    at_ns: int  # in ns since the run began
    kind: str
    node: str  # the node or client at which it happened
    peers: list[str] = field(default_factory=list)  # the other nodes that took part
    fields: dict[str, Any] = field(default_factory=dict)  # details, depending on the kind


@dataclass(slots=True)
class MechanismTrace:
    """One example of a mechanism at work."""

    mechanism: Mechanism
    outcome: TraceOutcome
    events: list[TraceEvent] = field(default_factory=list)  # in time order
    facts: dict[str, Any] = field(default_factory=dict)  # for the sentence on the outcome
    values: dict[str, str] = field(default_factory=dict)  # names of the values, by write id
