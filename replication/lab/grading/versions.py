"""Sorts the files of one submitter by lab, and selects the newest version of each file.

A student may submit several labs, several downloads of one lab, or a whole working folder with
backups and a virtual environment. If nothing shows which version is the newest, none is graded.
The other files that may be work are recorded, because a mark that ignores them is not final.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from replication.lab.definition.catalogue import ANSWERS, LOCK, SHEET, Lab, Task
from replication.lab.definition.courses import Course
from replication.lab.definition.earlier_solutions import solutions_needed
from replication.lab.definition.handout import course_files
from replication.lab.grading.file_names import ARCHIVES
from replication.lab.grading.platforms import uploaded_name
from replication.lab.grading.possible_work import PossibleWork, is_set_aside, significant_lines
from replication.lab.grading.save_times import SaveTime
from replication.plan.files import read_text
from replication.wording.phrases import join_names

ASK_ADVICE = "ask the student which one counts"
CLASS_ADVICE = "if it is a whole class, unzip it and grade the folder of its submissions"
# Chrome and Firefox number a repeated download "a (1).zip" or "a(1).zip", and Safari "a-2.zip".
_DOWNLOAD_NUMBER = re.compile(r"(?: ?\(([0-9]{1,3})\)|-([0-9]{1,3}))(?=\.[A-Za-z]+(?:/|\Z))")


@dataclass(frozen=True, slots=True)
class LabFile:
    """One version of a file that belongs to a lab."""

    name: str  # that the lab expects
    path: str  # begins with the submission's name, and includes the archives that contain it
    data: bytes | None  # None if the file is too large
    saved: SaveTime | None = None  # the time that its zip records
    task: Task | None = None  # that it states, if it is a lock or has a copy of one
    has_starter_classes: bool = False
    is_packed_here: bool = False  # `lab submit` wrote its zip, from the files next to that zip

    @property
    def folder(self) -> str:
        return self.path.rpartition("/")[0]

    @property
    def depth(self) -> int:
        return self.path.count("/")

    @property
    def container(self) -> str:
        """The path of its innermost archive, or else of the submitted file or folder."""
        parts = self.path.split("/")
        archives = [at for at, part in enumerate(parts) if part.lower().endswith(ARCHIVES)]
        return "/".join(parts[: 1 + max(archives, default=0)])

    @property
    def is_renamed(self) -> bool:
        """Whether its name differs from the expected one by more than a download's number."""
        return split_download_number(self.path.rpartition("/")[2])[0] != self.name


@dataclass(slots=True)
class HandIn:
    """The work of one submitter on one lab."""

    files: dict[str, LabFile] = field(default_factory=dict)  # by the name that the lab expects
    problem: str = ""  # why it cannot be graded
    notes: list[str] = field(default_factory=list)  # for the lecturer
    unused: list[str] = field(default_factory=list)  # the paths of other files that may be work
    task: Task | None = None  # the lab and the id that its files show, even if they are unreadable
    is_empty: bool = False  # the submitter certainly handed in no work

    def describe_unused(self) -> str:
        """Return a clause about the files that may be work but are not graded; "" if none."""
        if not self.unused:
            return ""
        return f"{join_names(self.unused)} may be work on this lab under an unexpected name"


def split_download_number(path: str) -> tuple[str, int]:
    """Return ``path`` without the number of a repeated download, and that number or 0."""
    numbers = [int(found[1] or found[2]) for found in _DOWNLOAD_NUMBER.finditer(path)]
    return _DOWNLOAD_NUMBER.sub("", path), max(numbers, default=0)


def select_hand_ins(
    files: Sequence[LabFile], others: Sequence[PossibleWork], course: Course
) -> dict[str, HandIn]:
    """Return a hand-in for each lab in ``files``, by the lab's name or else by its file's name.

    A lab of which only ``others`` have work gets a hand-in without files.
    """
    by_lab: dict[str, list[LabFile]] = defaultdict(list)
    locks = [(file, _lab_of(file.task, course)) for file in files if file.task is not None]
    passed_over = []
    for file in files:
        labs = _labs_of(file, files, locks, course)
        passed_over += [] if labs else [file]
        for lab in labs:
            by_lab[lab].append(file)
    hand_ins, shared_problem = {}, ""
    for lab, own in sorted(by_lab.items()):
        tasks = {file.task.student: file.task for file in own if file.task is not None}
        if len(tasks) > 1:
            ids = f"{len(tasks)} student ids ({join_names(sorted(tasks))})"
            shared_problem = f"it has the work of {ids}; {ASK_ADVICE}, or {CLASS_ADVICE}"
            hand_ins[lab] = HandIn(task=Task(lab))
        else:
            hand_ins[lab], left_out = _select_versions(own)
            hand_ins[lab].task = next(iter(tasks.values()), None)
            passed_over += left_out
    unused = [*others]
    for file in passed_over:
        if file.name != LOCK and not file.is_packed_here:
            unused.append(PossibleWork(file.path, file.data, frozenset([file.name]), file.task))
    _record_unused(unused, hand_ins, course)
    for hand_in in hand_ins.values():
        hand_in.problem = shared_problem or hand_in.problem
    return hand_ins


