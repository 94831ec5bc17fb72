"""Linearizability of queues with unique elements.

An element is dequeued at most once, and only after it was enqueued. A dequeue must not find the
queue empty while it contains an element. In a FIFO queue, no element overtakes another. These four
patterns cover all violations (Henzinger, Sezgin and Vafeiadis, "Aspect-oriented linearizability
proofs", CONCUR 2013).
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Sequence
from functools import partial
from heapq import heappop, heappush
from itertools import repeat

from replication.checker.findings import Witness
from replication.checker.objects.calls import (
    DRAIN,
    Call,
    LazyWitness,
    build_witness,
    by_invocation,
    describe_call,
    ended_before,
    format_line_numbers,
    lazy_witness,
)
from replication.checker.objects.values import format_value
from replication.checker.view import NEVER
from replication.history import Outcome


def check_queue(
    calls: Sequence[Call], start: Sequence[Hashable], *, in_order: bool
) -> tuple[bool, LazyWitness | None]:
    """Check a queue with the initial elements ``start`` for linearizability, without a search.

    Returns whether the check was conclusive, and the violation or None. ``in_order`` selects a FIFO
    queue.
    """
    if len({*start}) < len(start):
        return False, None
    # The initial elements were enqueued one after the other, before the history began.
    begin_ns = min(call.invoke_ns for call in calls) - len(start)
    enqueues = {
        element: Call(None, "enqueue", element, None, None, at_ns, at_ns, Outcome.OK, 0)
        for at_ns, element in enumerate(start, begin_ns)
    }
    failed: dict[Hashable, Call] = {}
    for call in calls:
        if call.name == "enqueue":
            if call.outcome is Outcome.FAIL:
                failed[call.argument] = call
            elif enqueues.setdefault(call.argument, call) is not call:
                return False, None
    dequeues: dict[Hashable, Call] = {}
    for call in sorted((call for call in calls if call.is_completed_dequeue), key=by_invocation):
        if call.result is None:
            continue
        other = dequeues.setdefault(call.result, call)
        write = enqueues.get(call.result)
        if write is None:
            return True, _unexpected_element_violation(call, failed.get(call.result))
        if other is not call:
            proof = describe_call(other, past_perfect=True)
            clause = f", although {proof} and it was enqueued only once"
            return True, lazy_witness(call, clause, other)
        if ended_before(call, write):
            return True, lazy_witness(call, f" before {describe_call(write)}", write)
    pairs: list[tuple[Call, Call | None]] = [
        (enqueues[element], call) for element, call in dequeues.items()
    ]
    # A dequeue of unknown outcome may have removed any element. The element that was enqueued first
    # is the first that must be gone, so it is paired with the earliest such dequeue.
    remaining = [
        enqueue
        for element, enqueue in enqueues.items()
        if element not in dequeues and enqueue.complete_ns is not None
    ]
    remaining.sort(key=lambda enqueue: (enqueue.complete_ns, enqueue.invoke_ns))
    pairs += zip(remaining, _indeterminate_dequeues(calls), strict=False)
    violation = _find_fifo_violation(pairs) if in_order else None
    return True, violation or _find_wrongly_empty_dequeue(calls, pairs)


def _indeterminate_dequeues(calls: Sequence[Call]) -> Iterator[Call | None]:
    """Yield the dequeues of unknown outcome by invocation, a drain endlessly, and then None."""
    for call in sorted(calls, key=by_invocation):
        if call.name == "dequeue" and call.outcome is Outcome.UNKNOWN:
            yield from repeat(call) if call.argument == DRAIN else (call,)
    yield from repeat(None)


def expand_drains(calls: Sequence[Call], start: Sequence[Hashable]) -> list[Call]:
    """Return the calls for the search, with each drain of unknown outcome once per element."""
    elements = len(start) + sum(call.name == "enqueue" for call in calls)
    expanded = []
    for call in calls:
        is_drain = call.name == "dequeue" and call.argument == DRAIN
        expanded += [call] * (elements if is_drain else 1)
    return expanded


_Pairs = Sequence[tuple[Call, Call | None]]  # the enqueue and dequeue of each element


def _find_fifo_violation(pairs: _Pairs) -> LazyWitness | None:
    """Return a violation if an element was dequeued before one that was enqueued earlier."""
    waiting: list[tuple[int, int]] = []
    longest: tuple[float, int] = (-NEVER, -1)  # of the elements enqueued earlier, the last dequeued
    for at in sorted(range(len(pairs)), key=lambda index: by_invocation(pairs[index][0])):
        enqueue, dequeue = pairs[at]
        while waiting and waiting[0][0] < enqueue.invoke_ns:
            other = heappop(waiting)[1]
            later = pairs[other][1]
            longest = max(longest, (NEVER if later is None else later.invoke_ns, other))
        if dequeue and dequeue.end_ns < longest[0]:
            return partial(_fifo_violation_witness, enqueue, dequeue, *pairs[longest[1]])
        heappush(waiting, (enqueue.end_ns, at))
    return None


def _find_wrongly_empty_dequeue(calls: Sequence[Call], pairs: _Pairs) -> LazyWitness | None:
    """Return a violation if a dequeue reported an empty queue while the queue was never empty."""
    intervals = sorted(
        (enqueue.complete_ns, NEVER if dequeue is None else dequeue.invoke_ns, at)
        for at, (enqueue, dequeue) in enumerate(pairs)
        if enqueue.complete_ns is not None
        and enqueue.complete_ns < (NEVER if dequeue is None else dequeue.invoke_ns)
    )
    merged: list[tuple[int, int, int]] = []  # merged intervals, each with its first element
    for start, end, at in intervals:
        if merged and start < merged[-1][1]:
            merged[-1] = merged[-1][0], max(merged[-1][1], end), merged[-1][2]
        else:
            merged.append((start, end, at))
    for call in calls:
        if call.is_completed_dequeue and call.result is None and call.complete_ns is not None:
            index = bisect_left(merged, (call.invoke_ns, -NEVER, -1)) - 1
            if index >= 0 and merged[index][1] > call.complete_ns:
                present = next(at for start, end, at in intervals if start < call.invoke_ns < end)
                put = pairs[present][0]
                proof = describe_call(put, past_perfect=True)
                return lazy_witness(call, f", although {proof} and it had not been dequeued", put)
    return None


def _unexpected_element_violation(call: Call, failed: Call | None) -> LazyWitness:
    if failed is None:
        return lazy_witness(call, ", which was never enqueued")
    clause = f", although enqueuing it had failed ({format_line_numbers(failed)})"
    return lazy_witness(call, clause, failed)


def _fifo_violation_witness(put: Call, taken: Call, first: Call, later: Call | None) -> Witness:
    then = "is still in the queue"
    if later is not None:
        then = f"was dequeued later ({format_line_numbers(later)})"
    text = (
        f"{describe_call(taken)}, although {describe_call(first, past_perfect=True)} before "
        f"{format_value(put.argument)} ({format_line_numbers(put)}), and the earlier element "
        f"{then}."
    )
    return build_witness(text, [taken, first, put])
