"""Finds the rows and cells of a CSV or JSON Lines history with one operation per line."""

import codecs
import csv
import re
from collections.abc import Callable
from dataclasses import dataclass
from io import StringIO
from operator import attrgetter
from typing import Any

import numpy as np

from replication.checker.bulk.arrays import Ints, concatenated_ranges
from replication.checker.formats.columnar.spans import Buffer, Spans, UnsupportedInputError
from replication.checker.formats.comments import OPERATION_CELLS_MIN
from replication.checker.formats.mapping import NameMapping
from replication.checker.formats.sources import HistorySource
from replication.checker.formats.tables import find_header
from replication.checker.view import Mask

_HEAD_BYTES = 100_000
_JSON_FIELDS_MAX = 64
_FLAT_OBJECT = re.compile(r'\{ *"[^{}\n]*\}\n')


@dataclass(slots=True)
class Table:
    """The rows of a history file, and the location of their cells."""

    names: list[str]  # of the columns
    header: str  # the lines before the first row
    rows: Spans
    lines: Ints  # the line number of each row
    # Returns the cells of a column. CSV cells exclude the quotes and spaces around them. JSON cells
    # are compact JSON, and are empty if the field is missing.
    cells: Callable[[int], Spans]
    is_json: bool

    def excerpt(self, rows: Ints) -> str:
        """Return the text of a file that has only these ``rows``."""
        data, spans = self.rows.buffer.data, self.rows[rows]
        lines = map(data.__getitem__, map(slice, spans.begin.tolist(), spans.end.tolist()))
        return self.header + b"\n".join(lines).decode() + "\n"


def split_table(source: HistorySource, mapping: NameMapping) -> Table:
    """Find the cells of a history file. Raises UnsupportedInputError unless it is a plain table."""
    with source.stream() as stream:
        head = stream.read(_HEAD_BYTES).decode("utf-8-sig", "ignore").replace("\r\n", "\n")
    if _FLAT_OBJECT.match(head):
        return _split_json_lines(_read_text(source))
    detected = find_header(head, mapping)
    if detected is None:
        raise UnsupportedInputError("the file is not a table")
    header_line, separator = detected
    return _split_csv(_read_text(source), [*StringIO(head, newline="")][:header_line], separator)


def _read_text(source: HistorySource) -> Buffer:
    """Return the text without a byte order mark, with a line feed at the end of every line."""
    with source.stream() as stream:
        content = stream.read().removeprefix(codecs.BOM_UTF8)
    if b"\r" in content:
        content = content.replace(b"\r\n", b"\n")
    # Any line with ":invoke" may make the file a Jepsen log.
    if b"\r" in content or b"\0" in content or (b":" in content and b":invoke" in content):
        raise UnsupportedInputError("the file has unusual characters, or is a log")
    try:
        if not content.isascii():
            content.decode()
    except UnicodeDecodeError:
        raise UnsupportedInputError("the file is not UTF-8") from None
    return Buffer(content, b"" if content.endswith(b"\n") else b"\n")


