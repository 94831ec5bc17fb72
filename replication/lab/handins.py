"""What students hand in: zips, folders and single files, as their tools and course pages make them.

Whatever it is, it gets a line in the table of grades, with what could not be read.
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
    """Return everything that lies in a folder, with the name that it has among the grades."""
    found = [
        each
        for each in sorted(submissions.iterdir())
        if not each.name.startswith(".") and each.name not in _SYSTEM
    ]
    named: dict[Path, str] = {}
    for each in found:
        name = each.name if each.is_dir() else _bare(each.name)
        taken = name.casefold() in {other.casefold() for other in named.values()}
        named[each] = each.name.replace(".", "-") if taken else name
    return named


def _bare(name: str) -> str:
    """Return a file's name without its ending."""
    ending = next((each for each in ARCHIVES if name.lower().endswith(each)), "")
    return name[: -len(ending)] if ending else PurePosixPath(name).stem


def unpack(submission: Path, folder: Path) -> str:
    """Copy what labs consist of, wherever it lies; return in words why there is nothing."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in _wanted():
        (folder / name).unlink(missing_ok=True)
    try:
        files = [*_files(submission)]
    except _BROKEN:
        return f"{submission.name} is damaged: nothing can be unpacked"
    except (RuntimeError, NotImplementedError) as error:  # a password, a rare way to compress
        return f"{submission.name} can't be unpacked: {error}"
    kept = False
    # The best name comes last, and of equal ones the outermost.
    for path, data in sorted(files, key=lambda file: (_is_exact(file[0]), -file[0].count("/"))):
        if name := _meant(path):
            (folder / name).write_bytes(data)
            kept = True
    code = [data for path, data in files if path.lower().endswith(".py")]
    if not kept and len(code) == 1 and (lab := _lab_of_code(code[0].decode(errors="replace"))):
        (folder / lab.file).write_bytes(code[0])
        kept = True
    if kept:
        return ""
    others = ", ".join(sorted({PurePosixPath(path).name for path, _ in files})[:3])
    has = f"has only {others}" if others else "is empty"
    inside = f"{submission.name} {has}" if submission.is_dir() else ""
    return f"{inside or submission.name}: expected the zip of `replication lab submit`"


def _files(submission: Path) -> Iterator[File]:
    """Yield all small files of a submission, those in its archives too."""
    if submission.is_dir():
        found = [each for each in submission.rglob("*") if each.is_file() and not each.is_symlink()]
    else:
        found = [submission]
    for each in found:
        if each.stat().st_size <= _bytes_max(each.name):
            path = each.relative_to(submission.parent)
            yield from _opened((path.as_posix(), each.read_bytes()), 0)


def _bytes_max(name: str) -> int:
    return ARCHIVE_BYTES_MAX if name.lower().endswith(ARCHIVES) else FILE_BYTES_MAX


def _opened(file: File, depth: int) -> Iterator[File]:
    """Yield a file, or what is in it if it is an archive."""
    path, data = file
    if not path.lower().endswith(ARCHIVES) or depth == DEPTH_MAX:
        yield file
    elif path.lower().endswith(".zip"):
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            for each in archive.infolist():
                if not each.is_dir() and each.file_size <= _bytes_max(each.filename):
                    inner = (f"{path}/{each.filename}", archive.read(each))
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
    """Return which file of a lab one is: "ada_quorum (1).py" is quorum.py; "" if none."""
    name = PurePosixPath(path).name
    if name.startswith("._"):  # what macOS adds to a zip
        return ""
    for each in _wanted():
        stem, _, ending = each.partition(".")
        if re.fullmatch(rf"(.*[^a-z])?{stem}([ _-]*\(?\d+\)?)?\.{ending}", name, re.IGNORECASE):
            return each
    return ""


def _lab_of_code(text: str) -> Lab | None:
    """Return the lab whose starter has the same classes."""
    classes = {*_CLASS.findall(text)}
    for lab in all_labs():
        if not lab.is_experiment:
            begun = {*_CLASS.findall(lab.starter.read_text(encoding="utf-8"))}
            if begun <= classes:
                return lab
    return None


def _lab_of_files(folder: Path) -> Lab | None:
    """Return the lab whose files lie in a folder, None if that is not clear."""
    there = [each for each in all_labs() if (folder / each.file).is_file()]
    if len(there) > 1 and all(each.is_experiment for each in there):
        answers = read_toml(folder / ANSWERS).keys()
        there = [each for each in there if answers & _asked(each)]
    coded = [each for each in there if not each.is_experiment]
    found = coded or there
    return found[0] if len(found) == 1 else None


def _asked(lab: Lab) -> set[str]:
    return {question.name for part in lab.part for question in part.question}


def task_of(folder: Path) -> tuple[Task | str, str]:
    """Return whose lab it is, or in words why nobody can tell; and what a lecturer should know."""
    try:
        if (task := find_task(folder)) is None:
            if (lab := _lab_of_files(folder)) is None:
                words = f"there is no {LOCK} in it, and its files are those of no lab or of several"
                return words, ""
            task = Task(lab.name, folder.name, format=1)
        asks = ANSWERS in find_lab(task.lab).files
    except ConfigError as error:
        return error.problems[0], ""
    notes = []
    if not (folder / LOCK).is_file():
        notes.append(f"no {LOCK}: taken for {task.lab} of {task.student}")
    if asks and task.may_guess:
        notes.append("begun with an earlier version, in which predictions are answers")
    elif asks and task.format < FORMAT:
        notes.append("begun with an earlier version, so its numbers are graded with a tolerance")
    return task, "; ".join(notes)


def same_lock(folders: Sequence[Path]) -> tuple[dict[str, str], dict[str, str]]:
    """Return what is wrong with hand-ins that have the ``lab.lock`` of another student.

    Where several have the same, it belongs to those that are named after its student. The second
    table names the others of a student who has handed in more than once.
    """
    holders: dict[Task, list[str]] = {}
    for folder in folders:
        task, _ = task_of(folder)
        if isinstance(task, Task) and task.student:
            holders.setdefault(task, []).append(folder.name)
    borrowed, again = {}, {}
    for task, named in holders.items():
        own = [each for each in named if _letters(task.student) in _letters(each)] or named
        for each in named:
            if each not in own:
                borrowed[each] = f"its {LOCK} is that of {task.student}, who hands in as well"
            elif len(own) > 1:
                others = ", ".join(other for other in own if other != each)
                again[each] = f"handed in more than once: see also {others}"
    return borrowed, again


def _letters(name: str) -> str:
    return "".join(filter(str.isalnum, name.casefold()))
