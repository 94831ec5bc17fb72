"""The labs that there are, read from their folders."""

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
WHOSE = "whose"  # the same as in the lock, in the answers: they may come alone
# 1: students predicted instead of measuring. 1 and 2: runs gave other numbers (see ``earlier``).
FORMAT = 3


class Question(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Something that a student reads off a run."""

    name: str  # in the file of answers
    scenario: str
    side: Literal["leader", "leaderless"]
    measure: str = ""
    check: str = ""
    spread: float = 0  # of a guess: how many times the lower bound the upper may be; 0: no range
    write: bool = False  # the answer names writes that prove a violation of the check
    needs: tuple[dict[str, Any], ...] = ()  # the answer names the side that meets all of these
    since: int = 1  # labs of an earlier format are not asked


class Part(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One thing that a lab is checked by. It gives its points only if every seed passes."""

    name: str
    points: int
    hint: str = ""  # for whatever has none of its own
    hints: dict[str, str] = {}  # by the check or measure that was missed
    scenario: str = ""  # one of these four: a file of the lab's folder,
    swarm: str = ""
    script: str = ""  # (also besides a scenario, for what only some seeds would find)
    question: tuple[Question, ...] = ()  # or what is asked; every answer has to be right
    rule: str = ""  # a file of functions that judge the history of a scenario or a swarm as well
    seeds: int = 1  # how many a student sees
    hidden: int = 0  # how many more count when it is graded


class Twist(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What is added to the task: for a course, or in an experiment for a student.

    So last year's solution is none, and a neighbour's neither.
    """

    name: str
    task: str  # added to the sheet
    part: Part  # checked besides the others


class Lab(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One lab."""

    title: str
    lesson: str
    hours: str
    file: str  # that a student writes
    part: tuple[Part, ...]
    cost_s: float = 0  # processor time that grading a solution takes, hidden seeds and all
    side: Literal["", "leader", "leaderless"] = ""  # "": no protocol is written
    no_program: str = ""  # why its clusters can't be made of programs in other languages
    twist: tuple[Twist, ...] = ()
    folder: Path = COURSE

    @property
    def name(self) -> str:
        """The name of its folder, "05-quorums"."""
        return self.folder.name

    @property
    def number(self) -> int:
        """Its place in the course."""
        return int(self.name.partition("-")[0])

    @property
    def is_experiment(self) -> bool:
        """Whether it asks for predictions instead of code."""
        return not self.side

    @property
    def starter(self) -> Path:
        """What a student begins with."""
        return self.folder / (ANSWERS if self.is_experiment else "starter.py")

    @property
    def files(self) -> dict[str, Path]:
        """The files to hand in, and what a student begins each with."""
        asks = any(part.question for part in self.part)
        return {self.file: self.starter} | ({ANSWERS: self.folder / ANSWERS} if asks else {})


class Task(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Whose lab it is: ``lab.lock`` beside the student's file. The seeds follow from it."""

    lab: str
    student: str = ""
    course: str = ""  # the word that a lecturer gives out; it chooses the twist
    format: int = FORMAT

    @property
    def may_guess(self) -> bool:
        """Whether a prediction is an answer, too: so it was in labs of the first format."""
        return self.format == 1

    def of_course(self, course: str | None) -> "Task":
        """Return it with the word that a grader gives, whatever the student wrote; None: as is."""
        return self if course is None else msgspec.structs.replace(self, course=course)

    def twist(self, lab: Lab) -> Twist | None:
        """Return what is added to the task, if anything is."""
        chosen_by = (self.course, self.student) if lab.is_experiment else (self.course,)
        if not lab.twist or not (self.course or lab.is_experiment):
            return None
        return lab.twist[_drawn(*chosen_by, lab.name) % len(lab.twist)]

    def parts(self, lab: Lab) -> list[Part]:
        """Return what is checked."""
        twist = self.twist(lab)
        return [*lab.part] if twist is None else [*lab.part, twist.part]

    @property
    def own_seed(self) -> int:
        """The seed of a student's experiment."""
        return _drawn(self.course, self.student, self.lab)

    def seeds(self, number: int, part: Part, key: str | None = None) -> list[int]:
        """Return the seeds of a part; with the ``key`` of a grader the hidden ones too."""
        own = (self.course, self.student, self.lab, str(number))
        seen = [_drawn(*own, str(each)) for each in range(part.seeds)]
        hidden = [] if key is None else range(part.hidden)
        return seen + [_drawn(*own, "hidden", key or "", str(each)) for each in hidden]


def _drawn(*words: str) -> int:
    digest = hashlib.sha256("\0".join(words).encode()).digest()
    return int.from_bytes(digest[:4], "big") % 1_000_000


def all_labs() -> list[Lab]:
    """Return the labs in the order of the course."""
    return [read_lab(each.parent) for each in sorted(COURSE.glob("*/lab.toml"))]


def find_lab(wanted: str) -> Lab:
    """Return a lab by its number or name; raise ConfigError with those that there are."""
    labs = all_labs()
    for lab in labs:
        if wanted in (lab.name, str(lab.number), lab.name.partition("-")[2]):
            return lab
    raise ConfigError([f"no lab {wanted!r}; there are: {', '.join(each.name for each in labs)}"])


def read_lab(folder: Path) -> Lab:
    """Return the lab in a folder; raise ConfigError when its file is wrong."""
    lab = _read(folder / "lab.toml", Lab)
    return msgspec.structs.replace(lab, folder=folder)


def read_task(folder: Path) -> Task:
    """Return whose lab lies in a folder; raise ConfigError when it is none."""
    if (task := find_task(folder)) is None:
        begin = "begin with: replication lab start 5 quorums"
        raise ConfigError([f"{folder} has no {LOCK}: it is not the folder of a lab; {begin}"])
    return task


def find_task(folder: Path) -> Task | None:
    """Return whose lab lies in a folder, None if nothing there says so."""
    place = next((folder / each for each in (LOCK, ANSWERS) if (folder / each).is_file()), None)
    if place is None:
        return None
    tables = read_toml(place)
    found = tables if place.name == LOCK else tables.get(WHOSE)
    if not isinstance(found, dict):
        return None
    check_format(place, found.setdefault("format", 1), FORMAT)
    return _converted(place, found, Task)


def _read(path: Path, kind: type[T]) -> T:
    return _converted(path, read_toml(path), kind)


def _converted(path: Path, found: object, kind: type[T]) -> T:
    try:
        return msgspec.convert(found, kind)
    except msgspec.ValidationError as error:
        raise ConfigError([f"{path}: {error}"]) from None


def guide() -> str:
    """Return the page for lecturers as Markdown."""
    from jinja2 import Template

    text = Path(__file__).with_name("guide.md").read_text(encoding="utf-8")
    return str(Template(text).render(labs={lab.number: lab for lab in all_labs()}))
