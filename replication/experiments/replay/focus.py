"""Selects the operations and events that explain why a run failed.

The failure is a violated guarantee, a metric outside its expected range, or an error in a node. The
selection is called a focus.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from replication.analysis.checks.last_write_wins import Discard
from replication.analysis.explain import find_witness_discard
from replication.analysis.findings import SideFindings
from replication.checker import phrases
from replication.checker.findings import Witness
from replication.checker.objects.calls import first_sentence
from replication.checker.view import View
from replication.errors import ForwardingTimeout, Indefinite, NotLeader, QuorumTimeout
from replication.experiments.replay.selection import Conflict, ContextEvent, TraceFocus
from replication.history import History, NodeEvent, Operation, Outcome, Phase
from replication.plan.fault_kinds import fault_spec
from replication.plan.metrics import WRITE, find_metric

CONTEXT_EVENTS_MAX = 6
SPREAD_NS = 20_000_000  # how long to trace a write's messages after it completes
SIMULTANEOUS_NS = 20_000_000


def candidate_focuses(
    side: SideFindings,
    history: History,
    check_or_metric: str,
    verdict_text: str,
    causes: Sequence[str],
) -> list[TraceFocus]:
    """Return alternative selections of operations and events that each explain a failure.

    ``check_or_metric`` names the check or the metric that failed. ``verdict_text`` describes the
    failure, and ``causes`` are sentences on its likely causes.
    """
    finding = side.findings.get(check_or_metric)
    if history.problems:
        return [_focus_on_run_failure(history, causes)]
    if finding is not None and finding.witnesses:
        return [focus_on_witness(history, witness) for witness in finding.witnesses]
    plain = TraceFocus(verdict_text, verdict_text, [*causes], history.settle_end_ns)
    if check_or_metric == "terms":
        leaders = [event for event in history.events if _new_role(event) == "leader"][:2]
        if len(leaders) > 1:
            first, second = leaders
            plain.headline = f"{second.node} became leader although {first.node} was leader"
        return [_focus_on_elections(history, leaders, plain)]
    if check_or_metric == "stale-reads" and side.staleness.worst:
        by_index = {op.index: op for op in history.operations}
        reads = [by_index[stale.operation] for stale in side.staleness.worst]
        return [
            _focus_on_read(history, [_last_write_before(history, read), read], plain)
            for read in reads
        ]
    if check_or_metric == "most-siblings" and (pair := _find_false_siblings(history)):
        return [_focus_on_read(history, pair, plain)]
    if check_or_metric == "messages":
        return [_focus_on_write_messages(history, plain)]
    return _focus_on_unserved_requests(history, check_or_metric, plain)


def focus_on_witness(history: History, witness: Witness) -> TraceFocus:
    """Select the operations and events to trace for the violation that ``witness`` proves."""
    until_ns = witness.at_ns or history.settle_end_ns
    headline = first_sentence(witness)
    plain = TraceFocus(headline, witness.words, witness.causes[:2], until_ns, witness.key)
    if not witness.operations:
        return _focus_on_divergence(history, plain)
    if discard := find_witness_discard(View(history), witness):
        return _focus_on_discard(history, discard, replace(plain, causes=[*witness.causes]))
    proof = witness_operations(history, witness)
    if len(proof) > 1 and proof[-1].kind.is_write:
        return _focus_on_lost_update(history, proof[0], plain)
    return _focus_on_read(history, proof, plain)


def witness_operations(history: History, witness: Witness) -> list[Operation]:
    """Return the operations of a witness in order of completion, but the violating one last.

    A supporting operation may complete later, such as a write that was read before it was
    acknowledged.
    """
    by_index = {op.index: op for op in history.operations}
    proof = sorted(
        (by_index[index] for index in witness.operations if index in by_index), key=_end_time_ns
    )
    reads = [op for op in proof if not op.kind.is_write]
    at_violation = [op for op in reads if witness.at_ns in (op.invoke_ns, op.complete_ns)]
    wrong = [*proof, *reads, *at_violation][-1:]
    return [op for op in proof if op not in wrong] + wrong


def _focus_on_read(history: History, proof: Sequence[Operation], base: TraceFocus) -> TraceFocus:
    """Select what to trace for an incorrect read, which is the last operation in ``proof``.

    Usually the read missed a version that the earlier operations wrote or saw, and the headline is
    rewritten to say so. For other violations, such as those involving several keys or a
    compare-and-set, the headline of ``base`` is kept.
    """
    *before, wrong = proof
    returned = [version.write_id for version in wrong.live]
    of_key = [op for op in before if op.key == wrong.key]
    known = {op.write_id for op in of_key if op.write_id}
    known |= {version.write_id for op in of_key for version in op.live}
    missed = sorted(known - {*returned})
    missed_text = _format_write_ids(missed[:1]) or "a write"
    returned_text, headline = _format_write_ids(returned[:2]), base.headline
    if wrong.phase is Phase.FINAL:
        headline = f"{missed_text} was acknowledged and is lost" + (
            f": {returned_text} is stored instead" if returned_text else ""
        )
    elif not missed:
        if anomaly := _describe_read_anomaly(history, wrong):
            headline = f"{wrong.client} read {returned_text}{anomaly}"
        if before and (replaced := {*before[-1].based_on} & {*returned}):
            returned = [min(replaced), before[-1].write_id or ""]
            headline = (
                f"{_format_write_ids(returned[1:])} replaced "
                f"{_format_write_ids(returned[:1])}, and {headline}"
            )
    else:
        done = [op for op in before if _was_acknowledged_before(op, wrong)]
        result = f"read the old {returned_text}" if returned_text else "found nothing"
        if any(op.write_id in missed for op in done):
            headline = f"{wrong.client} {result} after {missed_text} was acknowledged"
        elif any(version.write_id in missed for op in done for version in op.live):
            headline = f"{wrong.client} {result} after {missed_text} was read"
    base = replace(base, headline=headline, until_ns=wrong.complete_ns or base.until_ns)
    followed = [op for op in before if op.write_id not in returned or not missed] + [wrong]
    return _complete_focus(history, followed, base, missed, returned)


def _describe_read_anomaly(history: History, read: Operation) -> str:
    """Return a phrase such as " before it was written" that says what is wrong with a read.

    Return "" if the read is correct or merely stale.
    """
    if len(read.live) != 1:
        return " as siblings" if read.live else ""
    [seen] = read.live
    write = next((op for op in history.operations if op.write_id == seen.write_id), None)
    if write is None:
        return ", which no client wrote"
    if write.key != read.key:
        return f" of {read.key}, which was written to {write.key}"
    if write.outcome is Outcome.FAIL:
        return ", whose write had failed"
    if write.invoke_ns >= _end_time_ns(read):
        return " before it was written"
    return " with a different value" if write.value != seen.value else ""


def _focus_on_lost_update(history: History, write: Operation, base: TraceFocus) -> TraceFocus:
    """Select what to trace for ``write``, which a client overwrote without having read it."""
    missed = write.write_id or ""
    of_key = [op for op in history.operations if op.key == write.key and op.write_id]
    return replace(
        base,
        headline=f"⟦{missed}⟧ was lost",
        until_ns=history.settle_end_ns,
        operations=of_key,
        versions={missed: "missed"},
        version_dropped=True,
    )


def _focus_on_discard(history: History, discard: Discard, base: TraceFocus) -> TraceFocus:
    lost, loser, winner = (
        write.write_id or "" for write in (discard.lost, discard.loser, discard.winner)
    )
    event = discard.event
    return replace(
        _focus_on_lost_update(history, discard.lost, base),
        headline=f"⟦{lost}⟧ was lost: last-write-wins kept ⟦{winner}⟧ instead",
        versions={lost: "missed", loser: "missed", winner: "found"},
        conflict=Conflict(loser, winner, None if event is None else (event.time_ns, event.node)),
    )


def _find_false_siblings(history: History) -> list[Operation]:
    """Find a read that returned a write together with the version that this write had replaced.

    Return [write, read], or [] if there is no such read.
    """
    writes = {op.write_id: op for op in history.operations if op.based_on}
    for read in history.operations:
        seen = {version.write_id for version in read.live}
        for write_id in seen:
            if write_id in writes and writes[write_id].based_on[0] in seen:
                return [writes[write_id], read]
    return []


def _last_write_before(history: History, read: Operation) -> Operation:
    """Return the last write to the key acknowledged before ``read`` began, or ``read`` if none."""
    writes = (op for op in history.operations if op.kind.is_write and op.key == read.key)
    before = [write for write in writes if _was_acknowledged_before(write, read)]
    return max(before, key=_end_time_ns, default=read)


def _focus_on_divergence(history: History, base: TraceFocus) -> TraceFocus:
    """Select what to trace for diverged replicas: the newest write and the nodes that lack it."""
    stored = {
        replica.node: [version.write_id for version in replica.versions]
        for replica in history.contents
        if replica.key == base.key and replica.owner
    }
    writes = {op.write_id: op for op in history.operations if op.write_id}
    known = {
        write_id for versions in stored.values() for write_id in versions if write_id in writes
    }
    newest = max(known, key=lambda write_id: writes[write_id].invoke_ns, default="")
    lacking = sorted(node for node, versions in stored.items() if newest not in versions)
    subject = (
        phrases.join_names(lacking or ["a replica"])  # one without the key is not in ``stored``
        if len(lacking) < 4
        else f"{len(lacking)} of {len(stored)} replicas"
    )
    base.headline = f"At the end {subject} {'lacks' if len(lacking) <= 1 else 'lack'} ⟦{newest}⟧"
    older = [write_id for node in lacking[:3] for write_id in stored[node]]
    focus = _complete_focus(history, [writes[newest]] if newest else [], base, [newest], older)
    focus.nodes = history.nodes
    focus.context_events = [*_context_events(history, focus)]
    focus.context_events += [
        ContextEvent(base.until_ns, node, f"lacks ⟦{newest}⟧") for node in lacking[:1]
    ]
    return focus


def _focus_on_unserved_requests(
    history: History, metric: str, base: TraceFocus
) -> list[TraceFocus]:
    """Select what to trace for each of the first requests that failed or timed out.

    If all requests were served, select the slowest one.
    """
    known = find_metric(metric)
    kinds = [known.operation == WRITE] if known and known.operation else [True, False]
    load = [op for op in history.operations if op.phase is not Phase.FINAL]
    load = [operation for operation in load if not operation.is_preload]
    requests = [op for op in load if op.kind.is_write in kinds] or load
    unserved = [op for op in requests if op.outcome is not Outcome.OK]
    if any(_was_rejected_for_no_leader(history, op) for op in unserved):
        return [_focus_on_split_vote(history, base)]
    # Prefer timeouts: a broken connection does not indicate a bug.
    timed_out = [op for op in unserved if _has_timed_out(history, op)] or unserved
    if not timed_out:
        longest = max(requests, key=lambda op: _end_time_ns(op) - op.invoke_ns, default=None)
        return [] if longest is None else [_focus_on_request(history, longest, base)]
    result = []
    for op in timed_out[:4]:
        action = f"write ⟦{op.write_id}⟧" if op.kind.is_write else f"read {op.key}"
        headline = f"{op.client} tried to {action} and was not served"
        unserved_focus = replace(base, headline=headline, unserved=True)
        result.append(_focus_on_request(history, op, unserved_focus))
    return result


def _was_rejected_for_no_leader(history: History, operation: Operation) -> bool:
    """Return whether an operation was rejected by a node that knew of no leader."""
    if operation.error != NotLeader.__name__:
        return False
    for event in reversed(history.events):
        is_earlier = event.node == operation.node and event.time_ns <= _end_time_ns(operation)
        if is_earlier and event.name in ("role_changed", "node_started"):
            return not event.fields.get("leader")
    return True


def _has_timed_out(history: History, operation: Operation) -> bool:
    """Return whether an operation timed out, as opposed to losing its connection in a crash."""
    if operation.error != Indefinite.__name__:
        return operation.error in (QuorumTimeout.__name__, ForwardingTimeout.__name__)
    return not any(
        fault.takes_down
        and operation.node in fault.nodes
        and fault.injected_ns is not None
        and operation.invoke_ns <= fault.injected_ns <= _end_time_ns(operation)
        for fault in history.faults
    )


def _focus_on_write_messages(history: History, base: TraceFocus) -> TraceFocus:
    """Select the first write for tracing, including all the messages that it caused."""
    write = next(op for op in history.operations if op.kind.is_write)
    focus = _focus_on_request(history, write, replace(base, unserved=True))
    focus.until_ns += SPREAD_NS
    return focus


def _focus_on_request(history: History, operation: Operation, base: TraceFocus) -> TraceFocus:
    base = replace(base, key=operation.key, until_ns=operation.complete_ns or history.load_end_ns)
    found = [version.write_id for version in operation.live]
    return _complete_focus(history, [operation], base, [operation.write_id or ""], found)


def _complete_focus(
    history: History,
    operations: list[Operation],
    base: TraceFocus,
    missed: Sequence[str],
    found: Sequence[str],
) -> TraceFocus:
    """Return a copy of ``base`` with ``operations`` and their nodes, versions and events added.

    ``missed`` holds the ids of the writes that should have been seen, and ``found`` the ids of the
    writes that were seen instead.
    """
    nodes = dict.fromkeys(node for op in operations for node in (op.node, *op.replicas) if node)
    kinds = dict.fromkeys(found, "found") | dict.fromkeys(missed, "missed")
    written = [op.write_id for op in history.operations if op.write_id in kinds]
    focus = replace(
        base,
        operations=operations,
        nodes=[*nodes],
        versions={write_id: kinds[write_id] for write_id in written if write_id},
    )
    focus.context_events = [*_context_events(history, focus)]
    return focus


def _focus_on_run_failure(history: History, causes: Sequence[str]) -> TraceFocus:
    """Select what to trace for a run that failed: the steps that led to a node's exception.

    If no node raises an exception in the replay, a failed election is traced instead.
    """
    problem = history.problems[0]
    until_ns = max([history.settle_end_ns, *(event.time_ns for event in history.events)])
    plain = TraceFocus(problem, problem, [*causes], until_ns)
    return replace(plain, failed=True, fallback=_focus_on_split_vote(history, plain))


def _focus_on_split_vote(history: History, base: TraceFocus) -> TraceFocus:
    """Select an election without a winner for tracing, preferably one with rival candidates."""
    candidacies = [event for event in history.events if _new_role(event) == "candidate"]
    for position, first in enumerate(candidacies):
        until_ns = first.time_ns + SIMULTANEOUS_NS
        rivals = [event for event in candidacies[position:] if event.time_ns < until_ns]
        if len({event.node for event in rivals}) > 1:
            candidacies = rivals
            break
    role_changes = [(event.time_ns, event.node) for event in candidacies[:4]]
    until_ns = role_changes[0][0] + SIMULTANEOUS_NS if role_changes else base.until_ns
    return replace(base, role_changes=role_changes, until_ns=until_ns, unserved=True)


def focus_on_rule_violation(
    history: History, check_rule: Callable[[History], str], verdict_text: str
) -> TraceFocus:
    """Select what to trace for a violated rule about node events.

    These are the first and the last event of a minimal range of events that still violates the
    rule. ``check_rule`` returns a description of the violation, or "" if the rule holds.
    """
    events = history.events

    def is_violated(start: int, end: int) -> bool:
        history.events = events[start:end]
        try:
            return bool(check_rule(history))
        finally:
            history.events = events

    end = bisect_left(range(len(events)), True, key=lambda count: is_violated(0, count))
    begin = end - bisect_left(range(end), True, key=lambda count: is_violated(end - count, end))
    proof = [events[begin], *events[max(begin + 1, end - 1) : end]] if events else []
    base = TraceFocus(verdict_text, verdict_text, [], history.settle_end_ns)
    return _focus_on_elections(history, proof, base, elected=True)


def _focus_on_elections(
    history: History, leaders: Sequence[NodeEvent], base: TraceFocus, elected: bool = False
) -> TraceFocus:
    """Select for tracing the role changes in which the nodes in ``leaders`` became leader.

    The preceding candidacy is included for the last leader, or for all of them if ``elected`` is
    set.
    """
    role_changes = []
    for leader in leaders:
        candidacies_ns = [
            event.time_ns
            for event in history.events
            if (event.node, _new_role(event)) == (leader.node, "candidate")
            and event.time_ns <= leader.time_ns
        ]
        if elected or leader is leaders[-1]:
            role_changes += [(at_ns, leader.node) for at_ns in candidacies_ns[-1:]]
        role_changes.append((leader.time_ns, leader.node))
    until_ns = role_changes[-1][0] if role_changes else base.until_ns
    return replace(base, role_changes=role_changes, until_ns=until_ns)


def _new_role(event: NodeEvent) -> str:
    return str(event.fields.get("role", "")) if event.name == "role_changed" else ""


def _context_events(history: History, focus: TraceFocus) -> Iterator[ContextEvent]:
    """Yield the crashes, partitions and leader changes that give context to a trace.

    They either happened during the traced operations or were still in effect when those began.
    """
    start_ns = min((op.invoke_ns for op in focus.operations), default=0)
    items = []
    for fault in history.faults:
        if fault.injected_ns is None or not (fault.takes_down or fault_spec(fault.kind).partitions):
            continue
        down = fault.takes_down
        for node in fault.nodes:
            if down:
                items.append(ContextEvent(fault.injected_ns, node, "crashes", down))
            else:
                items.append(ContextEvent(fault.injected_ns, node, "is isolated", kind="isolated"))
            if fault.healed_ns is not None and not down:  # a restart is a step of its own
                items.append(ContextEvent(fault.healed_ns, node, "is reconnected"))
            if down and fault.injected_ns < start_ns < (fault.healed_ns or focus.until_ns):
                yield ContextEvent(0, node, "is down", down)
    for event in history.events:
        if _new_role(event) == "leader":
            text = f"leads term {event.number('term')}"
            items.append(ContextEvent(event.time_ns, event.node, text, kind="elected"))
    items.sort(key=lambda item: item.at_ns)
    before = {item.node: item for item in items if item.at_ns < start_ns}  # latest per node
    yield from (before[node] for node in before if node in focus.nodes and before[node].kind)
    inside = [item for item in items if start_ns <= item.at_ns <= focus.until_ns]
    own = [item for item in inside if item.node in focus.nodes or item.kind == "elected"]
    yield from own[-CONTEXT_EVENTS_MAX:]


def _format_write_ids(names: Iterable[str]) -> str:
    return " and ".join(f"⟦{name}⟧" for name in names)


def _end_time_ns(operation: Operation) -> int:
    return operation.complete_ns or operation.invoke_ns


def _was_acknowledged_before(operation: Operation, later: Operation) -> bool:
    return operation.outcome is Outcome.OK and _end_time_ns(operation) <= later.invoke_ns
