"""Composes the report of a suite: its answer, the main figure, the claims, then the sections.

A section shows its finding and one chart. All else is collapsed, and ends with the list of runs
that the numbers link to, so the page needs no other file.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from replication.experiments.batch.options import COMPARISON
from replication.experiments.suite.claims import claims_about_the_systems
from replication.experiments.suite.definition.references import references_in
from replication.experiments.suite.definition.schema import (
    ResultTable,
    SectionTable,
    StatementTable,
)
from replication.experiments.suite.planner.section_filter import cases_named_by
from replication.experiments.suite.report.charts import draw_charts, metrics_shown
from replication.experiments.suite.report.notes import suite_notes
from replication.experiments.suite.report.setup_text import (
    describe_source,
    own_setup_introduction,
    replaced_in_section,
    setup_details,
    setup_paragraphs,
)
from replication.experiments.suite.report.statements import (
    conclusion_lines,
    section_finding,
    true_statement,
)
from replication.experiments.suite.report.verdicts import (
    claims_table,
    count_verdicts,
    evidence_anchor,
    evidence_lines,
    judge_claims,
    repeat_command,
)
from replication.experiments.suite.results import Results
from replication.experiments.suite.user_setup.request import NODES
from replication.plan.load import find_suite
from replication.report.charts.missing_copies import missing_copies_chart
from replication.report.charts.products import products_table
from replication.report.charts.setup import setup_diagram
from replication.report.documents.model import (
    Block,
    Bullets,
    Chart,
    Command,
    Details,
    Document,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.series import Series
from replication.report.documents.tables import (
    metric_label,
    ranges_table,
    series_by_row,
    source_note,
)
from replication.report.notes.caveats import queueing_warning
from replication.report.notes.collect import collapsed_notes, note_paragraphs
from replication.report.notes.hosts import host_blocks
from replication.report.notes.sharing import describe_sharing
from replication.report.sections.catch_up import CATCH_UP_COLUMNS, catch_up_table
from replication.report.sections.conflict_report import conflict_blocks, key_history_blocks
from replication.report.sections.failover_report import phases_chart
from replication.util.portability import shell_join
from replication.wording.notes import Note, Priority

RUNS_ANCHOR = "runs"  # of the list of all runs
REPRODUCE, SEE_ALSO, FINISH = "Reproduce", "See also", "Finish"
_FAILOVER_METRICS = ("unserved-writes", "write-outage", "lost-writes", "stale-reads")
_REPORT_METRICS = {
    "failover": _FAILOVER_METRICS,
    "recovery": tuple(CATCH_UP_COLUMNS.values()),
    "conflicts": ("lost-elements", "lost-increments", "updates-completed", "update-p99"),
}
_SOURCES = (
    '"Measured" means real processes on {machines}, and "simulated" the deterministic simulator. '
    "A number is the median of its runs, and links to the command of the median run. "
    "A confidence interval of that median needs five runs. "
    "A simulated throughput has none, because the simulator's error exceeds that between runs. "
    "Lost, stale, resurrected and duplicated data show the worst run instead, and how many runs "
    "had any."
)


def compose(results: Results) -> Document:
    """Return the whole report."""
    suite = results.suite
    notes = suite_notes(results)
    blocks = _opening(results, notes)
    blocks += _paragraphs([StatementTable(text=suite.introduction)], results)
    if suite.figure:
        ranges = _ranges(metrics_shown(suite.figure, results), results)
        method = [*_paragraphs(suite.note, results), *ranges]
        blocks.append(Details("Method and ranges", method))
    else:
        blocks += _paragraphs(suite.note, results)
    if suite.summary:
        blocks.append(Details("Summary table", draw_charts(suite.summary, results)))
    blocks += setup_details(results)
    blocks += host_blocks(results.measured_sides())
    if sharing := describe_sharing(results.measured_sides()):
        blocks.append(Paragraph([Span(sharing)], "small"))
    blocks += _claims_and_sections(results)
    blocks.append(collapsed_notes(note for note in notes if not note.is_warning))
    machines = "the machines listed above" if results.request.hosts else "one machine"
    runs = [Paragraph(_SOURCES.format(machines=machines)), *_runs(results)]
    blocks.append(Details("Every run and its command", runs, RUNS_ANCHOR))
    blocks += see_also_commands(results)
    blocks.append(Command(results.command, REPRODUCE))
    blocks += continuation_blocks(results)
    return Document(suite.title, blocks)


def continuation_blocks(results: Results) -> Iterator[Block]:
    """Yield the command that adds the missing runs."""
    if results.missing and results.folder and results.is_resumable:
        yield Command(results.resume_command(), FINISH)


def _opening(results: Results, notes: Sequence[Note]) -> list[Block]:
    """Return the top of a report, up to its main figure."""
    figure = results.suite.figure
    blocks: list[Block] = [Paragraph(describe_source(results), "small")] if figure else []
    blocks += [*setup_paragraphs(results), *warning_blocks(results, notes), *_setup(results)]
    blocks += conclusion_paragraphs(results)
    return [*blocks, *(draw_charts(figure, results) if figure else [])]


def _claims_and_sections(results: Results) -> list[Block]:
    suite = results.suite
    blocks: list[Block] = []
    if judged := judge_claims(suite.section, results):
        blocks.append(Heading(count_verdicts(judged), anchor="claims"))
        blocks.append(claims_table(judged, results))
    blocks += repeat_blocks(results)
    skipped = skipped_sections(results)
    ignoring = [section for section in sections_with_own_setup(results) if section not in skipped]
    for section in suite.section:
        if section not in skipped and section not in ignoring:
            blocks += section_blocks(section, results)
    # Below a built-in page, no heading is needed if all sections have their own setup.
    if ignoring and not (results.first_page and len(ignoring + skipped) == len(suite.section)):
        blocks += own_setup_introduction(results)
    for section in ignoring:
        blocks += section_blocks(section, results)
    for section in skipped:
        reasons = source_note(replace(s, label="") for s in _series_of(section, results))
        blocks.append(Paragraph(f"{section.title}. {reasons}", "small", section.anchor))
    return blocks


def _ranges(shown: Iterable[tuple[Series, str]], results: Results) -> Iterator[Table]:
    """Yield a table of ranges for the measured runs, and one for the simulated runs.

    Variants with the same name also name their experiment.
    """
    shown = [*shown]
    name_counts = Counter({id(series): series.name for series, _ in shown}.values())
    renamed = {id(series): series for series, _ in shown}
    for case_id, series in results.series.items():
        if name_counts[series.name] > 1:
            parts = series.label, f"experiment {case_id.partition('.')[0]}"
            renamed[id(series)] = replace(series, label=", ".join(filter(None, parts)))
    measured = {key: replace(series, simulated=[]) for key, series in renamed.items()}
    simulated = {key: replace(series, measured=[]) for key, series in renamed.items()}
    for source in measured, simulated:
        table = ranges_table((source[id(series)], metric) for series, metric in shown)
        if table.rows:
            yield table


def repeat_blocks(results: Results, section: SectionTable | None = None) -> Iterator[Block]:
    """Yield the command that repeats a suite or a section, if something in it is inconclusive."""
    if command := repeat_command(results, section):
        yield Command(command, "Repeat more")


def see_also_commands(results: Results) -> Iterator[Block]:
    """Yield the commands that run the suites of ``see_also`` with the same systems and setup.

    There are none after a run with another cluster size, which the systems may depend on.
    """
    request = results.request
    if any(override.startswith(NODES) for override in request.overrides):
        return
    verb = "compare" if request.real else "simulate"
    for name in results.suite.see_also:
        names = [] if name == COMPARISON else [name]
        if request.setup and find_suite(name):
            names = [name, request.setup.source]
        words = ["replication", verb, *names, *request.systems.values()]
        yield Command(shell_join(words), SEE_ALSO)


def warning_blocks(results: Results, notes: Iterable[Note]) -> Iterator[Block]:
    """Yield each violated guarantee with a link to its run, then the warnings among ``notes``."""
    for series, run in results.violations():
        text = f"{series.full_name} violated one of its own guarantees: "
        yield Paragraph([Span(text), Span(run.command, "code", run.href)], "warning")
    yield from note_paragraphs(notes, Priority.WARNING)


def _queueing_blocks(shown: Iterable[Series]) -> Iterator[Block]:
    """Yield a warning if the figures of these series include waiting in the load generator."""
    if warning := queueing_warning((s.name, run.side) for s in shown for run in s.runs):
        yield Paragraph([Span(warning)], "warning")


def conclusion_paragraphs(results: Results) -> list[Paragraph]:
    return [Paragraph(line, "conclusion") for line in conclusion_lines(results)]


def sections_with_own_setup(results: Results) -> list[SectionTable]:
    """Return the sections that have only experiments which ignore the user's setup file."""
    sections = []
    for section in results.suite.section:
        named = cases_named_by(section, results.suite)
        if named and named <= results.left_out_of_answer:
            sections.append(section)
    return sections


