"""Lays out a table whose values are never wrapped. Columns that don't fit form further blocks."""

from collections.abc import Iterator, Sequence
from itertools import zip_longest

from rich.cells import cell_len

from replication.report.documents.cells import align_left, align_right, wrap_cells
from replication.report.documents.formats import escape_unprintable
from replication.report.documents.grouped_columns import INDENT, cell_text, wrap_label
from replication.report.documents.model import Cell, Line, Span, Table, lines_of, plain_text

_GAP = 2
_LABEL_WIDTH_MIN = 26  # longer labels may wrap to make room for another column
_NARROW_LABEL_WIDTH = 12  # a terminal that has no more room for the labels cuts no value
_HEADING_WIDTH_MAX = 22


def lay_out_unwrapped(table: Table, width: int) -> Iterator[Line]:
    """Yield the blocks of ``table``, for a terminal of ``width`` columns."""
    labels = [row[0] for row in table.rows]
    label_width = max(map(_label_width, labels))
    columns = []
    for index, head in enumerate(table.columns[1:], 1):
        values = [cell_text(row[index]) for row in table.rows]
        columns.append(_Column(head, values))
    blocks = _divide(columns, width - min(label_width, _LABEL_WIDTH_MIN))
    for position, block in enumerate(blocks):
        if position:
            yield []
        room = width - sum(column.width for column in block)
        yield from _lay_out_block(labels, block, max(min(room, label_width), _NARROW_LABEL_WIDTH))


class _Column:
    """The lines of a heading, and the values below them."""

    def __init__(self, head: Cell, values: Sequence[str]) -> None:
        self.values = values
        widest = max(map(cell_len, values))
        self.heading: list[str] = []
        for line in lines_of(head):
            text = escape_unprintable(plain_text(line))
            self.heading += wrap_cells(text, max(widest, _HEADING_WIDTH_MAX))
        self.width = _GAP + max([widest, *map(cell_len, self.heading)])


def _label_width(label: Cell) -> int:
    is_indented = isinstance(label, Span) and label.style == "indented"
    return cell_len(cell_text(label)) + (len(INDENT) if is_indented else 0)


def _divide(columns: Sequence[_Column], room: int) -> list[list[_Column]]:
    blocks: list[list[_Column]] = []
    for column in columns:
        if blocks and sum(each.width for each in blocks[-1]) + column.width <= room:
            blocks[-1].append(column)
        else:
            blocks.append([column])
    return blocks


def _lay_out_block(labels: Sequence[Cell], block: Sequence[_Column], room: int) -> Iterator[Line]:
    def join(texts: Sequence[str]) -> str:
        return "".join(align_right(t, column.width) for t, column in zip(texts, block, strict=True))

    # The headings end on the same line.
    headings = [*zip_longest(*(column.heading[::-1] for column in block), fillvalue="")]
    for texts in reversed(headings):
        yield [Span(" " * room), Span(join(texts), "strong")]
    for index, label in enumerate(labels):
        *above, last = wrap_label(label, room)
        yield from ([span] for span in above)
        values = join([column.values[index] for column in block])
        yield [Span(align_left(last.text, room), last.style), Span(values)]
