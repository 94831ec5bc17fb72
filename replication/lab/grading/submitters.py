"""Finds out who submitted each file and folder of a class, and which rows the class gets."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from replication.errors import ConfigError
from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import Course
from replication.lab.grading.file_names import (
    ARCHIVES,
    comparable,
    find_mentioned,
    plain_stem,
    possible_ids,
    task_in_name,
)
from replication.lab.grading.grade_sheets import GradeSheet
from replication.lab.grading.gradescope_export import METADATA, read_submitters
from replication.lab.grading.platforms import (
    Person,
    identify_people,
    normalize_name,
    parse_person,
    uploaded_name,
)
from replication.lab.grading.unpacking import (
    OS_METADATA_NAMES,
    Listing,
    list_lab_files,
    read_hand_ins,
    safe_file_name,
)
from replication.lab.grading.versions import HandIn
from replication.util.ownership import is_real_folder

_MOODLE_PREFIX = re.compile(r".*?_assignsubmission_file_")


@dataclass(slots=True, eq=False)
class Submitter:
    """One person with all that they submitted, as far as a platform or the files' names show."""

    person: Person | None = None
    # The names and ids that the platform or the grade sheet has for the person, normalized.
    identities: set[str] = field(default_factory=set)
    listings: list[Listing] = field(default_factory=list)

    @property
    def student(self) -> str:
        """The id in the locks of the files, or "" unless there is exactly one."""
        students = {student for listing in self.listings for student in listing.students}
        return min(students) if len(students) == 1 else ""

    def file_names(self) -> list[str]:
        """Return the names of the submitted files and folders and of their direct contents.

        The prefix that a platform has added is removed.
        """
        paths = [listing.path for listing in self.listings]
        paths += [file for path in paths if is_real_folder(path) for file in path.glob("*")]
        if self.person is None:
            return [path.name for path in paths]
        return [_MOODLE_PREFIX.sub("", uploaded_name(path.name)) for path in paths]

    def tasks_in_names(self, course: Course) -> set[Task]:
        """Return the assignments that the files are named after, which unreadable ones show too."""
        return {task for name in self.file_names() if (task := task_in_name(name, course))}


@dataclass(frozen=True, slots=True)
class Submission:
    """What one row of the table of grades is about."""

    name: str  # unique, and valid as the name of a folder
    submitter: Submitter
    hand_in: HandIn


def find_entries(folder: Path, ignored: Collection[Path]) -> list[Path]:
    """Return the files and folders of a class; raise ConfigError if there is none.

    ``ignored`` are the grader's other inputs and outputs. An entry that contains one is left out.
    """
    others = [path.parent.resolve() / path.name for path in ignored]
    entries = []
    for path in sorted(folder.iterdir()):
        is_ignored = any(other.is_relative_to(folder.resolve() / path.name) for other in others)
        if not (is_ignored or path.name.startswith(".") or path.name in OS_METADATA_NAMES):
            entries.append(path)
    if not entries:
        raise ConfigError([f"{folder} has no submissions, expected zips or folders"])
    # Gradescope's zip has the export in a subfolder.
    if len(entries) == 1 and entries[0].is_dir() and (entries[0] / METADATA).is_file():
        return find_entries(entries[0], ignored)
    return entries


def find_submissions(
    entries: Sequence[Path], course: Course, sheet: GradeSheet | None, reserved: Collection[str]
) -> list[Submission]:
    """Return a submission for each lab of each submitter. None has a name in ``reserved``."""
    taken = {name.casefold() for name in reserved}
    submissions = []
    for submitter in _find_submitters(entries, course, sheet):
        hand_ins = read_hand_ins(submitter.listings, course, submitter.tasks_in_names(course))
        person, paths = submitter.person, [listing.path for listing in submitter.listings]
        is_assumed = person is None or (
            person.platform == "Canvas" and not (sheet and sheet.find_row(person))
        )
        for lab, hand_in in hand_ins.items():
            path = _main_path(hand_in, paths)
            if is_assumed and len(paths) > 1 and not hand_in.problem:
                others = ", ".join(other.name for other in paths if other != path)
                hand_in.notes.append(f"submitted together with {others}")
            name = _stem(path)
            if person is not None and person.platform == "Gradescope":
                name = f"{person.name} {name}"
            if len(hand_ins) > 1 and lab not in name:
                name = f"{name} {lab}"
            submissions.append(Submission(_unique_name(name, path, taken), submitter, hand_in))
    return submissions