def _setup(results: Results) -> Iterator[Block]:
    """Yield the diagram, if the suite asks for it and compares the two designs that it shows."""
    leader, leaderless = results.main_case("leader"), results.main_case("leaderless")
    if results.suite.diagram and "single-leader" in leader.designs and leaderless.redundancy:
        ran = (
            s.runs[0]
            for s in results.series.values()
            if s.runs and s.redundancy == leader.redundancy
        )
        caption = f"Each cluster ({leader.system} and {leaderless.system}): {leader.redundancy}."
        if leader.redundancy != leaderless.redundancy:
            caption = " ".join(f"{c.system}: {c.redundancy}." for c in (leader, leaderless))
        if run := next(ran, None):
            yield setup_diagram(len(run.side.nodes), caption)


def skipped_sections(results: Results) -> list[SectionTable]:
    """Return the sections that need runs and have none."""
    return [
        section
        for section in results.suite.section
        if (own := _series_of(section, results)) and not any(series.runs for series in own)
    ]


def _series_of(section: SectionTable, results: Results) -> list[Series]:
    named = cases_named_by(section, results.suite)
    return [series for case_id, series in results.series.items() if case_id in named]


def section_blocks(section: SectionTable, results: Results) -> Iterator[Block]:
    """Yield a section's finding, its text and its first chart, then the rest as details."""
    finding = section_finding(section, results)
    yield Heading(finding or section.title, 2, section.anchor, section.title if finding else "")
    yield from _paragraphs(section.text, results)
    yield from replaced_in_section(section, results)
    if section.report == "recovery":
        yield catch_up_table(results.select(section.of))
    claims = claims_about_the_systems(section.claim, results)
    source = Span(" (from documentation)", "note")
    yield Bullets([[Span(claim.text), source] for claim in claims if not claim.holds])
    content = [*_content(section, results)]
    first = next((i for i, b in enumerate(content) if isinstance(b, Chart | Table)), len(content))
    yield from content[: first + 1]
    yield from _queueing_blocks(_series_of(section, results))
    judged = judge_claims([section], results)
    details = [
        *_paragraphs(section.note, results),
        *(Bullets([*evidence_lines(each, results)]) for each in judged),
        *repeat_blocks(results, section),
        *content[first + 1 :],
        *_ranges([*_metrics_of(section, results), *_quoted_metrics(section, results)], results),
    ]
    yield Details("Method and more results", details, evidence_anchor(section))


