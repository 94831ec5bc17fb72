"""Results that belong in the headline whatever the scenario asks: data loss and violations."""

from collections.abc import Iterator, Mapping

from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.loss_headline import counted, unreported_anomalies, unreported_lost_writes
from replication.analysis.measures import measure


def caveats(template: str, sides: Mapping[str, SideFindings]) -> Iterator[str]:
    """Yield what a reader must know although nobody asked."""
    for side in sides.values():
        harm = list(_harm(template, side))
        if phrases := [*harm, *unreported_anomalies(template, side)]:
            yield f"{side.title} {' and '.join(phrases)}."
        broken = [
            each.title
            for each in side.findings.values()
            if each.promised and each.verdict is Verdict.VIOLATED
        ]
        if broken and not harm:
            yield f"{side.title} broke a promise: {broken[0][:1].lower()}{broken[0][1:]}."
        if not side.operations.get("ok"):
            yield f"{side.title} acknowledged nothing."


def _harm(template: str, side: SideFindings) -> Iterator[str]:
    """Yield the losses and the stale reads of a side that the template does not speak of."""
    yield from unreported_lost_writes(template, side)
    stale = measure(side, "stale-reads") or 0
    if stale and "{stale-reads" not in template:
        yield f"returned {counted(stale, 'stale read')}"
