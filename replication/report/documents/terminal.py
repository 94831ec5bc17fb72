"""Prints the blocks of a document in a terminal.

Every verdict is also given as text, so NO_COLOR and pipes lose no information. Text is never
interpreted as markup.
"""

from collections.abc import Iterable
from dataclasses import replace
from io import StringIO
from math import ceil

import rich.box
import rich.table
import rich.text
from rich.cells import cell_len
from rich.console import Console

from replication.report.documents.aligned_table import GAP, INDENT, lay_out
from replication.report.documents.cells import align_left
from replication.report.documents.formats import TIMES_SIGN
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Chart,
    Command,
    Details,
    Drawing,
    Facts,
    Heading,
    Line,
    Paragraph,
    Span,
    Table,
    Text,
    indent_of,
    lines_of,
    plain_text,
    spans_of,
)
from replication.wording.amounts import DASH
from replication.wording.printable import NO_BREAK_SPACE, escape_unprintable, join_units

WIDTH_MAX = 100  # longer lines are hard to follow across
BARS = "▁▂▃▄▅▆▇█"
_FACT_LABEL_WIDTH_MAX = 22  # the text of a longer label does not begin in the common column
_CELL_LABEL_WIDTH, _CELL_WIDTH_MIN = 18, 20
_STYLES = {"strong": "bold", "note": "dim", "held": "green", "failed": "red", "unclear": "yellow"}
_STYLES |= {"lost": "bold red", "overwritten": "magenta", "given-up": "blue"}
# Rich breaks lines at a no-break space too. This character is unprintable, so no text has it.
_JOINER = "\ue000"
_ASCII = str.maketrans(
    {"✔": "+", "✘": "x", "○": "o", "µ": "u", "…": "...", DASH: "-", TIMES_SIGN: "x"}
    | {"≥": ">", "≤": "<", "─": "-", "→": "->"}
    | dict(zip(BARS, "_.:-=+*#", strict=True))
)


def print_blocks(blocks: Iterable[Block], console: Console | None = None) -> None:
    """Print ``blocks``, with an empty line before each heading and around each table."""
    console = console or Console()
    with console.capture() as capture:
        for block in blocks:
            _print_block(console, block)
    text, was_empty = "", True
    for line in capture.get().replace(_JOINER, " ").splitlines():
        if line.strip() or not was_empty:
            text += line.rstrip(" ") + "\n"
        was_empty = not line.strip()
    _write(text, console)


def print_lines(lines: Iterable[Line], console: Console) -> None:
    """Print lines that are already laid out, without wrapping them."""
    with console.capture() as capture:
        for line in lines:
            console.print(render_lines([line], console), overflow="ignore", crop=False)
    _write(capture.get(), console)


def render_lines(lines: Iterable[Line], console: Console) -> rich.text.Text:
    """Return lines for ``console``, which crops them at its edge."""
    text = rich.text.Text(no_wrap=True, overflow="crop")
    for number, line in enumerate(lines):
        text.append("\n" if number else "")
        for span in line:
            printable = _encodable(escape_unprintable(span.text), console)
            text.append(printable, _STYLES.get(span.style, ""))
    return text


def _write(text: str, console: Console) -> None:
    console.file.write(_encodable(text, console))
    console.file.flush()


def _encodable(text: str, console: Console) -> str:
    if "utf" in console.encoding.lower():
        return text
    return text.translate(_ASCII).encode(console.encoding, "replace").decode(console.encoding)


def blocks_to_text(blocks: Iterable[Block], width: int = WIDTH_MAX) -> str:
    """Return what a terminal shows for ``blocks``, without colours."""
    stream = StringIO()
    # Without a height, Rich asks the terminal for its size for every line.
    console = Console(
        file=stream,
        width=width,
        height=25,
        color_system=None,
        force_jupyter=False,
        legacy_windows=False,
    )
    print_blocks(blocks, console)
    return stream.getvalue()


