"""A mark is final only if its owner and version are certain, and no other file may be work."""

import csv
import io
import struct
import time
import zipfile
from collections import Counter
from dataclasses import dataclass, field
from itertools import permutations
from random import Random

import pytest

from replication.lab.checking.graded_parts import PartResult
from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import find_lab
from replication.lab.definition.locks import lock_text
from replication.lab.grading import class_grades
from replication.lab.grading.class_grades import grade, submit
from replication.lab.grading.outputs import submission_name
from replication.lab.grading.platforms import normalize_name
from tests.support.archives import make_zip
from tests.support.harness.small_suite import invoke
from tests.support.levels import sample_sizes

LAB, EXPERIMENT = "05-quorums", "01-one-crash"
NOON_S = 1_793_534_400


@pytest.fixture(autouse=True)
def _read_marks_from_files(monkeypatch):
    """Replace the checks, which take seconds: a solution ends in a comment with its mark."""

    def check_lab(lab, task, folder, **_):
        mark = int((folder / lab.file).read_text().rpartition("#")[2])
        return [PartResult(1, lab.part[0], mark, ran=True)]

    monkeypatch.setattr(class_grades, "check_lab", check_lab)


def download(student, mark, minute=0, zone_h=0, *, has_utc=True, lab=LAB):
    """Return a zip that was saved in a time zone. Those of release 0.12.0 lack the time in UTC."""
    packed, utc_s = io.BytesIO(), NOON_S + 60 * minute
    files = {"lab.lock": lock_text(Task(lab, student)), find_lab(lab).file: f"# {mark}"}
    with zipfile.ZipFile(packed, "w") as archive:
        for name, text in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime(utc_s + 3600 * zone_h)[:6])
            entry.extra = struct.pack("<HHBI", 0x5455, 5, 1, utc_s) if has_utc else b""
            archive.writestr(entry, text, zipfile.ZIP_DEFLATED)
    return packed.getvalue()


def truncate(data):
    """Return a download that ends after its lock."""
    return data[: data.index(b"PK\3\4", 1) + 30]


def work(lab, mark):
    """Return a file whose contents show its lab."""
    if lab == LAB:
        return f"class Quorum(Replica):\n    pass\n# {mark}".encode()
    return f'raft-lost = 0\nraft-outage = "1 s"\n# {mark}'.encode()


def grade_files(files, folder):
    for name, content in files.items():
        (folder / "class" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "class" / name).write_bytes(content)
    return [*grade(folder / "class", folder / "out", workers=1)]


OLD, NEW = download("ada", 2), download("ada", 24, 5)
OLD_IN_BERLIN = download("ada", 2, 0, 1)
LAB_1 = download("ada", 3, lab=EXPERIMENT)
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
    "document that is a zip": ({"bob.docx": NEW}, [None]),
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
    "two labs": ({"ada_lab5.zip": NEW, "ada_lab1.zip": LAB_1}, [24, 3]),
    "two labs, one of them twice": (
        {"ada_lab5.zip": NEW, "ada_5b.zip": OLD, "ada_lab1.zip": LAB_1},
        [None, None, 3],
    ),
    "the same files in one folder": (
        {"ada/ada_lab5.zip": NEW, "ada/ada_5b.zip": OLD, "ada/ada_lab1.zip": LAB_1},
        [24, 3],
    ),
    "copy of another lab": ({"dave.zip": NEW, "ada_lab1.zip": LAB_1}, [None, None]),
    "code next to an experiment": (
        {
            "x/lab.lock": lock_text(Task(EXPERIMENT, "ada")).encode(),
            "x/answers.toml": b"# 3",
            "x/quorum.py": b"# 9",
        },
        [3, 9],
    ),
    "stale zip that `lab submit` did not write": (
        {"x/lab.lock": lock_text(Task(LAB, "ada")).encode(), "x/quorum.py": b"# 1", "x/a.zip": NEW},
        [None],
    ),
}


@pytest.mark.parametrize(("files", "marks"), CLASSES.values(), ids=CLASSES)
def test_only_a_clear_group_gets_a_mark(files, marks, tmp_path):
    rows = grade_files(files, tmp_path)
    assert Counter(None if row.broke else row.total for row in rows) == Counter(marks)


# A further file next to the downloads of both labs, and the labs that it holds back.
FURTHER_FILES = {
    "quorum_final.py": (work(LAB, 9), {LAB}),
    "new_quorum.py": (b"# 9", {LAB}),
    "final/quorum.py": (b"# 9", {LAB}),
    "solution.py": (b"# 9", {LAB}),
    "Untitled.ipynb": (b"{}", {LAB}),
    "quorum.txt": (b"# 9", {LAB}),
    "onlinetext.html": (b"<p>class Quorum(Replica):</p>", {LAB}),
    "notepad.txt": (work(LAB, 9).decode().encode("utf-16"), {LAB}),
    "more.zip": (make_zip({"a/b/mine.py": work(LAB, 9)}), {LAB}),
    "answers-final.toml": (b"# 9", {EXPERIMENT}),
    "answers.toml.txt": (b"# 9", {EXPERIMENT}),
    "My Answers.docx": (b"?", {EXPERIMENT}),
    "results.md": (work(EXPERIMENT, 9), {EXPERIMENT}),
    "upload.pdf": (download("ada", 30, 9), {LAB, EXPERIMENT}),
    "a/b/c/more.rar": (b"?", {LAB, EXPERIMENT}),
    "quorum copy.py": (b"# 24\r\n", set()),
    "starter.py": (find_lab(LAB).starter.read_bytes(), set()),
    "quorum_old.py": (work(LAB, 9), set()),
    "quorum.py~": (work(LAB, 9), set()),
    "quorum diagram.png": (b"?", set()),
    "report.pdf": (b"%PDF", set()),
    "README": (b"My quorum works.", set()),
    "__MACOSX/._quorum.py": (b"\0", set()),
    "mine.toml": (find_lab(LAB).path("well.toml").read_bytes() + b"# edited", set()),
}


