"""Reports measured read freshness next to its probabilistically bounded staleness prediction."""

from collections.abc import Iterable
from math import sqrt

from replication.analysis.findings import RunFindings
from replication.analysis.records.data import PbsReport, VisibilityBin
from replication.report import formats, svg
from replication.report.model import Chapter, Summary, Table

WIDTH = 1040
LEFT = 78
RIGHT = 24
HEIGHT = 190
TOP = 34
AXIS_HEIGHT = 44
Z95 = 1.96


def pbs_chapters(run: RunFindings) -> list[Chapter]:
    """Return a report chapter on measured and predicted staleness for each quorum system."""
    return [
        Chapter(name, list(_staleness_sentences(side.pbs)), list(_staleness_tables(side.pbs)))
        for name, side in run.sides.items()
        if side.pbs is not None
    ]


def _staleness_sentences(pbs: PbsReport) -> Iterable[str]:
    n, r, w = pbs.n, pbs.r, pbs.w
    reads = sum(bucket.reads for bucket in pbs.bins)
    if r + w > n:
        yield (
            f"R={r} and W={w} of N={n} replicas overlap: the model predicts no stale reads "
            f"without faults. Of {formats.pluralize(reads, 'read')} outside of faults, "
            f"{formats.format_count(sum(b.reads - b.fresh for b in pbs.bins))} missed the "
            "newest write."
        )
    else:
        yield (
            f"R={r} and W={w} of N={n} replicas need not overlap: a read may miss the newest write "
            f"with probability {formats.format_percentage(1 - pbs.within_predicted[0])} "
            "immediately after "
            "it. The probability falls as the write propagates."
        )
    if r + w <= n and pbs.rmse is not None and pbs.rmse_by_chance is not None:
        yield (
            f"Over {formats.pluralize(reads, 'read')} outside of faults, prediction and "
            f"measurement differ by {_percentage_points(pbs.rmse)} (root mean square over the "
            "rows with at "
            "least 30 reads); sampling noise alone would account for "
            f"{_percentage_points(pbs.rmse_by_chance)}."
        )
    if pbs.drawn_from:
        delays = sum(pbs.drawn_from.values())
        yield (
            f"The prediction samples {formats.pluralize(delays, 'one-way delay')} of the run's own "
            "messages. The model ignores faults, read repair, hinted handoff and anti-entropy; "
            "with repair enabled, reads are fresher than predicted."
        )
    if pbs.note:
        yield f"No prediction: {pbs.note}."


def _percentage_points(share: float) -> str:
    return f"{share * 100:.2f} percentage points"


def _staleness_tables(pbs: PbsReport) -> Iterable[Table]:
    if pbs.bins:
        yield Table(
            title="Fresh reads by the time since the write was acknowledged",
            columns=["since the write", "reads", "fresh, measured", "95 % confidence interval",
                     "fresh, predicted"],
            rows=[_bin_row(bucket) for bucket in pbs.bins],
        )  # fmt: skip
    if pbs.within_measured:
        yield Table(
            title="Reads within the last k versions",
            columns=["k", "measured", "predicted lower bound"],
            rows=[
                [str(k), formats.format_percentage(measured), formats.format_percentage(predicted)]
                for k, (measured, predicted) in enumerate(
                    zip(pbs.within_measured, pbs.within_predicted, strict=True), 1
                )
                if k in (1, 2, 3, 5, 10)
            ],
            note="The bound assumes that a write reaches only W replicas; here every write is "
            "sent to all replicas.",
        )


def _bin_row(bucket: VisibilityBin) -> list[str]:
    low, high = confidence_interval(bucket)
    return [
        f"{formats.format_number(bucket.from_ms)} to {formats.format_number(bucket.to_ms)} ms",
        formats.format_count(bucket.reads),
        formats.format_percentage(bucket.fresh_fraction),
        f"{formats.format_percentage(low)} to {formats.format_percentage(high)}",
        formats.format_percentage(bucket.predicted),
    ]


