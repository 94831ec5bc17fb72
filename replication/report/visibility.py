"""Probabilistically bounded staleness (PBS): measured and predicted freshness after a write."""

from collections.abc import Iterable
from math import sqrt

from replication.analysis.findings import RunFindings
from replication.analysis.records.data import Pbs, VisibilityBin
from replication.report import formats, svg
from replication.report.model import Chapter, Summary, Table

WIDTH = 1040
LEFT = 78
RIGHT = 24
HEIGHT = 190
TOP = 34
AXIS_HEIGHT = 44
Z95 = 1.96


def chapters(run: RunFindings) -> list[Chapter]:
    """Return the PBS report of every side that has a PBS analysis."""
    return [
        Chapter(name, list(_sentences(side.pbs)), list(_tables(side.pbs)))
        for name, side in run.sides.items()
        if side.pbs is not None
    ]


def _sentences(found: Pbs) -> Iterable[str]:
    n, r, w = found.n, found.r, found.w
    reads = sum(bucket.reads for bucket in found.bins)
    if r + w > n:
        yield (
            f"R={r} and W={w} of N={n} replicas overlap: the model predicts no stale reads "
            f"without faults. Of {formats.plural(reads, 'read')} outside of faults, "
            f"{formats.count(sum(b.reads - b.fresh for b in found.bins))} missed the "
            "newest write."
        )
    else:
        yield (
            f"R={r} and W={w} of N={n} replicas need not overlap: a read may miss the newest write "
            f"with probability {formats.share(1 - found.within_predicted[0])} immediately after "
            "it. The probability falls as the write propagates."
        )
    if r + w <= n and found.rmse is not None and found.rmse_by_chance is not None:
        yield (
            f"Over {formats.plural(reads, 'read')} outside of faults, prediction and "
            f"measurement differ by {_points(found.rmse)} (root mean square over the rows with at "
            "least 30 reads); sampling noise alone would account for "
            f"{_points(found.rmse_by_chance)}."
        )
    if found.drawn_from:
        delays = sum(found.drawn_from.values())
        yield (
            f"The prediction samples {formats.plural(delays, 'one-way delay')} of the run's own "
            "messages. The model ignores faults, read repair, hinted handoff and anti-entropy; "
            "with repair enabled, reads are fresher than predicted."
        )
    if found.note:
        yield f"No prediction: {found.note}."


def _points(share: float) -> str:
    return f"{share * 100:.2f} percentage points"


def _tables(found: Pbs) -> Iterable[Table]:
    if found.bins:
        yield Table(
            title="Fresh reads by the time since the write was acknowledged",
            columns=["since the write", "reads", "fresh, measured", "95 % confidence interval",
                     "fresh, predicted"],
            rows=[_bin_row(bucket) for bucket in found.bins],
        )  # fmt: skip
    if found.within_measured:
        yield Table(
            title="Reads within the last k versions",
            columns=["k", "measured", "predicted lower bound"],
            rows=[
                [str(k), formats.share(measured), formats.share(predicted)]
                for k, (measured, predicted) in enumerate(
                    zip(found.within_measured, found.within_predicted, strict=True), 1
                )
                if k in (1, 2, 3, 5, 10)
            ],
            note="The bound assumes that a write reaches only W replicas; here every write is "
            "sent to all replicas.",
        )


def _bin_row(each: VisibilityBin) -> list[str]:
    low, high = interval(each)
    return [
        f"{formats.number(each.from_ms)} to {formats.number(each.to_ms)} ms",
        formats.count(each.reads),
        formats.share(each.share),
        f"{formats.share(low)} to {formats.share(high)}",
        formats.share(each.predicted),
    ]


def interval(each: VisibilityBin) -> tuple[float, float]:
    """Return the 95 % confidence interval of a bin's fraction of fresh reads (Wilson 1927)."""
    n, share = each.reads, each.share
    middle = share + Z95**2 / (2 * n)
    spread = Z95 * sqrt(share * (1 - share) / n + Z95**2 / (4 * n * n))
    scale = 1 + Z95**2 / n
    return max((middle - spread) / scale, 0.0), min((middle + spread) / scale, 1.0)


def drawing(summary: Summary) -> str:
    """Return the curve of each side whose quorums need not overlap, nothing if there is none."""
    shown = [
        (str(head), pbs)
        for head in summary.heads
        if (pbs := head.found.pbs) is not None and len(pbs.bins) > 2 and pbs.r + pbs.w <= pbs.n
    ]
    if not shown:
        return ""
    pitch = TOP + HEIGHT + AXIS_HEIGHT
    curves = [_curve(*entry, number * pitch) for number, entry in enumerate(shown)]
    parts = [svg.group(list(curve), "side") for curve in curves]
    label = "Percentage of fresh reads by the time since the write; the table has the numbers"
    return svg.drawing(parts, WIDTH, len(shown) * pitch, label)


def _curve(title: str, pbs: Pbs, top: float) -> Iterable[str]:
    # The last bin extends to the end of the run, beyond the axis, so it is not drawn.
    bins = pbs.bins[:-1]
    predicted = [(bucket, bucket.predicted) for bucket in bins if bucket.predicted is not None]
    lows = [interval(bucket)[0] for bucket in bins] + [share for _, share in predicted]
    y = svg.Linear(max(min(lows) - 0.05, 0.0), 1.0, top + TOP + HEIGHT, top + TOP)
    x = svg.Linear(0.0, bins[-1].to_ms, LEFT, WIDTH - RIGHT)
    yield svg.text(f"{title}: percentage of fresh reads", LEFT, top + 16, "side-title")
    yield from svg.levels(y, y.ticks(4), LEFT, WIDTH - RIGHT, formats.share)
    for tick in x.ticks(8):
        yield svg.line(x.at(tick), y.end, x.at(tick), y.start + 4, "grid")
        label = formats.setting_ms(tick) if tick else "0"
        yield svg.text(label, x.at(tick), y.start + 17, "tick middle")
    text = "time from the acknowledgement of the newest write to the start of the read"
    yield svg.text(text, WIDTH - RIGHT, y.start + 34, "panel-title end")
    if predicted:
        points = [f"{svg.number(_middle(x, bucket))} {svg.number(y.at(share))}"
                  for bucket, share in predicted]  # fmt: skip
        yield svg.path(["M", "L".join(points)], "predicted")
        last = bins[-1].predicted or 0
        yield svg.text("predicted", x.end - 6, y.at(last) + 18, "predicted-text end")
    for bucket in bins:
        (low, high), at = interval(bucket), _middle(x, bucket)
        text = (
            f"{formats.number(bucket.from_ms)} to {formats.number(bucket.to_ms)} ms: "
            f"{formats.share(bucket.share)} of {formats.plural(bucket.reads, 'read')} fresh"
        )
        if bucket.predicted is not None:
            text += f", predicted {formats.share(bucket.predicted)}"
        bar = svg.line(at, y.at(low), at, y.at(high), "measured-bar")
        dot = svg.circle(at, y.at(bucket.share), 4, "measured")
        yield svg.group([svg.tooltip(text), bar, dot])


def _middle(x: svg.Linear, each: VisibilityBin) -> float:
    return x.at((each.from_ms + each.to_ms) / 2)
