"""Answers are checked against a cheaper run that has the same results as the student's run."""

import os
import re
from dataclasses import fields, replace
from pathlib import Path

import pytest

from replication import api
from replication.lab import answers
from replication.lab.catalogue import FORMAT
from replication.plan.metrics import metric_path
from replication.simulation.world import World
from tests.support.labs import LABS

SEEDS = range(1, 1 + int(os.environ.get("LAB_ANSWER_SEEDS", "1")))
# Fields of the findings, and one check.
UNMEASURED = {"replication_lag", "pbs", "convergence", "catch_up"}
QUESTIONS = [
    (lab, question)
    for lab in LABS
    for part in (*lab.part, *(twist.part for twist in lab.twist))
    for question in part.question
]
FOLDERS = {question.scenario: lab.folder for lab, question in QUESTIONS}


def test_no_question_asks_for_a_result_that_the_check_does_not_measure() -> None:
    for _, question in QUESTIONS:
        for subject in question.needs or [{"measure": question.measure, "check": question.check}]:
            path = subject.get("check") or metric_path(subject["measure"])
            assert UNMEASURED.isdisjoint(path.split(".")), question.name


@pytest.mark.long
@pytest.mark.core_cases("wan-three-regions")
@pytest.mark.parametrize("name", FOLDERS)
def test_findings_equal_those_of_the_students_run(name: str) -> None:
    """``LAB_ANSWER_SEEDS`` sets the number of seeds."""
    is_own = (FOLDERS[name] / name.partition(":")[0]).is_file()
    scenario = str(FOLDERS[name] / name) if is_own else name
    # As in the lab's instructions: ``--side`` if the lab asks about only one side of the file.
    sides = {
        question.side
        for lab, question in QUESTIONS
        if lab.folder == FOLDERS[name]
        and question.scenario.partition(":")[0] == name.partition(":")[0]
    }
    for seed in SEEDS:
        request = api.SimulationRequest(api.load_scenario(scenario), seed, sorted(sides))
        [run] = api.simulate_each([request], runs=None, workers=1)
        assert run.sides.keys() == sides
        for side, reported in run.sides.items():
            checked, _ = answers.analyse_side(scenario, side, seed)
            for field in {field.name for field in fields(reported)} - UNMEASURED:
                if field not in ("findings", "has_data_expectations"):
                    assert getattr(checked, field) == getattr(reported, field), (seed, side, field)
            for check in reported.findings.keys() - UNMEASURED:
                untimed = replace(reported.findings[check], seconds=0)
                assert checked.findings[check] == untimed, (seed, side, check)


def test_ctrl_c_during_a_simulation_ends_the_check(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: object) -> None:
        monkeypatch.undo()
        raise KeyboardInterrupt

    monkeypatch.setattr(World, "_receive_request", interrupt)
    with pytest.raises(KeyboardInterrupt):
        answers.analyse_side("steady", "leader", 1)


@pytest.mark.parametrize(
    ("typed", "reported", "is_equal"),
    [
        ("97,5 %", "97.5 %", True),
        ("1,5 %", "15 %", False),
        ("0,125", "125", False),
        ("0,412 ms", "0.412 ms", True),
        ("1 204", "1,204", True),
    ],
)
def test_a_decimal_comma_is_not_a_thousands_separator(
    typed: str, reported: str, is_equal: bool
) -> None:
    assert (answers._normalize_number(typed) == answers._normalize_number(reported)) is is_equal


@pytest.mark.long
@pytest.mark.parametrize("lock_format", [1, FORMAT])
def test_no_message_contains_the_correct_answer(lock_format: int, monkeypatch) -> None:
    # Each earlier release costs two simulations, and no message comes from its runs.
    releases = [*answers.earlier_releases(lock_format)][:1]
    monkeypatch.setattr(answers, "earlier_releases", lambda *_: releases)
    lab, seed = LABS[0], 5
    for question in (question for part in lab.part for question in part.question):
        correct = answers.correct_answer(question, lab, seed)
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
            message = answers.check_answer(question, {question.name: wrong}, lab, seed, lock_format)
            assert message, (question.name, wrong)
            assert [text for text in secrets if text in message] == []


@pytest.mark.long
def test_report_of_lab_1_links_to_a_violation_that_answers_its_last_question(tmp_path) -> None:
    [question] = LABS[0].part[-1].question
    run = api.simulate(api.load_scenario(question.scenario), seed=5, runs=tmp_path)
    page = Path(run.folder, "report.html").read_text()
    [anchor] = re.findall(r'href="#([\w-]+)">See the first anomaly', page)
    assert anchor == "witness-leaderless-linearizability-1"
