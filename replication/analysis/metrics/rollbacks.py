"""Acknowledged writes that a single-leader system rolled back, inferred from client operations.

The final state reveals a lost write only if its key was not written again. This module finds the
others. It needs no log positions, so it also works on databases that are observed from outside.

A *tenure* is a period in which one node acknowledges writes with no restart, role change or term
change. The one assumption is that a leader applies and replicates its writes in log order, so a
failover or crash removes a suffix of a tenure. It follows that:

1. If a write survived, so did the leader's state before it. The versions that the leader
   returned to reads earlier in that tenure have survived too.
2. If such a read lacks a write that was acknowledged earlier in another tenure, that write is lost.
3. If a write is lost, so is every write that began after it in the same tenure.

Rule 3 only extends a proven loss, and rule 2 ignores followers and deposed leaders, whose reads may
be merely stale. The result is a lower bound.
"""

from bisect import bisect_left
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from replication.analysis.checks.lineage import Lineage
from replication.checker.view import NEVER, View, end_ns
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


def rolled_back_writes(view: View, lost: Collection[str | None]) -> list[Operation]:
    """Return the acknowledged writes that a failover or a crash rolled back.

    ``lost`` holds the ids of writes that are already known to be lost; those are not returned.
    """
    promises = view.history.promises
    if not (promises.one_order and promises.has_leader) or promises.forwards:
        return []  # the node that answers need not be the leader
    tenures = _group_by_leader_tenure(view)
    if len(tenures) < 2:
        return []
    survivors, reads = _surviving_history(view, tenures)
    inferred: list[Operation] = []
    for tenure in tenures:
        own_reads = {read.index for read in tenure.reads}
        survived_until_ns = tenure.survived_until_ns(survivors)
        first_loss_ns = NEVER
        for write in tenure.writes:
            if end_ns(write) < survived_until_ns or write.write_id in survivors:
                continue
            if write.write_id not in lost:
                others = (read for read in reads.get(write.key, ()) if read.index not in own_reads)
                follows_loss = write.invoke_ns > first_loss_ns
                if not follows_loss and not _is_missed_by_later_read(view, write, others):
                    continue
                inferred.append(write)
            first_loss_ns = min(first_loss_ns, end_ns(write))
    return inferred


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
    for read in reads:
        by_key.setdefault(read.key, []).append(read)
    return survivors, by_key


def _is_missed_by_later_read(view: View, write: Operation, reads: Iterator[Operation]) -> bool:
    """Return whether any of ``reads`` began after ``write`` was acknowledged yet missed it."""
    lineage = view.cached(Lineage)
    return any(
        read.invoke_ns > end_ns(write)
        and lineage.misses_write(read, write)
        and not lineage.returns_reapplied_write(read)
        for read in reads
    )
