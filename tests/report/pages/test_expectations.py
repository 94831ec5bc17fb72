"""Expectations are named in every format."""

from dataclasses import replace

import pytest

from replication.analysis.findings import ExpectationResult, RunFindings, Verdict
from replication.history import MachineReport
from replication.report import outputs
from replication.report.labels.verdicts import name_expectations
from tests.support import reports
from tests.support.findings_sample import leader_crash


def run_with(outage: Verdict) -> RunFindings:
    expectations = [
        ExpectationResult("expect[1]", side, "durability is valid", Verdict.VALID, "valid: ok")
        for side in ("leader", "leaderless")
    ]
    expectations.append(
        ExpectationResult("expect[2]", "leader", "outage is below 1s", outage, "2 s", "x")
    )
    run = replace(leader_crash(), expectations=expectations, verdict=outage)
    for side in run.sides.values():
        side.latency_points = []
    return run


def printed(run: RunFindings) -> list[str]:
    return reports.terminal(run, width=80).splitlines()


def test_systems_share_a_line_and_unmet_expectations_come_first() -> None:
    assert [text for _, text in name_expectations([run_with(Verdict.VIOLATED)])] == [
        "✘ Raft: expected that outage is below 1s (observed: 2 s)",
        "✔ Raft, Dynamo-style: durability is valid",
    ]


def test_several_runs_say_how_often_an_expectation_was_met() -> None:
    lines = name_expectations([run_with(Verdict.VIOLATED), run_with(Verdict.VALID)])
    assert lines[0] == (
        Verdict.VIOLATED,
        "✘ Raft: expected that outage is below 1s (met in 1 of 2 runs)",
    )


@pytest.mark.long
def test_every_format_names_the_expectations() -> None:
    run = run_with(Verdict.VALID)
    for text in (
        reports.terminal(run, full=True),
        reports.html(run),
        reports.html(*[run, run]),
        outputs.markdown([run]),
        outputs.markdown([run, run]),
    ):
        assert "✔ Raft, Dynamo-style: durability is valid" in text


def test_a_busy_machine_gets_a_warning_the_table_and_the_simulate_command() -> None:
    warning = "This machine was too busy: latencies and success rates are unreliable."
    run = run_with(Verdict.UNKNOWN)
    run.answer, run.again = warning, "replication compare leader-crash --seed 7"
    for side in run.sides.values():
        side.machine = MachineReport(0.85, 0.385)
    command = "replication simulate leader-crash --seed 7"
    lines = printed(run)
    verdict = "Inconclusive: the run cannot decide 1 expectation for Raft."
    assert " ".join(lines).startswith(f"{run.question} {verdict} {warning}")
    assert any(line.startswith("Longest write outage") and "347 ms" in line for line in lines)
    assert lines[-2:] == [f"Try: {command}", f"Report: {run.folder}/report.html"]
    assert command in reports.html(run)
    run.verdict = run.expectations[2].verdict = Verdict.VIOLATED
    assert any("(MISSED)" in line for line in printed(run)), "a failure is never hidden"


def test_the_headline_is_not_wrapped_between_a_number_and_its_unit() -> None:
    text = f"{'x' * 75} 82.3 % of writes."
    run = replace(run_with(Verdict.VALID), answer=text, answer_form=text)
    assert printed(run)[3].startswith("82.3 % of writes.")
    assert "82.3\N{NO-BREAK SPACE}% of writes.<" in reports.html(run)
