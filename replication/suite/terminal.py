"""Prints the results of a suite in a terminal: each section as it finishes, then conclusions."""

from collections.abc import Iterator, Sequence, Set
from pathlib import Path

from rich.console import Console
from rich.text import Text

from replication.report.documents.model import Bullets, Cell, Line, Span, Table
from replication.report.formats import escape_unprintable
from replication.suite.compose import (
    cases_of_section,
    conclusion_lines,
    overview_row,
    section_blocks,
)
from replication.suite.results import Results
from replication.suite.schema import SIDES, SectionTable

_STYLES = {"strong": "bold", "note": "dim", "held": "green", "failed": "red", "unclear": "yellow"}


class SectionPrinter:
    """Prints the summary of each section once, as soon as all its runs have finished."""

    def __init__(self, console: Console, results: Results) -> None:
        self._console = console
        self._results = results
        self._waiting = [(s, cases_of_section(s, results)) for s in results.suite.section]

    def has_finished_sections(self, pending: Set[str]) -> bool:
        """Return whether a section that was not printed needs none of the ``pending`` cases."""
        return any(not cases & pending for _, cases in self._waiting)

    def print_finished_sections(self, pending: Set[str]) -> None:
        """Print the sections that were not printed and need none of the ``pending`` cases."""
        for section, cases in self._waiting:
            if not cases & pending and (lines := [*self._summary(section)]):
                self._print([Span(section.title, "strong")])
                for indent, line in lines:
                    self._print(line, indent)
                self._console.print()
        self._waiting = [(section, cases) for section, cases in self._waiting if cases & pending]

    def print_conclusion(self, page: Path) -> None:
        """Print the conclusions, the warnings, and where the report is."""
        for line in conclusion_lines(self._results):
            self._print(line)
            self._console.print()
        lines = [*dict.fromkeys(self._results.warnings), *self._results.doubts()]
        for series, run in self._results.violations():
            lines.append(f"{series.name} violated one of its own guarantees: {run.command}")
        for text in (*lines, f"Report: {page}", f"Reproduce: {self._results.command}"):
            self._console.print(Text(escape_unprintable(text)), soft_wrap=True)

    def _summary(self, section: SectionTable) -> Iterator[tuple[int, Line]]:
        """Yield the indented lines of a section's overview row, first list or first table."""
        if section.claim:
            for side, cell in zip(SIDES, overview_row(section, self._results)[1:], strict=True):
                yield from [(2, [Span(self._results.system(side))])] if cell else ()
                yield from ((4, line) for line in cell)
            return
        for block in section_blocks(section, self._results) if section.report != "key" else ():
            if isinstance(block, Bullets):
                yield from ((2, line) for line in block.lines)
                return
            if isinstance(block, Table):
                yield from ((2, _row_line(block.columns, row)) for row in block.rows)
                return

    def _print(self, line: Line, indent: int = 0) -> None:
        """Print a line, wrapped to the terminal's width; continuation lines are indented more."""
        parts = ((escape_unprintable(span.text), _STYLES.get(span.style, "")) for span in line)
        hanging = indent + 2 if indent else 0
        wrapped = Text.assemble(*parts).wrap(self._console, max(self._console.width - hanging, 20))
        for number, text in enumerate(wrapped):
            text.rstrip()
            self._console.print(Text(" " * (hanging if number else indent)) + text, soft_wrap=True)


def _row_line(columns: Sequence[str], row: Sequence[Cell]) -> Line:
    """Return a table row as one line, with each cell's value but not its spread."""
    name, *cells = row
    line = [*name[0], Span(": ")]
    values = [(column, cell[0]) for column, cell in zip(columns[1:], cells, strict=True) if cell]
    for number, (column, spans) in enumerate(values):
        line += [Span(f"{'; ' if number else ''}{column[:1].lower()}{column[1:]} "), spans[0]]
    sources = {spans[0].tooltip.partition(":")[0] for _, spans in values if spans[0].href}
    return [*line, *(Span(f" ({source})", "note") for source in sources)]
