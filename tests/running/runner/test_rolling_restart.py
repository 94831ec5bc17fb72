"""A graceful rolling restart of five nodes fails no request."""

import asyncio
import tomllib
from pathlib import Path

import pytest

from replication.history import Outcome
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.harness.short_runs import execute
from tests.support.levels import sample_sizes

SCENARIO = Path(__file__).parents[2] / "support" / "rolling_restart.toml"
FAMILIES = {"raft": Family.LEADER, "dynamo": Family.LEADERLESS, "epaxos": Family.LEADERLESS}


def make_plan(system, seed):
    tables = tomllib.loads(SCENARIO.read_text())
    tables["run"]["seed"] = seed
    tables["cluster"][FAMILIES[system].value] = system
    return read_scenario(tables, SCENARIO.stem, SCENARIO.name).plan


def assert_no_request_failed(history):
    assert [fault.effective for fault in history.faults] == [True] * 5
    assert len(history.operations) > 500
    assert [op for op in history.operations if op.outcome is not Outcome.OK] == []


@pytest.mark.long
@sample_sizes(1, 30)
@pytest.mark.parametrize("system", FAMILIES)
def test_no_request_fails_in_the_simulator(system, size):
    for seed in range(1, size + 1):
        assert_no_request_failed(simulate(make_plan(system, seed), FAMILIES[system]).history)


@pytest.mark.timing
@pytest.mark.processes
@pytest.mark.parametrize("system", FAMILIES)
def test_no_request_fails_on_real_processes(system, tmp_path):
    """Every request has one second, so a machine that is saturated fails some without any fault."""
    run = asyncio.run(execute(make_plan(system, 1), FAMILIES[system], tmp_path))
    assert_no_request_failed(run.history)
