"""A database and its model get a client like their usual driver, and so does their opponent."""

from collections import Counter

import pytest

from replication.experiments.batch.sweeps import expand_variants
from replication.history import OperationKind, Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.model import PlannedOperation, Route
from replication.plan.outline import outline_setup
from replication.promises import Promises
from replication.protocol import SECOND_NS, Family
from replication.running.runner.load import workload_sessions
from replication.running.simulation.execute import simulate
from replication.v1 import storage_pb2
from tests.support.harness.model_pairs import model_plan
from tests.support.harness.sentences import chosen_results

PLAIN, FOLLOW = Route.PLAIN, Route.FOLLOW


def plan_of(leader, leaderless, *overrides):
    systems = [f"cluster.leader={leader}", f"cluster.leaderless={leaderless}"]
    return load_scenario("steady", [*systems, *overrides]).plan


def requests_of(plan):
    (family,) = plan.families
    history = simulate(plan, family, load_only=True).history
    return history, [each for each in history.operations if each.phase is Phase.LOAD]


@pytest.mark.parametrize(
    ("leader", "leaderless", "routes"),
    [
        ("raft", "dynamo", (FOLLOW, FOLLOW)),
        ("like:etcd", "dynamo", (PLAIN, PLAIN)),
        ("etcd", "dynamo", (PLAIN, PLAIN)),
        ("raft", "like:cassandra", (PLAIN, PLAIN)),
        ("raft", "cassandra", (PLAIN, PLAIN)),
        ("raft", "like:riak", (PLAIN, PLAIN)),
        ("like:postgresql", "like:cassandra", (FOLLOW, PLAIN)),
        ("like:postgresql", "dynamo", (FOLLOW, FOLLOW)),
        ("zookeeper", "dynamo", (PLAIN, FOLLOW)),
    ],
)
def test_the_route_of_each_side_follows_the_drivers_unless_it_is_stated(leader, leaderless, routes):
    assert tuple(map(plan_of(leader, leaderless).route, Family)) == routes
    stated = plan_of(leader, leaderless, "workload.route=follow")
    assert tuple(map(stated.route, Family)) == (FOLLOW, FOLLOW)


@pytest.mark.parametrize("name", ["etcd", "zookeeper"])
def test_a_database_has_the_driver_of_its_model(name):
    assert plan_of(name, "dynamo").drivers == plan_of(f"like:{name}", "dynamo").drivers != {}


def test_a_protocol_gets_the_plain_client_next_to_the_product_of_another_variant():
    values = {"leader": ["raft", "like:etcd"]}
    first, second = expand_variants("steady", [], values, tuple(Family))
    for variant in (first, second):
        assert tuple(map(variant.scenario.plan.route, Family)) == (PLAIN, PLAIN)
    assert second.run_by == {Family.LEADER: 1, Family.LEADERLESS: 0}


def test_the_setup_names_the_client_of_each_side_if_they_differ():
    outline = outline_setup(plan_of("like:zookeeper", "dynamo"))
    assert outline.routing == ""
    assert "6.7 s" in " ".join(outline.systems["leader"])
    assert "clients route around" in " ".join(outline.systems["leaderless"])


@pytest.mark.parametrize("model", ["etcd", "cassandra"])
def test_a_paused_node_fails_a_third_of_the_requests(model):
    """``tests.benchmarks.drivers`` measured 30 to 33 % with the drivers of both databases."""
    history, requests = requests_of(model_plan(model, {"kind": "pause", "target": "follower"}))
    during = [each for each in requests if each.intended_ns > history.faults[0].injected_ns]
    assert 0.27 < sum(each.outcome is not Outcome.OK for each in during) / len(during) < 0.39


def test_a_zookeeper_client_leaves_a_paused_server_after_two_thirds_of_its_session_timeout():
    fault = {"kind": "pause", "target": "follower"}
    history, requests = requests_of(model_plan("zookeeper", fault, seconds=12))
    failed = [each for each in requests if each.outcome is not Outcome.OK]
    assert {history.clients[each.client] for each in failed} == {*history.faults[0].nodes}
    last_failure_ns = max(each.invoke_ns for each in failed) - history.faults[0].injected_ns
    assert 6.5 < last_failure_ns / SECOND_NS < 7


def test_a_cassandra_client_uses_the_replicas_of_a_key_in_its_own_region():
    cluster = {"nodes": 6, "regions": ["Frankfurt", "Virginia"]}
    workload = {"placement": ["n1"], "keys": {"count": 1}}
    history, requests = requests_of(model_plan("cassandra", cluster=cluster, workload=workload))
    used = Counter(each.node for each in requests[20:])
    assert {history.regions[node] for node in used} == {"Frankfurt"}
    assert len(used) < 3


@pytest.mark.parametrize(
    ("leader", "leaderless", "family", "regions"),
    [
        ("raft", "like:cassandra", Family.LEADER, {"Frankfurt"}),
        ("like:etcd", "dynamo", Family.LEADERLESS, {"Frankfurt", "Virginia", "Oregon"}),
        ("like:cockroachdb", "dynamo", Family.LEADER, {"Frankfurt"}),
    ],
)
def test_a_protocol_is_sent_requests_in_the_same_regions_as_the_product(
    leader, leaderless, family, regions
):
    places = 'cluster.regions=["Frankfurt", "Virginia", "Oregon"]'
    plan = plan_of(leader, leaderless, "cluster.nodes=6", places, 'workload.placement=["n1"]')
    session = workload_sessions(plan, family, Promises(""))[0]
    first_nodes = set()
    for number in range(6):
        planned = PlannedOperation("c1", number + 1, None, OperationKind.PUT, "k", value="v")
        first_nodes.add(session.begin(number, planned, index=number, phase=Phase.LOAD).node)
        session.on_result(number, storage_pb2.PutResponse())
    assert {plan.placement.regions[node] for node in first_nodes} == regions


def test_a_suite_gives_a_protocol_the_driver_of_the_other_side():
    results = chosen_results("quick", leaderless="like:cassandra")
    assert results.cases["pause.leader"].setup["client"] == "plain client"
