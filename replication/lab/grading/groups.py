"""Decides whose marks can be final.

All files that share a lock, a student id or a submitter form a group, whether or not they are
readable. A group gets marks only if it has one submitter, and only for the labs of which
``versions`` finds one newest readable version. Nothing decides between several submitters, because
a copy can have any name and any time.

``submitters`` has joined the files of each submitter. A group therefore has several submitters
exactly if each of them shares something with another one, so it suffices to compare pairs.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import combinations

from replication.lab.definition.catalogue import ANSWERS, LOCK, Task
from replication.lab.definition.courses import Course
from replication.lab.grading.file_names import comparable, find_mentioned, possible_ids
from replication.lab.grading.platforms import normalize_name
from replication.lab.grading.submitters import Submission, Submitter, index_students
from replication.wording.phrases import join_names


@dataclass(slots=True)
class _Traces:
    """What may connect the files of one submitter with those of another."""

    rows: list[str]  # the names of the submitter's submissions
    claims: set[str] = field(default_factory=set)  # such as "the student id ada"
    name: str = ""  # comparable; only of possible work that no platform attributes to a person
    has_id: bool = False  # in a lock


def find_unclear_owners(submissions: Sequence[Submission], course: Course) -> dict[str, str]:
    """Return by name the submissions whose group has several people, each with the reason."""
    rows: dict[Submitter, list[str]] = defaultdict(list)
    for submission in submissions:
        rows[submission.submitter].append(submission.name)
    students = index_students(listing for submitter in rows for listing in submitter.listings)
    traces = [_trace(submitter, names, students, course) for submitter, names in rows.items()]
    others: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for first, second in combinations(traces, 2):
        if shared := _find_shared(first, second):
            for own, other in ((first, second), (second, first)):
                for name in own.rows:
                    others[name][shared].append(other.rows[0])
    reasons: dict[str, str] = {}
    for submitter, names in rows.items():
        if reason := _describe_second_id(submitter, course):
            reasons |= dict.fromkeys(names, reason)
    for name, by_shared in others.items():
        shares = ", and ".join(
            f"{shared} with {join_names(names)}" for shared, names in by_shared.items()
        )
        reasons[name] = f"it shares {shares}; keep only the owner's newest file, and grade again"
    return reasons


def _describe_second_id(submitter: Submitter, course: Course) -> str:
    """Return a reason if a download is named after another student than its lock, or else ""."""
    locks = sorted({student for listing in submitter.listings for student in listing.students})
    own = index_students(submitter.listings)
    for named in sorted(task.student for task in submitter.tasks_in_names(course)):
        if locks and not any(student in comparable(named) for student in own):
            problem = f"it is named after {named}, but has the {LOCK} of {join_names(locks)}"
            return f"{problem}; if that is the same person, rename the file and grade again"
    return ""


def _find_shared(first: _Traces, second: _Traces) -> str:
    """Return what two submitters have in common, or "" if they have nothing."""
    if shared := first.claims & second.claims:
        return min(shared)
    # Without a lock, only its name shows that a file may be another version of the other file.
    if first.name and second.name and not (first.has_id and second.has_id):
        is_similar = first.name in second.name or second.name in first.name
        return "its name" if is_similar else ""
    return ""


def _trace(
    submitter: Submitter, rows: list[str], students: Mapping[str, str], course: Course
) -> _Traces:
    """Return the traces of ``submitter``. ``students`` is from ``index_students``."""
    listings, person = submitter.listings, submitter.person
    own = {comparable(student) for listing in listings for student in listing.students}
    traces = _Traces(rows, has_id=bool(own))
    found = own | {comparable(task.student) for task in submitter.tasks_in_names(course)}
    if person is None:
        for listing in listings:
            ids = possible_ids(listing.path.name, course)
            mentioned = find_mentioned(listing.path.name, students, course)
            # The rest of a name that has its own id is no other student's id.
            found |= {comparable(ids[0])} if mentioned & own else mentioned
            if not listing.is_unrelated:
                traces.name = comparable(ids[-1])
    else:
        found |= {key for key in students if normalize_name(key) in submitter.identities}
        if any(listing.is_unreadable for listing in listings):
            for name in (person.name, *submitter.file_names()):
                found |= find_mentioned(name, students, course)
    traces.claims = {f"the student id {students[key]}" for key in found & students.keys()}
    # Students without an id share nothing but the run of an experiment.
    for file in (file for listing in listings for file in listing.files):
        if file.task is not None and not file.task.student:
            labs = [lab for lab in course.labs if lab.name == file.task.lab]
            traces.claims |= {f"its {LOCK} for {lab.name}" for lab in labs if ANSWERS in lab.files}
    return traces


def describe_equal_seeds(tasks: Mapping[str, Task], course: Course) -> Iterator[tuple[str, str]]:
    """Yield the name and a note for each submission whose run is also that of another id.

    ``tasks`` has each submission's task by its name. There are only a million seeds, so that
    happens by chance too, and costs no points.
    """
    by_run: dict[tuple[str, int], list[str]] = defaultdict(list)
    for name, task in tasks.items():
        lab = course.find(task.lab)
        if any(part.run_questions for part in lab.all_parts()):
            by_run[lab.name, task.with_course(course.code).experiment_seed].append(name)
    for (_, seed), names in by_run.items():
        for name in names:
            if others := [other for other in names if tasks[other].student != tasks[name].student]:
                yield name, f"has the same seed ({seed}) as {', '.join(others)}"
