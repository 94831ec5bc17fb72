"""Copies of a course: for a student, a site or an autograder, and the template of a new one.

A file is copied only if a chosen lab names it. So solutions, notes and other labs stay behind.
"""

from collections.abc import Iterator, Sequence
from io import BytesIO
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

import msgspec

from replication.errors import ConfigError
from replication.lab.definition.catalogue import (
    ANSWERS,
    DEBUG_SCENARIO,
    FORMAT,
    LOCK,
    SHEET,
    Lab,
    LabDefinition,
    Part,
    Question,
    Task,
    read_task,
)
from replication.lab.definition.courses import (
    COURSE_FILE,
    COURSE_FORMAT,
    LAB_FILE,
    STUDENT_COPY,
    Course,
    course_of_student,
    open_course,
)
from replication.lab.definition.fixed_answers import form_of
from replication.lab.definition.locks import (
    LOCK_COMMENT,
    lock_copy_line,
    lock_text,
    move_to_this_release,
)
from replication.plan.files import read_text
from replication.plan.units import to_toml, toml_value
from replication.util.ownership import (
    is_real_file,
    require_own,
    walk,
    writable_path,
    write_atomically,
)

COURSE_ZIP = "course.zip"
TEMPLATE = Path(__file__).parents[1] / "new_course"
_START_INSTRUCTIONS = """\
# How to start

Install `replication` as your lecturer has told you. Then go to the folder in which you unzipped
this course, and run these commands with your own student id in place of ID:

    replication lab --course course
    replication lab start {number} --student ID --course course

The first command lists the labs. The second creates a folder with your instructions, `README.md`,
and the files that you edit. Work in that folder, because the files here are only its templates.
"""


def course_files(
    course: Course, labs: Sequence[Lab], *, with_private: bool = False
) -> dict[str, bytes]:
    """Return by relative path the files of a complete course that has only ``labs``.

    A coding lab keeps only the twist of the course's code. Without ``with_private``, a private part
    keeps only its name and its points, and a fixed answer only its form.
    """
    names = [lab.name for lab in labs]
    listing = {
        "format": COURSE_FORMAT,
        "title": course.title,
        "code": course.code or "",
        "lock_format": course.lock_format,
    }
    files = {COURSE_FILE: to_toml({**listing, "labs": names}).encode()}
    for lab in labs:
        chosen = _choose_parts(lab, course.code or "", with_private)
        definition = {field: getattr(chosen, field) for field in LabDefinition.__struct_fields__}
        tables = msgspec.json.decode(msgspec.json.encode(LabDefinition(**definition)))
        tables = {"extends": "", **tables}
        files[f"{lab.name}/{LAB_FILE}"] = to_toml(tables).encode()
        for name in (SHEET, *(path.name for path in lab.files.values()), *_named_files(chosen)):
            files[f"{lab.name}/{name}"] = lab.path(name).read_bytes()
    return files


def _choose_parts(lab: Lab, code: str, with_private: bool) -> Lab:
    def withhold(part: Part) -> Part:
        return part if with_private else _students_copy(part)

    twists = lab.twist
    if not lab.is_experiment:
        twists = tuple(filter(None, [Task(lab.name, course=code).twist(lab)]))
    return msgspec.structs.replace(
        lab,
        part=tuple(map(withhold, lab.part)),
        twist=tuple(msgspec.structs.replace(each, part=withhold(each.part)) for each in twists),
    )


def _students_copy(part: Part) -> Part:
    if part.private:
        return Part(part.name, part.points, private=True)
    if not part.has_fixed_answers:
        return part
    questions = []
    for question in part.question:
        if question.answer is not None:
            form = form_of(question.answer, question.choices)
            questions.append(Question(question.name, choices=question.choices, withheld=form))
        else:
            questions.append(question)
    # The hint of such a part explains its answer.
    return msgspec.structs.replace(part, question=tuple(questions), hint="", hints={})


def _named_files(lab: Lab) -> Iterator[str]:
    yield from filter(lab.find, [DEBUG_SCENARIO])
    for part in lab.all_parts():
        yield from part.file_names
        yield from _question_files(lab, part)


def _question_files(lab: Lab, part: Part) -> Iterator[str]:
    """Yield the scenarios of a part's questions, except for the installed ones."""
    names = (question.scenario.partition(":")[0] for question in part.run_questions)
    return filter(lab.find, names)


