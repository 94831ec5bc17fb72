"""Draws the charts that a suite file describes, and lists the metrics that they show."""

import re
from collections.abc import Iterator, Sequence, Set
from dataclasses import replace

from replication.backends.registry import LIKE
from replication.experiments.suite.definition.schema import OWN_SETUP, SIDES, ChartTable, RowTable
from replication.experiments.suite.report.statements import fill_text
from replication.experiments.suite.results import Results
from replication.report.charts import metric_charts, series_timelines
from replication.report.charts.grid import (
    Column,
    Grid,
    Row,
    build_grid,
    grid_chart,
)
from replication.report.charts.products import products_chart
from replication.report.documents.figure_cells import FigureCell
from replication.report.documents.model import Chart, Span, Table, plain_text
from replication.report.documents.series import RANDOM_NODE, Series
from replication.report.documents.tables import metric_label
from replication.report.sections.capacity import CAPACITY, capacity_chart
from replication.report.sections.failover_report import phases_chart
from replication.report.sections.throughput import node_shares_chart, throughput_chart

_SETUP_REFERENCE = re.compile(r"\{[^{}]*\.setup\.[^{}]*\}")
_OWN_SETTINGS_GROUP = "With the system's own settings"
_NOT_RUN_GROUP = "Not run"


def draw_charts(
    chart: ChartTable, results: Results, pending: Set[str] = frozenset(), *, brief: bool = False
) -> Sequence[Chart | Table]:
    """Return a chart of any kind, or nothing if no run has its data.

    ``pending`` has the cases that still wait for a run. A terminal gets a ``brief`` grid.
    """
    if chart.kind == "grid":
        return [grid_chart(plan_grid(chart, results, pending), brief=brief)]
    return [*filter(None, [_draw_chart(chart, results)])]


def _draw_chart(chart: ChartTable, results: Results) -> Chart | None:
    """Return a chart, or None if no run has its data."""
    all_series = results.select(chart.of)
    title = chart.title or (metric_label(chart.metric, all_series) if chart.metric else "")
    drawn = _draw(chart, title, all_series)
    return drawn and replace(
        drawn, caption=f"{plain_label(chart.caption, results)} {drawn.caption}".strip()
    )


def _draw(chart: ChartTable, title: str, all_series: list[Series]) -> Chart | None:
    match chart.kind:
        case "nodes":
            return metric_charts.nodes_chart(title, all_series, chart.metric)
        case "capacity":
            return capacity_chart(title, all_series)
        case "throughput":
            return throughput_chart(title, all_series)
        case "node-shares":
            return node_shares_chart(title, all_series)
        case "read-latency" | "write-latency":
            return metric_charts.latency_chart(title, all_series, chart.kind.partition("-")[0])
        case "writes":
            return series_timelines.writes_chart(title, all_series, chart.metric or "write-outage")
        case "conflicts":
            return series_timelines.conflicts_chart(title, all_series)
        case "availability":
            return metric_charts.bar_chart(title, metric_charts.availability_results(all_series))
        case "phases":
            return phases_chart(title, all_series)
        case "products":
            return products_chart(title)
    return metric_charts.bar_chart(title, [(s.name, s, chart.metric) for s in all_series])


def plan_grid(chart: ChartTable, results: Results, pending: Set[str] = frozenset()) -> Grid:
    """Return the cells of a chart of the kind "grid"."""
    rows, waits = [], []
    is_waiting = not pending.isdisjoint(results.suite.case_ids(chart.selectors))
    for written, row in grid_rows(chart, results):
        case_ids = written.case_ids(len(chart.column))
        rows.append(row)
        waits.append([is_waiting if row.covers_column else each in pending for each in case_ids])
    title, caption = grid_title(chart, results), grid_caption(chart, results)
    return build_grid(title, grid_columns(chart, results), rows, caption, waits)


def grid_title(chart: ChartTable, results: Results) -> str:
    """Return a grid's title, in which ``{setup.NAME}`` quotes all its variants.

    A value other than the first names its experiments: "500 ms (partition: 1 s)".
    """

    def quote(match: re.Match[str]) -> str:
        experiments: dict[str, dict[str, None]] = {}
        for case_id in results.suite.case_ids(chart.selectors):
            if fact := results.cases[case_id].setup.get(match[1]):
                experiments.setdefault(fact, {})[case_id.partition(".")[0]] = None
        first, *others = experiments or ["n/a"]
        exceptions = [f"{', '.join(experiments[fact])}: {fact}" for fact in others]
        text = f"{first} ({'; '.join(exceptions)})" if others else first
        # Braces in a region's name would be read as a reference.
        return text.replace("{", "(").replace("}", ")")

    return plain_label(OWN_SETUP.sub(quote, chart.title), results)


