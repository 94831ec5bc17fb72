"""Linearizability of a run in which the store applies updates to counters or sets.

A version then combines many writes, so reads are checked by their values instead of their write
ids. Workloads increment by one and never remove an element, so no search is needed.
"""

from collections.abc import Container, Iterator, Sequence

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.calls import Call, LazyWitness, lazy_witness
from replication.checker.objects.counters import check_counter
from replication.checker.objects.sets import check_set
from replication.checker.view import View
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
    calls = [_as_call(update, update.value) for update in updates]
    for read in reads:
        value = _value_read(read)
        elements = tuple(value.split(",")) if value else ()
        if len(set(elements)) < len(elements):
            return lazy_witness(_as_call(read, elements), ", which has an element twice")
        calls.append(_as_call(read, elements))
    return check_set(calls, ())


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
