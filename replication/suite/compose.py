"""Assembles the report of a suite: conclusion, overview table, and one section for each topic."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from replication.report.documents import charts, timelines
from replication.report.documents.conflicts import conflict_blocks, key_history_blocks
from replication.report.documents.failover import failover_blocks
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Chart,
    Details,
    Document,
    Heading,
    Line,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.products import products_table
from replication.report.documents.series import Figure, Series, describe_source
from replication.report.documents.tables import (
    column_head,
    metric_label,
    series_by_row,
    series_cell,
    value_line,
)
from replication.suite.claims import Outcome, Trial, claims_about_the_systems, judge_claim
from replication.suite.references import Reference, parse_text, references_in
from replication.suite.results import Results
from replication.suite.schema import SIDES, ChartTable, ClaimTable, ResultTable, SectionTable
from replication.suite.sections import cases_named_by

_PROVENANCE = (
    'A number labelled "measured" comes from real processes on one machine, and "simulated" from '
    "the deterministic simulator. A range gives the lowest and highest of several runs, and the "
    "number before it is the median or the one measured run. Every number links to its run. "
    "Reproduce: "
)


def compose(results: Results) -> Document:
    """Return the whole report."""
    suite = results.suite
    blocks: list[Block] = [*warning_blocks(results)]
    if introduction := fill_text(suite.introduction, results):
        blocks.append(Paragraph(introduction))
    if conclusions := [*conclusion_lines(results)]:
        blocks.append(Bullets(conclusions))
    if (overview := overview_table(results)).rows:
        blocks.append(overview)
    blocks.append(Paragraph([Span(_PROVENANCE), Span(results.command, "code")], "small"))
    for section in suite.section:
        blocks += section_blocks(section, results)
    blocks += [Details("Every run, and the command that reproduces it", [_runs_table(results)])]
    return Document(suite.title, blocks)


def warning_blocks(results: Results) -> Iterator[Block]:
    for warning in (*dict.fromkeys(results.warnings), *results.doubts()):
        yield Paragraph([Span(warning)], "warning")
    for series, run in results.violations():
        text = f"{series.name} violated one of its own guarantees: "
        yield Paragraph([Span(text), Span(run.command, "code", run.href)], "warning")


def fill_text(
    text: str, results: Results, *, is_neutral: bool = False, with_denominators: bool = False
) -> Line | None:
    """Return a text with its references replaced by linked numbers.

    Return None if the text is empty, or refers to a result that does not exist or that was
    obtained without its variant's settings: the text would then describe something else. A text
    that ``is_neutral`` names no setting, so it accepts such results.
    """
    line: list[Span] = []
    figures: list[Figure] = []
    simulated = results.needs_simulated_runs(references_in(text))
    for kind, part in parse_text(text):
        if isinstance(part, Reference):
            figure = results.figure(part, simulated=simulated)
            if figure is None or (results.cases[part.case_id].generic and not is_neutral):
                return None
            line.append(figure.number())
            line += [Span(figure.denominator())] if with_denominators else []
            figures.append(figure)
        elif kind == "system":
            line.append(Span(results.system(part)))
        else:
            pieces = enumerate(part.split("`"))
            line += (Span(piece, "code" if index % 2 else "") for index, piece in pieces)
    if figures:
        line.append(Span(f" ({describe_source(figures)})", "note"))
    return line if text.strip() else None


def conclusion_lines(results: Results) -> Iterator[Line]:
    """Yield each conclusion whose conditions hold in every run, or else its neutral wording."""
    for conclusion in results.suite.conclusion:
        outcomes = results.evaluate(conclusion.when)
        is_true = outcomes is not None and all(outcomes)
        line = fill_text(conclusion.text, results) if is_true else None
        if line := line or fill_text(conclusion.otherwise, results, is_neutral=True):
            yield [Span(conclusion.topic, "strong"), Span(": " if conclusion.topic else ""), *line]


def overview_table(results: Results) -> Table:
    """Return the table with a row for each section that has claims."""
    rows = [overview_row(section, results) for section in results.suite.section if section.claim]
    return Table(_side_columns(results), rows)


def _side_columns(results: Results) -> list[str]:
    kinds = {"leader": "Leader-based", "leaderless": "Leaderless"}
    cases = [results.main_case(side) for side in SIDES]
    return ["", *(column_head(f"{kinds[c.family]}: {c.system}", c.redundancy) for c in cases)]


def overview_row(section: SectionTable, results: Results) -> list[Cell]:
    """Return a section's title, and for each side its claims, their outcome and its results."""
    row: list[Cell] = [[[Span(section.title, "", f"#{_anchor(section.title)}")]]]
    shown = [result for result in section.result if result.overview]
    tested = claims_about_the_systems(section.claim, results)
    for side in SIDES:
        lines = [line for c in tested if c.side == side for line in _claim_lines(c, results)]
        for result in shown:
            for series in results.select(result.of):
                if series.family == side:
                    label = Span(f"{_result_label(result, series, results)}: ")
                    lines.append([label, *value_line(series, result.metric)])
        row.append(lines)
    return row


def _result_label(result: ResultTable, series: Series, results: Results) -> str:
    label = result.label or metric_label(result.metric)
    return ", ".join(filter(None, [label, _qualifier(series, results)]))


def _qualifier(series: Series, results: Results) -> str:
    """Return what distinguishes a series within its side's column."""
    return series.label if series.system == results.system(series.family) else series.name