def _split_csv(buffer: Buffer, header_lines: list[str], separator: str) -> Table:
    if not all(line.endswith("\n") for line in header_lines):
        raise UnsupportedInputError("the header has unusual line breaks")
    header = "".join(header_lines)
    names = next(csv.reader(header_lines[-1:], delimiter=separator))
    start = Buffer.START + len(header.encode())
    has_quotes, has_spaces, has_comments = (buffer.data.find(char, start) >= 0 for char in b'" #')
    lines = buffer.lines(start)
    is_row = lines.size > 0
    if has_comments:
        is_row &= buffer.bytes[lines.begin] != ord("#")
    rows = lines if is_row.all() else lines[is_row]
    if not len(rows):
        raise UnsupportedInputError("the table is empty")
    # For each column but the last, the offset of the separator after it.
    ends = np.empty((len(names) - 1, len(rows)), np.int64)
    done = 0
    for block in lines.blocks():
        marks = _find_separators(lines[block], separator, has_quotes)
        widths = np.diff(np.searchsorted(marks, lines.end[block]), prepend=0)
        if (widths[is_row[block]] != len(ends)).any():
            raise UnsupportedInputError("the rows do not match the header")
        if has_comments:
            if (widths[~is_row[block]] + 1 >= OPERATION_CELLS_MIN).any():
                raise UnsupportedInputError("a line that starts with # may be an operation")
            marks = marks[np.repeat(is_row[block], widths)]
        ends[:, done : (done := done + len(marks) // len(ends))] = marks.reshape(-1, len(ends)).T

    def cells(column: int) -> Spans:
        begin = ends[column - 1] + 1 if column else rows.begin
        spans = Spans(buffer, begin, ends[column] if column < len(ends) else rows.end)
        spans = spans.stripped() if has_spaces else spans
        if has_quotes and (quoted := spans.enclosed('"', '"')).any():
            spans = spans.shrunk(quoted)
        return spans

    if has_comments and _may_be_comment(cells(0)).any():
        raise UnsupportedInputError("a comment may be indented or quoted")
    return Table(names, header, rows, np.flatnonzero(is_row) + len(header_lines) + 1, cells, False)


def _may_be_comment(first_cells: Spans) -> Mask:
    first = first_cells.buffer.bytes[first_cells.begin]
    unusual: Mask = (first == ord("#")) | (first <= ord(" ")) | (first > ord("~"))
    return unusual & (first_cells.size > 0)


def _find_separators(lines: Spans, separator: str, has_quotes: bool) -> Ints:
    """Return the offsets of the separators in ``lines`` that are not inside quotes.

    Raises UnsupportedInputError unless all quotes enclose whole cells within one line.
    """
    if not has_quotes:
        return lines.find_all(separator.encode())
    text, quotes = lines.buffer.bytes, lines.find_all(b'"')
    if (np.searchsorted(quotes, lines.end) & 1).any():
        raise UnsupportedInputError("a quoted cell has several lines")
    opening, closing = quotes.reshape(-1, 2).T
    is_border = np.zeros(256, np.bool_)
    is_border[[ord(separator), ord("\n")]] = True
    before, after = text[opening - 1], text[closing + 1]
    opens = is_border[before] | ((before == ord(" ")) & is_border[text[opening - 2]])
    # A quote inside a cell is doubled, which looks like a closing and an opening quote.
    if not ((opens | (before == ord('"'))) & (is_border[after] | (after == ord('"')))).all():
        raise UnsupportedInputError("a quote is in the middle of a cell")
    marks = lines.find_all(separator.encode())
    bounds = np.concatenate(([0], np.searchsorted(marks, quotes), [len(marks)]))
    return marks[concatenated_ranges(bounds[::2], np.diff(bounds)[::2])]


def _split_json_lines(source: Buffer) -> Table:
    lines = source.lines()
    numbers = np.flatnonzero(lines.size > 0)
    rows = lines[numbers]
    if len(rows) < 2 or not rows.enclosed("{", "}").all():
        raise UnsupportedInputError("the file does not have one object per line")
    columns = _transpose_json(rows)
    all_cells = Buffer(*(block for blocks in columns.values() for block in blocks)).lines()
    if all_cells.enclosed("{", "}").any():
        raise UnsupportedInputError("the records have nested objects")

    def cells(column: int) -> Spans:
        return all_cells[column * len(rows) : (column + 1) * len(rows)]

    return Table([*columns], "", rows, numbers + 1, cells, True)


def _transpose_json(rows: Spans) -> dict[str, list[bytes]]:
    """Return for each field name blocks of text with one line per record: the field's value."""
    import msgspec  # imported lazily: CSV files don't need it

    def decoder() -> Any:
        fields = [(f"f{index}", Any, msgspec.Raw(b"")) for index in range(len(columns))]
        rename = {f"f{index}": name for index, name in enumerate(columns)}
        record = msgspec.defstruct(
            "Record", fields, rename=rename, forbid_unknown_fields=True, gc=False
        )
        return msgspec.json.Decoder(record)

    columns: dict[str, list[bytes]] = {}
    known_fields, encoder = decoder(), msgspec.json.Encoder()
    for part in rows.blocks():
        done, stop = part.start, part.stop
        block = rows.buffer.data[rows.begin[done] : rows.end[stop - 1]]
        try:
            try:
                records = known_fields.decode_lines(block)
            except msgspec.ValidationError:
                for record in msgspec.json.Decoder(dict).decode_lines(block):
                    columns |= {name: [b"\n" * done] for name in record if name not in columns}
                if len(columns) > _JSON_FIELDS_MAX:
                    raise UnsupportedInputError("the records have too many fields") from None
                known_fields = decoder()
                records = known_fields.decode_lines(block)
        except (msgspec.DecodeError, ValueError, RecursionError) as error:
            raise UnsupportedInputError(str(error)) from None
        if len(records) != stop - done:
            raise UnsupportedInputError("a line has several objects")
        for index, blocks in enumerate(columns.values()):
            blocks.append(encoder.encode_lines([*map(attrgetter(f"f{index}"), records)]))
    return columns
