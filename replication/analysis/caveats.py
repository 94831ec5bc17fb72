"""Results that belong in the headline whatever the scenario asks: data loss and violations."""

from collections.abc import Iterator, Mapping

from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.measures import measure
from replication.wording import amounts

SERVED_MIN = 0.9  # of the writes


def caveats(template: str, sides: Mapping[str, SideFindings]) -> Iterator[str]:
    """Yield what a reader must know although nobody asked."""
    for side in sides.values():
        harm = list(_harm(template, side))
        if harm:
            yield f"{side.title} {' and '.join(harm)}."
        broken = [
            each.title
            for each in side.findings.values()
            if each.promised and each.verdict is Verdict.VIOLATED
        ]
        if broken and not harm:
            yield f"{side.title} broke a promise: {broken[0][:1].lower()}{broken[0][1:]}."
        if not side.operations.get("ok"):
            yield f"{side.title} acknowledged nothing."


# What else a template may call them.
_LOSSES = ("lost-writes", "vanished-writes", "lost-elements", "deletes-undone")


def _harm(template: str, side: SideFindings) -> Iterator[str]:
    """Yield the losses and the stale reads of a side that the template does not speak of."""
    lost = measure(side, "lost-writes") or 0
    said = [measure(side, name) or 0 for name in _LOSSES if f"{{{name}" in template]
    if lost > max(said, default=0):
        acknowledged = measure(side, "acknowledged-writes") or 0
        yield f"lost {lost:,.0f} of {counted(acknowledged, 'acknowledged write')}"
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


def counted(value: float, noun: str) -> str:
    return f"{value:,.0f} {noun}{'' if value == 1 else 's'}"
