"""Formats the faults, node events and operations of a simulation as a text timeline."""

from collections.abc import Iterator

from replication.experiments.fuzz.seeds import Failure
from replication.history import History, NodeEvent, Operation, OperationKind, Outcome, Phase
from replication.protocol import MILLISECOND_NS
from replication.wording import phrases

TimelineEntry = tuple[int, str]

_ALWAYS_SHOWN_EVENTS = {
    *("log_truncated", "snapshot_taken", "snapshot_installed", "leadership_transfer"),
    *("siblings_created", "siblings_resolved", "version_dropped", "siblings_excessive"),
    *("read_repaired", "replica_synced", "tombstone_purged", "delete_undone"),
    *("hint_stored", "hints_delivered", "hint_expired", "hint_refused"),
    *("ring_changed", "partitions_moved", "writes_mixed", "proposal_recovered", "range_split"),
    *("suspicion_raised", "suspicion_refuted", "instance_recovered"),
}


def format_timeline(history: History, failure: Failure | None) -> list[str]:
    """Return one line per event, with times in milliseconds after the start of the load."""

    def format_time(time_ns: int) -> str:
        return f"{(time_ns - history.load_start_ns) / MILLISECOND_NS:.1f} ms"

    moments = [*_fault_entries(history), *_event_entries(history), *_operation_entries(history)]
    moments.sort(key=lambda moment: moment[0])
    lines = [f"{format_time(time_ns):>13}  {text}" for time_ns, text in moments]
    if failure is not None:
        when = "" if failure.time_ns is None else f"{format_time(failure.time_ns)}: "
        lines.append(f"{when}{failure.check} is violated. {failure.text}")
    return lines


def _fault_entries(history: History) -> Iterator[TimelineEntry]:
    for fault in history.faults:
        evidence = "; ".join(fault.evidence)
        if fault.untriggered:
            continue  # most triggers of a seed never fire
        if fault.injected_ns is None:
            yield fault.planned_ns, f"fault {fault.number} was not injected: {fault.problem}"
            continue
        yield fault.injected_ns, f"fault {fault.number}: {fault.words} ({evidence})"
        if fault.healed_ns is not None and fault.healed_ns > fault.injected_ns:
            yield fault.healed_ns, f"fault {fault.number} is healed"


def _event_entries(history: History) -> Iterator[TimelineEntry]:
    for event in history.events:
        if _belongs_in_timeline(event):
            yield event.time_ns, f"{event.node} {phrases.describe_event(event)}"


def _belongs_in_timeline(event: NodeEvent) -> bool:
    """Return whether a node event is significant enough to show in the timeline."""
    fields = event.fields
    match event.name:
        case "node_started":
            return event.time_ns > 0
        case "role_changed":
            return bool(fields["role"] == "leader")
        case "election_started":
            return not fields["pre_vote"]
        case "vote_cast":
            return bool(fields["granted"] and not fields["pre_vote"])
        case "configuration_changed":
            return not fields["committed"]
        case "lease_changed":
            return not fields["held"]
        case "incarnation_learned":
            return bool(event.node == fields["peer"])
    return event.name in _ALWAYS_SHOWN_EVENTS


def _operation_entries(history: History) -> Iterator[TimelineEntry]:
    for operation in history.operations:
        client, request = operation.client, _describe_request(operation)
        if operation.complete_ns is None:
            yield operation.invoke_ns, f"{client} asks to {request}; the run ends first"
        elif operation.phase is Phase.FINAL and operation.outcome is Outcome.OK:
            result = _describe_read_result(operation)
            yield operation.complete_ns, f"final read: {operation.key} holds {result}"
        else:
            yield operation.invoke_ns, f"{client} asks to {request}"
            yield operation.complete_ns, f"{client}: {_describe_response(operation)} ({request})"


def _describe_request(operation: Operation) -> str:
    name = "" if operation.write_id is None else f" ({operation.write_id})"
    based = f", having read {', '.join(operation.based_on)}" if operation.based_on else ""
    match operation.kind:
        case OperationKind.GET:
            level = f" at level {operation.consistency}" if operation.consistency else ""
            return f"get {operation.key}{level}"
        case OperationKind.DELETE:
            return f"delete {operation.key}{name}{based}"
        case OperationKind.COMPARE_AND_SET:
            expected = "nothing" if operation.expected is None else operation.expected
            return f"set {operation.key} from {expected} to {operation.value}{name}"
        case OperationKind.PUT:
            return f"put {operation.key}{name}{based}"


def _describe_response(operation: Operation) -> str:
    if operation.outcome is Outcome.OK:
        result = "" if operation.kind.is_write else f": {_describe_read_result(operation)}"
        by = f", with the quorum {', '.join(operation.replicas)}" if operation.replicas else ""
        return f"ok from {operation.node}{by}{result}"
    return f"{operation.outcome.value} at {operation.node}: {operation.error}"


def _describe_read_result(operation: Operation) -> str:
    if not operation.seen:
        return "nothing"
    return " and ".join(
        f"{version.write_id}{' (deleted)' if version.tombstone else ''}"
        for version in operation.seen
    )
