"""Selects the events of a failover, and those of a split brain."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise

from replication.analysis.metrics.availability.leadership import split_brains
from replication.analysis.records.service import SplitBrain
from replication.analysis.records.traces import TraceEvent, TraceOutcome
from replication.analysis.traces.events import (
    Example,
    acknowledgement_event,
    events_of,
    fault_events,
    faults_between,
    in_node_order,
    is_plain,
    response_event,
)
from replication.checker.view import NEVER, FaultWindow, View, by_completion, end_ns
from replication.history import NodeEvent, Operation, OperationKind, Outcome, Phase

# A node measures its timeout with its own clock, which may drift by this fraction.
_DRIFT_MAX = 0.2


@dataclass(frozen=True, slots=True)
class _Succession:
    """The election of a leader in place of another node."""

    old: str
    old_since_ns: int
    new: str
    term: int
    at_ns: int
    until_ns: int  # the next election of any leader


def select_failover(view: View) -> Example | None:
    """Return the first replacement of a leader, preferring one that followed a fault."""
    change = _first_succession(view)
    if change is None:
        return None
    events = [*_election_events(view, change), *_redirect_events(view, change)]
    rejoined = _rejoin_event(view, change)
    events += [rejoined] if rejoined else []
    faults = _faults_before(view, change)
    events += fault_events(view, faults[-1:], max(event.at_ns for event in events))
    facts = {"old": change.old, "new": change.new}
    numbers = {"fault": faults[-1].fault.number} if faults else {}
    return Example(TraceOutcome.LEADER_REPLACED, events, facts | numbers)


def select_split_brain(view: View) -> Example | None:
    """Return two leaders that acknowledged writes, or else a failover without a split brain."""
    splits = split_brains(view)
    if not splits:
        example = select_failover(view)
        if example is None or view.history.promises.forwards:
            return None
        return Example(TraceOutcome.ONE_LEADER, example.events, example.facts)
    split = max(splits, key=lambda split: split.lost_count)
    for change in _successions(view):
        if (change.old, change.new, change.term) == (split.old, split.new, split.new_term):
            return _split_brain_example(view, split, change)
    return None


def _successions(view: View) -> Iterator[_Succession]:
    if not view.history.promises.has_leader:
        return
    elected = [e for e in view.events_named("role_changed") if e.fields.get("role") == "leader"]
    ends_ns = [*(event.time_ns for event in elected[2:]), NEVER]
    for (old, new), until_ns in zip(pairwise(elected), ends_ns, strict=False):
        if old.node != new.node and new.time_ns >= view.history.load_start_ns:
            term = new.number("term")
            yield _Succession(old.node, old.time_ns, new.node, term, new.time_ns, until_ns)


def _first_succession(view: View) -> _Succession | None:
    return min(_successions(view), key=lambda each: not _faults_before(view, each), default=None)


def _faults_before(view: View, change: _Succession) -> list[FaultWindow]:
    return faults_between(view, change.old_since_ns, change.at_ns, [change.old])


def _election_events(view: View, change: _Succession) -> Iterator[TraceEvent]:
    """Yield the steps from the last heartbeat to the new leader, as far as they were recorded."""
    old, new, term = change.old, change.new, change.term
    starts = [
        event
        for event in events_of(view, "election_started", new, change.old_since_ns)
        if event.time_ns <= change.at_ns
    ]
    yield from _timeout_events(view, change, starts)
    for start in starts:
        if start.number("term") == term and not start.fields.get("pre_vote"):
            had_pre_vote = any(
                e.fields.get("pre_vote") and e.number("term") == term for e in starts
            )
            fields = {"term": term, "had_pre_vote": had_pre_vote}
            yield TraceEvent(start.time_ns, "campaigned", new, [], fields)
            yield from _vote_event(view, change)
            break
    yield TraceEvent(change.at_ns, "elected", new, [old], {"term": term})


def _timeout_events(
    view: View, change: _Succession, starts: list[NodeEvent]
) -> Iterator[TraceEvent]:
    """Yield the last heartbeat and the timeout, unless something else began the election."""
    election = view.history.promises.election
    heartbeats = events_of(view, "last_heartbeat", change.new, change.old_since_ns)
    last = max(
        (e for e in heartbeats if e.time_ns <= change.at_ns), key=lambda e: e.time_ns, default=None
    )
    if election is None or last is None or last.fields["leader"] != change.old:
        return
    start = next((event for event in starts if event.time_ns >= last.time_ns), None)
    if start is None:
        return
    silence_ns, measured_ns = start.time_ns - last.time_ns, start.number("silence_ns")
    has_expired = measured_ns >= election.timeout_min_ns
    if has_expired and abs(silence_ns - measured_ns) <= _DRIFT_MAX * measured_ns:
        yield TraceEvent(last.time_ns, "heartbeat", change.new, [change.old])
        yield TraceEvent(start.time_ns, "timed-out", change.new, [], {"silence_ns": silence_ns})


def _vote_event(view: View, change: _Succession) -> Iterator[TraceEvent]:
    votes = [
        event
        for event in view.events_named("vote_cast")
        if event.fields.get("granted")
        and not event.fields.get("pre_vote")
        and (event.fields.get("candidate"), event.number("term")) == (change.new, change.term)
        and event.time_ns <= change.at_ns
        and event.node != change.new
    ]
    if votes:
        voters = in_node_order(vote.node for vote in votes)
        nodes = view.history.nodes
        is_counted = not view.member_changes and {*voters} <= {*nodes}
        fields = {"candidate": change.new, "nodes": len(nodes) if is_counted else 0}
        yield TraceEvent(votes[-1].time_ns, "voted", votes[-1].node, voters, fields)


def _redirect_events(view: View, change: _Succession) -> Iterator[TraceEvent]:
    """Yield how a write found the new leader, preferring one that began at the old leader."""
    requests = events_of(view, "write_resent", change.new, change.at_ns)
    resent_ns = {event.fields["id"]: event.time_ns for event in requests}
    redirected = (
        write
        for write in _acknowledged(view, change.new, change.term)
        if write.first_node and write.write_id in resent_ns
    )
    write = min(redirected, key=lambda each: each.first_node != change.old, default=None)
    if write is not None:
        fields = {"write": write.write_id, "key": write.key, "redirects": write.redirects}
        nodes = [write.first_node or "", change.new]
        yield TraceEvent(resent_ns[write.write_id], "redirected", write.client, nodes, fields)
        yield acknowledgement_event(view, write)


def _acknowledged(view: View, node: str, term: int) -> list[Operation]:
    """Return the puts that a leader acknowledged in a term, in that order."""
    writes = (
        write
        for write in view.writes.values()
        if write.outcome is Outcome.OK
        and write.kind is OperationKind.PUT
        and (write.node, write.term) == (node, term)
    )
    return sorted(writes, key=by_completion)


def _rejoin_event(view: View, change: _Succession) -> TraceEvent | None:
    roles = events_of(view, "role_changed", change.old, change.at_ns, leader=change.new)
    event = next(roles, None)
    if event is None or event.time_ns > change.until_ns or event.fields["role"] != "follower":
        return None
    fields = {"term": event.number("term")}
    return TraceEvent(event.time_ns, "rejoined", change.old, [change.new], fields)


def _split_brain_example(view: View, split: SplitBrain, change: _Succession) -> Example:
    old, new = change.old, change.new
    late = [w for w in _acknowledged(view, old, split.old_term) if w.invoke_ns > split.start_ns]
    stray = min(late, key=lambda write: write.write_id not in split.lost, default=None)
    events = [TraceEvent(change.at_ns, "elected", new, [old], {"term": change.term})]
    for write in [*_acknowledged(view, new, change.term)[:1], *([stray] if stray else [])]:
        event = acknowledgement_event(view, write)
        event.kind = "new-leader-acknowledged" if write.node == new else "old-leader-acknowledged"
        event.fields["term"] = write.term
        events.append(event)
    if stray is not None:
        changes = events_of(view, "acknowledgement_changed", old, change.old_since_ns)
        before = [event for event in changes if event.time_ns <= end_ns(stray)]
        if before and not before[-1].number("standbys"):
            events.append(TraceEvent(before[-1].time_ns, "went-alone", old))
    if rejoined := _rejoin_event(view, change):
        events.append(rejoined)
    is_lost = stray is not None and stray.write_id in split.lost
    if stray is not None and is_lost:
        events += _loss_events(view, stray)
    faults = _faults_before(view, change)[-1:]
    events += fault_events(view, faults, max(event.at_ns for event in events))
    facts = {"old": old, "new": new, "for_ns": split.end_ns - split.start_ns, "is_lost": is_lost}
    return Example(TraceOutcome.TWO_LEADERS, events, facts)


def _loss_events(view: View, write: Operation) -> Iterator[TraceEvent]:
    """Yield the truncation that discards ``write``, and the next read, which lacks it."""
    node = write.node or ""
    for event in events_of(view, "log_truncated", node, end_ns(write)):
        if write.write_id in event.fields.get("write_ids", ()):
            fields = {"write": write.write_id, "entries": event.number("entries")}
            yield TraceEvent(event.time_ns, "truncated", node, [], fields)
            for read in view.by_key[write.key]:
                is_later = read.invoke_ns > event.time_ns and not read.kind.is_write
                is_answered = is_plain(read) or (read.phase, read.outcome) == (
                    Phase.FINAL,
                    Outcome.OK,
                )
                if is_later and is_answered:
                    response = response_event(view, read, [write])
                    response.kind = "read-later"
                    response.fields["is_final"] = read.phase is Phase.FINAL
                    yield response
                    break
            return
