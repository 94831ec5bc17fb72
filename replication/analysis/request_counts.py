"""What became of the requests of a run, or of a part of it. Reports read no other counts.

A request is what the application asked for (``metrics.availability.application_requests``).
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import is_lower_bound, metric_value, runs_of
from replication.analysis.records.impacts import PartitionSideImpact, RequestImpact
from replication.analysis.records.phases import (
    OutcomeInterval,
    PhaseGroup,
    PhaseOutage,
    PhaseRequests,
    RunPhase,
    Successes,
)
from replication.analysis.records.service import Availability
from replication.plan.quantity import BelowRange, LowerBound

Kind = Literal["writes", "reads"]
KINDS: tuple[Kind, ...] = ("writes", "reads")
# Where a ``PartitionSideImpact`` has its part of a metric.
_ANOMALIES_OF_SIDES = {
    "lost-writes": "lost_writes",
    "unexplained-losses": "unexplained_losses",
    "lost-updates": "impact.lost_updates",
    "stale-reads": "impact.stale_reads",
}


@dataclass(frozen=True, slots=True)
class RequestCounts:
    """The reads or the writes of some clients. Each has failed, was given up or has succeeded.

    None means that a figure is unknown, or that it does not apply.
    """

    count: int
    failed: int  # the client got an error or a timeout
    given_up: int  # the last attempt was refused because another client had changed the value
    slow: int | None  # those that succeeded, but took longer than the run's threshold
    latency: Successes | None  # of those that succeeded
    late: int = 0  # those that succeeded, but had to wait until a fault had ended
    retried: int | None = 0  # those that were repeated after a conflict, whatever their outcome
    # Every read of a key can be stale, also that of an update, so these have their own total,
    # which is the number of successful reads.
    stale: float | None = None  # a ``LowerBound`` if other reads may have been stale too
    keys_read: int = 0
    is_composite: bool = False  # whether some of the requests consist of several operations
    over_time: Sequence[OutcomeInterval] = ()  # only in a phase
    lost: int | None = None  # those that succeeded, but were lost later; only with the warm-up
    # If false, only the stale reads are known, and the other counts are 0.
    is_known: bool = True
    late_conflicts: int = 0  # those that were given up only after a fault had ended

    @property
    def may_have_requests(self) -> bool:
        return bool(self.count) or not self.is_known

    @property
    def unserved(self) -> int:
        """The requests that failed, or that had to wait until a fault had ended."""
        return self.failed + self.late + self.late_conflicts

    @property
    def succeeded(self) -> int:
        return self.count - self.failed - self.given_up


@dataclass(frozen=True, slots=True)
class Part:
    """A part of a run's requests. By default it is the whole run after the warm-up."""

    phase: RunPhase | None = None  # stands for the phase with the same faults in any run
    # Instead of a phase: the clients on one side of the run's only partition, while it lasted.
    is_isolated: bool | None = None
    # Instead of a phase: the whole run from its start, as far as the findings have that.
    has_warm_up: bool = False


WHOLE_RUN = Part()
WITH_WARM_UP = Part(has_warm_up=True)


def request_kinds(sides: Sequence[SideFindings]) -> list[Kind]:
    """Return the kinds of operation that the workload of any side has."""
    runs = [run for side in sides for run in runs_of(side)]
    return [kind for kind in KINDS if any(_has_operations(run, kind) for run in runs)]


def requested_kinds(sides: Sequence[SideFindings]) -> list[Kind]:
    """Return the kinds of request that the application made. The read of an update is not one."""
    runs = [run for side in sides for run in runs_of(side)]
    return [
        kind for kind in KINDS if any(counts_in_run(run, kind).may_have_requests for run in runs)
    ]


def request_impact(side: SideFindings, kind: Kind) -> RequestImpact | None:
    """Return the record of one run; None without such requests, or if it is unknown."""
    return getattr(side.impact, kind, None)


