"""Data types for the recorded steps of a simulation, and for the traces that reports show.

A trace is a short excerpt of the steps. Its texts may refer to a version of a key by its write id
between ``⟦`` and ``⟧``. Reports display such an id as a coloured letter.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Literal


class Mechanism(StrEnum):
    """What a scenario's ``trace`` key can ask a simulation to show step by step."""

    OFF = "off"
    FAILOVER = "failover"
    SPLIT_BRAIN = "split-brain"
    QUORUMS = "quorums"
    HINTED_HANDOFF = "hinted-handoff"
    MERKLE_TREES = "merkle-trees"
    GOSSIP = "gossip"
    MULTI_LEADER = "multi-leader"

    @property
    def family(self) -> str:
        """The side whose run can show this mechanism."""
        has_leaders = self in (Mechanism.FAILOVER, Mechanism.SPLIT_BRAIN, Mechanism.MULTI_LEADER)
        return "leader" if has_leaders else "leaderless"


@dataclass(slots=True, eq=False)
class Message:
    """A client request, a response, or a message between nodes."""

    number: int
    sender: str
    receiver: str
    left_ns: int
    body: Any
    arrivals: list[int] = field(default_factory=list)  # one time per delivery; empty: it was lost
    has_left: bool = False  # whether it has left its sender
    keys: Sequence[str] = ()  # of a client request

    @property
    def content(self) -> bytes:
        """The serialized body, used to detect repeated messages."""
        return bytes(self.body.SerializeToString(deterministic=True))


@dataclass(slots=True, eq=False)
class Step:
    """One recorded call into a node's protocol state machine, with its input and outputs."""

    number: int
    at_ns: int
    node: str
    received: Message | None = None
    timers: tuple[str, ...] = ()  # timers that expired
    is_startup: bool = False
    role: str = ""  # the node's new role: "leads term 2"
    sent: list[Message] = field(default_factory=list)  # to nodes
    answers: list[Message] = field(default_factory=list)  # to clients
    # By node and key: the versions, if they changed since the last sample.
    version_changes: dict[tuple[str, str], tuple[str, ...]] = field(default_factory=dict)


@dataclass(slots=True)
class Arrow:
    """A message, drawn as an arrow in a sequence diagram.

    ``since`` is the row in which the message is sent, or None if that precedes the diagram.
    ``until`` is the row in which it arrives, or None if it does not arrive in the diagram.
    """

    sender: str
    receiver: str
    words: str  # label of the arrow
    since: int | None = None
    until: int | None = None
    kind: Literal["", "answer", "wrong", "early", "lost", "late"] = ""
    late_ns: int = 0


@dataclass(slots=True)
class Row:
    """One row of a trace: a step of a node or an external event, with its details."""

    at_ns: int
    node: str
    words: str  # description of the step
    label: str = ""  # shown next to the node if no arrow describes the step
    content: list[tuple[str, str]] = field(default_factory=list)  # of the message received
    changes: list[tuple[str, str, str]] = field(default_factory=list)  # (name, old, new)
    state: list[tuple[str, str]] = field(default_factory=list)
    code: str = ""  # the source line that responded or raised
    down: bool | None = None  # whether the node is down from here on, if that changes


@dataclass(slots=True)
class Trace:
    """The few steps of a run that show why a guarantee was violated, or how a mechanism works."""

    headline: str
    words: str  # description of the violation
    causes: list[str]
    key: str | None
    clients: list[str]
    nodes: list[str]  # in the order of their columns
    rows: list[Row]
    arrows: list[Arrow]
    holds: list[tuple[int, str, list[str]]]  # (row or -1, node, versions of the key from there on)
    versions: dict[str, str] = field(default_factory=dict)  # in time order -> "missed" or "found"
    groups: list[tuple[str, str, list[str]]] = field(default_factory=list)  # (label, kind, nodes)
    title: str = ""  # of the run
    breaks: bool = True  # whether the last row violates the guarantee
    note: str = ""
    down: list[str] = field(default_factory=list)  # nodes that were down at the start of the trace
    origin_ns: int = 0  # start of the workload


def without_marks(text: str) -> str:
    """Return a text of a trace with plain write ids."""
    return text.replace("⟦", "").replace("⟧", "")
