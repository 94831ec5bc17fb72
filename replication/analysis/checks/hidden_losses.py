"""The acknowledged writes that a fault may have lost without any read showing it.

If the nodes don't report their versions, a write that is gone at the end was either replaced by a
later write of its key, or dropped before that write arrived. After a blind write, both leave the
same final state, so ``durability`` cannot pass. An update differs because it names the value that
it replaced, unless a delete has erased that evidence (``lost_updates``).
"""

from itertools import pairwise

from replication.analysis.checks.disruptions import leader_changes
from replication.analysis.checks.lost_updates import find_lost_updates
from replication.analysis.checks.lost_writes import find_lost_writes, missing_writes
from replication.analysis.checks.overwrites import clock_skew_start_ns
from replication.checker.findings import Finding, Verdict
from replication.checker.view import NEVER, View, end_ns
from replication.history import Operation, OperationKind, Outcome
from replication.wording.phrases import pluralize

# The count of such writes in the finding of ``durability``, if nothing else kept it from passing.
UNDECIDED = "undecided"


def withhold_unproven_pass(view: View, durability: Finding) -> None:
    """Make a valid finding of ``durability`` unknown if a later write may have hidden a loss."""
    if durability.verdict is not Verdict.VALID or not (writes := _undecided_writes(view)):
        return
    durability.verdict = Verdict.UNKNOWN
    durability.counts[UNDECIDED] = len(writes)
    durability.reason = (
        f"{pluralize(len(writes), 'write was', 'writes were')} overwritten or deleted, which would "
        f"hide a loss in a fault; to decide, {_advice(view)}"
    )
    durability.coverage.notes.append(durability.reason)


def _undecided_writes(view: View) -> list[Operation]:
    """Return the missing writes of the keys that were still written when the first fault began."""
    updates = view.cached(find_lost_updates)
    if view.cached(find_lost_writes).is_complete or (updates and updates.is_complete):
        return []
    start_ns = _first_disruption_ns(view)
    if start_ns == NEVER:
        return []
    undecided = []
    for write in missing_writes(view):
        finals = view.source_writes(view.final_versions(write.key) or ())
        if not finals or any(end_ns(final) >= start_ns for final in finals):
            undecided.append(write)
    return undecided


def _first_disruption_ns(view: View) -> int:
    """Return when the first fault, clock skew or unplanned failover began, or ``NEVER``."""
    times_ns = [view.cached(clock_skew_start_ns), *(window.start_ns for window in view.faults)]
    first_write_ns = min(end_ns(op) for op in view.writes.values() if op.outcome is Outcome.OK)
    for previous, change in pairwise(view.cached(leader_changes)):
        if change.leader != previous.leader and change.end_ns > first_write_ns:
            times_ns.append(change.start_ns)
    return min(times_ns)


def _advice(view: View) -> str:
    """Return the change to the workload after which the reads show every loss."""
    if view.has_read_modify_writes:
        return "use a workload without deletes"
    writes = view.writes.values()
    if any(op.kind is not OperationKind.PUT or op.transaction or op.is_preload for op in writes):
        return "send only gets and puts, with --set workload.keys.pick=unique"
    return "give each write its own key with --set workload.keys.pick=unique"
