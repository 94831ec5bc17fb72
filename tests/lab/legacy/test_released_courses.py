"""Whatever course an earlier release loaded, this one loads with the same questions and checks."""

import json
import tomllib
from pathlib import Path

import pytest
from msgspec.structs import replace

from replication.lab.checking.graded_parts import check_lab
from replication.lab.definition.catalogue import ANSWERS, FIRST_COURSE_FORMAT, FORMAT, Task
from replication.lab.definition.courses import STUDENT_COPY, find_lab, read_course
from replication.lab.definition.handout import student_files
from replication.lab.definition.sheets import render_sheet
from replication.lab.legacy.course_notes import earlier_reading_notes
from replication.lab.legacy.regrading import release_of
from replication.lab.legacy.scripts import LAST_UNDATED_COURSE_FORMAT, script_cases
from replication.plan.units import to_toml
from tests.support.harness.small_suite import invoke
from tests.support.labs import apply_edits, correct_answer, read_solution
from tests.support.released_courses import RECORD, describe, write_course

RELEASED = json.loads(RECORD.read_text(encoding="utf-8"))
COMMITS = [*dict.fromkeys(row["commit"] for row in RELEASED)]
BY_NAME = {(row["format"], row["name"]): row for row in RELEASED}
OWN_FILES = ("own sheet", "own answers", "own tasks")


def loaded(row: dict, lock_format: int, folder: Path) -> dict[str, list[str]]:
    [lab] = read_course(write_course(folder / row["name"], row["files"])).labs
    return describe(lab, lock_format, script_cases_of(lock_format))


def script_cases_of(lock_format: int):
    return lambda lab, part: script_cases(replace(lab, lock_format=lock_format), part)


def only(parts: dict[str, list[str]], cases: bool) -> dict[str, list[str]]:
    """Return only the marked cases of each part, or only its points and questions."""
    return {
        name: [line for line in lines if line.startswith("case ") is cases]
        for name, lines in parts.items()
    }


def test_every_release_with_courses_is_recorded():
    formats = range(FIRST_COURSE_FORMAT, FORMAT)
    assert {*COMMITS} == {release_of(lock_format).commit for lock_format in formats}


@pytest.mark.long
@pytest.mark.parametrize("commit", COMMITS)
def test_a_lock_of_a_release_gets_what_that_release_asked(commit, tmp_path):
    for row in (row for row in RELEASED if row["commit"] == commit):
        today = loaded(row, row["format"], tmp_path)
        assert only(today, cases=False) == only(row["parts"], cases=False), row["name"]
        # If two releases checked the same sheet differently, it was written for the earlier one.
        if row["name"].endswith("own sheet") and row["format"] > LAST_UNDATED_COURSE_FORMAT:
            row = BY_NAME[LAST_UNDATED_COURSE_FORMAT, row["name"]]
        assert only(today, cases=True) == only(row["parts"], cases=True), row["name"]


@pytest.mark.long
@pytest.mark.parametrize("commit", COMMITS)
def test_a_new_lock_gets_no_question_that_the_answers_of_a_course_lack(commit, tmp_path):
    for row in RELEASED:
        if row["commit"] == commit and "own answers" in row["name"]:
            [lab] = read_course(write_course(tmp_path / row["name"], row["files"])).labs
            asked = [each for part in lab.all_parts() for each in part.question if each.is_asked()]
            keys = {each.name for each in asked} | {each.variant_answer for each in asked}
            assert keys - {""} <= {*tomllib.loads(lab.starter_text(ANSWERS))}, row["name"]


@pytest.mark.long
def test_a_new_lock_gets_what_the_own_files_of_a_course_were_written_for(tmp_path):
    for row in RELEASED:
        if row["format"] < LAST_UNDATED_COURSE_FORMAT or not row["name"].endswith(OWN_FILES):
            continue
        if row["name"].endswith("own sheet"):
            row, cases = BY_NAME[LAST_UNDATED_COURSE_FORMAT, row["name"]], True
        else:
            cases = False
        today = loaded(row, FORMAT, tmp_path / row["commit"])
        assert only(today, cases) == only(row["parts"], cases), row["name"]


