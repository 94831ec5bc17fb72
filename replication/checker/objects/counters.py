"""Linearizability of counters, whose reads return a sum.

If all additions have the same amount, it does not matter which ones a read counts, and one pass in
time order decides. An addition takes effect as late as possible: when it completes, or when a read
needs it. Among pending additions, the one that completes first is applied first. So the sum is
always minimal, and a read is a violation exactly if the sum exceeded its result at invocation, or
cannot reach it by completion.

With different amounts, or if additions return the new sum, the bounds on the sum at each read are a
cheap test before the search.
"""

from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Sequence
from heapq import heappop, heappush
from itertools import accumulate

from replication.checker.objects.calls import (
    Call,
    LazyWitness,
    by_invocation,
    describe_call,
    ended_before,
    format_line_numbers,
    lazy_witness,
)
from replication.checker.objects.values import format_value

_BEGINS, _ENDS = 0, 1  # at equal times invocations sort first: intervals are closed


def check_counter(calls: Sequence[Call], start: float) -> tuple[bool, LazyWitness | None]:
    """Check a counter with the initial value ``start`` for linearizability, without a search.

    Returns whether the check was conclusive, and the violation or None.
    """
    additions = [call for call in calls if call.name == "add" and call.argument]
    reads = [call for call in calls if call.is_completed_read]
    violation = _find_out_of_bounds_read(additions, reads, start)
    amounts = {addition.argument for addition in additions}
    if violation is not None or len(amounts) > 1 or any(call.has_sum for call in calls):
        return violation is not None, violation
    return True, _check_equal_increments(additions, reads, start, amounts.pop() if amounts else 1)


def _find_out_of_bounds_read(
    additions: Sequence[Call], reads: Sequence[Call], start: float
) -> LazyWitness | None:
    """Return a violation if a read's result is too low or too high for any order of additions."""
    increments = _AdditionPrefixSums([addition for addition in additions if addition.argument > 0])
    decrements = _AdditionPrefixSums([addition for addition in additions if addition.argument < 0])
    only_grows = all(addition.argument > 0 for addition in additions)
    if only_grows and (violation := _find_decreasing_read(reads)):
        return violation
    for read in reads:
        began, ended = read.invoke_ns, read.end_ns
        lower = start + increments.completed_before(began) + decrements.invoked_by(ended)
        upper = start + increments.invoked_by(ended) + decrements.completed_before(began)
        if read.result > upper:
            clause = f", but the additions invoked by then allow at most {format_value(upper)}"
            return lazy_witness(read, clause)
        if read.result < lower:
            clause = f", but the completed additions require at least {format_value(lower)}"
            return lazy_witness(read, clause)
    return None


def _find_decreasing_read(reads: Sequence[Call]) -> LazyWitness | None:
    """Return a violation if a read returned less than a read that completed before it began."""
    ended = deque(sorted(reads, key=lambda read: read.end_ns))
    highest: Call | None = None
    for read in sorted(reads, key=by_invocation):
        while ended and ended_before(ended[0], read):
            other = ended.popleft()
            highest = other if highest is None or other.result > highest.result else highest
        if highest is not None and read.result < highest.result:
            proof = describe_call(highest, past_perfect=True)
            clause = f", although {proof} before that and nothing was subtracted"
            return lazy_witness(read, clause, highest)
    return None


class _AdditionPrefixSums:
    """Prefix sums for looking up how much had been added to a counter by a given time."""

    def __init__(self, additions: Sequence[Call]) -> None:
        self._begun = sorted((call.invoke_ns, call.argument) for call in additions)
        self._ended = sorted(
            (call.complete_ns, call.argument) for call in additions if call.complete_ns is not None
        )
        self._begun_sums = [0, *accumulate(amount for _, amount in self._begun)]
        self._ended_sums = [0, *accumulate(amount for _, amount in self._ended)]

    def invoked_by(self, at_ns: int) -> float:
        return self._begun_sums[bisect_right(self._begun, at_ns, key=lambda entry: entry[0])]

    def completed_before(self, at_ns: int) -> float:
        return self._ended_sums[bisect_left(self._ended, at_ns, key=lambda entry: entry[0])]


def _check_equal_increments(
    additions: Sequence[Call], reads: Sequence[Call], start: float, amount: float
) -> LazyWitness | None:
    events = [(call.invoke_ns, _BEGINS, number) for number, call in enumerate(additions)]
    events += [
        (call.complete_ns, _ENDS, number)
        for number, call in enumerate(additions)
        if call.complete_ns is not None
    ]
    events += [(call.invoke_ns, _BEGINS, -1 - number) for number, call in enumerate(reads)]
    events += [(call.end_ns, _ENDS, -1 - number) for number, call in enumerate(reads)]
    # At equal completion times additions come first, since they take effect by then anyway.
    events.sort(key=lambda event: (event[0], event[1], event[2] < 0))
    pending: list[tuple[int, int]] = []  # heap of pending additions, by completion time
    counted = [False] * len(additions)
    count = 0
    for _, kind, number in events:
        if number >= 0:
            if kind == _BEGINS:
                heappush(pending, (additions[number].end_ns, number))
            elif not counted[number]:
                counted[number], count = True, count + 1
            continue
        read = reads[-1 - number]
        wanted, remainder = divmod(read.result - start, amount)
        if remainder:
            clause = f", although every addition had the amount {format_value(amount)}"
            return lazy_witness(read, clause)
        if kind == _BEGINS and count > wanted:
            least = format_value(start + count * amount)
            clause = f", although earlier reads and completed additions require at least {least}"
            return lazy_witness(read, clause)
        while kind == _ENDS and count < wanted:
            while pending and counted[pending[0][1]]:
                heappop(pending)
            if not pending:
                most = f"{format_value(start + count * amount)} ({format_line_numbers(read)})"
                clause = f", but given the earlier reads, the sum was at most {most}"
                return lazy_witness(read, clause)
            counted[heappop(pending)[1]], count = True, count + 1
    return None
