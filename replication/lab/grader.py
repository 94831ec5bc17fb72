"""Packaging and grading of the submissions of a class."""

import csv
import hashlib
import re
import secrets
import shlex
import zipfile
from collections.abc import Iterator, Sequence
from functools import partial
from importlib.metadata import distribution
from pathlib import Path

import msgspec

from replication.batch.workers import in_order, open_workers
from replication.errors import ConfigError
from replication.history.files import write_history
from replication.lab.catalogue import LOCK, Lab, Task, find_lab, read_task
from replication.lab.checker import RESULTS, check, reason, write_results
from replication.lab.unpacking import names, same_lock, task_of, unpack

GRADES = "grades.csv"
GRADE = "grade.json"  # of one submission
KEY = "seeds.key"  # the hidden seeds are derived from it


class Grade(msgspec.Struct, frozen=True):
    """The grade of one submission. ``points`` has an entry for each part."""

    name: str
    student: str = ""
    lab: str = ""
    points: tuple[int, ...] = ()
    words: str = ""  # the first error in the submission
    of: str = ""  # digest of the graded files: a changed submission is graded again
    broke: bool = False  # the grader failed, not the submission, so the score is unknown
    note: str = ""  # remarks for the lecturer on how it was submitted


def submit(folder: Path) -> tuple[Path, list[str]]:
    """Zip the files to submit into the lab's directory; return the zip and the names in it."""
    task = read_task(folder)
    names = [LOCK, *find_lab(task.lab).files]
    missing = [name for name in names if not (folder / name).is_file()]
    if missing:
        raise ConfigError([f"{name} is missing in {folder}" for name in missing])
    path = folder / f"{task.student or 'nobody'}-{task.lab}.zip"
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name in names:
            archive.write(folder / name, name)
    return path, names


def grade(
    submissions: Path, out: Path, course: str | None = None, workers: int | None = None
) -> Iterator[Grade]:
    """Grade every submission in ``submissions``, and yield each grade when it is ready.

    ``out`` caches finished grades for the next call and stores the key of the hidden seeds. A bad
    submission does not affect the grading of the others.
    """
    entries = names(submissions)
    if not entries:
        raise ConfigError([f"{submissions} has no submissions, expected zips or folders"])
    errors = {name: unpack(path, out / name) for path, name in entries.items()}
    folders = [out / name for name, message in errors.items() if not message]
    key = _key(out / KEY)
    borrowed, duplicates = same_lock(folders)
    waiting, notes = [], {}
    for name, message in errors.items():
        task, note = (message, "") if message else task_of(out / name)
        notes[name] = "; ".join(filter(None, (note, duplicates.get(name))))
        task = borrowed.get(name, task)
        if isinstance(task, str):
            yield Grade(name, words=task)
        elif (cached := _done(out / name, key)) is not None:
            yield msgspec.structs.replace(cached, note=notes[name])
        else:
            waiting.append((out / name, task.of_course(course)))
    with open_workers(workers, len(waiting)) as graders:
        work = partial(_grade_one, key=key)
        for (folder, task), result in in_order(graders, work, waiting):
            try:
                yield msgspec.structs.replace(result.result(), note=notes[folder.name])
            except Exception as error:
                # A bug in the grader, even if a submission triggered it; the next call retries.
                message = f"not graded, internal error in the grader: {error!r}"
                yield Grade(folder.name, task.student, task.lab, words=message, broke=True)


def _key(path: Path) -> str:
    if not path.is_file():
        path.write_text(secrets.token_hex(), encoding="utf-8")
    return path.read_text(encoding="utf-8")


def _grade_one(submission: tuple[Path, Task], key: str) -> Grade:
    return grade_one(*submission, key)


def grade_one(folder: Path, task: Task, key: str) -> Grade:
    """Check one submission on all its seeds."""
    lab = find_lab(task.lab)
    results = check(lab, task, folder, key=key, keep=partial(write_results, folder / RESULTS))
    for result in results:
        if result.miss is not None and result.miss.forged is not None:
            evidence = folder / f"forged-{result.number}-{result.seed}"
            evidence.mkdir(exist_ok=True)
            write_history(result.miss.forged, evidence)
    first_error = next((line for result in results for line in reason(result)), "")
    points = tuple(result.score for result in results)
    record = Grade(folder.name, task.student, lab.name, points, first_error, _digest(folder, key))
    temporary = folder / f"{GRADE}.new"
    temporary.write_bytes(msgspec.json.encode(record))
    temporary.replace(folder / GRADE)
    return record


