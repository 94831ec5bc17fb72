"""Coverage of a simulation, for any core: faults, cluster states and message exchanges."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations
from typing import Any, Literal, NamedTuple

from google.protobuf.message import Message

from replication.history import NodeEvent
from replication.plan.model import PlannedFault
from replication.plan.plan import Plan
from replication.protocol import NodeId
from replication.simulation.execute import Simulated

Topic = Literal["faults", "pairs", "states"]


class Covered(NamedTuple):
    """One coverage item: a kind of fault, two overlapping kinds, or a state of the cluster."""

    topic: Topic
    what: str


class Fault(NamedTuple):
    """A kind of fault and the interval in which it was active."""

    kind: str
    begin_ns: int
    end_ns: int


def covered(plan: Plan, simulated: Simulated) -> frozenset[Covered]:
    """Return everything that a simulation covered."""
    history = simulated.history
    faults = [
        Fault(_kind(plan.faults[record.number - 1]), record.injected_ns, record.healed_ns or 0)
        for record in history.faults
        if record.effective and record.injected_ns is not None
    ]
    return frozenset(
        (
            *(Covered("faults", fault.kind) for fault in faults),
            *_pairs(faults),
            *_states(history.events),
        )
    )


def _kind(fault: PlannedFault) -> str:
    """Return the kind of a fault, more exactly than the scenario's ``kind`` says."""
    if fault.shape is not None:
        return fault.shape.value
    return fault.kind.value if fault.disk is None else f"{fault.disk.effect.value} disk"


def _pairs(faults: Sequence[Fault]) -> Iterator[Covered]:
    for one, other in combinations(sorted(faults, key=lambda fault: fault.begin_ns), 2):
        if other.begin_ns <= max(one.begin_ns, one.end_ns):
            yield Covered("pairs", " and ".join(sorted((one.kind, other.kind))))


def _states(events: Iterable[NodeEvent]) -> Iterator[Covered]:
    """Yield the number of nodes in each role, after every role change."""
    roles: dict[str, str] = {}
    for event in events:
        role = "starting" if event.name == "node_started" else event.fields.get("role")
        if role is not None:
            roles[event.node] = role
            counts = Counter(roles.values())
            state = ", ".join(f"{counts[name]} {name}" for name in sorted(counts))
            yield Covered("states", state)


class Exchanges:
    """A ``Traffic`` that collects exchanges: a sent message with the sender's previous traffic.

    An exchange is a hash of the shapes of three messages: the last one sent to the sender, the last
    one it sent, and the new one. A shape is the set of fields that are set. This approximates a
    core's code paths from outside, and field values alone never make two simulations differ.
    """

    def __init__(self) -> None:
        self.seen: set[int] = set()
        self._said: dict[NodeId, int] = {}
        self._told: dict[NodeId, int] = {}

    def sent(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None:
        """Record the exchanges of the messages that a node sends."""
        last_sent, last_received = self._said, self._told
        for message in messages:
            shape = _shape(message)
            self.seen.add(hash((last_received.get(sender, 0), last_sent.get(sender, 0), shape)))
            last_sent[sender] = shape
            if at_ns is not None:
                last_received[receiver] = shape

    def asked(self, *_: Any) -> None:
        """Ignore client requests: their shapes never vary."""

    def answered(self, *_: Any) -> None:
        """Ignore responses to clients."""


def _shape(message: Message) -> int:
    """Return which fields are set, down to the second level; the same number in every process."""
    return hash(
        tuple(
            (field.number, *(part.number for part, _ in value.ListFields()))
            if isinstance(value, Message)
            else field.number
            for field, value in message.ListFields()
        )
    )
