"""Measures which faults, cluster states and message patterns a simulation exercised."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations
from typing import Any, Literal, NamedTuple

from google.protobuf.message import Message

from replication.history import NodeEvent
from replication.plan.model import PlannedFault
from replication.plan.plan import Plan
from replication.protocol import NodeId
from replication.running.simulation.execute import SimulationResult

CoverageTopic = Literal["faults", "pairs", "states"]


class CoverageItem(NamedTuple):
    """Something that a simulation exercised: a fault kind, a pair of faults or a cluster state."""

    topic: CoverageTopic
    name: str


class FaultInterval(NamedTuple):
    """A kind of fault and the interval in which it was active."""

    kind: str
    begin_ns: int
    end_ns: int


def measure_coverage(plan: Plan, simulated: SimulationResult) -> frozenset[CoverageItem]:
    """Return the fault kinds, overlapping fault pairs and cluster states that a simulation had."""
    history = simulated.history
    kinds = {fault.number: _detailed_fault_kind(fault) for fault in plan.faults}
    faults = [
        FaultInterval(kinds[record.number], record.injected_ns, record.healed_ns or 0)
        for record in history.faults
        if record.effective and record.injected_ns is not None
    ]
    return frozenset(
        (
            *(CoverageItem("faults", fault.kind) for fault in faults),
            *_overlapping_fault_pairs(faults),
            *_cluster_states(history.events),
        )
    )


def _detailed_fault_kind(fault: PlannedFault) -> str:
    """Return a fault's kind for coverage: with its trigger, or its shape or disk effect."""
    if fault.trigger is not None:
        return f"{fault.kind.value} after {fault.trigger.event}"
    if fault.message:
        return f"{fault.kind.value} of one kind of message"
    if fault.shape is not None:
        return fault.shape.value
    return fault.kind.value if fault.disk is None else f"{fault.disk.effect.value} disk"


def _overlapping_fault_pairs(faults: Sequence[FaultInterval]) -> Iterator[CoverageItem]:
    for one, other in combinations(sorted(faults, key=lambda fault: fault.begin_ns), 2):
        if other.begin_ns <= max(one.begin_ns, one.end_ns):
            yield CoverageItem("pairs", " and ".join(sorted((one.kind, other.kind))))


def _cluster_states(events: Iterable[NodeEvent]) -> Iterator[CoverageItem]:
    """Yield the cluster's state after each role change, such as "4 follower, 1 leader"."""
    roles: dict[str, str] = {}
    for event in events:
        role = "starting" if event.name == "node_started" else event.fields.get("role")
        if role is not None:
            roles[event.node] = role
            counts = Counter(roles.values())
            state = ", ".join(f"{counts[name]} {name}" for name in sorted(counts))
            yield CoverageItem("states", state)


class ExchangeCoverage:
    """Measures protocol coverage by recording the distinct message patterns that nodes produce.

    This class is a ``TrafficObserver``. A pattern, called an exchange, is a hash of the shapes of
    three messages: the last one sent to a node, the last one that the node sent, and the one that
    it sends now. A message's shape is the set of its fields that are set. Exchanges approximate the
    protocol's code paths from outside, and field values alone never make two simulations differ.
    """

    def __init__(self) -> None:
        self.seen: set[int] = set()
        self._last_sent: dict[NodeId, int] = {}
        self._last_received: dict[NodeId, int] = {}

    def on_peer_messages(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None:
        """Record a coverage hash for each message that ``sender`` sends to ``receiver``."""
        last_sent, last_received = self._last_sent, self._last_received
        for message in messages:
            shape = _message_shape(message)
            self.seen.add(hash((last_received.get(sender, 0), last_sent.get(sender, 0), shape)))
            last_sent[sender] = shape
            if at_ns is not None:
                last_received[receiver] = shape

    def on_client_request(self, *_: Any) -> None:
        """Ignore a client request: requests always set the same fields, so they add no coverage."""

    def on_client_response(self, *_: Any) -> None:
        """Ignore responses to clients."""


def _message_shape(message: Message) -> int:
    """Return a hash of which fields are set in ``message`` and in its direct submessages.

    The hash is the same in every process.
    """
    return hash(
        tuple(
            (field.number, *(part.number for part, _ in value.ListFields()))
            if isinstance(value, Message)
            else field.number
            for field, value in message.ListFields()
        )
    )
