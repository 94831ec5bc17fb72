"""The sections of the failover report give each fault its own timers, and a telling target."""

import shlex
from itertools import pairwise

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun, load_scenario
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.schedule import Schedule
from replication.experiments.suite.user_setup.request import Request
from replication.protocol import Family
from tests.support.harness.suites import part_of_suite

ZONES = ("cluster.nodes=5", "cluster.zones=3")
TWO_REGIONS = ("cluster.nodes=6", 'cluster.regions=["Dublin","Frankfurt"]')
IN_FRANKFURT = (*TWO_REGIONS, 'workload.placement=["n2","n4","n6"]')
NODE_FAULTS = "crash", "pause", "slow"
VARIANTS = "leader", "follower", "leaderless"


def plan_faults(overrides):
    """Return the schedule of the single faults, and its running cases by id."""
    request = Request("", True, {}, overrides)
    selectors = [f"{name}.{each}" for name in NODE_FAULTS for each in VARIANTS]
    suite = part_of_suite("failover", selectors)
    cases = plan_cases(suite, request)
    return Schedule(suite, request, cases), {case.id: case for case in cases if case.runs}


def target(case):
    return case.scenario.plan.faults[0].targets[case.family]


@pytest.mark.long
def test_each_node_fault_hits_a_node_with_clients_in_both_designs():
    _, cases = plan_faults(IN_FRANKFURT)
    for experiment in NODE_FAULTS:
        for family in Family:
            hit = set()
            for case in cases.values():
                if (case.experiment, case.family) == (experiment, family):
                    settings = case.scenario.plan.backends[Family.LEADER].settings
                    hit.add(settings.priority if target(case) == "leader" else target(case))
            assert hit & {"n2", "n4", "n6"}, (experiment, family)


@pytest.mark.long
def test_each_fault_has_its_own_timers_and_its_command_reproduces_them():
    schedule, _ = plan_faults(ZONES)
    elections = ("crash.leader", "pause.leader")
    runs = [
        run
        for run in schedule.simulations
        if schedule.keys[run][:4] in [(case_id, False, False, 1) for case_id in elections]
    ]

    def simulate(run):
        return Batch(None, 1).execute_one(run).sides["leader"]

    sides = [*map(simulate, runs)]
    assert len({metric_value(side, "requested-writes") for side in sides}) == 1
    assert len({round(metric_value(side, "detected") / 5e6) for side in sides}) == len(elections)
    words = shlex.split(runs[0].reproduce_command)
    overrides = [value for option, value in pairwise(words) if option == "--set"]
    again = simulate(PlannedRun(load_scenario(words[2], overrides, ["leader"]), 1, ["leader"]))
    assert metric_value(again, "write-outage") == metric_value(sides[0], "write-outage")