def course_zip(course: Course, labs: Sequence[Lab]) -> bytes:
    """Return a zip of the public part of a course, for students who use the command line."""
    instructions = _START_INSTRUCTIONS.format(number=labs[0].number)
    files = {SHEET: instructions.encode(), **course_files(course, labs)}
    packed = BytesIO()
    with ZipFile(packed, "w") as archive:
        for name, content in files.items():
            entry = ZipInfo(f"course/{name}")
            entry.external_attr = 0o644 << 16
            archive.writestr(entry, content, ZIP_DEFLATED)
    return packed.getvalue()


def student_files(course: Course, task: Task) -> dict[str, bytes]:
    """Return by relative path what ``lab start`` writes, except for the sheet."""
    lab, files = course.lab_of(task), {}
    if debug_scenario := lab.find(DEBUG_SCENARIO):
        files[DEBUG_SCENARIO] = debug_scenario.read_bytes()
    for part in (part for part in lab.part if not part.private):
        for name in filter(None, (part.scenario, *_question_files(lab, part))):
            files[Path(name).name] = lab.path(name).read_bytes()
    for name in lab.files:
        text = lab.starter_text(name)
        if name == ANSWERS:
            text += f"\n# {LOCK_COMMENT}\n{lock_copy_line(task)}\n"
        files[name] = text.encode()
    files[LOCK] = lock_text(task).encode()
    if not course.is_built_in:
        public = course_files(course, [course.find(task.lab)])
        files |= {f"{STUDENT_COPY}/{name}": content for name, content in public.items()}
    return files


def upgrade_lab(folder: Path, course_folder: str | None = None) -> list[str]:
    """Move the student's lab in ``folder`` to the installed release; return the changed files.

    The student's scenarios must be the ones that the grader runs, so each file of the course that
    differs is replaced, after a copy with the suffix ".old" has been saved. ``course_folder`` is a
    new handout of a lecturer's course. Raises ConfigError if it is of another course.
    """
    task = read_task(folder)
    course = course_of_student(folder, task)
    if course_folder is not None:
        course = open_course(course_folder)
        if course.code != task.course or course.is_built_in == task.course_folder:
            raise ConfigError([f"{folder} was not started with the course {course_folder}"])
    elif task.is_of_this_release:
        return []
    handout = student_files(course, task)
    for name in (LOCK, *course.lab_of(task).files):
        del handout[name]
    if course_folder is None:  # the student's copy of the course is the source of the other files
        handout = {name: data for name, data in handout.items() if "/" not in name}
    own = {name: read_text(folder / name) for name in (ANSWERS, LOCK) if (folder / name).is_file()}
    moved = move_to_this_release(own)
    # The lock comes last, so that an interrupted upgrade can be repeated.
    files = handout | {name: moved[name].encode() for name in own if moved[name] != own[name]}
    require_own(folder, files, lambda _: True)
    changed = []
    for name, content in files.items():
        path = folder / name
        if path.is_file() and path.read_bytes() == content:
            continue
        if path.is_file() and name in handout:
            path.rename(writable_path(path.with_name(f"{path.name}.old")))
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, content)
        changed.append(name)
    return changed[::-1]


def write_new_course(folder: Path) -> None:
    """Copy the template of a course to ``folder``; raise ConfigError if a file is in the way."""
    paths = [path for path in walk(TEMPLATE) if is_real_file(path) and path.suffix != ".pyc"]
    files = {path.relative_to(TEMPLATE).as_posix(): path.read_bytes() for path in paths}
    code = toml_value(folder.resolve().name or "course").encode(errors="replace")
    files[COURSE_FILE] = files[COURSE_FILE].replace(b"LOCK_FORMAT", b"%d" % FORMAT)
    files[COURSE_FILE] = files[COURSE_FILE].replace(b'"CODE"', code)
    if (folder / COURSE_FILE).exists():
        raise ConfigError([f"{folder} already contains a course; choose another folder"])
    require_own(folder, files, lambda _: False)
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        write_atomically(folder / name, content)


def starter_warnings(labs: Sequence[Lab]) -> Iterator[str]:
    """Yield a warning for each starter that gives away the solution of another of ``labs``."""
    for lab in labs:
        for solved in labs:
            if lab.solves and lab.solves in (folder.name for folder in solved.folders[:2]):
                yield (
                    f"warning: the starter of {lab.name} contains a solution to {solved.name}; "
                    "publish it only after that lab is due"
                )
