"""Reads the grade sheets that Moodle and Canvas export, also after a spreadsheet has saved them.

Moodle's is an assignment's offline grading worksheet (moodle/moodle, mod/assign/gradingtable.php
and mod/assign/feedback/offline). Canvas's is the export of a course's gradebook
(instructure/canvas-lms, lib/gradebook_exporter.rb and lib/gradebook_importer.rb).
"""

import csv
import io
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from decimal import Decimal
from itertools import islice, pairwise
from pathlib import Path
from statistics import mode

from replication.errors import ConfigError
from replication.lab.grading.platforms import (
    Person,
    Platform,
    normalize_name,
    split_words,
    with_user_names,
)
from replication.plan.files import FILE_BYTES_MAX, read_text
from replication.wording.phrases import join_names

ROWS_MAX = 100_000
COLUMNS_MAX = 16_384  # as in Excel
CELLS_MAX = 5_000_000  # rows times columns
_SEPARATORS = ",;\t|"
_HEADER_WITHIN = 20  # rows; titles may precede the header
_HEADER_CELLS_MIN = 4
# Neither platform groups digits, so a comma is a decimal comma.
_NUMBER = re.compile(r"[0-9]{1,9}([.,][0-9]{1,9})?([Ee][+-]?0?[0-9])?")
# Moodle translates the word before the number, and all headings.
_MOODLE_ID = re.compile(r"\D+([0-9]+)")
_MOODLE_HEADINGS = ("Identifier", "Grade", "Last modified (grade)")  # its import needs these
_CANVAS_ID = re.compile(r"([0-9]+)(?:[.,]0+)?")
_CANVAS_ASSIGNMENT = re.compile(r"(.*) \(([0-9]+)\)", re.DOTALL)
# In the order that its import requires.
_CANVAS_HEADINGS = (
    *("Student", "LastName", "FirstName", "ID", "SIS User ID", "SIS Login ID"),
    *("Integration ID", "Root Account", "Section"),
)
# The columns of either platform that identify a person.
_IDENTITY_HEADINGS = ("SIS User ID", "SIS Login ID", "ID number", "Username", "Email address")


@dataclass(frozen=True, slots=True)
class Row:
    """A row of a grade sheet."""

    line: int
    cells: list[str]


@dataclass(frozen=True, slots=True)
class GradeSheet:
    """The part of an exported sheet that is uploaded again, and the place of each grade in it."""

    path: Path
    platform: Platform
    header: list[str]
    preamble: list[Row]  # the rows between the header and the people
    people: dict[str, Row]  # by the platform's id
    column: int  # of the grades
    maximum: Decimal  # 0 if the assignment has none

    def find_row(self, person: Person) -> Row | None:
        """Return the row that has both the id and the name of ``person``, or None."""
        row = self.people.get(person.id) if person.platform == self.platform else None
        if row is None:
            return None
        if self.platform == "Canvas":
            names = row.cells[: self.header.index("ID")]
            return row if _resembles(person.name, names) else None
        if _has_name(row, person.name):
            return row
        # Moodle names a group's submission after the group and its id, which may be a participant's
        # number too. The group's name is then in the rows of its members.
        if any(_has_name(other, person.name) for other in self.people.values()):
            return None
        name_column = _find_column(self.header, "Full name")
        is_named = name_column is not None and row.cells[name_column].strip()
        return row if not is_named or _resembles(person.name, row.cells) else None

    def identities(self, person: Person) -> list[str]:
        """Return the ids and login names that the sheet has for ``person``."""
        if (row := self.find_row(person)) is None:
            return []
        columns = (_find_column(self.header, heading) for heading in _IDENTITY_HEADINGS)
        return with_user_names([row.cells[column] for column in columns if column is not None])


def _has_name(row: Row, name: str) -> bool:
    return bool(normalize_name(name)) and normalize_name(name) in map(normalize_name, row.cells)


def _resembles(name: str, cells: Sequence[str]) -> bool:
    """Return whether ``name`` begins with a word in ``cells`` that is more than an initial.

    A file's name may have the parts of a name in another order than the sheet, and without spaces.
    """
    # Unzipping with the wrong encoding replaces the characters that are not ASCII.
    if not name.isascii() and _ascii_part(name) in map(_ascii_part, (*cells, "".join(cells))):
        return True
    words = [word for word in split_words(" ".join(cells)) if len(word) > 1 or not word.isascii()]
    return normalize_name(name).startswith((*words, *filter(None, map(normalize_name, cells))))


def _ascii_part(name: str) -> str:
    return "".join(filter(str.isascii, normalize_name(name)))


def parse_number(cell: str) -> Decimal | None:
    """Return the number in a cell, with a decimal point or comma, or None if it has none."""
    return Decimal(cell.strip().replace(",", ".")) if _NUMBER.fullmatch(cell.strip()) else None


