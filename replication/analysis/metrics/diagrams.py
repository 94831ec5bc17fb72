"""Data for the large diagrams of the HTML report: a failover, and one conflicting key."""

from collections.abc import Iterable, Iterator, Sequence

from replication.analysis.records.diagrams import (
    FailoverDiagram,
    NodeMark,
    OperationMark,
    SpaceTimeDiagram,
)
from replication.analysis.records.service import FailoverStep, StepName
from replication.checker import phrases
from replication.checker.view import View
from replication.history import NodeEvent, Operation, Outcome, Phase

OPERATIONS_MAX = 800  # per failover diagram
MARKS_MAX = 300
MARGIN_BEFORE_FRACTION = 0.15  # margin before the fault, as a fraction of the recovery time
MARGIN_AFTER_FRACTION = 1.5  # margin after the recovery, likewise; enough for a shared time axis
SPAN_NS_MIN = 200_000_000
SPAN_NS_MAX = 5_000_000_000
KEY_OPERATIONS_MAX = 22  # per key diagram: more would be unreadable
KEY_BEFORE_MAX = 6  # how many of those may precede the conflict
KEY_MARKS_MAX = 40
# Recovery to 95 % of the baseline may come much later, and single operations do not show it.
_SHOWN_STEPS = (StepName.DETECTED, StepName.ELECTED, StepName.REDIRECTED, StepName.FIRST_WRITE)
# Marker kind by event name; ``_mark_kind`` handles events whose marker depends on their fields.
_KINDS = {
    "log_truncated": "truncated",
    "peer_suspected": "suspects",
    "peer_trusted": "trusts",
    "node_started": "starts",
    "lease_changed": "lease",
    "leadership_transfer": "transfer",
}
_KEY_KINDS = {
    "siblings_created": "siblings",
    "siblings_resolved": "resolved",
    "version_dropped": "dropped",
    "read_repaired": "repaired",
    "delete_undone": "undone",
    "hint_stored": "hint",
}


def failover_diagram(
    view: View, at_ns: int, until_ns: int, steps: Iterable[FailoverStep]
) -> FailoverDiagram | None:
    """Return the diagram data for the recovery from the fault injected at ``at_ns``.

    Return None if no recovery step was observed. The diagram ends after the last step, but no later
    than ``until_ns``, the time of the next fault.
    """
    step_times_ns = [
        step.at_ns for step in steps if step.name in _SHOWN_STEPS and step.at_ns is not None
    ]
    if not step_times_ns:
        return None
    span_ns = min(max(max(step_times_ns) - at_ns, SPAN_NS_MIN), SPAN_NS_MAX)
    start_ns = at_ns - round(span_ns * MARGIN_BEFORE_FRACTION)
    end_ns = min(at_ns + round(span_ns * (1 + MARGIN_AFTER_FRACTION)), until_ns)
    marks = list(_node_marks(view, start_ns, end_ns))
    operations = [
        op
        for op in view.columns.operations
        if op.invoke_ns <= end_ns and (op.complete_ns is None or op.complete_ns >= start_ns)
    ]
    left_out = [
        f"the first {limit:,} of {len(items):,} {name}"
        for name, items, limit in (
            ("node events", marks, MARKS_MAX),
            ("operations", operations, OPERATIONS_MAX),
        )
        if len(items) > limit
    ]
    return FailoverDiagram(
        start_ns,
        end_ns,
        *_election_interval(view, at_ns, end_ns),
        marks[:MARKS_MAX],
        [_operation_mark(view, op) for op in operations[:OPERATIONS_MAX]],
        " and ".join(left_out),
    )


