"""Adds likely causes and a timeline diagram to the witness of a violation."""

from collections.abc import Iterator, Sequence
from itertools import accumulate, islice
from typing import Any

from replication.analysis.checks.last_write_wins import Discard, describe_discard, find_discard
from replication.analysis.checks.roles import role_history
from replication.analysis.metrics.data.discards import discarded_writes
from replication.analysis.metrics.data.losses import classify_losses
from replication.checker import phrases
from replication.checker.findings import FaultBand, Verdict, Witness, WitnessBar, WitnessDiagram
from replication.checker.linearizability.models import (
    build_search_steps,
    register_histories,
    returned_write_id,
)
from replication.checker.linearizability.search import Budget, search
from replication.checker.view import View, by_invocation
from replication.history import Operation, OperationKind, Outcome

BARS_MAX = 14
_CAUSES_MAX = 10
_EVENTS_MAX = 4
# With more operations on the key, no linearization points are computed.
_LINEARIZED_OPERATIONS_MAX = 2_000
_STEPS_MAX = 20_000
_LABEL_CHARACTERS_MAX = 24


def explain(view: View, witness: Witness) -> None:
    """Add to ``witness`` the causes that the history shows, and a timeline diagram."""
    shown = [view.by_index[index] for index in witness.operations if index in view.by_index]
    if not shown:
        return
    # The operation that completes last exposes the violation.
    last = max(shown, key=lambda op: (op.complete_ns or op.invoke_ns, op.index))
    if discard := find_witness_discard(view, witness):
        shown += [write for write in discard.writes if write.index not in witness.operations]
        end_ns = max(write.complete_ns or write.invoke_ns for write in discard.writes)
        causes = [*describe_discard(view, discard), *_describe_faults(view, discard.writes, end_ns)]
    else:
        causes = [*_describe_causes(view, shown, last)]
    witness.causes = causes[:_CAUSES_MAX]
    witness.picture = _build_diagram(view, shown, last)


def find_witness_discard(view: View, witness: Witness) -> Discard | None:
    """Return the last-write-wins conflict that caused the violation in ``witness``, if one did.

    The witness must be about a write that last-write-wins discarded. It is then dated at the
    acknowledgement of that write, or at a read that began after the conflict and missed the write.
    """
    lost = view.cached(_overwritten_writes)
    shown = [view.by_index[index] for index in witness.operations if index in view.by_index]
    writes = [op for op in shown if op.index in lost]
    reads = [op for op in shown if op.kind is OperationKind.GET and op.invoke_ns == witness.at_ns]
    for write in writes:
        discard = find_discard(view, write)
        if discard is not None and (
            write.complete_ns == witness.at_ns
            or any(_has_read_winner(read, discard) for read in reads)
        ):
            return discard
    return None


def _overwritten_writes(view: View) -> set[int]:
    """Return the indexes of the acknowledged writes that a conflicting write replaced."""
    losses = view.cached(classify_losses)
    return {write.index for write in (*view.cached(discarded_writes), *losses.overwritten)}


def _has_read_winner(read: Operation, discard: Discard) -> bool:
    """Return whether ``read`` returned the winner of a conflict, or a version that outranks it."""
    winner_ns = discard.winner_timestamp_ns
    return winner_ns is not None and any(
        (version.timestamp_ns or 0) >= winner_ns for version in read.seen
    )


def _describe_causes(view: View, shown: Sequence[Operation], last: Operation) -> Iterator[str]:
    start_ns = min(op.invoke_ns for op in shown)
    end_ns = last.complete_ns or last.invoke_ns
    if last.node is not None:
        yield from _describe_responding_node(view, last, last.node)
    if last.consistency in ("local", "one", "local-one"):
        yield f"The read requested consistency '{last.consistency}'."
    returned = {version.write_id for version in last.seen}
    for write in shown:
        if write.kind.is_write and write is not last and write.write_id not in returned:
            yield from _describe_quorum_miss(view, write, last)
    yield from _describe_faults(view, [last, *shown], end_ns)
    yield from _describe_events(view, shown, start_ns)


def _describe_faults(view: View, shown: Sequence[Operation], end_ns: int) -> Iterator[str]:
    """Yield sentences on the faults that affected the nodes of ``shown`` up to ``end_ns``."""
    start_ns = min(op.invoke_ns for op in shown)
    nodes = dict.fromkeys(node for op in shown for node in (*op.replicas, op.node))
    for window in view.faults:
        if window.overlaps(start_ns, end_ns):
            effects = (phrases.describe_fault_effect(view, node, window) for node in nodes if node)
            sentences = [f"{effect} (fault {window.fault.number})." for effect in effects if effect]
            # The other side of a partition would only repeat the first sentence.
            yield from sentences[:1] if window.fault.sides else sentences


def _describe_responding_node(view: View, last: Operation, node: str) -> Iterator[str]:
    """Yield a sentence on the role and term of ``node``, and on a newer leader if there was one."""
    turn = view.cached(role_history).at(node, last.invoke_ns)
    term = last.term or (0 if turn is None else turn.term)
    if turn is None or not term:
        return
    # The node may have entered the term of its response while the operation was in flight.
    later = view.cached(role_history).at(node, last.complete_ns or last.invoke_ns)
    if turn.term != term and later is not None and later.term == term:
        turn = later
    action = "served the read" if last.kind is OperationKind.GET else "answered"
    elected = view.cached(role_history).elected_after(-1, above_term=term)
    although = ""
    # A leader elected while the operation was in flight may have been elected after the response.
    if elected is not None and elected.node != node and elected.at_ns <= last.invoke_ns:
        at = phrases.format_time(view, elected.at_ns)
        although = f", although {elected.node} had been elected in term {elected.term} at {at}"
    yield f"{node}, {turn.role} in term {term}, {action}{although}."


