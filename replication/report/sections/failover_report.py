"""The blocks of a failover report for one fault: what clients saw, outages and data loss."""

from collections.abc import Iterator, Sequence
from itertools import accumulate

from markupsafe import Markup

from replication.analysis.findings import SideFindings
from replication.analysis.records.service import Failover, StepName
from replication.report.charts import metric_charts, plot, series_timelines
from replication.report.charts.requests import request_legend, request_marks
from replication.report.charts.svg import LinearScale
from replication.report.documents.model import Block, Cell, Chart, Table
from replication.report.documents.series import Series
from replication.report.documents.tables import metric_label, series_by_column, source_note
from replication.report.labels.failover_steps import observed_steps, successor
from replication.report.sections.metric_rows import OUTAGE_LABELS, WRONG_DATA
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
_FAILED_WRITES = "unserved-writes"
MAIN_METRICS = (_FAILED_WRITES, "slow-writes", "write-outage", "lost-writes", "lost-updates")
# A row without a label has that of the catalogue, which may depend on the runs.
CLIENT_METRICS = (
    ("Failed writes", _FAILED_WRITES),
    ("", "slow-writes"),
    (OUTAGE_LABELS["write-outage"], "write-outage"),
    ("Failed reads", "unserved-reads"),
    ("", "slow-reads"),
    (OUTAGE_LABELS["read-outage"], "read-outage"),
    (WRONG_DATA["lost-writes"], "lost-writes"),
    (WRONG_DATA["lost-updates"], "lost-updates"),
    ("", "baseline-failed-or-slow"),
    ("", "fault-failed-or-slow"),
    ("", "after-failed-or-slow"),
    ("Writes acknowledged during the fault", "fault-writes-acknowledged"),
    ("Reads acknowledged during the fault", "fault-reads-acknowledged"),
    ("Requests that failed", "failed-operations"),
    ("Requests that timed out (outcome unknown)", "unknown-operations"),
    ("Stale reads", "stale-reads"),
    ("Write latency during the fault, median", "fault-write-p50"),
    ("Write latency during the fault, p99", "fault-write-p99"),
    ("Log entries that the old leader discarded", "dropped-entries"),
    ("Time until the old leader rejoined as a follower", "old-leader-back"),
)


def failover_blocks(all_series: Sequence[Series]) -> Iterator[Block]:
    """Yield the report on one fault, which every series experienced."""
    availability = []
    if any(series.runs[0].side.client_groups for series in all_series if series.runs):
        availability = metric_charts.availability_results(all_series)
    writes = []
    for series in all_series:
        writes.append((f"{series.name}: failed", series, _FAILED_WRITES))
        writes.append((f"{series.name}: slow", series, "slow-writes"))
    drawn = [
        metric_charts.bar_chart("Failed and slow writes", writes),
        phases_chart("", all_series),
        metric_charts.bar_chart(
            "Writes acknowledged during the fault, by the client's location", availability
        ),
        series_timelines.writes_chart("Writes over time", all_series, _FAILED_WRITES),
    ]
    yield from filter(None, drawn)
    rows = [(label or metric_label(name, all_series), name) for label, name in CLIENT_METRICS]
    yield series_by_column(all_series, rows)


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
    ends_ns = [*accumulate((step.after_fault_ns or 0 for step in steps), max)]
    # A database does not report when it detected the failure.
    names = _PHASES | {steps[0].name: _FIRST_PHASES[steps[0].name]}
    bars = [
        plot.Bar(
            names[step.name],
            side.family,
            end_ns,
            format_duration_ns(end_ns - start_ns),
            start=start_ns,
        )
        for step, start_ns, end_ns in zip(steps, [0, *ends_ns], ends_ns, strict=False)
        if end_ns > start_ns
    ]
    length_ns = max(ends_ns[-1], 1) * _MARGIN
    fault_s = series_timelines.seconds(side, (steps[0].at_ns or 0) - ends_ns[0])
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
