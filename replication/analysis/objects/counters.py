"""Linearizability of counters, whose reads return a sum.

If all additions have the same amount, it does not matter which ones a read counts, and one pass in
time order decides. An addition takes effect as late as possible: when it completes, or when a read
needs it. Among pending additions, the one that completes first is applied first. So the sum is
always minimal, and a read is a violation exactly if the sum exceeded its result at invocation, or
cannot reach it by completion.

With different amounts, the bounds on the sum at each read are a cheap test before the search.
"""

from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Sequence
from functools import partial
from heapq import heappop, heappush
from itertools import accumulate

from replication.analysis.findings import Witness
from replication.analysis.objects.calls import Call, Told, begun, ended_before, lines, told, witness
from replication.analysis.objects.values import in_words
from replication.analysis.view import NEVER

_BEGINS, _ENDS = 0, 1  # at equal times invocations sort first: intervals are closed


def judge(calls: Sequence[Call], start: float) -> tuple[bool, Told | None]:
    """Return whether the check was conclusive, and the linearizability violation if any."""
    additions = [call for call in calls if call.name == "add" and call.argument]
    reads = [call for call in calls if call.reads]
    violation = _outside(additions, reads, start)
    amounts = {addition.argument for addition in additions}
    if violation is not None or len(amounts) > 1:
        return violation is not None, violation
    return True, _by_count(additions, reads, start, amounts.pop() if amounts else 1)


def _outside(additions: Sequence[Call], reads: Sequence[Call], start: float) -> Told | None:
    """Return a violation if a read is outside the bounds that hold for every order."""
    increments = _Sums([addition for addition in additions if addition.argument > 0])
    decrements = _Sums([addition for addition in additions if addition.argument < 0])
    if not any(addition.argument < 0 for addition in additions):
        violation = _sinking(reads)
        if violation is not None:
            return violation
    for read in reads:
        assert read.complete_ns is not None, "a read with a result has completed"
        lower = start + increments.ended(read.invoke_ns) + decrements.begun(read.complete_ns)
        upper = start + increments.begun(read.complete_ns) + decrements.ended(read.invoke_ns)
        if not lower <= read.result <= upper:
            return partial(_impossible, read, lower, upper)
    return None


def _sinking(reads: Sequence[Call]) -> Told | None:
    """Return a violation if a read returned less than one that completed before it began."""
    ended = deque(sorted(reads, key=lambda read: read.complete_ns or 0))
    highest: Call | None = None
    for read in sorted(reads, key=begun):
        while ended and ended_before(ended[0], read):
            other = ended.popleft()
            highest = other if highest is None or other.result > highest.result else highest
        if highest is not None and read.result < highest.result:
            return partial(_sank, read, highest)
    return None


def _sank(read: Call, most: Call) -> Witness:
    text = f"{told(read)}, although {told(most, had=True)} before that and nothing was subtracted."
    return witness(text, [read, most])


class _Sums:
    """Prefix sums of additions, by invocation time and by completion time."""

    def __init__(self, additions: Sequence[Call]) -> None:
        self._begun = sorted((call.invoke_ns, call.argument) for call in additions)
        self._ended = sorted(
            (call.complete_ns, call.argument) for call in additions if call.complete_ns is not None
        )
        self._begun_sums = [0, *accumulate(amount for _, amount in self._begun)]
        self._ended_sums = [0, *accumulate(amount for _, amount in self._ended)]

    def begun(self, at_ns: int) -> float:
        """Return the sum of the additions invoked at or before ``at_ns``."""
        return self._begun_sums[bisect_right(self._begun, at_ns, key=lambda entry: entry[0])]

    def ended(self, at_ns: int) -> float:
        """Return the sum of the additions completed before ``at_ns``."""
        return self._ended_sums[bisect_left(self._ended, at_ns, key=lambda entry: entry[0])]


def _impossible(read: Call, least: float, most: float) -> Witness:
    if read.result > most:
        text = f"{told(read)}, but the additions invoked by then allow at most {in_words(most)}."
    else:
        text = f"{told(read)}, but the completed additions require at least {in_words(least)}."
    return witness(text, [read])


def _by_count(
    additions: Sequence[Call], reads: Sequence[Call], start: float, amount: float
) -> Told | None:
    events = [(call.invoke_ns, _BEGINS, number) for number, call in enumerate(additions)]
    events += [
        (call.complete_ns, _ENDS, number)
        for number, call in enumerate(additions)
        if call.complete_ns is not None
    ]
    events += [(call.invoke_ns, _BEGINS, -1 - number) for number, call in enumerate(reads)]
    events += [(call.complete_ns or 0, _ENDS, -1 - number) for number, call in enumerate(reads)]
    # At equal completion times additions come first, since they take effect by then anyway.
    events.sort(key=lambda event: (event[0], event[1], event[2] < 0))
    pending: list[tuple[int, int]] = []  # heap of pending additions, by completion time
    counted = [False] * len(additions)
    count = 0
    for _, kind, number in events:
        if number >= 0:
            ends_ns = additions[number].complete_ns
            if kind == _BEGINS:
                heappush(pending, (NEVER if ends_ns is None else ends_ns, number))
            elif not counted[number]:
                counted[number], count = True, count + 1
            continue
        read = reads[-1 - number]
        wanted, remainder = divmod(read.result - start, amount)
        if remainder:
            return partial(_no_multiple, read, amount)
        if kind == _BEGINS and count > wanted:
            return partial(_too_low, read, start + count * amount)
        while kind == _ENDS and count < wanted:
            while pending and counted[pending[0][1]]:
                heappop(pending)
            if not pending:
                return partial(_too_high, read, start + count * amount)
            counted[heappop(pending)[1]], count = True, count + 1
    return None


def _no_multiple(read: Call, amount: float) -> Witness:
    return witness(
        f"{told(read)}, although every addition had the amount {in_words(amount)}.", [read]
    )


def _too_low(read: Call, least: float) -> Witness:
    text = (
        f"{told(read)}, although earlier reads and completed additions require at least "
        f"{in_words(least)}."
    )
    return witness(text, [read])


def _too_high(read: Call, most: float) -> Witness:
    text = (
        f"{told(read)}, but given the earlier reads, the sum was at most "
        f"{in_words(most)} ({lines(read)})."
    )
    return witness(text, [read])
