"""For the plain client, availability zones are one data centre."""

import pytest

from replication.history import Outcome
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate


def make_plan(to_b, to_c, dynamo=(), **workload):
    round_trips = {"a": {"b": to_b, "c": to_c}, "b": {"c": to_c}}
    tables = {
        "run": {"side": "leaderless", "duration": "1s", "warmup": "0s"},
        "cluster": {"nodes": 3, "regions": ["a", "b", "c"], "round_trips": round_trips},
        "leaderless": {"dynamo": dict(dynamo)},
        "workload": {"arrival": {"kind": "open", "rate": "40/s"}, "route": "plain", **workload},
        "fault": [{"kind": "kill", "target": "n1", "at": "0s"}],
    }
    return read_scenario(tables, "zones", "zones.toml").plan


def nodes_of_first_client(plan):
    return " ".join(plan.clients[0].local_nodes)


@pytest.mark.parametrize(
    ("to_b", "to_c", "nodes"),
    [("1ms", "5ms", "n1 n2 n3"), ("2ms", "70ms", "n1 n2"), ("6ms", "70ms", "n1")],
)
def test_a_crash_fails_requests_only_if_no_other_zone_is_near(to_b, to_c, nodes):
    plan = make_plan(to_b, to_c)
    assert nodes_of_first_client(plan) == nodes
    operations = simulate(plan, Family.LEADERLESS, load_only=True).history.operations
    assert any(op.outcome is not Outcome.OK for op in operations) is (nodes == "n1")


def test_a_local_level_keeps_the_client_in_the_region_whose_replicas_it_counts():
    plan = make_plan("1ms", "1ms", {"n": 1}, consistency={"leaderless": {"put": "local-quorum"}})
    assert nodes_of_first_client(plan) == "n1"
