"""Checks without subprocesses, as in a browser, give the same results as checks in a sandbox."""

import sys

import pytest

from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import find_lab
from replication.lab.student_code import sandbox
from tests.support.labs import failures, read_solution

LAB = find_lab("5")
STORE = "    def store(self, key: str, value: Value):\n"


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "old", "new"),
    [
        ("script", "R = 3", "print('loaded')\nR = 1"),
        ("script", "R = 3", "raise SystemExit(7)"),
        ("schedules", "W = 3", "W = 1"),
        ("simulation", STORE, f"{STORE}        print(key, 1 / len(self.values))\n"),
    ],
    ids=["wrong answer", "exit while loading", "violation", "exception"],
)
def test_a_failure_is_the_same_in_process(
    kind: str, old: str, new: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def first_failure() -> tuple[str, str, str]:
        text = read_solution(LAB).replace(old, new)
        _, failure = next(failures(LAB, text, Task(LAB.name, "ada"), [kind]))
        return failure.message, failure.hint, failure.printed

    in_sandbox = first_failure()
    monkeypatch.setattr(sandbox, "HAS_SUBPROCESSES", False)
    monkeypatch.setitem(sys.modules, "quorum", None)  # unloads the submission afterwards
    assert first_failure() == in_sandbox
