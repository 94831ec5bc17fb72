"""Answers are checked against the run that the student's command gives."""

import json
import re
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from replication import api
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.cli import main
from replication.lab.checking.course_verification import verify_lab
from replication.lab.checking.graded_parts import check_lab
from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import find_lab, read_course
from replication.lab.questions import answers
from replication.lab.questions.experiments import Command, analyse_side
from replication.plan.faults import TARGET_EXPRESSIONS
from replication.plan.metrics import METRICS
from replication.report.storage.run_directory import read_findings
from replication.running.simulation.world import World
from tests.support.labs import LABS, correct_answer

SCENARIO = """
run = {{ duration = "900ms", warmup = "100ms" }}
workload = {{ arrival = {{ kind = "open", rate = "50/s" }}, keys.count = 5 }}
cluster.nodes = 5
fault = [
  {{ kind = "pause", target = "random", at = "200ms", for = "50ms" }},
  {{ kind = "pause", target = "{target}", at = "400ms", for = "300ms" }},
]
"""
VARIANTS = """
variant = [{ name = "two", set = [] }, { name = "one", set = ["w=1"] }]
"""
LAB = """
title = "A follower hangs"
lesson = "The same node hangs in both designs."
hours = "1"
file = "answers.toml"

[[part]]
name = "Dynamo"
points = 1
question = [
  { name = "slow", scenario = "hang.toml", side = "leaderless", measure = "fault-write-mean" },
  { name = "converged", scenario = "hang.toml", side = "leaderless", measure = "converged" },
]
"""


def simulated(folder: Path, *arguments: object) -> dict:
    """Return the findings of each run of the command, by name."""
    result = CliRunner().invoke(main, ["simulate", *map(str, arguments), "--out", str(folder)])
    assert result.exit_code in (0, 1, 3), result.output
    runs = (read_findings(path.parent) for path in folder.glob("2*/plan.json"))
    return {run.name: run for run in runs}


def assert_equal_results(checked, reported) -> None:
    for metric in (each.name for each in METRICS):
        assert metric_value(checked, metric) == metric_value(reported, metric), metric
    for name, finding in reported.findings.items():
        assert replace(checked.findings[name], seconds=0) == replace(finding, seconds=0)
    assert checked.faults == reported.faults


@pytest.mark.long
@pytest.mark.core_cases("follower", "majority")
@pytest.mark.parametrize("target", [*TARGET_EXPRESSIONS, "n2"])
def test_the_grader_has_every_result_of_the_students_command(target: str, tmp_path: Path) -> None:
    path = tmp_path / "hang.toml"
    text = SCENARIO.format(target=target.replace("KEY", "k0001"))
    if target == "leader-zone":
        text = text.replace("cluster.nodes", "cluster.zones = 2\ncluster.nodes")
    path.write_text(text)
    both = simulated(tmp_path / "both", path, "--seed", 3)["hang"]
    for side, reported in both.sides.items():
        assert_equal_results(analyse_side(str(path), side, 3)[0], reported)
    alone = simulated(tmp_path / "alone", path, "--seed", 3, "--side", "leaderless")["hang"]
    checked, _ = analyse_side(str(path), "leaderless", 3, Command.ONE_SIDE)
    assert_equal_results(checked, alone.sides["leaderless"])
    checked, _ = analyse_side(str(path), "leader", 3, Command.ONE_SIDE)
    assert_equal_results(checked, both.sides["leader"])


@pytest.mark.long
def test_a_side_with_named_targets_has_the_same_results_alone(tmp_path: Path) -> None:
    path = tmp_path / "hang.toml"
    path.write_text(SCENARIO.format(target="all").replace('"random"', '"n2"'))
    both = simulated(tmp_path / "runs", path, "--seed", 4)["hang"]
    checked, _ = analyse_side(str(path), "leaderless", 4, Command.ONE_SIDE)
    assert_equal_results(checked, both.sides["leaderless"])


@pytest.mark.long
def test_the_grader_has_the_results_of_variants_that_share_a_run(tmp_path: Path) -> None:
    path = tmp_path / "hang.toml"
    path.write_text(SCENARIO.format(target="follower") + VARIANTS)
    runs = simulated(tmp_path / "runs", path, "--seed", 3)
    assert_equal_results(runs["hang:one"].sides["leader"], runs["hang:two"].sides["leader"])
    for side in ("leader", "leaderless"):
        checked, _ = analyse_side(f"{path}:one", side, 3, Command.ALL_VARIANTS)
        assert_equal_results(checked, runs["hang:one"].sides[side])


def course_with_sheet(folder: Path, command: str):
    (lab := folder / "11-hang").mkdir(parents=True)
    (folder / "course.toml").write_text('format = 1\ntitle = "T"\ncode = "c"\nlabs = ["11-hang"]')
    (lab / "lab.toml").write_text(LAB)
    (lab / "hang.toml").write_text(SCENARIO.format(target="follower"))
    (lab / "answers.toml").write_text('slow = ""\nconverged = ""\n')
    (lab / "README.md").write_text(f"# Hang\n\n    replication simulate {command}\n")
    return read_course(folder)


