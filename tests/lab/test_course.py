"""In every lab the starter scores zero, the solution full points, and each bug fails its part.

Each built-in lab has a folder in ``tests/lab/solutions``:

    solution.py       the reference solution
    alternative_*.py  correct solutions that are written differently
    bad.toml          the bugs that the lab must reject, as edits of the solution. A bug with the
                      key ``freedom`` is unsafe only when the system model allows that behaviour
    harmless.toml     the mutants of the solution that may keep full points, each with the reason

The answer "measured" is replaced by the result of a run.
"""

import re
import tomllib
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.lab.checking import graded_parts
from replication.lab.checking.diagnosis import ELECTION_HINT, PartFailure
from replication.lab.checking.graded_parts import PartResult, check_lab
from replication.lab.definition.catalogue import Lab, Task, Twist
from replication.lab.definition.courses import find_lab
from replication.lab.definition.guide import read_guide
from replication.lab.scripted import TRACE_PREFIX
from replication.lab.student_code.sandboxed_runs import OUT_OF_TIME
from replication.plan.load import load_scenario
from replication.plan.units import toml_value
from tests.support.labs import (
    CODING_LABS,
    LABS,
    SOLUTIONS,
    KnownBug,
    alternatives,
    apply_edits,
    correct_answer,
    failures,
    known_bugs,
    read_solution,
)

EXPERIMENTS = [lab for lab in LABS if lab.is_experiment]
SLOW_LABS = ("04-primary", "06-table", "10-choose")
# The full level checks these solutions in ``test_courses.py`` and in ``.ci/core``.
LABS_CHECKED_ELSEWHERE = ("05-quorums", "07-siblings")
SLOW_BUGS = {
    "04-primary-answers_alone",
    "04-primary-forgets_its_epoch",
    "04-primary-only_the_primary_knows_its_epoch",
    "04-primary-reads_without_lease",
    "06-table-all_replicas_are_safest",
    "06-table-overlap_by_one",
    "06-table-overlap_is_always_fresh",
    "07-siblings-equal_carts_are_one_sibling",
    "09-gossip-equal_data_is_not_new",
    "09-gossip-tells_what_all_know",
    "10-choose-ignores_wan_latency",
    "10-choose-takes_the_other_variant",
}
# ``test_system_model.py`` runs the same schedules on these bugs.
SCHEDULE_BUGS = {str(bug) for bug in known_bugs() if bug.freedom and bug.part == len(bug.lab.part)}


def check_submission(
    lab: Lab, text: str, folder: Path, course: str = "", run_of: str = "ada", **options: Any
) -> list[PartResult]:
    """Check ada's submission, filling in "measured" answers from the run of student ``run_of``."""
    task = Task(lab.name, "ada", course)
    seed = Task(lab.name, run_of, course).experiment_seed
    for name in lab.files:
        written = text if name == lab.file else read_solution(lab, name)
        for question in (asked for part in task.parts(lab) for asked in part.question):
            if (open_answer := f'{question.name} = "measured"') in written:
                answer = toml_value(correct_answer(question, lab, seed))
                written = written.replace(open_answer, f"{question.name} = {answer}")
        (folder / name).write_text(written)
    return check_lab(lab, task, folder, **options)


@pytest.mark.parametrize("lab", LABS, ids=lambda lab: lab.name)
@pytest.mark.long
def test_starter_scores_zero_without_crashing(lab: Lab, tmp_path: Path) -> None:
    for name, starter in lab.files.items():
        (tmp_path / name).write_text(starter.read_text())
    results = check_lab(lab, Task(lab.name, "ada"), tmp_path)
    assert sum(result.score for result in results) == 0
    assert results[0].failure is not None
    assert "Error" not in results[0].failure.message, results[0].failure.message


@pytest.mark.long
@pytest.mark.core_cases(
    *[lab.name for lab in LABS if lab.name not in SLOW_LABS + LABS_CHECKED_ELSEWHERE]
)
@pytest.mark.parametrize("lab", LABS, ids=lambda lab: lab.name)
def test_solution_scores_full_points(lab: Lab, tmp_path: Path) -> None:
    for result in check_submission(lab, read_solution(lab), tmp_path):
        assert result.score == result.part.points, (
            result.seed,
            result.failure and result.failure.message,
        )


