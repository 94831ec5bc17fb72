"""The times and limits of the built-in experiments follow from the plan."""

from dataclasses import replace

import pytest

from replication.backends.registry import installed_backends, load_backend
from replication.cli.suites import _require_resizable
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.user_setup.request import Request
from tests.support.harness.suites import needed, part_of_suite, plan_suite, run_suite, shipped_suite

pytestmark = pytest.mark.long
SLOW_ELECTION = ["heartbeat=300ms", "election_timeout_min=1500ms", "election_timeout_max=3s"]
SLOW_ELECTION = [f"leader.raft.{setting}" for setting in SLOW_ELECTION]


def plans(suite, overrides=()):
    return {case.id: case.scenario.plan for case in needed(plan_suite(suite, overrides))}


@pytest.mark.parametrize("name", ["quick", "failover", "conflicts"])
def test_the_rules_give_the_written_constants_for_the_default_setup(name):
    written, adapted = (plans(shipped_suite(name), each) for each in ([], ["cluster.sync=always"]))
    for case_id, plan in written.items():
        assert replace(adapted[case_id], scenario={}) == replace(plan, scenario={}), case_id


@pytest.mark.parametrize(("more", "fault_s"), [([], 6), (["run.duration=4s"], 2)])
def test_a_fault_covers_the_failover_on_both_sides_unless_the_user_sets_a_time(more, fault_s):
    planned = plans(part_of_suite("failover", ["crash"]), [*SLOW_ELECTION, *more])
    faults = [plan.faults[0] for plan in planned.values()]
    assert {fault.until_ns - fault.at_ns for fault in faults} == {fault_s * 10**9}
    assert planned["crash.slow"].backends["leader"].settings.election_timeout_max_ns == 6 * 10**9


def fault_ns(leader, *overrides):
    """Return the plan of the failover report's crash, and the duration of its fault."""
    suite = part_of_suite("failover", ["crash.leader"])
    plan = needed(plan_suite(suite, overrides, leader=leader))[0].scenario.plan
    return plan, plan.faults[0].until_ns - plan.faults[0].at_ns


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    "name",
    [name for name, path in installed_backends().items() if path.startswith("leader.databases.")],
)
def test_a_fault_outlasts_the_stated_failover_of_every_database(name):
    nodes = 6 if name == "redis_cluster" else 3
    plan, duration_ns = fault_ns(name, f"cluster.nodes={nodes}")
    engine, settings = load_backend(name).engine, plan.backends["leader"].settings
    timeout = engine.detection_timeout(settings)
    assert timeout, "an adapter that fails over must state its detection timeout"
    assert duration_ns > max(timeout[1] + 2 * 10**9, engine.failover_time_ns(settings))


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("overrides", "failover_s"),
    [
        (["redis", "leader.redis.down_after=3800ms"], 5.1),
        (["redis", "leader.redis.down_after=30s"], 32),
        (["raftos", "workload.arrival.rate=70/s"], 13),
    ],
)
def test_a_fault_follows_the_timeouts_of_redis_and_raftos(overrides, failover_s):
    assert fault_ns(*overrides)[1] > (failover_s + 2) * 10**9


@pytest.mark.needs("linux")
def test_a_database_has_the_length_of_its_fault_to_converge():
    plan, duration_ns = fault_ns("patroni")
    assert plan.timing.settle_ns > duration_ns > 30 * 10**9
    assert fault_ns("patroni", "run.settle=2s")[0].timing.settle_ns == 2 * 10**9


@pytest.mark.needs("linux")
def test_an_adapter_that_states_no_time_gets_the_written_duration(monkeypatch):
    monkeypatch.setattr(load_backend("redis").engine, "detection_timeout", lambda settings: None)
    assert fault_ns("redis")[1] == 4 * 10**9


def test_an_included_experiment_with_its_own_times_keeps_them(tmp_path):
    text = 'suite = 1\ninclude = "quick"\nexperiment = [{ name = "crash", set = ["expect=[]"] }]'
    (tmp_path / "mine.toml").write_text(text)
    rules = {each.name: each.adapt for each in load_suite(tmp_path / "mine.toml").experiment}
    assert (rules["crash"], rules["pause"]) == ([], ["failover"])


SETUPS = {
    "nodes": ["cluster.nodes=4", "workload.keys.count=120"],
    "reads": ["workload.arrival.rate=25/s", "workload.mix={get=0.8,put=0.2}"],
    "rate": ["workload.arrival.rate=1100/s", "workload.value_bytes=200"],
    "regions": ['cluster.regions=["Tokyo","Seoul","Singapore"]', "leader.raft.priority=Seoul"],
    "election": SLOW_ELECTION,
}


@pytest.mark.core_cases("nodes")
@pytest.mark.parametrize("setup", SETUPS)
def test_a_late_node_gets_a_snapshot_and_an_early_one_the_log(tmp_path, setup):
    suite = part_of_suite("failover", ["recovery.log", "recovery.snapshot"])
    results = run_suite(suite, tmp_path, SETUPS[setup], [2])
    reports = [series.runs[0].side.catch_up for series in results.series.values()]
    assert [report.mechanism for report in reports] == ["log", "snapshot"]
    assert not any(report.lower_bounds for report in reports)


def test_each_of_two_nodes_is_isolated_in_turn(tmp_path):
    results = run_suite(part_of_suite("conflicts", ["cart.put"]), tmp_path, ["cluster.nodes=2"])
    assert len(results.series["cart.put"].simulated) == 2


@pytest.mark.needs("linux")
def test_nodes_gives_a_database_the_size_that_it_needs():
    suite = part_of_suite("failover", ["crash.leader"])
    request = Request("", True, {"leader": "redis_cluster"}, ["cluster.nodes=6"], sides=["leader"])
    cases = plan_cases(suite, request)
    _require_resizable(suite, request, cases)
    assert len(cases[0].scenario.plan.nodes) == 6
