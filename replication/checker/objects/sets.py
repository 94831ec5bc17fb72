"""Linearizability of grow-only sets: of any two reads, one must be a subset of the other.

So reads are ordered by size, and an element that appears between two reads was added between them.
"""

from collections.abc import Hashable, Iterable, Sequence
from functools import partial
from itertools import groupby

from replication.checker.findings import Witness
from replication.checker.objects.calls import Call, LazyWitness, build_witness, by_invocation
from replication.checker.objects.elements import (
    ElementAdditionIndex,
    describe_element_read,
    real_time_witness,
)
from replication.checker.objects.real_time import Linearization
from replication.checker.objects.values import format_value


def check_set(calls: Sequence[Call], start: Iterable[Hashable]) -> tuple[bool, LazyWitness | None]:
    """Check a grow-only set with the initial elements ``start`` for linearizability.

    Returns whether the check was conclusive (always True for sets), and the violation or None.
    """
    added = ElementAdditionIndex(calls, "add", start)
    violation = added.find_unexpected_element()
    return True, violation or _check_real_time(added)


def _check_real_time(added: ElementAdditionIndex) -> LazyWitness | None:
    placing, elements, last_read = Linearization(), frozenset(added.start), None
    for result, group in groupby(
        sorted(added.reads, key=lambda read: len(set(read.result))),
        key=lambda read: frozenset(read.result),
    ):
        reads = [*group]
        if not elements <= result:
            return partial(_incomparable_reads_witness, reads[0], last_read, elements - result)
        # If an element was added several times, only the first addition is placed; the others may
        # take effect at any later time.
        additions = [added.by_element[element] for element in result - elements]
        for step, first in (
            (
                [call for calls in additions for call in calls],
                [min(calls, key=by_invocation) for calls in additions],
            ),
            (reads, reads),
        ):
            conflict = placing.find_real_time_conflict(step)
            if conflict is not None:
                return partial(real_time_witness, *conflict, reads[0])
            placing.place(first)
        elements, last_read = result, reads[0]
    conflict = placing.find_real_time_conflict(added.unobserved_additions(elements))
    return None if conflict is None else partial(real_time_witness, *conflict, last_read)


def _incomparable_reads_witness(
    read: Call, other: Call | None, missing: frozenset[Hashable]
) -> Witness:
    """Return a witness for two set reads that each contain an element that the other lacks.

    If ``other`` is None, the witness is for a read that lacks an element of the initial set.
    """
    lost = next(iter(missing))
    if other is None:
        text = f"{_describe_missing_element(read, lost)}, although it was in the initial set."
        return build_witness(text, [read])
    extra = next(element for element in read.result if element not in other.result)
    text = (
        f"{_describe_missing_element(read, lost)}, and {describe_element_read(other, lost)} "
        f"without {format_value(extra)}: neither read is a subset of the other."
    )
    return build_witness(text, [read, other])


def _describe_missing_element(read: Call, lost: Hashable) -> str:
    present = next(iter(read.result), None)
    if present is None:
        return describe_element_read(read, None)
    return f"{describe_element_read(read, present)} without {format_value(lost)}"