def _describe_quorum_miss(view: View, write: Operation, last: Operation) -> Iterator[str]:
    """Yield a sentence if the read ``last`` queried no replica that acknowledged ``write``.

    Quorums can miss each other in this way if R + W <= N.
    """
    queried, holders = last.replicas, write.replicas
    if queried and holders and not set(holders) & set(queried) and write.complete_ns is not None:
        yield (
            f"None of the queried replicas had acknowledged {write.write_id}; "
            f"{phrases.join_names(holders)} had, by {phrases.format_time(view, write.complete_ns)}."
        )


def _describe_events(view: View, shown: Sequence[Operation], start_ns: int) -> Iterator[str]:
    ids = {op.write_id for op in shown if op.write_id is not None}
    events = (event for event in view.events if event.time_ns >= start_ns)
    relevant = (event for event in events if _mentions_write(event.fields, ids))
    for event in islice(relevant, _EVENTS_MAX):
        at = phrases.format_time(view, event.time_ns)
        yield f"At {at} {event.node} {phrases.describe_event(event)}."


def _mentions_write(value: Any, ids: set[str]) -> bool:
    """Return whether ``value`` is one of the write ``ids``, or contains one at any depth."""
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list):
        return any(_mentions_write(item, ids) for item in value)
    return value in ids


def _build_diagram(view: View, shown: Sequence[Operation], last: Operation) -> WitnessDiagram:
    start_ns = min(op.invoke_ns for op in shown)
    end_ns = max(op.complete_ns or op.invoke_ns for op in shown)
    margin_ns = max((end_ns - start_ns) // 12, 1_000)
    proof = {op.index for op in shown}
    keys = {op.key for op in shown}
    concurrent = [
        op
        for key in keys
        for op in view.by_key[key]
        if op.index not in proof
        and op.outcome is not Outcome.FAIL
        and op.invoke_ns <= end_ns
        and (op.complete_ns or end_ns) >= start_ns
    ]
    concurrent.sort(
        key=lambda op: (min(abs(op.invoke_ns - other.invoke_ns) for other in shown), op.index)
    )
    free_bars = max(BARS_MAX - len(shown), 0)
    hidden = len(concurrent) - free_bars
    points = _linearization_points(view, last, end_ns) if len(keys) == 1 else {}
    start_ns, end_ns = start_ns - margin_ns, end_ns + margin_ns
    return WitnessDiagram(
        start_ns,
        end_ns,
        [
            _operation_bar(op, op.index in proof, points.get(op.index), end_ns)
            for op in sorted([*shown, *concurrent[:free_bars]], key=by_invocation)
        ],
        [
            FaultBand(window.fault.number, window.fault.words, window.start_ns, window.end_ns)
            for window in view.faults
            if window.overlaps(start_ns, end_ns)
        ],
        f"{phrases.pluralize(hidden, 'more operation')} not shown" if hidden > 0 else "",
    )


def _operation_bar(
    operation: Operation, proof: bool, point_ns: int | None, end_ns: int
) -> WitnessBar:
    unknown = operation.outcome is Outcome.UNKNOWN or operation.complete_ns is None
    return WitnessBar(
        operation=operation.index,
        client=operation.client,
        outcome=operation.outcome.value,
        start_ns=operation.invoke_ns,
        end_ns=end_ns if unknown or operation.complete_ns is None else operation.complete_ns,
        open_end=unknown,
        words=_operation_label(operation),
        node=operation.node,
        proof=proof,
        point_ns=point_ns,
    )


def _operation_label(operation: Operation) -> str:
    if operation.kind.is_write:
        return f"{operation.kind.value} {operation.write_id}"[:_LABEL_CHARACTERS_MAX]
    if len(operation.live) > 1:
        return f"read {len(operation.live)} values"
    return f"read {returned_write_id(operation) or 'nothing'}"


def _linearization_points(view: View, last: Operation, end_ns: int) -> dict[int, int]:
    """Return a linearization time for each operation before a violation, by operation index.

    The read ``last``, which exposed the violation, is left out. Without it the other operations on
    its key are often linearizable, and their order shows which value the read should have returned.
    The result is empty if no order is found.
    """
    possible = [
        op
        for op in view.cached(register_histories).operations.get(last.key, [])
        if op.invoke_ns <= end_ns and op.outcome is not Outcome.FAIL
    ]
    write_ids = {op.write_id for op in possible if op.kind.is_write} | {None}
    ordered = [
        op
        for op in possible
        if op.kind.is_write or (op is not last and returned_write_id(op) in write_ids)
    ]
    if not ordered or len(ordered) > _LINEARIZED_OPERATIONS_MAX:
        return {}
    steps, model = build_search_steps(view, ordered)
    order = search(steps, model, Budget(_STEPS_MAX))
    if order.verdict is not Verdict.VALID:
        return {}
    points_ns = accumulate((steps[index].invoke_ns for index in order.placed), max)
    return {
        ordered[index].index: at_ns for index, at_ns in zip(order.placed, points_ns, strict=True)
    }
