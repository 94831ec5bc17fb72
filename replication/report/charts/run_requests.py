"""The requests of one run over time, with a panel for each side on the same axes."""

from collections.abc import Iterator
from dataclasses import replace

from markupsafe import Markup

from replication.analysis.findings import RunFindings, SideFindings
from replication.report.charts import plot, requests
from replication.report.charts.series_timelines import seconds
from replication.report.documents.model import Chart
from replication.wording.amounts import format_exact_ms

_HEIGHT = 120
_TICKS_MS = (1, 10, 100, 1000, 10_000)


def requests_chart(run: RunFindings, interval_s: tuple[float, float] | None = None) -> Chart | None:
    """Return the requests after the warm-up, or only those in an interval of the workload."""
    sides = [side for side in run.sides.values() if side.latency_points]
    if not sides:
        return None
    scales = [requests.load_axis(side).scale for side in sides]
    start_s, end_s = min(scale.low for scale in scales), max(scale.high for scale in scales)
    if interval_s is not None:
        start_s, end_s = max(start_s, interval_s[0]), min(end_s, interval_s[1])
    if end_s <= start_s:
        return None
    x = plot.range_axis(start_s, end_s, "{:g} s".format, 7)
    html = Markup()
    for side in sides:
        y = requests.latency_axis(side)
        ticks = [(ms, format_exact_ms(ms)) for ms in _TICKS_MS if y.scale.low <= ms <= y.scale.high]
        above, _ = plot.annotations(x, _fault_numbers(side, start_s, end_s))
        marks = requests.request_marks(side, x)
        html += plot.draw_plot(
            x, replace(y, ticks=ticks), marks, title=side.title, height=_HEIGHT, above=above
        )
    is_sample = any(side.thinned for side in sides)
    caption = "The dots are a sample that favours slow and failed requests." if is_sample else ""
    return Chart("", html + requests.request_legend(sides), caption=caption)


def _fault_numbers(side: SideFindings, start_s: float, end_s: float) -> Iterator[plot.Annotation]:
    for fault in side.faults:
        if fault.injected_ns is not None:
            from_s = seconds(side, fault.injected_ns)
            until_s = seconds(side, fault.healed_ns or side.load_end_ns)
            if from_s < end_s and until_s >= start_s:
                yield plot.Annotation(from_s, until_s, str(fault.number), "fault", fault.label)
