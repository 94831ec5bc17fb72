"""The reads that cannot be stale, because they saw a leader's state and that state survived.

A *tenure* is a period in which one node acknowledges writes with no restart, role change or term
change. The one assumption is that a leader applies and replicates its writes in log order. If a
write survived, so did the leader's state before it, and what it returned earlier in that tenure.

Only client operations are needed, so this also works on databases that are observed from outside.
"""

from bisect import bisect_left
from collections.abc import Collection
from dataclasses import dataclass, field

from replication.checker.view import View, by_invocation, end_ns
from replication.history import Operation, Outcome


@dataclass(slots=True)
class _LeaderTenure:
    """The successful operations that a leader served in one tenure, in order of invocation."""

    writes: list[Operation] = field(default_factory=list)
    reads: list[Operation] = field(default_factory=list)

    def survived_until_ns(self, survivors: Collection[str]) -> int:
        """Return when the last write listed in ``survivors`` began, or -1 if there is none."""
        return max(
            (write.invoke_ns for write in self.writes if write.write_id in survivors), default=-1
        )

    def surviving_reads(self, survivors: Collection[str]) -> list[Operation]:
        """Return the reads that saw a leader state which was not rolled back later."""
        since_ns = min(map(end_ns, self.writes))
        until_ns = self.survived_until_ns(survivors)
        return [
            read for read in self.reads if since_ns < read.invoke_ns and end_ns(read) < until_ns
        ]


def surviving_leader_reads(view: View) -> tuple[dict[str, list[Operation]], set[str]]:
    """Return such reads by key, in order of invocation, and the ids of writes known to survive."""
    promises = view.history.promises
    # If followers forward, the node that answers need not be the leader.
    has_tenures = promises.one_order and promises.has_leader and not promises.forwards
    tenures = _group_by_leader_tenure(view) if has_tenures else []
    if len(tenures) < 2:
        return {}, view.final_ids
    survivors, reads = _surviving_history(view, tenures)
    for tenure in tenures:
        until_ns = tenure.survived_until_ns(survivors)
        survivors.update(op.write_id or "" for op in tenure.writes if end_ns(op) < until_ns)
    return reads, survivors


def _group_by_leader_tenure(view: View) -> list[_LeaderTenure]:
    """Group the successful operations by tenure, omitting those that span several."""
    boundaries = _tenure_boundaries(view)
    tenures: dict[tuple[str, int], _LeaderTenure] = {}
    for operation in view.operations:
        # A repeated write may have taken effect in an earlier attempt, at another node.
        if operation.outcome is not Outcome.OK or operation.node is None or operation.repeats:
            continue
        times = boundaries.get(operation.node, [])
        period = bisect_left(times, operation.turned_ns or operation.invoke_ns)
        if period != bisect_left(times, end_ns(operation)):
            continue
        tenure = tenures.setdefault((operation.node, period), _LeaderTenure())
        if operation.kind.is_write:
            tenure.writes.append(operation)
        elif operation.transaction is None:  # a transaction may read from an older snapshot
            tenure.reads.append(operation)
    return [tenure for tenure in tenures.values() if tenure.writes]


def _tenure_boundaries(view: View) -> dict[str, list[int]]:
    """Return, for each node, the sorted times at which its log may have been truncated."""
    times: dict[str, list[int]] = {}
    for name in ("role_changed", "node_started", "log_truncated"):
        for event in view.events_named(name):
            times.setdefault(event.node, []).append(event.time_ns)
    for window in view.faults:
        if window.fault.takes_down or window.fault.momentary:
            for node in window.fault.nodes or view.history.nodes:
                times.setdefault(node, []).extend((window.start_ns, window.end_ns))
    terms: dict[str, int] = {}
    for write in view.writes.values():
        if write.outcome is not Outcome.OK or not write.node or not write.term:
            continue
        if terms.setdefault(write.node, write.term) < write.term:
            times.setdefault(write.node, []).append(write.invoke_ns)
            terms[write.node] = write.term
    return {node: sorted(moments) for node, moments in times.items()}


def _surviving_history(
    view: View, tenures: list[_LeaderTenure]
) -> tuple[set[str], dict[str, list[Operation]]]:
    """Return what was never rolled back: (ids of the writes, the reads grouped by key)."""
    survivors = set(view.final_ids)
    while True:
        reads = [read for tenure in tenures for read in tenure.surviving_reads(survivors)]
        seen = {version.write_id for read in reads for version in read.seen}
        if seen <= survivors:
            break
        survivors |= seen
    by_key: dict[str, list[Operation]] = {}
    for read in sorted(reads, key=by_invocation):
        by_key.setdefault(read.key, []).append(read)
    return survivors, by_key
