"""Where the leader is, and which nodes and places are worth failing."""

from collections import Counter

import pytest

from leaderless.dynamo.ring import make_ring
from replication.experiments.batch.runs import load_scenario
from replication.experiments.built_in.shared import topology
from replication.plan.units import toml_value

ZONES = ("cluster.nodes=5", "cluster.zones=3")
TWO_REGIONS = ("cluster.nodes=6", 'cluster.regions=["Dublin","Frankfurt"]')
IN_FRANKFURT = (*TWO_REGIONS, 'workload.placement=["n2","n4","n6"]')
IDLE_LEADER = (*IN_FRANKFURT, "leader.raft.priority=Dublin")


def plan_of(*overrides):
    return load_scenario("single-fault:leader-crash", overrides).plan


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


@pytest.mark.parametrize(
    ("overrides", "node", "leads"),
    [
        ((), "", True),
        (ZONES, "n3", True),  # the clients are spread evenly, and it has all keys
        (IN_FRANKFURT, "n2", True),
        (IDLE_LEADER, "n2", False),
    ],
)
def test_the_busiest_node_has_the_most_clients_and_then_the_most_keys(overrides, node, leads):
    plan = plan_of(*overrides)
    assert topology.node_with_most_clients(plan) == node
    assert topology.has_leader_most_clients(plan) is leads


@pytest.mark.parametrize(
    ("overrides", "are_alike", "is_masked"),
    [
        ((), True, True),
        (ZONES, True, True),
        (("cluster.leader=primary_backup",), True, False),
        (IN_FRANKFURT, False, False),
        (('cluster.regions=["us-east","eu-west","us-west"]',), False, False),
    ],
)
def test_only_raft_on_equal_nodes_masks_its_followers(overrides, are_alike, is_masked):
    plan = plan_of(*overrides)
    assert topology.are_nodes_alike(plan) is are_alike
    assert topology.masks_followers(plan) is is_masked


@pytest.mark.parametrize(
    ("nodes", "regions", "dynamo"),
    [
        (3, 2, "n = 2"),
        (3, 2, "n = 3"),
        (3, 2, "n = 1, w = 1, r = 1"),
        (4, 2, "n = 2"),
        (5, 3, "n = 3"),
        (5, 2, "n = 4"),
        (5, 2, "n = 2, per_region = true"),
        (5, 1, "n = 3"),
    ],
)
def test_the_node_with_the_most_keys_is_that_of_the_ring(nodes, regions, dynamo):
    names = toml_value(["Paris", "London", "Dublin"][:regions])
    settings = (f"leaderless.dynamo.{each.replace(' ', '')}" for each in dynamo.split(","))
    plan = plan_of(f"cluster.nodes={nodes}", f"cluster.regions={names}", *settings)
    own = plan.backends["leaderless"].settings
    ring = make_ring(plan.nodes, 1200, own.n, own.region_nodes, own.spread_regions)
    keys = Counter(node for replicas in ring.preferences for node in replicas)
    node = topology.node_with_most_keys(plan)
    if max(keys.values()) > 1.2 * min(keys.values()):
        assert keys[node] == max(keys.values())
    else:
        assert node == ""
