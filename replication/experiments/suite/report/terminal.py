"""The short answer of a suite, for a terminal or a notebook."""

from collections.abc import Iterable, Iterator, Sequence, Set
from copy import copy
from dataclasses import replace
from io import StringIO
from pathlib import Path

from rich.console import Console

from replication.experiments.suite.claims import Outcome
from replication.experiments.suite.conditions import Truth
from replication.experiments.suite.definition.schema import ChartTable
from replication.experiments.suite.report.charts import draw_charts
from replication.experiments.suite.report.compose import (
    REPRODUCE,
    RUNS_ANCHOR,
    compose,
    conclusion_paragraphs,
    continuation_blocks,
    repeat_blocks,
    section_blocks,
    sections_with_own_setup,
    see_also_commands,
    skipped_sections,
    warning_blocks,
)
from replication.experiments.suite.report.notes import INCONCLUSIVE, suite_notes
from replication.experiments.suite.report.setup_text import setup_paragraphs
from replication.experiments.suite.report.verdicts import (
    count_verdicts,
    describe_undecided,
    judge_claims,
    verdict_reason,
)
from replication.experiments.suite.results import Results
from replication.report.documents.model import (
    Block,
    Bullets,
    Chart,
    Command,
    Details,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.series import THROUGHPUT
from replication.report.documents.terminal import print_blocks, print_lines
from replication.report.notes.hosts import describe_hosts
from replication.report.sections.capacity import CAPACITY, CAPACITY_LIMIT
from replication.report.sections.catch_up import catch_up_table
from replication.wording.notes import Note

_WARNINGS_MAX = 2


class AnswerPrinter:
    """Prints the answer of a suite, and before that its setup and its summary."""

    def __init__(self, results: Results, console: Console) -> None:
        self.console = console
        self._results = results
        self._printed: list[Block] = []  # the warnings and the tables so far
        self._unprinted_setup = setup_paragraphs(results)

    def print_setup(self) -> None:
        """Print the setup of the user's file, unless it has been printed."""
        if self._unprinted_setup:
            print_blocks(self._unprinted_setup, self.console)
            print_lines([[]], self.console)
            self._unprinted_setup = []

    def tables(self, chart: ChartTable | None, pending: Set[str] = frozenset()) -> list[Table]:
        """Return the tables of a main chart. ``pending`` has the cases that still wait for a run.

        A summary above a figure shows the first measurement of each case.
        """
        results = self._results
        if chart is None or not chart.is_table:
            return []
        if chart is not results.suite.main_charts[-1]:
            results = copy(results)
            results.series = {
                case_id: replace(series, measured=series.measured[:1])
                for case_id, series in results.series.items()
            }
            pending = {case_id for case_id in pending if _lacks_measurement(case_id, results)}
        return [
            block for block in _brief_blocks(chart, results, pending) if isinstance(block, Table)
        ]

    def _print_new(self, blocks: Sequence[Block]) -> None:
        new = [block for block in blocks if block not in self._printed]
        self._printed += new
        if new:
            print_blocks(new, self.console)

    def print_tables(self, tables: Sequence[Table], *, is_early: bool = False) -> None:
        """Print the warnings so far and then ``tables``, but nothing a second time.

        A printed summary changes if simulations replace measurements, and is then printed again.
        """
        # Until the last run has ended, every suite is incomplete.
        omitted = [INCONCLUSIVE] if is_early else []
        notes = [note for note in suite_notes(self._results) if note.kind not in omitted]
        warnings = _warnings(self._results, notes)
        self._print_new([*warnings, *tables])

    def print_answer(self, page: Path, *, full: bool = False) -> None:
        """Print all that has not been printed yet; with ``full``, every table of the report."""
        results, console = self._results, self.console
        if full:
            footer = [*_footer(results, page)]
            blocks = [b for b in compose(results).blocks if not (b in footer or _lists_runs(b))]
            print_blocks([*blocks, *footer], console)
            return
        self.print_setup()
        main = results.suite.figure
        summary, figure = self.tables(results.suite.summary), self.tables(main)
        others = [chart for chart in results.suite.main_charts if not chart.is_table]
        findings = [*_findings(results, others), *_capacity_limits(results, suite_notes(results))]
        ending = [*repeat_blocks(results), *_caveats(results), *_footer(results, page)]
        # On a small screen the main figure follows the text, which would push it out of view.
        may_move = console.is_terminal and main
        if may_move and self._count_lines([*figure, *findings, *ending]) >= console.height:
            findings, figure = [*findings, *figure], []
        self.print_tables([*summary, *figure])
        print_blocks([*findings, *ending], console)

    def _count_lines(self, blocks: Sequence[Block]) -> int:
        printed = StringIO()
        print_blocks(blocks, Console(file=printed, width=self.console.width))
        return printed.getvalue().count("\n")


def answer_blocks(results: Results) -> list[Block]:
    """Return the warnings, the conclusions, the main tables and the claims that did not hold."""
    notes = suite_notes(results)
    return [
        *_warnings(results, notes),
        *_caveats(results),
        *_findings(results, results.suite.main_charts),
        *_capacity_limits(results, notes),
    ]


def _brief_blocks(
    chart: ChartTable, results: Results, pending: Set[str] = frozenset()
) -> list[Block]:
    """Return a chart as a terminal shows it."""
    return _summary(draw_charts(chart, results, pending, brief=True))


def _lacks_measurement(case_id: str, results: Results) -> bool:
    return case_id not in results.series or not results.series[case_id].measured


def _lists_runs(block: Block) -> bool:
    return isinstance(block, Details) and block.anchor == RUNS_ANCHOR


def _warnings(results: Results, notes: Sequence[Note]) -> list[Block]:
    warnings = [*warning_blocks(results, notes)]
    if len(warnings) > _WARNINGS_MAX + 1:
        more = f"The report has {len(warnings) - _WARNINGS_MAX} more warnings."
        warnings[_WARNINGS_MAX:] = [Paragraph(more, "warning")]
    return warnings


def _caveats(results: Results) -> Iterator[Block]:
    """Yield the machines, and the sections that could not run."""
    if place := describe_hosts(results.measured_sides()):
        yield Paragraph([Span(place, "note")])
    if skipped := skipped_sections(results):
        yield Paragraph(f"These sections did not run: {'; '.join(s.title for s in skipped)}")
    titles = [s.title for s in sections_with_own_setup(results) if s not in skipped]
    if titles and results.suite.figure:
        yield Paragraph(
            [
                Span(
                    f"The report also has sections with their own setup: {'; '.join(titles)}",
                    "note",
                )
            ]
        )


def _capacity_limits(results: Results, notes: Sequence[Note]) -> list[Block]:
    """Return what limited each side, if the suite is mainly about that."""
    figure = results.suite.figure
    is_shown = figure is None or figure.metric in (CAPACITY, THROUGHPUT)
    limits = [note.text for note in notes if note.kind == CAPACITY_LIMIT]
    return [Bullets(limits)] if is_shown and limits else []


def _findings(results: Results, charts: Sequence[ChartTable]) -> Iterator[Block]:
    """Yield the conclusions, ``charts``, the claims and the tables of some sections.

    A suite without a figure has the tables of all its sections instead.
    """
    yield from conclusion_paragraphs(results)
    yield from _summary(each for chart in charts for each in draw_charts(chart, results))
    yield from _claims_and_sections(results)


def _claims_and_sections(results: Results) -> Iterator[Block]:
    has_figure = results.suite.figure is not None
    if judged := judge_claims(results.suite.section, results):
        yield Heading(count_verdicts(judged))
    for each in judged:
        reason, outcome = verdict_reason(each, results), each.verdict.outcome
        if outcome is Outcome.DID_NOT_HOLD:
            yield Bullets([[Span("✘ ", "failed"), Span(f"{each.claim.text} "), *reason]])
        elif outcome is Outcome.ONLY_IF and not has_figure:
            lead = Span(f"{each.claim.text} Only if ")
            yield Bullets([[Span("○ ", "unclear"), lead, *reason, Span(".")]])
        elif outcome is Outcome.INCONCLUSIVE:
            # Next to a main figure, the conclusions already have the numbers.
            undecided = (
                describe_undecided(each.verdict) if each.verdict.own.truth is Truth.TRUE else ""
            )
            shown = [] if has_figure else [Span(" "), *([Span(undecided)] if undecided else reason)]
            yield Bullets([[Span("? ", "unclear"), Span(each.claim.text), *shown]])
        elif outcome is Outcome.HELD and not has_figure:
            yield Bullets([[Span("✔ ", "held"), Span(f"{each.claim.text} "), *reason]])
    skipped, ignoring = skipped_sections(results), sections_with_own_setup(results)
    for section in results.suite.section:
        if section in skipped:
            continue
        if not has_figure:
            yield from _summary(section_blocks(section, results))
        elif section in ignoring:
            continue
        elif section.report == "recovery":
            yield catch_up_table(results.select(section.of))
        elif section.terminal:
            for chart in section.chart:
                yield from _brief_blocks(chart, results)


def _summary(blocks: Iterable[Block]) -> list[Block]:
    """Return the headings, tables and warnings among ``blocks``, and each chart as a table."""
    converted = (block.as_table() if isinstance(block, Chart) else block for block in blocks)
    return [
        block
        for block in converted
        if isinstance(block, Heading | Table)
        or (isinstance(block, Paragraph) and block.role == "warning")
    ]


def _footer(results: Results, page: Path) -> Iterator[Block]:
    yield Command(str(page), "Report")
    yield Command(results.command, REPRODUCE)
    yield from see_also_commands(results)
    yield from continuation_blocks(results)
