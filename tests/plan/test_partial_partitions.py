"""Sides that overlap block exactly the links between nodes that share no side."""

import tomllib
from itertools import permutations
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.plan.model import ClusterView
from replication.plan.partitions import explicit_partition
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

NODES = ("n1", "n2", "n3", "n4", "n5")
HOMES = {"c1": "n1", "c2": "n3", "c3": "n5"}
VIEW = ClusterView(Family.LEADER, True, NODES, frozenset(NODES), "n1", HOMES)
LEADER_LOSES_ONE_FOLLOWER = """
title = "One broken link"
question = "Does the leader stay?"
run = { duration = "2s", warmup = "200ms", side = "leader" }
cluster = { nodes = 3 }
leader.raft.priority = "n1"
workload = { arrival = { kind = "open", rate = "30/s" }, keys = { count = 2 }, placement = ["n2"] }
fault = [{ kind = "partition", sides = [["n1", "n2"], ["n2", "n3"]], at = "1s" }]
"""


def test_links_are_blocked_exactly_if_their_ends_share_no_side() -> None:
    rng = Random(3)
    for _ in range(200):
        listed = [tuple(rng.sample(NODES, rng.randint(1, 4))) for _ in range(rng.randint(2, 4))]
        groups = [*map(set, listed), set(NODES).difference(*listed)]
        _, sides, links, _ = explicit_partition(listed, VIEW)
        blocked = [
            (one, other)
            for one, other in permutations((*NODES, *HOMES), 2)
            if one in NODES or other in NODES
            if not any({HOMES.get(one, one), HOMES.get(other, other)} <= group for group in groups)
        ]
        assert sorted((link.source, link.destination) for link in links) == sorted(blocked)
        for one, other in permutations(sides, 2):
            assert all((here, there) in blocked for here in one for there in other if here in NODES)


@pytest.mark.long
def test_a_leader_that_reaches_a_majority_through_a_shared_node_keeps_serving() -> None:
    plan = read_scenario(tomllib.loads(LEADER_LOSES_ONE_FOLLOWER), "x", "x.toml").plan
    history = simulate(plan, Family.LEADER).history
    [fault] = history.faults
    assert fault.effective
    assert fault.sides == [["n1"], ["n3"]]
    findings = analyse(history)
    assert findings.verdict == "valid"
    assert findings.availability["writes"].longest_outage_ns == 0
