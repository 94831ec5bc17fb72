"""The catalogue of labs, read from their directories."""

import hashlib
from pathlib import Path
from typing import Any, Literal, TypeVar

import msgspec

from replication.errors import ConfigError, check_format
from replication.plan.files import read_toml

T = TypeVar("T")
COURSE = Path(__file__).parent / "course"
LOCK = "lab.lock"
ANSWERS = "answers.toml"
WHOSE = "whose"  # copy of the lock inside the answers file, which may be submitted alone
# Format 1 asks for predictions. Runs of formats 1 and 2 gave other numbers (``legacy_answers``).
FORMAT = 3


class Question(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A question that a student answers from the results of a run."""

    name: str  # key in the answers file
    scenario: str
    side: Literal["leader", "leaderless"]
    measure: str = ""
    check: str = ""
    spread: float = 0  # largest allowed ratio of a prediction's upper to lower bound; 0: no range
    write: bool = False  # the answer names writes that prove a violation of the check
    needs: tuple[dict[str, Any], ...] = ()  # the answer names the side that meets all of these
    since: int = 1  # the first lock format that includes this question


class Part(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One graded part of a lab. It awards its points only if every seed passes."""

    name: str
    points: int
    hint: str = ""  # default for failures that have no entry in ``hints``
    hints: dict[str, str] = {}  # by the check or metric that failed
    scenario: str = ""  # scenario, swarm and script each name a file in the lab's directory
    swarm: str = ""
    script: str = ""  # may accompany a scenario, for bugs that only some seeds would find
    question: tuple[Question, ...] = ()  # instead of those three; every answer must be correct
    rule: str = ""  # a file of additional checks on the history of a scenario or a swarm
    seeds: int = 1  # number of seeds that a student sees
    hidden: int = 0  # number of additional seeds used in grading


class Twist(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An extra requirement, chosen per course or, in an experiment, per student.

    It prevents the reuse of last year's solution or of another student's answers.
    """

    name: str
    task: str  # added to the sheet
    part: Part  # checked in addition to the lab's own parts


class Lab(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The definition of one lab, from its ``lab.toml``."""

    title: str
    lesson: str
    hours: str
    file: str  # name of the file that a student writes
    part: tuple[Part, ...]
    cost_s: float = 0  # CPU time to grade one solution, including the hidden seeds
    side: Literal["", "leader", "leaderless"] = ""  # "": no protocol is written
    no_program: str = ""  # why the lab cannot check a program in another language (--node)
    twist: tuple[Twist, ...] = ()
    folder: Path = COURSE

    @property
    def name(self) -> str:
        """The name of the lab's directory, such as "05-quorums"."""
        return self.folder.name

    @property
    def number(self) -> int:
        """The position of the lab in the course, from 1."""
        return int(self.name.partition("-")[0])

    @property
    def is_experiment(self) -> bool:
        """Whether the lab asks questions instead of asking for code."""
        return not self.side

    @property
    def starter(self) -> Path:
        """The starter file that a student edits."""
        return self.folder / (ANSWERS if self.is_experiment else "starter.py")

    @property
    def files(self) -> dict[str, Path]:
        """The files to submit, each with the path of its starter file."""
        asks = any(part.question for part in self.part)
        return {self.file: self.starter} | ({ANSWERS: self.folder / ANSWERS} if asks else {})


class Task(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A student's assignment, stored in ``lab.lock`` next to their file; it sets the seeds."""

    lab: str
    student: str = ""
    course: str = ""  # the course code from the lecturer; it selects the twist
    format: int = FORMAT

    @property
    def may_guess(self) -> bool:
        """Whether predictions are accepted as answers, which holds for lock format 1."""
        return self.format == 1

    def of_course(self, course: str | None) -> "Task":
        """Return the task with the grader's course code instead of the student's, unless None."""
        return self if course is None else msgspec.structs.replace(self, course=course)

    def twist(self, lab: Lab) -> Twist | None:
        """Return the extra requirement of this assignment, if any."""
        chosen_by = (self.course, self.student) if lab.is_experiment else (self.course,)
        if not lab.twist or not (self.course or lab.is_experiment):
            return None
        return lab.twist[_drawn(*chosen_by, lab.name) % len(lab.twist)]

    def parts(self, lab: Lab) -> list[Part]:
        """Return the parts to check, including that of the twist."""
        twist = self.twist(lab)
        return [*lab.part] if twist is None else [*lab.part, twist.part]

    @property
    def own_seed(self) -> int:
        """The seed of a student's experiment."""
        return _drawn(self.course, self.student, self.lab)

    def seeds(self, number: int, part: Part, key: str | None = None) -> list[int]:
        """Return the seeds of a part; with the ``key`` of a grader the hidden ones too."""
        identity = (self.course, self.student, self.lab, str(number))
        visible = [_drawn(*identity, str(index)) for index in range(part.seeds)]
        hidden = [] if key is None else range(part.hidden)
        return visible + [_drawn(*identity, "hidden", key or "", str(index)) for index in hidden]


def _drawn(*words: str) -> int:
    digest = hashlib.sha256("\0".join(words).encode()).digest()
    return int.from_bytes(digest[:4], "big") % 1_000_000


def all_labs() -> list[Lab]:
    """Return the labs in the order of the course."""
    return [read_lab(path.parent) for path in sorted(COURSE.glob("*/lab.toml"))]


def find_lab(wanted: str) -> Lab:
    """Return a lab by its number or name; raise ConfigError listing the available labs."""
    labs = all_labs()
    for lab in labs:
        if wanted in (lab.name, str(lab.number), lab.name.partition("-")[2]):
            return lab
    names = ", ".join(lab.name for lab in labs)
    raise ConfigError([f"unknown lab {wanted!r}, expected one of {names}"])


def read_lab(folder: Path) -> Lab:
    """Return the lab in a directory; raise ConfigError if its lab.toml is invalid."""
    lab = _read(folder / "lab.toml", Lab)
    return msgspec.structs.replace(lab, folder=folder)


def read_task(folder: Path) -> Task:
    """Return the assignment in a directory; raise ConfigError if there is none."""
    if (task := find_task(folder)) is None:
        hint = "create one with: replication lab start 5 quorums"
        raise ConfigError([f"{folder} is not a lab folder: {LOCK} is missing; {hint}"])
    return task


def find_task(folder: Path) -> Task | None:
    """Return the assignment from a directory's lock or answers file, or None if it has none."""
    path = next((folder / name for name in (LOCK, ANSWERS) if (folder / name).is_file()), None)
    if path is None:
        return None
    tables = read_toml(path)
    table = tables if path.name == LOCK else tables.get(WHOSE)
    if not isinstance(table, dict):
        return None
    check_format(path, table.setdefault("format", 1), FORMAT)
    return _converted(path, table, Task)


def _read(path: Path, kind: type[T]) -> T:
    return _converted(path, read_toml(path), kind)


def _converted(path: Path, found: object, kind: type[T]) -> T:
    try:
        return msgspec.convert(found, kind)
    except msgspec.ValidationError as error:
        raise ConfigError([f"{path}: {error}"]) from None


def guide() -> str:
    """Return the lecturer's guide as Markdown."""
    from jinja2 import Template

    text = Path(__file__).with_name("guide.md").read_text(encoding="utf-8")
    return str(Template(text).render(labs={lab.number: lab for lab in all_labs()}))
