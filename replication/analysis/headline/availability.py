"""Headline sentences for systems that had no outage or were only partly available.

In these cases an outage duration or a whole-run average alone would mislead the reader.
"""

from collections.abc import Iterator, Sequence, Set

from replication.analysis.findings import SideFindings
from replication.analysis.headline.harms import (
    FAILED_SHARE_MAX,
    failed_or_slow_clause,
    has_many_failures,
)
from replication.analysis.metrics.lookup import metric_value, path_segment
from replication.plan.metrics import DURING_FAULTS, Metric
from replication.wording import amounts

SUCCESS_RATE_MIN = 0.9  # a lower success rate during a fault is always reported
_WHOLE_RUN = ("write-outage", "failover-write-outage", "writes-acknowledged")


def describe_no_outage(
    side: SideFindings, outages: Sequence[Metric], reported: Sequence[Metric]
) -> str:
    """Return a sentence saying that a system had no outage, and if the fault hit many requests.

    ``outages`` are the metrics that are 0, and ``reported`` all metrics of the headline.
    """
    kinds = _operation_kinds(outages)
    # Say "read" or "write" if the other kind had an outage or has its own sentence.
    reported_kinds = _operation_kinds([metric for metric in reported if metric.is_outage])
    ambiguous = any(
        other in reported_kinds or metric_value(side, f"{other}-outage")
        for other in {"read", "write"}.difference(kinds)
    )
    subject = f"{kinds[0]} outage" if ambiguous else "outage"
    is_affected = (metric_value(side, "fault-failed-or-slow") or 0) > FAILED_SHARE_MAX
    # Many failures get a sentence of their own.
    if is_affected and not has_many_failures(side) and (affected := failed_or_slow_clause(side)):
        return f"{side.title} had no {subject}, but {affected}."
    return f"{side.title} had no {subject}."


def _operation_kinds(outages: Sequence[Metric]) -> list[str]:
    return list(dict.fromkeys(metric.operation for metric in outages))


def describe_partial_availability(
    named: Set[str], sides: Sequence[SideFindings], *, always: bool
) -> Iterator[str]:
    """Yield a sentence on low write success rates during faults, if ``named`` metrics hide them.

    An outage metric misses a cluster that fails only for some keys or clients. An average over the
    whole run dilutes the fault with the time in which the cluster was healthy. With ``always``,
    the sentence does not depend on such a metric.
    """
    if "fault-writes-acknowledged" in named or (named.isdisjoint(_WHOLE_RUN) and not always):
        return
    clauses = [
        clause
        for side in sides
        if not side.has_unreliable_timing
        and (clause := _success_rate_clause(side, "writes-acknowledged" in named))
    ]
    if clauses:
        yield f"During the fault, {'; '.join(clauses)}."


def _success_rate_clause(side: SideFindings, averaged: bool) -> str | None:
    overall = metric_value(side, "fault-writes-acknowledged")
    if overall is None:
        return None
    groups = {
        name: rate
        for name in side.client_groups
        if (rate := metric_value(side, f"{DURING_FAULTS}_{path_segment(name)}.writes.ok_share"))
        is not None
    }
    worst = min(groups, key=groups.__getitem__, default=None)
    lowest = overall if worst is None else groups[worst]
    failing_ns = (1 - lowest) * (metric_value(side, f"{DURING_FAULTS}.duration_ns") or 0)
    explained = not averaged and failing_ns <= 2 * (metric_value(side, "write-outage") or 0)
    if lowest >= SUCCESS_RATE_MIN or explained:
        return None
    detail = f" ({worst}: {amounts.format_percentage(lowest)})" if lowest < overall else ""
    return f"{side.title} acknowledged {amounts.format_percentage(overall)} of writes{detail}"
