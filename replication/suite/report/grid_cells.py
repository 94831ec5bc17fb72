"""The cells of a grid that show no metric: counts of whole requests, and texts."""

from collections.abc import Sequence
from dataclasses import replace

from replication.report.documents.figure_cells import WORST_RUN, FigureCell
from replication.report.documents.model import Span
from replication.report.documents.series import Series
from replication.report.sections.request_rows import GIVEN_UP
from replication.suite.definition.schema import ChartTable, RowTable
from replication.suite.report.fault_cells import fault_cells, update_cells
from replication.suite.report.impact_columns import (
    UNSERVED_ISOLATED,
    WRITE_OUTAGE,
    ImpactColumn,
    outcome_column,
)
from replication.suite.results import Results

_EMPTY = FigureCell(Span(""))
_FAILED = outcome_column("failed", "unserved-writes", "failed")
_GIVEN_UP = outcome_column(GIVEN_UP, "refused-conflicts", "given_up")
_SLOW = outcome_column("slow", "slow-writes", "slow")
_LOST = ImpactColumn("lost writes", "lost-writes")
# For each ``impact`` of a row: its figure, and the worse outcomes that it must not hide.
_IMPACTS: dict[str, tuple[ImpactColumn, Sequence[ImpactColumn]]] = {
    "failed": (_FAILED, [_GIVEN_UP, _LOST]),
    "slow": (_SLOW, [_FAILED, _GIVEN_UP, _LOST]),
    "outage": (WRITE_OUTAGE, []),
    "unserved-isolated": (UNSERVED_ISOLATED, []),
}


def impact_cells(impact: str, all_series: Sequence[Series | None]) -> list[FigureCell]:
    """Return the cells of a row with an ``impact``. A worse outcome that occurred is a detail."""
    if impact == "updates":
        return update_cells(all_series)
    if impact not in _IMPACTS:
        return fault_cells(all_series, is_isolated=impact == "isolated-clients")
    column, worse = _IMPACTS[impact]
    ran = [series for series in all_series if series and series.runs]
    occurred = [other for other in worse if any(_is_above_zero(other, series) for series in ran)]
    cells = []
    for series in all_series:
        cell = column.cell(series) if series else _EMPTY
        if series and series.runs:
            details = {other.title: _worst(other, series) for other in occurred}
            cell = replace(cell, details={**cell.details, **details})
        cells.append(cell)
    return cells


def _is_above_zero(column: ImpactColumn, series: Series) -> bool:
    figure = series.figure(column.metric)
    return column.has_occurred(series) and not (figure and figure.is_none_seen)


def _worst(column: ImpactColumn, series: Series) -> Span:
    """Return the figure of the median run, or that of the worst run if the median hides it."""
    cell = column.cell(series)
    if worst := cell.details.get(WORST_RUN):
        return replace(worst, text=f"up to {worst.text}")
    return cell.value


def text_cells(row: RowTable, chart: ChartTable, results: Results) -> list[FigureCell]:
    """Return the texts of a row. One is left out if its column's system has another design."""
    cells = []
    case_ids = row.case_ids(len(chart.column))
    for text, column, case_id in zip(row.text, chart.column, case_ids, strict=True):
        case = results.cases.get(case_id)
        is_planned = case is not None and bool(case.setup) and not case.generic
        applies = case and is_planned and (column.about is None or column.about in case.designs)
        cells.append(FigureCell(Span(text)) if applies else _EMPTY)
    return cells