def _claim_lines(claim: ClaimTable, results: Results) -> Iterator[Line]:
    """Yield a claim with its verdict, then a line for each condition that it turned out to need."""
    if not claim.holds:
        yield [Span(claim.text), Span(" (from documentation, not tested)", "note")]
        return
    verdict = judge_claim(claim, results)
    line = [Span("Claim: ", "note"), Span(f"{claim.text} ")]
    if verdict.outcome is Outcome.NOT_TESTED:
        yield [*line, Span("Not tested.", "unclear")]
        return
    if verdict.outcome is Outcome.DID_NOT_HOLD:
        line.append(Span(f"Did not hold{_in_some_runs(verdict.own)}. ", "failed"))
    elif verdict.outcome is Outcome.HELD:
        line.append(Span("Held. ", "held"))
    line += fill_text(claim.evidence, results, with_denominators=True) or ()
    yield [*line[:-1], replace(line[-1], text=line[-1].text.rstrip())]
    for counter, trial in verdict.conditions:
        evidence = [*(fill_text(counter.evidence, results, with_denominators=True) or ())]
        if some := _in_some_runs(trial):
            evidence.append(Span(f" (refuted{some})", "note"))
        if verdict.outcome is Outcome.ONLY_IF:
            yield [Span(f"Only if {counter.only_if}.", "unclear"), Span(" "), *evidence]
        elif evidence:  # a claim that is false in its own setup has no condition
            yield evidence
    if missing := sum(not trial.rounds for _, trial in verdict.counters):
        yield [Span(f"Not run: {missing} of {len(claim.counter)} counter-experiments.", "note")]


def _in_some_runs(trial: Trial) -> str:
    return f" in {trial.refuted} of {trial.rounds} runs" if trial.refuted < trial.rounds else ""


def section_blocks(section: SectionTable, results: Results) -> Iterator[Block]:
    """Yield one section: its text, generated content, charts, further results and notes."""
    yield Heading(section.title, anchor=_anchor(section.title))
    yield from _paragraphs(section.text, results)
    yield from _generated_blocks(section, results.select(section.of))
    yield from filter(None, (_chart(chart, results.select(chart.of)) for chart in section.chart))
    if section.result:
        yield _results_table(section.result, results)
    yield from _paragraphs(section.note, results)


def _paragraphs(texts: Sequence[str], results: Results) -> Iterator[Block]:
    return (Paragraph(line) for text in texts if (line := fill_text(text, results)))


def _generated_blocks(section: SectionTable, all_series: Sequence[Series]) -> Iterator[Block]:
    match section.report:
        case "failover":
            yield from failover_blocks(all_series)
        case "conflicts":
            yield from conflict_blocks(all_series)
        case "key":
            blocks = [block for series in all_series for block in key_history_blocks(series)]
            yield from blocks or [Paragraph([Span("No run had a conflict to follow.")])]
        case "table":
            columns = [
                (metric_label(metric) if heading == metric else heading, metric)
                for heading, metric in section.columns.items()
            ]
            yield series_by_row(all_series, columns)


def _chart(chart: ChartTable, all_series: Sequence[Series]) -> Chart | Table | None:
    title = chart.title or (metric_label(chart.metric) if chart.metric else "")
    match chart.kind:
        case "bars":
            return charts.bar_chart(title, [(s.name, s, chart.metric) for s in all_series])
        case "nodes":
            return charts.nodes_chart(title, all_series, chart.metric)
        case "read-latency" | "write-latency":
            return charts.latency_chart(title, all_series, chart.kind.partition("-")[0])
        case "writes":
            return timelines.writes_chart(title, all_series, chart.metric or "write-outage")
        case "conflicts":
            return timelines.conflicts_chart(title, all_series)
        case "availability":
            return charts.availability_chart(title, all_series)
        case "products":
            return products_table(title, all_series)


def _results_table(wanted: Sequence[ResultTable], results: Results) -> Table:
    """Return a row for each result and a column for each side, with the control runs' values."""

    def line(series: Series, metric: str) -> Line:
        name = _qualifier(series, results)
        return [Span(f"{name}: " if name else ""), *value_line(series, metric, with_control=True)]

    rows: list[list[Cell]] = []
    for result in wanted:
        selected = results.select(result.of)
        cells = ([line(s, result.metric) for s in selected if s.family == side] for side in SIDES)
        rows.append([result.label or metric_label(result.metric), *cells])
    return Table(_side_columns(results), rows)


def _runs_table(results: Results) -> Table:
    """Return every run with a link to its report, and the command of each case's first run."""
    rows: list[list[Cell]] = []
    for case_id, series in results.series.items():
        runs = [(run, "") for run in (*series.measured, *series.simulated)]
        runs += [(run, ", control") for run in series.controls]
        links = [
            [Span(f"{run.provenance}, seed {run.side.seed}{role}", "note", run.href, run.command)]
            for run, role in runs
        ]
        command = runs[0][0].command if runs else ""
        detail = Span(command, "code") if runs else Span(series.unavailable, "note")
        rows.append([case_id, series_cell(series), links, detail])
    columns = ["Experiment", "System", "Reports", "Command of the first run"]
    return Table(columns, rows)


def cases_of_section(section: SectionTable, results: Results) -> set[str]:
    """Return the ids of the cases whose results a section shows or tests."""
    # A ratio or a shared control run may come from any variant of the same experiment.
    named = cases_named_by(section, results.suite)
    return {*results.suite.case_ids([name.partition(".")[0] for name in named])}


def _anchor(title: str) -> str:
    """Return a heading's anchor as GitHub makes it, so that links work in Markdown too."""
    return re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
