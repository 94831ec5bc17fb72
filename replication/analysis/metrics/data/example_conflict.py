"""Selects the conflict of a run that is easiest to follow, as the example for reports."""

from bisect import bisect_right
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from replication.analysis.checks.last_write_wins import timestamps_by_write_id
from replication.analysis.checks.lineage import SiblingSet, find_sibling_sets
from replication.analysis.checks.loss_causes import were_separated_by_partition
from replication.analysis.metrics.data.discards import discarded_writes
from replication.analysis.metrics.data.losses import classify_losses
from replication.analysis.metrics.data.siblings import were_concurrent
from replication.checker.view import FaultWindow, View, by_invocation
from replication.history import Operation, OperationKind, Outcome


@dataclass(frozen=True, slots=True)
class ExampleConflict:
    """Two concurrent writes of one key, and the operations that show what became of them."""

    writes: list[Operation]  # the two writes, in order of invocation
    read: Operation  # a read that returned both writes, or only the winner of last-write-wins
    merge: Operation | None = None  # the reader's next write, which replaced both siblings
    discard: SiblingSet | None = None  # a replica's report that last-write-wins discarded one


def select_conflict(
    view: View, is_suitable: Callable[[ExampleConflict], bool] = lambda conflict: True
) -> ExampleConflict | None:
    """Return the clearest conflict of a run, or None if no read shows the result of a conflict.

    In order of importance, the conflict was not due to a blind write, was resolved, arose across a
    partition or during another fault, had only two versions, and began from one common version.
    Short values break ties. Two deletes are no conflict, since either leaves the key empty.
    Only conflicts for which ``is_suitable`` holds are considered.
    """
    keeps_siblings = view.history.promises.keeps_siblings
    candidates = _sibling_conflicts(view) if keeps_siblings else _discarding_conflicts(view)
    conflicts = (
        conflict
        for conflict in candidates
        if any(write.kind is not OperationKind.DELETE for write in conflict.writes)
    )
    ranked = sorted(conflicts, key=lambda conflict: _rank(view, conflict))
    return next(filter(is_suitable, ranked), None)


def fault_during(view: View, conflict: ExampleConflict) -> FaultWindow | None:
    """Return the fault during which one of the two writes began, preferring a partition."""
    active = (
        window
        for write in reversed(conflict.writes)
        for window in view.faults
        if window.overlaps(write.invoke_ns, write.invoke_ns)
    )
    return min(active, key=lambda window: not window.fault.sides, default=None)


def _rank(view: View, conflict: ExampleConflict) -> tuple[int, ...]:
    first, second = conflict.writes
    return (
        conflict.discard is None and not were_concurrent(view, first, second),
        conflict.merge is None and conflict.discard is None,
        any(write.outcome is not Outcome.OK for write in conflict.writes),
        not were_separated_by_partition(view, first, second),
        fault_during(view, conflict) is None,
        len(conflict.read.seen),
        not (first.based_on and second.based_on),
        set(first.based_on) != set(second.based_on),
        len(first.based_on) + len(second.based_on),
        len(first.value or "") + len(second.value or ""),
        conflict.read.invoke_ns,
    )


def _sibling_conflicts(view: View) -> Iterator[ExampleConflict]:
    """Yield a conflict for each read that returned siblings, and each write that merged them."""
    for key in dict.fromkeys(episode.key for episode in view.cached(find_sibling_sets).sets):
        last_read: dict[str, ExampleConflict] = {}  # by client
        for operation in view.by_key.get(key, ()):
            unresolved = last_read.pop(operation.client, None)
            if len(operation.seen) > 1:
                writes = sorted(view.source_writes(operation.seen), key=by_invocation)[-2:]
                if len(writes) == 2:
                    last_read[operation.client] = ExampleConflict(writes, operation)
                    yield last_read[operation.client]
            elif (
                unresolved is not None
                and operation.outcome is Outcome.OK
                and all(write.write_id in operation.based_on for write in unresolved.writes)
            ):
                yield ExampleConflict(unresolved.writes, unresolved.read, merge=operation)


def _discarding_conflicts(view: View) -> Iterator[ExampleConflict]:
    """Yield a conflict for each lost write whose discarding a replica reported.

    The key's next successful read must return the winner.
    """
    gone = *view.cached(classify_losses).all, *view.cached(discarded_writes)
    lost = {write.write_id for write in gone}
    for episode in view.cached(find_sibling_sets).sets:
        losers = episode.versions.keys() - {episode.dropped_by}
        writes = sorted(view.source_writes(episode.versions.values()), key=by_invocation)
        if episode.dropped_by is None or len(writes) != 2 or not losers <= lost:
            continue
        timestamps = view.cached(timestamps_by_write_id)
        read = _next_read(view, episode.key, episode.at_ns)
        if (
            read is not None
            and [version.write_id for version in read.seen] == [episode.dropped_by]
            and all(write.write_id in timestamps for write in writes)
            # A retry can give a write a second timestamp, which would not explain the result.
            and all(timestamps[loser] <= timestamps[episode.dropped_by] for loser in losers)
        ):
            yield ExampleConflict(writes, read, discard=episode)


def _next_read(view: View, key: str, after_ns: int) -> Operation | None:
    operations = view.by_key.get(key, [])
    start = bisect_right(operations, after_ns, key=lambda operation: operation.invoke_ns)
    later = (operations[position] for position in range(start, len(operations)))
    return next((op for op in later if not op.kind.is_write and op.outcome is Outcome.OK), None)
