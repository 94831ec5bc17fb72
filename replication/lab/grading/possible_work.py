"""Recognizes a file that may be work on a lab, although it does not have the lab's file name."""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from replication.lab.definition.catalogue import ANSWERS, LOCK, LOCK_COPY_KEY, Lab, Task
from replication.lab.definition.courses import STUDENT_COPY, Course
from replication.lab.definition.locks import LOCK_COMMENT
from replication.lab.grading.archives import ZIP_SIGNATURE
from replication.lab.grading.file_names import DOCUMENTS
from replication.lab.grading.platforms import split_words, uploaded_name
from replication.lab.grading.salvage import salvage_lock_copy

# The folders that tools create in a working folder, such as a virtual environment.
_TOOL_FOLDER = re.compile(
    r"/((site|dist)-packages|\.?venv/(lib|bin|scripts)|__pycache__|__MACOSX|\.git|\.vscode|\.idea"
    r"|\.\w+_(cache|checkpoints))/",
    re.IGNORECASE,
)
_BACKUP = re.compile(
    r"/(old|backups?)/|/(old|backup)[ _-][^/]*\Z|(~|[ _.-](old|backup|bak|orig)(\.\w+)?)\Z",
    re.IGNORECASE,
)
_CODE_EXTENSION = re.compile(r"\.(pyw?|ipynb)\b", re.IGNORECASE)
_REPLICA_CLASS = re.compile(r"\bclass\W+(\w+)\([\w.]*Replica\)")
_ANSWER = re.compile(r"""(?<![\w-])([\w-]+) *[=:] *(?!""|'')\S""")
_ANSWERS_MIN = 2  # one line of a report or a scenario may look like an answer


@dataclass(frozen=True, slots=True)
class PossibleWork:
    """A submitted file that the grader does not use, but that may be a version of a lab's file."""

    path: str
    data: bytes | None  # None if the file is too large
    names: frozenset[str]  # of the lab files that it may be a version of
    task: Task | None = None  # if its contents show the lab, and perhaps the student


def is_in_tool_folder(path: str) -> bool:
    """Return whether a program put a file there, so that it is not the student's work."""
    return bool(_TOOL_FOLDER.search(path))


def is_set_aside(path: str) -> bool:
    """Return whether a path names a backup, or a file in the student's copy of the course."""
    return bool(_BACKUP.search(path)) or f"/{STUDENT_COPY}/" in path


def significant_lines(data: bytes) -> tuple[str, ...]:
    """Return a file's lines without the blank ones and the copy of the lock, for comparisons."""
    lines = map(str.rstrip, _decode(data).splitlines())
    skipped = (f"# {LOCK_COMMENT}", f"{LOCK_COPY_KEY} = ")
    return tuple(line for line in lines if line and not line.startswith(skipped))


def recognize_work(path: str, data: bytes | None, course: Course) -> PossibleWork | None:
    """Return what a file may be a version of, or None if it is no work on any lab.

    Its contents decide if they have answers or a lab's replica. Otherwise its name decides: every
    program may be work, but a document only if it is named like the answers or like a source file.
    """
    all_names = frozenset(name for lab in course.labs for name in lab.files)
    name, text = uploaded_name(path.rpartition("/")[2]).lower(), _decode(data or b"")
    is_zip = data is not None and data.startswith(ZIP_SIGNATURE)
    if ".zip." in name or (is_zip and any(each in text for each in (LOCK, *all_names))):
        return PossibleWork(path, data, all_names)
    if lab := _lab_of_code(text, course):
        return PossibleWork(path, data, frozenset([lab.file]), Task(lab.name))
    if task := salvage_lock_copy(text) or _task_of_answers(text, course):
        return PossibleWork(path, data, frozenset([ANSWERS]), task)
    words = split_words(name)
    names = {each for each in all_names if _has_stem(words, each)}
    if _CODE_EXTENSION.search(name):
        names = names or {*all_names} - {ANSWERS}
    elif name.endswith(DOCUMENTS) and not name.endswith(".txt"):
        names &= {ANSWERS}
    return PossibleWork(path, data, frozenset(names)) if names else None


def _decode(data: bytes) -> str:
    """Return the text of a file in any encoding that extends ASCII, or in UTF-16."""
    return data.replace(b"\0", b"").decode("utf-8-sig", errors="ignore")


def _has_stem(words: Iterable[str], file_name: str) -> bool:
    """Return whether the words of a name have the stem of ``file_name``, in singular or plural."""
    stem = split_words(file_name.partition(".")[0])
    return {word.removesuffix("s") for word in stem} <= {word.removesuffix("s") for word in words}


def _lab_of_code(text: str, course: Course) -> Lab | None:
    """Return the first lab whose starter has a replica class that ``text`` defines too."""
    if classes := {*_REPLICA_CLASS.findall(text)}:
        for lab in course.labs:
            if not lab.is_experiment and classes & {*_REPLICA_CLASS.findall(lab.starter_text())}:
                return lab
    return None


def _task_of_answers(text: str, course: Course) -> Task | None:
    """Return the lab of which ``text`` answers the most questions, if it answers several."""
    answered = {*_ANSWER.findall(text)}
    counts = {lab.name: len(answered & question_names(lab)) for lab in course.labs}
    lab = max(counts, key=counts.__getitem__)
    return Task(lab) if counts[lab] >= _ANSWERS_MIN else None


def question_names(lab: Lab) -> set[str]:
    """Return the keys of the answers to ``lab``."""
    return {question.name for part in lab.part for question in part.question}
