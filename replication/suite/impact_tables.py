"""The impact tables of a suite: the figures of a single run's, with a row for each variant."""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass, replace
from itertools import groupby

from markupsafe import Markup

from replication.analysis.findings import SideFindings
from replication.analysis.headline.impact import (
    AT_LEAST_SIGN,
    KINDS,
    Harm,
    Kind,
    count_requests,
    describe_affected,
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
from replication.report.documents.model import Cell, Chart, Span, Table
from replication.report.documents.series import Run, Series
from replication.report.documents.tables import UNKNOWN_OUTAGE, source_note, worst_run_note
from replication.report.pages.impact_table import (
    WRONG_DATA,
    explain_latency,
    explain_outages,
)
from replication.suite.impact_rows import ImpactRow, skipped_series, table_rows, whole_rows
from replication.suite.results import Results
from replication.suite.schema import ChartTable
from replication.wording.amounts import DASH, format_exact_duration
from replication.wording.phrases import join_names, lower_first

PENDING = "..."
_PICTURE = Column("all requests over time", "", "requests")
_PICTURE_HEIGHT = 30
_OF_READS = ("stale-reads",)
_OF_CLIENTS = ("lost-writes", "lost-updates", *_OF_READS)  # the others concern the whole run
_PART_OF_LOST_WRITES = "deletes-undone"
_ISOLATED_WRITES = "windows.during_minority_side.writes.ok_share"
_UP_TO_SIGN = "≤"
_LEGENDS = {
    "impact": '"9 (50 %, 2 s)": 9 requests, 50 % of those due in 2 s. "≥": the run ended first. '
    "Medians are those during the fault.",
    "remedies": "The isolated node keeps its clients. A sibling set is a conflict that clients "
    "must merge.",
}


@dataclass(frozen=True, slots=True)
class _Column:
    title: str
    metric: str
    kind: Kind = "writes"
    harm: Harm | None = None  # the cell has its count, its fraction and its duration


def impact_charts(
    chart: ChartTable, results: Results, caption: str, pending: Set[str] = frozenset()
) -> list[Chart]:
    """Return the tables of a chart of the kind "impact" or "remedies"; the last has the caption.

    ``pending`` has the cases that still wait for a run.
    """
    rows, whole = table_rows(chart, results), whole_rows(chart, results)
    sides = _sides(whole)
    if chart.kind == "remedies":
        title = f"{chart.title}{_describe_count(whole[:1], 'writes', ' writes')}"
        tables = {title: _remedy_columns(sides)}
    else:
        tables = {}
        for kind in request_kinds(sides) or KINDS[:1]:
            title = kind.capitalize() + _describe_count(whole, kind)
            tables[title] = _impact_columns(kind, sides)
    charts: list[Chart] = []
    for title, columns in tables.items():
        cells = [(row, [_cell(row, column, pending) for column in columns]) for row in rows]
        charts.append(_draw(title, columns, cells, with_pictures=not charts))
    notes = [*_describe_plan(chart, whole, results), _LEGENDS[chart.kind], caption]
    notes += _notes(chart, rows, whole, results)
    charts[-1] = replace(charts[-1], caption=" ".join(filter(None, notes)))
    return charts


def impact_metrics(chart: ChartTable, results: Results) -> Iterator[tuple[Series, str]]:
    """Yield the series and the metric of each number in the tables, for all clients together."""
    rows = whole_rows(chart, results)
    sides = _sides(rows)
    columns = _remedy_columns(sides)
    if chart.kind == "impact":
        columns = [column for kind in KINDS for column in _impact_columns(kind, sides)]
    for case_id in dict.fromkeys(row.case_id for row in rows):
        yield from ((results.series[case_id], column.metric) for column in columns)


def _sides(rows: Sequence[ImpactRow]) -> list[SideFindings]:
    return [run.side for row in rows for run in row.series.runs]


def _impact_columns(kind: Kind, sides: Sequence[SideFindings]) -> list[_Column]:
    operation = kind.removesuffix("s")
    thresholds = {format_exact_duration(side.slow_request_ns) for side in sides}
    slow = f"slower than {thresholds.pop()}" if len(thresholds) == 1 else "slow"
    data = [*_data_columns(kind, sides)]
    if len(data) == 1:
        data = [replace(data[0], title=data[0].title.removesuffix(f" {kind}"))]
    return [
        _Column("failed", f"unserved-{kind}", kind, "failed"),
        _Column(slow, f"slow-{kind}", kind, "slow"),
        _Column("median", f"slowest-phase-{operation}-p50", kind),
        _Column("total outage", f"{operation}-outage", kind),
        *data,
    ]


def _remedy_columns(sides: Sequence[SideFindings]) -> list[_Column]:
    columns = [*_data_columns("writes", sides)]
    if any(metric_value(side, "impact.writes.conflicts") is not None for side in sides):
        columns.append(_Column("refused and retried", "refused-conflicts"))
    return [
        *columns,
        _Column("sibling sets", "sibling-sets"),
        _Column("failed writes", "unserved-writes"),
        _Column("isolated writes served", _ISOLATED_WRITES),
        _Column("median write", "slowest-phase-write-p50"),
    ]


def _data_columns(kind: Kind, sides: Sequence[SideFindings]) -> Iterator[_Column]:
    """Yield the kinds of wrong data that the workload can show."""
    for name, label in WRONG_DATA.items():
        is_of_kind = (name in _OF_READS) == (kind == "reads") and name != _PART_OF_LOST_WRITES
        if is_of_kind and any(metric_value(side, name) is not None for side in sides):
            yield _Column(lower_first(label), name, kind)


def _describe_count(rows: Sequence[ImpactRow], kind: Kind, noun: str = "") -> str:
    """Return " (97 in each run)", with a range if the runs differ."""
    counts = [count for side in _sides(rows) if (count := count_requests(side, kind))]
    if not counts:
        return ""
    ends = dict.fromkeys(f"{count:,.0f}" for count in (min(counts), max(counts)))
    return f" ({' to '.join(ends)}{noun} in each run)"


def _cell(row: ImpactRow, column: _Column, pending: Set[str]) -> GridCell:
    series = row.series
    if row.pending_id in pending:
        return GridCell(Span(PENDING, "note"))
    if not series.runs:
        return GridCell(Span("not run", "note"))
    side = combine_seeds([run.side for run in series.runs])
    is_of_whole_run = column.metric in WRONG_DATA and column.metric not in _OF_CLIENTS
    if not count_requests(side, column.kind) or (row.is_isolated and is_of_whole_run):
        return GridCell(Span(DASH, "note"))
    if column.harm:
        text = describe_affected(side, column.kind, column.harm)
        run = series.typical_run(f"impact.{column.kind}.{column.harm}.count")
        return GridCell(_link(text, run), is_zero=text == "0")
    figure = series.figure(column.metric)
    if figure is None:
        is_outage = column.metric.endswith("-outage")
        return GridCell(Span(UNKNOWN_OUTAGE if is_outage else DASH, "note"))
    shown = figure.shown
    # The refused requests have their own column.
    text = figure.text.removesuffix(describe_refused(shown.value))
    text = text.replace(f"{AT_LEAST} ", AT_LEAST_SIGN).replace(NO_OUTAGE, "none")
    text = text.replace(f"{UP_TO} ", _UP_TO_SIGN)
    if column.metric == _ISOLATED_WRITES:
        text = whole_percent(shown.value)
    anomaly = figure.worst if figure.frequency else None
    return GridCell(
        _link(text, shown.run), is_zero=not shown.value, interval=figure.frequency, anomaly=anomaly
    )


def _link(text: str, run: Run) -> Span:
    return Span(text, "strong", run.href, f"{run.provenance}: {run.command}")


_Cells = Sequence[tuple[ImpactRow, Sequence[GridCell]]]


def _draw(title: str, columns: Sequence[_Column], cells: _Cells, *, with_pictures: bool) -> Chart:
    drawn = [Column(column.title, column.metric, "number") for column in columns]
    drawn += [_PICTURE] if with_pictures else []
    rows = []
    for row, own in cells:
        pictures = [_picture(row)] if with_pictures else []
        all_series = [row.series] * len(drawn)
        rows.append((Row(row.label, all_series, group=row.heading), [*own, *pictures]))
    chart = grid_chart(Grid(title, drawn, rows, ""))
    table = None
    for brevity in (2, 1, 0):
        table = _as_table(columns, cells, brevity, table)
    return replace(chart, data=table)


def _picture(row: ImpactRow) -> GridCell:
    """Draw the run with the median of failed writes, if the row covers all its clients."""
    if row.is_isolated is not None or not row.series.runs:
        return GridCell(Span(""))
    side = row.series.typical_run("impact.writes.failed.count").side
    x = load_axis(side)
    drawing = plot.frame(x, None, request_marks(side, x), _PICTURE_HEIGHT)
    return GridCell(Span(""), drawing=Markup(drawing))


def _as_table(
    columns: Sequence[_Column], cells: _Cells, brevity: int, narrower: Table | None
) -> Table:
    rows: list[list[Cell]] = []
    for heading, members in groupby(cells, key=lambda each: each[0].heading):
        rows.append([Span(heading, "strong"), *[""] * len(columns)])
        for row, own in members:
            texts = (_text(cell, c, brevity) for cell, c in zip(own, columns, strict=True))
            rows.append([Span(row.label, "indented"), *texts])
    heads = ["", *(column.title for column in columns)]
    return Table(heads, rows, content="numbers", has_row_groups=True, narrower=narrower)


def _text(cell: GridCell, column: _Column, brevity: int) -> str:
    """Return a cell's text: abbreviated from ``brevity`` 1, and at 2 with only a count of slow."""
    text = cell.value.text
    if cell.anomaly:
        text += f" ({cell.anomaly.affected} of {cell.anomaly.runs} runs)"
    if brevity >= 2 and column.harm == "slow":
        return text.partition(" (")[0]
    if brevity >= 1:
        for long, short in (
            (" for ", ", "),
            (f"{UP_TO} ", _UP_TO_SIGN),
            (" of ", "/"),
            (" runs", ""),
        ):
            text = text.replace(long, short)
    return text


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
    yield from explain_latency(sides)
    if any(side.closed_loop for side in sides):
        yield "A client that waits sends nothing, so compare the percentages and the outages."
    if chart.kind == "impact":
        outages = []
        for row in rows:
            for kind in request_kinds([run.side for run in row.series.runs]):
                figure = row.series.figure(f"{kind.removesuffix('s')}-outage")
                outages.append(figure.shown.value if figure else None)
        yield from (text.replace(UP_TO, _UP_TO_SIGN) for text in explain_outages(sides, outages))
