"""Finds a student's solutions to earlier labs, which the commands on a sheet may run."""

import re
from contextlib import suppress
from pathlib import Path

from replication.errors import ConfigError
from replication.lab.definition.catalogue import LOCK, Lab, read_task
from replication.lab.definition.courses import course_of_student
from replication.plan.files import read_text

_PROTOCOL_OPTION = re.compile(r"--leader(?:less)? (\w+):backend\b")


def solutions_needed(lab: Lab, sheet: str) -> list[str]:
    """Return the files of other labs that the commands on a sheet run, such as "log.py"."""
    names = dict.fromkeys(f"{module}.py" for module in _PROTOCOL_OPTION.findall(sheet))
    return [name for name in names if name not in lab.files]


def find_solutions(name: str, folder: Path, student: str | None) -> list[Path]:
    """Return the solutions called ``name`` of the labs near ``folder`` or the current folder.

    With ``student``, only that student's labs count.
    """
    found: dict[Path, Path] = {}
    for root in (Path(), folder.parent):
        for lock in (*root.glob(LOCK), *sorted(root.glob(f"*/{LOCK}"))):
            # Another lab's damaged files must not keep this one from starting.
            with suppress(ConfigError, OSError):
                if _is_solution(path := lock.with_name(name), student):
                    found.setdefault(path.resolve(), path)
    return [*found.values()]


def _is_solution(path: Path, student: str | None) -> bool:
    """Return whether ``path`` is the file of the lab in its folder, and has been edited."""
    task = read_task(path.parent)
    if student and task.student != student:
        return False
    lab = course_of_student(path.parent, task).lab_of(task)
    return lab.file == path.name and read_text(path) != lab.starter_text()
