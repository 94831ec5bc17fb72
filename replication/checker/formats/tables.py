"""Parses CSV and JSON Lines histories in which each record is one complete operation."""

import csv
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from io import StringIO
from itertools import chain, islice
from typing import Any

from replication.checker.formats import phases, porcupine
from replication.checker.formats.cells import CellReader, Rows
from replication.checker.formats.columns import (
    COLUMN_HINT,
    EXPECTED_COLUMNS,
    ColumnRoles,
    describe_missing_columns,
    infer_column_roles,
)
from replication.checker.formats.comments import CommentFilter
from replication.checker.formats.events import JSON, pair_events
from replication.checker.formats.mapping import NameMapping
from replication.checker.formats.rows import RowParser
from replication.checker.formats.sources import RECORD_BYTES_MAX
from replication.checker.objects.calls import CallHistory
from replication.errors import ConfigError
from replication.util.nesting import parse_json
from replication.wording.phrases import join_names

_SEPARATORS = ",;\t|"
_HEADER_WITHIN = 20  # lines; titles may precede the header
_LINE_BREAK = re.compile(r"\r\n?|\n")
_NULL_WORDS = ("", "nil", "null", "none", "<nil>", "(nil)", "undefined")
_BOOLEANS = ("True", "False", "TRUE", "FALSE")  # as Python and spreadsheets write them


def find_header(text: str, mapping: NameMapping) -> tuple[int, str] | None:
    """Return (line number, separator character) of a CSV header, or None if none is found."""
    for number, line in enumerate(_first_lines(text), 1):
        for separator in _SEPARATORS:
            names = next(csv.reader([line], delimiter=separator), [])
            columns = mapping.infer_columns(names)
            if len(columns.indexes) > 2 and ("operation" in columns or "start" in columns):
                return number, separator
    return None


def read_csv(text: str, place: str, mapping: NameMapping) -> CallHistory:
    """Parse a CSV history with a header row. Raises ConfigError with the line of an error."""
    detected = find_header(text, mapping)
    assert detected is not None, "the format was detected by its header"
    header, separator = detected
    names = next(csv.reader([_first_lines(text)[header - 1]], delimiter=separator))
    comments = CommentFilter(names, mapping)
    field_size_limit = csv.field_size_limit(RECORD_BYTES_MAX)  # a global setting
    try:
        rows = _read_rows(text, place, header, separator, comments)
        history = _Table(names, place, header, mapping, _parse_cell).read(rows)
    finally:
        csv.field_size_limit(field_size_limit)
    history.notes += comments.notes()
    return history


def _first_lines(text: str) -> list[str]:
    """Return the lines among which the header must be, split as the CSV reader splits them."""
    return _LINE_BREAK.split(text[:100_000], _HEADER_WITHIN)[:_HEADER_WITHIN]


def _read_rows(text: str, place: str, header: int, separator: str, comments: CommentFilter) -> Rows:
    """Yield the rows after line number ``header``, without empty rows and comments."""
    first_line: str | None = None  # of the row that is being read
    row_start = header + 1

    def lines() -> Iterator[str]:
        nonlocal first_line
        for line in islice(StringIO(text, newline=""), header, None):
            if first_line is None:
                first_line = line
            yield line
        if first_line is not None:  # the reader would take the rest of the file for one cell
            raise csv.Error("a quoted cell has no closing quote")

    reader = csv.reader(lines(), delimiter=separator, skipinitialspace=True)
    try:
        for row in reader:
            cells = [cell.replace("\u00a0", " ").strip() for cell in row]
            number = header + reader.line_num
            is_comment = False
            if cells and cells[0].startswith("#"):
                is_quoted = (first_line or "").startswith('"')
                is_comment = comments.is_comment(number, cells, is_quoted=is_quoted)
                if is_comment and number > row_start:
                    raise csv.Error("a quote in this comment is not closed in the same line")
            first_line, row_start = None, number + 1
            if any(cells) and not is_comment:
                yield number, cells
    except csv.Error as error:
        raise ConfigError([f"{place}:{row_start}: {error}"]) from None


