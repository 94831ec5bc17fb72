"""Tells a lecturer where a course is read as an earlier release read it."""

from collections.abc import Iterator

from replication.lab.definition.catalogue import FORMAT, Task
from replication.lab.definition.courses import COURSE_FILE, Course
from replication.lab.legacy.scripts import omitted_cases
from replication.wording.phrases import join_names


def earlier_reading_notes(course: Course) -> Iterator[str]:
    """Yield a note for each lab that keeps earlier checks or questions, with the reason."""
    for lab in course.labs:
        if lab.earlier_twists_reason:
            yield (
                f"note: {lab.name} keeps the twists of 0.8.0, because {lab.earlier_twists_reason}. "
                "Its students choose a design, but no kind of write."
            )
        if omitted := omitted_cases(course.lab_of(Task(lab.name))):
            handout = next(iter(omitted.values()))
            yield (
                f"note: {lab.name} keeps the checks of 0.8.0, because it has its own {handout}. If "
                f"your task fits {join_names(list(omitted), None)}, and no student has started the "
                f"course, set lock_format = {FORMAT} in {COURSE_FILE} to run all checks."
            )