def _election_interval(view: View, at_ns: int, end_ns: int) -> tuple[int | None, int | None]:
    """Return (start, end) of the election after ``at_ns``, or (None, None) if none was won.

    The election lasts from the first candidacy until the last node follows the new leader.
    """
    candidacies_ns = [event.time_ns for event in view.events_named("election_started")]
    changed = [
        event for event in view.events_named("role_changed") if at_ns < event.time_ns < end_ns
    ]
    elected_ns = [event.time_ns for event in changed if event.fields.get("role") == "leader"]
    first_ns = min(
        (time_ns for time_ns in candidacies_ns if at_ns < time_ns < end_ns), default=end_ns
    )
    if not elected_ns or elected_ns[-1] <= first_ns:
        return None, None
    # Give followers as long as the election took; a wider span would draw the messages too small.
    until_ns = elected_ns[0] + (elected_ns[0] - first_ns)
    last = [event.time_ns for event in changed if event.time_ns <= until_ns]
    return first_ns, max(last, default=elected_ns[0])


def _node_marks(view: View, start_ns: int, end_ns: int) -> Iterator[NodeMark]:
    requested_ns: dict[tuple[str, int, bool], int] = {}  # candidate, term, pre-vote -> when
    for event in view.events:
        if event.name == "election_started":
            requested_ns[event.node, *_term_and_pre_vote(event)] = event.time_ns
        kind = _mark_kind(event) if start_ns <= event.time_ns <= end_ns else None
        if kind is not None:
            mark = NodeMark(event.time_ns, event.node, kind, phrases.describe_event(event))
            if event.name == "vote_cast":
                mark.sender = str(event.fields.get("candidate"))
                mark.sent_ns = requested_ns.get((mark.sender, *_term_and_pre_vote(event)))
            yield mark


def _term_and_pre_vote(event: NodeEvent) -> tuple[int, bool]:
    return event.number("term"), bool(event.fields.get("pre_vote"))


def _mark_kind(event: NodeEvent) -> str | None:
    """Return the kind of diagram marker for a node event, or None if the event is not drawn."""
    if event.name == "election_started":
        return "pre-vote" if event.fields.get("pre_vote") else "stood"
    if event.name == "vote_cast":
        vote = "granted" if event.fields.get("granted") else "refused"
        return f"pre-{vote}" if event.fields.get("pre_vote") else vote
    if event.name == "role_changed":
        return "leads" if event.fields.get("role") == "leader" else None
    return _KINDS.get(event.name)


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
        turned_ns=operation.turned_ns,
        node=operation.node,
        attempts=operation.attempts,
        redirects=operation.redirects,
        words=(
            f"{operation.client}: {operation.kind.value} {operation.key}"
            f"{phrases.describe_serving_nodes(operation)}: {operation.outcome.value}{error} after "
            f"{duration}{tries}"
        ),
        replicas=list(operation.replicas),
        versions=seen + written,
        context=list(operation.based_on),
    )


def space_time_diagram(view: View, key: str, at_ns: int, reason: str) -> SpaceTimeDiagram | None:
    """Return the space-time diagram of one key around the anomaly at ``at_ns``."""
    operations = [
        op
        for op in view.by_key[key]
        if op.phase is not Phase.FINAL and op.outcome is not Outcome.FAIL
    ]
    before = [op for op in operations if (op.complete_ns or 0) < at_ns][-KEY_BEFORE_MAX:]
    rest = [op for op in operations if (op.complete_ns or at_ns) >= at_ns]
    shown = [*before, *rest[: KEY_OPERATIONS_MAX - len(before)]]
    shown = [op for op in shown if abs(op.invoke_ns - at_ns) <= SPAN_NS_MAX]
    if not shown:
        return None
    start_ns = min(op.invoke_ns for op in shown)
    end_ns = max(at_ns, *(op.complete_ns or op.invoke_ns for op in shown))
    end_ns += max((end_ns - start_ns) // 40, 100_000)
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
        and start_ns <= event.time_ns <= end_ns
    ]
    hidden = len(operations) - len(shown)
    left_out = [f"{phrases.pluralize(hidden, 'operation')} on this key"] if hidden else []
    if len(marks) > KEY_MARKS_MAX:
        left_out.append(phrases.pluralize(len(marks) - KEY_MARKS_MAX, "node event"))
        marks = marks[:KEY_MARKS_MAX]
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
