"""Lays out a table of numbers as lines of text. Runs, variants and suites all use this layout.

To make a table fit, it first wraps the headings, then the labels of the rows, and then values that
are longer than a figure. Only columns that still don't fit follow below, in another block.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby, zip_longest

from rich.cells import cell_len

from replication.report.documents.cells import align_left, align_right, wrap_cells
from replication.report.documents.model import (
    Cell,
    Line,
    Span,
    Style,
    Table,
    indent_of,
    is_heading,
    lines_of,
    plain_text,
)
from replication.wording.printable import NO_BREAK_SPACE, escape_unprintable, join_units

GAP = 2
INDENT = "  "
_LABEL_WIDTH_MIN = 10
_WRAPPED_LABEL_WIDTH_MIN = 20  # with less room, a long label stands above its values instead
FIGURE_WIDTH_MAX = 18  # a longer value is a phrase, which may be wrapped
_HEADING_LINES_MAX = 4
_AFTER_PUNCTUATION = re.compile(r"(?<=[a-z0-9][-_=,:/])(?=.)")  # where a long name may be broken
_Alignment = Callable[[str, int], str]


@dataclass(frozen=True, slots=True)
class TextBlock:
    """The columns that stand side by side: their headings, and the lines of each row."""

    headings: list[Line]
    rows: list[list[Line]]

    @property
    def lines(self) -> list[Line]:
        return [*self.headings, *(line for row in self.rows for line in row)]


@dataclass(slots=True)
class _Column:
    position: int  # in a row of the table
    group: str
    heading: list[str]
    width: int  # without the gap before it


def lay_out(table: Table, width: int) -> list[TextBlock]:
    """Return the blocks of a table for ``width`` columns; usually there is one."""
    widest_label = max(
        (_label_width(row[0]) for row in table.rows if not is_heading(row)), default=0
    )
    widest_label = max(widest_label, _label_width(table.columns[0]))
    room = width - min(widest_label, _LABEL_WIDTH_MIN)
    columns = _narrowest_columns(table, wraps_phrases=False)
    if _total_width(columns) > width - min(widest_label, _WRAPPED_LABEL_WIDTH_MIN):
        columns = _narrowest_columns(table, wraps_phrases=True)
    blocks = []
    for own in _split(columns, room):
        _widen_for_words(own, width - min(widest_label, _WRAPPED_LABEL_WIDTH_MIN))
        _widen_for_lines(own, width - widest_label)
        if table.is_left_aligned:
            _fill_width(own, width - widest_label)
        label_width = max(min(widest_label, width - _total_width(own)), 0)
        align = align_left if table.is_left_aligned else align_right
        headings = _heading_lines(table.columns[0], own, label_width, align)
        if table.is_left_aligned:
            headings.append([Span("─" * (label_width + _total_width(own)))])
        rows = [_row_lines(table, row, own, label_width, width) for row in table.rows]
        blocks.append(TextBlock(headings, rows))
    return blocks


def _texts(cell: Cell) -> list[str]:
    return [join_units(escape_unprintable(plain_text(line))) for line in lines_of(cell)]


def _label_width(label: Cell) -> int:
    return len(INDENT) * indent_of(label) + cell_len(" ".join(_texts(label)))


def _longest_word(texts: Sequence[str]) -> int:
    return max((cell_len(word) for text in texts for word in text.split(" ")), default=0)


def _total_width(columns: Sequence[_Column]) -> int:
    return sum(GAP + column.width for column in columns)


def _narrowest_columns(table: Table, *, wraps_phrases: bool) -> list[_Column]:
    columns = []
    for position, head in enumerate(table.columns[1:], 1):
        values = [text for row in table.rows for text in _texts(row[position])]
        width = max(map(cell_len, values), default=0)
        if wraps_phrases:
            width = min(width, max(FIGURE_WIDTH_MAX, _longest_word(values)))
        heading = _texts(head)
        pieces = [_AFTER_PUNCTUATION.sub(" ", text) for text in heading]
        width = max(width, _longest_word(pieces), 1)
        group = _texts(table.groups[position - 1]) if table.groups else []
        columns.append(_Column(position, "".join(group), heading, width))
    return columns


def _split(columns: Sequence[_Column], room: int) -> list[list[_Column]]:
    blocks: list[list[_Column]] = [[]]
    for column in columns:
        if blocks[-1] and _total_width([*blocks[-1], column]) > room:
            blocks.append([])
        blocks[-1].append(column)
    return blocks


def _groups(columns: Sequence[_Column]) -> Iterator[tuple[str, list[_Column]]]:
    for name, members in groupby(columns, key=lambda column: column.group):
        yield name, [*members]


def _widen(column: _Column, missing: int, columns: Sequence[_Column], room: int) -> None:
    if missing > 0 and _total_width(columns) + missing <= room:
        column.width += missing


def _widen_for_words(columns: Sequence[_Column], room: int) -> None:
    """Widen the columns within ``room``, so that no word of a heading is broken."""
    for column in columns:
        _widen(column, _longest_word(column.heading) - column.width, columns, room)
    for name, members in _groups(columns):
        _widen(members[0], _longest_word([name]) + GAP - _total_width(members), columns, room)


def _widen_for_lines(columns: Sequence[_Column], room: int) -> None:
    """Widen the columns within ``room``, so that their headings take as few lines as possible."""
    for height in range(_HEADING_LINES_MAX, 0, -1):
        for column in columns:
            needed = column.width
            while any(len(_wrap_heading(text, needed)) > height for text in column.heading):
                needed += 1
            _widen(column, needed - column.width, columns, room)
    for name, members in _groups(columns):
        _widen(members[0], cell_len(name) + GAP - _total_width(members), columns, room)


def _fill_width(columns: Sequence[_Column], room: int) -> None:
    """Share the rest of ``room`` among the columns, beginning with the narrowest."""
    while columns and _total_width(columns) < room:
        min(columns, key=lambda column: column.width).width += 1


def _wrap_value(text: str, width: int, *, is_left_aligned: bool) -> list[str]:
    """Wrap a line of a cell. On the left, an indent shows which lines continue another."""
    lines = wrap_cells(text, width)
    if not is_left_aligned or len(lines) < 2:
        return lines
    clause, comma, rest = text.partition(", ")
    if comma and cell_len(clause) < width:
        lines = [f"{clause},", rest]
    return [lines[0], *(f" {line}" for line in wrap_cells(" ".join(lines[1:]), width - 1))]


def _wrap_heading(text: str, width: int) -> list[str]:
    lines = []
    for line in wrap_cells(text, max(width, _longest_word([text]))):
        if cell_len(line) <= width:
            lines.append(line)
        else:
            lines += _wrap_long_line(line, width)
    return lines


def _wrap_long_line(line: str, width: int) -> list[str]:
    """Break a line at spaces, and within a name such as "election_timeout=1s"."""
    lines = [""]
    for word in line.split(" "):
        for index, piece in enumerate(_AFTER_PUNCTUATION.split(word)):
            joined = f"{lines[-1]}{'' if index else ' '}{piece}".lstrip(" ")
            if cell_len(joined) <= width:
                lines[-1] = joined
            else:
                lines += wrap_cells(piece, width)
    return [*filter(None, lines)]


def _heading_lines(
    corner: Cell, columns: Sequence[_Column], label_width: int, align: _Alignment
) -> list[Line]:
    """Return the names of the groups, and below them the headings of the columns."""
    groups = []
    for name, members in _groups(columns):
        width = _total_width(members) - GAP
        texts = _wrap_heading(name, width)
        if texts and len(members) > 1:
            texts = [*(text.center(width) for text in texts[:-1]), _with_rule(texts[-1], width)]
        groups.append((texts, width))
    own = []
    for column in columns:
        texts = [line for text in column.heading for line in _wrap_heading(text, column.width)]
        own.append((texts, column.width))
    texts = [*_bottom_aligned(groups, align), *_bottom_aligned(own, align)]
    labels = wrap_cells(" ".join(_texts(corner)), max(label_width, 1))
    rows = [*zip_longest(labels[::-1], texts[::-1], fillvalue="")]
    return [[_span(align_left(label, label_width) + text, "strong")] for label, text in rows[::-1]]


def _with_rule(text: str, width: int) -> str:
    """Return ``text`` between lines that show which columns it spans, if there is room."""
    length = width - cell_len(text) - 2
    return f"{'─' * (length // 2)} {text} {'─' * (length - length // 2)}" if length > 1 else text


def _bottom_aligned(
    headings: Sequence[tuple[Sequence[str], int]], align: _Alignment
) -> Iterator[str]:
    for depth in range(max((len(texts) for texts, _ in headings), default=0), 0, -1):
        line = ""
        for texts, width in headings:
            line += " " * GAP + align(texts[-depth] if depth <= len(texts) else "", width)
        yield line.rstrip()


def _row_lines(
    table: Table, row: Sequence[Cell], columns: Sequence[_Column], label_width: int, width: int
) -> list[Line]:
    style = _style(row[0])
    if is_heading(row):
        lines: list[Line] = [[_span(text, style)] for text in _wrap_label(row[0], width)]
        begins_section = row is not table.rows[0] and not indent_of(row[0])
        return [[], *lines] if table.is_spaced and begins_section else lines
    values: list[list[str]] = []
    for column in columns:
        values.append([])
        for text in _texts(row[column.position]):
            values[-1] += _wrap_value(text, column.width, is_left_aligned=table.is_left_aligned)
    # A label may also use the padding of the first value.
    first = max(map(cell_len, values[0]), default=0) if columns else 0
    room = label_width + (columns[0].width - first if columns and not table.is_left_aligned else 0)
    *above, last = _wrap_label(row[0], room if room >= _WRAPPED_LABEL_WIDTH_MIN else width)
    labels = [last]
    if cell_len(last) > room:
        above, labels = [*above, last], []
    elif table.is_left_aligned and all(cell_len(text) <= room for text in above):
        above, labels = [], [*above, last]
    lines = [[_span(text, style)] for text in above]
    for label, *figures in zip_longest(labels, *values, fillvalue=""):
        line = [_span(label, style)]
        end, used = label_width, cell_len(label)
        for column, text in zip(columns, figures, strict=True):
            end += GAP + column.width
            if text:
                stop = end - column.width + cell_len(text) if table.is_left_aligned else end
                line.append(_span(align_right(text, stop - used), _style(row[column.position])))
                used = stop
        lines.append(line)
    return lines


def _wrap_label(label: Cell, width: int) -> list[str]:
    indent, text = INDENT * indent_of(label), " ".join(_texts(label))
    if cell_len(indent + text) <= width:
        return [indent + text]
    first, *others = wrap_cells(text, max(width - len(indent + INDENT), 1)) or [""]
    return [indent + first, *(indent + INDENT + line for line in others)]


def _style(cell: Cell) -> Style:
    lines = lines_of(cell)
    return lines[0][0].style if lines else ""


def _span(text: str, style: Style) -> Span:
    return Span(text.replace(NO_BREAK_SPACE, " "), style)
