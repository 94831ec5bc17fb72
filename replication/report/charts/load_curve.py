"""Latency against the rate, for the steps or slices of a run and for a sweep over the rate."""

from collections.abc import Sequence
from dataclasses import dataclass

from markupsafe import Markup

from replication.analysis.metrics.lookup import describe_refused
from replication.plan.quantity import LowerBound
from replication.report.charts import plot
from replication.report.charts.metric_charts import line_styles
from replication.report.charts.svg import LogScale
from replication.wording.amounts import format_exact_ms, format_rate

_MARGIN = 1.25  # of the rate axis, on either side
_TICKS_MAX = 8
_LABEL_ROWS = 4


@dataclass(frozen=True, slots=True)
class LoadPoint:
    """The latencies at one rate. A ``LowerBound`` is a percentile among failed requests."""

    rate_per_s: float
    median_ms: float
    tail_ms: float


@dataclass(frozen=True, slots=True)
class LoadCurve:
    """The latencies of one system."""

    name: str
    family: str
    points: Sequence[LoadPoint]  # in ascending order of the load
    capacity: tuple[float, str] | None = None  # its rate and its label


def draw_load_curves(
    curves: Sequence[LoadCurve],
    tail_name: str,
    bound_ms: float | None = None,
    rate_name: str = "offered requests",
) -> Markup:
    """Return a panel for the tail latency, with an objective's bound, and one for the median."""
    points = [point for curve in curves for point in curve.points]
    x = _rate_axis([point.rate_per_s for point in points])
    latencies_ms = [ms for point in points for ms in (point.median_ms, point.tail_ms) if ms > 0]
    y = plot.log_axis([*latencies_ms, *([bound_ms] if bound_ms else [])] or [1], format_exact_ms)
    styles = line_styles([curve.family for curve in curves])
    legend = [(plot.swatch(css), curve.name) for css, curve in zip(styles, curves, strict=True)]
    tails, medians = [], []
    if bound_ms:
        ends = [(x.scale.low, bound_ms), (x.scale.high, bound_ms)]
        tails.append(plot.polyline(x, y, ends, "line objective"))
        legend.append((plot.swatch("line objective"), f"objective: {format_exact_ms(bound_ms)}"))
    for css, curve in zip(styles, curves, strict=True):
        tail = [(point.rate_per_s, point.tail_ms) for point in curve.points]
        median = [(point.rate_per_s, point.median_ms) for point in curve.points]
        tails += _line(x, y, tail, css, curve.family)
        medians += _line(x, y, median, css, curve.family)
    if bound_ms:
        tails += _capacity_labels(x, y, curves, bound_ms)
    if any(isinstance(point.tail_ms, LowerBound) for point in points):
        legend.append((plot.swatch("dots fail"), "requests failed: slower than shown"))
    x_title = f"{rate_name} per second (logarithmic)"
    return (
        plot.draw_legend(legend)
        + plot.draw_plot(x, y, tails, title=f"{tail_name} latency (logarithmic)", x_title=x_title)
        + plot.draw_plot(x, y, medians, title="Median latency", x_title=x_title, height=140)
    )


def _line(
    x: plot.Axis, y: plot.Axis, points: Sequence[plot.Point], css: str, family: str
) -> list[str]:
    shown = [(rate, max(ms, y.scale.low)) for rate, ms in points]
    marks = [plot.polyline(x, y, shown, css)]
    for (rate, ms), point in zip(points, shown, strict=True):
        if isinstance(ms, LowerBound):
            marks.append(plot.dots(x, y, [point], "fail"))
        else:
            marks.append(plot.dot(x, y, point, family, f"{format_rate(rate)}: {ms:.3g} ms"))
        if refused := describe_refused(ms):
            marks.append(plot.label(x, y, point, refused.strip(), family, below=True))
    return marks


def _capacity_labels(
    x: plot.Axis, y: plot.Axis, curves: Sequence[LoadCurve], bound_ms: float
) -> list[str]:
    """Return a mark where each curve reaches its capacity. Neighbours get different rows."""
    capacities = sorted((*curve.capacity, curve.family) for curve in curves if curve.capacity)
    marks = []
    for position, (rate, text, family) in enumerate(capacities):
        marks.append(plot.ticks(x, y, [rate], (y.scale.low, bound_ms), f"line drop {family}"))
        row = position % _LABEL_ROWS
        marks.append(plot.label(x, y, (rate, y.scale.low), text, f"{family} before", row=row))
    return marks


def _rate_axis(rates: Sequence[float]) -> plot.Axis:
    """Return a logarithmic axis that is labelled at 1, 2 and 5 times the powers of ten."""
    scale = LogScale(min(rates) / _MARGIN, max(rates) * _MARGIN, 0, 100)
    ticks: list[float] = []
    for digits in (1, 2, 5), (1,):
        values = (digit * 10.0**power for power in range(-3, 9) for digit in digits)
        ticks = [value for value in values if scale.low <= value <= scale.high]
        if len(ticks) <= _TICKS_MAX:
            break
    if len(ticks) < 2:
        ticks = sorted({min(rates), max(rates)})
    return plot.Axis(scale, [(value, f"{value:,g}") for value in ticks])
