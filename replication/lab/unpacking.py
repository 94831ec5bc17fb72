"""Unpacking of submissions: archives, directories and single files, from any tool or course site.

Every submission gets a row in the table of grades, with the reason if it could not be read.
"""

import hashlib
import re
import unicodedata
from collections.abc import Collection, Sequence
from pathlib import Path, PurePosixPath

from replication.errors import ConfigError
from replication.lab.archives import ARCHIVES, format_limit, list_files
from replication.lab.catalogue import ANSWERS, FORMAT, LOCK, Lab, Task, find_task
from replication.lab.courses import Course
from replication.lab.legacy.metrics import LAST_FORMAT_WITH_TOLERANCE
from replication.lab.student_toml import read_student_toml
from replication.ownership import OutputFolder, require_own

FILE_BYTES_MAX = 1_000_000
_NAME_BYTES_MAX = 200  # file systems allow 255, and suffixes are added
_OS_METADATA_NAMES = ("__MACOSX", "Thumbs.db", "desktop.ini")
_CLASS = re.compile(r"^class (\w+)", re.MULTILINE)
# Characters that some file system forbids; a first one that hides a file or makes it an option; a
# last one that Windows drops; and the device names of Windows.
_UNSAFE_IN_FILE_NAME = re.compile(
    r'[<>:"/\\|?*]|^[-. ]|[. ]$|^(?=(con|prn|aux|nul|com\d|lpt\d) *(\.|$))', re.IGNORECASE
)


def safe_file_name(text: str) -> str:
    """Return a name for ``text`` that is a valid, visible file name on every operating system.

    If the text has to be changed, a hash is appended, so that different texts get different names.
    """
    printable = "".join(character if character.isprintable() else "_" for character in text)
    name = printable.encode()[:_NAME_BYTES_MAX].decode(errors="ignore")
    name = _UNSAFE_IN_FILE_NAME.sub("_", name)
    if name and name == text:
        return name
    return f"{name}-{hashlib.sha256(ascii(text).encode()).hexdigest()[:6]}"


def submission_names(submissions: Path, reserved: Collection[str] = ()) -> dict[Path, str]:
    """Map the path of each submission in a directory to a unique name, which is not ``reserved``.

    The name appears in the table of grades, and is also a valid name for a folder.
    """
    named: dict[Path, str] = {}
    taken = {name.casefold() for name in reserved}
    for path in sorted(submissions.iterdir()):
        if path.name.startswith(".") or path.name in _OS_METADATA_NAMES:
            continue
        name = safe_file_name(path.name if path.is_dir() else _strip_extension(path.name))
        if name.casefold() in taken:
            name = safe_file_name(path.name.replace(".", "-"))
        base, number = name, 1
        while name.casefold() in taken:
            number += 1
            name = f"{base}-{number}"
        taken.add(name.casefold())
        named[path] = name
    return named


def _strip_extension(name: str) -> str:
    extension = next((suffix for suffix in ARCHIVES if name.lower().endswith(suffix)), "")
    return name[: -len(extension)] if extension else PurePosixPath(name).stem


def unpack(submission: Path, folder: Path, course: Course) -> str:
    """Copy the lab files from a submitted archive, directory or file into ``folder``.

    The files may be nested at any depth. They replace those of an earlier submission. Returns an
    error message, or "" on success. Raises ConfigError if a file of the user is in the way: see
    ``OutputFolder``.
    """
    try:
        files, problem = _select_lab_files(submission, course), ""
    except ConfigError as error:
        files, problem = {}, error.problems[0]
    output = OutputFolder(folder)
    # A file that stayed would be graded as part of the submission.
    others = [name for name in lab_file_names(course) if name not in files]
    require_own(folder, others, output.owns)
    output.write(files, [folder / name for name in others])
    return problem


def _select_lab_files(submission: Path, course: Course) -> dict[str, bytes]:
    """Return the contents of a submission's lab files by name; raise ConfigError if it has none."""
    best: dict[str, tuple[tuple[bool, int], bytes | None]] = {}  # rank, and contents unless too big
    sources: list[bytes] = []  # of the first two other Python files
    others, skip_reason, wanted = set(), "", lab_file_names(course)
    for file in list_files(submission):
        fits = file.size <= FILE_BYTES_MAX
        if name := _match_lab_file(file.name, wanted):
            # Prefer an exact name, then the shallowest path, then the last one.
            rank = (file.name == name, -file.path.count("/"))
            if name not in best or rank >= best[name][0]:
                best[name] = rank, file.read() if fits else None
        elif file.name.lower().endswith(".py") and fits and len(sources) < 2:
            sources.append(file.read())
        others.add(file.name[:_NAME_BYTES_MAX])
        skip_reason = skip_reason or file.skip_reason
    files = {name: data for name, (_, data) in best.items() if data is not None}
    if oversized := sorted(best.keys() - files.keys()):
        raise ConfigError([describe_oversized_file(oversized[0])])
    if files:
        return files
    if len(sources) == 1 and (lab := _guess_lab_from_source(sources[0], course)):
        return {lab.file: sources[0]}
    has = f"has only {', '.join(sorted(others)[:3])}" if others else "is empty"
    subject = f"{submission.name} {has}" if submission.is_dir() else submission.name
    raise ConfigError([skip_reason or f"{subject}: expected the zip of `replication lab submit`"])


