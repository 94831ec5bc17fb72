"""Headline sentences on data loss and violated guarantees, which are always reported."""

from collections.abc import Iterator, Mapping

from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.headline.losses import (
    unreported_anomalies,
    unreported_lost_writes,
)
from replication.analysis.metrics.lookup import metric_value
from replication.wording.phrases import pluralize


def headline_caveats(template: str, sides: Mapping[str, SideFindings]) -> Iterator[str]:
    """Yield sentences on data loss and violations, even if the template omits them."""
    for side in sides.values():
        harm = list(_unreported_loss_and_staleness(template, side))
        if phrases := [*harm, *unreported_anomalies(template, side)]:
            yield f"{side.title} {' and '.join(phrases)}."
        violated = [
            finding.title
            for finding in side.findings.values()
            if finding.promised and finding.verdict is Verdict.VIOLATED
        ]
        if violated and not harm:
            yield f"{side.title} violated a guarantee: {violated[0][:1].lower()}{violated[0][1:]}."
        if not side.operations.get("ok"):
            yield f"{side.title} acknowledged no operations."


def _unreported_loss_and_staleness(template: str, side: SideFindings) -> Iterator[str]:
    """Yield phrases for a system's lost writes and stale reads, unless ``template`` has them."""
    yield from unreported_lost_writes(template, side)
    stale = metric_value(side, "stale-reads") or 0
    if stale and "{stale-reads" not in template:
        yield f"returned {pluralize(stale, 'stale read')}"
