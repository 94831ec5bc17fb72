"""Draws every request of a run as clients saw it: by time and latency, with failures on top."""

from collections.abc import Iterator

from markupsafe import Markup

from replication.analysis.findings import SideFindings
from replication.plan.metrics import SLOW_REQUEST_NS
from replication.report.charts import plot, svg
from replication.report.charts.series_timelines import fault_bands, seconds
from replication.report.charts.svg import LinearScale, LogScale
from replication.wording.amounts import MILLISECOND_NS

_SLOW_MS = SLOW_REQUEST_NS / MILLISECOND_NS
# All panels have this scale, so that they can be compared. The strip above it is for failures.
_LATENCY_MS = plot.Axis(LogScale(0.3, 1000, 4, 76))
_STRIP = plot.Axis(LinearScale(0, 100, 0, 100))
_FAILURES = (82, 100)


def load_axis(side: SideFindings) -> plot.Axis:
    """Return an axis over the time in which requests were counted, in seconds."""
    start_s, end_s = (seconds(side, at_ns) for at_ns in (side.measure_start_ns, side.load_end_ns))
    return plot.Axis(LinearScale(start_s, max(end_s, start_s + 0.001), 0, 100))


def request_marks(side: SideFindings, x: plot.Axis) -> Iterator[str]:
    """Yield the fault, the threshold of a slow request, and a mark for each request within x."""
    fast: list[plot.Point] = []
    slow: list[plot.Point] = []
    failed: list[float] = []
    for point in side.latency_points:
        if x.scale.low <= (at_s := seconds(side, point.at_ns)) <= x.scale.high:
            if point.outcome != "ok":
                failed.append(at_s)
            else:
                (slow if point.latency_ms > _SLOW_MS else fast).append((at_s, point.latency_ms))
    yield from fault_bands(side, x)
    threshold = [(x.scale.low, _SLOW_MS), (x.scale.high, _SLOW_MS)]
    yield plot.polyline(x, _LATENCY_MS, threshold, "line threshold")
    yield plot.dots(x, _LATENCY_MS, fast, f"request {side.family}")
    yield plot.dots(x, _LATENCY_MS, slow, "request slow")
    yield plot.ticks(x, _STRIP, failed, _FAILURES, "line request loss")


def legend_entries() -> list[tuple[str, str]]:
    """Return the symbols of ``request_marks`` with their meanings."""
    return [
        (plot.swatch("dots key"), "a request over time; higher means slower"),
        (plot.swatch("dots key slow"), "slow"),
        (plot.swatch("line threshold"), f"{_SLOW_MS:g} ms"),
        (svg.path(["M11 0v12"], "line loss"), "failed"),
        (plot.swatch("fault"), "the fault"),
    ]


def request_legend() -> Markup:
    return plot.draw_legend(legend_entries())
