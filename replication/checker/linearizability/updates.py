"""Linearizability of a run in which the store applies updates to counters or sets.

A version then combines many writes, so reads are checked by their values instead of their write
ids. Workloads increment by one, add each element once, and remove only elements that they have
read, so no search is needed.

A set with removals is checked as a grow-only set with a marker for each removed element (a 2P-Set:
Shapiro et al. 2011, §3.3.2). A read that lacks an element precedes its addition or follows its
removal. If real time does not say which, the read is left out, so no false violation is reported.
"""

from collections.abc import Container, Iterator, Sequence
from dataclasses import replace
from math import inf

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.calls import Call, LazyWitness, lazy_witness
from replication.checker.objects.counters import check_counter
from replication.checker.objects.sets import check_set
from replication.checker.view import View, end_ns
from replication.history import Operation, Outcome


class _RunCall(Call):
    """A call whose ``line`` is the index of an operation in a run's history."""

    __slots__ = ()
    position_name = "operation"


def update_violations(view: View, skip: Container[int]) -> Iterator[tuple[int, str, LazyWitness]]:
    """Yield the time, key and witness of one violation per key, ignoring the reads in ``skip``."""
    check = _check_counter if view.history.workload == "counter" else _check_set
    for key, operations in view.by_key.items():
        updates = [op for op in operations if op.kind.is_write]
        reads = [
            op
            for op in operations
            if not op.kind.is_write and op.outcome is Outcome.OK and op.index not in skip
        ]
        if violation := _find_siblings(reads) or check(updates, reads):
            yield violation().at_ns or 0, key, violation


def _find_siblings(reads: Sequence[Operation]) -> LazyWitness | None:
    for read in reads:
        if len(read.live) > 1:
            values = tuple(version.value for version in read.live)
            return lazy_witness(_as_call(read, values), ", which are siblings")
    return None


def _check_counter(updates: Sequence[Operation], reads: Sequence[Operation]) -> LazyWitness | None:
    calls = [_as_call(update, 1) for update in updates if update.outcome is not Outcome.FAIL]
    for read in reads:
        value = _value_read(read) or "0"
        if not value.isdecimal():
            return lazy_witness(_as_call(read, value), ", which is not a number of increments")
        calls.append(_as_call(read, int(value)))
    is_decided, violation = check_counter(calls, 0)
    assert is_decided, "equal increments need no search"
    return violation


def _check_set(updates: Sequence[Operation], reads: Sequence[Operation]) -> LazyWitness | None:
    additions = [update for update in updates if not update.is_removal]
    calls = [_as_call(addition, addition.value) for addition in additions]
    removals = _merge_removals(updates, {addition.value for addition in additions})
    calls += removals.values()
    added_by_ns = _added_by_ns(additions, reads) if removals else {}
    for read in reads:
        elements = _elements_read(read)
        present = set(elements)
        if len(present) < len(elements):
            return lazy_witness(_as_call(read, elements), ", which has an element twice")
        removed = [
            element
            for element, removal in removals.items()
            if element not in present and removal.invoke_ns <= end_ns(read)
        ]
        if all(added_by_ns.get(element, inf) < read.invoke_ns for element in removed):
            markers = [removals[element].argument for element in removed]
            calls.append(_as_call(read, (*elements, *removed, *markers)))
    return check_set(calls, ())


def _merge_removals(updates: Sequence[Operation], added: Container[str | None]) -> dict[str, Call]:
    """Return the addition of a marker for each of the ``added`` elements that may be removed.

    Only the first removal has an effect: between the first invocation and the first success.
    """
    by_element: dict[str, list[Operation]] = {}
    for update in updates:
        if update.is_removal and update.outcome is not Outcome.FAIL and update.value in added:
            by_element.setdefault(update.value or "", []).append(update)
    calls = {}
    for element, removals in by_element.items():
        acknowledged = [removal for removal in removals if removal.outcome is Outcome.OK]
        first = min(acknowledged, key=end_ns, default=removals[0])
        invoke_ns = min(removal.invoke_ns for removal in removals)
        calls[element] = _as_call(replace(first, invoke_ns=invoke_ns), f"removal of {element}")
    return calls


def _added_by_ns(additions: Sequence[Operation], reads: Sequence[Operation]) -> dict[str, int]:
    """Return when each element was first acknowledged or read."""
    times_ns = {op.value or "": end_ns(op) for op in additions if op.outcome is Outcome.OK}
    for read in reads:
        read_ns = end_ns(read)
        for element in _elements_read(read):
            times_ns[element] = min(read_ns, times_ns.get(element, read_ns))
    return times_ns


def _elements_read(read: Operation) -> tuple[str, ...]:
    value = _value_read(read)
    return tuple(value.split(",")) if value else ()


def _value_read(read: Operation) -> str | None:
    return read.live[0].value if read.live else None


def _as_call(operation: Operation, value: object) -> Call:
    """Return ``operation`` as an addition of ``value``, or as a read that returned it."""
    is_update = operation.kind.is_write
    return _RunCall(
        process=operation.client,
        name="add" if is_update else "read",
        argument=value if is_update else None,
        result=NO_RESULT if is_update else value,
        key=operation.key,
        invoke_ns=operation.invoke_ns,
        complete_ns=None if operation.outcome is Outcome.UNKNOWN else operation.complete_ns,
        outcome=operation.outcome,
        line=operation.index,
    )