@pytest.mark.long
def test_the_printed_value_is_accepted_with_and_without_the_other_side(tmp_path: Path) -> None:
    [lab] = course_with_sheet(tmp_path / "course", "hang.toml --seed {seed}").labs
    question, printed = lab.part[0].question[0], set()
    for number, options in enumerate([(), ("--side", "leaderless")]):
        run = simulated(tmp_path / str(number), lab.path("hang.toml"), "--seed", 4, *options)
        value = metric_value(run["hang"].sides["leaderless"], question.measure)
        printed.add(format_metric(question.measure, value))
    assert len(printed) == 2, "this seed pauses different nodes"
    for answer in printed:
        assert answers.check_answer(question, {"slow": answer}, lab, 4) is None
    assert answers.check_answer(question, {"slow": "77 s"}, lab, 4)


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "problem"),
    [("", ""), ("--set workload.arrival.rate=90/s", "the solution does not get full points")],
)
def test_verify_hands_in_the_results_of_the_sheets_command(options, problem, tmp_path) -> None:
    course = course_with_sheet(tmp_path, f"hang.toml --seed {{seed}} {options}")
    [verified] = verify_lab(course, course.labs[0])
    assert verified.problem == problem


def test_ctrl_c_during_a_simulation_ends_the_check(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: object) -> None:
        monkeypatch.undo()
        raise KeyboardInterrupt

    monkeypatch.setattr(World, "_receive_request", interrupt)
    with pytest.raises(KeyboardInterrupt):
        analyse_side("steady", "leader", 1)


@pytest.mark.long
def test_no_message_contains_the_correct_answer() -> None:
    lab, seed = LABS[0], 5
    for question in (question for part in lab.part for question in part.question):
        correct = correct_answer(question, lab, seed)
        secrets = [
            text for text in ([correct] if isinstance(correct, str) else correct) if text != "0"
        ]
        for wrong in (
            [1],
            "77777",
            {"equals": 77777},
            {"above": "70s", "below": "80s"},
            ["a", "b"],
        ):
            message = answers.check_answer(question, {question.name: wrong}, lab, seed)
            assert message, (question.name, wrong)
            assert [text for text in secrets if text in message] == []


@pytest.mark.long
def test_report_of_lab_1_links_to_a_violation_that_answers_its_last_question(tmp_path) -> None:
    [question] = LABS[0].part[-1].question
    run = api.simulate(api.load_scenario(question.scenario), seed=5, runs=tmp_path)
    page = Path(run.folder, "report.html").read_text()
    [anchor] = re.findall(r'href="#([\w-]+)">See the first anomaly', page)
    assert anchor == "witness-leaderless-linearizability-1"


@pytest.mark.parametrize(("lab", "text"), [("1", "raft-outage = 345 ms"), ("6", 'a = "1\nb = 2')])
def test_an_unreadable_file_is_reported_once(lab: str, text: str, tmp_path: Path) -> None:
    CliRunner().invoke(main, ["lab", "start", lab, str(tmp_path), "--student", "ada"])
    (tmp_path / "answers.toml").write_text(text)
    result = CliRunner().invoke(main, ["lab", "check", str(tmp_path)])
    assert result.exit_code == 1
    assert result.output.count("answers.toml: ") == 1
    assert "--seed" not in result.output
    assert "Hint" not in result.output
    parts = json.loads((tmp_path / "results.json").read_text())["tests"]
    assert all("answers.toml" in part["output"] for part in parts)


def test_a_private_part_does_not_hide_the_error_of_an_unreadable_file(tmp_path: Path) -> None:
    lab = find_lab("1")
    private = msgspec.structs.replace(lab.part[0], private=True)
    lab = msgspec.structs.replace(lab, part=(private, *lab.part[1:3]))
    (tmp_path / "answers.toml").write_text("raft-lost = none")
    _, public, last = check_lab(lab, Task(lab.name), tmp_path)
    assert public.failure is not None
    assert last.skip_reason


@pytest.mark.long
def test_a_rounded_answer_gets_the_same_advice_whether_or_not_it_is_close() -> None:
    lab = find_lab("1")
    question = lab.part[1].question[1]
    side, _ = analyse_side(question.scenario, question.side, 1)
    rounded = format_metric(question.metric, metric_value(side, question.metric), digits=1)
    close, far = (
        answers.check_answer(question, {question.name: text}, lab, 1) for text in (rounded, "9 s")
    )
    assert "Copy all of its digits" in close
    assert re.sub(r"[\d.]+ m?s", "", close) == re.sub(r"[\d.]+ m?s", "", far)
