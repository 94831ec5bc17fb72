"""The short answer of a suite, for a terminal or a notebook."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from pathlib import Path

from rich.console import Console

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
from replication.report.documents.terminal import blocks_to_text, print_blocks
from replication.report.hosts import describe_hosts
from replication.suite.claims import Outcome
from replication.suite.compose import (
    RUNS_ANCHOR,
    compose,
    main_figure,
    section_blocks,
    warning_blocks,
)
from replication.suite.results import Results
from replication.suite.text import conclusion_lines
from replication.suite.verdicts import count_verdicts, judge_claims, verdict_reason

LINES_MAX = 37  # leaves room for three lines of progress in a log
_WARNINGS_MAX = 2


def print_answer(results: Results, page: Path, console: Console, *, full: bool = False) -> None:
    """Print as much of the answer as fits in ``LINES_MAX`` lines; with ``full``, every table."""
    if full:
        *blocks, _ = compose(results).blocks
        blocks = [b for b in blocks if not (isinstance(b, Details) and b.anchor == RUNS_ANCHOR)]
        print_blocks([*blocks, *_footer(results, page)], console)
        return
    parts, footer = [*_answer_parts(results)], _footer(results, page)
    omitted = Paragraph([Span("The report has more; --full prints it.", "note")])
    blocks = [*chain(*parts), *footer]
    while len(parts) > 1 and blocks_to_text(blocks, console.width).count("\n") > LINES_MAX:
        parts.pop()
        blocks = [*chain(*parts), omitted, *footer]
    print_blocks(blocks, console)


def answer_blocks(results: Results) -> list[Block]:
    """Return the warnings, the conclusions, the main figure and the claims that did not hold."""
    return [*chain(*_answer_parts(results))]


def _answer_parts(results: Results) -> Iterator[Sequence[Block]]:
    """Yield the parts of the answer, the most important first."""
    warnings = [*warning_blocks(results)]
    if len(warnings) > _WARNINGS_MAX + 1:
        more = f"The report has {len(warnings) - _WARNINGS_MAX} more warnings."
        warnings[_WARNINGS_MAX:] = [Paragraph(more, "warning")]
    yield warnings
    if place := describe_hosts(results.measured_sides()):
        yield [Paragraph([Span(place, "note")])]
    yield from ([Paragraph(line, "conclusion")] for line in conclusion_lines(results))
    if figure := main_figure(results):
        yield _summary([figure])
    if judged := judge_claims(results.suite.section, results):
        yield [Heading(count_verdicts(judged))]
        for each in judged:
            reason = verdict_reason(each, results)
            if each.verdict.outcome is Outcome.DID_NOT_HOLD:
                yield [Bullets([[Span("✘ ", "failed"), Span(f"{each.claim.text} "), *reason]])]
            elif each.verdict.outcome is Outcome.ONLY_IF and not figure:
                lead = Span(f"{each.claim.text} Only if ")
                yield [Bullets([[Span("○ ", "unclear"), lead, *reason, Span(".")]])]
    for section in () if figure else results.suite.section:
        yield _summary(section_blocks(section, results))
    held = [each for each in judged if each.verdict.outcome is Outcome.HELD]
    if held and not figure:
        yield [Bullets([[Span("✔ ", "held"), Span(each.claim.text)] for each in held])]


def _summary(blocks: Iterable[Block]) -> list[Block]:
    """Return the headings, tables and warnings among ``blocks``, and each chart as a table."""
    converted = (block.as_table() if isinstance(block, Chart) else block for block in blocks)
    return [
        block
        for block in converted
        if isinstance(block, Heading | Table)
        or (isinstance(block, Paragraph) and block.role == "warning")
    ]


def _footer(results: Results, page: Path) -> list[Block]:
    return [Command(str(page), "Report"), Command(results.command, "Reproduce")]
