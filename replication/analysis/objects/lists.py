"""Linearizability of lists with unique elements: a read reveals the order of earlier appends.

So every read must be a prefix of the longest one, whose order must agree with real time.
"""

from collections import Counter
from collections.abc import Sequence
from functools import partial
from itertools import groupby
from typing import Any

from replication.analysis.findings import Witness
from replication.analysis.objects.calls import Call, Told, told, witness
from replication.analysis.objects.elements import Added, contradiction, read_of
from replication.analysis.objects.real_time import Placing
from replication.analysis.objects.values import in_words


def judge(calls: Sequence[Call], start: Sequence[Any]) -> tuple[bool, Told | None]:
    """Return whether the check was conclusive, and the linearizability violation if any."""
    added = Added(calls, "append", start)
    violation = added.from_nowhere()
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
        assert longest is not None, "the initial list has no duplicates"
        return True, partial(_twice, longest)
    for read in reads:
        if order[: len(read.result)] != tuple(read.result) or len(read.result) < len(start):
            return True, partial(_two_orders, read, longest, start)
    return True, _by_time(added, reads, order, len(start))


def _by_time(added: Added, reads: list[Call], order: tuple[Any, ...], begun: int) -> Told | None:
    placing, placed = Placing(), begun
    for length, group in groupby(reads, key=lambda read: len(read.result)):
        steps = [[*added.by_element[element]] for element in order[placed:length]]
        for step in (*steps, [*group]):
            conflict = placing.contradiction(step)
            if conflict is not None:
                return partial(contradiction, *conflict, reads[-1])
            placing.place(step)
        placed = length
    conflict = placing.contradiction(added.unseen(order))
    return None if conflict is None else partial(contradiction, *conflict, reads[-1])


def _twice(read: Call) -> Witness:
    element = next(item for item, count in Counter(read.result).items() if count > 1)
    text = (
        f"{read_of(read, element)} twice, although it was appended once: {in_words(read.result)}."
    )
    return witness(text, [read])


def _two_orders(read: Call, longest: Call | None, start: Sequence[Any]) -> Witness:
    if longest is None or len(read.result) < len(start):
        text = f"{told(read)}, although the initial list was {in_words(tuple(start))}."
        return witness(text, [read])
    text = f"{told(read)}, but {told(longest)}: neither is a prefix of the other."
    return witness(text, [read, longest])