def confidence_interval(bucket: VisibilityBin) -> tuple[float, float]:
    """Return the 95 % confidence interval of a bin's fraction of fresh reads (Wilson 1927)."""
    n, share = bucket.reads, bucket.fresh_fraction
    middle = share + Z95**2 / (2 * n)
    spread = Z95 * sqrt(share * (1 - share) / n + Z95**2 / (4 * n * n))
    scale = 1 + Z95**2 / n
    return max((middle - spread) / scale, 0.0), min((middle + spread) / scale, 1.0)


def draw_freshness_curves(summary: Summary) -> str:
    """Return an SVG chart of the fraction of fresh reads over the time since the write.

    Only systems with R + W <= N are drawn. Return "" if there is no such system with enough data.
    """
    shown = [
        (str(head), pbs)
        for head in summary.heads
        if (pbs := head.findings.pbs) is not None and len(pbs.bins) > 2 and pbs.r + pbs.w <= pbs.n
    ]
    if not shown:
        return ""
    pitch = TOP + HEIGHT + AXIS_HEIGHT
    curves = [_draw_freshness_curve(*entry, number * pitch) for number, entry in enumerate(shown)]
    parts = [svg.group(list(curve), "side") for curve in curves]
    label = "Percentage of fresh reads by the time since the write; the table has the numbers"
    return svg.drawing(parts, WIDTH, len(shown) * pitch, label)


def _draw_freshness_curve(title: str, pbs: PbsReport, top: float) -> Iterable[str]:
    # The last bin extends to the end of the run, beyond the axis, so it is not drawn.
    bins = pbs.bins[:-1]
    predicted = [(bucket, bucket.predicted) for bucket in bins if bucket.predicted is not None]
    lows = [confidence_interval(bucket)[0] for bucket in bins] + [share for _, share in predicted]
    y = svg.LinearScale(max(min(lows) - 0.05, 0.0), 1.0, top + TOP + HEIGHT, top + TOP)
    x = svg.LinearScale(0.0, bins[-1].to_ms, LEFT, WIDTH - RIGHT)
    yield svg.text(f"{title}: percentage of fresh reads", LEFT, top + 16, "side-title")
    yield from svg.horizontal_grid(y, y.ticks(4), LEFT, WIDTH - RIGHT, formats.format_percentage)
    for tick in x.ticks(8):
        yield svg.line(x.at(tick), y.end, x.at(tick), y.start + 4, "grid")
        label = formats.format_exact_ms(tick) if tick else "0"
        yield svg.text(label, x.at(tick), y.start + 17, "tick middle")
    text = "time from the acknowledgement of the newest write to the start of the read"
    yield svg.text(text, WIDTH - RIGHT, y.start + 34, "panel-title end")
    if predicted:
        points = [
            f"{svg.format_coordinate(_bin_centre(x, bucket))} {svg.format_coordinate(y.at(share))}"
            for bucket, share in predicted
        ]
        yield svg.path(["M", "L".join(points)], "predicted")
        last = bins[-1].predicted or 0
        yield svg.text("predicted", x.end - 6, y.at(last) + 18, "predicted-text end")
    for bucket in bins:
        (low, high), at = confidence_interval(bucket), _bin_centre(x, bucket)
        text = (
            f"{formats.format_number(bucket.from_ms)} to {formats.format_number(bucket.to_ms)} ms: "
            f"{formats.format_percentage(bucket.fresh_fraction)} of "
            f"{formats.pluralize(bucket.reads, 'read')} fresh"
        )
        if bucket.predicted is not None:
            text += f", predicted {formats.format_percentage(bucket.predicted)}"
        bar = svg.line(at, y.at(low), at, y.at(high), "measured-bar")
        dot = svg.circle(at, y.at(bucket.fresh_fraction), 4, "measured")
        yield svg.group([svg.tooltip(text), bar, dot])


def _bin_centre(x: svg.LinearScale, bucket: VisibilityBin) -> float:
    return x.at((bucket.from_ms + bucket.to_ms) / 2)
