"""Unpacking of submissions: archives, directories and single files, from any tool or course site.

Every submission gets a row in the table of grades, with the reason if it could not be read.
"""

import io
import re
import tarfile
import zipfile
import zlib
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path, PurePosixPath

from replication.errors import ConfigError
from replication.lab.catalogue import (
    ANSWERS,
    FORMAT,
    LOCK,
    Lab,
    Task,
    all_labs,
    find_lab,
    find_task,
)
from replication.plan.files import read_toml

FILE_BYTES_MAX = 1_000_000
ARCHIVE_BYTES_MAX = 50_000_000
ARCHIVES = (".zip", ".tar", ".tgz", ".tar.gz", ".tar.bz2", ".tar.xz")
DEPTH_MAX = 3  # of archives within archives
_SYSTEM = ("__MACOSX", "Thumbs.db", "desktop.ini")
_CLASS = re.compile(r"^class (\w+)", re.MULTILINE)
_BROKEN = (zipfile.BadZipFile, tarfile.TarError, EOFError, zlib.error, OSError)

File = tuple[str, bytes]  # its path within the submission


def names(submissions: Path) -> dict[Path, str]:
    """Return each submission in a directory, with its name in the table of grades."""
    paths = [
        path
        for path in sorted(submissions.iterdir())
        if not path.name.startswith(".") and path.name not in _SYSTEM
    ]
    named: dict[Path, str] = {}
    for path in paths:
        name = path.name if path.is_dir() else _bare(path.name)
        taken = name.casefold() in {other.casefold() for other in named.values()}
        named[path] = path.name.replace(".", "-") if taken else name
    return named


def _bare(name: str) -> str:
    """Return a file name without its extension."""
    extension = next((suffix for suffix in ARCHIVES if name.lower().endswith(suffix)), "")
    return name[: -len(extension)] if extension else PurePosixPath(name).stem