@pytest.mark.parametrize("name", FURTHER_FILES)
def test_a_further_file_holds_back_the_labs_of_which_it_may_be_work(name, tmp_path):
    content, held_back = FURTHER_FILES[name]
    rows = grade_files({"x/5.zip": NEW, "x/1.zip": LAB_1, f"x/{name}": content}, tmp_path)
    assert {(row.student, row.lab, row.broke) for row in rows} == {
        ("ada", lab, lab in held_back) for lab in (LAB, EXPERIMENT)
    }
    assert all(name in row.words for row in rows if row.broke)


@pytest.mark.parametrize(
    "other",
    [
        {"x/1.zip": truncate(LAB_1)},
        {f"x/ada-{EXPERIMENT}.zip": b""},
        {"x/notes.txt": work(EXPERIMENT, 9)},
        {"x/answers.toml": f'a = 3 %\nwhose = {{lab = "{EXPERIMENT}", student = "ada"}}'.encode()},
    ],
    ids=["truncated", "empty", "renamed", "invalid"],
)
def test_a_second_lab_that_cannot_be_graded_has_its_row(other, tmp_path):
    rows = {row.lab: row for row in grade_files({"x/5.zip": NEW} | other, tmp_path)}
    assert rows.keys() == {LAB, EXPERIMENT}
    assert (rows[EXPERIMENT].student, rows[EXPERIMENT].broke) == ("ada", True)


@pytest.mark.parametrize(
    ("lab", "content"),
    [
        (EXPERIMENT, b"raft-lost = 30 %\n# 0"),
        (EXPERIMENT, b"raft-lost = 1\nraft-lost = 2\n# 0"),
        (EXPERIMENT, "# 0".encode("utf-16")),
        (LAB, "# \u00e9\n# 0".encode("latin-1")),
    ],
)
def test_a_file_that_cannot_be_read_holds_its_mark_back(lab, content, tmp_path):
    files = {"lab.lock": lock_text(Task(lab, "ada")), find_lab(lab).file: content}
    [row] = grade_files({"ada.zip": make_zip(files)}, tmp_path)
    assert (row.student, row.lab, row.broke) == ("ada", lab, True)


@pytest.mark.parametrize("ids", [("ab-12", "ab12"), ("j.smith", "j_smith"), ("tom", "Tom")])
@pytest.mark.parametrize("prefix", ["", "P_{}_assignsubmission_file/"])
def test_similar_ids_have_a_row_each_and_a_total_if_they_are_two_people(ids, prefix, tmp_path):
    files = {}
    for mark, student in enumerate(ids, 1):
        files[f"{prefix.format(mark)}{student}-{LAB} ({mark}).zip"] = download(student, mark)
    rows = {row.student: row for row in grade_files(files, tmp_path)}
    for mark, (student, other) in enumerate((ids, ids[::-1]), 1):
        row = rows.pop(student)
        assert (row.points, row.broke) == ((mark,), not prefix)
        assert f"is similar to {other}" in row.words + row.note
    assert not rows


def test_without_their_course_the_labs_of_one_student_are_not_rivals(tmp_path):
    def own(lab):
        lock = lock_text(Task(lab, "ann", "c", course_folder=True))
        return make_zip({"lab.lock": lock, "answers.toml": "# 1"})

    files = {f"ann-12-own{number}.zip": own("12-own") for number in ("", " (1)")}
    rows = grade_files(files | {"ann_lab1.zip": own(EXPERIMENT)}, tmp_path)
    assert {row.lab for row in rows} == {"12-own", EXPERIMENT}
    assert [row.words.endswith("--course FOLDER") for row in rows] == [True, True]


def test_the_zip_of_lab_submit_records_the_time_in_utc(tmp_path, monkeypatch):
    (tmp_path / "lab.lock").write_text(lock_text(Task(LAB, "ada")))
    (tmp_path / "quorum.py").write_text("# 24")
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: NOON_S + 60)
        newer = submit(tmp_path)[0].read_bytes()
    [row] = grade_files({ZIP: newer, SECOND_ZIP: download("ada", 2, 0, 14)}, tmp_path)
    assert (row.broke, row.total) == (False, 24)