def grid_caption(chart: ChartTable, results: Results) -> str:
    """Return a grid's caption. That of the main figure names the first leader's region.

    A variant that places its leader is left out, because its row has a note if that failed.
    """
    shown = results.suite.case_ids(chart.selectors) if chart is results.suite.figure else []
    shown = [case_id for case_id in shown if case_id not in results.left_out_of_answer]
    regions: dict[str, set[str]] = {}
    for experiment in results.suite.experiment:
        for variant in experiment.variants:
            case_id = f"{experiment.name}.{variant.name}"
            if case_id in shown and not variant.needs.leader:
                series = results.series[case_id]
                for run in series.runs:
                    regions.setdefault(series.system, set()).update(run.side.leader_regions[:1])
    sentences = [plain_label(chart.caption, results)]
    for system, names in regions.items():
        if names:
            sentences.append(f"{system}'s first leader was in {' or '.join(sorted(names))}.")
    return " ".join(filter(None, sentences))


def grid_columns(chart: ChartTable, results: Results) -> list[Column]:
    """Return the columns of a grid, with the systems' names in their titles."""
    columns = []
    for column in chart.column:
        title, note = _column_title(column.title, results), plain_label(column.note, results)
        metric = column.metric or chart.metric
        group = column.group
        for side in SIDES:
            group = group.replace(f"{{{side}}}", results.system(side))
        columns.append(Column(title, metric, column.draw, group, note))
    return columns


def _column_title(title: str, results: Results) -> str:
    """Return a title. It goes without the setup of a variant that cannot run."""
    filled = plain_label(title, results) or plain_label(_SETUP_REFERENCE.sub("", title), results)
    return filled.strip()


def planned_rows(chart: ChartTable, results: Results) -> list[RowTable]:
    """Return the rows of a grid, whose ``{setup.NAME}`` refers to their first variant with a plan.

    A row is left out if that plan lacks what its label quotes, such as a third region. So is a
    row of a main table that ignores the user's setup file.
    """
    left_out = results.left_out_of_answer if chart in results.suite.main_charts else set()
    rows = []
    for row in chart.rows(results.suite):
        case_ids = [case_id for case_id in row.of if case_id]
        planned = [case_id for case_id in case_ids if results.cases[case_id].setup]
        if case_ids and left_out.issuperset(case_ids):
            continue
        if planned and not results.cases[planned[0]].setup.keys() >= {*row.own_facts}:
            continue
        rows.append(row.with_setup_of((planned or case_ids)[0]) if case_ids else row)
    return rows


def grid_rows(chart: ChartTable, results: Results) -> list[tuple[RowTable, Row]]:
    """Return each row of a grid as the suite file describes it, and with its series."""
    listed = planned_rows(chart, results)
    chosen = [_setups(row, results) for row in listed if not _is_fixed(row, results)]
    rows = [
        (row, _row(row, chart, results))
        for row in listed
        # A row that always shows one system would repeat the row of the user's choice.
        if not (_is_fixed(row, results) and _setups(row, results) in filter(None, chosen))
    ]
    if any(row.has_planned_group for row in listed):
        groups = [row.group for _, row in rows]
        rows.sort(key=lambda pair: (pair[1].group == _NOT_RUN_GROUP, groups.index(pair[1].group)))
    return rows


def _is_fixed(row: RowTable, results: Results) -> bool:
    return bool(row.of) and all(results.cases[i].fixed_system for i in row.of if i)


def _setups(row: RowTable, results: Results) -> set[tuple[str, str]]:
    """Return the systems of a row with their settings."""
    return {(s.system, s.runs[0].side.configuration) for s in results.select(row.of) if s.runs}


