"""Writes a student's lock, and moves the lock of an earlier release to the installed one."""

import re
from collections.abc import Mapping

import msgspec

from replication.errors import ConfigError
from replication.lab.definition.catalogue import ANSWERS, FORMAT, LOCK, LOCK_COPY_KEY, Task, task_in
from replication.lab.definition.student_toml import parse_student_toml
from replication.plan.units import to_toml, toml_value

LOCK_COMMENT = "Identifies the lab and the student. Submit it unchanged."
MEASURE_AGAIN = (
    "Your seeds are the same, but this release simulates them differently. Run the commands on "
    "the sheet again, correct any figures in your answers, and check the lab."
)
_LOCK_COPY_LINE = re.compile(rf"^[ \t]*{LOCK_COPY_KEY}[ \t]*=[^\r\n]*", re.MULTILINE)


def lock_text(task: Task) -> str:
    """Return the contents of ``lab.lock``."""
    return to_toml(task.to_table(), LOCK_COMMENT)


def lock_copy_line(task: Task) -> str:
    """Return the line of ``answers.toml`` that repeats the lock."""
    return f"{LOCK_COPY_KEY} = {toml_value(task.to_table())}"


def move_to_this_release(files: Mapping[str, str]) -> dict[str, str]:
    """Return a student's ``files``, by name, with their lock moved to the installed release.

    Only ``lab.lock`` and its copy in ``answers.toml`` change, and either may be absent. The student
    and the course stay the same, and so do the seeds. Raises ConfigError if one of the two files is
    invalid, or is of a later release.
    """
    moved = dict(files)
    for name in files.keys() & {LOCK, ANSWERS}:
        task = task_in(parse_student_toml(files[name], name), name)
        if task is None or task.is_of_this_release:
            continue
        task = msgspec.structs.replace(task, format=FORMAT)
        moved[name] = lock_text(task) if name == LOCK else _replace_lock_copy(files[name], task)
    return moved


def _replace_lock_copy(answers: str, task: Task) -> str:
    """Return the text of ``answers.toml`` with another copy of the lock, and no other change."""
    expected = parse_student_toml(answers, ANSWERS) | {LOCK_COPY_KEY: task.to_table()}
    # A line of a memo may look like the copy, so the result is parsed.
    for line in _LOCK_COPY_LINE.finditer(answers):
        text = answers[: line.start()] + lock_copy_line(task) + answers[line.end() :]
        if parse_student_toml(text, ANSWERS) == expected:
            return text
    raise ConfigError([f"{ANSWERS}: {LOCK_COPY_KEY} was edited; set its format to {FORMAT}"])