def _print_block(console: Console, block: Block) -> None:
    match block:
        case Heading():
            console.print()
            _print_wrapped(console, [Span(s.text, "strong") for s in spans_of(block.text)])
        case Paragraph(role="warning"):
            _print_wrapped(console, [Span("! ", "unclear"), *spans_of(block.line)], "", "  ")
        case Paragraph(role="conclusion"):
            _print_wrapped(console, block.line, "", "  ")
        case Paragraph():
            _print_wrapped(console, block.line)
        case Bullets():
            for line in block.lines:
                _print_wrapped(console, line, "  ", "    ")
        case Facts():
            _print_facts(console, block)
        case Command():
            text = f"{block.label}: {block.text}" if block.label else f"  {block.text}"
            console.print(rich.text.Text(escape_unprintable(text)), soft_wrap=True)
        case Table() if block.rows:
            _print_table(console, block)
        case Table() if block.is_shown:
            title = [Span(f"{block.title}: ", "strong")] if block.title else []
            _print_wrapped(console, [*title, Span(plain_text(block.note), "note")])
        case Chart() if table := block.as_table():
            _print_block(console, table)
        case Drawing():
            console.print()
            for line in block.lines:
                console.print(_styled(line), soft_wrap=True)
            for caption in block.captions:
                _print_wrapped(console, caption)
        case Details() if block.blocks:
            for part in (Heading(block.title), *block.blocks):
                _print_block(console, part)


def _print_wrapped(console: Console, text: Text, first_indent: str = "", indent: str = "") -> None:
    width = max(min(console.width, WIDTH_MAX) - len(indent), 20)
    for number, line in enumerate(_styled(text).wrap(console, width)):
        line.rstrip()
        console.print(rich.text.Text(indent if number else first_indent) + line, soft_wrap=True)


def _print_facts(console: Console, facts: Facts) -> None:
    labels = [INDENT * label.indent + escape_unprintable(label.text) for label, _ in facts.entries]
    widths = [cell_len(label) for label in labels]
    start = GAP + max((each for each in widths if each <= _FACT_LABEL_WIDTH_MAX), default=0)
    console.print()
    for label, (_, text) in zip(labels, facts.entries, strict=True):
        lead = align_left(label + " " * GAP, start)
        if cell_len(lead) > start and cell_len(lead + text) > min(console.width, WIDTH_MAX):
            _print_wrapped(console, label)
            lead = " " * start
        _print_wrapped(console, text, lead, " " * start)
    console.print()


def _print_table(console: Console, table: Table) -> None:
    width = min(console.width, WIDTH_MAX)
    console.print()
    _print_wrapped(console, Span(table.title, "strong"))
    if table.content == "numbers":
        for position, block in enumerate(lay_out(table, width)):
            for line in [[], *block.lines] if position else block.lines:
                console.print(_styled(line), soft_wrap=True)
    elif table.content == "cells":
        fitting = max((width - _CELL_LABEL_WIDTH) // _CELL_WIDTH_MIN, 1)
        total = len(table.columns) - 1
        count = ceil(total / ceil(total / fitting))  # four columns become two and two
        for start in range(1, len(table.columns), count):
            columns, *rows = (
                [r[0], *r[start : start + count]] for r in (table.columns, *table.rows)
            )
            console.print(
                _table_of_cells(replace(table, columns=columns, rows=rows), width), width=width
            )
            console.print()
    else:
        console.print(_wrapped_table(table), width=width)
    if table.is_spaced:
        console.print()
    _print_wrapped(console, Span(plain_text(table.note), "note"))
    console.print()


def _table_of_cells(table: Table, width: int) -> rich.table.Table:
    """Return a table whose columns have the same widths as those of every other such table."""
    printed = _wrapped_table(table)
    printed.box, printed.show_edge, printed.padding = rich.box.SIMPLE_HEAD, False, (0, 1, 0, 0)
    label, *columns = printed.columns
    # Each cell's width includes the gap before it. The label gives way if the cells are narrow.
    cell_width = max((width - _CELL_LABEL_WIDTH) // len(columns), _CELL_WIDTH_MIN + 1)
    label.width = max(width - len(columns) * cell_width, 1)
    for column in columns:
        column.width = cell_width - GAP
    return printed


def _wrapped_table(table: Table) -> rich.table.Table:
    """Return a table of prose, whose cells Rich wraps."""
    printed = rich.table.Table(box=None, pad_edge=False, padding=(0, GAP, 0, 0))
    for head in table.columns:
        printed.add_column(_cell(head), overflow="fold")
    for label, *cells in table.rows:
        printed.add_row(
            rich.text.Text(INDENT * indent_of(label)) + _cell(label), *map(_cell, cells)
        )
    return printed


def _cell(cell: Cell) -> rich.text.Text:
    return rich.text.Text("\n").join(map(_styled, lines_of(cell)))


def _styled(text: Text) -> rich.text.Text:
    """Return a line that is never broken between a number and its unit."""
    styled = rich.text.Text()
    for span in spans_of(text):
        joined = join_units(escape_unprintable(span.text)).replace(NO_BREAK_SPACE, _JOINER)
        styled.append(joined, _STYLES.get(span.style, ""))
    return styled
