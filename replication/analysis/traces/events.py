"""The events that the traces of several mechanisms share: faults, writes and reads."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from string import ascii_uppercase
from typing import Any

from replication.analysis.checks.freshness import requested_quorum_size
from replication.analysis.records.traces import TraceEvent, TraceOutcome
from replication.checker.view import FaultWindow, View, end_ns
from replication.history import FaultRecord, NodeEvent, Operation, OperationKind, Outcome, Phase

_FAULTS_MAX = 2
_VALUE_CHARACTERS_MAX = 24


@dataclass(slots=True)
class Example:
    """The events that a selector has found, in any order, and how they end."""

    outcome: TraceOutcome
    events: list[TraceEvent] = field(default_factory=list)
    facts: dict[str, Any] = field(default_factory=dict)


def events_of(
    view: View, name: str, node: str, after_ns: int = 0, **fields: object
) -> Iterator[NodeEvent]:
    """Yield the events of ``node`` from ``after_ns`` on that have the given name and fields."""
    for event in view.events_named(name):
        if event.node != node or event.time_ns < after_ns:
            continue
        if all(event.fields.get(key) == value for key, value in fields.items()):
            yield event


def is_plain(operation: Operation) -> bool:
    """Return whether a get or a put succeeded in one request, so that two events describe it."""
    return (
        operation.outcome is Outcome.OK
        and operation.kind in (OperationKind.GET, OperationKind.PUT)
        and operation.attempts == 1
        and operation.node is not None
        and operation.update is None
        and operation.transaction is None
    )


def faults_between(
    view: View, start_ns: int, until_ns: int, nodes: Collection[str]
) -> list[FaultWindow]:
    """Return the last faults that were active in an interval: partitions, or on ``nodes``."""
    windows = [
        window
        for window in view.faults
        if window.overlaps(start_ns, until_ns)
        and (window.fault.sides or not {*window.fault.nodes}.isdisjoint(nodes))
    ]
    return windows[-_FAULTS_MAX:]


def fault_events(view: View, windows: Iterable[FaultWindow], until_ns: int) -> Iterator[TraceEvent]:
    """Yield the start of each fault, and any restart or healing up to ``until_ns``."""
    nodes = view.history.nodes
    for window in windows:
        fault = window.fault
        node, *others = fault.nodes or nodes[:1]
        sides = [[name for name in side if name in nodes] for side in fault.sides]
        if fault.kind in ("kill", "wipe") and fault.nodes:
            kind = "crashed" if fault.kind == "kill" else "wiped"
            yield TraceEvent(window.start_ns, kind, node, others)
            start = next(events_of(view, "node_started", node, window.start_ns), None)
            if start is not None and start.time_ns <= until_ns:
                is_empty = fault.kind == "wipe"
                yield TraceEvent(start.time_ns, "restarted", node, [], {"is_empty": is_empty})
        elif fault.kind == "partition" and _separates(fault, sides, nodes):
            yield TraceEvent(window.start_ns, "partitioned", sides[0][0], [], {"sides": sides})
            if fault.healed_ns is not None and fault.healed_ns <= until_ns:
                yield TraceEvent(fault.healed_ns, "healed", sides[0][0])
        else:
            yield TraceEvent(window.start_ns, "fault", node, [], {"words": fault.words})
            if fault.healed_ns is not None and not fault.momentary and fault.healed_ns <= until_ns:
                yield TraceEvent(fault.healed_ns, "fault-ended", node, [], {"words": fault.words})


def _separates(fault: FaultRecord, sides: list[list[str]], nodes: Sequence[str]) -> bool:
    """Return whether a partition divides all nodes into two ``sides`` that exchange nothing."""
    if len(sides) != 2 or not all(sides) or fault.is_one_way:
        return False
    return sorted([*sides[0], *sides[1]]) == sorted(nodes)


def replicas_of(view: View, key: str) -> list[str]:
    """Return the preference list of a key in the order of the nodes, or [] if it is not known."""
    history = view.history
    if view.member_changes:
        return []
    owners = {contents.node for contents in view.final_contents.get(key, ())}
    for operation in view.by_key[key]:
        if operation.outcome is Outcome.OK:
            owners |= {*operation.replicas} - {*operation.fallbacks}
    return in_node_order(owners) if len(owners) == history.promises.n else []


def in_node_order(names: Iterable[str]) -> list[str]:
    """Return the distinct names as n1, n2, ..., n10."""
    return sorted({*names}, key=lambda name: (len(name), name))


def write_events(view: View, write: Operation) -> list[TraceEvent]:
    """Return the request and the acknowledgement of a write."""
    return [request_event(view, write), acknowledgement_event(view, write)]


def request_event(view: View, operation: Operation) -> TraceEvent:
    fields: dict[str, Any] = {"key": operation.key}
    if operation.kind.is_write:
        fields["write"] = operation.write_id
        fields["replicas"] = replicas_of(view, operation.key) if operation.replicas else []
    else:
        fields["is_final"] = operation.phase is Phase.FINAL
        fields["is_of_all"] = _exact_quorum_size(view, operation) == view.history.promises.n > 1
    kind = "write-sent" if operation.kind.is_write else "read-sent"
    return TraceEvent(operation.invoke_ns, kind, operation.client, [operation.node or ""], fields)


def acknowledgement_event(view: View, write: Operation) -> TraceEvent:
    """Return the event in which a client learns that its write has succeeded."""
    fields = {"write": write.write_id, **_quorum_fields(view, write)}
    quorum = in_node_order(write.replicas)
    return TraceEvent(end_ns(write), "acknowledged", write.node or "", quorum, fields)


def response_event(view: View, read: Operation, writes: Sequence[Operation]) -> TraceEvent:
    """Return the response to a read, and which of the trace's ``writes`` it has."""
    seen = [version.write_id for version in read.live]
    returned = [write.write_id for write in writes if write.write_id in seen]
    fields = {
        "returned": returned,
        "missing": [write.write_id for write in writes if write.write_id not in seen],
        "others": len(seen) - len(returned),
        **_quorum_fields(view, read),
    }
    quorum = in_node_order(read.replicas)
    return TraceEvent(end_ns(read), "read-answered", read.node or "", quorum, fields)


def _quorum_fields(view: View, operation: Operation) -> dict[str, Any]:
    return {
        "client": operation.client,
        "key": operation.key,
        "fallbacks": in_node_order(operation.fallbacks),
        "quorum": _exact_quorum_size(view, operation),
    }


def _exact_quorum_size(view: View, operation: Operation) -> int:
    """Return the request's R or W if it waited for exactly that many nodes, and otherwise 0."""
    size = requested_quorum_size(view, operation)
    return size if len({*operation.replicas}) == size else 0


def value_names(view: View, events: Sequence[TraceEvent]) -> dict[str, str]:
    """Return a name for each write of a trace: the scenario's own short value, or a letter."""
    write_ids = [*dict.fromkeys(e.fields["write"] for e in events if "write" in e.fields)]
    values = [view.writes[write_id].value or "" for write_id in write_ids]
    are_readable = all(0 < len(value) <= _VALUE_CHARACTERS_MAX for value in values)
    if view.history.is_explicit and are_readable and len({*values}) == len(values):
        return {write_id: f'"{value}"' for write_id, value in zip(write_ids, values, strict=True)}
    return dict(zip(write_ids, ascii_uppercase, strict=False))
