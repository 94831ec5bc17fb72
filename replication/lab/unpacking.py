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
_OS_METADATA_NAMES = ("__MACOSX", "Thumbs.db", "desktop.ini")
_CLASS = re.compile(r"^class (\w+)", re.MULTILINE)
_ARCHIVE_ERRORS = (zipfile.BadZipFile, tarfile.TarError, EOFError, zlib.error, OSError)

File = tuple[str, bytes]  # its path within the submission


def submission_names(submissions: Path) -> dict[Path, str]:
    """Map the path of each submission in a directory to a name for the table of grades."""
    paths = [
        path
        for path in sorted(submissions.iterdir())
        if not path.name.startswith(".") and path.name not in _OS_METADATA_NAMES
    ]
    named: dict[Path, str] = {}
    for path in paths:
        name = path.name if path.is_dir() else _strip_extension(path.name)
        taken = name.casefold() in {other.casefold() for other in named.values()}
        named[path] = path.name.replace(".", "-") if taken else name
    return named


def _strip_extension(name: str) -> str:
    """Return a file name without its extension."""
    extension = next((suffix for suffix in ARCHIVES if name.lower().endswith(suffix)), "")
    return name[: -len(extension)] if extension else PurePosixPath(name).stem


def unpack(submission: Path, folder: Path) -> str:
    """Copy the lab files from a submitted archive, directory or file into ``folder``.

    The files may be nested at any depth. Returns an error message, or "" on success.
    """
    folder.mkdir(parents=True, exist_ok=True)
    for name in _lab_file_names():
        (folder / name).unlink(missing_ok=True)
    try:
        files = [*_read_files(submission)]
    except _ARCHIVE_ERRORS:
        return f"{submission.name} is corrupt and cannot be unpacked"
    except (RuntimeError, NotImplementedError) as error:  # encrypted, or unsupported compression
        return f"{submission.name} can't be unpacked: {error}"
    copied = False
    # The last match wins: prefer an exact name, then the shallowest path.
    for path, data in sorted(
        files, key=lambda file: (_has_exact_name(file[0]), -file[0].count("/"))
    ):
        if name := _match_lab_file(path):
            (folder / name).write_bytes(data)
            copied = True
    code = [data for path, data in files if path.lower().endswith(".py")]
    if (
        not copied
        and len(code) == 1
        and (lab := _guess_lab_from_source(code[0].decode(errors="replace")))
    ):
        (folder / lab.file).write_bytes(code[0])
        copied = True
    if copied:
        return ""
    others = ", ".join(sorted({PurePosixPath(path).name for path, _ in files})[:3])
    has = f"has only {others}" if others else "is empty"
    inside = f"{submission.name} {has}" if submission.is_dir() else ""
    return f"{inside or submission.name}: expected the zip of `replication lab submit`"


def _read_files(submission: Path) -> Iterator[File]:
    """Yield (path, data) for each file of a submission, including the files inside archives.

    Files above the size limit are skipped.
    """
    if submission.is_dir():
        files = [file for file in submission.rglob("*") if file.is_file() and not file.is_symlink()]
    else:
        files = [submission]
    for file in files:
        if file.stat().st_size <= _size_limit_bytes(file.name):
            path = file.relative_to(submission.parent)
            yield from _expand_archive((path.as_posix(), file.read_bytes()), 0)


def _size_limit_bytes(name: str) -> int:
    return ARCHIVE_BYTES_MAX if name.lower().endswith(ARCHIVES) else FILE_BYTES_MAX


def _expand_archive(file: File, depth: int) -> Iterator[File]:
    """Yield the files inside ``file`` if it is an archive, and otherwise ``file`` itself.

    Nested archives are expanded up to ``DEPTH_MAX`` levels.
    """
    path, data = file
    if not path.lower().endswith(ARCHIVES) or depth == DEPTH_MAX:
        yield file
    elif path.lower().endswith(".zip"):
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            for entry in archive.infolist():
                if not entry.is_dir() and entry.file_size <= _size_limit_bytes(entry.filename):
                    inner = (f"{path}/{entry.filename}", archive.read(entry))
                    yield from _expand_archive(inner, depth + 1)
    else:
        with tarfile.open(fileobj=io.BytesIO(data)) as tar:
            for member in tar:
                opened = tar.extractfile(member) if member.isreg() else None
                if opened is not None and member.size <= _size_limit_bytes(member.name):
                    yield from _expand_archive((f"{path}/{member.name}", opened.read()), depth + 1)


