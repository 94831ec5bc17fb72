"""Enters the grades of a class in a copy of its grade sheet, for upload to Moodle or Canvas."""

import csv
import io
from collections.abc import Sequence
from dataclasses import dataclass, field
from decimal import ROUND_HALF_UP, Decimal
from pathlib import Path

from replication.errors import ConfigError
from replication.lab.grade_sheets import GradeSheet, Row, parse_number
from replication.lab.grader import Grade
from replication.lab.outputs import UPLOAD, open_grades
from replication.lab.platforms import Person, identify_person, normalize_name
from replication.ownership import require_own

_PRECISION = Decimal("0.01")  # both platforms show two decimals


@dataclass(slots=True)
class Upload:
    """What was entered in the copy of a grade sheet."""

    path: Path
    entered: int = 0
    absent: int = 0  # people in the sheet without a submission
    left_out: dict[str, str] = field(default_factory=dict)  # the reason, by submission
    scaled_from: set[int] = field(default_factory=set)  # maximums that differ from the sheet's


def require_uploadable(sheet: GradeSheet, submissions: Path, out: Path) -> None:
    """Raise ConfigError if ``sheet`` is for other submissions, or its copy cannot go to ``out``."""
    if (out / UPLOAD).exists() and sheet.path.samefile(out / UPLOAD):
        problem = "is where the filled-in copy goes; pass the exported sheet from another place"
        raise ConfigError([f"{sheet.path} {problem}"])
    require_own(out, [UPLOAD], open_grades(out).owns)
    for path in submissions.iterdir():
        if _find_row(sheet, identify_person(path.name)) is not None:
            return
    problem = f"none of its ids is in the name of a submission in {submissions}"
    advice = f"download both from the same {sheet.platform} assignment, and keep the file names"
    raise ConfigError([f"{sheet.path}: {problem}; {advice}"])


def write_upload(sheet: GradeSheet, grades: Sequence[Grade], out: Path) -> Upload:
    """Write a copy of ``sheet`` with ``grades`` to ``out``. Only empty cells are filled in."""
    upload = Upload(out / UPLOAD)
    by_line: dict[int, list[Grade]] = {}
    for grade in grades:
        if (row := _find_row(sheet, grade.person)) is not None:
            by_line.setdefault(row.line, []).append(grade)
        elif grade.person is None or grade.person.platform != sheet.platform:
            upload.left_out[grade.name] = f"its name has no {sheet.platform} id"
        else:
            upload.left_out[grade.name] = f"the sheet has no such person ({grade.person.id})"
    upload.absent = len(sheet.people) - len(by_line)
    table = [sheet.header]
    for row in (*sheet.preamble, *sheet.people.values()):
        cells = [*row.cells]
        own = by_line.get(row.line, [])
        if own and (reason := _reason_to_leave_out(sheet, row, own)):
            upload.left_out |= {grade.name: reason for grade in own}
        elif own:
            cells[sheet.column] = f"{_scale(own[0], sheet.maximum).normalize():f}"
            upload.entered += 1
            if sheet.maximum and own[0].maximum and own[0].maximum != sheet.maximum:
                upload.scaled_from.add(own[0].maximum)
        table.append(cells)
    # Both platforms import commas and decimal points in every language. Only Moodle's own export
    # always has a byte order mark.
    with io.StringIO(newline="") as stream:
        csv.writer(stream).writerows(table)
        encoding = "utf-8-sig" if sheet.platform == "Moodle" else "utf-8"
        open_grades(out).write({UPLOAD: stream.getvalue().encode(encoding)})
    return upload


def _find_row(sheet: GradeSheet, person: Person | None) -> Row | None:
    if person is None or person.platform != sheet.platform:
        return None
    row = sheet.people.get(person.id)
    if row is None or sheet.platform != "Moodle" or _mentions(row, person.name):
        return row
    # Moodle names a group's submission after the group and its id, which may be a participant's
    # number too. The group's name is then in the rows of its members.
    is_group = any(_mentions(other, person.name) for other in sheet.people.values())
    return None if is_group else row


def _mentions(row: Row, name: str) -> bool:
    return bool(normalize_name(name)) and normalize_name(name) in map(normalize_name, row.cells)


def _reason_to_leave_out(sheet: GradeSheet, row: Row, grades: Sequence[Grade]) -> str:
    """Return why the grade of one person cannot be entered in ``row``, or "" if it can."""
    if len(grades) > 1:
        return f"this person has {len(grades)} different submissions"
    if grades[0].broke:
        return "it was not graded"
    cell, value = row.cells[sheet.column].strip(), _scale(grades[0], sheet.maximum)
    if cell and parse_number(cell) != value:
        return f"line {row.line} of the sheet already has {cell!r}, not {value.normalize():f}"
    return ""


def _scale(grade: Grade, maximum: Decimal) -> Decimal:
    """Return the points as a fraction of ``maximum``, or as they are if that is 0."""
    points = Decimal(sum(grade.points))
    if not (maximum and grade.maximum):
        return points
    # Moodle ignores a grade above the maximum, which may have more decimals.
    return min((points * maximum / grade.maximum).quantize(_PRECISION, ROUND_HALF_UP), maximum)
