"""A mark is final only if its owner and its version are certain."""

import csv
import io
import struct
import time
import zipfile
from collections import Counter
from dataclasses import dataclass
from random import Random

import pytest

from replication.lab.checking.graded_parts import PartResult
from replication.lab.definition.catalogue import Task
from replication.lab.definition.locks import lock_text
from replication.lab.grading import class_grades
from replication.lab.grading.class_grades import grade, submit
from replication.lab.grading.outputs import submission_name
from tests.support.harness.small_suite import invoke
from tests.support.levels import sample_sizes

LAB = "05-quorums"
NOON_S = 1_793_534_400


@pytest.fixture(autouse=True)
def _read_marks_from_files(monkeypatch):
    """Replace the checks, which take seconds: a solution is a comment with its mark."""

    def check_lab(lab, task, folder, **_):
        mark = int((folder / lab.file).read_text().removeprefix("#"))
        return [PartResult(1, lab.part[0], mark, ran=True)]

    monkeypatch.setattr(class_grades, "check_lab", check_lab)


def download(student, mark, minute=0, zone_h=0, *, has_utc=True):
    """Return a zip that was saved in a time zone. Those of release 0.12.0 lack the time in UTC."""
    packed, utc_s = io.BytesIO(), NOON_S + 60 * minute
    files = {"lab.lock": lock_text(Task(LAB, student)), "quorum.py": f"# {mark}"}
    with zipfile.ZipFile(packed, "w") as archive:
        for name, text in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime(utc_s + 3600 * zone_h)[:6])
            entry.extra = struct.pack("<HHBI", 0x5455, 5, 1, utc_s) if has_utc else b""
            archive.writestr(entry, text, zipfile.ZIP_DEFLATED)
    return packed.getvalue()


def truncate(data):
    """Return a download that ends after its lock."""
    return data[: data.index(b"quorum.py")]


def grade_files(files, folder):
    for name, content in files.items():
        (folder / "class" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "class" / name).write_bytes(content)
    return [*grade(folder / "class", folder / "out", workers=1)]


OLD, NEW = download("ada", 2), download("ada", 24, 5)
OLD_IN_BERLIN = download("ada", 2, 0, 1)
ZIP, SECOND_ZIP = f"ada-{LAB}.zip", f"ada-{LAB} (1).zip"
# The files of a class, and its marks. None is a row that is held back.
CLASSES = {
    "copy of a truncated file": ({ZIP: NEW[:40], f"dave-{LAB}.zip": NEW}, [None, None]),
    "copy of a renamed truncated file": ({"final.zip": truncate(NEW), "dave.zip": NEW}, [None] * 2),
    "copy and a broken second download": (
        {f"x/{ZIP}": NEW, f"x/{SECOND_ZIP}": b"", "dave.zip": NEW},
        [None, None],
    ),
    "copy and only a document of the owner": ({"ada.pdf": b"", "dave.zip": NEW}, [None, None]),
    "copy whose owner handed in nothing": ({f"dave-{LAB}.zip": NEW}, [None]),
    "name added to a download": ({f"Augusta King {ZIP}": NEW}, [24]),
    "numbered by Safari": ({"ada.zip": OLD, "ada-2.zip": NEW}, [24]),
    "two odd names": ({"ada_final.zip": OLD, "ada 2.zip": NEW}, [None, None]),
    "broken newest download": ({ZIP: OLD, SECOND_ZIP: NEW[:40]}, [None]),
    "broken file with the same name": ({"king.zip": OLD, "king (1).zip": b""}, [None, None]),
    "unfinished download": ({f"{ZIP}.crdownload": NEW[:40]}, [None]),
    "unfinished download in a folder": ({"x/a.zip": OLD, "x/b.zip.part": b""}, [None]),
    "unknown kind of file": ({"ada.bin": b"?"}, [None]),
    "lost extension": ({f"ada-{LAB}": NEW}, [24]),
    "document that is a zip": ({"bob.docx": NEW}, [0]),
    "report next to the work": ({ZIP: NEW, "ada_report.pdf": b""}, [24]),
    "two files without a lock": ({"ada/quorum.py": b"# 2", "ada_v2/quorum.py": b"# 9"}, [None] * 2),
    "loose and nested file": ({"ada/quorum.py": b"# 2", "ada.py": b"#", ZIP: NEW}, [None]),
    "time zones": ({ZIP: OLD_IN_BERLIN, SECOND_ZIP: NEW}, [24]),
    "local times against the numbers": (
        {ZIP: download("ada", 2, 0, 1, has_utc=False), SECOND_ZIP: NEW},
        [None],
    ),
    "local times days apart": (
        {ZIP: download("ada", 24, 3000, has_utc=False), SECOND_ZIP: OLD},
        [24],
    ),
    "id with a slash": (
        {
            f"2021_0457-{LAB}.zip": download("2021/0457", 2),
            f"2021_0457-{LAB} (1).zip": download("2021/0457", 24, 5),
        },
        [24],
    ),
    "similar ids": (
        {"s1 (2).zip": download("s1", 1), "s1-2.zip": download("s1", 2, 5), "s12.zip": b""},
        [2, None],
    ),
}


