"""Grades per person, and the grade sheets of Moodle and Canvas."""

import csv
import io
import tracemalloc
from pathlib import Path
from random import Random

import pytest

from replication.errors import ConfigError
from replication.lab.checking.graded_parts import PartResult
from replication.lab.definition.catalogue import FORMAT
from replication.lab.definition.courses import find_lab
from replication.lab.grading import class_grades
from replication.lab.grading.class_grades import Grade
from replication.lab.grading.grade_sheets import CELLS_MAX, COLUMNS_MAX, ROWS_MAX, read_grade_sheet
from replication.lab.grading.platforms import Person, normalize_name, parse_person
from replication.lab.grading.unpacking import LAB_FILES_MAX, MANIFEST
from replication.lab.grading.upload import write_upload
from tests.support.archives import make_zip
from tests.support.harness.small_suite import invoke
from tests.support.levels import sample_sizes

MOODLE = """\
Identifier,"Full name",Group,Grade,"Maximum grade","Online text","Last modified (grade)"
"Participant 71","Zoë Müller","Team A",,100.00,,-
"Participant 72","José Núñez","Team B",,100.00,"Sorry; ""late"",
again",-
"Participant 73","Seán O'Brien","Team B",,100.00,,-
"Participant 74","No Show","Team B",,100.00,,-
"""
GERMAN = """\
ID,Vollständiger Name,ID-Nummer,Status,Bewertung,Bestwertung,Zuletzt geändert (Bewertung)
Teilnehmer/in71,Zoë Müller,1001,Abgegeben,,"12,50",-
Teilnehmer/in72,José Núñez,1002,Abgegeben,"3,00","12,50",-
"""
CANVAS = """\
Student,ID,SIS User ID,SIS Login ID,Section,Quiz (500),Lab 5 (501),Current Score
,,,,,,Manual Posting,
    Points Possible,,,,,5.00,10.00,(read only)
"Rossi, Åse",81,007,rossi,DS,4.50,,90.00
"Silva, Rui",82,008,silva,DS,,,
"""
ZOE = Grade("zoe", points=(3, 4), maximum=10, person=Person("Moodle", "71", "Zoë Müller"))
ROSSI = Grade("rossi", points=(3, 4), maximum=10, person=Person("Canvas", "81", "rossiåse"))


def lock(student, lab="05-quorums", lock_format=FORMAT):
    return f'lab = "{lab}"\nstudent = "{student}"\nformat = {lock_format}\n'


def solution(student, passed_parts, day=1):
    return make_zip({"lab.lock": lock(student), "quorum.py": f"# {passed_parts}"}, day=day)


def election(student):
    return make_zip({"lab.lock": lock(student, "02-election"), "election.py": "# 9"})


MOODLE_CLASS = {
    "Zoë Müller_71_assignsubmission_file/s1-05-quorums.zip": solution("s1", 4),
    "Zoë Müller_71_assignsubmission_onlinetext/onlinetext.html": "<p>Sorry, late.</p>",
    "José Núñez_72_assignsubmission_file_/s2-05-quorums.zip": solution("s2", 1),
    "Seán O'Brien_73_assignsubmission_file_s5-05-quorums.zip": solution("s5", 1),
}
CANVAS_CLASS = {
    "rossiåse_81_901_lab.lock": lock("s3"),
    "rossiåse_81_902_quorum-1.py": "# 4",
    "silvarui_LATE_82_903_notes.pdf": "%PDF",
    "silvarui_LATE_82_904_s4-05-quorums.zip": solution("s4", 1),
}


@pytest.fixture(autouse=True)
def graded(tmp_path, monkeypatch):
    """Replace the checks, which take seconds: a solution says how many parts it passes."""
    names = []

    def check_lab(lab, task, folder, **_):
        names.append(folder.name)
        passed = int((folder / lab.file).read_text().rpartition("#")[2])
        results = [PartResult(number, part) for number, part in enumerate(lab.part, 1)]
        for result in results:
            result.ran, result.score = True, result.part.points * (result.number <= passed)
            result.own_release = "" if task.is_of_this_release else "0.13.0"
        return results

    monkeypatch.setattr(class_grades, "check_lab", check_lab)
    monkeypatch.chdir(tmp_path)
    return names


