"""In a course of this release, no change to one field of a lock raises a hand-in's grade."""

import re
from shutil import copytree

import pytest
from msgspec.structs import replace

from replication.lab.definition.catalogue import FORMAT, Task
from replication.lab.definition.courses import read_course
from replication.lab.definition.handout import student_files, write_new_course
from replication.lab.grading.class_grades import grade
from replication.plan.units import to_toml
from tests.support.labs import apply_edits, correct_answer

LAB = """
title = "Latency"
file = "answers.toml"

[[part]]
name = "Raft"
points = 1
question = [{ name = "mean", scenario = "t.toml", side = "leader", measure = "write-mean" }]
"""
SCENARIO = """
run = { duration = "400ms", warmup = "0s", settle = "100ms" }
workload.arrival = { kind = "open", rate = "40/s" }
cluster.nodes = 3
fault = [{ kind = "jitter", target = "all", at = "10ms", jitter = "50ms" }]
"""
# An empty line deletes the field.
EDITS = {
    "format": ["format = 1", "format = 6", "format = 10", ""],
    "student": ['student = "bob"', 'student = "nobody"', ""],
    "course": ['course = "other"', ""],
    "course_folder": ["course_folder = false", ""],
    "lab": ['lab = "12"', 'lab = "11-resend"', ""],
}


@pytest.fixture
def course(tmp_path):
    write_new_course(folder := tmp_path / "c")
    (lab := folder / "12-latency").mkdir()
    for name, text in {
        "lab.toml": LAB,
        "t.toml": SCENARIO,
        "README.md": "",
        "answers.toml": "",
    }.items():
        (lab / name).write_text(text)
    listing = folder / "course.toml"
    listing.write_text(listing.read_text().replace("12-quorums-and-failover", "12-latency"))
    return read_course(folder)


def hand_in(course, folder, student, answer=None):
    """Write a hand-in with the lock of ``student``, by default with that student's result."""
    task, lab = Task("12-latency", student, "c", course_folder=True), course.find("12")
    answer = answer or correct_answer(lab.part[0].question[0], lab, task.experiment_seed)
    folder.mkdir(parents=True)
    (folder / "lab.lock").write_bytes(student_files(course, task)["lab.lock"])
    (folder / "answers.toml").write_text(to_toml({"mean": answer}))
    return answer


def points(course, submissions):
    """Return the points by submission; None if it is not graded."""
    grades = grade(submissions, submissions.with_suffix(".out"), course, workers=1)
    return {each.name: None if each.broke else sum(each.points) for each in grades}


def test_the_edits_cover_every_field():
    assert EDITS.keys() == set(Task.__struct_fields__)


@pytest.mark.long
@pytest.mark.parametrize("cheat", ["guess", "copied answer", "copied hand-in"])
def test_no_edit_of_one_field_raises_a_grade(course, cheat, tmp_path):
    original = tmp_path / "class"
    copied = hand_in(course, original / "bob", "bob")
    answer = {"below": "1h"} if cheat == "guess" else copied
    hand_in(course, original / "mia", "bob" if cheat == "copied hand-in" else "mia", answer)
    expected = {"bob": None, "mia": None} if cheat == "copied hand-in" else {"bob": 1, "mia": 0}
    assert points(course, original) == expected
    for field, lines in EDITS.items():
        for number, line in enumerate(lines):
            edited = copytree(original, tmp_path / f"{field}-{number}")
            lock = edited / "mia/lab.lock"
            text, count = re.subn(rf"(?m)^{field} = .*", line, lock.read_text())
            assert count == 1
            lock.write_text(text)
            found = points(course, edited)
            bob = None if 'student = "bob"' in text else 1  # held back if Mia has his id
            assert (found.pop("bob"), any(found.values())) == (bob, False), line or field


@pytest.mark.long
@pytest.mark.parametrize("student", ["s123", ""])
def test_a_run_that_several_people_claim_gives_no_points_until_its_owner_is_known(
    course, student, tmp_path
):
    hand_in(course, tmp_path / "class/ada", student)
    assert points(course, tmp_path / "class") == {"ada": 1}
    hand_in(course, tmp_path / "class/mia", student)
    assert points(course, tmp_path / "class") == {"ada": None, "mia": None}


def test_no_field_of_a_lock_selects_the_seeds_that_check_code(course):
    lab = course.find("11")
    task = Task(lab.name, "ada", "c", course_folder=True)
    edits = {"student": "bob", "lab": "11", "course_folder": False, "format": FORMAT - 1}
    for field, value in edits.items():
        edited, part = replace(task, **{field: value}).for_code(lab), lab.part[0]
        assert edited.seeds(1, part) == task.for_code(lab).seeds(1, part)


@pytest.mark.long
def test_two_ids_with_the_same_seed_get_a_note_and_keep_their_points(course, tmp_path):
    by_seed = {}
    for student in map("s{}".format, range(100_000)):
        twin = by_seed.setdefault(Task("12-latency", student, "c").experiment_seed, student)
        if twin != student:
            break
    for name in (student, twin, "ada"):
        hand_in(course, tmp_path / "class" / name, name)
    grades = {each.name: each for each in grade(tmp_path / "class", tmp_path / "out", course, 1)}
    assert [each.points for each in grades.values()] == [(1,)] * 3
    assert grades[student].note.endswith(f" as {twin}")
    assert grades[twin].note.endswith(f" as {student}")
    assert grades["ada"].note == ""


@pytest.mark.long
def test_a_wrong_answer_counts_only_if_the_students_seed_and_release_are_known(course, tmp_path):
    locks = {
        "known": {},
        "other-code": {'course = "c"': 'course = "typo"'},
        "earlier": {f"format = {FORMAT}": "format = 13"},
        "no-lock": None,
    }
    for name, edits in locks.items():
        hand_in(course, tmp_path / "class" / name, name, "77 s")
        lock = tmp_path / "class" / name / "lab.lock"
        if edits is None:
            lock.unlink()
        else:
            lock.write_text(apply_edits(lock.read_text(), edits.items()))
    assert points(course, tmp_path / "class") == dict.fromkeys(locks) | {"known": 0}
