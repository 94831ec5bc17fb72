"""The default client reads from its home node whenever a follower can serve the read."""

import pytest

from replication.history import OperationKind, Outcome
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate


def reads(system, settings, level=None):
    """Return the reads of a short run in which each node has a client, and these clients' homes."""
    workload = {"arrival": {"kind": "open", "rate": "60/s"}, "clients": 3}
    if level:
        workload["consistency"] = {"leader": {"get": level}}
    tables = {
        "run": {"side": "leader", "duration": "500ms", "warmup": "0s"},
        "cluster": {"nodes": 3, "leader": system},
        "leader": {system: settings},
        "workload": workload,
    }
    plan = read_scenario(tables, "reads", "reads.toml").plan
    operations = simulate(plan, Family.LEADER, load_only=True).history.operations
    served = [op for op in operations if op.kind is OperationKind.GET and op.outcome is Outcome.OK]
    assert {op.client for op in served} == {*plan.homes}
    return served, plan.homes


@pytest.mark.parametrize(
    ("system", "settings", "level"),
    [
        ("raft", {"default_read": "local"}, None),
        ("raft", {"follower_reads": True}, None),
        ("raft", {"follower_reads": True, "default_read": "lease"}, "linearizable"),
        ("sharded", {"default_read": "local"}, None),
        ("primary_backup", {"default_read": "local"}, None),
        ("multi_leader", {"mode": "certified", "read": "local"}, None),
        ("like:postgresql", {"default_read": "local"}, None),
    ],
)
def test_a_read_that_a_follower_can_serve_goes_to_the_home_node(system, settings, level):
    served, homes = reads(system, settings, level)
    assert [op.node for op in served] == [homes[op.client] for op in served]


@pytest.mark.parametrize(
    ("settings", "level"),
    [
        ({}, None),
        ({"default_read": "local"}, "linearizable"),
        ({"default_read": "local", "leader_reads": True}, None),
        ({"default_read": "lease", "follower_reads": True}, None),
    ],
)
def test_any_other_read_goes_straight_to_the_known_leader(settings, level):
    served, homes = reads("raft", settings, level)
    assert len({op.node for op in served}) == 1
    assert sum(op.attempts > 1 for op in served) < len(homes)