def grade_class(files, *options):
    for name, content in files.items():
        path = Path("class", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
    return invoke("lab", "grade", "class", "--workers", 1, *options)


def parse(text):
    return [*csv.reader(io.StringIO(text, newline=""))]


def read_table(path):
    header, *rows = parse(Path(path).read_bytes().decode("utf-8-sig"))
    return [dict(zip(header, row, strict=True)) for row in rows]


def fill(content, grades, column=None):
    Path("sheet.csv").write_bytes(content.encode() if isinstance(content, str) else content)
    sheet = read_grade_sheet(Path("sheet.csv"), column)
    upload = write_upload(sheet, grades, Path("grades"), "05-quorums")
    return read_table(upload.path), upload


@pytest.mark.parametrize(
    ("name", "key"),
    [
        ("李 明_7004_assignsubmission_file_", ("Moodle", "7004")),
        ("Participant_7_assignsubmission_onlinetext", ("Moodle", "7")),
        ("ada_7_assignsubmission_file_bob_8_assignsubmission_file.zip", ("Moodle", "7")),
        ("ada_7_assignsubmission_file_bob_8_9_lab.zip", ("Moodle", "7")),
        ("larsena\u030ase_8001_90001_lab_5_6_x.zip", ("Canvas", "8001")),
        ("kimjun_LATE_8002_90002_bob_8_assignsubmission_file.zip", ("Canvas", "8002")),
        ("kimjun_8002_text.html", ("Canvas", "8002")),
        ("LATE_anon_a1B2c_90002_lab.zip", ("Canvas", "anon_a1B2c")),
        ("ada-05-quorums.zip", None),
        ("ada_05_quorums.zip", None),
        ("2026_12_30_ada.zip", None),
    ],
)
def test_person_is_read_from_the_name_that_the_platform_gives(name, key):
    person = parse_person(name)
    assert (person and person.key) == key


def summarize(*columns):
    return [tuple(map(row.get, columns)) for row in read_table("grades/grades.csv")]


def test_each_person_of_a_moodle_class_gets_one_row_with_the_id_and_the_maximum():
    assert grade_class(MOODLE_CLASS).exit_code == 0
    assert summarize("platform", "platform id", "student", "points", "maximum") == [
        ("Moodle", "72", "s2", "2", "10"),
        ("Moodle", "73", "s5", "2", "10"),
        ("Moodle", "71", "s1", "10", "10"),
    ]
    *_, zoe = read_table("grades/grades.csv")
    assert [*zoe][-5:] == ["why", "note", "maximum", "platform", "platform id"]
    assert zoe["note"] == ""


def test_canvas_class_without_a_sheet_names_the_files_that_it_joins():
    assert grade_class(CANVAS_CLASS).exit_code == 0
    assert summarize("submission", "platform", "platform id", "student", "points") == [
        ("rossiåse_81_902_quorum-1", "Canvas", "81", "s3", "10"),
        ("silvarui_LATE_82_904_s4-05-quorums", "Canvas", "82", "s4", "2"),
    ]
    [rossi], [silva] = summarize("note")
    assert "rossiåse_81_901_lab.lock" in rossi
    assert "silvarui_LATE_82_903_notes.pdf" in silva


@pytest.mark.parametrize(
    "names",
    [
        ("week_3_501_v2.zip", "week_3_502_v2.zip", "week_3_503_v2.pdf"),
        ("week_3_501_v2.zip", "task_4_502_v2.zip", "week_3_503_v2.pdf"),
        ("501_a_2026_1130_x.zip", "b_2026_1131_x.zip", "c_2026_1132_x.pdf"),
        ("a_501_5_lab.zip", "b_502_5_lab.zip", "c_503_5_lab.pdf"),
        ("lab_5_1130_501.zip", "lab_5_1131_b.zip", "lab_5_1132_c.pdf"),
    ],
)
def test_ordinary_names_hide_neither_a_copy_nor_a_student(names):
    grade_class(dict(zip(names, (solution("501", 4), solution("501", 4), "%PDF"), strict=True)))
    expected = [(name[:-4], "", "") for name in names]
    assert summarize("submission", "points", "platform") == sorted(expected)


@pytest.mark.parametrize(
    ("student", "names"),
    [
        ("s1", ("s1.zip", "s12.zip")),
        ("ada", ("Ada Smith.zip", "Augusta King.zip")),
        ("ada", ("ada-05-quorums.zip", "adam-05-quorums.zip")),
        ("81", ("rossi_81_1_a.zip", "silva_82_2_a.zip")),
        ("li", ("Li_1_assignsubmission_file_a.zip", "Li_2_assignsubmission_file_a.zip")),
    ],
)
def test_no_name_decides_between_two_people_with_one_lock(student, names):
    grade_class(dict.fromkeys(names, solution(student, 4)))
    assert summarize("points") == [("",), ("",)]


def test_lock_of_a_later_release_is_not_graded():
    later = make_zip({"lab.lock": lock("s4", lock_format=FORMAT + 1), "quorum.py": "# 4"})
    files = {"rossi_81_1_a.zip": solution("s3", 4), "silva_82_2_a.zip": later, "s.csv": CANVAS}
    assert grade_class(files, "--grade-sheet", "class/s.csv", "--column", "501").exit_code == 4
    assert summarize("points") == [("10",), ("",)]
    assert [row["Lab 5 (501)"] for row in read_table("grades/upload.csv")[1:]] == ["10", ""]


@pytest.mark.parametrize(
    ("title", "labs", "options", "cells"),
    [
        ("Homework", "525", (), ["10", "", "10"]),
        ("Lab 2", "555", (), ["10", "10", "10"]),  # the lecturer's second lab
        ("Lab 05", "25", (), ["", "10", ""]),
        ("Quorums", "52", (), ["10", "", ""]),
        ("Lab 5", "252", ("--lab", "quorums"), ["", "10", ""]),
        ("Lab 5", "5x5", (), ["10", "", "10"]),
        ("Lab 5", "252", (), None),
        ("Lab 5", "2", (), None),
        ("Homework", "52", (), None),
    ],
)
def test_column_takes_the_grades_of_one_lab(title, labs, options, cells):
    names = ("ada", "bob", "eve")
    rows = "".join(f"{name},8{number},DS,\n" for number, name in enumerate(names))
    files = {"s.csv": f"Student,ID,Section,{title} (7)\nPoints Possible,,,10\n{rows}"}
    for number, (name, lab) in enumerate(zip(names, labs, strict=False)):
        unknown = make_zip({"lab.lock": lock(name, "77-other")})
        content = {"5": solution(name, 4), "2": election(name), "x": unknown}[lab]
        files[f"{name}_8{number}_9{number}_work.zip"] = content
    result = grade_class(files, "--grade-sheet", "class/s.csv", *options)
    entered = [row[f"{title} (7)"] for row in read_table("grades/upload.csv")[1:]]
    assert (result.exit_code, entered) == (
        (4 if "x" in labs else 0, cells) if cells else (2, ["", "", ""])
    )
    assert result.stdout.count("Not entered") == len(labs) - entered.count("10")


@pytest.mark.parametrize(
    ("name", "is_entered"),
    [("åserossi", True), ("rossi├ñse", True), ("lab", False), ("ds", False)],
)
def test_canvas_id_counts_only_with_the_name_of_its_person(name, is_entered):
    grade = Grade("a", points=(7,), maximum=10, person=Person("Canvas", "81", name))
    assert fill(CANVAS, [grade], "501")[1].entered == is_entered


@pytest.mark.parametrize(
    ("student", "entered"), [("rossi", ["10", "0"]), ("silva", ["", ""]), ("008", ["", ""])]
)
def test_a_lock_with_the_id_that_the_sheet_has_for_another_person_is_not_uploaded(student, entered):
    files = {
        "rossiåse_81_1_a.zip": solution(student, 4),
        "silvarui_82_2_README.md": "",
        "s.csv": CANVAS,
    }
    result = grade_class(files, "--grade-sheet", "class/s.csv", "--column", "501")
    assert [row["Lab 5 (501)"] for row in read_table("grades/upload.csv")[1:]] == entered
    assert result.exit_code == (0 if any(entered) else 4)


def test_similar_names_of_different_students_stay_separate():
    names = ("ada", "bob")
    grade_class({f"lab_5_2026_{name}.zip": solution(name, 4) for name in names})
    rows = read_table("grades/grades.csv")
    assert [(row["student"], row["points"], row["note"]) for row in rows] == [
        (name, "10", "") for name in names
    ]


OLD, NEW = solution("ada", 1), solution("ada", 4)
LATER = solution("ada", 4, day=3)
ADA = {"lab.lock": lock("ada"), "quorum.py": "# 4"}
DOWNLOAD = "ada-05-quorums"


@pytest.mark.parametrize(
    ("files", "points"),
    [
        ({f"{DOWNLOAD}.zip": OLD, f"{DOWNLOAD} (1).zip": NEW}, "10"),
        ({f"{DOWNLOAD} (9).zip": OLD, f"{DOWNLOAD} (10).zip": NEW}, "10"),
        ({f"{DOWNLOAD}.zip": OLD, f"{DOWNLOAD}-2.zip": NEW}, "10"),
        ({f"{DOWNLOAD}.zip": LATER, f"{DOWNLOAD} (1).zip": OLD}, "10"),
        ({"a.zip": LATER, "b.zip": OLD}, "10"),
        (ADA | {"quorum.py": "# 1", "quorum (1).py": "# 4"}, "10"),
        ({"lab.lock": lock("ada"), "mine.py": find_lab("5").starter_text() + "# 4"}, "10"),
        ({"a.zip": NEW, "b.zip": OLD}, ""),
        ({"a.zip": OLD, "quorum.py": "# 4"}, ""),
        ({"a.zip": OLD, "b.zip": "truncated"}, ""),
        ({"a.zip": OLD, "b.zip": solution("bob", 4, day=2)}, ""),
        ({"a.7z": "?"}, ""),
        ({"a.pdf": "%PDF"}, ""),
        ({"README": "Sorry."}, "0"),
        ({"answers.txt": "30 %"}, ""),
        ({"a.zip": NEW, "README": "Hello.", "quorums.pdf": "%PDF"}, "10"),
        ({"a.zip": OLD, "quorum.py.txt": "# 4"}, ""),
    ],
    ids=range(17),
)
@pytest.mark.parametrize("prefix", ["Zoë Müller_71_assignsubmission_file/", "rossi_81_NUMBER_"])
def test_the_newest_version_is_uploaded_or_else_none(files, points, prefix):
    is_moodle = prefix.endswith("/")
    named = {"s.csv": MOODLE.replace("100.00", "10") if is_moodle else CANVAS}
    for number, name in enumerate(files, 1):
        named[prefix.replace("NUMBER", str(number)) + name] = files[name]
    column = "Grade" if is_moodle else "Lab 5 (501)"
    result = grade_class(named, "--grade-sheet", "class/s.csv", "--column", column)
    assert (summarize("points"), result.exit_code) == ([(points,)], 0 if points else 4)
    assert read_table("grades/upload.csv")[0 if is_moodle else 1][column] == points


def test_repeated_downloads_in_a_flat_folder_are_one_submission():
    files = {f"{DOWNLOAD}.zip": OLD, f"{DOWNLOAD} (1).zip": NEW}
    grade_class(files | {"lab.zip": solution("bob", 1), "lab (1).zip": solution("cy", 4)})
    assert summarize("student", "points") == [("ada", "10"), ("bob", "2"), ("cy", "10")]


def test_rows_of_a_duplicate_name_each_other():
    grade_class({"lab.zip": LATER, "lab (1).zip": OLD})
    assert summarize("student", "points", "maximum") == [("ada", "", "10")] * 2
    [first], [second] = summarize("why")
    assert ("with lab (1);" in first, "with lab;" in second) == (True, True)


@pytest.mark.parametrize(
    "prefix", ["", "ada/", "Zoë_71_assignsubmission_file/", "Zoë_71_assignsubmission_file_"]
)
@pytest.mark.parametrize("content", ["truncated", make_zip({"lab.lock": "?"})], ids=["zip", "lock"])
def test_row_of_a_broken_download_has_its_student_and_maximum(prefix, content):
    assert grade_class({f"{prefix}{DOWNLOAD} (1).zip": content}).exit_code == 4
    assert summarize("student", "lab", "points", "maximum") == [("ada", "05-quorums", "", "10")]


def test_the_backups_and_packages_in_a_working_folder_are_not_graded():
    others = ["old_quorum.py", "old/quorum.py", "venv/lib/quorum.py", "venv/lib/log.py"]
    files = ADA | dict.fromkeys(others, "# 1") | {f"{DOWNLOAD}.zip": OLD}
    files[MANIFEST] = f'{{"files": {{"{DOWNLOAD}.zip": ""}}}}'  # `lab submit` wrote that zip
    grade_class({f"ada/{name}": content for name, content in files.items()})
    assert summarize("lab", "points") == [("05-quorums", "10")]


def test_each_lab_in_a_folder_gets_its_row():
    files = {"a.zip": NEW, "b.zip": election("ada"), "log.py": "# 0"}
    files = {f"Zoë Müller_71_assignsubmission_file/{name}": data for name, data in files.items()}
    grade_class(files | {"s.csv": MOODLE}, "--grade-sheet", "class/s.csv", "--lab", "5")
    expected = [("02-election", "10"), ("03-log", "0"), ("05-quorums", "10")]
    assert sorted(summarize("lab", "points")) == expected
    assert read_table("grades/upload.csv")[0]["Grade"] == "100"


@pytest.mark.parametrize(
    "inner",
    [
        {"ada.zip": OLD, "bob.zip": solution("bob", 4, day=2)},
        {"ada/quorum.py": "# 1", "bob/quorum.py": "# 4"},
        {f"{number}/lab.lock": lock("ada") for number in range(LAB_FILES_MAX + 1)},
    ],
    ids=["locks", "no locks", "large"],
)
def test_a_zip_of_a_whole_class_is_not_one_student(inner):
    assert grade_class({"all.zip": make_zip(inner)}).exit_code == 4
    assert summarize("submission", "points") == [("all", "")]


GRADESCOPE = """\
---
submission_1:
  :submitters:
  - :name: Augusta King
    :sid: 007
  :created_at: 2026-11-03 17:34:00.861687000 Z
  :results: !ruby/hash:ActiveSupport::HashWithIndifferentAccess
    output: |-
      submission_9:
submission_2:
  :submitters:
  - :name: Bob Jones
    :sid:
    :email: bob@example.org
  - :name: Dee Lee
    :sid: '9'
submission_3:
  :submitters:
  - :name: Cy Young
    :sid: cy
submission_4:
  :submitters:
  - :name: Eve Absent
"""


@pytest.mark.parametrize(
    ("parent", "marker"),
    [("", ""), ("assignment_4711_export/", "...\n"), ("", "...\r\n---\r\n"), ("", "---\n")],
)
def test_an_export_of_gradescope_names_its_submitters(parent, marker):
    metadata = GRADESCOPE.replace("\nsubmission_", f"\n{marker}submission_") + marker
    files = {f"{parent}submission_metadata.yml": metadata}
    for number, student in enumerate(("007", "bob", "007"), 1):
        files[f"{parent}submission_{number}/lab.lock"] = lock(student)
        files[f"{parent}submission_{number}/quorum.py"] = "# 4"
    assert grade_class(files).exit_code == 4
    assert summarize("submission", "platform id", "points") == [
        ("Augusta King submission_1", "'007", ""),
        ("Bob Jones, Dee Lee submission_2", "bob@example.org, 9", "10"),
        ("Cy Young submission_3", "cy", ""),
        ("Eve Absent submission_4", "submission_4", ""),
    ]


@pytest.mark.parametrize(
    "text", ["", "a: [", "submission_1: 3", f"{GRADESCOPE}...\nsubmission_1:\n  :submitters: []"]
)
def test_invalid_metadata_of_gradescope_is_refused(text):
    result = grade_class({"submission_metadata.yml": text, "submission_1/a.zip": NEW})
    assert (result.exit_code, "submission_metadata.yml" in result.stderr) == (2, True)


def test_the_failed_parts_of_an_earlier_release_are_left_to_that_release():
    def earlier(student, passed):
        return {
            f"{student}/lab.lock": lock(student, lock_format=15),
            f"{student}/quorum.py": passed,
        }

    result = grade_class(
        earlier("ada", "# 1") | earlier("bob", "# 4") | {"cy.zip": solution("cy", 1)}
    )
    assert result.exit_code == 4
    expected = [("", "2", ""), ("10", "2", "4"), ("2", "2", "0")]
    assert summarize("points", "part 1", "part 2") == expected
    folder = Path("grades/regrade/0.13.0")
    assert f"@56b89e0f replication lab grade {folder} --out" in result.stdout
    assert {*folder.glob("*/*")} == {folder / "ada/lab.lock", folder / "ada/quorum.py"}
    assert grade_class(earlier("ada", "# 4")).exit_code == 0
    assert not folder.exists()


@pytest.mark.parametrize(
    ("lab", "lock_format", "course_format", "release"),
    [
        ("05-quorums", 1, 0, None),
        ("05-quorums", 14, 0, None),
        ("05-quorums", 14, 14, None),
        ("04-primary", 14, 0, None),
        ("05-quorums", 15, 15, "0.13.0"),
        ("05-quorums", 15, FORMAT, None),
        ("10-choose", 14, 0, "0.12.0"),
        ("10-choose", 14, FORMAT, None),
    ],
)
def test_no_lock_sends_code_to_a_release_that_cannot_confine_it(
    lab, lock_format, course_format, release
):
    Path("c").mkdir()
    Path("c/course.toml").write_text(f'code = "c"\nlabs = ["{lab}"]\nlock_format = {course_format}')
    files = {"lab.lock": lock("eve", lab, lock_format) + 'course = "c"', find_lab(lab).file: "# 0"}
    files |= {"log.py": "# 0"}  # lab 10 runs it only on the student's computer
    result = grade_class({"eve.zip": make_zip(files)}, "--course", "c")
    assert (result.exit_code, summarize("points")) == (4, [("",)])
    copied = {path.relative_to("grades/regrade") for path in Path().glob("grades/regrade/*/*/*")}
    expected = {Path(release, "eve", name) for name in [*files][:2]} if release else set()
    assert (copied, "uvx" in result.stdout) == (expected, bool(release))


@pytest.mark.long
def test_both_sheets_are_filled_in_without_grading_again(graded):
    files = MOODLE_CLASS | {
        "rossi_81_1_a.zip": solution("s3", 4),
        "silva_82_2_a.zip": solution("s4", 1),
    }
    result = grade_class(files | {"sheet.csv": MOODLE}, "--grade-sheet", "class/sheet.csv")
    assert result.exit_code == 0
    expected = parse(MOODLE)
    for row, value in zip(expected[1:], ("100", "20", "20", ""), strict=True):
        row[3] = value
    assert parse(Path("grades/upload.csv").read_bytes().decode("utf-8-sig")) == expected
    assert Path("class/sheet.csv").read_bytes() == MOODLE.encode()
    assert len(read_table("grades/grades.csv")) == len(graded) == 5
    assert "Points out of 10 are scaled to the sheet's maximum of 100." in result.stdout
    assert '3 entered in "Grade", 1 without a submission' in result.stdout
    assert result.stdout.count("its name has no Moodle id") == 2

    result = grade_class(
        {"sheet.csv": CANVAS}, "--grade-sheet", "class/sheet.csv", "--column", "lab 5"
    )
    assert Path("grades/upload.csv").read_text(encoding="utf-8").splitlines() == [
        "Student,ID,SIS User ID,SIS Login ID,Section,Lab 5 (501)",
        "Points Possible,,,,,10.00",
        '"Rossi, Åse",81,007,rossi,DS,10',
        '"Silva, Rui",82,008,silva,DS,2',
    ]
    assert ("scaled" in result.stdout, len(graded)) == (False, 5)
    grade_class({})
    assert not Path("grades/upload.csv").exists(), "it could have other grades than grades.csv"


def test_no_file_of_the_lecturer_is_overwritten(graded):
    upload = Path("grades/upload.csv")
    upload.parent.mkdir()
    upload.write_bytes(MOODLE.encode())
    Path("sheet.csv").write_bytes(MOODLE.encode())
    for sheet in (upload, "sheet.csv"):
        assert (grade_class(MOODLE_CLASS, "--grade-sheet", sheet).exit_code, graded) == (2, [])
    assert grade_class({}).exit_code == 0
    assert upload.read_bytes() == MOODLE.encode()


def test_sheet_of_another_assignment_is_refused_before_grading(graded):
    Path("sheet.csv").write_bytes(MOODLE.replace("Participant 7", "Participant 8").encode())
    result = grade_class(MOODLE_CLASS, "--grade-sheet", "sheet.csv")
    assert (result.exit_code, graded) == (2, [])
    assert "none of its ids" in result.stderr
    assert grade_class({}, "--column", "Grade").exit_code == 2


def resave(text, separator=",", change=lambda row: row, **options):
    stream = io.StringIO(newline="")
    csv.writer(stream, delimiter=separator, **options).writerows(map(change, parse(text)))
    return stream.getvalue()


SAVED = {
    "semicolons": lambda text: resave(text.replace(".00", "#00"), ";").replace("#", ","),
    "tabs": lambda text: resave(text, "\t"),
    "quoted": lambda text: "\ufeff" + resave(text, quoting=csv.QUOTE_ALL),
    "titles": lambda text: f"sep=,\nLab 5,,,\n\n{text},,,\n\n",
    "total": lambda text: f"{text}Total,,,\n",
    "exponent": lambda text: text.replace("100.00", "1.00E+02"),
    "empty columns": lambda text: resave(text, change=lambda row: [*row, "", ""]),
    "reversed": lambda text: resave(text, change=lambda row: row[::-1]),
    "capitals": lambda text: text.replace("Grade", "GRADE ").replace("Section", " SECTION"),
}


@pytest.mark.parametrize("save", SAVED.values(), ids=SAVED)
def test_sheet_is_read_as_spreadsheets_save_it(save):
    [zoe, _, _, _], _ = fill(save(MOODLE), [ZOE])
    assert (zoe["Identifier"], zoe["Full name"]) == ("Participant 71", "Zoë Müller")
    assert zoe["Grade"] == "70"
    [_, rossi, _], _ = fill(save(CANVAS), [ROSSI], "Lab 5")
    assert [*rossi.values()] == ["Rossi, Åse", "81", "007", "rossi", "DS", "7"]
    assert "Section" in rossi


def test_worksheet_without_names_is_matched_by_id():
    rows, _ = fill(resave(MOODLE, change=lambda row: [row[0], *row[2:]]), [ZOE])
    assert [row["Grade"] for row in rows] == ["70", "", "", ""]


def test_worksheet_in_another_language_is_filled_in():
    for column in (None, "Bewertung"):
        rows, _ = fill(GERMAN, [ZOE], column)
        assert [row["Bewertung"] for row in rows] == ["8.75", "3,00"]


def test_gradebook_with_first_and_last_names_and_one_assignment_is_filled_in():
    text = "LastName,FirstName,ID,Section,Lab (5)\n Points Possible,,,,\nRossi,Åse,81,DS,\n"
    rows, upload = fill(text, [ROSSI])
    assert (rows[1]["Lab (5)"], upload.scaled_from) == ("7", set())


@pytest.mark.parametrize(("cell", "entered"), [("EX", 0), ("N/A", 0), ("9.00", 0), ("7.00", 1)])
def test_grade_that_the_sheet_has_is_kept(cell, entered):
    rows, upload = fill(CANVAS.replace("4.50,", f"4.50,{cell}"), [ROSSI], "501")
    assert rows[1]["Lab 5 (501)"] == ("7" if entered else cell)
    assert (upload.entered, len(upload.left_out)) == (entered, 1 - entered)


def test_grade_is_not_entered_for_a_group_a_stranger_or_an_error_of_the_grader():
    grades = [
        Grade("group", points=(7,), maximum=10, person=Person("Moodle", "71", "Team B")),
        Grade("stranger", points=(7,), maximum=10, person=Person("Moodle", "99", "Ada")),
        Grade("namesake", points=(7,), maximum=10, person=Person("Moodle", "73", "Ada")),
        Grade("canvas", points=(7,), maximum=10, person=Person("Canvas", "73", "ada")),
        Grade("broke", broke=True, maximum=10, person=Person("Moodle", "72", "José Núñez")),
        Grade("unreadable", person=Person("Moodle", "74", "Participant")),
    ]
    rows, upload = fill(MOODLE, grades)
    assert [row["Grade"] for row in rows] == ["", "", "", "0"]
    assert upload.left_out.keys() == {"group", "stranger", "namesake", "canvas", "broke"}


@pytest.mark.parametrize(
    ("text", "column", "reason"),
    [
        ("", None, "is neither"),
        ("First name,Last name,ID number,Lab 5\nAda,L,1,-\n", None, "is neither"),
        (MOODLE.splitlines()[0], None, "no row with a student's id"),
        (MOODLE.replace("100.00", '"Fail\nPass"'), None, 'grade type to "Point"'),
        (MOODLE.replace("100.00", "n/a", 1), None, ":2: .* is 'n/a', but '100.00'"),
        (MOODLE.replace("73", "71"), None, ":5: the id 71 is also in line 2"),
        (MOODLE + '"Participant 75,', None, ":7: the quotes"),
        (MOODLE, "Group", "leave out --column"),
        (GERMAN.replace("12,50", "gut"), None, "with --column"),
        (CANVAS, None, r'several assignments.*"Quiz \(500\)" and "Lab 5 \(501\)"'),
        (CANVAS, "Current Score", "has no assignment"),
        (CANVAS.replace("Points Possible", ""), "501", 'no row "Points Possible"'),
        (CANVAS.replace("10.00", "ten"), "501", ':3: .* are "ten"'),
        (CANVAS.replace('"', ""), "501", ":4: this row has more cells"),
    ],
    ids=range(14),
)
def test_unusable_sheet_is_refused_with_the_cause(text, column, reason):
    with pytest.raises(ConfigError, match=reason):
        fill(text, [], column)


@pytest.mark.parametrize(
    ("columns", "rows", "limit"),
    [
        (COLUMNS_MAX, 9_000, "columns"),
        pytest.param(COLUMNS_MAX - 4, 9_000, "cells", marks=pytest.mark.long),
        (CELLS_MAX, 1, "cells"),
        pytest.param(0, ROWS_MAX + 1, "rows", marks=pytest.mark.extended),
    ],
)
def test_oversized_sheet_is_refused_before_it_is_expanded(columns, rows, limit):
    people = "".join(f"P {number}\n" for number in range(rows))
    Path("s.csv").write_text(f"Identifier,Name,Grade,Maximum grade{',c' * columns}\n{people}")
    tracemalloc.start()
    try:
        with pytest.raises(ConfigError, match=f"limit of [0-9,]+ {limit}"):
            read_grade_sheet(Path("s.csv"))
        assert tracemalloc.get_traced_memory()[1] < 100e6
    finally:
        tracemalloc.stop()


FIRST_NAMES = ("Ada", "Zoë", "Li", "Seán", "明")
LAST_NAMES = ("Rossi", "O'Brien", "van der Berg", "李")
ORDINARY_NAMES = (
    "{student}-05-quorums",
    "lab_5_{student}_final",
    "lab_5_{serial}_{student}",
    "s{student}_20261103_{serial}_lab",
    "s{student}_202611{day}_{serial}_lab",
    "{last}_{student}_5_lab",
    "{first} {last} {student}",
)


def draw_class(rng, platform):
    """Return a class's files, its sheet, its points in lab 5 by id, and if some are held back."""
    files, points, rows, holders = {}, {}, [], []
    patterns = rng.sample(ORDINARY_NAMES, rng.randint(1, 3))
    count, has_pdf = rng.randint(5, 7), False
    serials = iter(rng.sample(range(1000, 2400), 3 * count))
    for number, person_id in enumerate(rng.sample(range(20, 60), count)):
        first, last, student = rng.choice(FIRST_NAMES), rng.choice(LAST_NAMES), str(7001 + number)
        kind = "own" if number < 3 else rng.choice(("own", "other lab", "pdf", "copy"))
        passed = rng.choice((0, 1, 4))
        work = {
            "own": [(".zip", solution(student, passed))],
            "other lab": [(".zip", election(student))],
            "pdf": [(".pdf", "%PDF")],
            "copy": [(".zip", solution("7001", passed))],
        }[kind]
        if platform and kind == "own" and rng.random() < 0.4:
            work = [("_lab.lock", lock(student)), ("_quorum.py", f"# {passed}")]
        if platform and rng.random() < 0.4:
            work.append(("_notes.pdf", "%PDF"))
        late = rng.choice(("", "LATE_"))
        for ending, content in work:
            serial, day = next(serials), rng.randint(10, 30)
            name = rng.choice(patterns).format(
                student=student, first=first, last=last, serial=serial, day=day
            )
            if platform == "Moodle":
                name = f"{first} {last}_{person_id}_assignsubmission_file{rng.choice('_/')}{name}"
            elif platform == "Canvas":
                name = f"{normalize_name(last + first)}_{late}{person_id}_{serial}_{name}"
            files[name + ending] = content
        scored = {"pdf": "", "other lab": ""}.get(kind, {0: "0", 1: "2", 4: "10"}[passed])
        points[key := str(person_id) if platform else name] = scored
        has_pdf |= kind == "pdf"
        if kind == "copy" or number == 0:
            holders.append(key)
        moodle_row = f"Participant {person_id},{first} {last},,10"
        rows.append(moodle_row if platform == "Moodle" else f'"{last}, {first}",{person_id},DS,')
    is_held_back = len(holders) > 1
    points |= dict.fromkeys(holders, "") if is_held_back else {}
    header = "Student,ID,Section,Grade (7)\nPoints Possible,,,10"
    if platform == "Moodle":
        header = "Identifier,Full name,Grade,Maximum grade"
    return files, "\n".join([header, *rows]), points, is_held_back or has_pdf


@pytest.mark.long
@sample_sizes(12, 150)
def test_every_person_has_one_row_and_no_grade_of_another_person_or_lab(
    size, tmp_path, monkeypatch
):
    for seed in range(size):
        (tmp_path / str(seed)).mkdir()
        monkeypatch.chdir(tmp_path / str(seed))
        platform = ("Moodle", "Canvas", "")[seed % 3]
        files, sheet, expected, is_held_back = draw_class(Random(seed), platform)
        Path("sheet.csv").write_text(sheet, encoding="utf-8")
        for options in ((), ("--grade-sheet", "sheet.csv"))[: 2 if platform else 1]:
            exit_code = grade_class(files, *options).exit_code
            if exit_code == 2 and list(expected.values()).count("") > 1:
                rows = read_table("grades/upload.csv")
                assert not any(
                    row.get("Grade") or (row.get("ID") and row["Grade (7)"]) for row in rows
                )
                exit_code = grade_class({}, *options, "--lab", "5").exit_code
            assert exit_code == (4 if is_held_back else 0), seed
            rows = summarize("platform id" if platform else "submission", "lab", "points")
            found = [(key, "" if lab == "02-election" else points) for key, lab, points in rows]
            assert sorted(found) == sorted(expected.items()), seed
        if platform == "Moodle":
            rows = read_table("grades/upload.csv")
            assert {row["Identifier"].split()[1]: row["Grade"] for row in rows} == expected, seed
        elif platform == "Canvas":
            rows = read_table("grades/upload.csv")[1:]
            assert {row["ID"]: row["Grade (7)"] for row in rows} == expected, seed
        else:
            assert grade_class({}, "--grade-sheet", "sheet.csv").exit_code == 2, seed
