"""The impact tables of a suite: the figures of a single run's, with a row for each variant."""

from collections.abc import Iterator, Sequence, Set
from dataclasses import replace
from itertools import groupby

from markupsafe import Markup

from replication.analysis.findings import SideFindings
from replication.analysis.headline.impact import (
    KINDS,
    Kind,
    count_requests,
    describe_affected,
    describe_served,
    has_refusing_phase,
    request_kinds,
)
from replication.analysis.metrics.lookup import (
    AT_LEAST,
    NO_OUTAGE,
    UP_TO,
    combine_seeds,
    describe_refused,
    metric_value,
)
from replication.report.charts import plot
from replication.report.charts.grid import (
    Column,
    Grid,
    GridCell,
    Row,
    describe_repetitions,
    grid_chart,
    whole_percent,
)
from replication.report.charts.requests import load_axis, request_marks
from replication.report.documents.figures import AT_LEAST_SIGN
from replication.report.documents.model import Cell, Chart, Span, Table
from replication.report.documents.series import Run, Series
from replication.report.documents.tables import UNKNOWN_OUTAGE, source_note, worst_run_note
from replication.report.sections.metric_rows import WRONG_DATA
from replication.report.sections.run_table import explain_latency
from replication.suite.definition.schema import ChartTable
from replication.suite.report.impact_columns import (
    COMPLETED_UPDATES,
    ISOLATED_WRITES,
    ImpactColumn,
    data_columns,
    has_updates,
    impact_columns,
    remedy_columns,
)
from replication.suite.report.impact_rows import (
    ImpactRow,
    skipped_series,
    split_by_side,
    table_rows,
    whole_rows,
)
from replication.suite.results import Results
from replication.wording.amounts import DASH
from replication.wording.phrases import join_names

PENDING = "..."
NONE_SERVED = "none served"
_PICTURE = Column("all requests over time", "", "requests")
_PICTURE_HEIGHT = 30
# The other kinds of wrong data concern the whole run.
_OF_CLIENTS = ("lost-writes", "unexplained-losses", "lost-updates", "stale-reads")
_UP_TO_SIGN = "≤"
_LEGENDS = {
    "impact": "Medians are those during the fault.",
    "remedies": "An isolated node or region keeps its clients. A sibling set is a conflict that "
    "clients must merge.",
}


def impact_charts(
    chart: ChartTable, results: Results, caption: str, pending: Set[str] = frozenset()
) -> list[Chart]:
    """Return the tables of a chart of the kind "impact" or "remedies"; the last has the caption.

    ``pending`` has the cases that still wait for a run.
    """
    rows, whole = table_rows(chart, results), whole_rows(chart, results)
    sides = _sides(whole)
    if chart.kind == "remedies":
        count = "" if has_updates(whole) else _describe_count(whole, "writes", " writes")
        tables = {chart.title + count: remedy_columns(whole)}
    else:
        tables = {}
        for kind in request_kinds(sides) or KINDS[:1]:
            title = kind.capitalize() + _describe_count(whole, kind)
            tables[title] = impact_columns(kind, sides)
    charts: list[Chart] = []
    for title, columns in tables.items():
        cells = []
        for row in rows:
            is_first = row is next(each for each in rows if each.pending_id == row.pending_id)
            cells.append((row, [_cell(row, column, pending, is_first) for column in columns]))
        charts.append(_draw(title, columns, cells, with_pictures=not charts))
    notes = [*_describe_plan(chart, whole, results), _LEGENDS[chart.kind], caption]
    notes += _notes(chart, rows, whole, results)
    charts[-1] = replace(charts[-1], caption=" ".join(filter(None, notes)))
    return charts


def impact_metrics(chart: ChartTable, results: Results) -> Iterator[tuple[Series, str]]:
    """Yield the series and the metric of each number in the tables, for all clients together."""
    rows = whole_rows(chart, results)
    sides = _sides(rows)
    columns = remedy_columns(rows)
    if chart.kind == "impact":
        columns = [column for kind in KINDS for column in impact_columns(kind, sides)]
    for case_id in dict.fromkeys(row.case_id for row in rows):
        yield from ((results.series[case_id], column.metric) for column in columns)


def _sides(rows: Sequence[ImpactRow]) -> list[SideFindings]:
    return [run.side for row in rows for run in row.series.runs]


def _describe_count(rows: Sequence[ImpactRow], kind: Kind, noun: str = "") -> str:
    """Return " (97 in each run)", with a range if the runs differ."""
    counts = [count for side in _sides(rows) if (count := count_requests(side, kind))]
    if not counts:
        return ""
    ends = dict.fromkeys(f"{count:,.0f}" for count in (min(counts), max(counts)))
    return f" ({' to '.join(ends)}{noun} in each run)"