@pytest.mark.long
@pytest.mark.core_cases("04-primary-alternative_per_request")
@pytest.mark.parametrize(
    ("lab", "path"),
    [
        pytest.param(lab, path, id=f"{lab.name}-{path.stem}")
        for lab in CODING_LABS
        for path in alternatives(lab)
    ],
)
def test_differently_written_solution_passes_scripts_and_schedules(lab: Lab, path: Path) -> None:
    """``tests/benchmarks/lab_seeds.py`` adds the simulations, and more seeds."""
    found = failures(lab, path.read_text(), Task(lab.name), ("script", "schedules"))
    assert [failure.message for _, failure in found] == []


@pytest.mark.long
def test_starter_of_lab_7_leaves_room_on_disk_for_a_counter(tmp_path: Path) -> None:
    lab = find_lab("siblings")
    counter = 'self.disk["counter"] = self.disk.get("counter", 0) + 1'
    edit = "number = seen(versions).get(self.me, 0) + 1", f"number = {counter}"
    text = apply_edits(read_solution(lab), [edit])
    [start] = re.findall(r"    def start.*?(?=    def read)", lab.starter.read_text(), re.DOTALL)
    assert start in text
    assert check_submission(lab, text, tmp_path, only=1)[0].failure is None


@pytest.mark.long
def test_exception_before_the_first_election_gets_no_election_hint(tmp_path: Path) -> None:
    lab = LABS[1]
    text = apply_edits(read_solution(lab), [("self.votes = {self.me}", "self.votes = {self.mee}")])
    [result, *_] = check_submission(lab, text, tmp_path, only=1)
    assert "no attribute 'mee'" in result.failure.message
    assert not result.failure.hint


@pytest.mark.long
@pytest.mark.parametrize(
    ("part", "hook", "wrong"),
    [
        (1, "on_timer(self, timer: str)", "on_timer(self)"),
        (3, "receive(self, sender: str, message: Record)", "receive(self, message)"),
    ],
)
def test_hook_with_a_wrong_signature_is_named_instead_of_a_hint_on_elections(
    part: int, hook: str, wrong: str, tmp_path: Path
) -> None:
    text = apply_edits(read_solution(LABS[1]), [(hook, wrong)])
    results = check_submission(LABS[1], text, tmp_path, only=part)
    [failure] = [result.failure for result in results if result.failure]
    expected = re.sub(r": \w+", "", hook)
    assert f"is `def {wrong}`, expected `def {expected}`" in failure.message
    assert failure.hint != ELECTION_HINT


def test_failed_part_warns_of_a_preference_list_that_is_not_used(tmp_path: Path) -> None:
    lab, hook = LABS[7], "preference_list(self, key: str"
    text = apply_edits(lab.starter.read_text(), [(hook, f"{hook}, count: int")])
    [result, *_] = check_submission(lab, text, tmp_path, only=1)
    assert "expected `def preference_list(self, key)`" in " ".join(
        graded_parts.failure_reasons(result)
    )


@pytest.mark.long
def test_cluster_without_a_leader_gets_the_election_hint(tmp_path: Path) -> None:
    lab = LABS[1]
    [result, *_] = check_submission(lab, lab.starter.read_text(), tmp_path, only=1)
    assert result.failure is not None
    assert result.failure.hint == ELECTION_HINT


@pytest.mark.long
@pytest.mark.core_cases(*{*map(str, known_bugs())} - SLOW_BUGS - SCHEDULE_BUGS)
@pytest.mark.parametrize("known_bug", known_bugs(), ids=str)
def test_known_bug_fails_its_part(known_bug: KnownBug, tmp_path: Path) -> None:
    text = apply_edits(read_solution(known_bug.lab), known_bug.edits)
    result = check_submission(known_bug.lab, text, tmp_path, only=known_bug.part)[
        known_bug.part - 1
    ]
    assert result.failure is not None
    assert known_bug.reason in result.failure.message
    assert known_bug.hint in result.failure.hint
    assert "Error" not in result.failure.message, result.failure.message


@pytest.mark.parametrize("lab", CODING_LABS, ids=lambda lab: lab.name)
def test_each_coding_step_of_a_sheet_has_a_known_bug_that_omits_it(lab: Lab) -> None:
    sheet = lab.path("README.md").read_text(encoding="utf-8")
    steps = re.findall(r"^(\d)\. (?!\*\*Measure)", sheet, re.MULTILINE)
    omitted = {bug.omits for bug in known_bugs() if bug.lab is lab}
    assert omitted - {0} == set(map(int, steps))


