"""Composes the first page: its answer, its warnings, its results and its setup."""

from dataclasses import replace

from replication.report.charts.grid import grid_chart
from replication.report.documents.model import Block, Heading, Paragraph, Span
from replication.suite.report.charts import plan_grid
from replication.suite.report.first_page.setup import page_title, setup_list
from replication.suite.report.first_page.warnings import first_page_warnings
from replication.suite.report.statements import conclusion_lines
from replication.suite.results import Results

_STILL_RUNNING = (
    "The other experiments of this report are still running. Reload the page when the command has "
    "ended."
)


def first_page_blocks(results: Results, *, brief: bool = False) -> list[Block]:
    """Return the first page. If it is ``brief``, its grid has only what fits a terminal."""
    figure = results.suite.figure
    assert figure is not None, "the figure has the results of the first page"
    blocks: list[Block] = []
    if brief:
        blocks += [Heading(page_title(results)), Paragraph("")]
    blocks += (Paragraph(line, "conclusion") for line in conclusion_lines(results))
    if results.is_running and not brief:
        blocks.append(Paragraph(_STILL_RUNNING, "warning"))
    blocks += first_page_warnings(results)
    chart = grid_chart(plan_grid(figure, results), brief=brief)
    method = Paragraph([Span(chart.caption, "note")], "small")
    return [*blocks, replace(chart, caption=""), setup_list(results), method]