def _cell(row: ImpactRow, column: ImpactColumn, pending: Set[str], is_first: bool) -> GridCell:
    """Return a cell. Only the first of a variant's rows has the figures of the whole run."""
    series, metric = row.series, column.metric
    if row.pending_id in pending:
        return GridCell(Span(PENDING, "note"))
    if not series.runs:
        return GridCell(Span("not run", "note"))
    if row.region is not None:
        if not column.is_median:
            return GridCell(Span(""))
        metric = f"regions.{row.region}.{column.kind}.p50_ms"
    if metric == ISOLATED_WRITES:
        return _isolated_writes_cell(row)
    side = combine_seeds([run.side for run in series.runs])
    if not count_requests(side, column.kind) or (_is_of_whole_run(metric) and not is_first):
        return GridCell(Span(DASH, "note"))
    if column.harm:
        text = describe_affected(side, column.kind, column.harm)
        run = series.typical_run(f"impact.{column.kind}.{column.harm}.count")
        return GridCell(_link(text, run), is_zero=text == "0")
    if column.counts_served:
        return GridCell(_link(describe_served(side, column.kind), series.typical_run(metric)))
    if metric.startswith("slowest-phase-") and has_refusing_phase(side, column.kind):
        return GridCell(_link(NONE_SERVED, series.runs[0]))
    figure = series.figure(metric)
    if figure is None:
        is_outage = metric.endswith("-outage")
        return GridCell(Span(UNKNOWN_OUTAGE if is_outage else DASH, "note"))
    shown = figure.shown
    # The refused requests have their own column.
    text = figure.text.removesuffix(describe_refused(shown.value))
    text = text.replace(f"{AT_LEAST} ", AT_LEAST_SIGN).replace(NO_OUTAGE, "none")
    text = text.replace(f"{UP_TO} ", _UP_TO_SIGN)
    if metric == COMPLETED_UPDATES:
        requested = metric_value(shown.run.side, "requested-updates") or 0
        text = f"{shown.value * requested:,.0f} of {requested:,.0f}"
    anomaly = figure.worst if figure.frequency else None
    return GridCell(
        _link(text, shown.run), is_zero=not shown.value, interval=figure.frequency, anomaly=anomaly
    )


def _is_of_whole_run(metric: str) -> bool:
    return metric in WRONG_DATA and metric not in _OF_CLIENTS


def _isolated_writes_cell(row: ImpactRow) -> GridCell:
    for side in split_by_side(row):
        if side.is_isolated and (figure := side.series.figure("availability.writes.ok_share")):
            shown = figure.shown
            return GridCell(_link(whole_percent(shown.value), shown.run), is_zero=not shown.value)
    return GridCell(Span(DASH, "note"))


def _link(text: str, run: Run) -> Span:
    return Span(text, "strong", run.href, f"{run.provenance}: {run.command}")


_Cells = Sequence[tuple[ImpactRow, Sequence[GridCell]]]


def _draw(
    title: str, columns: Sequence[ImpactColumn], cells: _Cells, *, with_pictures: bool
) -> Chart:
    drawn = [Column(column.title, column.metric, "number") for column in columns]
    drawn += [_PICTURE] if with_pictures else []
    rows = []
    for row, own in cells:
        pictures = [_picture(row)] if with_pictures else []
        all_series = [row.series] * len(drawn)
        rows.append((Row(row.label, all_series, group=row.heading), [*own, *pictures]))
    chart = grid_chart(Grid(title, drawn, rows, ""))
    table = _as_table(columns, cells)
    return replace(chart, data=table)


def _picture(row: ImpactRow) -> GridCell:
    """Draw the run with the median of failed writes, if the row covers all its clients."""
    if row.is_isolated is not None or row.region is not None or not row.series.runs:
        return GridCell(Span(""))
    side = row.series.typical_run("impact.writes.failed.count").side
    x = load_axis(side)
    drawing = plot.frame(x, None, request_marks(side, x), _PICTURE_HEIGHT)
    return GridCell(Span(""), drawing=Markup(drawing))


def _as_table(columns: Sequence[ImpactColumn], cells: _Cells) -> Table:
    rows: list[list[Cell]] = []
    for heading, members in groupby(cells, key=lambda each: each[0].heading):
        rows.append([Span(heading, "strong"), *[""] * len(columns)])
        for row, own in members:
            rows.append([Span(row.label, indent=1), *(cell.value.text for cell in own)])
    return Table(["", *(column.title for column in columns)], rows, content="numbers")


def _describe_plan(chart: ChartTable, rows: Sequence[ImpactRow], results: Results) -> Iterator[str]:
    """Yield the length of the faults, and how the clients treat a faulty node."""
    setups = [results.cases[row.case_id].setup for row in rows]

    def values(name: str) -> list[str]:
        return [*dict.fromkeys(setup[name] for setup in setups if name in setup)]

    if durations := values("fault-duration"):
        yield f"Each fault lasts {join_names(durations, None, 'or')}."
    if chart.kind == "impact" and len(routings := values("routing")) == 1:
        yield f"The clients {routings[0]}."
    systems = {setup["name"]: setup["client-nodes"] for setup in setups if "client-nodes" in setup}
    for name, nodes in systems.items():
        yield f"With {name}, they use {nodes}."


def _notes(
    chart: ChartTable, rows: Sequence[ImpactRow], whole: Sequence[ImpactRow], results: Results
) -> Iterator[str]:
    """Yield the source of the figures, and the meaning of those that need it."""
    ran = [row.series for row in whole if row.series.runs]
    yield source_note([*ran, *skipped_series(chart, results)])
    yield describe_repetitions(ran)
    yield worst_run_note(series.figure(name) for series in ran for name in WRONG_DATA)
    sides = _sides(rows)
    if chart.kind == "remedies" and has_updates(whole):
        yield "An update's latency includes its read, the think time and all retries."
        return
    yield from explain_latency(sides)
    if any(row.is_isolated is not None for row in rows):
        counted = [
            column for column in data_columns("writes", sides) if _is_of_whole_run(column.metric)
        ]
        if titles := join_names([f'"{column.title}"' for column in counted], None):
            yield f"In a partition, the first row has the {titles} of all clients."
    if any(side.closed_loop for side in sides):
        yield "A client that waits sends nothing, so compare the requests served."
