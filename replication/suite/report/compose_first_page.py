"""Composes the first page: its answer, its warnings, its results and its setup."""

from dataclasses import replace

from replication.report.charts.grid import grid_chart
from replication.report.documents.model import Block, Facts, Heading, Paragraph, Span
from replication.suite.definition.schema import ChartTable
from replication.suite.report.charts import draw_charts, plan_grid
from replication.suite.report.first_page.conflicts import conflict_top
from replication.suite.report.first_page.mechanisms import describe_runs
from replication.suite.report.first_page.opening import (
    describe_source,
    describe_unverified_models,
    page_title,
    setup_list,
)
from replication.suite.report.first_page_warnings import first_page_warnings
from replication.suite.report.statements import conclusion_lines
from replication.suite.results import Results

_STILL_RUNNING = (
    "The other experiments of this report are still running. Reload the page when the command has "
    "ended."
)


def has_first_page(results: Results) -> bool:
    return results.suite.has_first_page


def first_page_blocks(results: Results, *, brief: bool = False) -> list[Block]:
    """Return the first page. If it is ``brief``, a grid has only what fits a terminal."""
    figure = results.suite.figure
    assert figure is not None, "the figure has the results of the first page"
    source, setup = describe_source(results), setup_list(results)
    blocks: list[Block] = [Paragraph(source, "small"), setup]
    if figure.kind == "grid":
        return _grid_page(figure, results, brief=brief)
    if figure.kind == "remedies":
        facts = {label.text: text for label, text in setup.entries}
        for name, text in describe_runs(figure, results).items():
            facts[name] = "; ".join(filter(None, [text, facts.get(name)]))
        setup = Facts([(Span(name), text) for name, text in facts.items()])
        title = f"{results.suite.title}. {source}" if brief else source
        blocks = [*conflict_top(figure, results, title, describe_unverified_models(results)), setup]
    elif brief:
        blocks = [replace(setup, entries=[(Span("Source"), source), *setup.entries])]
    if results.is_running and not brief:
        blocks.append(Paragraph(_STILL_RUNNING, "warning"))
    blocks += first_page_warnings(results)
    blocks += (Paragraph(line, "conclusion") for line in conclusion_lines(results))
    return [*blocks, *draw_charts(figure, results, brief=brief)]


def _grid_page(figure: ChartTable, results: Results, *, brief: bool) -> list[Block]:
    """Return the answer, the warnings, the table, the setup and the method, as every report has."""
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
