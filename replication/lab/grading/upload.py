"""Enters the grades of a class in a copy of its grade sheet, for upload to Moodle or Canvas."""

import csv
import io
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from decimal import ROUND_HALF_UP, Decimal
from pathlib import Path

from replication.errors import ConfigError
from replication.lab.definition.courses import Course, short_name
from replication.lab.grading.class_grades import Grade
from replication.lab.grading.grade_sheets import GradeSheet, Row, parse_number
from replication.lab.grading.outputs import UPLOAD
from replication.lab.grading.platforms import parse_person, split_words
from replication.util.ownership import OutputFolder, require_own

_PRECISION = Decimal("0.01")  # both platforms show two decimals


@dataclass(slots=True)
class Upload:
    """What was entered in the copy of a grade sheet."""

    path: Path
    lab: str | None  # whose grades the column takes; None if that is unclear
    entered: int = 0
    absent: int = 0  # people in the sheet without a submission
    left_out: dict[str, str] = field(default_factory=dict)  # the reason, by submission
    scaled_from: set[int] = field(default_factory=set)  # maximums that differ from the sheet's


def require_uploadable(sheet: GradeSheet, submissions: Path, out: Path) -> None:
    """Raise ConfigError if ``sheet`` is for other submissions, or its copy cannot go to ``out``."""
    if (out / UPLOAD).exists() and sheet.path.samefile(out / UPLOAD):
        problem = "is where the filled-in copy goes; pass the exported sheet from another place"
        raise ConfigError([f"{sheet.path} {problem}"])
    require_own(out, [UPLOAD], OutputFolder(out).owns)
    for path in submissions.iterdir():
        if (person := parse_person(path.name)) and sheet.find_row(person):
            return
    problem = (
        f"none of its ids is in the name of a submission in {submissions}, with that person's name"
    )
    advice = f"download both from the same {sheet.platform} assignment, and keep the file names"
    raise ConfigError([f"{sheet.path}: {problem}; {advice}"])


def lab_of_column(sheet: GradeSheet, grades: Sequence[Grade], course: Course) -> str | None:
    """Return the lab that the sheet's column is for; "" if no submission has one, None if unclear.

    It is the most frequent lab if the column's title names that, or if two thirds of the people
    submitted it. A title never overrules them, since a lecturer may number assignments differently.
    """
    listed = [grade for grade in grades if grade.person and sheet.find_row(grade.person)]
    handed_in = {(grade.person, grade.lab) for grade in listed if grade.lab}
    if not handed_in:
        return ""
    counts = Counter(lab for _, lab in handed_in)
    most = max(counts.values())
    leading = {lab for lab, count in counts.items() if count == most}
    titled = _labs_in_title(sheet.header[sheet.column], course)
    if titled & counts.keys() or (titled and most == 1):
        leading &= titled
    elif 3 * most < 2 * len({person for person, _ in handed_in}):
        return None
    return leading.pop() if len(leading) == 1 else None


def _labs_in_title(title: str, course: Course) -> set[str]:
    """Return the labs that a title such as "Lab 5" or "Quorums" names."""
    text = f" {' '.join(split_words(title))} "
    numbers = re.findall(r" lab 0*(\d+)(?= )", text)
    return {
        lab.name
        for lab in course.labs
        if str(lab.number) in numbers or f" {' '.join(split_words(short_name(lab)))} " in text
    }


def write_upload(sheet: GradeSheet, grades: Sequence[Grade], out: Path, lab: str | None) -> Upload:
    """Write a copy of ``sheet`` with the ``grades`` of ``lab`` to ``out``.

    Only empty cells are filled in, and none if ``lab`` is None.
    """
    upload = Upload(out / UPLOAD, lab)
    by_line: dict[int, list[Grade]] = {}
    submitted = set()
    for grade in grades:
        person = grade.person
        if person is None or person.platform != sheet.platform:
            upload.left_out[grade.name] = f"its name has no {sheet.platform} id"
        elif (row := sheet.find_row(person)) is None:
            upload.left_out[grade.name] = (
                f"the sheet has no person with this name and id {person.id}"
            )
        else:
            submitted.add(row.line)
            if lab is None:
                upload.left_out[grade.name] = f"it is for {grade.lab or 'an unknown lab'}"
            elif grade.lab in (lab, ""):
                by_line.setdefault(row.line, []).append(grade)
            else:
                upload.left_out[grade.name] = f"it is for {grade.lab}, not for {lab}"
    upload.absent = len(sheet.people) - len(submitted)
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
        OutputFolder(out).write({UPLOAD: stream.getvalue().encode(encoding)})
    return upload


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
    points = Decimal(grade.total)
    if not (maximum and grade.maximum):
        return points
    # Moodle ignores a grade above the maximum, which may have more decimals.
    return min((points * maximum / grade.maximum).quantize(_PRECISION, ROUND_HALF_UP), maximum)
