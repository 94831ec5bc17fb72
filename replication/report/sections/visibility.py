"""Reports measured read freshness next to its probabilistically bounded staleness prediction."""

from collections.abc import Iterable
from math import sqrt

from replication.analysis.findings import SideFindings
from replication.analysis.records.data import PbsReport, VisibilityBin
from replication.report.charts import plot
from replication.report.documents.model import Block, Chart, Paragraph, Table
from replication.wording.amounts import format_count, format_number, format_percentage
from replication.wording.phrases import pluralize

Z95 = 1.96


def staleness_blocks(side: SideFindings) -> Iterable[Block]:
    """Yield the measured and the predicted staleness of a quorum system."""
    if (pbs := side.pbs) is not None:
        if len(pbs.bins) > 2 and pbs.r + pbs.w <= pbs.n:
            yield _freshness_chart(pbs)
        yield from map(Paragraph, _staleness_sentences(pbs))
        yield from _staleness_tables(pbs)


def _staleness_sentences(pbs: PbsReport) -> Iterable[str]:
    n, r, w = pbs.n, pbs.r, pbs.w
    reads = sum(bucket.reads for bucket in pbs.bins)
    if r + w > n:
        yield (
            f"R={r} and W={w} of N={n} replicas overlap: the model predicts no stale reads "
            f"without faults. Of {pluralize(reads, 'read')} outside of faults, "
            f"{format_count(sum(b.reads - b.fresh for b in pbs.bins))} missed the "
            "newest write."
        )
    else:
        yield (
            f"R={r} and W={w} of N={n} replicas need not overlap: a read may miss the newest write "
            f"with probability {format_percentage(1 - pbs.within_predicted[0])} "
            "immediately after it. The probability falls as the write propagates."
        )
    if r + w <= n and pbs.rmse is not None and pbs.rmse_by_chance is not None:
        yield (
            f"Over {pluralize(reads, 'read')} outside of faults, prediction and "
            f"measurement differ by {_percentage_points(pbs.rmse)} (root mean square over the "
            "rows with at least 30 reads); sampling noise alone would account for "
            f"{_percentage_points(pbs.rmse_by_chance)}."
        )
    if pbs.drawn_from:
        delays = sum(pbs.drawn_from.values())
        yield (
            f"The prediction samples {pluralize(delays, 'one-way delay')} of the run's own "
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
            content="numbers",
        )  # fmt: skip
    if pbs.within_measured:
        yield Table(
            title="Reads within the last k versions",
            columns=["k", "measured", "predicted lower bound"],
            rows=[
                [str(k), format_percentage(measured), format_percentage(predicted)]
                for k, (measured, predicted) in enumerate(
                    zip(pbs.within_measured, pbs.within_predicted, strict=True), 1
                )
                if k in (1, 2, 3, 5, 10)
            ],
            note="The bound assumes that a write reaches only W replicas; here every write is "
            "sent to all replicas.",
            content="numbers",
        )


def _bin_row(bucket: VisibilityBin) -> list[str]:
    low, high = confidence_interval(bucket)
    return [
        f"{format_number(bucket.from_ms)} to {format_number(bucket.to_ms)} ms",
        format_count(bucket.reads),
        format_percentage(bucket.fresh_fraction),
        f"{format_percentage(low)} to {format_percentage(high)}",
        format_percentage(bucket.predicted),
    ]


def confidence_interval(bucket: VisibilityBin) -> tuple[float, float]:
    """Return the 95 % confidence interval of a bin's fraction of fresh reads (Wilson 1927)."""
    n, share = bucket.reads, bucket.fresh_fraction
    middle = share + Z95**2 / (2 * n)
    spread = Z95 * sqrt(share * (1 - share) / n + Z95**2 / (4 * n * n))
    scale = 1 + Z95**2 / n
    return max((middle - spread) / scale, 0.0), min((middle + spread) / scale, 1.0)


def _freshness_chart(pbs: PbsReport) -> Chart:
    # The last bin extends to the end of the run, beyond the axis, so it is not drawn.
    bins = {(bucket.from_ms + bucket.to_ms) / 2: bucket for bucket in pbs.bins[:-1]}
    predicted = [(at, b.predicted) for at, b in bins.items() if b.predicted is not None]
    lows = [confidence_interval(b)[0] for b in bins.values()] + [share for _, share in predicted]
    y = plot.range_axis(max(min(lows) - 0.05, 0), 1, format_percentage)
    x = plot.range_axis(0, pbs.bins[-2].to_ms, "{:g} ms".format, 6)
    marks = [plot.polyline(x, y, predicted, "line leader dash1")]
    for at, bucket in bins.items():
        interval = [(at, share) for share in confidence_interval(bucket)]
        tooltip = "{}: {} reads, {} fresh ({}), predicted {}".format(*_bin_row(bucket))
        marks.append(plot.polyline(x, y, interval, "line leaderless"))
        marks.append(plot.dot(x, y, (at, bucket.fresh_fraction), "leaderless", tooltip))
    meanings = {
        "line leaderless": "measured, with 95 % confidence",
        "line leader dash1": "predicted",
    }
    legend = plot.draw_legend((plot.swatch(css), text) for css, text in meanings.items())
    x_title = "time from the acknowledgement of the newest write to the start of the read"
    return Chart("Percentage of fresh reads", legend + plot.draw_plot(x, y, marks, x_title=x_title))
