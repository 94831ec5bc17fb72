"""Selects two leaders' concurrent writes of one key, and how a replica resolved their conflict."""

from collections.abc import Iterator

from replication.analysis.checks.last_write_wins import timestamps_by_write_id
from replication.analysis.metrics.data.example_conflict import ExampleConflict, select_conflict
from replication.analysis.records.traces import TraceEvent, TraceOutcome
from replication.analysis.traces.events import (
    Example,
    events_of,
    is_plain,
    response_event,
    write_events,
)
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import View, end_ns
from replication.history import Operation, Phase


def select_writes(view: View) -> Example | None:
    """Return the clearest conflict between two leaders, chosen like that of the key history."""
    if view.history.promises.has_leader_per_key or not view.cached(versions_identify_writes):
        return None
    if not (view.events_named("version_dropped") or view.events_named("siblings_created")):
        return Example(TraceOutcome.NO_CONFLICT)
    conflict = select_conflict(view, lambda conflict: _is_between_leaders(view, conflict))
    if conflict is None:
        return None
    first, second = conflict.writes
    response = response_event(view, conflict.read, conflict.writes)
    response.kind = "read-later"
    response.fields["is_final"] = conflict.read.phase is Phase.FINAL
    events = [*write_events(view, first), *write_events(view, second)]
    for event in events:
        event.fields["is_leader"] = True
    events += [*_resolutions(view, conflict), response]
    outcome = TraceOutcome.DISCARDED if conflict.discard else TraceOutcome.SIBLINGS
    return Example(outcome, events, {"leaders": [first.node, second.node]})


def _is_between_leaders(view: View, conflict: ExampleConflict) -> bool:
    """Return whether two leaders accepted the writes, and reported their conflict."""
    first, second = conflict.writes
    if first.node == second.node or not (is_plain(first) and is_plain(second)):
        return False
    resolutions = [*_resolutions(view, conflict)]
    # With siblings, each leader must have accepted its write before it got the other one.
    is_reported = len(resolutions) == (1 if conflict.discard else 2)
    return is_reported and any(event.at_ns <= end_ns(conflict.read) for event in resolutions)


def _resolutions(view: View, conflict: ExampleConflict) -> Iterator[TraceEvent]:
    """Yield what each of the two leaders did when it had both writes, if it reported that."""
    first, second = conflict.writes
    for own, other in ((first, second), (second, first)):
        event = _discard(view, own, other) if conflict.discard else _siblings(view, own, other)
        if event is not None:
            yield event


def _discard(view: View, own: Operation, other: Operation) -> TraceEvent | None:
    node = own.node or ""
    for event in events_of(view, "version_dropped", node, own.invoke_ns, key=own.key):
        loser, winner = (event.fields[name]["write_id"] for name in ("dropped", "winner"))
        if (loser, winner) == (own.write_id, other.write_id):
            timestamps = view.cached(timestamps_by_write_id)
            fields = {
                "own": loser,
                "other": winner,
                "lead_ns": timestamps[winner] - timestamps[loser],
            }
            return TraceEvent(event.time_ns, "discarded", node, [other.node or ""], fields)
    return None


def _siblings(view: View, own: Operation, other: Operation) -> TraceEvent | None:
    """Return when ``other`` joined ``own`` at its leader; None if it may have been there first."""
    node, was_own_first = own.node or "", False
    for event in events_of(view, "siblings_created", node, own.invoke_ns, key=own.key):
        write_ids = {version["write_id"] for version in event.fields["versions"]}
        if other.write_id in write_ids:
            if own.write_id not in write_ids or not (was_own_first or event.time_ns > end_ns(own)):
                return None
            fields = {"own": own.write_id, "other": other.write_id}
            return TraceEvent(event.time_ns, "kept-both", node, [other.node or ""], fields)
        was_own_first |= own.write_id in write_ids
    return None
