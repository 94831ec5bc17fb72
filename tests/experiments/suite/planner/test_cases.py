"""Which variants of a suite run with which systems, and why the others don't."""

from math import inf

import pytest

from replication.errors import ConfigError
from replication.experiments.batch.capacity import estimate_demand
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.user_setup.request import Request
from replication.history import OperationKind
from tests.support.harness.small_suite import invoke
from tests.support.harness.suites import part_of_suite, plan_suite, shipped_suite


def cases_of(path, real=False, overrides=(), **systems):
    cases = plan_cases(load_suite(path), Request("", real, systems, overrides))
    return {case.id: case for case in cases}


def test_a_database_is_not_simulated_and_says_so(suite_file):
    case = cases_of(suite_file, leader="etcd")["crash.leader"]
    assert (case.simulate, case.measure) == (False, False)
    assert case.unavailable == "etcd cannot be simulated: it is a real database"


@pytest.mark.long
def test_a_system_without_quorums_runs_only_the_first_variant_and_with_its_defaults():
    planned = plan_suite(part_of_suite("conflicts", ["removal"]), leaderless="epaxos")
    cases = {case.id: case for case in planned}
    assert (cases["removal.siblings"].generic, cases["removal.siblings"].label) == (True, "")
    assert not cases["removal.siblings-w2"].runs
    assert cases["removal.siblings-w2"].unavailable == "EPaxos has no settings N, W and R"


@pytest.mark.long
@pytest.mark.parametrize("name", ["quick", "failover"])
@pytest.mark.parametrize(
    ("override", "has_updates"),
    [("read_before_write=false", False), ("transactions=0.2", False), ("value_bytes=99", True)],
)
def test_the_partition_has_blind_puts_if_an_override_excludes_updates(name, override, has_updates):
    request = Request("", False, {}, [f"workload.{override}"], sides=("leader",))
    case = plan_cases(part_of_suite(name, ["partition"]), request)[0]
    assert case.scenario.plan.reads_before_writes(case.family) == has_updates


def test_a_variant_with_settings_of_one_system_runs_on_another_without_them(suite_file):
    case = cases_of(suite_file, leaderless="epaxos")["crash.w2"]
    assert (case.generic, case.simulate, case.label) == (True, True, "")


@pytest.fixture
def measurable(monkeypatch):
    """Plan as if every database were installed."""
    monkeypatch.setattr("replication.running.cluster.execute.check_prerequisites", lambda *_: None)


def databases_cases(name, *selectors):
    request = Request("", True, {"leader": "etcd", "leaderless": "cassandra"})
    return {case.id: case for case in plan_cases(part_of_suite(name, [*selectors]), request)}


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.usefixtures("measurable")
def test_cassandra_runs_every_variant_whose_needs_it_meets():
    cases = databases_cases("conflicts", "writers")
    setups = {
        case.id: (plan.backends[case.family].settings.w, plan.update_kinds.get(case.family, "put"))
        for case in cases.values()
        if case.runs and case.system == "Cassandra" and (plan := case.scenario.plan)
    }
    assert setups == {
        "writers.lww": (2, "put"),
        "writers.lww-w1": (1, "put"),
        "writers.paxos": (2, "compare-and-set"),
    }
    siblings = cases["writers.siblings"]
    assert "by last-write-wins" in siblings.unavailable
    assert not siblings.generic, "it would repeat writers.lww"


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.usefixtures("measurable")
def test_a_read_level_becomes_a_setting_or_a_part_of_each_request():
    cases = databases_cases("comparison", "reads.leader", "reads.lease", "reads.local")
    assert cases["reads.local"].scenario.plan.consistency("leader", OperationKind.GET) == "local"
    assert [case.runs for case in cases.values()] == [True, False, True]


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.usefixtures("measurable")
def test_nothing_runs_that_cannot_be_observed_or_compared():
    cases = databases_cases(
        "comparison", "traffic.leader", "scaling.leader3", "scaling.sharded3", "crash.all"
    )
    assert [case.id for case in cases.values() if case.runs] == ["crash.all"]


@pytest.mark.long
def test_a_model_takes_other_quorums_but_keeps_its_conflict_policy():
    suite = part_of_suite("conflicts", ["writers.siblings", "writers.lww", "writers.lww-w1"])
    siblings, lww, _ = plan_suite(suite, leaderless="like:cassandra")
    assert (siblings.runs, lww.scenario.plan.backends["leaderless"].settings.w) == (False, 2)