IDS = ("ada", "adam", "s1", "s12", "2021/0457", "Zoë", "b.o.b", "李明", "cy-2", "7001")
IDS += ("b_o_b", "cy2")  # each is similar to another one
ODD_NAMES = (
    "{id}_final{n}.zip",
    "{id} {n}.zip",
    "Lab5 {id} v{n}.ZIP",
    "{id}-" + LAB + " copy {n}.zip",
)
DAMAGE = ("truncated", "empty", "unfinished")
RENAMED = {
    LAB: ("quorum_final.py", "new quorum.py", "mine.py", "quorum.py.txt", "code.txt", "quorum"),
    EXPERIMENT: ("answers-final.toml", "answers.toml.txt", "answers.txt", "lab.md", "mine.toml"),
}
HARMLESS = ("README", "README.md", "__MACOSX/._quorum.py", "__MACOSX/a/._answers.toml")


@dataclass
class Student:
    id: str
    newest_marks: dict[str, int] = field(default_factory=dict)  # by lab
    renamed: set[str] = field(default_factory=set)  # the labs with later work under another name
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
        return f"work{'abcdefghijkl'[IDS.index(student)]}{'xyzw'[number]}.zip"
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
        student.newest_marks[LAB] = mark = next(marks)
        name, lock = draw_name(rng, student.id, style, number), student
        # On a platform, a student who hands in only a copy leaves no trace of their own id.
        owners = [other for other in others if is_flat or not (other.copies or student.is_copied)]
        if owners and style != "anonymous" and rng.random() < 0.08:
            lock = rng.choice(owners)
            student.copies = student.is_unclear = lock.is_copied = lock.is_unclear = True
        data = download(lock.id, mark, 7 * version, zones[version], has_utc=has_utc)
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
    return files | draw_further_files(rng, student, marks, is_flat, style != "anonymous")


def draw_further_files(rng, student, marks, is_flat, is_named):
    """Return a second lab, later work under other names, and files that are no work."""
    files, prefix = {}, student.id.replace("/", "_")
    if rng.random() < 0.4:
        student.newest_marks[EXPERIMENT] = mark = next(marks)
        name = rng.choice((f"{prefix}-{EXPERIMENT}.zip", f"{prefix}_labone.zip"))
        files[name] = download(student.id, mark, lab=EXPERIMENT)
        student.is_clear &= is_named or not is_flat
        if rng.random() < 0.15:
            files[name], student.is_unclear = truncate(files[name]), True
    for lab in [*student.newest_marks]:
        # Without a platform, a file is attributed by the id in a readable lock.
        if rng.random() < 0.2 and not (is_flat and student.is_unclear):
            student.newest_marks[lab] = mark = next(marks)
            files[f"{prefix}_" * is_flat + rng.choice(RENAMED[lab])] = work(lab, mark)
            student.renamed.add(lab)
            student.is_clear &= not is_flat
    if rng.random() < 0.4 and not is_flat:
        files[rng.choice(HARMLESS)] = b"Read me."
    return files


def is_similar(student, other):
    return other is not student and normalize_name(other.id) == normalize_name(student.id)


def draw_class(rng, layout):
    """Return the files of a class, and its students by their number on the platform."""
    students = {str(21 + n): Student(each) for n, each in enumerate(rng.sample(IDS, 5))}
    files, marks, serials, metadata = {}, iter(range(1, 99)), iter(range(900, 999)), ""
    for number, student in students.items():
        others = [other for other in students.values() if other is not student]
        others = [other for other in others if not is_similar(student, other)]
        person = f"person{'abcde'[int(number) - 21]}"
        for name, data in draw_files(rng, student, others, marks, layout == "flat").items():
            prefix = {
                "flat": "",
                "Moodle": f"{person}_{number}_assignsubmission_file/",
                "Canvas": f"{person}_{number}_{next(serials)}_",
                "Gradescope": f"submission_{number}/",
            }[layout]
            if layout != "Canvas" or "/" not in name:
                files[prefix + name] = data
        metadata += f"submission_{number}:\n  :submitters:\n  - :sid: {number}\n...\n"
    if layout == "Gradescope":
        files["submission_metadata.yml"] = metadata.encode()
    for student, other in permutations(students.values(), 2):
        if is_similar(student, other) and (layout == "flat" or other.is_unclear):
            student.is_clear = False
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
            for lab, newest_mark in student.newest_marks.items():
                own = [row for row in rows if (row[column].lstrip("'"), row["lab"]) == (key, lab)]
                marks = [int(row["points"]) for row in own if row["points"]]
                final = [row for row in final if row not in own]
                assert marks in ([], [newest_mark]), (seed, student)
                is_unclear = student.is_unclear or lab in student.renamed
                if student.is_clear and not is_unclear:
                    assert marks, (seed, student)
                # A copy of one lab need not hold back the other.
                elif is_unclear and (lab == LAB or lab in student.renamed):
                    assert not marks, (seed, student)
                assert own or (lab == LAB and student.is_unclear), (seed, student)
                outcomes[bool(marks)] += 1
        # The remaining rows belong to no student, and so cannot have any points.
        assert {row["points"] for row in final} <= {"0"}, seed
    assert min(outcomes[True], outcomes[False]) > outcomes.total() / 4
