"""Headline text for availability that an outage duration or an average would misrepresent."""

from collections.abc import Iterator, Mapping, Sequence

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import measure, spelled
from replication.plan.metrics import DURING_FAULTS, Measure, metrics_in
from replication.wording import amounts

SUCCESS_RATE_MIN = 0.9  # a lower success rate during a fault is always reported
_WHOLE_RUN = ("write-outage", "failover-write-outage", "writes-acknowledged")


def outage_metrics(template: str) -> list[Measure]:
    """Return the outage metrics that a template names."""
    return [metric for metric in metrics_in(template) if metric.is_outage]


def no_outage(side: SideFindings, outages: Sequence[Measure], template: str) -> str:
    """Return "Dynamo had no outage; 5 of its 568 writes failed or timed out."."""
    kinds = _kinds(outages)
    # Say "read" or "write" if the other kind had an outage or has its own sentence.
    ambiguous = any(
        other in _kinds(outage_metrics(template)) or measure(side, f"{other}-outage")
        for other in {"read", "write"}.difference(kinds)
    )
    subject = f"{kinds[0]} outage" if ambiguous else "outage"
    failures = [
        f"{unserved:,.0f} of its {measure(side, f'requested-{kind}s'):,.0f} {kind}s"
        for kind in kinds
        if (unserved := measure(side, f"unserved-{kind}s")) and round(unserved)
    ]
    failed = f"; {' and '.join(failures)} failed or timed out" if failures else ""
    return f"{side.title} had no {subject}{failed}."


def _kinds(outages: Sequence[Measure]) -> list[str]:
    return list(dict.fromkeys("read" if "read" in metric.name else "write" for metric in outages))


def partial_availability(template: str, sides: Mapping[str, SideFindings]) -> Iterator[str]:
    """Yield the success rate during the faults, where the template's own metrics hide it.

    An outage misses a cluster that fails only for some keys or clients, and an average over the
    whole run dilutes the fault with healthy time.
    """
    named = {metric.name for metric in metrics_in(template)}
    if "fault-writes-acknowledged" in named or named.isdisjoint(_WHOLE_RUN):
        return
    clauses = [
        clause
        for side in sides.values()
        if not side.machine.too_busy and (clause := _clause(side, "writes-acknowledged" in named))
    ]
    if clauses:
        yield f"During the fault, {'; '.join(clauses)}."


def _clause(side: SideFindings, averaged: bool) -> str | None:
    overall = measure(side, "fault-writes-acknowledged")
    if overall is None:
        return None
    groups = {
        name: rate
        for name in side.client_groups
        if (rate := measure(side, f"{DURING_FAULTS}_{spelled(name)}.writes.ok_share")) is not None
    }
    worst = min(groups, key=groups.__getitem__, default=None)
    lowest = overall if worst is None else groups[worst]
    failing_ns = (1 - lowest) * (measure(side, f"{DURING_FAULTS}.duration_ns") or 0)
    explained = not averaged and failing_ns <= 2 * (measure(side, "write-outage") or 0)
    if lowest >= SUCCESS_RATE_MIN or explained:
        return None
    detail = f" ({worst}: {amounts.share(lowest)})" if lowest < overall else ""
    return f"{side.title} acknowledged {amounts.share(overall)} of writes{detail}"
