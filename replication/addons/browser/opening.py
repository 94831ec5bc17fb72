"""Reads the file that a student opens on a lab's page, with the code that reads submissions."""

import re
from contextlib import suppress
from pathlib import Path

from replication.errors import ConfigError
from replication.lab.definition.catalogue import ANSWERS, LOCK, Lab, Task, find_task
from replication.lab.definition.courses import all_labs, built_in_course
from replication.lab.grading.unpacking import unpack
from replication.plan.files import read_text

_ANSWER_NAME = re.compile(r"^\s*([\w-]+)\s*=", re.MULTILINE)


def read_work(path: Path, lab: Lab, folder: Path) -> tuple[dict[str, str], Task | None]:
    """Return the files of ``lab`` in an archive or a single file, and its assignment if it has one.

    ``folder`` is for temporary files. The work may be unfinished, so it need not be valid Python or
    TOML. Raises ConfigError if the file is unreadable, or has no work on this lab.
    """
    if problem := unpack(path, folder, built_in_course(), lab.name).problem:
        expected = f"Open takes a zip from Download, or {' or '.join(lab.files)}"
        raise ConfigError([problem, expected])
    task = _find_task(folder)
    texts = {file.name: read_text(file) for file in folder.iterdir() if file.name != LOCK}
    if task is None:
        owners = [other.name for other in all_labs() if _files_of(other, texts)]
    else:
        owners = [task.lab]
    if owners and lab.name not in owners:
        raise ConfigError([f"{path.name} is work on lab {owners[0]}; open it in that lab"])
    files = {name: texts[name] for name in lab.files if name in texts}
    if not (files := files if task else _files_of(lab, texts)):
        raise ConfigError([f"{path.name} has no work on this lab, which has {lab.file}"])
    if binary := [name for name, text in files.items() if "\0" in text]:
        raise ConfigError([f"{binary[0]} is not a text file"])
    return files, task


def _find_task(folder: Path) -> Task | None:
    if (folder / LOCK).is_file():
        return find_task(folder)
    # Unfinished answers may be invalid TOML.
    with suppress(ConfigError):
        return find_task(folder)
    return None


def _files_of(lab: Lab, texts: dict[str, str]) -> dict[str, str]:
    """Return the files that belong to ``lab``. Several labs have answers, to other questions."""
    questions = {question.name for part in lab.part for question in part.question}
    return {
        name: text
        for name, text in texts.items()
        if name in lab.files and (name != ANSWERS or questions & {*_ANSWER_NAME.findall(text)})
    }
