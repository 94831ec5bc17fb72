"""Explains a violation with the causes that the history shows and a timeline diagram."""

from collections.abc import Iterator, Sequence
from itertools import accumulate, islice
from typing import Any

from replication.analysis import phrases
from replication.analysis.findings import Verdict, Witness
from replication.analysis.linearizability.models import registers, steps_of, version_read
from replication.analysis.linearizability.search import Budget, search
from replication.analysis.metrics.leadership import roles
from replication.analysis.records.diagrams import WitnessBand, WitnessBar, WitnessPicture
from replication.analysis.view import View, begun
from replication.history import Operation, OperationKind, Outcome

BARS_MAX = 14
_CAUSES_MAX = 10
_EVENTS_MAX = 4
_ORDERED_MAX = 2_000  # with more operations on the key, no linearization points are computed
_STEPS_MAX = 20_000
_WORDS_CHARACTERS_MAX = 24


def explain(view: View, witness: Witness) -> None:
    """Add causes and a picture to ``witness``, as far as the history shows them."""
    shown = [view.by_index[index] for index in witness.operations if index in view.by_index]
    if shown:
        # The operation that completes last exposes the violation.
        last = max(shown, key=lambda op: (op.complete_ns or op.invoke_ns, op.index))
        witness.causes = list(_causes(view, shown, last))[:_CAUSES_MAX]
        witness.picture = _picture(view, shown, last)


def _causes(view: View, shown: Sequence[Operation], last: Operation) -> Iterator[str]:
    """Yield sentences on the responding node, the writes it missed, and faults and events."""
    start_ns = min(op.invoke_ns for op in shown)
    end_ns = last.complete_ns or last.invoke_ns
    if last.node is not None:
        yield from _who_answered(view, last, last.node)
    if last.consistency in ("local", "one"):
        yield f"The read requested consistency '{last.consistency}'."
    returned = {version.write_id for version in last.seen}
    for write in shown:
        if write.kind.is_write and write is not last and write.write_id not in returned:
            yield from _not_among(view, write, last)
    nodes = dict.fromkeys(node for op in (last, *shown) for node in (*op.replicas, op.node))
    for window in view.faults:
        if window.meets(start_ns, end_ns):
            effects = (phrases.fault_on(view, node, window) for node in nodes if node is not None)
            sentences = [
                f"{effect} (fault {window.fault.number})."
                for effect in effects
                if effect is not None
            ]
            # The other side of a partition would only repeat the first sentence.
            yield from sentences[:1] if window.fault.sides else sentences
    yield from _events(view, shown, start_ns)


def _who_answered(view: View, last: Operation, node: str) -> Iterator[str]:
    """Yield the role of the responding node, and any newer leader elected by then."""
    turn = view.once(roles).at(node, last.invoke_ns)
    term = last.term or (0 if turn is None else turn.term)
    if turn is None or not term:
        return
    action = "served the read" if last.kind is OperationKind.GET else "answered"
    elected = view.once(roles).elected_after(-1, above_term=term)
    although = ""
    # A leader elected while the operation was in flight may have been elected after the response.
    if elected is not None and elected.node != node and elected.at_ns <= last.invoke_ns:
        at = phrases.moment(view, elected.at_ns)
        although = f", although {elected.node} had been elected in term {elected.term} at {at}"
    yield f"{node}, {turn.role} in term {term}, {action}{although}."


def _not_among(view: View, write: Operation, last: Operation) -> Iterator[str]:
    """Yield a sentence if no queried replica had acknowledged the write (R + W <= N)."""
    queried, holders = last.replicas, write.replicas
    if queried and holders and not set(holders) & set(queried) and write.complete_ns is not None:
        yield (
            f"None of the queried replicas had acknowledged {write.write_id}; "
            f"{phrases.listed(holders)} had, by {phrases.moment(view, write.complete_ns)}."
        )


def _events(view: View, shown: Sequence[Operation], start_ns: int) -> Iterator[str]:
    """Yield a sentence for each node event that mentions one of the witness's writes."""
    ids = {op.write_id for op in shown if op.write_id is not None}
    later = (event for event in view.events if event.time_ns >= start_ns)
    for event in islice((event for event in later if _names(event.fields, ids)), _EVENTS_MAX):
        yield f"At {phrases.moment(view, event.time_ns)} {event.node} {phrases.event(event)}."


def _names(value: Any, ids: set[str]) -> bool:
    """Return whether a field of an event, or something inside it, is one of ``ids``."""
    if isinstance(value, dict):
        value = list(value.values())
    return any(_names(item, ids) for item in value) if isinstance(value, list) else value in ids


def _picture(view: View, shown: Sequence[Operation], last: Operation) -> WitnessPicture:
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
    points = _points(view, last, end_ns) if len(keys) == 1 else {}
    start_ns, end_ns = start_ns - margin_ns, end_ns + margin_ns
    return WitnessPicture(
        start_ns,
        end_ns,
        [
            _bar(op, op.index in proof, points.get(op.index), end_ns)
            for op in sorted([*shown, *concurrent[:free_bars]], key=begun)
        ],
        [
            WitnessBand(window.fault.number, window.fault.words, window.start_ns, window.end_ns)
            for window in view.faults
            if window.meets(start_ns, end_ns)
        ],
        f"{phrases.plural(hidden, 'more operation')} not shown" if hidden > 0 else "",
    )


def _bar(each: Operation, proof: bool, point_ns: int | None, end_ns: int) -> WitnessBar:
    unknown = each.outcome is Outcome.UNKNOWN or each.complete_ns is None
    return WitnessBar(
        operation=each.index,
        client=each.client,
        outcome=each.outcome.value,
        start_ns=each.invoke_ns,
        end_ns=end_ns if unknown or each.complete_ns is None else each.complete_ns,
        open_end=unknown,
        words=_did(each),
        node=each.node,
        proof=proof,
        point_ns=point_ns,
    )


def _did(each: Operation) -> str:
    if each.kind.is_write:
        return f"{each.kind.value} {each.write_id}"[:_WORDS_CHARACTERS_MAX]
    if len(each.live) > 1:
        return f"read {len(each.live)} values"
    return f"read {version_read(each) or 'nothing'}"


def _points(view: View, last: Operation, end_ns: int) -> dict[int, int]:
    """Return linearization points for the operations up to the violation, except the last read.

    Without that read the others are often linearizable, and their order shows which value the read
    should have returned.
    """
    possible = [
        op
        for op in view.once(registers).operations.get(last.key, [])
        if op.invoke_ns <= end_ns and op.outcome is not Outcome.FAIL
    ]
    write_ids = {op.write_id for op in possible if op.kind.is_write} | {None}
    ordered = [
        op
        for op in possible
        if op.kind.is_write or (op is not last and version_read(op) in write_ids)
    ]
    if not ordered or len(ordered) > _ORDERED_MAX:
        return {}
    steps, model = steps_of(view, ordered)
    order = search(steps, model, Budget(_STEPS_MAX))
    if order.verdict is not Verdict.VALID:
        return {}
    points_ns = accumulate((steps[index].invoke_ns for index in order.placed), max)
    return {
        ordered[index].index: at_ns for index, at_ns in zip(order.placed, points_ns, strict=True)
    }
