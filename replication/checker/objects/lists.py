"""Linearizability of lists with unique elements: a read reveals the order of earlier appends.

So every read must be a prefix of the longest one, whose order must agree with real time.
"""

from collections import Counter
from collections.abc import Sequence
from functools import partial
from itertools import groupby
from typing import Any

from replication.checker.findings import Witness
from replication.checker.objects.calls import Call, LazyWitness, build_witness, describe_call
from replication.checker.objects.elements import (
    ElementAdditionIndex,
    describe_element_read,
    real_time_witness,
)
from replication.checker.objects.real_time import Linearization
from replication.checker.objects.values import format_value


def check_list(calls: Sequence[Call], start: Sequence[Any]) -> tuple[bool, LazyWitness | None]:
    """Check a list with the initial elements ``start`` for linearizability, without a search.

    Returns whether the check was conclusive, and the violation or None.
    """
    added = ElementAdditionIndex(calls, "append", start)
    violation = added.find_unexpected_element()
    if violation is not None:
        return True, violation
    occurrences = Counter(start)
    occurrences.update(call.argument for appends in added.by_element.values() for call in appends)
    if len(occurrences) < occurrences.total():
        return False, None
    reads = sorted(added.reads, key=lambda read: len(read.result))
    longest = reads[-1] if reads else None
    order = (*start,) if longest is None else tuple(longest.result)
    if len(set(order)) < len(order):
        assert longest is not None, "a duplicate element must come from a read"
        return True, partial(_duplicate_element_witness, longest)
    for read in reads:
        if order[: len(read.result)] != tuple(read.result) or not _begins_with(read, start):
            return True, partial(_incompatible_order_witness, read, longest, start)
    return True, _check_real_time(added, reads, order, len(start))


def _begins_with(read: Call, start: Sequence[Any]) -> bool:
    return tuple(read.result)[: len(start)] == tuple(start)


def _check_real_time(
    added: ElementAdditionIndex, reads: list[Call], order: tuple[Any, ...], begun: int
) -> LazyWitness | None:
    placing, placed = Linearization(), begun
    for length, group in groupby(reads, key=lambda read: len(read.result)):
        steps = [[*added.by_element[element]] for element in order[placed:length]]
        for step in (*steps, [*group]):
            conflict = placing.find_real_time_conflict(step)
            if conflict is not None:
                return partial(real_time_witness, *conflict, reads[-1])
            placing.place(step)
        placed = length
    conflict = placing.find_real_time_conflict(added.unobserved_additions(order))
    return None if conflict is None else partial(real_time_witness, *conflict, reads[-1])


def _duplicate_element_witness(read: Call) -> Witness:
    element = next(item for item, count in Counter(read.result).items() if count > 1)
    subject = describe_element_read(read, element)
    text = f"{subject} twice, although it was appended once: {format_value(read.result)}."
    return build_witness(text, [read])


def _incompatible_order_witness(read: Call, longest: Call | None, start: Sequence[Any]) -> Witness:
    if longest is None or not _begins_with(read, start):
        text = f"{describe_call(read)}, although the initial list was {format_value(tuple(start))}."
        return build_witness(text, [read])
    text = f"{describe_call(read)}, but {describe_call(longest)}: neither is a prefix of the other."
    return build_witness(text, [read, longest])