# Text that a spreadsheet would evaluate as a formula, or reformat as a number or a date.
_NO_TEXT = re.compile(
    r"[=+\-@\t\r\n\uff1d\uff0b\uff0d\uff20].*|0\d+|\d{16,}|\d+e\d+|\d+([-/.:]\d+)+",
    re.IGNORECASE | re.DOTALL,
)


def _as_text(name: str) -> str:
    """Prefix an apostrophe where needed, so that spreadsheets treat the cell as text."""
    return f"'{name}" if _NO_TEXT.fullmatch(name) else name


def write_grades(out: Path, grades: Sequence[Grade]) -> Path:
    """Write the grades of a class as CSV. The byte order mark makes Excel read it as UTF-8.

    All text is quoted, because LibreOffice also splits at semicolons and tabs.
    """
    path = out / GRADES
    parts = max((len(record.points) for record in grades), default=0)
    with path.open("w", newline="", encoding="utf-8-sig") as stream:
        table = csv.writer(stream, quoting=csv.QUOTE_NONNUMERIC)
        numbers = [f"part {number}" for number in range(1, parts + 1)]
        table.writerow(["submission", "student", "lab", "points", *numbers, "why", "note"])
        for record in grades:
            padded = [*record.points, *[""] * (parts - len(record.points))]
            identity = map(_as_text, (record.name, record.student, record.lab))
            remarks = map(_as_text, (record.words, record.note))
            table.writerow([*identity, sum(record.points), *padded, *remarks])
    return path


def _digest(folder: Path, key: str) -> str:
    """Return a hash of the submission and ``key``, to detect changes since it was graded."""
    digest = hashlib.sha256(key.encode())
    for path in sorted(folder.iterdir()):
        if path.suffix in (".py", ".toml", ".lock"):
            digest.update(path.read_bytes())
    return digest.hexdigest()


def _done(folder: Path, key: str) -> Grade | None:
    path = folder / GRADE
    if not path.is_file():
        return None
    cached = msgspec.json.decode(path.read_bytes(), type=Grade)
    return cached if cached.of == _digest(folder, key) else None


ROOT = Path(__file__).resolve().parents[2]
PARTS = ("replication", "leader", "leaderless", "scenarios")  # wheel: replication/scenarios
SETUP = """\
#!/usr/bin/env bash
set -e
apt-get update && apt-get install -y python3-pip
pip3 install uv
export UV_PYTHON_INSTALL_DIR=/opt/python
uv venv --python 3.12 /opt/lab
uv pip install --python /opt/lab/bin/python -r /autograder/source/requirements.txt
"""
RUN = """\
#!/usr/bin/env bash
# The verdict is in results.json: a failed part is not a failure of the grader.
cd /autograder/source
/opt/lab/bin/python -m replication lab check /autograder/submission \\
  --results /autograder/results/results.json {options} || test $? -eq 1
"""


def pack_autograder(path: Path, lab: Lab, course: str) -> None:
    """Write the zip for Gradescope: this package, as it is installed here, and two scripts."""
    package = distribution("replication")
    needed = [
        requirement for requirement in package.requires or [] if "extra ==" not in requirement
    ]
    options = shlex.join(["--lab", lab.name, "--key", "key", "--course", course])
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        _script(archive, "setup.sh", SETUP)
        _script(archive, "run_autograder", RUN.format(options=options))
        archive.writestr("key", secrets.token_hex())
        archive.writestr("requirements.txt", "\n".join(needed) + "\n")
        for part in PARTS:
            for file in sorted((ROOT / part).rglob("*")):
                if file.is_file() and "__pycache__" not in file.parts:
                    archive.write(file, file.relative_to(ROOT))
        # Backends are found by their entry points.
        for name in ("METADATA", "entry_points.txt"):
            folder = f"replication-{package.version}.dist-info"
            archive.writestr(f"{folder}/{name}", package.read_text(name) or "")


def _script(archive: zipfile.ZipFile, name: str, text: str) -> None:
    entry = zipfile.ZipInfo(name)
    entry.external_attr = 0o755 << 16
    archive.writestr(entry, text)