def test_an_override_does_not_change_what_a_label_promises(suite_file):
    case = cases_of(suite_file, overrides=["w=1", "r=3"])["crash.w2"]
    settings = case.scenario.plan.backends[case.family].settings
    assert (settings.w, settings.r) == (2, 3)


@pytest.mark.parametrize("choice", [{"leader": "rafft"}, {"overrides": ["rat=1/s"]}])
def test_a_choice_that_fits_no_experiment_is_an_error(suite_file, choice):
    with pytest.raises(ConfigError, match=r"rafft|rat"):
        cases_of(suite_file, **choice)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--set", "w=1,2"], "needs a single scenario"),
        (["--leader", "raft,etcd"], "needs a single scenario"),
        (["--seeds", "1-500"], "at most 20 seeds"),
    ],
)
def test_options_for_one_scenario_are_refused_before_anything_runs(suite_file, options, message):
    result = invoke("simulate", suite_file, "--out", suite_file.parent / "runs", *options)
    assert result.exit_code == 2
    assert message in result.stderr
    assert not (suite_file.parent / "runs").exists()


def test_an_override_that_fits_only_some_variants_skips_the_others(suite_file):
    closed = """
[[experiment.variant]]
name = "closed"
side = "leader"
scenario = "write-throughput:3-nodes"
[[conclusion]]"""
    suite_file.write_text(suite_file.read_text().replace("[[conclusion]]", closed, 1))
    cases = cases_of(suite_file, overrides=["rate=50/s"])
    assert [case.id for case in cases.values() if not case.simulate] == ["crash.closed"]


def test_both_sides_get_the_rate_that_a_library_can_serve():
    cases = plan_suite(part_of_suite("quick", ["steady"]), leader="raftos")
    assert [case.scenario.plan.workload.arrival.rate_per_s for case in cases] == [20, 20, 20]
    assert estimate_demand(cases[0].scenario.plan, cases[0].family).cores == inf, "it runs alone"


def test_a_system_without_compare_and_set_skips_that_variant():
    cases = plan_suite(part_of_suite("quick", ["writers.cas", "writers.put"]), leader="raftos")
    assert [case.scenario is not None for case in cases] == [False, True]


@pytest.mark.parametrize("command", ["simulate", "validate"])
def test_a_setting_that_every_variant_replaces_is_refused(suite_file, monkeypatch, command):
    monkeypatch.chdir(suite_file.parent)
    variant = '{ name = "w2", side = "leaderless", set = ["leaderless.dynamo.w=2"] }'
    experiment = f'{{ name = "crash", scenario = "crash.toml", variant = [{variant}] }}'
    suite_file.write_text(f"suite = 1\nexperiment = [{experiment}]")
    result = invoke(command, suite_file, "--set", "w=3")
    assert (result.exit_code, "w=3" in result.output) == (2, True)
    assert not (suite_file.parent / "runs").exists()


@pytest.mark.long
@pytest.mark.core_cases("failover-riak", "conflicts-cassandra")
@pytest.mark.parametrize("model", ["riak", "voldemort", "cassandra"])
@pytest.mark.parametrize("name", ["failover", "conflicts", "quick"])
def test_no_built_in_suite_changes_how_a_model_handles_conflicts(name, model):
    cases = plan_suite(shipped_suite(name), leaderless=f"like:{model}")
    running = [case for case in cases if case.runs and not case.fixed_system]
    plans = [case.scenario.plan for case in running if case.family == "leaderless"]
    versions = {plan.backends["leaderless"].settings.versions for plan in plans}
    assert versions == {"dvv" if model == "riak" else "lww"}
    crashes = [case.scenario.plan for case in running if case.experiment == "crash"]
    assert all(plan.workload.reads_before_each_write is (model == "riak") for plan in crashes)


def test_the_user_may_change_how_a_model_handles_conflicts():
    suite = part_of_suite("failover", ["crash.leaderless"])
    [case] = plan_suite(suite, ["versions=lww"], leaderless="like:riak")
    assert case.scenario.plan.backends["leaderless"].settings.versions == "lww"
