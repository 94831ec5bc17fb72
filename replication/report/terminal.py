"""Prints a run's summary in the terminal: headline, main metrics and the HTML report's path.

``--full`` prints every metric and the reasons for every verdict instead, by rendering the first
part of the Markdown report.

Every verdict is given as text and symbol, so NO_COLOR and pipes lose no information. Text from a
run is never interpreted as markup.
"""

from collections.abc import Iterable

from rich.console import Console, Group, RenderableType
from rich.markdown import Markdown
from rich.table import Table
from rich.text import Text

from replication.report import formats
from replication.report.configurations import terminal_headings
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
    _print_with_footer(console, _short_summary_parts(summary, width), width, summary, page)


def print_summary(console: Console, summary: Summary, page: str | None = None) -> None:
    """Print every metric and verdict."""
    width = min(console.width, FULL_WIDTH_MAX)
    text = Markdown(render_markdown(summary, whole=False), hyperlinks=False)
    _print_with_footer(console, [text, Text("")], width, summary, page)


def _print_with_footer(
    console: Console,
    parts: Iterable[RenderableType],
    width: int,
    summary: Summary,
    page: str | None,
) -> None:
    """Print ``parts``, the expectation results, the report path and the command to reproduce."""
    with console.capture() as capture:
        console.print(Group(*parts), width=width)
        if summary.conclusion:
            console.print(Text(summary.conclusion), width=width)
        # Users copy these lines, and a truncated or wrapped command would fail.
        for line in ([f"Report: {page}"] if page else []) + [f"Reproduce: {summary.run.again}"]:
            console.print(Text(line), soft_wrap=True)
    text = "".join(line.rstrip(" ") + "\n" for line in capture.get().splitlines())
    if "utf" not in console.encoding.lower():
        # An ASCII terminal must not turn a verdict into a UnicodeEncodeError.
        text = text.translate(_ASCII).encode(console.encoding, "replace").decode(console.encoding)
    console.file.write(text)
    console.file.flush()


def _short_summary_parts(summary: Summary, width: int) -> Iterable[RenderableType]:
    yield Text(summary.run.answer or summary.verdict_sentence, style="bold")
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
