"""Linearizability of grow-only sets: of any two reads, one must be a subset of the other.

So reads are ordered by size, and an element that appears between two reads was added between them.
"""

from collections.abc import Hashable, Iterable, Sequence
from functools import partial
from itertools import groupby

from replication.analysis.findings import Witness
from replication.analysis.objects.calls import Call, Told, begun, witness
from replication.analysis.objects.elements import Added, contradiction, read_of
from replication.analysis.objects.real_time import Placing
from replication.analysis.objects.values import in_words


def judge(calls: Sequence[Call], start: Iterable[Hashable]) -> tuple[bool, Told | None]:
    """Return True (the check is always conclusive), and the linearizability violation if any."""
    added = Added(calls, "add", start)
    violation = added.from_nowhere()
    return True, violation or _by_time(added)


def _by_time(added: Added) -> Told | None:
    placing, elements, last_read = Placing(), frozenset(added.start), None
    for result, group in groupby(
        sorted(added.reads, key=lambda read: len(set(read.result))),
        key=lambda read: frozenset(read.result),
    ):
        reads = [*group]
        if not elements <= result:
            return partial(_crossed, reads[0], last_read, elements - result)
        # If an element was added several times, only the first addition is placed; the others may
        # take effect at any later time.
        additions = [added.by_element[element] for element in result - elements]
        for step, first in (
            (
                [call for calls in additions for call in calls],
                [min(calls, key=begun) for calls in additions],
            ),
            (reads, reads),
        ):
            conflict = placing.contradiction(step)
            if conflict is not None:
                return partial(contradiction, *conflict, reads[0])
            placing.place(first)
        elements, last_read = result, reads[0]
    conflict = placing.contradiction(added.unseen(elements))
    return None if conflict is None else partial(contradiction, *conflict, last_read)


def _crossed(read: Call, other: Call | None, missing: frozenset[Hashable]) -> Witness:
    """Explain two reads of which neither is a subset of the other, or a lost initial element."""
    lost = next(iter(missing))
    if other is None:
        text = f"{_without(read, lost)}, although it was in the initial set."
        return witness(text, [read])
    extra = next(element for element in read.result if element not in other.result)
    text = (
        f"{_without(read, lost)}, and {read_of(other, lost)} without {in_words(extra)}: neither "
        "read is a subset of the other."
    )
    return witness(text, [read, other])


def _without(read: Call, lost: Hashable) -> str:
    present = next((element for element in read.result), None)
    if present is None:
        return f"{read_of(read, None)}"
    return f"{read_of(read, present)} without {in_words(lost)}"
