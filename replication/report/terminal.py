"""Prints a run's summary in the terminal: headline, main metrics and the HTML report's path.

``--full`` prints every metric and the reasons for every verdict instead, by rendering the first
part of the Markdown report.

Every verdict is given as text and symbol, so NO_COLOR and pipes lose no information. Text from a
run is never interpreted as markup.
"""

from collections.abc import Iterable, Sequence
from textwrap import fill

from rich.console import Console, Group, RenderableType
from rich.markdown import Markdown
from rich.table import Table
from rich.text import Text

from replication.analysis.findings import RunFindings, Verdict
from replication.analysis.headline.template import BUSY_MACHINE_WARNING
from replication.report import formats
from replication.report.commands import simulate_command
from replication.report.configurations import terminal_headings
from replication.report.expectations import name_expectations
from replication.report.model import Summary
from replication.report.page import render_markdown

FULL_WIDTH_MAX = 110  # longer lines are hard to follow across
SHORT_WIDTH_MAX = 80
CONFIGURATION_WIDTH_MIN = 16
WARNINGS_MAX = 2  # above the table; the HTML report has them all
_ASCII = str.maketrans(
    {
        "✔": "+",
        "✘": "x",
        "○": "o",
        "µ": "u",
        "…": "...",
        "─": "-",
        "━": "-",
        formats.DASH: "-",
        formats.TIMES_SIGN: "x",
    }
)


def print_short_summary(console: Console, summary: Summary, page: str | None = None) -> None:
    """Print the short summary; ``page`` is the path of the HTML report when there is one."""
    width = min(console.width, SHORT_WIDTH_MAX)
    if summary.too_busy:
        _print_with_footer(console, _busy_machine_parts(summary, width), width, summary, page)
        return
    parts = [*_short_summary_parts(summary, width)]
    parts += [Text(summary.conclusion)] if summary.conclusion else []
    parts += [expectation_lines([summary.run], console, width)] if summary.run.expectations else []
    _print_with_footer(console, parts, width, summary, page)


def print_summary(console: Console, summary: Summary, page: str | None = None) -> None:
    """Print every metric and verdict."""
    width = min(console.width, FULL_WIDTH_MAX)
    text = Markdown(render_markdown(summary, whole=False), hyperlinks=False)
    conclusion = [Text(summary.conclusion)] if summary.conclusion else []
    _print_with_footer(console, [text, Text(""), *conclusion], width, summary, page)


def expectation_lines(runs: Sequence[RunFindings], console: Console, width: int = 0) -> Group:
    """Return an indented line for each expectation of ``runs``, in the console's encoding."""
    lines = (
        _wrap(text, width or console.width, "  ", "    ") for _, text in name_expectations(runs)
    )
    return Group(*(Text(_encodable(line, console)) for line in lines))


def _wrap(text: str, width: int, first_indent: str = "", indent: str = "") -> str:
    """Break ``text`` into lines, but never between a number and its unit."""
    wrapped = fill(
        formats.join_units(text),
        width,
        initial_indent=first_indent,
        subsequent_indent=indent,
        break_on_hyphens=False,
    )
    return wrapped.replace(formats.NO_BREAK_SPACE, " ")


def _encodable(text: str, console: Console) -> str:
    """Replace the symbols that an ASCII terminal would turn into a UnicodeEncodeError."""
    if "utf" in console.encoding.lower():
        return text
    return text.translate(_ASCII).encode(console.encoding, "replace").decode(console.encoding)


def _print_with_footer(
    console: Console,
    parts: Iterable[RenderableType],
    width: int,
    summary: Summary,
    page: str | None,
) -> None:
    """Print ``parts``, the report path and the command to reproduce."""
    with console.capture() as capture:
        console.print(Group(*parts), width=width)
        command = simulate_command([summary.run]) if summary.too_busy else ""
        footer = [f"Try: {command}"] if command else []
        footer += [f"Report: {page}"] if page else []
        # Users copy these lines, and a truncated or wrapped command would fail.
        for line in [*footer, f"Reproduce: {summary.run.again}"]:
            console.print(Text(line), soft_wrap=True)
    text = "".join(line.rstrip(" ") + "\n" for line in capture.get().splitlines())
    console.file.write(_encodable(text, console))
    console.file.flush()


def _busy_machine_parts(summary: Summary, width: int) -> Iterable[RenderableType]:
    """Yield the results that do not depend on timing, then one line on the busy machine."""
    if answer := " ".join(summary.run.answer.replace(BUSY_MACHINE_WARNING, "").split()):
        yield Text(_wrap(answer, width), style="bold")
    for caveat in [c for c in summary.caveats if c.serious and not c.about_load][:WARNINGS_MAX]:
        yield Text.assemble(("!", "bold yellow"), f"  {caveat}")
    if summary.run.verdict is Verdict.VIOLATED:
        yield Text(summary.verdict_sentence)
        for verdict, text in name_expectations([summary.run]):
            if verdict is Verdict.VIOLATED:
                yield Text(_wrap(text, width, "  ", "    "))
    yield Text(BUSY_MACHINE_WARNING, style="bold")


def _short_summary_parts(summary: Summary, width: int) -> Iterable[RenderableType]:
    yield Text(_wrap(summary.run.answer or summary.verdict_sentence, width), style="bold")
    for caveat in [mark for mark in summary.caveats if mark.serious][:WARNINGS_MAX]:
        yield Text.assemble(("!", "bold yellow"), f"  {caveat}")
    yield Text("")
    if summary.headline_rows:
        table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0))
        table.add_column("")
        titles = [head.title for head in summary.heads]
        available = width - max(len(row.label) for row in summary.headline_rows)
        column_width = max(available // len(titles) - 2, CONFIGURATION_WIDTH_MIN)
        for head in terminal_headings(titles, summary.configurations, column_width):
            table.add_column(head, justify="right")
        for row in summary.headline_rows:
            table.add_row(row.label, *map(row.text, summary.run.sides))
        yield table
        yield Text("")
    for remark in summary.remarks:
        yield Text(remark)
