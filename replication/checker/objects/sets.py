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


def check_set(calls: Sequence[Call], start: Iterable[Hashable]) -> LazyWitness | None:
    """Return a violation if a set with the initial elements ``start`` is not linearizable."""
    added = ElementAdditionIndex(calls, "add", start)
    return added.find_unexpected_element() or _check_real_time(added)


def _check_real_time(added: ElementAdditionIndex) -> LazyWitness | None:
    placing, elements, last_read = Linearization(), frozenset(added.start), None
    by_size = sorted(added.reads, key=lambda read: len(set(read.result)))
    for result, group in groupby(by_size, key=lambda read: frozenset(read.result)):
        reads = [*group]
        if not elements <= result:
            return partial(_incomparable_reads_witness, reads[0], last_read, elements - result)
        # If an element was added several times, only the first addition is placed; the others may
        # take effect at any later time.
        additions = [added.by_element[element] for element in result - elements]
        all_additions = [call for calls in additions for call in calls]
        first_additions = [min(calls, key=by_invocation) for calls in additions]
        for step, first in ((all_additions, first_additions), (reads, reads)):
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
    """Explain that ``read`` lacks elements of ``other``, or of the initial set if that is None."""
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
