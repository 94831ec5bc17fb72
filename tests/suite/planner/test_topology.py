"""The failover report injects each fault where it costs most, and with its own timers."""

import shlex
from itertools import pairwise

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.batch.execute import Batch
from replication.batch.runs import PlannedRun, load_scenario, target_sources
from replication.failover_report import topology
from replication.plan.faults import parse_target
from replication.protocol import Family
from replication.suite.planner.section_filter import (
    MAIN,
    experiments_of_sections,
    find_sections,
    select_sections,
)
from replication.suite.planner.setup_variants import fit_suite
from replication.suite.planner.suite_plan import plan_experiments
from replication.suite.schedule import Schedule
from replication.suite.user_setup.request import Request
from tests.support.harness.suites import shipped_suite

ZONES = ("cluster.nodes=5", "cluster.zones=3")
TWO_REGIONS = ("cluster.nodes=6", 'cluster.regions=["Dublin","Frankfurt"]')
IN_FRANKFURT = (*TWO_REGIONS, 'workload.placement=["n2","n4","n6"]')
IDLE_LEADER = (*IN_FRANKFURT, "leader.raft.priority=Dublin")
NODE_FAULTS = "crash", "pause", "slow", "isolation"


def plan_of(*overrides):
    return load_scenario("single-fault:leader-crash", overrides).plan


def first_page(overrides):
    """Return the schedule of the failover report's first page, and its running cases by id."""
    request = Request("", True, {}, overrides)
    suite = fit_suite(shipped_suite("failover"), request)
    names = experiments_of_sections(suite, find_sections(suite, [MAIN]))
    suite, cases = select_sections(suite, plan_experiments(suite, request, "", names), [MAIN])
    return Schedule(suite, request, cases), {case.id: case for case in cases if case.runs}


def target(case):
    return case.scenario.plan.faults[0].targets[case.family]


@pytest.mark.parametrize(
    ("overrides", "leader"),
    [
        ((), ""),
        (ZONES, "n1"),
        (IN_FRANKFURT, "n2"),
        ((*ZONES, "cluster.leader=like:cockroachdb"), ""),
        (IDLE_LEADER, "n1"),
        (('workload.placement=["n3"]',), "n3"),
        ((*ZONES, 'workload.placement=["n1","n2","n5"]'), "n2"),
    ],
)
def test_the_leader_is_among_the_clients_unless_the_settings_place_it(overrides, leader):
    assert topology.first_leader(plan_of(*overrides)) == leader


@pytest.mark.parametrize(
    ("overrides", "places"),
    [
        ((), []),
        (ZONES, ["zone-1"]),
        ((*ZONES, "leader.raft.priority=zone-3"), ["zone-3", "zone-1"]),
        ((*ZONES, 'workload.placement=["n3"]'), ["zone-3", "zone-1"]),
        (
            (*ZONES, 'cluster.round_trips={zone-1={zone-3="20ms"}}'),
            ["zone-1", "zone-2", "zone-3"],
        ),
        (TWO_REGIONS, ["Dublin", "Frankfurt"]),
        ((*TWO_REGIONS, "cluster.zones=3"), ["Dublin-a", "Dublin", "Frankfurt"]),
    ],
)
def test_a_zone_is_spared_only_if_a_costlier_one_fails(overrides, places):
    assert topology.costliest_places(plan_of(*overrides)) == places


@pytest.mark.parametrize(
    ("overrides", "place"),
    [
        (ZONES, "zone-1"),
        ((*ZONES, "leader.raft.priority=n3"), "zone-3"),
        (IDLE_LEADER, "Frankfurt"),
    ],
)
def test_the_isolated_place_is_the_leaders_if_that_has_clients(overrides, place):
    assert topology.place_with_clients(plan_of(*overrides)) == place


@pytest.mark.long
@pytest.mark.parametrize("overrides", [IN_FRANKFURT, IDLE_LEADER])
def test_each_node_fault_hits_a_node_with_clients_in_both_designs(overrides):
    _, cases = first_page(overrides)
    for experiment in NODE_FAULTS:
        for family in Family:
            hit = set()
            for case in cases.values():
                if (case.experiment, case.family) == (experiment, family):
                    settings = case.scenario.plan.backends[Family.LEADER].settings
                    hit.add(settings.priority if target(case) == "leader" else target(case))
            assert hit & {"n2", "n4", "n6"}, (experiment, family)


