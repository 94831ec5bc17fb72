"""The liveness phase finds a cluster that stops serving requests, and leaves the history alone."""

import pytest

from replication.experiments.fuzz.seeds import find_failure
from replication.plan.scenario import read_scenario
from replication.promises import Election
from replication.protocol import MILLISECOND_NS as MS
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.running.simulation.liveness import failover_limit_ns


def run(liveness, system, nodes=3, cluster=None, **settings):
    family = Family.LEADERLESS if system in ("dynamo", "epaxos") else Family.LEADER
    tables = {
        "title": "Liveness",
        "question": "Does it still serve requests?",
        "run": {"duration": "200ms", "warmup": "0s", "side": family.value},
        "cluster": {"nodes": nodes, family.value: system, **(cluster or {})},
        "workload": {
            "clients": 2,
            "keys": {"count": 3},
            "arrival": {"kind": "open", "rate": "20/s"},
        },
        "simulation": {"checks": {"liveness": liveness}},
        family.value: {system: settings},
    }
    return simulate(read_scenario(tables, "liveness", "liveness").plan, family)


@pytest.mark.parametrize("system", ["raft", "primary_backup", "dynamo", "epaxos"])
def test_a_majority_serves_requests_while_one_node_is_down(system):
    assert find_failure(run("one-down", system)) is None


@pytest.mark.long
def test_a_cluster_that_needs_all_nodes_fails_only_while_one_is_down():
    settings = {"w": 3, "heartbeat": "1s", "suspect_after": "3s"}
    assert find_failure(run("all-up", "dynamo", **settings)) is None
    failure = find_failure(run("one-down", "dynamo", **settings))
    assert failure.check == "progress"
    assert failure.text.startswith("no Put of k000")
    assert "was down" in failure.text
    assert "QuorumUnreachable" in failure.text


@pytest.mark.long
def test_a_transaction_across_distant_ranges_gets_the_round_trips_that_it_needs():
    trips = {"a": {"b": "400ms", "c": "400ms"}, "b": {"c": "400ms"}}
    timers = {"heartbeat": "400ms", "election_timeout_min": "2s", "election_timeout_max": "4s"}
    cluster = {"regions": ["a", "b", "c"], "round_trips": trips}
    ranges = {"split_at": "k0001,k0002", "sleep_after": "0s"}
    simulated = run("all-up", "sharded", cluster=cluster, **ranges, **timers)
    assert find_failure(simulated) is None


def test_no_node_of_two_is_crashed():
    assert find_failure(run("one-down", "raft", nodes=2)) is None


def test_the_phase_is_not_part_of_the_history():
    assert run("one-down", "raft").history == run("off", "raft").history


@pytest.mark.parametrize(
    ("system", "nodes", "settings"),
    [("raft", 3, {}), ("primary_backup", 2, {"arbiter": True}), ("dynamo", 3, {})],
)
def test_a_failover_ends_within_its_limit(system, nodes, settings):
    assert find_failure(run("failover", system, nodes, **settings)) is None


@pytest.mark.parametrize(("nodes", "arbiter"), [(3, False), (2, True)])
def test_a_leader_that_is_never_replaced_is_a_failure(nodes, arbiter):
    simulated = run("failover", "primary_backup", nodes, failover="manual", arbiter=arbiter)
    assert find_failure(simulated).check == "progress"


def test_the_failover_limit_allows_more_elections_where_split_votes_are_likely():
    def elections(spread_ms, candidates, round_trip_ms):
        timeouts = {"timeout_min_ns": (900 - spread_ms) * MS, "timeout_max_ns": 900 * MS}
        election = Election(heartbeat_ns=100 * MS, **timeouts)
        limit_ns = failover_limit_ns(election, candidates, round_trip_ms * MS)
        return limit_ns / ((1000 + 4 * round_trip_ms) * MS)

    assert elections(0, 2, 200) == elections(400, 2, 0) <= 7
    assert elections(400, 2, 0) < elections(400, 2, 200) < elections(400, 4, 200)
    assert elections(400, 4, 200) < elections(1, 4, 200) == 132
