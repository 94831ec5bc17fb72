"""Prints the blocks of a document in a terminal.

Every verdict is also given as text, so NO_COLOR and pipes lose no information. Text is never
interpreted as markup.
"""

from collections.abc import Iterable, Sequence
from io import StringIO
from itertools import chain

import rich.table
import rich.text
from rich.console import Console

from replication.report.documents.formats import (
    NO_BREAK_SPACE,
    TIMES_SIGN,
    escape_unprintable,
    join_units,
)
from replication.report.documents.grouped_columns import lay_out_groups
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Chart,
    Command,
    Details,
    Drawing,
    Heading,
    Line,
    Paragraph,
    Span,
    Table,
    Text,
    lines_of,
    plain_text,
    spans_of,
)
from replication.report.documents.row_groups import lay_out_row_groups
from replication.report.documents.unwrapped_columns import lay_out_unwrapped
from replication.wording.amounts import DASH

WIDTH_MAX = 100  # longer lines are hard to follow across
COLUMN_GAP = 2
BARS = "▁▂▃▄▅▆▇█"
_LABEL_WIDTH_MIN = 16  # with less room for the labels, a table is printed in parts
_NUMBER_WIDTH_MIN = 16
_STYLES = {"strong": "bold", "note": "dim", "held": "green", "failed": "red", "unclear": "yellow"}
# Rich breaks lines at a no-break space too. This character is unprintable, so no text has it.
_JOINER = "\ue000"
_ASCII = str.maketrans(
    {"✔": "+", "✘": "x", "○": "o", "µ": "u", "…": "...", DASH: "-", TIMES_SIGN: "x"}
    | {"≥": ">", "≤": "<"}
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
                _print_wrapped(console, caption, "", "  ")
            console.print()
        case Details() if block.blocks:
            for part in (Heading(block.title), *block.blocks):
                _print_block(console, part)


def _print_wrapped(console: Console, text: Text, first_indent: str = "", indent: str = "") -> None:
    width = max(min(console.width, WIDTH_MAX) - len(indent), 20)
    for number, line in enumerate(_styled(text).wrap(console, width)):
        line.rstrip()
        console.print(rich.text.Text(indent if number else first_indent) + line, soft_wrap=True)


def _print_table(console: Console, table: Table) -> None:
    width = min(console.width, WIDTH_MAX)
    console.print()
    _print_wrapped(console, Span(table.title, "strong"))
    if table.has_row_groups:
        for line in chain(*lay_out_row_groups(table, width)):
            console.print(_styled(line), soft_wrap=True)
    elif table.groups or table.is_unwrapped:
        lay_out = lay_out_groups if table.groups else lay_out_unwrapped
        for line in lay_out(table, width):
            console.print(_styled(line), soft_wrap=True)
    else:
        _print_columns(console, table, width)
    _print_wrapped(console, Span(plain_text(table.note), "note"))
    console.print()


def _print_columns(console: Console, table: Table, width: int) -> None:
    heads, *rows = ([*map(_cell, row)] for row in (table.columns, *table.rows))
    for part in _split_columns(console, table, [heads, *rows], width):
        own_heads, *own_rows = ([row[index] for index in (0, *part)] for row in (heads, *rows))
        if part and part[0] > 1:
            console.print()
        console.print(_lay_out(console, table, own_heads, own_rows, width), width=width)


def _split_columns(
    console: Console, table: Table, lines: Sequence[Sequence[rich.text.Text]], width: int
) -> list[list[int]]:
    """Divide the columns of numbers into parts that leave room for the labels of the rows."""
    labels, *columns = zip(*lines, strict=True)
    if table.content != "numbers":
        return [[*range(1, len(columns) + 1)]]
    room = width - min(max(console.measure(each).maximum for each in labels), _LABEL_WIDTH_MIN)
    parts: list[list[int]] = [[]]
    used = 0
    for index, cells in enumerate(columns, 1):
        needed = _least_width(console, cells) + COLUMN_GAP
        if parts[-1] and used + needed > room:
            parts.append([])
            used = 0
        parts[-1].append(index)
        used += needed
    return parts


def _least_width(
    console: Console, cells: Sequence[rich.text.Text], value_width_max: int = _NUMBER_WIDTH_MIN
) -> int:
    """Return the width of a column of numbers at which no word and no short value is broken."""
    longest_word = max(console.measure(cell).minimum for cell in cells)
    longest_value = max(console.measure(cell).maximum for cell in cells[1:])
    return max(longest_word, min(longest_value, value_width_max))


def _lay_out(
    console: Console,
    table: Table,
    heads: Sequence[rich.text.Text],
    rows: Sequence[Sequence[rich.text.Text]],
    width: int,
) -> rich.table.Table:
    printed = rich.table.Table(box=None, pad_edge=False, padding=(0, COLUMN_GAP, 0, 0))
    printed.add_column(heads[0], overflow="fold")
    # Headings and ranges wrap before the labels of the rows do.
    label_width = max(console.measure(row[0]).maximum for row in rows)
    room = (width - label_width) // max(len(heads) - 1, 1) - COLUMN_GAP
    columns = [*zip(heads, *rows, strict=True)][1:]
    unbroken = [_least_width(console, cells, value_width_max=width) for cells in columns]
    values_fit = label_width + sum(unbroken) + COLUMN_GAP * len(columns) <= width
    for head, cells, needed in zip(heads[1:], columns, unbroken, strict=True):
        if table.content == "numbers":
            widest = max(room, needed if values_fit else _least_width(console, cells))
            printed.add_column(head, justify="right", max_width=widest, overflow="fold")
        else:
            printed.add_column(head, overflow="fold")
    for row in rows:
        printed.add_row(*row)
    return printed


def _cell(cell: Cell) -> rich.text.Text:
    """Return the lines of a cell. A note after a value, such as its range, gets its own line."""
    lines: list[Text] = []
    for *spans, last in lines_of(cell):
        has_note = last.style == "note" and last.text.startswith(" ")
        lines += [spans, Span(last.text.lstrip(), "note")] if has_note else [[*spans, last]]
    return rich.text.Text("\n").join(map(_styled, lines))


def _styled(text: Text) -> rich.text.Text:
    """Return a line that is never broken between a number and its unit."""
    styled = rich.text.Text()
    for span in spans_of(text):
        joined = join_units(escape_unprintable(span.text)).replace(NO_BREAK_SPACE, _JOINER)
        styled.append(joined, _STYLES.get(span.style, ""))
    return styled