def unpack(submission: Path, folder: Path) -> str:
    """Copy a submission's lab files, at any depth, into ``folder``; return an error or ""."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in _wanted():
        (folder / name).unlink(missing_ok=True)
    try:
        files = [*_files(submission)]
    except _BROKEN:
        return f"{submission.name} is corrupt and cannot be unpacked"
    except (RuntimeError, NotImplementedError) as error:  # encrypted, or unsupported compression
        return f"{submission.name} can't be unpacked: {error}"
    copied = False
    # The last match wins: prefer an exact name, then the shallowest path.
    for path, data in sorted(files, key=lambda file: (_is_exact(file[0]), -file[0].count("/"))):
        if name := _meant(path):
            (folder / name).write_bytes(data)
            copied = True
    code = [data for path, data in files if path.lower().endswith(".py")]
    if not copied and len(code) == 1 and (lab := _lab_of_code(code[0].decode(errors="replace"))):
        (folder / lab.file).write_bytes(code[0])
        copied = True
    if copied:
        return ""
    others = ", ".join(sorted({PurePosixPath(path).name for path, _ in files})[:3])
    has = f"has only {others}" if others else "is empty"
    inside = f"{submission.name} {has}" if submission.is_dir() else ""
    return f"{inside or submission.name}: expected the zip of `replication lab submit`"


def _files(submission: Path) -> Iterator[File]:
    """Yield all small files of a submission, those in its archives too."""
    if submission.is_dir():
        files = [file for file in submission.rglob("*") if file.is_file() and not file.is_symlink()]
    else:
        files = [submission]
    for file in files:
        if file.stat().st_size <= _bytes_max(file.name):
            path = file.relative_to(submission.parent)
            yield from _opened((path.as_posix(), file.read_bytes()), 0)


def _bytes_max(name: str) -> int:
    return ARCHIVE_BYTES_MAX if name.lower().endswith(ARCHIVES) else FILE_BYTES_MAX


def _opened(file: File, depth: int) -> Iterator[File]:
    """Yield a file, or what is in it if it is an archive."""
    path, data = file
    if not path.lower().endswith(ARCHIVES) or depth == DEPTH_MAX:
        yield file
    elif path.lower().endswith(".zip"):
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            for entry in archive.infolist():
                if not entry.is_dir() and entry.file_size <= _bytes_max(entry.filename):
                    inner = (f"{path}/{entry.filename}", archive.read(entry))
                    yield from _opened(inner, depth + 1)
    else:
        with tarfile.open(fileobj=io.BytesIO(data)) as tar:
            for member in tar:
                opened = tar.extractfile(member) if member.isreg() else None
                if opened is not None and member.size <= _bytes_max(member.name):
                    yield from _opened((f"{path}/{member.name}", opened.read()), depth + 1)


@cache
def _wanted() -> tuple[str, ...]:
    return (LOCK, *dict.fromkeys(name for lab in all_labs() for name in lab.files))


def _is_exact(path: str) -> bool:
    return PurePosixPath(path).name in _wanted()


def _meant(path: str) -> str:
    """Return the lab file that ``path`` matches ("ada_quorum (1).py" is quorum.py), or ""."""
    name = PurePosixPath(path).name
    if name.startswith("._"):  # metadata that macOS adds to a zip
        return ""
    for wanted in _wanted():
        stem, _, extension = wanted.partition(".")
        if re.fullmatch(rf"(.*[^a-z])?{stem}([ _-]*\(?\d+\)?)?\.{extension}", name, re.IGNORECASE):
            return wanted
    return ""


def _lab_of_code(text: str) -> Lab | None:
    """Return the lab whose starter has the same classes."""
    classes = {*_CLASS.findall(text)}
    for lab in all_labs():
        if not lab.is_experiment:
            starter_classes = {*_CLASS.findall(lab.starter.read_text(encoding="utf-8"))}
            if starter_classes <= classes:
                return lab
    return None


def _lab_of_files(folder: Path) -> Lab | None:
    """Return the lab whose files are in a directory, or None unless exactly one matches."""
    labs = [lab for lab in all_labs() if (folder / lab.file).is_file()]
    if len(labs) > 1 and all(lab.is_experiment for lab in labs):
        answers = read_toml(folder / ANSWERS).keys()
        labs = [lab for lab in labs if answers & _asked(lab)]
    coding_labs = [lab for lab in labs if not lab.is_experiment]
    matches = coding_labs or labs
    return matches[0] if len(matches) == 1 else None


def _asked(lab: Lab) -> set[str]:
    return {question.name for part in lab.part for question in part.question}


def task_of(folder: Path) -> tuple[Task | str, str]:
    """Return a submission's assignment, or an error message, and a note for the lecturer."""
    try:
        if (task := find_task(folder)) is None:
            if (lab := _lab_of_files(folder)) is None:
                message = f"{LOCK} is missing, and the files do not match exactly one lab"
                return message, ""
            task = Task(lab.name, folder.name, format=1)
        asks = ANSWERS in find_lab(task.lab).files
    except ConfigError as error:
        return error.problems[0], ""
    notes = []
    if not (folder / LOCK).is_file():
        notes.append(f"no {LOCK}: assumed to be {task.lab} of {task.student}")
    if asks and task.may_guess:
        notes.append("started with an earlier version, so predictions are accepted as answers")
    elif asks and task.format < FORMAT:
        notes.append("started with an earlier version, so its numbers are graded with a tolerance")
    return task, "; ".join(notes)


def same_lock(folders: Sequence[Path]) -> tuple[dict[str, str], dict[str, str]]:
    """Return errors for submissions with another student's ``lab.lock``, and notes on duplicates.

    If several submissions have the same lock, it belongs to those named after its student. The
    second mapping names the other submissions of a student who submitted more than once.
    """
    holders: dict[Task, list[str]] = {}
    for folder in folders:
        task, _ = task_of(folder)
        if isinstance(task, Task) and task.student:
            holders.setdefault(task, []).append(folder.name)
    borrowed, duplicates = {}, {}
    for task, named in holders.items():
        own = [name for name in named if _letters(task.student) in _letters(name)] or named
        for name in named:
            if name not in own:
                borrowed[name] = f"its {LOCK} belongs to {task.student}, who also submitted"
            elif len(own) > 1:
                others = ", ".join(other for other in own if other != name)
                duplicates[name] = f"submitted more than once: see also {others}"
    return borrowed, duplicates


def _letters(name: str) -> str:
    return "".join(filter(str.isalnum, name.casefold()))