def _paragraphs(texts: Sequence[StatementTable], results: Results) -> Iterator[Block]:
    return (Paragraph(line) for text in texts if (line := true_statement(text, results)))


def _content(section: SectionTable, results: Results) -> Iterator[Block]:
    """Yield a section's charts and tables, beginning with the one that is not collapsed."""
    all_series = results.select(section.of)
    if section.report == "table":
        columns = [
            (metric_label(m, all_series) if h == m else h, m) for h, m in section.columns.items()
        ]
        yield series_by_row(all_series, columns)
    elif section.report == "recovery":
        yield from filter(None, [missing_copies_chart(all_series)])
    for chart in section.chart:
        yield from draw_charts(chart, results)
        if chart.kind == "products":
            yield products_table(chart.title, results.select(chart.of))
    if section.report == "failover":
        yield series_by_row(
            all_series, [(metric_label(m, all_series), m) for m in _FAILOVER_METRICS]
        )
        yield from filter(None, [phases_chart("", all_series)])
    elif section.report == "conflicts":
        yield from conflict_blocks(all_series)
    elif section.report == "key":
        blocks = [block for series in all_series for block in key_history_blocks(series)]
        yield from blocks or [
            Paragraph([Span("No run recorded the versions of a conflicting key.")])
        ]
    for result in sorted(section.result, key=lambda result: not result.overview):
        yield _result_table(result, results)


def _result_table(result: ResultTable, results: Results) -> Table:
    label = result.label or metric_label(result.metric, results.select(result.of))
    table = series_by_row(results.select(result.of), [("Value", result.metric)])
    return replace(table, title=label)


def _metrics_of(section: SectionTable, results: Results) -> Iterator[tuple[Series, str]]:
    for chart in section.chart:
        yield from metrics_shown(chart, results)
    wanted: Iterable[tuple[list[str], str]] = [
        *((section.of, metric) for metric in section.columns.values()),
        *((section.of, metric) for metric in _REPORT_METRICS.get(section.report, ())),
        *((result.of, result.metric) for result in section.result),
    ]
    yield from ((series, metric) for of, metric in wanted for series in results.select(of))


def _quoted_metrics(section: SectionTable, results: Results) -> Iterator[tuple[Series, str]]:
    """Yield the figures of a section's evidence, if its sentences leave out their intervals."""
    for claim in section.claim if results.is_built_in else ():
        for text in claim.evidence_texts:
            for reference in references_in(text):
                if not (reference.is_setup or reference.control):
                    yield results.series[reference.case_id], reference.metric


def _runs(results: Results) -> Iterator[Block]:
    """Yield each variant's settings and the commands of its runs, which the numbers link to."""
    listed: set[str] = set()
    for case_id, series in results.series.items():
        yield Heading(f"{series.name} ({case_id})", 3)
        if not series.runs:
            yield Paragraph(f"Not run: {series.unavailable or 'it is still to come'}", "small")
            continue
        settings = filter(None, [series.redundancy, series.runs[0].side.configuration])
        yield Paragraph("; ".join(settings), "small")
        runs = [(run, "") for run in (*series.measured, *series.simulated)]
        for run, role in [*runs, *((run, " without the fault") for run in series.controls)]:
            line = [Span(f"{run.provenance}{role}: "), Span(run.command, "code")]
            if page := results.pages.get(run.href):
                line += [Span(" "), Span("(report)", "note", page)]
            yield Paragraph(line, "small", "" if run.href in listed else run.href.lstrip("#"))
            listed.add(run.href)
