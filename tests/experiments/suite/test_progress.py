"""The progress of a suite: what is running, and how long the rest will take."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from replication.experiments.batch import report_execution
from replication.experiments.batch.drivers import Drivers
from replication.experiments.suite import execute
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.results import start_results
from replication.experiments.suite.schedule import Schedule
from replication.experiments.suite.user_setup.request import Request
from replication.running.runner.execute import Progress, Stage
from tests.support.harness.imitated_drivers import imitate_drivers
from tests.support.harness.small_suite import findings_only

EXPERIMENT = """
[[experiment]]
name = "{kind}"
scenario = "crash.toml"
set = ["fault[1].kind={kind}", "workload.arrival.rate=10/s"]
control = true
variant = [{{ name = "leader", side = "leader" }}]
"""
ROUND_S = 60


def run_suite(suite_file, *, real, on_progress):
    experiments = "".join(EXPERIMENT.format(kind=kind) for kind in ("kill", "pause"))
    suite_file.write_text(f"suite = 1\nseeds = 1\n{experiments}")
    suite, request = load_suite(suite_file), Request("", real, {}, serial=True)
    cases = [replace(case, simulate=not real) for case in plan_cases(suite, request)]
    results = start_results(suite, request, cases)
    execution = execute.Execution(Schedule(suite, request, cases), results, suite_file.parent)
    with findings_only():
        execution.run(1, on_progress)
    assert execution.errors == []


@pytest.fixture
def measured(suite_file, monkeypatch):
    """The progress during each round. Each takes a minute, and they run in reverse order."""
    imitate_drivers(monkeypatch)
    imitated, reports, during_rounds = Drivers.execute, [], []

    def execute_round(drivers, sides, *arguments):
        [side] = sides
        drivers._on_progress(side.run, Progress(side.family, Stage.STARTING, 0, 1))
        during_rounds.append(reports[-1])
        return imitated(drivers, sides, *arguments)

    monkeypatch.setattr(Drivers, "execute", execute_round)
    monkeypatch.setattr(
        "replication.experiments.batch.measure.Measurement._still_wanted",
        lambda _, rounds: rounds if during_rounds else rounds[::-1],
    )
    clock = SimpleNamespace(monotonic=lambda: ROUND_S * len(during_rounds))
    monkeypatch.setattr(report_execution, "time", clock)
    run_suite(suite_file, real=True, on_progress=reports.append)
    return during_rounds


@pytest.mark.long
@pytest.mark.processes
def test_the_progress_names_the_run_that_is_being_measured(measured):
    names = ["the control run of kill", "pause", "kill"]
    assert [each.activity for each in measured] == [f"measuring {name} on Raft" for name in names]


@pytest.mark.long
@pytest.mark.processes
def test_slow_rounds_raise_the_estimate_toward_their_duration(measured):
    per_round_s = [each.seconds_left() / (each.total - each.done) for each in measured]
    assert per_round_s[0] < ROUND_S / 10
    assert ROUND_S / 3 < per_round_s[1] < per_round_s[2] < ROUND_S


@pytest.mark.long
def test_the_progress_names_each_simulation(suite_file):
    reports = []
    run_suite(suite_file, real=False, on_progress=reports.append)
    assert [*dict.fromkeys(each.activity for each in reports)] == [
        "simulating kill",
        "simulating the control run of kill",
        "simulating pause",
        "writing the report",
    ]
