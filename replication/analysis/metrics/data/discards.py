"""The acknowledged writes that last-write-wins discarded in a conflict.

This counts a mechanism, not a harm (``losses``). A discarded write may be a lost write, a lost
update, or a blind put that a single node would have overwritten too.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable
from itertools import accumulate

from replication.analysis.checks import conflicts, elements
from replication.analysis.checks.lineage import (
    ancestor_writes,
)
from replication.analysis.checks.loss_causes import (
    LossCause,
    was_lost_before_any_conflict,
    were_separated_by_partition,
)
from replication.analysis.checks.proven_losses import (
    writes_newer_than_final_state,
)
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import View, by_completion, end_ns
from replication.history import Operation, Outcome


def discarded_writes(view: View) -> list[Operation]:
    """Return the discarded writes, without clients' races on a counter, a set or a list.

    Call this through ``View.cached``.
    """
    if view.history.promises.one_order or not view.cached(versions_identify_writes):
        return []
    newer = view.cached(writes_newer_than_final_state)
    missing = newer | {op.index: op for op in view.cached(conflicts.writes_lost_to_conflicts)}
    may_race = elements.accumulates_updates(view) and not elements.uses_only_cas(view)
    discarded = []
    for index, write in missing.items():
        if may_race and index not in newer and view.cached(_build_update_race_predicate)(write):
            continue
        cause = conflicts.loss_cause(view, write)
        if cause is LossCause.OVERWRITTEN_UNREAD and was_lost_before_any_conflict(view, write):
            continue
        if cause.has_winner:
            discarded.append(write)
    return sorted(discarded, key=by_completion)


def _build_update_race_predicate(view: View) -> Callable[[Operation], bool]:
    """Return a function that tells whether a write raced with another update of the same key.

    A write raced if it overlapped in time with a read-modify-write whose result survived. That is
    the only way to lose an update on a single node, so any other loss is due to replication. Writes
    on different sides of a partition conflict whatever their timing, so they do not count as a
    race.
    """
    starts: dict[str, list[int]] = {}
    latest_ends: dict[str, list[int]] = {}
    spans_by_key: dict[str, list[tuple[int, int, int]]] = {}  # start, end, operation index
    for key, operations in view.by_key.items():
        final_ids = {version.write_id for version in view.final_versions(key) or ()}
        surviving = final_ids | ancestor_writes(view, final_ids)
        last_read_ns: dict[str, int] = {}
        spans = spans_by_key[key] = []
        for operation in operations:
            if operation.write_id in surviving:
                start_ns = last_read_ns.get(operation.client, operation.invoke_ns)
                effective_ns = view.effective_end_ns(operation.write_id or "")
                spans.append((start_ns, effective_ns or end_ns(operation), operation.index))
            elif not operation.kind.is_write and operation.outcome is Outcome.OK:
                last_read_ns[operation.client] = operation.invoke_ns
        spans.sort()
        starts[key] = [span[0] for span in spans]
        latest_ends[key] = list(accumulate((span[1] for span in spans), max))

    def overlaps(write: Operation) -> bool:
        first = bisect_left(latest_ends[write.key], write.invoke_ns)
        last = bisect_right(starts[write.key], end_ns(write))
        return any(
            until_ns >= write.invoke_ns
            and not were_separated_by_partition(view, write, view.by_index[index])
            for _, until_ns, index in spans_by_key[write.key][first:last]
        )

    return overlaps
