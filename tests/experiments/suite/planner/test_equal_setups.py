"""A row of a built-in suite changes one thing, and a result that needs one client names it."""

import pytest

from replication import api
from replication.errors import ConfigError
from replication.experiments.suite.definition.schema import ChartTable
from replication.experiments.suite.definition.setup_facts import describe_setup
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.report.charts import grid_rows
from replication.experiments.suite.user_setup.request import Request
from replication.plan.model import Route
from replication.plan.outline import ROUTING
from tests.support.harness.own_setup import printed_table
from tests.support.harness.sentences import chosen_results
from tests.support.harness.suites import part_of_suite, plan_suite, run_suite, shipped_suite

pytestmark = pytest.mark.long
REGIONS = 'cluster.regions=["Tokyo","Seoul","Singapore"]'
LASTING = "fault-lasting-failed-or-slow"


def setup_of(case):
    return describe_setup(case.scenario.plan, case.family)


def value(results, case_id, metric):
    return results.series[case_id].figure(metric).shown.value


def one_row(*case_ids):
    row = {"label": "Write", "metric": "write-p50", "of": [*case_ids]}
    return ChartTable(kind="grid", column=[{"title": each} for each in case_ids], row=[row])


@pytest.mark.parametrize("systems", [{}, {"leader": "etcd", "leaderless": "cassandra"}])
def test_all_cells_of_a_row_update_in_the_same_way(systems):
    cases = {case.id: case for case in plan_suite(part_of_suite("quick", ["writers"]), **systems)}
    methods = []
    suite = shipped_suite("quick")
    for row in suite.section[-1].chart[0].row:
        if row.of and row.of[0] in cases:
            assert not any(cases[case_id].generic for case_id in row.of)
            methods.append({setup_of(cases[case_id])["update"] for case_id in row.of})
    assert methods == [
        *[{"unconditional put"}] * 2,
        *[{"compare-and-set"}] * 2,
    ]


def test_compare_and_set_loses_nothing_and_its_refusals_have_their_own_line(tmp_path):
    case_ids = "writers.cas", "writers.paxos", "writers.paxos-one"
    no_retries = ["workload.conflict_retries=0"]
    results = run_suite(part_of_suite("quick", case_ids), tmp_path, no_retries, seeds=[3])
    assert [value(results, each, "lost-elements") for each in case_ids] == [0, 0, 0]
    lines = printed_table(one_row(*case_ids), results)
    [position] = (number for number, line in enumerate(lines) if "requests refused" in line)
    latencies, refusals = lines[position - 1 : position + 1]
    assert (latencies.count(" ms"), latencies.count("%"), refusals.count("%")) == (3, 0, 3)


def test_compare_and_set_adds_two_round_trips_only_without_a_leader(tmp_path):
    results = run_suite(part_of_suite("comparison", ["wan-cas"]), tmp_path, [REGIONS], [2])
    assert value(results, "wan-cas.cas", "ratio.write-p50") == pytest.approx(1, abs=0.05)
    # The read and a put take one round trip each.
    assert value(results, "wan-cas.paxos", "ratio.write-p50") == pytest.approx(2, abs=0.05)


@pytest.mark.parametrize("system", ["raft", "primary_backup", "like:etcd", "etcd"])
def test_every_system_that_can_place_its_leader_does(system):
    [case] = plan_suite(part_of_suite("quick", ["wan.leader"]), [REGIONS], leader=system)
    assert setup_of(case)["leader-region"] == "Tokyo"


def test_a_row_names_the_region_of_a_leader_that_was_not_placed(tmp_path):
    results = run_suite(part_of_suite("quick", ["wan.leader"]), tmp_path, [REGIONS], [1])

    def note():
        [(_, row)] = grid_rows(one_row("wan.leader"), results)
        return row.note

    assert note() == ""
    regions = results.series["wan.leader"].runs[0].side.leader_regions
    regions.append("Seoul")
    assert "Tokyo, then Seoul" in note()
    regions.pop()
    del results.cases["wan.leader"].setup["leader-region"]
    assert "Tokyo" in note()


@pytest.mark.parametrize("priority", ["n9", "Mars", "'n1, n2'"])
def test_etcd_refuses_a_priority_that_it_cannot_honour(priority):
    with pytest.raises(ConfigError, match="priority"):
        api.load_scenario("steady", ["cluster.leader=etcd", f"leader.etcd.priority={priority}"])


@pytest.mark.needs("namespaces", "etcd")
@pytest.mark.processes
def test_each_run_on_a_cluster_of_etcd_has_its_own_leader(tmp_path):
    suite = part_of_suite("quick", ["wan.leader"])
    [experiment] = suite.experiment
    [variant] = experiment.variants
    variants = []
    for region in "Singapore", "Seoul":
        needs = variant.needs.model_copy(update={"leader": region})
        variants.append(variant.model_copy(update={"name": region, "needs": needs}))
    experiment = experiment.model_copy(update={"variant": variants, "set_for_databases": []})
    suite = suite.model_copy(update={"experiment": [experiment]})
    results = run_suite(suite, tmp_path, [REGIONS], measure_only=True, leader="etcd")
    sides = [run.side for run in results.runs().values()]
    assert [side.leader_regions for side in sides] == [["Singapore"], ["Seoul"]]


@pytest.mark.needs("namespaces", "etcd")
@pytest.mark.parametrize(("leader", "is_measured"), [("raft", False), ("etcd", True)])
def test_both_sides_and_clients_are_measured_or_all_are_simulated(leader, is_measured):
    suite = part_of_suite("failover", ["slow-clients"])
    cases = plan_cases(suite, Request("", True, {"leader": leader}))
    assert [case.measure for case in cases] == [is_measured] * 6


@pytest.mark.parametrize("experiment", ["pause-clients", "slow-clients"])
def test_only_the_plain_client_keeps_paying_for_one_of_five_nodes(experiment, tmp_path):
    default = [f"{experiment}.follower", f"{experiment}.leaderless"]
    suite = part_of_suite("failover", [*default, *(f"{each}-plain" for each in default)])
    results = run_suite(suite, tmp_path, ["cluster.nodes=5", "n=5", "w=3", "r=3"], [2])
    for case_id in default:
        assert value(results, case_id, LASTING) < 0.05
        assert value(results, f"{case_id}-plain", LASTING) == pytest.approx(1 / 5, abs=0.05)


def test_a_crash_needs_a_failover_only_with_a_leader_for_the_plain_client_too(tmp_path):
    suite = part_of_suite("quick", ["crash.leader", "crash.leaderless"])
    results = run_suite(suite, tmp_path, ["workload.route=plain"], [1])
    with_leader = value(results, "crash.leader", "fault-client-downtime")
    assert value(results, "crash.leaderless", "fault-client-downtime") < 0.5 * with_leader
    assert value(results, "crash.leaderless", "write-outage") == 0


@pytest.mark.parametrize("route", Route)
def test_the_setup_describes_the_client_that_ran(route):
    results = chosen_results("quick", overrides=[f"workload.route={route}"])
    routing = results.cases["crash.leaderless"].setup["routing"]
    assert ROUTING[route] in routing
    assert ("even" in routing) is (route in (Route.PLAIN, Route.PINNED))
