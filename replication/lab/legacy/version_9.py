"""Latencies and ``time-travels`` as ``metric_definitions`` 9 and earlier defined them."""

from collections import defaultdict
from collections.abc import Callable
from typing import TypeVar, cast

import numpy as np

from replication.analysis.analyse import analyse_view
from replication.analysis.checks.lineage import LatestOperationIndex, Lineage
from replication.analysis.findings import SideFindings
from replication.analysis.metrics.availability.timeouts import refused_mask
from replication.checker.view import View
from replication.history import History, Operation, Outcome

T = TypeVar("T")


class ViewInVersion9(View):
    """A view in which the latencies leave out refused requests, however long those waited."""

    def cached(self, compute: Callable[[View], T]) -> T:
        if compute is refused_mask:
            return cast(T, np.zeros_like(self.columns.ok))
        return super().cached(compute)


def analyse_in_version_9(history: History) -> SideFindings:
    """Return the findings of ``history`` with the metrics of version 9."""
    view = ViewInVersion9(history)
    side = analyse_view(view)
    finding = side.findings.get("monotonic-reads")
    if finding is not None and finding.violations:
        finding.violations = finding.counts["broken"] = _count_time_travels(view)
    return side


def _count_time_travels(view: View) -> int:
    """Count the reads that miss what their client's latest read of the key had returned."""
    reads_by_session: dict[tuple[str, str], list[Operation]] = defaultdict(list)
    for operation in view.operations:
        if operation.outcome is Outcome.OK and not operation.kind.is_write:
            reads_by_session[operation.client, operation.key].append(operation)
    lineage, count = view.cached(Lineage), 0
    for reads in reads_by_session.values():
        index = LatestOperationIndex(reads)
        for read in reads:
            latest = index.latest_before(read.invoke_ns)
            writes = view.source_writes(latest.seen) if latest else []
            count += any(op.key == read.key and lineage.misses_write(read, op) for op in writes)
    return count