def read_grade_sheet(path: Path, column: str | None = None) -> GradeSheet:
    """Read a sheet of either platform; raise ConfigError if grades cannot be entered in it.

    ``column`` names the column of the grades. It is needed only if there are several candidates.
    """
    if path.suffix.lower() in (".xlsx", ".xls", ".ods", ".numbers"):
        raise ConfigError([f"{path} is not CSV; pass the CSV file that Moodle or Canvas exports"])
    text = read_text(path)
    if max(map(text.count, _SEPARATORS + "\r\n")) > CELLS_MAX:
        raise _too_large(path, f"{CELLS_MAX:,} cells")
    field_size_limit = csv.field_size_limit(FILE_BYTES_MAX)  # a global setting
    try:
        platform, separator, header_line = _find_header(path, text)
        header, rows = _align_rows(path, _split_rows(path, text, separator, header_line))
    finally:
        csv.field_size_limit(field_size_limit)
    read = _read_moodle if platform == "Moodle" else _read_canvas
    return read(path, header, rows, column)


def _split_rows(path: Path, text: str, separator: str, first_line: int) -> Iterator[Row]:
    """Yield the rows that are not empty, beginning in ``first_line``."""
    lines = islice(io.StringIO(text, newline=""), first_line - 1, None)
    reader = csv.reader(lines, delimiter=separator, skipinitialspace=True, strict=True)
    line = first_line
    try:
        for cells in reader:
            if "".join(cells).strip():
                yield Row(line, cells)
            line = first_line + reader.line_num
    except csv.Error as error:
        problem = f"the quotes in this row are not valid CSV ({error}); export the sheet again"
        raise ConfigError([f"{path}:{line}: {problem}"]) from None


def _find_header(path: Path, text: str) -> tuple[Platform, str, int]:
    """Return the platform, the separator of the cells, and the line of the header."""
    for separator in _SEPARATORS:
        rows: list[Row] = []
        with suppress(csv.Error):
            reader = csv.reader(io.StringIO(text, newline=""), delimiter=separator)
            line = 1
            for cells in islice(reader, _HEADER_WITHIN):
                if len(cells) > COLUMNS_MAX:
                    raise _too_large(path, f"{COLUMNS_MAX:,} columns")
                if sum(bool(cell.strip()) for cell in cells) >= _HEADER_CELLS_MIN:
                    rows.append(Row(line, cells))
                line = reader.line_num + 1
        for row in rows:
            headings = {*map(normalize_name, row.cells)}
            if {"id", "section"} <= headings and headings & {"student", "lastname"}:
                return "Canvas", separator, row.line
            if {"identifier", "grade"} <= headings:
                return "Moodle", separator, row.line
        for row, following in pairwise(rows):
            if _MOODLE_ID.fullmatch(following.cells[0].strip()):
                return "Moodle", separator, row.line
    expected = "a Moodle assignment's grading worksheet nor a Canvas gradebook export"
    headings_hint = "the columns Identifier and Grade, or Student, ID and Section"
    raise ConfigError([f"{path} is neither {expected}: expected {headings_hint}"])


def _align_rows(path: Path, rows: Iterator[Row]) -> tuple[list[str], list[Row]]:
    """Return the header and the rows below it, with a cell for each heading."""
    header = [heading.strip() for heading in next(rows).cells]
    while not header[-1]:
        header.pop()
    aligned: list[Row] = []
    for row in rows:
        if len(aligned) == ROWS_MAX:
            raise _too_large(path, f"{ROWS_MAX:,} rows")
        if (len(aligned) + 1) * len(header) > CELLS_MAX:
            raise _too_large(path, f"{CELLS_MAX:,} cells")
        if any(cell.strip() for cell in row.cells[len(header) :]):
            problem = "this row has more cells than the header; export the sheet again"
            raise ConfigError([f"{path}:{row.line}: {problem}"])
        aligned.append(Row(row.line, (row.cells + [""] * len(header))[: len(header)]))
    return header, aligned


def _too_large(path: Path, limit: str) -> ConfigError:
    advice = "export fewer students or columns"
    return ConfigError([f"{path} has more than the limit of {limit}; {advice}"])


def _find_column(header: Sequence[str], heading: str) -> int | None:
    headings = [*map(normalize_name, header)]
    return headings.index(normalize_name(heading)) if normalize_name(heading) in headings else None


def _index_people(
    path: Path, rows: Sequence[Row], column: int, pattern: re.Pattern[str]
) -> dict[str, Row]:
    """Return the rows by the id in ``column``, which is group 1 of ``pattern``."""
    people: dict[str, Row] = {}
    for row in rows:
        if match := pattern.fullmatch(row.cells[column].strip()):
            if match[1] in people:
                problem = f"the id {match[1]} is also in line {people[match[1]].line}"
                raise ConfigError([f"{path}:{row.line}: {problem}; delete one of the rows"])
            row.cells[column] = match[0]
            people[match[1]] = row
    if not people:
        raise ConfigError([f"{path} has no row with a student's id; export the sheet again"])
    return people


