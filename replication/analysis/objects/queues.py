"""Linearizability of queues with unique elements.

An element is dequeued at most once, and only after it was enqueued. A dequeue must not find the
queue empty while it contains an element. In a FIFO queue, no element overtakes another. These four
patterns cover all violations (Henzinger, Sezgin and Vafeiadis, "Aspect-oriented linearizability
proofs", CONCUR 2013).
"""

from bisect import bisect_left
from collections.abc import Hashable, Sequence
from functools import partial
from heapq import heappop, heappush

from replication.analysis.findings import Witness
from replication.analysis.objects.calls import Call, Told, begun, lines, told, witness
from replication.analysis.objects.values import in_words
from replication.analysis.view import NEVER
from replication.history import Outcome


def judge(
    calls: Sequence[Call], start: Sequence[Hashable], *, in_order: bool
) -> tuple[bool, Told | None]:
    """Return whether the check was conclusive, and the linearizability violation if any."""
    enqueues = {
        element: Call(None, "enqueue", element, None, None, at - len(start), -1, Outcome.OK, 0)
        for at, element in enumerate(start)
    }
    failed: dict[Hashable, Call] = {}
    for call in calls:
        if call.name == "enqueue":
            if call.outcome is Outcome.FAIL:
                failed[call.argument] = call
            elif enqueues.setdefault(call.argument, call) is not call:
                return False, None
    dequeues: dict[Hashable, Call] = {}
    # A dequeue of unknown outcome may have removed any element.
    determinate = not any(
        call.name == "dequeue" and call.outcome is Outcome.UNKNOWN for call in calls
    )
    for call in sorted((call for call in calls if call.dequeues), key=begun):
        if call.result is None:
            continue
        other = dequeues.setdefault(call.result, call)
        write = enqueues.get(call.result)
        if write is None:
            return True, partial(_from_nowhere, call, failed.get(call.result))
        if other is not call:
            return True, partial(_twice, call, other)
        if call.complete_ns is not None and call.complete_ns < write.invoke_ns:
            return True, partial(_early, call, write)
    remaining = [enqueue for element, enqueue in enqueues.items() if element not in dequeues]
    pairs = [(enqueues[element], call) for element, call in dequeues.items()]
    if determinate:
        pairs += ((enqueue, None) for enqueue in remaining if enqueue.complete_ns is not None)  # type: ignore[misc]
    violation = _overtaken(pairs) if in_order else None
    return True, violation or (_not_empty(calls, pairs) if determinate else None)


_Pairs = Sequence[tuple[Call, Call | None]]  # the enqueue and dequeue of each element


def _overtaken(pairs: _Pairs) -> Told | None:
    """Return a violation if an element was dequeued before one that was enqueued earlier."""
    waiting: list[tuple[int, int]] = []
    longest: tuple[float, int] = (-1, -1)  # of the elements enqueued earlier, the last dequeued
    for at in sorted(range(len(pairs)), key=lambda index: begun(pairs[index][0])):
        enqueue, dequeue = pairs[at]
        while waiting and waiting[0][0] < enqueue.invoke_ns:
            other = heappop(waiting)[1]
            later = pairs[other][1]
            longest = max(longest, (NEVER if later is None else later.invoke_ns, other))
        if dequeue is not None and (dequeue.complete_ns or NEVER) < longest[0]:
            return partial(_overtook, enqueue, dequeue, *pairs[longest[1]])
        heappush(waiting, (NEVER if enqueue.complete_ns is None else enqueue.complete_ns, at))
    return None


def _not_empty(calls: Sequence[Call], pairs: _Pairs) -> Told | None:
    """Return a violation if a dequeue found the queue empty although it never was meanwhile."""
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
        if call.dequeues and call.result is None and call.complete_ns is not None:
            index = bisect_left(merged, (call.invoke_ns, -1, -1)) - 1
            if index >= 0 and merged[index][1] > call.complete_ns:
                present = next(at for start, end, at in intervals if start < call.invoke_ns < end)
                return partial(_was_there, call, pairs[present][0])
    return None


def _from_nowhere(call: Call, failed: Call | None) -> Witness:
    if failed is None:
        return witness(f"{told(call)}, which was never enqueued.", [call])
    text = f"{told(call)}, although enqueuing it had failed ({lines(failed)})."
    return witness(text, [call, failed])


def _twice(call: Call, other: Call) -> Witness:
    text = f"{told(call)}, although {told(other, had=True)} and it was enqueued only once."
    return witness(text, [call, other])


def _early(call: Call, put: Call) -> Witness:
    return witness(f"{told(call)} before {told(put)}.", [call, put])


def _overtook(put: Call, taken: Call, first: Call, later: Call | None) -> Witness:
    then = "is still in the queue" if later is None else f"was dequeued later ({lines(later)})"
    text = (
        f"{told(taken)}, although {told(first, had=True)} before {in_words(put.argument)} "
        f"({lines(put)}), and the earlier element {then}."
    )
    return witness(text, [taken, first, put])


def _was_there(call: Call, put: Call) -> Witness:
    text = f"{told(call)}, although {told(put, had=True)} and it had not been dequeued."
    return witness(text, [call, put])
