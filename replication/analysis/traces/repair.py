"""Selects how a replica got a write that it had missed as a hint, or that it never got it."""

from collections.abc import Iterator

from replication.analysis.records.traces import TraceEvent, TraceOutcome
from replication.analysis.traces.events import (
    Example,
    events_of,
    fault_events,
    faults_between,
    in_node_order,
    is_plain,
    replicas_of,
    write_events,
)
from replication.checker.view import View, end_ns
from replication.history import NodeEvent, Operation

_EXAMPLES_MAX = 200  # hints that are examined; each takes a pass over the events


def select_handoff(view: View) -> Example | None:
    """Return a hint that was delivered, or else a write that a replica never got."""
    examples = (_handoff(view, hint) for hint in view.events_named("hint_stored")[:_EXAMPLES_MAX])
    clearest = min(filter(None, examples), key=_rank_handoff, default=None)
    return clearest or select_write_left_behind(view)


def _rank_handoff(example: Example) -> tuple[bool, int]:
    return example.outcome is not TraceOutcome.FALLBACK_HINT, -len(example.events)


def _handoff(view: View, hint: NodeEvent) -> Example | None:
    holder, key, target = hint.node, hint.fields["key"], hint.fields["target"]
    # The hint is for this write only if no other write of the key can have been under way.
    writes = [op for op in view.by_key.get(key, ()) if op.kind.is_write]
    active = [op for op in writes if op.invoke_ns <= hint.time_ns <= end_ns(op)]
    earlier = [op for op in writes if op.invoke_ns <= hint.time_ns]
    delivery = _delivery(view, hint)
    if not earlier or active not in ([], earlier[-1:]) or delivery is None:
        return None
    write = earlier[-1]
    is_fallback = bool(hint.fields.get("stand_in"))
    took_part = (holder in write.fallbacks or bool(active)) if is_fallback else holder == write.node
    if not (is_plain(write) and took_part) or target in write.replicas:
        return None
    if any(write.invoke_ns < later.invoke_ns < delivery.at_ns for later in writes):
        delivery.fields["is_only_write"] = False
    fields = {"write": write.write_id, "is_fallback": is_fallback, "coordinator": write.node}
    faults = faults_between(view, write.invoke_ns, hint.time_ns, [target])[-1:]
    events = [
        *fault_events(view, faults, delivery.at_ns),
        *_suspicion(view, write, target),
        *write_events(view, write),
        TraceEvent(hint.time_ns, "hint-stored", holder, [target], fields),
        delivery,
        *_final_state(view, write),
    ]
    outcome = TraceOutcome.FALLBACK_HINT if is_fallback else TraceOutcome.REPLICA_HINT
    return Example(outcome, events, {"holder": holder, "target": target})


def _delivery(view: View, hint: NodeEvent) -> TraceEvent | None:
    """Return the moment at which the holder of ``hint`` had delivered all its hints for the target.

    A node reports only how many hints it has delivered, so no earlier moment is sure to include it.
    """
    holder, target = hint.node, hint.fields["target"]
    stored_ns = [event.time_ns for event in events_of(view, "hint_stored", holder, target=target)]
    delivered = 0
    for event in events_of(view, "hints_delivered", holder, target=target):
        delivered += event.number("hints")
        is_complete = delivered >= sum(at_ns <= event.time_ns for at_ns in stored_ns)
        if event.time_ns > hint.time_ns and is_complete:
            fields = {"is_only_write": delivered == 1}
            return TraceEvent(event.time_ns, "hint-delivered", holder, [target], fields)
    return None


def _suspicion(view: View, write: Operation, target: str) -> Iterator[TraceEvent]:
    """Yield since when the write's coordinator has suspected ``target``, if it does."""
    node = write.node or ""
    changes = [
        event
        for name in ("peer_suspected", "peer_trusted")
        for event in events_of(view, name, node, peer=target)
        if event.time_ns <= write.invoke_ns
    ]
    last = max(changes, key=lambda event: event.time_ns, default=None)
    if last is not None and last.name == "peer_suspected":
        yield TraceEvent(last.time_ns, "suspected", node, [target])


def _final_state(view: View, write: Operation) -> Iterator[TraceEvent]:
    """Yield which replicas have ``write`` at the end, unless a later write may have replaced it."""
    is_last = not any(
        op.kind.is_write and op is not write and end_ns(op) >= write.invoke_ns
        for op in view.by_key[write.key]
    )
    holders = in_node_order(
        contents.node
        for contents in view.final_contents.get(write.key, ())
        if any(version.write_id == write.write_id for version in contents.versions)
    )
    replicas, samples = replicas_of(view, write.key), view.history.samples
    if is_last and holders and replicas and samples and not samples[-1].unreachable:
        lacking = [node for node in replicas if node not in holders]
        fields = {"write": write.write_id, "key": write.key, "lacking": lacking}
        node = (lacking or holders)[0]
        yield TraceEvent(samples[-1].time_ns, "final-state", node, holders, fields)


def select_write_left_behind(view: View) -> Example | None:
    """Return a write that a replica missed during a fault, and still lacks at the end."""
    samples = view.history.samples
    for key in samples[-1].differing if samples else ():
        writes = [op for op in view.by_key.get(key, ()) if op.kind.is_write]
        if not writes or not is_plain(writes[-1]):
            continue
        write = writes[-1]
        for final in _final_state(view, write):
            faults = faults_between(view, write.invoke_ns, end_ns(write), [final.node])[-1:]
            if final.fields["lacking"] and faults:
                events = [
                    *fault_events(view, faults, final.at_ns),
                    *write_events(view, write),
                    final,
                ]
                return Example(TraceOutcome.LEFT_BEHIND, events, {"target": final.node})
    return None