def _read_moodle(path: Path, header: list[str], rows: list[Row], wanted: str | None) -> GradeSheet:
    for heading in _MOODLE_HEADINGS:
        if (index := _find_column(header, heading)) is not None:
            header[index] = heading
    people = _index_people(path, rows, _find_column(header, "Identifier") or 0, _MOODLE_ID)
    column = _find_column(header, wanted or "Grade")
    if column is None and wanted:
        raise ConfigError([f'{path} has no column "{wanted}", only {_list_headings(header)}'])
    if column is None:
        column = _find_translated_grades(path, header, [*people.values()])
    maximum_column = _find_column(header, "Maximum grade")
    if maximum_column is None:
        maximum_column = column + 1
    elif header[column] != "Grade" and "Grade" in header:
        raise ConfigError([f'{path}: Moodle reads the column "Grade"; leave out --column'])
    maximum = _read_maximum(path, header, [*people.values()], maximum_column)
    return GradeSheet(path, "Moodle", header, [], people, column, maximum)


def _read_maximum(path: Path, header: Sequence[str], rows: Sequence[Row], column: int) -> Decimal:
    """Return the maximum grade, which a Moodle worksheet repeats in each row."""
    if maximum := _common_number(rows, column):
        return maximum
    cells = [row.cells[column] if column < len(header) else "" for row in rows]
    if not any(map(parse_number, cells)):
        advice = 'set the assignment\'s grade type to "Point", and export the sheet again'
        raise ConfigError([f"{path} has no maximum grade after the column of grades; {advice}"])
    usual = mode(cell for cell in cells if parse_number(cell))
    row = next(row for row in rows if parse_number(row.cells[column]) != parse_number(usual))
    problem = f'"{header[column]}" is {row.cells[column]!r}, but {usual!r} in other rows'
    raise ConfigError([f"{path}:{row.line}: {problem}; export the sheet again"])


def _common_number(rows: Sequence[Row], column: int) -> Decimal | None:
    """Return the number that all rows have in ``column``, or None if there is no such number."""
    if column >= len(rows[0].cells):
        return None
    numbers = {parse_number(row.cells[column]) for row in rows}
    return numbers.pop() if len(numbers) == 1 else None


def _find_translated_grades(path: Path, header: Sequence[str], rows: Sequence[Row]) -> int:
    """Return the only column that has no text, and is followed by a constant: the maximum."""
    candidates = []
    for column in range(len(header)):
        cells = [row.cells[column] for row in rows if row.cells[column].strip()]
        if None not in map(parse_number, cells) and _common_number(rows, column + 1):
            candidates.append(column)
    if len(candidates) != 1:
        problem = "if this is a Moodle grading worksheet, name its column of grades with --column"
        raise ConfigError([f"{path}: {problem}; it has {_list_headings(header)}"])
    return candidates[0]


def _read_canvas(path: Path, header: list[str], rows: list[Row], wanted: str | None) -> GradeSheet:
    """Keep the students and one assignment: an upload would undo later changes to the others."""
    kept: dict[str, int] = {}
    for heading in _CANVAS_HEADINGS:
        if (index := _find_column(header, heading)) is not None:
            kept[heading] = index
    name_column = next(iter(kept.values()))
    points = [row for row in rows if normalize_name(row.cells[name_column]) == "pointspossible"]
    if not points:
        raise ConfigError([f'{path} has no row "Points Possible"; export the gradebook again'])
    column = _find_assignment(path, header, wanted)
    cell = points[0].cells[column].strip()
    maximum = parse_number(cell or "0")
    if maximum is None:
        problem = f'the points possible of "{header[column]}" are "{cell}", expected a number'
        raise ConfigError([f"{path}:{points[0].line}: {problem}"])
    kept[header[column]] = column
    rows = [Row(row.line, [row.cells[index] for index in kept.values()]) for row in rows]
    people = _index_people(path, rows, [*kept].index("ID"), _CANVAS_ID)
    preamble = [row for row in rows if row.line == points[0].line]
    return GradeSheet(path, "Canvas", [*kept], preamble, people, len(kept) - 1, maximum)


def _find_assignment(path: Path, header: Sequence[str], wanted: str | None) -> int:
    """Return the column that has ``wanted`` as its heading, title or id, or else the only one."""
    assignments, chosen = [], []
    for column, heading in enumerate(header):
        if match := _CANVAS_ASSIGNMENT.fullmatch(heading):
            assignments.append(heading)
            names = [name.casefold() for name in (heading, *match.groups())]
            if wanted is None or wanted.strip().casefold() in names:
                chosen.append(column)
    if len(chosen) == 1:
        return chosen[0]
    if not assignments:
        advice = "publish the assignment in Canvas, and export the gradebook again"
        raise ConfigError([f'{path} has no assignment, such as "Lab 5 (1234)"; {advice}'])
    problem = "has several assignments" if chosen else f'has no assignment "{wanted}"'
    listed = _list_headings([header[column] for column in chosen] or assignments)
    raise ConfigError([f"{path} {problem}; choose with --column among {listed}"])


def _list_headings(headings: Sequence[str]) -> str:
    return join_names([f'"{heading}"' for heading in headings], None)
