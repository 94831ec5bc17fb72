"""A table as a chart: each cell has one number, with a bar or with the requests of its run."""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby, zip_longest
from typing import Literal

from markupsafe import Markup

from replication.analysis.metrics.lookup import (
    find_worst_run,
    metric_value,
)
from replication.checker.findings import Verdict, worst_verdict
from replication.plan.metrics import Unit, metric_unit
from replication.plan.quantity import LowerBound
from replication.report.charts import plot
from replication.report.charts.requests import load_axis, request_legend, request_marks
from replication.report.charts.svg import LinearScale
from replication.report.documents.denominators import denominator_value
from replication.report.documents.figure_cells import (
    RUNS_AFFECTED,
    TOTAL,
    FigureCell,
    absent,
    describe_runs,
    detail_rows,
    figure_cell,
    statistic_labels,
    table_lines,
)
from replication.report.documents.figures import UNKNOWN_OUTAGES, Absence, Amount, Fraction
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
    source_note,
    withheld_note,
)
from replication.report.documents.thresholds import threshold_warning
from replication.wording.phrases import upper_first

Drawing = Literal["bar", "requests", "number", "guarantee", "total", "check", "text"]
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
_ONE_REGION = re.compile(r"(?<=^regions\.)\d+")
PENDING_CELL = absent("...")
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
    # It makes the cells from ``series``, if they are not the values of the metric.
    make_cells: Callable[[Sequence[Series | None]], Sequence[FigureCell]] | None = None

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
class Grid:
    """The rows that have results, with their cells."""

    title: str
    columns: Sequence[Column]
    rows: Sequence[tuple[Row, Sequence[FigureCell]]]
    caption: str
    is_simulated: bool = False  # whether its title has to say so

    @property
    def column_groups(self) -> list[tuple[str, int]]:
        """The heading of each group of adjacent columns, and their number."""
        return [(name, len([*run])) for name, run in groupby(c.group for c in self.columns)]


def build_grid(
    title: str,
    columns: Sequence[Column],
    rows: Sequence[Row],
    caption: str,
    pending: Sequence[Sequence[bool]] = (),
) -> Grid:
    """Return the cells of a grid. Its caption also gives the source, unless a title does.

    ``pending`` says for each cell of each row whether it still waits for a run.
    """
    rows = comparable_rows(rows)
    cells = []
    for row, waits in zip(rows, pending or [()] * len(rows), strict=True):
        if any(waits) or row.covers_column or any(s and (s.runs or s.refusal) for s in row.series):
            own = zip_longest(_drawn_cells(columns, row, rows), waits)
            cells.append((row, [PENDING_CELL if is_waiting else cell for cell, is_waiting in own]))
    source = source_note(series for row in rows for series in row.series if series)
    # A picture of requests looks like a measurement, so its title names the source.
    is_simulated = source == "Simulated." and _draws_requests(columns, rows)
    notes = [
        caption,
        "" if is_simulated else source,
        withheld_note(_shown_metrics(columns, rows)),
        threshold_warning(_shown_metrics(columns, rows)),
    ]
    if any(
        cell.value.text == Absence.UNKNOWN
        for row, own in cells
        if not row.covers_column
        for cell in own
    ):
        notes.append(UNKNOWN_OUTAGES)
    return Grid(title, columns, cells, " ".join(filter(None, notes)), is_simulated)


def comparable_rows(rows: Sequence[Row]) -> list[Row]:
    """Return the rows with series that are all measured or all simulated."""
    given = [series for row in rows for series in row.series if series]
    shown = dict(zip(map(id, given), comparable(given), strict=True))
    return [replace(row, series=[s and shown[id(s)] for s in row.series]) for row in rows]


def _draws_requests(columns: Sequence[Column], rows: Sequence[Row]) -> bool:
    return any(column.draw == "requests" for row in rows for column in row.apply_to(columns))


def _shown_metrics(columns: Sequence[Column], rows: Sequence[Row]) -> Iterator[tuple[Series, str]]:
    for row in rows:
        for column, series in zip(row.apply_to(columns), row.series, strict=True):
            if series is not None and column.draw != "text":
                yield series, column.metric


