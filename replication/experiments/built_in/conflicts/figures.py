"""Counts what became of the writes of one run."""

from collections.abc import Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.impacts import ConflictOutcome
from replication.analysis.request_counts import WITH_WARM_UP, counts_in_part
from replication.analysis.withheld import withheld_reason
from replication.experiments.built_in.shared import figures
from replication.experiments.built_in.shared.limits import counts_requests, is_outage
from replication.experiments.built_in.shared.records import Case, Job, Limit, Load, Run, Writes
from replication.history import History
from replication.plan.quantity import LowerBound
from replication.report.labels.write_outcomes import LOSSES, WriteOutcome

# These count from the final values, so they also cover the updates that the store applies.
MISSING_METRICS = ("lost-elements", "lost-increments")


def observe(
    case: Case, all_limits: Sequence[Limit], findings: RunFindings, history: History, job: Job
) -> Run:
    """Return the figures of a run. In a stress test, only the limits on data and outages apply."""
    assert case.writing is not None, "the case is one of the conflict report"
    if case.writing.load is not Load.OWN:
        all_limits = [limit for limit in all_limits if applies_to_stress(limit)]
    run = figures.observe(case, all_limits, findings, history, job)
    [side] = findings.sides.values()
    run.writes = count_writes(side)
    return run


def applies_to_stress(limit: Limit) -> bool:
    return not counts_requests(limit) or is_outage(limit)


def count_writes(side: SideFindings) -> Writes:
    writes = counts_in_part(side, "writes", WITH_WARM_UP)
    assert writes is not None, "every run has this part"
    conflicts = side.conflicts
    replaced = side.conflict_outcomes.get(ConflictOutcome.OVERWRITTEN)
    losses = _count_losses(side, writes.lost)
    counts: dict[WriteOutcome, float | None] = {
        **losses,
        WriteOutcome.FAILED: writes.unserved,
        WriteOutcome.GIVEN_UP: writes.given_up - writes.late_conflicts,
        WriteOutcome.RETRIED: writes.retried,
        WriteOutcome.SIBLING: (conflicts.concurrent_siblings or 0)
        + (conflicts.blind_siblings or 0),
        WriteOutcome.REPLACED_PUT: replaced.total if replaced else 0,
    }
    outcomes: dict[str, int | None] = {}
    for outcome, count in counts.items():
        is_withheld = outcome.metric and withheld_reason(side, outcome.metric)
        outcomes[outcome.name] = None if is_withheld or count is None else round(count)
    is_exact = not any(isinstance(count, LowerBound) for count in losses.values())
    median_ms = writes.latency.median_ms if writes.latency else None
    return Writes(
        writes.count, conflicts.raced_count, outcomes, is_exact, median_ms, conflicts.example
    )


def _count_losses(side: SideFindings, lost_requests: int | None) -> dict[WriteOutcome, float]:
    losses: dict[WriteOutcome, float] = {}
    for outcome in LOSSES:
        count = metric_value(side, outcome.metric)
        losses[outcome] = 0 if count is None else count
    # The metrics count each key of a transaction, whereas the page counts it once.
    if lost_requests and lost_requests < sum(losses.values()):
        for outcome in sorted(LOSSES, key=lambda each: each is not WriteOutcome.LOST_WRITE):
            losses[outcome] = min(losses[outcome], lost_requests)
            lost_requests -= round(losses[outcome])
    totals = [count for name in MISSING_METRICS if (count := metric_value(side, name)) is not None]
    if totals:
        # The total is exact, so a lower bound of one cause hides no loss.
        losses = {outcome: float(count) for outcome, count in losses.items()}
        losses[WriteOutcome.UNEXPLAINED_LOSS] += max(max(totals) - sum(losses.values()), 0)
    return losses
