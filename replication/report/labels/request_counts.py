"""What became of the reads or the writes of some clients, in a phase or in a whole run."""

from dataclasses import dataclass

from replication.analysis.findings import SideFindings
from replication.analysis.headline.impact import Kind, count_requests, request_impact
from replication.analysis.metrics.lookup import is_lower_bound
from replication.analysis.records.phases import PhaseOutage, PhaseRequests, Successes
from replication.analysis.records.service import Percentiles
from replication.plan.quantity import BelowRange, LowerBound


@dataclass(frozen=True, slots=True)
class RequestCounts:
    """Each request is in at most one of ``failed``, ``conflicts``, ``late`` and ``slow``.

    None means that an earlier release did not store a figure, or that it does not apply.
    """

    count: int
    failed: int  # the client got an error or a timeout
    conflicts: int  # refused because another client had changed the value
    late: int  # answered only after the fault had ended
    slow: int | None
    stale: float | None  # a ``LowerBound`` if other reads may have been stale too
    latency: Successes | None

    @property
    def succeeded(self) -> int:
        return self.count - self.failed - self.conflicts - self.late


def counts_in_phase(side: SideFindings, requests: PhaseRequests) -> RequestCounts:
    """Return the counts of some requests of ``side``."""
    successes = requests.successes
    stale: float | None = requests.stale
    if stale is not None and is_lower_bound(side, "stale-reads"):
        stale = LowerBound(stale)
    return RequestCounts(
        requests.count,
        requests.errors,
        requests.conflicts,
        requests.blocked,
        successes.slow if successes else None,
        stale,
        successes or _earlier_latency(requests.latency),
    )


def counts_in_run(side: SideFindings, kind: Kind) -> RequestCounts:
    """Return the counts of all reads or writes after the warm-up."""
    if side.requests is not None:
        return counts_in_phase(side, getattr(side.requests, kind))
    count, latency = round(count_requests(side, kind)), _earlier_latency(getattr(side, kind))
    if impact := request_impact(side, kind):
        failed, slow = impact.failed.count, impact.slow.count
        return RequestCounts(count, failed, impact.conflicts or 0, 0, slow, None, latency)
    failed = 0
    if group := side.availability.get(kind):
        failed = group.fail + group.unknown if group.unserved is None else group.unserved
    return RequestCounts(count, failed, 0, 0, None, None, latency)


def _earlier_latency(latency: Percentiles) -> Successes | None:
    """Return an earlier release's latencies, unless they include requests that timed out."""
    if latency.lower_bounds:
        return None
    return Successes(0, latency.p50_ms, latency.mean_ms, latency.max_ms)


def outage_ns(outage: PhaseOutage) -> float | None:
    """Return the length of an outage as the metrics have it; None if the run cannot tell."""
    if outage.longest_ns and outage.is_open:
        return LowerBound(outage.longest_ns)
    if outage.longest_ns == 0 and outage.failed_gap_ns:
        return BelowRange.of(outage.failed_gap_ns)
    return outage.longest_ns