def _row(row: RowTable, chart: ChartTable, results: Results) -> Row:
    """Return a row. Its wording gives way to the real settings if the user has changed them."""
    case_ids = row.case_ids(len(chart.column))
    all_series = [results.series.get(case_id) for case_id in case_ids]
    present = [series for series in all_series if series]
    label, note = plain_label(row.label, results) or present[0].name, row_note(row, results)
    settings = {configuration for _, configuration in _setups(row, results)}
    is_generic = any(results.cases[case_id].generic for case_id in case_ids if case_id)
    names_systems_in_columns = bool(row.draw or row.metric or row.text)
    if names_systems_in_columns:
        # The columns name the systems, so the label cannot give way to one system's settings.
        for position, case_id in enumerate(case_ids):
            if case_id and results.cases[case_id].generic:
                all_series[position] = replace(results.series[case_id], measured=[], simulated=[])
    elif "{leader" in row.label and (is_generic or len(settings) > 1):
        label, note = present[0].system, " or ".join(sorted(settings))
    note = "; ".join(filter(None, [note, *_leader_notes(row, results)]))
    is_regrouped = is_generic and not names_systems_in_columns
    group = _row_group(row, chart, results, is_generic=is_regrouped)
    built = Row(
        label, all_series, note, group, row.metric, row.draw, row.random_node, row.other_setup
    )
    if row.text:
        cells = _text_cells(row, chart, results)
        return replace(built, draw="text", make_cells=lambda _: cells)
    return built


def _text_cells(row: RowTable, chart: ChartTable, results: Results) -> list[FigureCell]:
    """Return the texts of a row. One is left out if its column's system has another design."""
    cells = []
    case_ids = row.case_ids(len(chart.column))
    for text, column, case_id in zip(row.text, chart.column, case_ids, strict=True):
        case = results.cases.get(case_id)
        is_planned = case is not None and bool(case.setup) and not case.generic
        applies = case and is_planned and (column.about is None or column.about in case.designs)
        cells.append(FigureCell(Span(text if applies else "")))
    return cells


def _leader_notes(row: RowTable, results: Results) -> Iterator[str]:
    """Yield where each leader was that did not stay in the region that its variant needs."""
    for experiment in results.suite.experiment:
        for variant in experiment.variants:
            case_id = f"{experiment.name}.{variant.name}"
            if not variant.needs.leader or case_id not in row.of:
                continue
            series = results.series[case_id]
            regions = {", then ".join(run.side.leader_regions) for run in series.runs} - {""}
            if regions - {results.cases[case_id].setup.get("leader-region")}:
                yield f"{series.system}'s leader was in {' or '.join(sorted(regions))}"


def _row_group(row: RowTable, chart: ChartTable, results: Results, *, is_generic: bool) -> str:
    """Return a row's heading. A literal one is left out if it may not fit the user's choices."""
    if not (row.has_planned_group or _needs_groups(chart)):
        return row.group if _groups_apply(results) else ""
    if is_generic:
        return _OWN_SETTINGS_GROUP
    if row.has_planned_group:
        has_plan = any(results.cases[case_id].setup for case_id in row.of if case_id)
        return plain_label(row.group, results) if has_plan else _NOT_RUN_GROUP
    return row.group


def row_note(row: RowTable, results: Results) -> str:
    return plain_label(row.note, results) if row.quotes_setup else row.note


def _needs_groups(chart: ChartTable) -> bool:
    """Return whether only their groups tell some rows apart."""
    names = {(row.label, row.note) for row in chart.row}
    return len({(row.group, row.label, row.note) for row in chart.row}) > len(names)


def _groups_apply(results: Results) -> bool:
    """Return whether the chosen systems are like those that a grid's row groups describe."""
    if results.request.changes_settings or not results.request.systems:
        return not results.request.changes_settings
    leader, leaderless = results.main_case("leader"), results.main_case("leaderless")
    is_model = any(name.startswith(LIKE) for name in results.request.systems.values())
    if is_model or any(case.generic for case in results.cases.values()):
        return False
    return "consensus" in leader.designs and "quorum" in leaderless.designs


def plain_label(text: str, results: Results) -> str:
    """Return a title or caption with its references filled in; "" while one has no result."""
    return plain_text(fill_text(text, results, with_source=False) or "")


def metrics_shown(chart: ChartTable, results: Results) -> Iterator[tuple[Series, str]]:
    """Yield the series and the metric of each number in a chart."""
    all_series = results.select(chart.of)
    match chart.kind:
        case "grid":
            for row in chart.rows(results.suite):
                cells = zip(chart.column, row.case_ids(len(chart.column)), strict=True)
                for column, case_id in cells:
                    if case_id and not row.text and (row.draw or column.draw) != "guarantee":
                        metric = row.metric or column.metric or chart.metric
                        prefix = RANDOM_NODE if row.random_node else ""
                        yield results.series[case_id], prefix + metric
        case "capacity":
            yield from ((series, CAPACITY) for series in all_series)
        case "availability":
            yield from (result[1:] for result in metric_charts.availability_results(all_series))
        case "read-latency" | "write-latency":
            yield from ((series, chart.kind.replace("latency", "p50")) for series in all_series)
        case _ if chart.metric:
            yield from ((series, chart.metric) for series in all_series)
