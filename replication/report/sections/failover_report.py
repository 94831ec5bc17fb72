"""Draws the steps of one failover above the requests of that time."""

from collections.abc import Sequence
from itertools import accumulate

from markupsafe import Markup

from replication.analysis.findings import SideFindings
from replication.analysis.records.service import Failover, StepName
from replication.report.charts import plot, series_timelines
from replication.report.charts.requests import request_legend, request_marks
from replication.report.charts.svg import LinearScale
from replication.report.documents.model import Cell, Chart, Table
from replication.report.documents.series import Series
from replication.report.documents.tables import source_note
from replication.report.labels.failover_steps import (
    downtime_before_detection_ns,
    observed_steps,
    successor,
)
from replication.wording.amounts import SECOND_NS, format_duration_ns

# The step that ends each phase of a failover, and the name of the phase.
_PHASES: dict[str, str] = {
    StepName.DETECTED: "Failure detection",
    StepName.ELECTED: "Leader election",
    StepName.REDIRECTED: "Requests reach the new leader",
    StepName.FIRST_WRITE: "First write on the new leader",
    StepName.RECOVERED: "Recovery of the request rate",
}
_FIRST_PHASES = _PHASES | {StepName.ELECTED: "Failure detection and leader election"}
_MARGIN = 1.15  # the timeline goes on after the last phase


def phases_chart(title: str, all_series: Sequence[Series]) -> Chart | None:
    """Return the phases of one failover above the requests of that time; None if there was none.

    It is the run with the median outage of the first series whose leader was replaced.
    """
    for series in all_series:
        run = series.typical_run("write-outage") if series.runs else None
        for failover in run.side.failovers[:1] if run else ():
            if run and successor(run.side, failover):
                title = title or f"{series.system}: the phases of one failover"
                caption = f"One run, from the moment of the fault. {source_note([series])}"
                return steps_chart(title, run.side, failover, caption)
    return None


def steps_chart(title: str, side: SideFindings, failover: Failover, caption: str) -> Chart:
    """Return the steps of a failover that elected a leader, above the requests of that time."""
    observed = observed_steps(failover)
    steps = [observed[name] for name in _PHASES if name in observed]
    # A database does not report when it detected the failure.
    labels = [_FIRST_PHASES[steps[0].name], *(_PHASES[step.name] for step in steps[1:])]
    times_ns = [step.after_fault_ns or 0 for step in steps]
    if down_ns := downtime_before_detection_ns(side, failover):
        labels.insert(0, "No other node running")
        times_ns[:1] = down_ns, down_ns + times_ns[0]
    ends_ns = [*accumulate(times_ns, max)]
    bars = [
        plot.Bar(
            label,
            side.family,
            end_ns,
            format_duration_ns(end_ns - start_ns),
            start=start_ns,
        )
        for label, start_ns, end_ns in zip(labels, [0, *ends_ns], ends_ns, strict=False)
        if end_ns > start_ns
    ]
    length_ns = max(ends_ns[-1], 1) * _MARGIN
    fault_s = series_timelines.seconds(
        side, (steps[0].at_ns or 0) - down_ns - (steps[0].after_fault_ns or 0)
    )
    x = plot.Axis(LinearScale(fault_s, fault_s + length_ns / SECOND_NS, 0, 100))
    requests = plot.frame(x, None, request_marks(side, x), 80)
    html = plot.draw_bars(bars, length_ns) + plot.bar_row("Requests in this time", requests, "")
    rows: list[list[Cell]] = [[bar.label, bar.text] for bar in bars]
    return Chart(
        title,
        Markup('<div class="phases">{}</div>').format(html) + request_legend([side]),
        Table(["Phase", "Duration"], rows, content="numbers"),
        caption,
    )
