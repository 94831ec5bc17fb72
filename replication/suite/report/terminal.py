"""The short answer of a suite, for a terminal or a notebook."""

from collections.abc import Iterable, Iterator, Sequence, Set
from copy import copy
from dataclasses import replace
from io import StringIO
from pathlib import Path

from rich.console import Console

from replication.report.documents.model import (
    Block,
    Bullets,
    Chart,
    Command,
    Details,
    Heading,
    Line,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.series import THROUGHPUT
from replication.report.documents.terminal import WIDTH_MAX, print_blocks, print_lines
from replication.report.notes.hosts import describe_hosts
from replication.report.sections.capacity import CAPACITY, CAPACITY_LIMIT
from replication.report.sections.catch_up import catch_up_table
from replication.suite.claims import Outcome
from replication.suite.conditions import Truth
from replication.suite.definition.load import DEFAULT_SUITE
from replication.suite.definition.schema import ChartTable
from replication.suite.report.charts import draw_charts
from replication.suite.report.compose import (
    REPRODUCE,
    RUNS_ANCHOR,
    SEE_ALSO,
    compose,
    conclusion_paragraphs,
    repeat_blocks,
    section_blocks,
    sections_with_own_setup,
    see_also_commands,
    skipped_sections,
    warning_blocks,
)
from replication.suite.report.notes import suite_notes
from replication.suite.report.setup_text import setup_paragraphs
from replication.suite.report.text_grid import TextGrid, control_notes, text_grid
from replication.suite.report.verdicts import (
    count_verdicts,
    describe_undecided,
    judge_claims,
    verdict_reason,
)
from replication.suite.results import Results
from replication.wording.notes import Note

_WARNINGS_MAX = 2


class AnswerPrinter:
    """Prints the answer of a suite, and before that the final rows of its main tables."""

    def __init__(self, results: Results, console: Console) -> None:
        self.console = console
        self.announced: set[str] = set()  # the kinds of notes that were printed before the runs
        self._results = results
        self._width = min(console.width, WIDTH_MAX)
        self._charts = [chart for chart in results.suite.main_charts if chart.is_table]
        self._printed: list[Sequence[Line]] = [[] for _ in self._charts]
        self._unprinted_setup = setup_paragraphs(results)

    def print_setup(self) -> None:
        """Print the setup of the user's file, unless it has been printed."""
        if self._unprinted_setup:
            for paragraph in self._unprinted_setup:
                print_blocks([paragraph], self.console)
            print_lines([[]], self.console)
            self._unprinted_setup = []

    def grids(self, pending: Set[str] = frozenset()) -> list[TextGrid]:
        """Return the main tables. ``pending`` has the cases that still wait for a run."""
        return [self._grid(chart, pending) for chart in self._charts]

    def _grid(self, chart: ChartTable, pending: Set[str]) -> TextGrid:
        """Return a table. A summary above a figure shows the first measurement of each case."""
        results = self._results
        if chart is not self._charts[-1]:
            results = copy(results)
            results.series = {
                case_id: replace(series, measured=series.measured[:1])
                for case_id, series in results.series.items()
            }
            pending = {case_id for case_id in pending if _lacks_measurement(case_id, results)}
        return text_grid(chart, results, self._width, pending)

    def print_final_lines(self, position: int, grid: TextGrid) -> None:
        """Print the new final lines of the table at ``position`` of ``grids``.

        A printed row changes if simulations replace measurements. The table is then printed again
        when it is complete.
        """
        printed, final = self._printed[position], grid.lines[: grid.final_count]
        if final[: len(printed)] == printed:
            new = final[len(printed) :]
        else:
            new = [[], *final] if grid.is_complete else []
        if new:
            print_lines([*new, []] if grid.is_complete else new, self.console)
            self._printed[position] = final

    def print_answer(self, page: Path, *, full: bool = False) -> None:
        """Print all that has not been printed yet; with ``full``, every table of the report."""
        results, console = self._results, self.console
        if full:
            blocks = [b for b in compose(results).blocks if not _is_left_out_of_full(b)]
            print_blocks([*blocks, *_footer(results, page)], console)
            return
        self.print_setup()
        grids = self.grids()
        others = [chart for chart in results.suite.main_charts if not chart.is_table]
        is_brief = _is_whole_comparison(results)
        findings = _tables_and_conclusions(results) if is_brief else [*_findings(results, others)]
        notes = [note for note in suite_notes(results) if note.kind not in self.announced]
        for chart in self._charts[-1:]:
            notes += (Note("control", text) for text in control_notes(chart, results))
        findings += _capacity_limits(results, notes)
        ending = [] if is_brief else [*repeat_blocks(results)]
        ending += [*_caveats(results, notes), *_footer(results, page)]
        # On a small screen the main figure follows the text, which would push it out of view.
        ends_with_grid = False
        # An impact table is higher than such a screen, and the text sums it up.
        may_move = grids and not (is_brief or self._printed[-1] or self._charts[-1].is_impact)
        if console.is_terminal and may_move:
            height = len(grids[-1].lines) + 1 + self._count_lines([*findings, *ending])
            ends_with_grid = height >= console.height
        for position, grid in enumerate(grids[:-1] if ends_with_grid else grids):
            self.print_final_lines(position, grid)
        print_blocks(findings, console)
        if ends_with_grid:
            print_lines([[], *grids[-1].lines], console)
        print_blocks(ending, console)

    def _count_lines(self, blocks: Sequence[Block]) -> int:
        printed = StringIO()
        print_blocks(blocks, Console(file=printed, width=self.console.width))
        return printed.getvalue().count("\n")


def answer_blocks(results: Results) -> list[Block]:
    """Return the warnings, the conclusions, the main tables and the claims that did not hold."""
    notes = suite_notes(results)
    return [
        *_caveats(results, notes),
        *_findings(results, results.suite.main_charts),
        *_capacity_limits(results, notes),
    ]


def _lacks_measurement(case_id: str, results: Results) -> bool:
    return case_id not in results.series or not results.series[case_id].measured


def _is_left_out_of_full(block: Block) -> bool:
    is_footer = isinstance(block, Command) and block.label in (REPRODUCE, SEE_ALSO)
    return is_footer or (isinstance(block, Details) and block.anchor == RUNS_ANCHOR)


def _caveats(results: Results, notes: Sequence[Note]) -> Iterator[Block]:
    """Yield the warnings, the machines, and the sections that could not run."""
    warnings = [*warning_blocks(results, notes)]
    if len(warnings) > _WARNINGS_MAX + 1:
        more = f"The report has {len(warnings) - _WARNINGS_MAX} more warnings."
        warnings[_WARNINGS_MAX:] = [Paragraph(more, "warning")]
    yield from warnings
    if place := describe_hosts(results.measured_sides()):
        yield Paragraph([Span(place, "note")])
    if skipped := skipped_sections(results):
        yield Paragraph(f"Not run (see the report): {'; '.join(s.title for s in skipped)}")
    titles = [s.title for s in sections_with_own_setup(results) if s not in skipped]
    if titles and results.suite.figure:
        yield Paragraph([Span(f"With their own setup, in the report: {'; '.join(titles)}", "note")])


def _capacity_limits(results: Results, notes: Sequence[Note]) -> list[Block]:
    """Return what limited each side, if the suite is mainly about that."""
    figure = results.suite.figure
    is_shown = figure is None or figure.metric in (CAPACITY, THROUGHPUT)
    limits = [note.text for note in notes if note.kind == CAPACITY_LIMIT]
    return [Bullets(limits)] if is_shown and limits else []


def _is_whole_comparison(results: Results) -> bool:
    """Return whether the suite is the built-in comparison, whose claims only ``--full`` prints."""
    return [*results.request.sources] == [DEFAULT_SUITE] and results.suite.figure is not None


def _tables_and_conclusions(results: Results) -> list[Block]:
    """Return the first table of each section for the terminal, and then the conclusions."""
    left_out = [*skipped_sections(results), *sections_with_own_setup(results)]
    blocks = []
    for section in results.suite.section:
        if section.terminal and section not in left_out:
            blocks += _summary(draw_charts(section.chart[0], results))
    return [*blocks, *conclusion_paragraphs(results)]


def _findings(results: Results, charts: Sequence[ChartTable]) -> Iterator[Block]:
    """Yield the conclusions, ``charts``, the claims and the tables of some sections.

    A suite without a figure has the tables of all its sections instead.
    """
    yield from conclusion_paragraphs(results)
    yield from _summary(each for chart in charts for each in draw_charts(chart, results))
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
            yield from _summary(
                each for chart in section.chart for each in draw_charts(chart, results)
            )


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