def counts_in_part(side: SideFindings, kind: Kind, part: Part) -> RequestCounts | None:
    """Return the counts of a part of a run; None if this run has no such part."""
    if part.has_warm_up and (stored := getattr(side.requests, kind)).with_warm_up:
        counts = counts_in_phase(side, replace(stored, outcomes=stored.with_warm_up))
        # A run has one latency, which leaves out the warm-up.
        return replace(counts, latency=counts_in_run(side, kind).latency)
    if part in (WHOLE_RUN, WITH_WARM_UP):
        return counts_in_run(side, kind)
    if group := _find_group(side, part):
        return counts_in_phase(side, getattr(group, kind))
    return None


def counts_in_run(side: SideFindings, kind: Kind) -> RequestCounts:
    """Return the counts of all reads or writes after the warm-up."""
    return counts_in_phase(side, getattr(side.requests, kind))


def counts_in_phase(side: SideFindings, requests: PhaseRequests) -> RequestCounts:
    """Return the counts of a record in the phases of ``side``."""
    stale: float | None = requests.stale
    if stale is not None and is_lower_bound(side, "stale-reads"):
        stale = LowerBound(stale)
    keys_read = 0 if stale is None else requests.keys_read
    outcomes = requests.outcomes
    if outcomes is None:
        return RequestCounts(0, 0, 0, None, None, stale=stale, keys_read=keys_read, is_known=False)
    return RequestCounts(
        outcomes.count,
        outcomes.failed,
        outcomes.given_up,
        outcomes.successes.slow if outcomes.successes else None,
        outcomes.successes,
        outcomes.late,
        outcomes.retried,
        stale,
        keys_read,
        is_composite=outcomes.operations > outcomes.count,
        over_time=outcomes.over_time,
        lost=outcomes.lost,
        late_conflicts=outcomes.late_conflicts,
    )


def outage_ns(outage: PhaseOutage) -> float | None:
    """Return the length of an outage as the metrics have it; None if the run cannot tell."""
    if outage.longest_ns and outage.is_open:
        return LowerBound(outage.longest_ns)
    if outage.longest_ns == 0 and outage.failed_gap_ns:
        return BelowRange.of(outage.failed_gap_ns)
    return outage.longest_ns


def anomalies_in_part(side: SideFindings, metric: str, part: Part) -> float | None:
    """Return the lost or stale data of one side of a partition; None if it cannot be told apart."""
    for position, impact in enumerate(side.partition_impacts):
        if impact.is_isolated == part.is_isolated and metric in _ANOMALIES_OF_SIDES:
            return metric_value(side, f"partition_impacts.{position}.{_ANOMALIES_OF_SIDES[metric]}")
    return None


def find_phase(phases: Sequence[RunPhase], like: RunPhase) -> RunPhase | None:
    """Return the phase that corresponds to one of another side or seed."""
    for phase in phases:
        if (phase.faults, phase.is_after) == (like.faults, like.is_after):
            return phase
    return None


def _find_group(side: SideFindings, part: Part) -> PhaseGroup | RunPhase | None:
    if part.is_isolated is not None:
        impact = _side_impact(side, part)
        return impact.during if impact else None
    return find_phase(side.phases, part.phase) if part.phase else None


def _side_impact(side: SideFindings, part: Part) -> PartitionSideImpact | None:
    impacts = side.partition_impacts
    return next((impact for impact in impacts if impact.is_isolated == part.is_isolated), None)


def side_availability(side: SideFindings, kind: Kind, part: Part) -> Availability | None:
    """Return the record of the side that has the partition's target, or of the other side."""
    if _side_impact(side, part) is None:
        return None
    [target] = (fault.nodes[0] for fault in side.faults if fault.injected_ns is not None)
    for name, stored in side.availability.items():
        is_of_side = name not in KINDS and (target in stored.partition_side) == part.is_isolated
        if is_of_side and stored.request_type == kind.removesuffix("s"):
            return stored
    return None


def _has_operations(side: SideFindings, kind: Kind) -> bool:
    stored = side.availability.get(kind)
    has_requests = stored is not None and any((stored.ok, stored.fail, stored.unknown))
    return has_requests or request_impact(side, kind) is not None