@pytest.mark.parametrize(("files", "marks"), CLASSES.values(), ids=CLASSES)
def test_only_a_clear_group_gets_a_mark(files, marks, tmp_path):
    rows = grade_files(files, tmp_path)
    assert Counter(None if row.broke else row.total for row in rows) == Counter(marks)


def test_the_zip_of_lab_submit_records_the_time_in_utc(tmp_path, monkeypatch):
    (tmp_path / "lab.lock").write_text(lock_text(Task(LAB, "ada")))
    (tmp_path / "quorum.py").write_text("# 24")
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: NOON_S + 60)
        newer = submit(tmp_path)[0].read_bytes()
    [row] = grade_files({ZIP: newer, SECOND_ZIP: download("ada", 2, 0, 14)}, tmp_path)
    assert (row.broke, row.total) == (False, 24)


IDS = ("ada", "adam", "s1", "s12", "2021/0457", "Zoë", "b.o.b", "李明", "cy-2", "7001")
ODD_NAMES = (
    "{id}_final{n}.zip",
    "{id} {n}.zip",
    "Lab5 {id} v{n}.ZIP",
    "{id}-" + LAB + " copy {n}.zip",
)
DAMAGE = ("truncated", "empty", "unfinished")


@dataclass
class Student:
    id: str
    newest_mark: int = 0
    copies: bool = False
    is_copied: bool = False
    is_clear: bool = True  # the grader must give the mark
    is_unclear: bool = False  # the grader must not give one


def draw_name(rng, student, style, number):
    """Return the name of a student's download, where ``number`` counts from 0."""
    in_browser = student.replace("/", "_")
    if style == "odd":
        return rng.choice(ODD_NAMES).format(id=in_browser, n=number + 1)
    if style == "anonymous":
        return f"work{'abcdefghij'[IDS.index(student)]}{'xyzw'[number]}.zip"
    stem = {
        "browser": f"{in_browser}-{LAB}",
        "safari": in_browser,
        "submit": submission_name(Task(LAB, student)).removesuffix(".zip"),
    }[style]
    suffix = f"-{number + 1}" if style == "safari" else f" ({number})"
    return f"{stem}{suffix if number else ''}.zip"


