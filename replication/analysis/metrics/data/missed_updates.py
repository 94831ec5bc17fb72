"""Finds the reads of counters, sets and lists that lack an acknowledged update.

Such a value combines many writes, so a read can return the newest write and still lack an older
one. As in Jepsen's set-full checker, an update that is missing at the end is lost, not stale.

If a put overwrites, a race between clients can hide an update for a while, also on a single node.
So there, an update counts only if a partition separated it from the write that the read returned.
"""

from collections.abc import Iterable, Iterator, Sequence

from replication.analysis.checks import elements
from replication.analysis.checks.loss_causes import were_separated_by_partition
from replication.analysis.checks.removals import find_removals
from replication.analysis.metrics.data.losses import classify_losses
from replication.checker.view import NEVER, View, by_completion, end_ns
from replication.history import Operation, Outcome


def first_missed_updates(view: View) -> dict[int, Operation]:
    """Return, by the index of a read, the earliest acknowledged update that it lacks."""
    if not elements.accumulates_updates(view):
        return {}
    overwrites = view.has_read_modify_writes and not view.history.promises.keeps_siblings
    if overwrites and not any(window.fault.sides for window in view.faults):
        return {}
    find = _missed_increments if elements.is_counter_workload(view) else _missed_set_updates
    first = {}
    for key in view.by_key:
        for read, missed in find(view, key):
            for update in missed:
                if not overwrites or _was_partitioned_from(view, update, read):
                    first[read.index] = update
                    break
    return first


def may_hide_stale_reads(view: View) -> bool:
    """Return whether counters lost increments, and nothing tells which."""
    if not elements.is_counter_workload(view):
        return False
    return any(_unattributed_losses(view, key, _kept_increments(view, key)) for key in view.by_key)


def _was_partitioned_from(view: View, update: Operation, read: Operation) -> bool:
    returned = view.source_writes(read.seen)
    return any(were_separated_by_partition(view, update, write) for write in returned)


def _acknowledged_before(
    read: Operation, updates: Sequence[Operation], first: int
) -> Iterator[Operation]:
    """Yield those of ``updates``, in order of completion, that ended before ``read`` began."""
    for position in range(first, len(updates)):
        if end_ns(updates[position]) >= read.invoke_ns:
            return
        yield updates[position]


def _missed_increments(view: View, key: str) -> Iterator[tuple[Operation, Iterable[Operation]]]:
    """Yield each read with the increments that it lacks. The value n has at best the first n."""
    kept = _kept_increments(view, key)
    lost_count = _unattributed_losses(view, key, kept)
    for result in elements.extract_read_results(view.by_key[key]):
        read = view.by_index[result.operation]
        yield read, _acknowledged_before(read, kept, result.number + lost_count)


def _kept_increments(view: View, key: str) -> list[Operation]:
    """Return the acknowledged increments that are not known to be lost, in order of completion."""
    lost = view.cached(classify_losses).causes
    increments = []
    for operation in view.by_key[key]:
        is_acknowledged = operation.kind.is_write and operation.outcome is Outcome.OK
        if is_acknowledged and operation.index not in lost:
            increments.append(operation)
    return sorted(increments, key=by_completion)


def _unattributed_losses(view: View, key: str, kept: Sequence[Operation]) -> int:
    final = elements.final_counter_value(view, key)
    return 0 if final is None else max(0, len(kept) - final)


def _missed_set_updates(view: View, key: str) -> Iterator[tuple[Operation, Iterable[Operation]]]:
    """Yield each read with the additions, and the store's own removals, that it lacks."""
    outcomes = view.cached(elements.element_outcomes)[key]
    if not (outcomes.stale or outcomes.late or view.cached(find_removals)):
        return
    lost = {addition.element for addition, _ in outcomes.lost}
    pending = [
        addition
        for addition in elements.extract_additions(view.by_key[key])
        if addition.complete_ns is not None and addition.element not in lost
    ]
    pending.sort(key=lambda addition: addition.complete_ns or 0, reverse=True)
    removal_start_ns, removals = _removal_start_times(view, key), _lasting_removals(view, key)
    expected: dict[str, Operation] = {}  # the addition of each element
    for result in elements.extract_read_results(view.by_key[key]):
        while pending and (pending[-1].complete_ns or 0) < result.invoke_ns:
            addition = pending.pop()
            expected[addition.element] = view.by_index[addition.operation]
        missed = []
        for element in expected.keys() - result.elements:
            if removal_start_ns.get(element, NEVER) > result.complete_ns:
                missed.append(expected[element])
            elif removal_start_ns[element] <= result.invoke_ns:
                del expected[element]
        for element in removals.keys() & result.elements:
            if end_ns(removals[element]) < result.invoke_ns:
                missed.append(removals[element])
        yield view.by_index[result.operation], sorted(missed, key=by_completion)


def _removal_start_times(view: View, key: str) -> dict[str, int]:
    """Return, by element, when the first write began that may have removed it."""
    start_ns: dict[str, int] = {}
    for write in view.by_key[key] if view.cached(find_removals) else ():
        read = view.update_reads.get(write.index)
        if write.is_removal:
            start_ns.setdefault(write.value or "", write.invoke_ns)
        elif read is not None:
            written = (write.value or "").split(",")
            for result in elements.extract_read_results([read]):
                for element in set(result.elements).difference(written):
                    start_ns.setdefault(element, write.invoke_ns)
    return start_ns


def _lasting_removals(view: View, key: str) -> dict[str, Operation]:
    """Return, by element, the first acknowledged removal that the store applied and kept."""
    removals = view.cached(find_removals)
    if removals is None:
        return {}
    # A resent addition may rightly bring its element back.
    resent = {op.value for op in view.by_key[key] if op.repeats and not op.is_removal}
    lasting = removals.acknowledged - removals.resurrected - resent
    first: dict[str, Operation] = {}
    for write in sorted(view.by_key[key], key=by_completion):
        if write.is_removal and write.outcome is Outcome.OK and write.value in lasting:
            first.setdefault(write.value or "", write)
    return first