def value_cells(columns: Sequence[Column], row: Row, rows: Sequence[Row]) -> Iterator[FigureCell]:
    """Yield the cells of ``row``, which is one of ``rows``, without their drawings."""
    if row.make_cells:
        yield from row.make_cells(row.series)
        return
    for position, column in enumerate(row.apply_to(columns)):
        series = row.series[position]
        if row.covers_column and _repeats_earlier_column(position, rows):
            yield FigureCell(Span(""))
        elif row.covers_column:
            covered = (other.series[position] for other in rows if not other.other_setup)
            yield _cell_of_all_rows(column, [*filter(None, covered)])
        elif series is None:
            yield FigureCell(Span(""))
        elif series.not_modelled(column.metric):
            yield absent(Absence.NOT_MODELLED)
        elif column.draw == "guarantee" and series.runs:
            finding = series.runs[0].side.findings.get(column.metric)
            yield FigureCell(Span("yes" if finding and finding.is_guaranteed else "no", "strong"))
        else:
            is_count = bool(row.metric) and not _is_share(column.metric)
            cell = figure_cell(series, column.metric, with_total=is_count)
            yield replace(cell, fraction=_fraction(series, column.metric)) if is_count else cell


def _fraction(series: Series, metric: str) -> float | None:
    """Return the shown count divided by its total; None if it has none."""
    figure = series.figure(metric)
    if figure is None or metric_unit(base_metric(metric)) is not Unit.COUNT:
        return None
    total = denominator_value(metric, figure.shown.run.side)
    return min(figure.shown.value / total, 1) if total else None


def _repeats_earlier_column(position: int, rows: Sequence[Row]) -> bool:
    """Return whether a column shows the runs of an earlier one, with another metric."""
    return any(
        all(row.series[earlier] is row.series[position] for row in rows)
        for earlier in range(position)
    )


def _cell_of_all_rows(column: Column, covered: Sequence[Series]) -> FigureCell:
    """Return ``_covering_cell``, with the number of rows that it leaves out as not modelled."""
    given = [series for series in covered if not series.not_modelled(column.metric)]
    runs = {run.href: run for series in given for run in series.runs}
    cell = _covering_cell(column, [*runs.values()])
    if len(given) == len(covered):
        return cell
    if not runs:
        return absent(Absence.NOT_MODELLED)
    missing = Span(str(Fraction(len(covered) - len(given), len(covered))), "note")
    return replace(cell, details={**cell.details, f"rows {Absence.NOT_MODELLED}": missing})


def _covering_cell(column: Column, runs: Sequence[Run]) -> FigureCell:
    """Return the sum of a count, or the worst verdict of a check, over the runs that have it."""
    if column.draw == "total":
        values = (metric_value(run.side, column.metric) for run in runs)
        if counts := [value for value in values if value is not None]:
            amount = sum(counts)
            if any(isinstance(count, LowerBound) for count in counts):
                amount = LowerBound(amount)
            details = {}
            if (anomaly := find_worst_run(column.metric, counts)) and anomaly.frequency:
                details[RUNS_AFFECTED] = Span(str(Fraction(anomaly.affected, anomaly.runs)), "note")
            total = Span(str(Amount(column.metric, amount)), "strong")
            return FigureCell(total, details, TOTAL, is_zero=not any(counts))
    elif checked := [run for run in runs if column.metric in run.side.findings]:
        verdicts = [run.side.findings[column.metric].verdict for run in checked]
        worst = worst_verdict(verdicts)
        run = checked[verdicts.index(worst)]
        verdict = replace(_VERDICTS[worst], href=run.href, tooltip=run.command)
        is_guaranteed = run.side.findings[column.metric].promised
        verdict = verdict if is_guaranteed else replace(verdict, style="strong")
        causes = _nonlinearizable_causes(checked) if column.metric == "linearizability" else []
        labels = ["because of", "and of", "as well as", "and also of"]
        details = {label: Span(cause, "note") for label, cause in zip(labels, causes, strict=False)}
        return FigureCell(verdict, details)
    return absent(Absence.NOT_APPLICABLE if runs else "not run")