@pytest.mark.long
def test_with_zones_each_kind_has_one_case_per_design_and_only_elections_are_repeated():
    schedule, cases = first_page(ZONES)
    targets = {case_id: target(case) for case_id, case in cases.items()}
    expected = {f"{name}.leader": "leader" for name in NODE_FAULTS}
    expected |= {f"{name}.leaderless": "n3" for name in NODE_FAULTS}  # it has all keys
    for name in ("region", "region-loss"):
        expected |= {f"{name}.{family}-1": "zone-1" for family in Family}
    assert targets == expected
    repeated = {
        key.case_id for key in map(schedule.keys.get, schedule.measurements) if key.seed > 1
    }
    assert repeated == {name for name in cases if cases[name].family == "leader"} - {"slow.leader"}
    assert sum(schedule.keys[run].control for run in schedule.measurements) == 2


@pytest.mark.long
@pytest.mark.parametrize("name", ["leader", "all", "n2", "a"])
def test_the_zone_that_fails_is_the_named_one_whatever_its_name(name):
    _, cases = first_page(["cluster.nodes=5", f'cluster.zones=["{name}","y","z"]'])
    for family in Family:
        case = cases[f"region-loss.{family}-1"]
        plan, names = case.scenario.plan, parse_target(target(case)).arguments
        assert plan.placement.expand(names, plan.nodes) == ("n1", "n4")
        assert case.label.removeprefix("zone ") == f"{name} killed"


@pytest.mark.long
def test_each_fault_has_its_own_timers_and_its_command_reproduces_them():
    schedule, _ = first_page(ZONES)
    elections = ("crash.leader", "pause.leader", "region-loss.leader-1")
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


THREE_REGIONS = ("cluster.nodes=5", 'cluster.regions=["us-east","eu-west","us-west"]')


def simulated_seeds(overrides):
    """Return the seeds of the first page's simulations, by case id and whether it is a control."""
    schedule, _ = first_page(overrides)
    seeds = {}
    for key in map(schedule.keys.get, schedule.simulations):
        seeds.setdefault((key.case_id, key.control), []).append(key.seed)
    return seeds


def test_only_controls_and_the_faults_of_idle_followers_are_simulated_once():
    once = {key for key, seeds in simulated_seeds(THREE_REGIONS).items() if len(seeds) == 1}
    followers = [f"{fault}.follower" for fault in NODE_FAULTS]
    followers += (f"{name}.leader-{n}" for name in ("region", "region-loss") for n in (2, 3))
    controls = {("crash.leader", True), ("crash.leaderless", True)}
    assert once == controls | {(case_id, False) for case_id in followers}


@pytest.mark.parametrize(
    ("override", "case_id", "is_control"),
    [
        ("workload.read_before_write=true", "crash.leader", True),
        ("workload.read_before_write=true", "crash.leaderless", True),
        ("leaderless.dynamo.r=1", "crash.leaderless", True),
        ("workload.consistency.leader.get=local", "crash.leader", True),
        ("workload.mix={get=0.9,put=0.1}", "crash.leader", True),  # few writes
        ("workload.route=plain", "pause.follower", False),
        ("cluster.nodes=9", "pause.follower", False),  # two followers are equally near
    ],
)
def test_a_run_keeps_all_seeds_if_they_can_change_its_result(override, case_id, is_control):
    assert simulated_seeds((*THREE_REGIONS, override))[case_id, is_control] == [1, 2, 3, 4, 5]


def test_every_seed_of_a_leaderless_run_gets_its_node_from_a_single_run_of_the_follower():
    schedule, _ = first_page(THREE_REGIONS)
    sources = target_sources(schedule.simulations)
    runs = [r for r in schedule.simulations if r.key.case_id == "crash.leaderless-follower"]
    assert [sources[run.group].key.case_id for run in runs] == ["crash.follower"] * 5
