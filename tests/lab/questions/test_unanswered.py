"""A check counts missing and unreadable answers, and promises only what grading can give."""

import json
import re
from pathlib import Path

import pytest

from replication.lab.definition.catalogue import ANSWERS, apply_twist
from replication.lab.definition.courses import find_lab
from replication.lab.questions import answers
from replication.lab.questions.unanswered import Unanswered, find_unanswered
from replication.plan.units import to_toml
from tests.support.harness.small_suite import invoke
from tests.support.labs import FIXED_KEYS, write_fixed_course

RIGHT = to_toml(FIXED_KEYS[0])


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("number", "key", "readable", "unreadable"),
    [
        ("1", "raft-outage", ["345 ms", "none", "n/a", 0], ["345", "long", [1]]),
        ("1", "raft-lost", [0, "12"], ["1.5", "3 ms"]),
        ("1", None, ["c1-1 and c2-4", ["c1-1", "c2-4"]], ["c1-1"]),
        ("10", "choice", [" Leader"], ["raft"]),
        ("10", "choice-write", ["put"], ["get"]),
    ],
)
def test_each_kind_of_answer_is_classified_without_a_run(
    number, key, readable, unreadable, monkeypatch
):
    monkeypatch.delattr(answers, "analyse_side")
    lab = find_lab(number)
    lab = apply_twist(lab, lab.twist[0]) if lab.twist else lab
    key = key or lab.part[-1].question[0].name

    def classify(answer) -> tuple[bool, bool]:
        Path(ANSWERS).write_text(to_toml({key: answer}))
        found = find_unanswered(lab.part, lab, Path())
        return key in found.missing, key in found.unreadable

    assert {*map(classify, readable)} == {(False, False)}
    assert {*map(classify, unreadable)} == {(False, True)}
    assert {*map(classify, ["", "  ", []])} == {(True, False)}


def test_a_lab_without_questions_lacks_no_answer():
    lab = find_lab("5")
    assert find_unanswered(lab.part, lab, Path()).describe() == ""


def test_a_long_list_of_answers_is_counted_but_not_printed():
    assert Unanswered([*"abcdefg"], ["h"]).describe() == (
        "7 answers are missing: a, b, c, d, e and 2 more. 1 answer is unreadable: h."
    )


@pytest.mark.parametrize("has_private_part", [False, True])
@pytest.mark.parametrize(
    ("text", "warning"),
    [
        (RIGHT, ""),
        (RIGHT.replace('"b"', '""'), "1 answer is missing: letter."),
        (RIGHT.replace('"b"', '"e"'), "1 answer is unreadable: letter."),
        (RIGHT.replace('"b"', "b"), "answers.toml cannot be read"),
    ],
    ids=["complete", "missing", "malformed", "unquoted"],
)
def test_check_promises_what_grading_gives_and_submit_warns(text, warning, has_private_part):
    write_fixed_course(Path("mine"), FIXED_KEYS[0])
    if has_private_part:
        path = Path("mine/01-fixed/lab.toml")
        path.write_text(path.read_text().replace("points = 1", "points = 1\nprivate = true"))
    invoke("lab", "start", "1", "class/ada", "--student", "ada", "--course", "mine")
    Path("class/ada", ANSWERS).write_text(text)
    heading, second, *_ = invoke("lab", "check", "class/ada").output.splitlines()
    assert second.startswith(warning)
    assert bool(second) == bool(warning)
    numbers = re.fullmatch(r"(\d) of (\d) points(?:; grading decides another (\d))?", heading)
    score, checked, promised = map(int, numbers.groups(0))
    assert checked + promised == 6

    invoke("lab", "grade", "class", "--course", "mine", "--workers", 1)
    results = Path("grades/ada/results.json")
    if "cannot be read" in warning:  # the mark is held back
        assert not results.exists()
        assert warning.partition(" ")[0] in Path("grades/grades.csv").read_text()
    else:
        assert json.loads(results.read_text())["score"] == score + promised

    submitted = invoke("lab", "submit", "class/ada")
    assert (submitted.exit_code, bool(submitted.stderr)) == (0, bool(warning))
    assert warning in submitted.stderr


@pytest.mark.long
def test_private_part_is_not_promised_while_the_first_part_fails():
    invoke("lab", "new", "mine")
    invoke("lab", "start", "11", "ada", "--student", "ada", "--course", "mine")
    assert invoke("lab", "check", "ada").output.startswith("0 of 10 points\n")