def _nonlinearizable_causes(runs: Sequence[Run]) -> list[str]:
    """Return the worst anomaly of each run that violated linearizability, without repetitions."""
    causes = []
    for run in runs:
        if run.side.findings["linearizability"].verdict is Verdict.VIOLATED:
            metrics = [name for name in _NONLINEARIZABLE_CAUSES if metric_value(run.side, name)]
            causes.append(_NONLINEARIZABLE_CAUSES[metrics[0]] if metrics else _OTHER_CAUSE)
    return [*dict.fromkeys(causes)]


def _drawn_cells(columns: Sequence[Column], row: Row, rows: Sequence[Row]) -> Iterator[FigureCell]:
    cells = value_cells(columns, row, rows)
    for column, series, cell in zip(row.apply_to(columns), row.series, cells, strict=True):
        if column.draw in _HEIGHTS and series and (figure := series.figure(column.metric)):
            marks: Iterable[str]
            if column.draw == "requests":
                x = load_axis(figure.shown.run.side)
                marks = request_marks(figure.shown.run.side, x)
            elif cell.fraction is not None:
                x = plot.Axis(LinearScale(0, 1, 0, 100))
                marks = plot.bar_marks(x, series.family, 0, cell.fraction)
            else:
                x = plot.Axis(LinearScale(0, _largest(column.metric, columns, rows), 0, 100))
                marks = plot.bar_marks(x, series.family, 0, figure.shown.value)
            cell = replace(cell, drawing=Markup(plot.frame(x, None, marks, _HEIGHTS[column.draw])))
        yield cell


def _is_share(metric: str) -> bool:
    return not metric.startswith(RATIO) and metric_unit(base_metric(metric)) is Unit.SHARE


def _largest(metric: str, columns: Sequence[Column], rows: Sequence[Row]) -> float:
    """Return the end of the scale that all cells with this metric share, in any region."""
    figures = (
        series.figure(column.metric)
        for row in rows
        for column, series in zip(row.apply_to(columns), row.series, strict=True)
        if series
        and column.draw != "text"
        and _ONE_REGION.sub("", column.metric) == _ONE_REGION.sub("", metric)
    )
    largest = max(figure.shown.value for figure in figures if figure)
    return 1 if _is_share(metric) else largest or 1


def label_grid(grid: Grid) -> Grid:
    """Return a grid whose title and labels say how its cells sum up several runs."""
    rows = [(row.label, cells) for row, cells in grid.rows]
    heads, labels = statistic_labels([column.title for column in grid.columns], rows)
    all_series = (series for row, _ in grid.rows for series in row.series if series)
    runs = describe_runs(all_series, (cell for _, cells in rows for cell in cells))
    runs = ("simulated, " if grid.is_simulated else "") + (runs or "one run each")
    title = f"{grid.title} ({runs})" if grid.title else upper_first(runs)
    return Grid(
        title if rows else grid.title,
        [replace(column, title=head) for column, head in zip(grid.columns, heads, strict=True)],
        [(replace(r, label=label), own) for (r, own), label in zip(grid.rows, labels, strict=True)],
        grid.caption,
    )


def grid_chart(grid: Grid, *, brief: bool = False) -> Chart:
    """Return a grid as a chart, which has only its caption if it has no rows.

    A ``brief`` one, for a terminal, has no confidence intervals.
    """
    grid = label_grid(grid)
    template = template_environment().get_template("grid.html")
    html = Markup(template.render(grid=grid, detail_rows=detail_rows))
    drawn = []
    for row, cells in grid.rows:
        for column, series, cell in zip(row.apply_to(grid.columns), row.series, cells, strict=True):
            if cell.drawing and column.draw != "bar" and series is not None:
                drawn += [run.side for run in series.runs]
    if drawn:
        html += request_legend(drawn)
    groups = [column.group for column in grid.columns]
    heads: list[Cell] = [[c.title, c.note] if c.note else c.title for c in grid.columns]
    rows: list[list[Cell]] = []
    for group, members in groupby(grid.rows, key=lambda row: row[0].group):
        rows += [[Span(group, "strong"), *[""] * len(heads)]] if group else []
        for row, cells in members:
            label = Span(", ".join(filter(None, [row.label, row.note])), indent=bool(group))
            rows += table_lines(
                label, [cell.without_interval() if brief else cell for cell in cells]
            )
    data = Table(["", *heads], rows, content="numbers", groups=groups)
    return Chart(grid.title, html, data, grid.caption)
