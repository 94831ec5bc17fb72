"""Collects the operations and events of one conflicting key, for its space-time diagram."""

from collections.abc import Sequence

from replication.analysis.records.diagrams import (
    NodeMark,
    OperationMark,
    SpaceTimeDiagram,
)
from replication.checker import phrases
from replication.checker.view import View
from replication.history import NodeEvent, Operation, Outcome, Phase

SPAN_NS_MAX = 5_000_000_000
KEY_OPERATIONS_MAX = 22  # per key diagram: more would be unreadable
KEY_BEFORE_MAX = 6  # how many of those may precede the conflict
KEY_MARKS_MAX = 40
_KEY_KINDS = {
    "siblings_created": "siblings",
    "siblings_resolved": "resolved",
    "version_dropped": "dropped",
    "read_repaired": "repaired",
    "delete_undone": "undone",
    "hint_stored": "hint",
}


def _operation_mark(view: View, operation: Operation) -> OperationMark:
    ended_ns = operation.complete_ns
    end_ns = view.history.settle_end_ns if ended_ns is None else ended_ns
    tries = f", {operation.attempts} attempts" if operation.attempts > 1 else ""
    if operation.redirects:
        tries += f", {phrases.pluralize(operation.redirects, 'redirect')}"
    error = f" ({operation.error})" if operation.error else ""
    duration = phrases.format_duration_ns(end_ns - operation.invoke_ns)
    seen = [version.write_id for version in operation.seen]
    written = [operation.write_id or ""] if operation.kind.is_write else []
    return OperationMark(
        client=operation.client,
        kind=operation.kind.value,
        outcome=operation.outcome.value,
        start_ns=operation.invoke_ns,
        end_ns=end_ns,
        node=operation.node,
        words=(
            f"{operation.client}: {operation.kind.value} {operation.key}"
            f"{phrases.describe_serving_nodes(operation)}: {operation.outcome.value}{error} after "
            f"{duration}{tries}"
        ),
        replicas=list(operation.replicas),
        versions=seen + written,
        context=list(operation.based_on),
    )


def _operations_around(operations: list[Operation], at_ns: int, parts: int) -> list[Operation]:
    """Return the operations around a moment, which gets one of ``parts`` of a diagram."""
    before = [op for op in operations if (op.complete_ns or 0) < at_ns][-KEY_BEFORE_MAX // parts :]
    rest = [op for op in operations if (op.complete_ns or at_ns) >= at_ns]
    shown = [*before, *rest[: KEY_OPERATIONS_MAX // parts - len(before)]]
    return [op for op in shown if abs(op.invoke_ns - at_ns) <= SPAN_NS_MAX]


def space_time_diagram(
    view: View, key: str, moments_ns: Sequence[int], reason: str
) -> SpaceTimeDiagram | None:
    """Return the space-time diagram of one key around each moment of an anomaly."""
    operations = [
        op
        for op in view.by_key[key]
        if op.phase is not Phase.FINAL and op.outcome is not Outcome.FAIL
    ]
    by_index: dict[int, Operation] = {}
    spans_ns = []
    for at_ns in moments_ns:
        if around := _operations_around(operations, at_ns, len(moments_ns)):
            by_index.update((op.index, op) for op in around)
            start_ns = min(op.invoke_ns for op in around)
            end_ns = max(at_ns, *(op.complete_ns or op.invoke_ns for op in around))
            spans_ns.append((start_ns, end_ns + max((end_ns - start_ns) // 40, 100_000)))
    if not spans_ns:
        return None
    shown = [*by_index.values()]
    end_ns = max(until_ns for _, until_ns in spans_ns)
    marks = [
        NodeMark(
            event.time_ns,
            event.node,
            _KEY_KINDS[event.name],
            phrases.describe_event(event),
            versions=_event_write_ids(event),
        )
        for event in view.events
        if event.name in _KEY_KINDS
        and event.fields.get("key") == key
        and any(from_ns <= event.time_ns <= until_ns for from_ns, until_ns in spans_ns)
    ]
    hidden = len(operations) - len(shown)
    left_out = [f"{phrases.pluralize(hidden, 'operation')} on this key"] if hidden else []
    if len(marks) > KEY_MARKS_MAX:
        left_out.append(phrases.pluralize(len(marks) - KEY_MARKS_MAX, "node event"))
        marks.sort(key=lambda mark: min(abs(mark.at_ns - at_ns) for at_ns in moments_ns))
        marks = sorted(marks[:KEY_MARKS_MAX], key=lambda mark: mark.at_ns)
    drawn = [_operation_mark(view, op) for op in shown]
    named = [*(mark.versions for mark in drawn), *(mark.versions for mark in marks)]
    names = {
        write_id: _version_label(view, write_id) for write_ids in named for write_id in write_ids
    }
    return SpaceTimeDiagram(key, end_ns, reason, names, marks, drawn, " and ".join(left_out))


def _event_write_ids(event: NodeEvent) -> list[str]:
    versions: list[dict[str, str]] = []
    for name in ("versions", "dropped", "version"):
        value = event.fields.get(name) or ()
        versions += value if isinstance(value, Sequence) else [value]
    return [version["write_id"] for version in versions] + list(event.fields.get("write_ids", ()))


def _version_label(view: View, write_id: str) -> str:
    write = view.writes.get(write_id)
    dot = f", dot {write.dot}" if write is not None and write.dot else ""
    return f"{phrases.describe_write(view, write_id)}{dot}"
