"""Every lab: the starter gets nothing, the solution everything, each mistake fails its part.

A lab has its solution and its mistakes in ``tests/lab/solutions``. A mistake is an edit of the
solution. An answer that is "measured" comes from a run.
"""

import re
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.analysis.metrics.lookup import measure, written
from replication.cli import main
from replication.lab import checker
from replication.lab.answers import observe, wrong
from replication.lab.catalogue import Lab, Question, Task, Twist, all_labs, guide
from replication.lab.checker import Result, check
from replication.lab.diagnosis import Miss
from replication.lab.submission import OUT_OF_TIME
from replication.plan.load import load_scenario
from replication.plan.units import toml_value
from replication.protocol import Family
from tests.support.paths import TESTS

SOLUTIONS = TESTS / "lab/solutions"
LABS = all_labs()
EXPERIMENTS = [each for each in LABS if each.is_experiment]


@dataclass(frozen=True)
class Mistake:
    lab: Lab
    name: str
    part: int
    edits: list[tuple[str, str]]
    reason: str = ""  # what a student is told, in part
    hint: str = ""

    def __str__(self) -> str:
        return f"{self.lab.name}-{self.name}"


def solution(lab: Lab, name: str = "") -> str:
    return (SOLUTIONS / lab.name / f"solution{Path(name or lab.file).suffix}").read_text()


def mistakes() -> list[Mistake]:
    return [
        Mistake(
            lab,
            name,
            record["part"],
            record["edits"],
            record.get("reason", ""),
            record.get("hint", ""),
        )
        for lab in LABS
        for name, record in tomllib.loads((SOLUTIONS / lab.name / "bad.toml").read_text()).items()
    ]


def edited(text: str, edits: Sequence[Sequence[str]]) -> str:
    for old, new in edits:
        assert old in text, old
        text = text.replace(old, new)
    return text


def checked(
    lab: Lab, text: str, folder: Path, course: str = "", run_of: str = "ada", **options: Any
) -> list[Result]:
    """Check a submission of ada; what is measured comes from the run of ``run_of``."""
    task = Task(lab.name, "ada", course)
    seed = Task(lab.name, run_of, course).own_seed
    for name in lab.files:
        written = text if name == lab.file else solution(lab, name)
        for question in (each for part in task.parts(lab) for each in part.question):
            if (open_answer := f'{question.name} = "measured"') in written:
                answer = toml_value(measured(question, lab, seed))
                written = written.replace(open_answer, f"{question.name} = {answer}")
        (folder / name).write_text(written)
    return check(lab, task, folder, **options)


def measured(question: Question, lab: Lab, seed: int) -> str | list[str]:
    """Return what a run shows."""
    own = lab.folder / question.scenario
    scenario = str(own) if own.with_name(own.name.partition(":")[0]).is_file() else own.name
    side, history = observe(scenario, question.side, seed)
    if question.write:
        by_index = {each.index: each.write_id for each in history.operations}
        proof = side.findings[question.check].witnesses[0].operations
        return [*filter(None, map(by_index.get, proof))][:2]
    name = question.measure or f"{question.check}-violations"
    return written(name, measure(side, name))


@pytest.mark.parametrize("lab", LABS, ids=lambda lab: lab.name)
def test_the_starter_gets_nothing_and_does_not_crash(lab: Lab, tmp_path: Path) -> None:
    for name, begun in lab.files.items():
        (tmp_path / name).write_text(begun.read_text())
    results = check(lab, Task(lab.name, "ada"), tmp_path)
    assert sum(each.score for each in results) == 0
    assert results[0].miss is not None
    assert "Error" not in results[0].miss.words, results[0].miss.words


@pytest.mark.long
@pytest.mark.parametrize("lab", LABS, ids=lambda lab: lab.name)
def test_the_solution_gets_everything(lab: Lab, tmp_path: Path) -> None:
    for each in checked(lab, solution(lab), tmp_path):
        assert each.score == each.part.points, (each.seed, each.miss and each.miss.words)


@pytest.mark.long
@pytest.mark.parametrize("mistake", mistakes(), ids=str)
def test_a_mistake_fails_its_part(mistake: Mistake, tmp_path: Path) -> None:
    text = edited(solution(mistake.lab), mistake.edits)
    result = checked(mistake.lab, text, tmp_path, only=mistake.part)[mistake.part - 1]
    assert result.miss is not None
    assert mistake.reason in result.miss.words
    assert mistake.hint in result.miss.hint
    assert "Error" not in result.miss.words, result.miss.words


