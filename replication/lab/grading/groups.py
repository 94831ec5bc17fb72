"""Decides whose marks can be final.

All files that share a lock, a student id or a submitter form a group, whether or not they are
readable. A group gets marks only if it has one submitter, and only for the labs of which
``versions`` finds one newest readable version. Nothing decides between several submitters, because
a copy can have any name and any time. Files that no platform attributes to a person may be one
student's downloads of different labs, so those are separate groups.

``submitters`` has joined the files of each submitter. A group therefore has several submitters
exactly if each of them shares something with another one, so it suffices to compare pairs.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import combinations

from replication.errors import ConfigError
from replication.lab.definition.catalogue import ANSWERS, LOCK, Task
from replication.lab.definition.courses import Course
from replication.lab.grading.file_names import comparable, find_mentioned, possible_ids
from replication.lab.grading.platforms import normalize_name
from replication.lab.grading.submitters import Submission, Submitter, index_students
from replication.wording.phrases import join_names

_SHARED_ADVICE = (
    "if one student sent them all, put them into one folder and grade again, and otherwise ask "
    "whose work it is"
)


@dataclass(slots=True)
class _Traces:
    """What may connect the files of one submitter with those of another."""

    rows: list[Submission]
    claims: set[str] = field(default_factory=set)  # such as "the student id ada"
    name: str = ""  # comparable; only of possible work that no platform attributes to a person
    has_id: bool = False  # in a lock
    # The lab of each row by its name, if all files are readable, are named after the id in their
    # locks, and no platform names the person. They then put no other lab of that id in doubt.
    labs: dict[str, str] = field(default_factory=dict)


def find_unclear_owners(submissions: Sequence[Submission], course: Course) -> dict[str, str]:
    """Return by name the submissions whose group has several people, each with the reason."""
    rows: dict[Submitter, list[Submission]] = defaultdict(list)
    for submission in submissions:
        rows[submission.submitter].append(submission)
    students = index_students(listing for submitter in rows for listing in submitter.listings)
    traces = [_trace(submitter, own, students, course) for submitter, own in rows.items()]
    others: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for first, second in combinations(traces, 2):
        if shared := _find_shared(first, second):
            for own, other in ((first, second), (second, first)):
                for name, rival in _find_rivals(own, other):
                    others[name][shared].append(rival)
    reasons: dict[str, str] = {}
    for submitter, own_rows in rows.items():
        if reason := _describe_second_id(submitter, course):
            reasons |= {row.name: reason for row in own_rows}
    for name, by_shared in others.items():
        shares = ", and ".join(
            f"{shared} with {join_names(names)}" for shared, names in by_shared.items()
        )
        reasons[name] = f"it shares {shares}; {_SHARED_ADVICE}"
    return reasons


def _find_rivals(own: _Traces, other: _Traces) -> Iterator[tuple[str, str]]:
    """Yield the name of each of one submitter's rows that ``other`` puts in doubt, and its row."""
    for row in own.rows:
        rivals = [each.name for each in other.rows]
        if own.labs and other.labs:
            rivals = [name for name in rivals if other.labs[name] == own.labs[row.name]]
        if rivals:
            yield row.name, rivals[0]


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
    submitter: Submitter, rows: list[Submission], students: Mapping[str, set[str]], course: Course
) -> _Traces:
    """Return the traces of ``submitter``. ``students`` is from ``index_students``."""
    listings, person = submitter.listings, submitter.person
    ids = {student for listing in listings for student in listing.students}
    own = {*index_students(listings)}
    traces = _Traces(rows, has_id=bool(own))
    found = {comparable(task.student) for task in submitter.tasks_in_names(course)}
    if person is None:
        for listing in listings:
            named = possible_ids(listing.path.name, course)
            mentioned = find_mentioned(listing.path.name, students, course)
            # The rest of a name that has its own id is no other student's id.
            found |= {comparable(named[0])} if mentioned & own else mentioned
            if not listing.is_unrelated:
                traces.name = comparable(named[-1])
    else:
        found |= {key for key in students if normalize_name(key) in submitter.identities}
        if any(listing.is_unreadable for listing in listings):
            for name in (person.name, *submitter.file_names()):
                found |= find_mentioned(name, students, course)
    # A name that resembles the submitter's own id does not claim the similar id of another student.
    claimed = ids.union(*(students[key] for key in (found - own) & students.keys()))
    traces.claims = {f"the student id {student}" for student in claimed}
    if person is None and len(claimed) == 1:
        traces.labs = _separable_labs(submitter, rows, course)
    # Students without an id share nothing but the run of an experiment.
    for file in (file for listing in listings for file in listing.files):
        if file.task is not None and not file.task.student:
            labs = [lab for lab in course.labs if lab.name == file.task.lab]
            traces.claims |= {f"its {LOCK} for {lab.name}" for lab in labs if ANSWERS in lab.files}
    return traces


def _separable_labs(submitter: Submitter, rows: list[Submission], course: Course) -> dict[str, str]:
    """Return the value of ``_Traces.labs`` for files that show only one id."""
    own = index_students(submitter.listings)
    for listing in submitter.listings:
        if listing.is_unreadable or not find_mentioned(listing.path.name, own, course):
            return {}
    labs = {}
    for row in rows:
        if row.hand_in.task is None:
            return {}
        labs[row.name] = row.hand_in.task.lab
        with suppress(ConfigError):  # an edited lock may name a lab by its number
            labs[row.name] = course.find(labs[row.name]).name
    return labs


def find_similar_ids(tasks: Mapping[str, Task]) -> Iterator[tuple[str, str]]:
    """Yield the name of each submission whose id resembles another one in its lab, and a note.

    ``tasks`` has each submission's task by its name.
    """
    by_form: dict[tuple[str, str], set[str]] = defaultdict(set)
    for task in tasks.values():
        by_form[task.lab, normalize_name(task.student)].add(task.student)
    for name, task in tasks.items():
        form = normalize_name(task.student)
        if form and (others := by_form[task.lab, form] - {task.student}):
            yield name, f"its student id {task.student} is similar to {join_names(sorted(others))}"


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
