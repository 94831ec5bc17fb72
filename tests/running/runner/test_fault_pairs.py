"""Each fault is in force for all of its time, whatever another fault does to its node."""

import asyncio
from pathlib import Path

import pytest

from replication import api
from replication.history.files import read_history
from replication.running.simulation.execute import simulate
from tests.support.harness.fault_pairs import OBSERVABLE, pair_scenario, pairs, violations
from tests.support.harness.short_runs import assert_no_process_left, execute


def simulate_pair(pair, **options):
    plan = pair_scenario(pair, **options).plan
    return simulate(plan, plan.families[0]).history


def run_pair(pair, folder, **options):
    plan = pair_scenario(pair, **options).plan
    history = asyncio.run(execute(plan, plan.families[0], folder)).history
    assert_no_process_left(folder)
    return history


def assert_in_force(pair, history):
    assert history.problems == []
    assert violations(pair, history) == []
    assert [fault.problem for fault in history.faults if not fault.effective] == []


QUICK_PAIRS = ("pause pause nested", "pause kill nested", "kill kill overlapping")


# The stride is a prime, so the sample has each fault in both positions.
@pytest.mark.core_cases(*QUICK_PAIRS, *pairs()[::7])
@pytest.mark.quick_cases(*QUICK_PAIRS)
@pytest.mark.parametrize("pair", pairs())
def test_both_faults_are_in_force_in_a_simulation(pair):
    assert_in_force(pair, simulate_pair(pair))


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.core_cases(
    "pause stutter nested",
    "pause restart nested",
    "pause clock overlapping",
    "slow kill overlapping",
    "stutter full nested",
    "stall stop nested",
    "stall delay nested",
    "stutter slow nested",
    "delay kill nested",
)
@pytest.mark.parametrize("pair", pairs())
def test_both_faults_are_in_force_on_processes(pair, tmp_path):
    assert_in_force(pair, run_pair(pair, tmp_path))


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.parametrize(
    ("pair", "targets"),
    [
        ("partition kill nested", ("n2", "all")),
        ("pause partition overlapping", ("all", "n2")),
        ("kill kill overlapping", ("n2", "all")),
    ],
)
def test_a_fault_stays_in_force_when_all_nodes_return_together(pair, targets, tmp_path):
    assert_in_force(pair, simulate_pair(pair, targets=targets))
    assert_in_force(pair, run_pair(pair, tmp_path, targets=targets))


@pytest.mark.long
@pytest.mark.parametrize("name", OBSERVABLE)
def test_the_observations_show_a_fault_that_was_only_recorded(name):
    history = simulate_pair("duplicate duplicate nested")
    assert violations(f"{name} duplicate nested", history)


@pytest.mark.needs("namespaces", "etcd", "fuse")
@pytest.mark.processes
@pytest.mark.core_cases("pause restart nested", "slow power nested")
@pytest.mark.parametrize(
    "pair",
    pairs(["kill", "restart", "pause", "stutter", "partition", "slow", "stall", "full", "power"]),
)
def test_both_faults_are_in_force_on_a_database(pair, tmp_path):
    # A full disk needs a write, which a node that was isolated gets only after further elections.
    extra_ms = 8000 if pair == "partition full overlapping" else 0
    scenario = pair_scenario(pair, database="etcd", step_ms=500, extra_ms=extra_ms)
    run = api.run(scenario, ["leader"], runs=tmp_path)
    assert_in_force(pair, read_history(Path(run.folder, "leader")))