def describe_oversized_file(name: str) -> str:
    """Return the error message for a lab file that is larger than ``FILE_BYTES_MAX``."""
    return f"{name} is larger than the limit of {format_limit(FILE_BYTES_MAX)} for a lab file"


def lab_file_names(course: Course) -> tuple[str, ...]:
    """Return the names of the files that a submission to any lab of ``course`` may have."""
    return (LOCK, *dict.fromkeys(name for lab in course.labs for name in lab.files))


def _match_lab_file(name: str, lab_files: Sequence[str]) -> str:
    """Return the expected lab file name that ``name`` resembles, or "" if there is none.

    For example, "ada_quorum (1).py" matches "quorum.py".
    """
    name = name[-_NAME_BYTES_MAX:].lower()
    for wanted in lab_files:
        stem, _, extension = wanted.partition(".")
        if stem in name and re.search(rf"(^|[^a-z]){stem}([ _-]*\(?\d+\)?)?\.{extension}\Z", name):
            return wanted
    return ""


def _guess_lab_from_source(source: bytes, course: Course) -> Lab | None:
    """Return the first lab whose starter's classes are all defined in ``source``, or None."""
    classes = {*_CLASS.findall(source.decode(errors="replace"))}
    for lab in course.labs:
        if not lab.is_experiment:
            starter_classes = {*_CLASS.findall(lab.starter_text())}
            if starter_classes <= classes:
                return lab
    return None


def _guess_lab_from_files(folder: Path, course: Course) -> Lab | None:
    """Guess the lab from the files in ``folder``; return None unless exactly one lab matches."""
    labs = [lab for lab in course.labs if (folder / lab.file).is_file()]
    if len(labs) > 1 and all(lab.is_experiment for lab in labs):
        answers = read_student_toml(folder / ANSWERS).keys()
        labs = [lab for lab in labs if answers & _question_names(lab)]
    coding_labs = [lab for lab in labs if not lab.is_experiment]
    matches = coding_labs or labs
    return matches[0] if len(matches) == 1 else None


def _question_names(lab: Lab) -> set[str]:
    return {question.name for part in lab.part for question in part.question}


def infer_task(folder: Path, course: Course) -> tuple[Task | str, str]:
    """Return a submission's assignment or an error message, and a note for the lecturer or ""."""
    try:
        if (task := find_task(folder)) is None:
            if (lab := _guess_lab_from_files(folder, course)) is None:
                message = f"{LOCK} is missing, and the files do not match exactly one lab"
                return message, ""
            task = Task(lab.name, folder.name, format=1 if course.is_built_in else FORMAT)
        asks = ANSWERS in course.lab_of(task).files
    except ConfigError as error:
        return error.problems[0], ""
    notes = []
    if not (folder / LOCK).is_file():
        notes.append(f"no {LOCK}: assumed to be {task.lab} of {task.student}")
    if asks and task.accepts_predictions:
        notes.append("started with an earlier version, so predictions are accepted as answers")
    elif asks and task.format <= LAST_FORMAT_WITH_TOLERANCE:
        notes.append("started with an earlier version, so its numbers are graded with a tolerance")
    elif asks and task.format < FORMAT:
        notes.append("started with an earlier version, so that version's numbers are accepted too")
    return task, "; ".join(notes)


def find_shared_locks(
    folders: Sequence[Path], course: Course
) -> tuple[dict[str, str], dict[str, str]]:
    """Find submissions that have the same ``lab.lock``, and so claim the same student's assignment.

    Returns two mappings, both keyed by submission name. The first has an error message for each
    submission that uses another student's lock. The second has a note for each submission of a
    student who submitted more than once. A shared lock belongs to the submissions whose names
    contain its student's name.
    """
    holders: dict[Task, list[str]] = {}
    for folder in folders:
        task, _ = infer_task(folder, course)
        if isinstance(task, Task) and task.student:
            holders.setdefault(Task(task.lab, task.student, task.course), []).append(folder.name)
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
    return "".join(filter(str.isalnum, unicodedata.normalize("NFC", name).casefold()))
