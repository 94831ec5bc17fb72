"""The catalogue of labs, read from their directories."""

import hashlib
from pathlib import Path
from typing import Any, Literal, TypeVar

import msgspec

from replication.errors import ConfigError, UnknownName, check_format
from replication.lab.student_toml import read_student_toml
from replication.plan.files import read_toml
from replication.plan.problems import did_you_mean
from replication.wording.phrases import join_names
from replication.wording.suggestions import same_name

T = TypeVar("T")
COURSE = Path(__file__).parent / "course"
LOCK = "lab.lock"
ANSWERS = "answers.toml"
LOCK_COPY_KEY = "whose"  # copy of the lock inside the answers file, which may be submitted alone
# Format 1 asks for predictions. Runs of formats 1 to 4 gave other numbers (``legacy``).
FORMAT = 5
COMMON_SEED = 0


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


class Schedules(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Random message-level schedules of a whole cluster, and the invariants that they must keep.

    Each schedule draws one of the values of ``nodes`` and ``keys``.
    """

    invariants: tuple[str, ...]  # files in the lab's directory
    count: int
    actions: int  # per schedule
    nodes: tuple[int, ...] = (5,)
    keys: tuple[int, ...] = (1, 2)  # empty: there are no clients
    deletes: bool = False
    retries: bool = False  # clients retry their writes, and an attempt may arrive late
    contexts: bool = False  # a write may carry the causal context of an earlier read
    clock_jumps: bool = False  # one replica's clock may jump ahead, so its timer fires first
    heal_ms: int = 0  # at the end, run without faults for at most this long
    paused: int = 0  # further schedules, in which the whole cluster sometimes pauses for years


class Part(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One graded part of a lab. It awards its points only if every seed passes."""

    name: str
    points: int
    hint: str = ""  # default for failures that have no entry in ``hints``
    hints: dict[str, str] = {}  # by the check or metric that failed
    scenario: str = ""  # scenario, swarm and script each name a file in the lab's directory
    swarm: str = ""
    script: str = ""  # may accompany a scenario, for bugs that only some seeds would find
    schedules: Schedules | None = None  # may accompany any of those three
    question: tuple[Question, ...] = ()  # instead of all those; every answer must be correct
    rule: str = ""  # a file of additional checks on the history of a scenario or a swarm
    seeds: int = 1  # number of seeds that a student sees
    hidden: int = 0  # number of additional seeds used in grading
    long_outages: bool = True  # if false, years pass neither in the script nor in the schedules


class Twist(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An extra requirement that varies a lab, so that solutions cannot be copied.

    A coding lab picks one per course, which makes last year's solutions fail. An experiment picks
    one per student, which makes another student's answers wrong.
    """

    name: str
    task: str  # added to the sheet
    part: Part  # checked in addition to the lab's own parts
    expires: bool = False  # the task asks for a time limit, so no part has long outages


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
        """The names of the files that a student submits, each mapped to its starter file's path."""
        asks = any(part.question for part in self.part)
        return {self.file: self.starter} | ({ANSWERS: self.folder / ANSWERS} if asks else {})


class Task(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A student's assignment: the lab, the student and the course.

    It is stored in ``lab.lock`` in the student's folder, and determines the student's seeds.
    """

    lab: str
    student: str = ""
    course: str = ""  # the course code from the lecturer; it selects the twist
    format: int = FORMAT

    @property
    def accepts_predictions(self) -> bool:
        """Whether the student may answer with predictions, as labs of lock format 1 allowed."""
        return self.format == 1

    def with_course(self, course: str | None) -> "Task":
        """Return a copy with the course code ``course``, or this task if ``course`` is None.

        A grader uses this to override the course code that the student entered.
        """
        return self if course is None else msgspec.structs.replace(self, course=course)

    def twist(self, lab: Lab) -> Twist | None:
        """Return the extra requirement that this student must meet in ``lab``, or None if none."""
        chosen_by = (self.course, self.student) if lab.is_experiment else (self.course,)
        if not lab.twist or not (self.course or lab.is_experiment):
            return None
        return lab.twist[_hash_to_seed(*chosen_by, lab.name) % len(lab.twist)]

    def parts(self, lab: Lab) -> list[Part]:
        """Return the graded parts of ``lab``, plus the part for the extra requirement, if any."""
        twist = self.twist(lab)
        parts = [*lab.part] if twist is None else [*lab.part, twist.part]
        if twist is not None and twist.expires:
            return [msgspec.structs.replace(part, long_outages=False) for part in parts]
        return parts

    @property
    def experiment_seed(self) -> int:
        """The seed of a student's experiment."""
        return _hash_to_seed(self.course, self.student, self.lab)

    def seeds(self, number: int, part: Part, key: str | None = None) -> list[int]:
        """Return this student's simulation seeds for ``part``, which is part ``number`` of the lab.

        If the grader's secret ``key`` is given, the hidden seeds follow the visible ones.
        """
        identity = (self.course, self.student, self.lab, str(number))
        visible = [_hash_to_seed(*identity, str(index)) for index in range(part.seeds)]
        hidden = [] if key is None else range(part.hidden)
        return visible + [
            _hash_to_seed(*identity, "hidden", key or "", str(index)) for index in hidden
        ]

    def schedule_seeds(self, number: int, key: str | None = None) -> list[int]:
        """Return the seeds of the random schedules of part ``number``.

        The first seed is the same for all students. The grader's ``key`` adds a hidden one.
        """
        if key is None:
            return [COMMON_SEED]
        identity = (self.course, self.student, self.lab, str(number))
        return [COMMON_SEED, _hash_to_seed(*identity, "schedules", key)]


def _hash_to_seed(*words: str) -> int:
    digest = hashlib.sha256("\0".join(words).encode()).digest()
    return int.from_bytes(digest[:4], "big") % 1_000_000


def all_labs() -> list[Lab]:
    """Return the labs in the order of the course."""
    return [read_lab(path.parent) for path in sorted(COURSE.glob("*/lab.toml"))]


def find_lab(name_or_number: str) -> Lab:
    """Return a lab by its number or name; raise UnknownName if there is none."""
    labs = {
        name: lab
        for lab in all_labs()
        for name in (lab.name.partition("-")[2], lab.name, str(lab.number), f"{lab.number:02}")
    }
    if name := same_name(name_or_number, labs):
        return labs[name]
    hint = did_you_mean(name_or_number, filter(str.isalpha, labs))
    problem = f"unknown lab {name_or_number!r}"
    raise UnknownName(name_or_number, problem, hint or "; `replication lab` lists them")


def read_lab(folder: Path) -> Lab:
    """Return the lab in a directory; raise ConfigError if its lab.toml is invalid."""
    path = folder / "lab.toml"
    lab = _convert_struct(path, read_toml(path), Lab)
    return msgspec.structs.replace(lab, folder=folder)


def read_task(folder: Path) -> Task:
    """Return the assignment in a directory; raise ConfigError if there is none."""
    if (task := find_task(folder)) is None:
        started = sorted(str(lock.parent) for lock in folder.glob(f"*/{LOCK}"))
        hint = "create one with: replication lab start 5 quorums"
        if started:
            hint = f"name the folder of your lab: {join_names(started, None, 'or')}"
        raise ConfigError([f"{folder} is not a lab folder: {LOCK} is missing; {hint}"])
    return task


def find_task(folder: Path) -> Task | None:
    """Read the student's assignment from ``folder``; return None if the folder has none.

    The assignment is in ``lab.lock`` or, if that is missing, in ``answers.toml``.
    """
    path = next((folder / name for name in (LOCK, ANSWERS) if (folder / name).is_file()), None)
    if path is None:
        return None
    tables = read_student_toml(path)
    table = tables if path.name == LOCK else tables.get(LOCK_COPY_KEY)
    if not isinstance(table, dict):
        return None
    check_format(path.name, table.setdefault("format", 1), FORMAT)
    return _convert_struct(Path(path.name), table, Task)


def _convert_struct(path: Path, table: object, kind: type[T]) -> T:
    try:
        return msgspec.convert(table, kind)
    except msgspec.ValidationError as error:
        raise ConfigError([f"{path}: {error}"]) from None


def render_guide() -> str:
    """Return the lecturer's guide as Markdown."""
    from jinja2 import Template

    text = Path(__file__).with_name("guide.md").read_text(encoding="utf-8")
    return str(Template(text).render(labs={lab.number: lab for lab in all_labs()}))
