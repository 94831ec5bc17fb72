"""A table as a chart: each cell has one number, with a bar or with the requests of its run."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from typing import Literal

from markupsafe import Markup

from replication.analysis.intervals import SAMPLES_MIN
from replication.analysis.metrics.lookup import (
    describe_refused,
    find_worst_run,
    format_metric,
    metric_value,
)
from replication.analysis.worst_run import WORST_RUN_NOTE, WorstRun
from replication.checker.findings import Verdict, worst_verdict
from replication.plan.metrics import Unit, find_metric, metric_unit
from replication.plan.quantity import LowerBound
from replication.report.charts import plot
from replication.report.charts.requests import load_axis, request_legend, request_marks
from replication.report.charts.svg import LinearScale
from replication.report.documents.estimates import estimate
from replication.report.documents.html import template_environment
from replication.report.documents.model import Cell, Chart, Span, Table
from replication.report.documents.series import (
    RANDOM_NODE,
    RATIO,
    Run,
    Series,
    base_metric,
    comparable,
)
from replication.report.documents.tables import (
    is_unknown_outage,
    notable_control,
    source_note,
    value_cell,
)
from replication.report.documents.thresholds import threshold_warning
from replication.wording.phrases import pluralize

Drawing = Literal["bar", "requests", "number", "guarantee", "total", "check"]
_VERDICTS = {
    Verdict.VALID: Span("passed", "held"),
    Verdict.UNKNOWN: Span("unknown", "unclear"),
    Verdict.VIOLATED: Span("violated", "failed"),
}
# What makes a history non-linearizable, by the metric that counts it. The worst comes first.
_NONLINEARIZABLE_CAUSES = {
    "stale-reads": "stale reads",
    "lost-writes": "lost writes",
    "sibling-sets": "siblings",
}
_OTHER_CAUSE = "read order"  # reads saw concurrent writes in contradictory orders
CAUSE_WIDTH = max(map(len, [*_NONLINEARIZABLE_CAUSES.values(), _OTHER_CAUSE]))
_HEIGHTS = {"bar": 12, "requests": 50}


@dataclass(frozen=True, slots=True)
class Column:
    """One metric. For the drawing "guarantee", it is the name of a check instead."""

    title: str
    metric: str
    draw: Drawing = "bar"
    group: str = ""  # a heading that adjacent columns share
    note: str = ""  # a line below the title


@dataclass(frozen=True, slots=True)
class Row:
    """A label, and the series of each column; None leaves a cell empty."""

    label: str
    series: Sequence[Series | None]
    note: str = ""
    group: str = ""  # a heading that adjacent rows share
    metric: str = ""  # replaces that of each column
    draw: Drawing | None = None  # likewise; "total" and "check" cover all runs of the column
    random_node: bool = False  # its values are means over two series, so no run can be drawn
    other_setup: bool = False  # its runs differ from their columns, so no row covers them

    @property
    def covers_column(self) -> bool:
        return self.draw in ("total", "check")

    def apply_to(self, columns: Sequence[Column]) -> list[Column]:
        """Return the columns with the metric and the drawing that they have in this row."""
        return [*map(self._apply_to, columns)]

    def _apply_to(self, column: Column) -> Column:
        metric, draw = self.metric or column.metric, self.draw or column.draw
        if self.random_node and draw in ("bar", "requests", "number"):
            metric, draw = RANDOM_NODE + metric, "number"
        return replace(column, metric=metric, draw=draw)


@dataclass(frozen=True, slots=True)
class FailedRequests:
    """The failures that accompany an outage, since a cluster can also fail only some requests."""

    noun: str  # "writes"
    count: str  # "4 of 69"

    def __str__(self) -> str:
        return f"{self.count} {self.noun} failed"


@dataclass(frozen=True, slots=True)
class GridCell:
    """What is drawn in one cell."""

    value: Span
    is_zero: bool = False
    control: str = ""  # the value without the fault, if it is needed
    drawing: Markup | None = None
    interval: str = ""  # the value's confidence interval or why it has none, or its frequency
    failed: FailedRequests | None = None  # if the value is an outage
    is_unknown_outage: bool = False  # ``value`` says so, and goes on to give the reason
    anomaly: WorstRun | None = None  # if the value is an anomaly that some of several runs had
    causes: Sequence[str] = ()  # of a violation
    refused: str = ""  # the end of ``value``, if it says how many requests were refused

    @property
    def is_missing(self) -> bool:
        """Whether ``value`` is the reason why there is no result."""
        return self.value.style == "note"


@dataclass(frozen=True, slots=True)
class Grid:
    """The rows that have results, with their cells."""

    title: str
    columns: Sequence[Column]
    rows: Sequence[tuple[Row, Sequence[GridCell]]]
    caption: str

    @property
    def column_groups(self) -> list[tuple[str, int]]:
        """The heading of each group of adjacent columns, and their number."""
        return [(name, len([*run])) for name, run in groupby(c.group for c in self.columns)]


def build_grid(title: str, columns: Sequence[Column], rows: Sequence[Row], caption: str) -> Grid:
    """Return the cells of a grid. Its caption also gives the source."""
    rows = comparable_rows(rows)
    shown = [series for row in rows for series in row.series if series]
    ran = [row for row in rows if row.covers_column or any(s and s.runs for s in row.series)]
    cells = [(row, [*_drawn_cells(columns, row, rows)]) for row in ran]
    source, has_requests = source_note(shown), _draws_requests(columns, rows)
    # A picture of requests looks like a measurement, so its title names the source.
    if source == "Simulated." and has_requests:
        title, source = f"{title} (simulated)", ""
    notes = [caption, source, describe_repetitions(shown)]
    if any(cell.anomaly for row, own in cells if not row.covers_column for cell in own):
        notes.append(WORST_RUN_NOTE)
    if any(len(series.runs) >= SAMPLES_MIN for series in shown):
        notes.append("Ranges are confidence intervals.")
    notes.append(threshold_warning(_shown_metrics(columns, ran)))
    return Grid(title, columns, cells, " ".join(filter(None, notes)))


def describe_repetitions(shown: Iterable[Series]) -> str:
    """Return a sentence with the number of runs behind each cell."""
    counts = sorted({len(series.runs) for series in shown} - {0})
    if counts <= [1]:
        return "One run each." if counts else ""
    return f"Medians of {' to '.join(map(str, dict.fromkeys([counts[0], counts[-1]])))} runs."


def comparable_rows(rows: Sequence[Row]) -> list[Row]:
    """Return the rows with series that are, if possible, all measured or all simulated."""
    given = [series for row in rows for series in row.series if series]
    shown = dict(zip(map(id, given), comparable(given), strict=True))
    return [replace(row, series=[s and shown[id(s)] for s in row.series]) for row in rows]


def _draws_requests(columns: Sequence[Column], rows: Sequence[Row]) -> bool:
    return any(column.draw == "requests" for row in rows for column in row.apply_to(columns))


def _shown_metrics(columns: Sequence[Column], rows: Sequence[Row]) -> Iterator[tuple[Series, str]]:
    for row in rows:
        for column, series in zip(row.apply_to(columns), row.series, strict=True):
            if series is not None:
                yield series, column.metric


def value_cells(columns: Sequence[Column], row: Row, rows: Sequence[Row]) -> Iterator[GridCell]:
    """Yield the cells of ``row``, which is one of ``rows``, without their drawings."""
    has_intervals = any(s and len(s.runs) >= SAMPLES_MIN for each in rows for s in each.series)
    for position, column in enumerate(row.apply_to(columns)):
        series = row.series[position]
        if row.covers_column and _repeats_earlier_column(position, rows):
            yield GridCell(Span(""))
        elif row.covers_column:
            covered = (other.series[position] for other in rows if not other.other_setup)
            runs = {run.href: run for each in filter(None, covered) for run in each.runs}
            yield _covering_cell(column, [*runs.values()])
        elif series is None:
            yield GridCell(Span(""))
        elif column.draw == "guarantee" and series.runs:
            finding = series.runs[0].side.findings.get(column.metric)
            yield GridCell(Span("yes" if finding and finding.is_guaranteed else "no", "strong"))
        elif (figure := series.figure(column.metric)) is None:
            is_unknown = is_unknown_outage(series, column.metric)
            yield GridCell(value_cell(series, column.metric), is_unknown_outage=is_unknown)
        else:
            value, number = figure.shown.value, figure.number()
            interval, worst = figure.estimate.spread, figure.worst
            if _is_share(column.metric):
                number = replace(number, text=whole_percent(value))
                if worst is None:
                    shares = figure.independent_values
                    interval = estimate(shares, lambda share, _: whole_percent(share)).spread
            elif row.metric:
                text = figure.text + figure.denominator(with_noun=False)
                number = replace(number, text=text, style="strong")
            if failed := _failed_requests(series, column.metric):
                number = replace(number, text=figure.text)
            control = notable_control(series, column.metric)
            note = f"{whole_percent(control.median.value)} without the fault" if control else ""
            if has_intervals and len(figure.samples) < SAMPLES_MIN and not figure.frequency:
                interval = pluralize(len(figure.samples), "run")
            yield GridCell(
                number,
                is_zero=not value,
                control=note,
                interval=interval,
                failed=failed,
                anomaly=worst if figure.frequency else None,
                refused=describe_refused(value),
            )


def _failed_requests(series: Series, metric: str) -> FailedRequests | None:
    """Return the failed requests that belong to ``metric``, if that is an outage."""
    name = base_metric(metric)
    known = find_metric(name)
    if known is None or not known.is_outage or metric.startswith(RATIO):
        return None
    noun = f"{known.operation}s"
    figure = series.figure(f"{metric.removesuffix(name)}unserved-{noun}")
    if figure is None:
        return None
    return FailedRequests(noun, figure.text + figure.denominator(with_noun=False))


def _repeats_earlier_column(position: int, rows: Sequence[Row]) -> bool:
    """Return whether a column shows the runs of an earlier one, with another metric."""
    return any(
        all(row.series[earlier] is row.series[position] for row in rows)
        for earlier in range(position)
    )


def _covering_cell(column: Column, runs: Sequence[Run]) -> GridCell:
    """Return the sum of a count, or the worst verdict of a check, over the runs that have it."""
    if column.draw == "total":
        values = (metric_value(run.side, column.metric) for run in runs)
        if counts := [value for value in values if value is not None]:
            amount = sum(counts)
            if any(isinstance(count, LowerBound) for count in counts):
                amount = LowerBound(amount)
            total = Span(format_metric(column.metric, amount), "strong")
            anomaly = find_worst_run(column.metric, counts)
            if anomaly is None or not anomaly.frequency:
                return GridCell(total, is_zero=not any(counts))
            frequency = f"total; {anomaly.affected} of {anomaly.runs} runs"
            return GridCell(total, interval=frequency, anomaly=anomaly)
    elif checked := [run for run in runs if column.metric in run.side.findings]:
        verdicts = [run.side.findings[column.metric].verdict for run in checked]
        worst = worst_verdict(verdicts)
        run = checked[verdicts.index(worst)]
        verdict = replace(_VERDICTS[worst], href=run.href, tooltip=run.command)
        is_guaranteed = run.side.findings[column.metric].promised
        verdict = verdict if is_guaranteed else replace(verdict, style="strong")
        causes = _nonlinearizable_causes(checked) if column.metric == "linearizability" else []
        return GridCell(verdict, interval=", ".join(causes), causes=causes)
    return GridCell(Span("does not apply" if runs else "not run", "note"))


def _nonlinearizable_causes(runs: Sequence[Run]) -> list[str]:
    """Return the worst anomaly of each run that violated linearizability, without repetitions."""
    causes = []
    for run in runs:
        if run.side.findings["linearizability"].verdict is Verdict.VIOLATED:
            metrics = [name for name in _NONLINEARIZABLE_CAUSES if metric_value(run.side, name)]
            causes.append(_NONLINEARIZABLE_CAUSES[metrics[0]] if metrics else _OTHER_CAUSE)
    return [*dict.fromkeys(causes)]


def _drawn_cells(columns: Sequence[Column], row: Row, rows: Sequence[Row]) -> Iterator[GridCell]:
    cells = value_cells(columns, row, rows)
    for column, series, cell in zip(row.apply_to(columns), row.series, cells, strict=True):
        if column.draw in _HEIGHTS and series and (figure := series.figure(column.metric)):
            marks: Iterable[str]
            if column.draw == "requests":
                x = load_axis(figure.shown.run.side)
                marks = request_marks(figure.shown.run.side, x)
            else:
                x = plot.Axis(LinearScale(0, _largest(column.metric, columns, rows), 0, 100))
                marks = plot.bar_marks(x, series.family, 0, figure.shown.value)
            cell = replace(cell, drawing=Markup(plot.frame(x, None, marks, _HEIGHTS[column.draw])))
        yield cell


def _is_share(metric: str) -> bool:
    return not metric.startswith(RATIO) and metric_unit(base_metric(metric)) is Unit.SHARE


def whole_percent(share: float) -> str:
    """Round a share, but never to 0 % or 100 %."""
    if 0 < share < 0.005:
        return "< 1 %"
    return "> 99 %" if 0.995 <= share < 1 else f"{100 * share:.0f} %"


def _largest(metric: str, columns: Sequence[Column], rows: Sequence[Row]) -> float:
    """Return the end of the scale that all columns with this metric share."""
    figures = (
        series.figure(metric)
        for row in rows
        for column, series in zip(row.apply_to(columns), row.series, strict=True)
        if series and column.metric == metric
    )
    largest = max(figure.shown.value for figure in figures if figure)
    return 1 if _is_share(metric) else largest or 1


def _notes(cell: GridCell) -> Iterator[Span]:
    for note in filter(None, (cell.interval, cell.control, cell.failed)):
        yield Span(f" ({note})", "note")


def grid_chart(grid: Grid) -> Chart:
    """Return a grid as a chart, which has only its caption if it has no rows."""
    html = Markup(template_environment().get_template("grid.html").render(grid=grid))
    drawn = []
    for row, _ in grid.rows:
        for column, series in zip(row.apply_to(grid.columns), row.series, strict=True):
            if column.draw == "requests" and series is not None:
                drawn += [run.side for run in series.runs]
    if drawn:
        html += request_legend(drawn)
    groups = [column.group for column in grid.columns]
    heads = [", ".join(filter(None, [column.title, column.note])) for column in grid.columns]
    rows: list[list[Cell]] = []
    for group, members in groupby(grid.rows, key=lambda row: row[0].group):
        rows += [[Span(group, "strong"), *[""] * len(heads)]] if group else []
        for row, cells in members:
            values = ([[cell.value, *_notes(cell)]] for cell in cells)
            rows.append([", ".join(filter(None, [row.label, row.note])), *values])
    data = Table(["", *heads], rows, content="numbers", groups=groups)
    return Chart(grid.title, html, data, grid.caption)