def _record_unused(
    unused: Sequence[PossibleWork], hand_ins: dict[str, HandIn], course: Course
) -> None:
    """Add each file to the hand-ins that it may belong to, unless it has nothing new.

    That is true of a backup, and of a copy of a graded file or of a file that the course hands out.
    """
    unused = [file for file in unused if not (hand_ins and is_set_aside(file.path))]
    if not unused:
        return
    graded = [file.data for each in hand_ins.values() for file in each.files.values()]
    handed_out = course_files(course, course.labs).values()
    known = {significant_lines(data or b"") for data in (b"", *graded, *handed_out)}
    expected = {lab.name: {*lab.files} for lab in course.labs}
    for file in unused:
        if file.data is not None and significant_lines(file.data) in known:
            continue
        lab = file.task.lab if file.task else ""
        keys = [key for key in hand_ins if file.names & expected.get(key, {key})]
        if file.task is not None:
            # A hand-in without a lock has the name of its file as its key.
            keys = [key for key in keys if key == lab or key not in expected] or [lab]
        for key in keys:
            hand_ins.setdefault(key, HandIn(task=file.task)).unused.append(file.path)


def _lab_of(task: Task, course: Course) -> Lab | None:
    return next((lab for lab in course.labs if lab.name == task.lab), None)


def _labs_of(
    file: LabFile,
    files: Sequence[LabFile],
    locks: Sequence[tuple[LabFile, Lab | None]],
    course: Course,
) -> set[str]:
    """Return the labs for which ``file`` may be meant; none if it is no work on any lab."""
    if file.task is not None:
        return {file.task.lab}
    beside = [(lock, lab) for lock, lab in locks if lock.folder == file.folder]
    for nearby in (beside, locks):
        labs = {lab.name for _, lab in nearby if lab is not None and file.name in lab.files}
        # The folder of an experiment has copies of the solutions to other labs.
        if labs or any(lab is None or _runs_solution(lab, file.name) for _, lab in beside):
            return labs
    depth_min = min(other.depth for other in files if other.container == file.container)
    if file.depth > depth_min and not file.has_starter_classes:
        return set()
    if file.name == ANSWERS:
        names = {other.name for other in files if other.folder == file.folder} - {ANSWERS}
        if with_code := {lab.file for lab in course.labs if ANSWERS in lab.files} & names:
            return with_code
    return {file.name}


def _runs_solution(lab: Lab, name: str) -> bool:
    return name in solutions_needed(lab, read_text(lab.path(SHEET)))


def _select_versions(files: Sequence[LabFile]) -> tuple[HandIn, list[LabFile]]:
    """Return the hand-in of one lab, and the versions left out without being known to be older."""
    hand_in, passed_over = HandIn(), []
    downloads = {file.folder for file in files if file.name == LOCK and not file.is_renamed}
    locked = {file.folder for file in files if file.task is not None}
    # The lock comes first, so that a problem names the student's own file if that differs too.
    for name in sorted({file.name for file in files}, key=lambda name: (name != LOCK, name)):
        versions = [file for file in files if file.name == name]
        candidates = [*_best_placed(versions, downloads, locked)]
        passed_over += [file for file in versions if file not in candidates]
        newest = _newest(candidates, downloads)
        hand_in.files[name] = newest[0]
        if len({file.data for file in newest}) > 1:
            paths = join_names([file.path for file in newest])
            hand_in.problem = f"nothing shows which of {paths} is the newest; {ASK_ADVICE}"
        elif name != LOCK and len({file.data for file in versions}) > 1:
            hand_in.notes.append(f"has several versions of {name}: used {newest[0].path}")
    return hand_in, passed_over


def _best_placed(
    versions: Sequence[LabFile], downloads: set[str], locked: set[str]
) -> Iterator[LabFile]:
    """Yield the versions except those like "my_quorum.py" and "a/quorum.py" next to "quorum.py"."""

    def yields_to(file: LabFile, other: LabFile) -> bool:
        if file.folder == other.folder:
            return bool(file.folder) and file.is_renamed and not other.is_renamed
        if file.folder not in locked:
            return file.container == other.container and file.depth > other.depth
        # A student's working folder contains the zip of `lab submit`, which may be out of date.
        return other.folder in downloads and file.folder.startswith(f"{other.folder}/")

    for file in versions:
        if not any(yields_to(file, other) for other in versions):
            yield file


def _newest(versions: list[LabFile], downloads: set[str]) -> list[LabFile]:
    """Return the versions that are not known to be older than another one.

    The times in the zips decide if each version is in a zip next to its lock, as in a download.
    Where they cannot, the numbers in the names of repeated downloads decide, unless the local times
    contradict them. The times of files on the grader's disk only show when they were copied there.
    """
    times = {file: file.saved for file in versions if file.saved and file.folder in downloads}
    if all(file in times for file in versions):
        versions = [
            file
            for file in versions
            if not any(map(times[file].is_certainly_before, times.values()))
        ]
    paths = [uploaded_name(file.path) for file in versions]
    # Next to "s-7-2.zip", the 7 in "s-7.zip" is part of an id, and not a download's number.
    originals = {split_download_number(path)[0] for path in paths}
    numbered = [(path, 0) if path in originals else split_download_number(path) for path in paths]
    if len({path for path, _ in numbered}) > 1:
        return versions
    last = [file for file, each in zip(versions, numbered, strict=True) if each == max(numbered)]
    latest = max((times[file].local for file in versions if file in times), default=None)
    is_contradicted = any(times[file].local != latest for file in last if file in times)
    return versions if is_contradicted else last