ELUSIVE = (
    "05-quorums-counts_messages",
    "09-gossip-forgets_deletes",
    "09-gossip-tells_what_all_know",
)


@pytest.mark.parametrize("found", [None, Miss(OUT_OF_TIME)], ids=["passes", "endless"])
@pytest.mark.parametrize("mistake", [each for each in mistakes() if str(each) in ELUSIVE], ids=str)
def test_a_script_finds_what_some_seeds_do_not_show(
    mistake: Mistake, found: Miss | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(checker, "_simulate", lambda *_: found)
    text = edited(solution(mistake.lab), mistake.edits)
    result = checked(mistake.lab, text, tmp_path, only=mistake.part)[mistake.part - 1]
    assert result.miss is not None
    assert "It went so: " in result.miss.words


@pytest.mark.long
def test_what_a_run_prints_is_the_answer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)

    def command(*words: str) -> str:
        return CliRunner().invoke(main, words).output

    command("lab", "start", "1", ".", "--student", "ada")
    sheet, answers = Path("README.md").read_text(), Path("answers.toml")
    [run] = re.findall(r"replication (simulate .*)", sheet)
    output = command(*run.split())
    for name, pattern in {
        "raft-outage": r"Raft was unavailable for writes for (\S+ ms)",
        "dynamo-outage": r"Dynamo had (no outage)",
        "dynamo-p99": r"Write latency during the fault, p99\D+\S+ m?s\D+(\S+ m?s)",
    }.items():
        found = re.search(pattern, output)
        assert found, output
        answers.write_text(answers.read_text().replace(f'{name} = ""', f'{name} = "{found[1]}"'))
    assert command("lab", "check").startswith("2 of 5 points")


@pytest.mark.long
@pytest.mark.parametrize("answer", ["no outage", "No outage", "none", "0", 0, "0 ms", "0s"])
def test_no_outage_has_several_spellings_and_is_wrong_for_raft(answer: str | int) -> None:
    lab = LABS[0]
    raft, dynamo = (part.question[0] for part in lab.part[:2])
    seed = Task(lab.name, "ada").own_seed
    assert wrong(dynamo, {dynamo.name: answer}, lab.folder, seed) is None
    assert "says otherwise" in (wrong(raft, {raft.name: answer}, lab.folder, seed) or "")


@pytest.mark.long
@pytest.mark.parametrize("lab", EXPERIMENTS, ids=lambda lab: lab.name)
def test_the_run_of_a_neighbour_gets_nothing(lab: Lab, tmp_path: Path) -> None:
    for each in checked(lab, solution(lab), tmp_path, run_of="bob"):
        assert each.score == 0, each.part.name


TWISTS = [(lab, twist) for lab in LABS if not lab.is_experiment for twist in lab.twist]


@pytest.mark.long
@pytest.mark.parametrize(("lab", "twist"), TWISTS, ids=[each.name for _, each in TWISTS])
def test_a_twist_can_be_solved_and_not_with_last_years_solution(
    lab: Lab, twist: Twist, tmp_path: Path
) -> None:
    course = next(
        each for each in map(str, count()) if Task(lab.name, "", each).twist(lab) is twist
    )
    [*_, missed] = checked(lab, solution(lab), tmp_path, course, only=len(lab.part) + 1)
    assert missed.miss is not None
    edits = tomllib.loads((SOLUTIONS / lab.name / "twists.toml").read_text())[twist.name]["edits"]
    [*_, solved] = checked(
        lab, edited(solution(lab), edits), tmp_path, course, only=len(lab.part) + 1
    )
    assert solved.miss is None, solved.miss.words


CHOICES = [
    (lab, question)
    for lab in LABS
    for twist in lab.twist
    for question in twist.part.question
    if question.needs
]


@pytest.mark.long
@pytest.mark.parametrize(("lab", "question"), CHOICES, ids=[each.scenario for _, each in CHOICES])
def test_what_a_service_needs_decides_which_cluster_is_right(lab: Lab, question: Question) -> None:
    for side in Family:
        said = wrong(question, {question.name: str(side)}, lab.folder, 1)
        assert (said is None) is (side == question.side), said


def test_every_lesson_of_the_lecturers_guide_explains_something() -> None:
    lessons = re.findall(r"^\| \d+ \| [^|]+ \| ([a-z-]+) \|", guide(), re.MULTILINE)
    assert lessons
    for lesson in lessons:
        assert load_scenario(lesson).plan.moments, lesson