@cache
def _lab_file_names() -> tuple[str, ...]:
    return (LOCK, *dict.fromkeys(name for lab in all_labs() for name in lab.files))


def _has_exact_name(path: str) -> bool:
    return PurePosixPath(path).name in _lab_file_names()


def _match_lab_file(path: str) -> str:
    """Return the expected lab file name that ``path`` resembles, or "" if there is none.

    For example, "ada_quorum (1).py" matches "quorum.py".
    """
    name = PurePosixPath(path).name
    if name.startswith("._"):  # metadata that macOS adds to a zip
        return ""
    for wanted in _lab_file_names():
        stem, _, extension = wanted.partition(".")
        if re.fullmatch(rf"(.*[^a-z])?{stem}([ _-]*\(?\d+\)?)?\.{extension}", name, re.IGNORECASE):
            return wanted
    return ""


def _guess_lab_from_source(text: str) -> Lab | None:
    """Guess which lab the Python source ``text`` solves; return None if no lab matches.

    A lab matches if ``text`` defines all the classes of the lab's starter code.
    """
    classes = {*_CLASS.findall(text)}
    for lab in all_labs():
        if not lab.is_experiment:
            starter_classes = {*_CLASS.findall(lab.starter.read_text(encoding="utf-8"))}
            if starter_classes <= classes:
                return lab
    return None


def _guess_lab_from_files(folder: Path) -> Lab | None:
    """Guess the lab from the files in ``folder``; return None unless exactly one lab matches."""
    labs = [lab for lab in all_labs() if (folder / lab.file).is_file()]
    if len(labs) > 1 and all(lab.is_experiment for lab in labs):
        answers = read_toml(folder / ANSWERS).keys()
        labs = [lab for lab in labs if answers & _question_names(lab)]
    coding_labs = [lab for lab in labs if not lab.is_experiment]
    matches = coding_labs or labs
    return matches[0] if len(matches) == 1 else None


def _question_names(lab: Lab) -> set[str]:
    return {question.name for part in lab.part for question in part.question}


def infer_task(folder: Path) -> tuple[Task | str, str]:
    """Work out which assignment the submission in ``folder`` belongs to.

    Returns a pair. The first element is the assignment, or an error message if it cannot be
    determined. The second is a note for the lecturer, which may be empty.
    """
    try:
        if (task := find_task(folder)) is None:
            if (lab := _guess_lab_from_files(folder)) is None:
                message = f"{LOCK} is missing, and the files do not match exactly one lab"
                return message, ""
            task = Task(lab.name, folder.name, format=1)
        asks = ANSWERS in find_lab(task.lab).files
    except ConfigError as error:
        return error.problems[0], ""
    notes = []
    if not (folder / LOCK).is_file():
        notes.append(f"no {LOCK}: assumed to be {task.lab} of {task.student}")
    if asks and task.accepts_predictions:
        notes.append("started with an earlier version, so predictions are accepted as answers")
    elif asks and task.format < FORMAT:
        notes.append("started with an earlier version, so its numbers are graded with a tolerance")
    return task, "; ".join(notes)


def find_shared_locks(folders: Sequence[Path]) -> tuple[dict[str, str], dict[str, str]]:
    """Find submissions that have the same ``lab.lock``, and so claim the same student's assignment.

    Returns two mappings, both keyed by submission name. The first has an error message for each
    submission that uses another student's lock. The second has a note for each submission of a
    student who submitted more than once. A shared lock belongs to the submissions whose names
    contain its student's name.
    """
    holders: dict[Task, list[str]] = {}
    for folder in folders:
        task, _ = infer_task(folder)
        if isinstance(task, Task) and task.student:
            holders.setdefault(task, []).append(folder.name)
    borrowed, duplicates = {}, {}
    for task, named in holders.items():
        own = [
            name for name in named if _normalize_name(task.student) in _normalize_name(name)
        ] or named
        for name in named:
            if name not in own:
                borrowed[name] = f"its {LOCK} belongs to {task.student}, who also submitted"
            elif len(own) > 1:
                others = ", ".join(other for other in own if other != name)
                duplicates[name] = f"submitted more than once: see also {others}"
    return borrowed, duplicates


def _normalize_name(name: str) -> str:
    return "".join(filter(str.isalnum, name.casefold()))