def index_students(listings: Iterable[Listing]) -> dict[str, set[str]]:
    """Return the ids in the locks of a class, by their ``comparable`` forms in file names.

    Similar ids, such as "ab-12" and "AB12", have the same form.
    """
    index = defaultdict(set)
    for student in {student for listing in listings for student in listing.students}:
        for text in (student, safe_file_name(student)):
            index[comparable(text)].add(student)
    return {**index}


def _stem(path: Path) -> str:
    if path.is_dir():
        return path.name
    extension = next((suffix for suffix in ARCHIVES if path.name.lower().endswith(suffix)), "")
    return path.name[: -len(extension)] if extension else PurePosixPath(path.name).stem


def _main_path(hand_in: HandIn, paths: Sequence[Path]) -> Path:
    """Return the one of a submitter's ``paths`` that has the student's work."""
    sources = [file.path.partition("/")[0] for file in reversed(hand_in.files.values())]
    return next((path for source in sources for path in paths if path.name == source), paths[0])


def _unique_name(wanted: str, path: Path, taken: set[str]) -> str:
    name = safe_file_name(wanted)
    if name.casefold() in taken:
        name = safe_file_name(path.name.replace(".", "-"))
    base, number = name, 1
    while name.casefold() in taken:
        number += 1
        name = f"{base}-{number}"
    taken.add(name.casefold())
    return name


def _find_submitters(
    entries: Sequence[Path], course: Course, sheet: GradeSheet | None
) -> list[Submitter]:
    metadata = next((path for path in entries if path.name == METADATA), None)
    listings = {path.name: list_lab_files(path, course) for path in entries if path != metadata}
    if metadata is None:
        people = _identify_class(listings, sheet)
    else:
        people = read_submitters(metadata)
        for name in people.keys() - listings.keys():
            problem = f"it is listed in {METADATA}, but is missing from the export"
            listings[name] = Listing(Path(name), problem=problem)
    students = index_students(listings.values())
    submitters: dict[Person | tuple[str, str], Submitter] = {}
    for name, listing in listings.items():
        if (person := people.get(name)) is not None:
            submitter = submitters.setdefault(person, Submitter(person))
            names = [*person.identities, *(sheet.identities(person) if sheet else ())]
            submitter.identities |= {*map(normalize_name, names)} - {""}
        elif student := _student_in_name(listing, students, course):
            submitter = submitters.setdefault(("id", student), Submitter())
        else:
            submitter = submitters.setdefault(("name", plain_stem(name)), Submitter())
        submitter.listings.append(listing)
    return [*submitters.values()]


def _identify_class(listings: Mapping[str, Listing], sheet: GradeSheet | None) -> dict[str, Person]:
    """Return by file name the people that the class as a whole or ``sheet`` confirms."""
    tasks, listed = {}, {}
    for name, listing in listings.items():
        tasks[name] = next((file.task for file in listing.files if file.task), None)
        if sheet and (person := parse_person(name)) and sheet.find_row(person):
            listed[name] = person
    return identify_people(tasks, sheet.platform if sheet else None) | listed


def _student_in_name(listing: Listing, students: Mapping[str, set[str]], course: Course) -> str:
    """Return the one of ``students`` after whom a file is named, as "ID" or "ID-LAB", or else "".

    Among similar ids, the exact spelling decides, or else the file's lock. A document cannot change
    a mark, so it suffices that its name mentions one student.
    """
    name = listing.path.name
    if task_in_name(name, course) is None:  # the course may lack the lab of a download
        for lab in sorted({task.lab for task in listing.tasks} - {""}):
            name = name.replace(f"-{lab}", "")
    for text in possible_ids(name, course):
        if similar := students.get(comparable(text)):
            chosen = similar & {text} or similar & listing.students or similar
            if len(chosen) == 1:
                return min(chosen)
            break
    mentioned = find_mentioned(name, students, course) if listing.is_unrelated else ()
    if len(mentioned) != 1:
        return ""
    return min(students[min(mentioned)], key=lambda student: (student not in name, student))
