"""The blocks of a failover report for one fault: what clients saw, downtime and data loss."""

from collections.abc import Iterator, Sequence

from replication.analysis.metrics.lookup import path_segment
from replication.analysis.records.service import FailoverStep, StepName
from replication.plan.metrics import SLOW_REQUEST
from replication.report.documents import charts, timelines
from replication.report.documents.model import (
    Block,
    Bullets,
    Heading,
    Line,
    Paragraph,
    Span,
    join_lines,
)
from replication.report.documents.series import Series, describe_source
from replication.report.documents.tables import metric_label, series_by_column
from replication.wording.amounts import format_duration_ns

_STEPS = (StepName.DETECTED, StepName.ELECTED, StepName.REDIRECTED, StepName.FIRST_WRITE)
_MAIN_METRIC = "fault-failed-or-slow"
_CLIENT_METRICS = (
    *((metric_label(name), name) for name in ("baseline-failed-or-slow", _MAIN_METRIC)),
    (metric_label("after-failed-or-slow"), "after-failed-or-slow"),
    ("Write downtime (RTO)", "write-outage"),
    ("Read downtime", "read-outage"),
    ("Acknowledged writes lost (RPO)", "lost-writes"),
    ("Writes acknowledged during the fault", "fault-writes-acknowledged"),
    ("Reads acknowledged during the fault", "fault-reads-acknowledged"),
    ("Requests that failed", "failed-operations"),
    ("Requests that timed out (outcome unknown)", "unknown-operations"),
    ("Stale reads", "stale-reads"),
    ("Write latency during the fault, median", "fault-write-p50"),
    ("Write latency during the fault, p99", "fault-write-p99"),
    ("Log entries that the old leader discarded", "dropped-entries"),
)


def failover_blocks(all_series: Sequence[Series]) -> Iterator[Block]:
    """Yield the report on one fault, which every series experienced."""
    yield Bullets([_outcome(series) for series in all_series])
    if not any(series.runs for series in all_series):
        return
    has_loss = any(f.spread[-1].value for s in all_series if (f := s.figure("lost-writes")))
    drawn = [
        charts.bar_chart(
            metric_label(_MAIN_METRIC), [(s.name, s, _MAIN_METRIC) for s in all_series]
        ),
        charts.bar_chart(
            "Data loss (RPO): acknowledged writes that were lost",
            [(series.name, series, "lost-writes") for series in all_series if has_loss],
        ),
        charts.bar_chart("Timeline: from the fault to each step", [*_step_rows(all_series)]),
    ]
    yield from filter(None, drawn)
    yield Heading("What clients saw", 3)
    if any(series.runs[0].side.client_groups for series in all_series if series.runs):
        title = "Writes acknowledged during the fault, by the location of the client"
        yield from filter(None, [charts.availability_chart(title, all_series)])
    yield from filter(None, [timelines.writes_chart("Writes over time", all_series, _MAIN_METRIC)])
    yield series_by_column(all_series, _CLIENT_METRICS)


def timeout_note(series: Series) -> Iterator[Block]:
    """Yield a paragraph on the setting that determined the downtime, if the run identifies it."""
    for failover in series.typical_run("write-outage").side.failovers[:1]:
        if (predicted := failover.prediction) is not None:
            low, high = map(
                format_duration_ns, (predicted.timeout_min_ns, predicted.timeout_max_ns)
            )
            text = (
                f"{series.name} waits for its election timeout of {low} to {high} before it "
                "replaces a leader. A shorter timeout shortens the downtime, and makes unnecessary "
                "elections more likely on a slow network."
            )
            yield Paragraph([Span(text)])


def _outcome(series: Series) -> Line:
    """Return one sentence on the availability and the data loss of a system."""
    if not series.runs:
        return [Span(f"{series.name}: not run: {series.unavailable}.")]
    affected, outage, lost = map(series.figure, (_MAIN_METRIC, "write-outage", "lost-writes"))
    parts: list[Line] = []
    if affected:
        parts.append([affected.number(), Span(f"{affected.denominator()} {SLOW_REQUEST}")])
        if control := series.control_figure(_MAIN_METRIC):
            parts[-1] = [
                *parts[-1],
                Span(", against "),
                control.number(),
                Span(" without the fault"),
            ]
        elif before := series.figure("baseline-failed-or-slow"):
            parts[-1] = [*parts[-1], Span(", against "), before.number(), Span(" before the fault")]
    if outage:
        parts.append([Span("no writes for " if outage.median.value else ""), outage.number()])
    if lost:
        parts.append([lost.number(), Span(f"{lost.denominator()} lost")])
    spans = join_lines(parts, "; ")
    source = describe_source([affected, outage, lost]) or series.runs[0].provenance
    return [Span(f"{series.name}: "), *spans, Span(f" ({source}).", "note")]


def _step_rows(all_series: Sequence[Series]) -> Iterator[charts.BarRow]:
    """Yield the failover steps of the first series of each side, in their order."""
    first_of_side = {series.family: series for series in reversed(all_series) if series.runs}
    for _, series in sorted(first_of_side.items()):
        for step in _STEPS:
            label = FailoverStep(step, None, None).label
            metric = f"failovers.*.steps.{path_segment(step)}.after_fault_ns"
            yield f"{series.system}: {label}", series, metric
        yield f"{series.system}: old leader rejoined as a follower", series, "old-leader-back"