SEED_DEPENDENT_BUGS = (
    "05-quorums-counts_messages",
    "09-gossip-forgets_deletes",
    "09-gossip-tells_what_all_know",
)


@pytest.mark.long
@pytest.mark.parametrize("simulated", [None, PartFailure(OUT_OF_TIME)], ids=["passes", "endless"])
@pytest.mark.parametrize(
    "known_bug", [bug for bug in known_bugs() if str(bug) in SEED_DEPENDENT_BUGS], ids=str
)
def test_script_finds_bugs_that_some_seeds_miss(
    known_bug: KnownBug,
    simulated: PartFailure | None,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(graded_parts, "run_simulation", lambda *_: simulated)
    text = apply_edits(read_solution(known_bug.lab), known_bug.edits)
    result = check_submission(known_bug.lab, text, tmp_path, only=known_bug.part)[
        known_bug.part - 1
    ]
    assert result.failure is not None
    assert result.failure.script_steps
    assert result.failure.schedule or TRACE_PREFIX in result.failure.message


@pytest.mark.long
def test_answers_copied_from_the_output_are_accepted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)

    def command(*arguments: str) -> str:
        return CliRunner().invoke(main, arguments).output

    command("lab", "start", "1", ".", "--student", "ada")
    sheet, answers = Path("README.md").read_text(), Path("answers.toml")
    run, *_ = re.findall(r"replication (simulate .*)", sheet)
    output = " ".join(command(*run.split()).split())
    for name, pattern in {
        "raft-outage": r"Longest write outage (\S+ ms)",
        "dynamo-outage": r"Longest write outage \S+ ms (none)",
        "dynamo-p99": r"Write latency during the fault, p99\D+\S+ m?s\D+(\S+ m?s)",
        "raft-acknowledged": r"Acknowledged writes, including the warm-up (\d+)",
        "dynamo-acknowledged": r"Acknowledged writes, including the warm-up \d+ (\d+)",
        "raft-lost": r"Lost writes (\d+)",
        "dynamo-lost": r"Lost writes \d+ (\d+)",
        "raft-order": r"Linearizability violations (\d+)",
        "dynamo-order": r"Linearizability violations \d+ (\d+)",
    }.items():
        match = re.search(pattern, output)
        assert match, output
        answers.write_text(answers.read_text().replace(f'{name} = ""', f'{name} = "{match[1]}"'))
    assert command("lab", "check").startswith("4 of 5 points")


@pytest.mark.long
@pytest.mark.core_cases("01-one-crash")
@pytest.mark.parametrize("lab", EXPERIMENTS, ids=lambda lab: lab.name)
def test_another_students_results_score_zero(lab: Lab, tmp_path: Path) -> None:
    for result in check_submission(lab, read_solution(lab), tmp_path, run_of="bob"):
        assert result.score == 0, result.part.name


TWISTS = [(lab, twist) for lab in LABS if not lab.is_experiment for twist in lab.twist]


@pytest.mark.long
@pytest.mark.core_cases(*(twist.name for lab, twist in TWISTS if lab.name == "07-siblings"))
@pytest.mark.parametrize(("lab", "twist"), TWISTS, ids=[twist.name for _, twist in TWISTS])
def test_twist_is_solvable_and_rejects_the_published_solution(
    lab: Lab, twist: Twist, tmp_path: Path
) -> None:
    course = next(
        code for code in map(str, count()) if Task(lab.name, "", code).twist(lab) is twist
    )
    [*_, missed] = check_submission(
        lab, read_solution(lab), tmp_path, course, only=len(lab.part) + 1
    )
    assert missed.failure is not None
    edits = tomllib.loads((SOLUTIONS / lab.name / "twists.toml").read_text())[twist.name]["edits"]
    [*_, solved] = check_submission(
        lab, apply_edits(read_solution(lab), edits), tmp_path, course, only=len(lab.part) + 1
    )
    assert solved.failure is None, solved.failure.message
    if twist.assumes:
        text, task = apply_edits(read_solution(lab), edits), Task(lab.name, "ada", course)
        assert not [*failures(lab, text, task, ("script", "schedules"))]


@pytest.mark.long
def test_every_lesson_in_the_guide_has_captions() -> None:
    lessons = re.findall(r"^\| \d+ \| [^|]+ \| ([a-z-]+) \|", read_guide(), re.MULTILINE)
    assert lessons
    for lesson in lessons:
        assert load_scenario(lesson).plan.moments, lesson
