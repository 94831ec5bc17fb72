"""The copies that are missing over time, while a restarted or replaced node catches up."""

from collections.abc import Iterator, Sequence

from replication.analysis.records.service import CatchUpReport
from replication.report.charts import plot
from replication.report.charts.metric_charts import line_styles
from replication.report.documents.model import Chart
from replication.report.documents.series import Series, comparable
from replication.report.documents.tables import source_note
from replication.wording.amounts import SECOND_NS
from replication.wording.phrases import upper_first

_HEIGHT = 90


def missing_copies_chart(all_series: Sequence[Series]) -> Chart | None:
    """Return a panel for each label, with a line for the median run of each series that has it."""
    shown = comparable(all_series)
    panels: dict[str, list[tuple[Series, CatchUpReport]]] = {}
    for series in shown:
        if series.runs and (report := series.typical_run("catch-up-time").side.catch_up):
            panels.setdefault(series.label, []).append((series, report))
    if not panels:
        return None
    longest_ns = max(report.duration_ns for lines in panels.values() for _, report in lines)
    x = plot.linear_axis(longest_ns / SECOND_NS, "{:g} s".format, 7)
    systems = {series.system: series.family for lines in panels.values() for series, _ in lines}
    styles = dict(zip(systems, line_styles([*systems.values()]), strict=True))
    html = plot.draw_legend((plot.swatch(css), system) for system, css in styles.items())
    for label, lines in panels.items():
        y = plot.count_axis(max(report.missing_copies[0][1] for _, report in lines))
        marks = [plot.polyline(x, y, _steps(report), styles[s.system]) for s, report in lines]
        html += plot.draw_plot(x, y, marks, title=upper_first(label), height=_HEIGHT)
    caption = (
        "The time counts from the node's start. Each line is the run with the median time. "
        + source_note(series for lines in panels.values() for series, _ in lines)
    )
    return Chart("Missing or stale copies over time", html, caption=caption)


def _steps(report: CatchUpReport) -> Iterator[plot.Point]:
    """Yield the corners of a line that keeps each count until the next one."""
    ends_ns = [*(time_ns for time_ns, _ in report.missing_copies[1:]), report.end_ns]
    for (start_ns, count), end_ns in zip(report.missing_copies, ends_ns, strict=True):
        yield (start_ns - report.start_ns) / SECOND_NS, count
        yield (end_ns - report.start_ns) / SECOND_NS, count
