"""Locks of every format open, and a student can move one to the installed release."""

import tomllib
from shutil import copy

import pytest

from replication.errors import ConfigError
from replication.lab.definition.catalogue import ANSWERS, FORMAT, LOCK, Task, read_task
from replication.lab.definition.locks import lock_copy_line, lock_text, move_to_this_release
from replication.lab.definition.releases import release_of
from tests.support.paths import TESTS

OLD = Task("01-one-crash", "ada", "autumn26", 13, course_folder=True)
MOVED = Task("01-one-crash", "ada", "autumn26", FORMAT, course_folder=True)
STORED = {1: ("06-table", "ada"), 2: ("01-one-crash", "bob"), 3: ("01-one-crash", "ada")}


@pytest.mark.parametrize("number", range(1, FORMAT + 1))
def test_a_stored_lock_opens(number, tmp_path):
    copy(TESTS / f"earlier/lab-{number}.lock", tmp_path / LOCK)
    task = read_task(tmp_path)
    assert (task.lab, task.student) == STORED.get(number, ("01-one-crash", "eve"))
    assert task.format == number
    assert task.is_of_this_release or release_of(number).commit


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_moving_a_lock_changes_only_its_format(newline):
    def files(task: Task) -> dict[str, str]:
        lines = ["# mine", 'memo = """', "whose = fault?", '"""', lock_copy_line(task), "x = 1"]
        return {LOCK: lock_text(task), ANSWERS: newline.join(lines), "log.py": "format = 13"}

    assert move_to_this_release(files(OLD)) == files(MOVED)
    assert move_to_this_release(files(MOVED)) == files(MOVED)


def test_a_lock_without_a_format_is_moved():
    text = (TESTS / "earlier/lab-1.lock").read_text(encoding="utf-8")
    moved = move_to_this_release({LOCK: text, ANSWERS: "x = 1"})
    assert tomllib.loads(moved[LOCK]) == tomllib.loads(text) | {"format": FORMAT}
    assert moved[ANSWERS] == "x = 1"


def test_a_lock_is_never_moved_back_or_in_part():
    with pytest.raises(ConfigError, match="newer version"):
        move_to_this_release({LOCK: lock_text(Task("01-one-crash", format=FORMAT + 1))})
    with pytest.raises(ConfigError):
        move_to_this_release({ANSWERS: '[whose]\nlab = "01-one-crash"\nformat = 13'})
