"""Results that belong in the headline whatever the scenario asks: data loss and violations."""

from collections.abc import Iterator, Mapping

from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.loss_headline import counted, unreported_anomalies, unreported_lost_writes
from replication.analysis.measures import measure
from replication.wording import amounts

SERVED_MIN = 0.9  # of the writes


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
    if "{write-outage" in template and not side.machine.too_busy:
        yield from _partly_out(side)
    stale = measure(side, "stale-reads") or 0
    if stale and "{stale-reads" not in template:
        yield f"returned {counted(stale, 'stale read')}"


def _partly_out(side: SideFindings) -> Iterator[str]:
    """Tell of much more refused work than the longest outage explains: some keys had no quorum."""
    served = measure(side, "writes-acknowledged") or 0
    load_ns = side.load_end_ns - side.measure_start_ns
    if served < SERVED_MIN and (1 - served) * load_ns > 2 * (measure(side, "write-outage") or 0):
        yield f"acknowledged only {amounts.share(served)} of all writes"