def read_records(
    records: Iterable[tuple[int, Any]], place: str, mapping: NameMapping
) -> CallHistory:
    """Parse JSON objects into calls, treating their field names as the columns of a table."""
    flat = porcupine.flatten_records(_require_objects(records, place))
    names = flat.names()
    table = _Table(names, place, flat.records[0][0] if flat.records else 1, mapping)
    versions = porcupine.version_columns([name for name in names if name not in table.given])
    table.given |= flat.output_roles(table.given)
    table.inner_names = flat.inputs
    table.has_responses = bool(flat.outputs)
    table.is_numbered = porcupine.has_numbered_operations(flat)
    table.understood = versions or ()
    history = table.read((line, [*map(record.get, names)]) for line, record in flat.records)
    if versions is not None:
        kept = [
            record for index, (_, record) in enumerate(flat.records) if index not in table.skipped
        ]
        try:
            porcupine.apply_versions(history, kept, versions)
        except ValueError as error:
            raise ConfigError([f"{place}:{error}"]) from None
    return history


def _require_objects(
    records: Iterable[tuple[int, Any]], place: str
) -> Iterator[tuple[int, dict[str, Any]]]:
    for line, record in records:
        if not isinstance(record, dict):
            raise ConfigError([f"{place}:{line}: expected a JSON object with one operation"])
        yield line, record


def is_operation_record(record: Any, mapping: NameMapping) -> bool:
    """Return whether a JSON record has a field that names an operation or gives a start time."""
    flat = porcupine.flatten_records([(1, record)] if isinstance(record, dict) else [])
    columns = mapping.infer_columns(flat.names())
    return "start" in columns or "operation" in columns


class _Table:
    """A history table: its header, and what is known about its columns before any row is read.

    ``header`` is the line number of the header, and ``parse`` converts a cell to a value.
    """

    def __init__(
        self,
        names: Sequence[str],
        place: str,
        header: int,
        mapping: NameMapping,
        parse: Callable[[Any], Any] = lambda value: value,
    ) -> None:
        self._names, self._place, self._mapping, self._parse = names, place, mapping, parse
        self._header = header
        self.given = mapping.column_roles(names)  # roles that are not inferred from the name
        self.inner_names: Mapping[str, str] = {}  # "Key" for the column "Input.Key"
        self.understood: Sequence[str] = ()  # columns without a role that the caller interprets
        self.has_responses = False  # whether results come only from a nested response
        self.is_numbered = False  # whether operations have the numbers of Porcupine's model
        self.skipped: set[int] = set()  # positions of the rows that ``read`` has left out

    def read(self, rows: Rows) -> CallHistory:
        """Parse the rows into calls. An operation has one row, or one each for start and end."""
        rows = iter(rows)
        sample = [*islice(rows, phases.SAMPLE_ROWS)]
        phase = phases.find_event_type_column(self._names, sample)
        columns = self._infer_roles(phase)
        cells = CellReader(columns, self._mapping, self._parse)
        if phase is None:
            missing = describe_missing_columns(columns)
            if missing is not None:
                message = f"{missing}, {EXPECTED_COLUMNS}; {COLUMN_HINT}"
                raise ConfigError([f"{self._place}:{self._header}: {message}"])
            parser = RowParser(
                cells, self._place, has_responses=self.has_responses, is_numbered=self.is_numbered
            )
            history = parser.parse_rows(chain(sample, rows))
            self.skipped = parser.skipped
        else:
            events = [*phases.rows_to_events(chain(sample, rows), phase, cells, self._place)]
            history = pair_events(lambda: events, self._place, JSON)
        ignored = [name for name in columns.unused if name not in self.understood]
        if ignored:
            history.notes.insert(0, f"ignored columns: {join_names(ignored, None)}")
        return history

    def _infer_roles(self, phase: int | None) -> ColumnRoles:
        """Return the roles of all columns but ``phase``. A nested field goes by its inner name."""
        names = ["" if index == phase else name for index, name in enumerate(self._names)]
        taken = {*names, *self.given}
        short = [
            inner if (inner := self.inner_names.get(name, name)) not in taken else name
            for name in names
        ]
        given = {
            inner: self.given[name]
            for inner, name in zip(short, names, strict=True)
            if name in self.given
        }
        columns = infer_column_roles(short, given)
        used = {*columns.indexes.values()}
        columns.unused = [
            name.strip() for index, name in enumerate(names) if index not in used and name.strip()
        ]
        return columns


def _parse_cell(text: str) -> Any:
    """Parse a CSV cell as JSON if possible, and else as a string. "" and "nil" give None."""
    if text.lower() in _NULL_WORDS:
        return None
    if text in _BOOLEANS:
        return text.lower() == "true"
    if re.match(r"[-\d\[\"tf]", text):
        try:
            return parse_json(text)
        except ValueError:  # also if nested too deeply: equal texts are still equal values
            return text
    return text
