"""The liveness phase finds a cluster that stops serving requests, and leaves the history alone."""

import pytest

from replication.fuzz.seeds import find_failure
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate


def run(liveness, system, nodes=3, **settings):
    family = Family.LEADERLESS if system in ("dynamo", "epaxos") else Family.LEADER
    tables = {
        "title": "Liveness",
        "question": "Does it still serve requests?",
        "run": {"duration": "200ms", "warmup": "0s", "side": family.value},
        "cluster": {"nodes": nodes, family.value: system},
        "workload": {
            "clients": 2,
            "keys": {"count": 2},
            "arrival": {"kind": "open", "rate": "20/s"},
        },
        "simulation": {"checks": {"liveness": liveness}},
        family.value: {system: settings},
    }
    return simulate(read_scenario(tables, "liveness", "liveness").plan, family)


@pytest.mark.parametrize("system", ["raft", "primary_backup", "dynamo", "epaxos"])
def test_a_majority_serves_requests_while_one_node_is_down(system):
    assert find_failure(run("one-down", system)) is None


def test_a_cluster_that_needs_all_nodes_fails_only_while_one_is_down():
    settings = {"w": 3, "heartbeat": "1s", "suspect_after": "3s"}
    assert find_failure(run("all-up", "dynamo", **settings)) is None
    failure = find_failure(run("one-down", "dynamo", **settings))
    assert failure.check == "progress"
    assert failure.text.startswith("no Put of k000")
    assert "was down" in failure.text
    assert "QuorumUnreachable" in failure.text


def test_no_node_of_two_is_crashed():
    assert find_failure(run("one-down", "raft", nodes=2)) is None


def test_the_phase_is_not_part_of_the_history():
    assert run("one-down", "raft").history == run("off", "raft").history