def draw_files(rng, student, others, marks, is_flat):
    """Return the files of ``student`` by name, and record what the grader has to do with them.

    Each file has its owner's id in its name or in what is left of its lock, as it must if anyone is
    to attribute it.
    """
    count, has_utc = rng.choice((1, 1, 2, 3)), rng.random() < 0.7
    style = rng.choice(("browser", "safari", "submit", "odd", "anonymous"))
    zones = [rng.choice((0, 0, 1, -8, 14)) for _ in range(count)]
    is_numbered = style not in ("odd", "anonymous")
    # Times in UTC decide even against the numbers, which start again in another folder.
    numbers = rng.sample(range(count), count) if has_utc else range(count)
    files = {}
    for version, number in enumerate(numbers):
        student.newest_mark, name, lock = (
            next(marks),
            draw_name(rng, student.id, style, number),
            student,
        )
        # On a platform, a student who hands in only a copy leaves no trace of their own id.
        owners = [other for other in others if is_flat or not (other.copies or student.is_copied)]
        if owners and style != "anonymous" and rng.random() < 0.08:
            lock = rng.choice(owners)
            student.copies = student.is_unclear = lock.is_copied = lock.is_unclear = True
        data = download(lock.id, student.newest_mark, 7 * version, zones[version], has_utc=has_utc)
        if lock is student and rng.random() < 0.15:
            damage = rng.choice(DAMAGE)
            data = b"" if damage == "empty" and style != "anonymous" else truncate(data)
            name += ".crdownload" * (damage == "unfinished")
            student.is_unclear = True
        elif rng.random() < 0.1:
            name = name[:-4]
            student.is_clear &= has_utc or count == 1
        files[name] = data
    if count > 1 and not has_utc:
        student.is_clear &= is_numbered and len({*zones}) == 1
    if count > 1 and is_flat:
        student.is_clear &= is_numbered
    if rng.random() < 0.2 and (is_numbered or not is_flat):
        files[f"{student.id.replace('/', '_')} report.pdf"] = b"%PDF"
    return files


def draw_class(rng, layout):
    """Return the files of a class, and its students by their number on the platform."""
    students = {str(21 + n): Student(each) for n, each in enumerate(rng.sample(IDS, 5))}
    files, marks, serials, metadata = {}, iter(range(1, 99)), iter(range(900, 999)), ""
    for number, student in students.items():
        others = [other for other in students.values() if other is not student]
        person = f"person{'abcde'[int(number) - 21]}"
        for name, data in draw_files(rng, student, others, marks, layout == "flat").items():
            prefix = {
                "flat": "",
                "Moodle": f"{person}_{number}_assignsubmission_file/",
                "Canvas": f"{person}_{number}_{next(serials)}_",
                "Gradescope": f"submission_{number}/",
            }[layout]
            files[prefix + name] = data
        metadata += f"submission_{number}:\n  :submitters:\n  - :sid: {number}\n...\n"
    if layout == "Gradescope":
        files["submission_metadata.yml"] = metadata.encode()
    return files, students


def canvas_sheet(students):
    rows = "".join(f"person{'abcde'[int(number) - 21]},{number},DS,\n" for number in students)
    return f"Student,ID,Section,Lab (7)\nPoints Possible,,,\n{rows}"


@pytest.mark.long
@sample_sizes(60, 1000)
def test_a_final_mark_is_that_of_the_newest_own_file_and_clear_groups_get_one(size, tmp_path):
    outcomes = Counter()
    for seed in range(size):
        layout, folder = (
            ("flat", "Moodle", "flat", "Canvas", "Gradescope")[seed % 5],
            tmp_path / str(seed),
        )
        files, students = draw_class(Random(seed), layout)
        for name, content in files.items():
            (folder / "class" / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / "class" / name).write_bytes(content)
        options = ["--out", folder / "out", "--workers", 1]
        if layout == "Canvas":
            (folder / "sheet.csv").write_text(canvas_sheet(students))
            options += ["--grade-sheet", folder / "sheet.csv", "--lab", 5]
        exit_code = invoke("lab", "grade", folder / "class", *options).exit_code
        rows = [*csv.DictReader(io.StringIO((folder / "out/grades.csv").read_text("utf-8-sig")))]
        final = [row for row in rows if row["points"]]
        assert exit_code == (0 if final == rows else 4), seed
        for number, student in students.items():
            column, key = ("student", student.id) if layout == "flat" else ("platform id", number)
            own = [row for row in final if row[column].lstrip("'") == key]
            marks = [int(row["points"]) for row in own]
            final = [row for row in final if row not in own]
            assert marks in ([], [student.newest_mark]), (seed, student)
            if student.is_unclear or student.is_clear:
                assert bool(marks) is not student.is_unclear, (seed, student)
            outcomes[bool(marks)] += 1
        # The remaining rows belong to no student, and so cannot have any points.
        assert {row["points"] for row in final} <= {"0"}, seed
    assert min(outcomes[True], outcomes[False]) > outcomes.total() / 4
