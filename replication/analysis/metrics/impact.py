"""For how long requests failed or were slow, and what each side of a partition suffered."""

from collections.abc import Iterator, Sequence
from itertools import compress

from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.episodes import measure_affected
from replication.analysis.metrics.availability.latency import partition_sides
from replication.analysis.metrics.availability.request_outcomes import count_true, select_requests
from replication.analysis.metrics.availability.rollbacks import rolled_back_mask
from replication.analysis.metrics.data.losses import classify_losses
from replication.analysis.metrics.data.missed_updates import may_hide_stale_reads
from replication.analysis.metrics.data.staleness import stale_reads
from replication.analysis.metrics.phase_counts import count_writes_and_reads
from replication.analysis.records.impacts import (
    Anomalies,
    Impact,
    PartitionSideImpact,
    RequestImpact,
)
from replication.analysis.records.phases import PhaseGroup, RequestOutcomes, RunPhase
from replication.checker.view import Mask, View
from replication.history import Operation, OperationKind

MEDIAN_REQUESTS_MIN = 10  # a smaller phase counts as the slowest only if all are that small
# The same for one that served nothing. A blocked client of a closed loop sends few requests.
UNSERVED_REQUESTS_MIN = 3


def run_impact(view: View, phases: Sequence[RunPhase]) -> Impact:
    """Return the impact on all requests after the warm-up."""
    requests, impact = view.cached(application_requests), Impact(None, None)
    load = [*compress(view.columns.operations, view.columns.measured)]
    if kinds := {operation.kind for operation in load if operation.kind.is_write}:
        writes = impact.writes = _request_impact(view, requests.write, _parts(phases, "writes"))
        # A database may also refuse a plain write that conflicts with another.
        if requests.given_up.any() or any(map(_is_conditional, load)):
            writes.conflicts = count_true(requests.given_up & requests.measured)
        writes.need_consensus = kinds == {OperationKind.COMPARE_AND_SET}
        rolled_back = view.cached(rolled_back_mask)[requests.decisive]
        writes.rolled_back = count_true(rolled_back & requests.measured)
        updates = (view.by_index[index] for index in view.update_reads)
        writes.includes_read = any(write.transaction is None for write in updates)
    if levels := {operation.consistency for operation in load if not operation.kind.is_write}:
        impact.reads = _request_impact(view, ~requests.write, _parts(phases, "reads"))
        impact.reads.need_consensus = levels == {"linearizable"}
    return impact


def partition_side_impacts(view: View, phases: Sequence[RunPhase]) -> list[PartitionSideImpact]:
    """Return the impact on each side, if the only fault isolates some nodes from the others."""
    if len(view.faults) != 1 or not phases:
        return []
    fault = view.faults[0].fault
    if len(fault.sides) != 2 or not fault.nodes:
        return []
    impacts = []
    losses = view.cached(classify_losses)
    sides = zip(partition_sides(view, fault).items(), fault.sides, strict=True)
    for (name, clients), members in sides:
        if not (view.columns.client_mask(clients) & view.columns.measured).any():
            continue
        lost = sum(write.client in clients for write in losses.lost)
        own = PartitionSideImpact(name, fault.nodes[0] in members, _anomalies(view, clients), lost)
        requests = view.cached(application_requests)
        acknowledged = select_requests(view, clients=clients) & requests.write & requests.succeeded
        own.acknowledged_writes = count_true(acknowledged)
        for phase in phases:
            if phase.has_fault:
                selected = select_requests(view, phase.intervals_ns, clients)
                both = count_writes_and_reads(view, selected, phase.intervals_ns, is_phase=True)
                own.during = PhaseGroup(name, *both)
        if losses.updates is not None:
            own.unexplained_losses = sum(op.client in clients for op in losses.updates.unexplained)
        impacts.append(own)
    return impacts


def _parts(phases: Sequence[RunPhase], kind: str) -> Iterator[RequestOutcomes]:
    """Yield the requests of each phase after an injection, and of each side of a partition."""
    for phase in phases:
        if phase.faults:
            parts: Sequence[PhaseGroup | RunPhase] = phase.groups
            for part in parts or [phase]:
                yield getattr(part, kind).outcomes


def _is_conditional(operation: Operation) -> bool:
    is_transactional = operation.kind.is_write and operation.transaction is not None
    return is_transactional or operation.kind is OperationKind.COMPARE_AND_SET


def _request_impact(view: View, of_kind: Mask, phases: Iterator[RequestOutcomes]) -> RequestImpact:
    requests = view.cached(application_requests)
    timeline = of_kind & requests.measured
    impact = RequestImpact(
        failed=measure_affected(view, timeline, requests.failed),
        slow=measure_affected(view, timeline, requests.slow),
    )
    _record_worst_phase(impact, [phase for phase in phases if phase.count])
    return impact


def _has_enough_requests(phase: RequestOutcomes) -> bool:
    is_unserved = phase.unserved == phase.count
    return phase.count >= (UNSERVED_REQUESTS_MIN if is_unserved else MEDIAN_REQUESTS_MIN)


def _record_worst_phase(impact: RequestImpact, phases: Sequence[RequestOutcomes]) -> None:
    """Record the highest median. A phase that served nothing is worse than any that did."""
    phases = [*filter(_has_enough_requests, phases)] or phases
    if not phases:
        return
    slowest = max(phases, key=lambda phase: phase.latency.p50_ms or 0)
    impact.slowest_p50_ms = slowest.latency.p50_ms
    is_bound = "p50_ms" in slowest.latency.lower_bounds
    for phase in phases:
        if phase.unserved == phase.count:
            is_bound |= slowest.unserved < slowest.count or phase.latency.p50_ms is None
    if is_bound and impact.slowest_p50_ms is not None:
        impact.lower_bounds.append("slowest_p50_ms")


def _anomalies(view: View, clients: Sequence[str]) -> Anomalies:
    """Return the anomalies of some clients. Those of all clients add up to the run's totals."""
    anomalies = Anomalies()
    if (view.columns.client_mask(clients) & view.columns.measured & ~view.columns.write).any():
        anomalies.stale_reads = sum(read.client in clients for read, _ in view.cached(stale_reads))
        if may_hide_stale_reads(view):
            anomalies.lower_bounds.append("stale_reads")
    updates = view.cached(classify_losses).updates
    if updates is not None:
        anomalies.lost_updates = sum(write.client in clients for write in updates.writes)
        if not updates.is_complete:
            anomalies.lower_bounds.append("lost_updates")
    return anomalies
