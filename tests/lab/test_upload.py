"""Grades per person, and the grade sheets of Moodle and Canvas."""

import csv
import io
from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.lab import grader
from replication.lab.checker import PartResult
from replication.lab.grade_sheets import read_grade_sheet
from replication.lab.grader import Grade
from replication.lab.platforms import Person, identify_person
from replication.lab.upload import write_upload
from tests.support.archives import make_zip
from tests.support.harness.small_suite import invoke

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


def lock(student):
    return f'lab = "05-quorums"\nstudent = "{student}"\nformat = 5\n'


def solution(student, passed_parts):
    return make_zip({"lab.lock": lock(student), "quorum.py": f"# {passed_parts}"})


CLASS = {
    "Zoë Müller_71_assignsubmission_file/s1-05-quorums.zip": solution("s1", 4),
    "Zoë Müller_71_assignsubmission_onlinetext/onlinetext.html": "<p>Sorry, late.</p>",
    "José Núñez_72_assignsubmission_file_/s2-05-quorums.zip": solution("s2", 1),
    "Seán O'Brien_73_assignsubmission_file_s2-05-quorums.zip": solution("s2", 1),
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
        passed = int((folder / lab.file).read_text()[2:])
        results = [PartResult(number, part) for number, part in enumerate(lab.part, 1)]
        for result in results:
            result.ran, result.score = True, result.part.points * (result.number <= passed)
        return results

    monkeypatch.setattr(grader, "check_lab", check_lab)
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
    upload = write_upload(read_grade_sheet(Path("sheet.csv"), column), grades, Path("grades"))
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
    person = identify_person(name)
    assert (person and person.key) == key


def test_each_person_gets_one_row_with_the_id_and_the_maximum():
    assert grade_class(CLASS).exit_code == 0
    rows = read_table("grades/grades.csv")
    assert [*rows[0]][-5:] == ["why", "note", "maximum", "platform", "platform id"]
    columns = ("platform", "platform id", "student", "points", "maximum")
    assert [tuple(map(row.get, columns)) for row in rows] == [
        ("Moodle", "72", "s2", "2", "10"),
        ("Moodle", "73", "s2", "2", "10"),
        ("Moodle", "71", "s1", "10", "10"),
        ("Canvas", "81", "s3", "10", "10"),
        ("Canvas", "82", "s4", "2", "10"),
    ]
    jose, sean, *others = rows
    assert jose["note"] == f"shares the lab.lock of s2 with {sean['submission']}"
    assert sean["note"] == f"shares the lab.lock of s2 with {jose['submission']}"
    assert [row["note"] for row in others] == ["", "", ""]
    assert others[-1]["submission"] == "silvarui_LATE_82_904_s4-05-quorums"


def test_owner_who_renamed_the_zip_does_not_lose_to_a_copy():
    grade_class({"ada_1_3_lab.zip": solution("s2", 4), "bob_2_4_s2.zip": solution("s2", 4)})
    assert [row["points"] for row in read_table("grades/grades.csv")] == ["10", "10"]


def test_similar_names_of_different_students_stay_separate():
    names = ("ada", "bob")
    grade_class({f"lab_5_2026_{name}.zip": solution(name, 4) for name in names})
    rows = read_table("grades/grades.csv")
    assert [(row["student"], row["points"], row["note"]) for row in rows] == [
        (name, "10", "") for name in names
    ]


def test_two_versions_of_one_person_are_left_to_the_lecturer():
    Path("sheet.csv").write_text(CANVAS, encoding="utf-8")
    files = {"rossi_81_1_a.zip": solution("s3", 1), "rossi_81_2_b.zip": solution("s3", 4)}
    result = grade_class(files, "--grade-sheet", "sheet.csv", "--column", "501")
    first, second = read_table("grades/grades.csv")
    assert (first["points"], second["points"]) == ("2", "10")
    assert first["note"] == "submitted more than once: see also rossi_81_2_b"
    assert read_table("grades/upload.csv")[1]["Lab 5 (501)"] == ""
    assert "Not entered: rossi_81_1_a: this person has 2 different submissions" in result.stdout


def test_files_that_were_not_graded_are_noted():
    folder = "Ada_1_assignsubmission_file"
    files = {f"{folder}/a.zip": solution("s1", 1), f"{folder}/b.zip": solution("s1", 4)}
    files |= {"bob_2_3_a.zip": "no zip", "bob_2_4_b.zip": solution("s2", 4)}
    grade_class(files | {"eve_5_6_a.pdf": "%PDF", "eve_5_7_b.zip": "no zip"})
    ada, bob, eve = read_table("grades/grades.csv")
    assert ada["note"] == "has several versions of quorum.py: used b.zip/quorum.py"
    assert bob["note"] == "bob_2_3_a.zip is corrupt and cannot be unpacked"
    assert ada["points"] == bob["points"] == "10"
    assert eve["why"] == "eve_5_7_b.zip is corrupt and cannot be unpacked"
    assert (eve["points"], eve["maximum"], eve["platform id"]) == ("0", "", "5")


@pytest.mark.long
def test_both_sheets_are_filled_in_without_grading_again(graded):
    result = grade_class(CLASS | {"sheet.csv": MOODLE}, "--grade-sheet", "class/sheet.csv")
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
        assert (grade_class(CLASS, "--grade-sheet", sheet).exit_code, graded) == (2, [])
    assert grade_class({}).exit_code == 0
    assert upload.read_bytes() == MOODLE.encode()


def test_sheet_of_another_assignment_is_refused_before_grading(graded):
    Path("sheet.csv").write_bytes(MOODLE.replace("Participant 7", "Participant 8").encode())
    result = grade_class(CLASS, "--grade-sheet", "sheet.csv")
    assert (result.exit_code, graded) == (2, [])
    assert "none of its ids" in result.stderr
    assert grade_class({}, "--column", "Grade").exit_code == 2


def resave(text, separator=",", change=lambda row: row, **options):
    stream = io.StringIO(newline="")
    csv.writer(stream, delimiter=separator, **options).writerows(map(change, parse(text)))
    return stream.getvalue()


SAVED = {
    "semicolons": lambda text: resave(text.replace(".00", "#00"), ";").replace("#", ","),
    "utf-16": lambda text: resave(text, "\t").encode("utf-16"),
    "windows-1252": lambda text: text.encode("cp1252"),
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
        Grade("canvas", points=(7,), maximum=10, person=Person("Canvas", "73", "ada")),
        Grade("broke", broke=True, maximum=10, person=Person("Moodle", "72", "José Núñez")),
        Grade("unreadable", person=Person("Moodle", "74", "Participant")),
    ]
    rows, upload = fill(MOODLE, grades)
    assert [row["Grade"] for row in rows] == ["", "", "", "0"]
    assert upload.left_out.keys() == {"group", "stranger", "canvas", "broke"}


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