SLOW_HEARTBEATS = ("HEARTBEAT = 50 * MS", "HEARTBEAT = 90 * MS")
ELECTION = find_lab("2")
OWN_TWIST = """
[[twist]]
name = "quiet"
task = "Send a heartbeat only every 90 ms."
part = { name = "Quiet", points = 1, script = "votes.py" }
"""


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "text", "listing", "passes"),
    [
        ("README.md", "Send a heartbeat every 90 ms.", "", True),
        ("starter.py", ELECTION.starter_text() + "# Send a heartbeat every 90 ms.\n", "", True),
        ("lab.toml", OWN_TWIST, "", True),
        ("README.md", "Eine Wahl", "lock_format = 11", False),
        ("README.md", ELECTION.path("README.md").read_text("utf-8"), "", False),
        ("lab.toml", "hours = 9", "", False),
    ],
    ids=["sheet", "starter", "twist", "dated", "copied-sheet", "hours"],
)
def test_later_cases_do_not_contradict_an_own_task(name, text, listing, passes, tmp_path):
    files = {"course.toml": f'{listing}\ncode = "c"\nlabs = [2]', f"02-election/{name}": text}
    course = read_course(write_course(tmp_path / "course", files))
    task = Task("02-election", "ada", "c", course_folder=True)
    files = {name: data.decode() for name, data in student_files(course, task).items()}
    files["election.py"] = apply_edits(read_solution(ELECTION), [SLOW_HEARTBEATS])
    folder = write_course(tmp_path / "ada", files)
    for each in (course, read_course(folder / STUDENT_COPY)):
        failure = check_lab(each.lab_of(task), task, folder, only=3)[2].failure
        assert (failure is None) is passes
    assert len([*earlier_reading_notes(course)]) == passes


@pytest.fixture
def earlier_choice(tmp_path) -> Path:
    answers = 'choice = ""\nchoice-outage = ""\nchoice-p99 = ""\n'
    files = {
        "course.toml": 'code = "c"\nlabs = ["7-pick"]',
        "7-pick/lab.toml": 'extends = 10\ntwist = [{ name = "seats" }]',
        f"7-pick/{ANSWERS}": answers,
    }
    return write_course(tmp_path / "course", files)


def test_the_task_of_an_earlier_twist_names_the_run_that_is_graded(earlier_choice):
    lab = read_course(earlier_choice).lab_of(Task("7-pick"))
    [scenario] = {each.scenario for each in lab.part[-1].question if each.is_asked()}
    assert f"simulate {scenario} --seed" in render_sheet(lab)
    assert scenario == "leader-crash:blind-writes"


@pytest.mark.long
@pytest.mark.core_cases("12-12")
@pytest.mark.parametrize(("lock_format", "handout"), [(12, 12), (12, 11), (11, 11)])
def test_the_grader_accepts_either_twist_and_says_which_the_course_has(
    earlier_choice, lock_format, handout, tmp_path
):
    task = Task("7-pick", "ada", "c", lock_format, course_folder=True)
    lab, answers = read_course(earlier_choice).lab_of(task), {}
    for question in (each for each in lab.part[-1].question if each.is_asked(handout)):
        answers[question.name] = correct_answer(question, lab, task.experiment_seed)
        if question.variant_answer:
            answers[question.variant_answer] = "compare-and-set"
    files = {"lab.lock": to_toml(task.to_table()), ANSWERS: to_toml(answers)}
    write_course(tmp_path / "class/ada", files)
    options = "--course", earlier_choice, "--out", tmp_path / "grades", "--workers", 1
    note, *_, row, _ = invoke("lab", "grade", tmp_path / "class", *options).stdout.splitlines()
    assert note.startswith("note: 7-pick keeps the twists of 0.8.0")
    assert row.split()[0] == "1"
