"""A cluster with two levels of places: zones inside regions."""

import asyncio
import json
from collections import Counter
from itertools import permutations
from random import Random

import pytest

from leader.raft.membership import Configuration
from leader.sharded.placement import Placement
from leaderless.dynamo.ring import make_ring
from replication.errors import ConfigError
from replication.history import Outcome, Phase
from replication.plan.describe import describe
from replication.plan.faults import resolve
from replication.plan.load import read_plan
from replication.plan.model import ClusterView
from replication.plan.outline import label_fault, outline_setup
from replication.plan.regions import ZONE_ROUND_TRIP_NS
from replication.plan.scenario import read_scenario
from replication.plan.zones import implied_region
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate
from replication.values.placement import choose_replicas, parse_regions, parse_zones
from tests.support.harness.short_runs import execute

TWO_BY_THREE = {"nodes": 6, "regions": ["Virginia", "Frankfurt"], "zones": 3}
LOCAL_QUORUM = {"leaderless": {"get": "local-quorum", "put": "local-quorum"}}
ZONE_AND_REGION_FAULTS = [{"target": "Virginia-a"}, {"kind": "partition", "target": "Frankfurt"}]
VIRGINIA_TO_FRANKFURT_NS = 95 * MILLISECOND_NS


def make_plan(cluster=TWO_BY_THREE, fault=None, settings=(), **workload):
    tables = {
        "run": {"duration": "1500ms", "warmup": "0s", "settle": "100ms"},
        "cluster": cluster,
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}, **workload},
        "fault": [{"kind": "kill", "at": "300ms", **fault}] if fault else [],
        **dict(settings),
    }
    return read_scenario(tables, "nested", "nested.toml").plan


def resolved(fault, cluster=TWO_BY_THREE):
    plan = make_plan(cluster, fault, clients=6)
    alive, places = frozenset(plan.nodes), {"placement": plan.placement, "spares": plan.spares}
    view = ClusterView(Family.LEADER, True, plan.nodes, alive, "n2", plan.homes, **places)
    return resolve(plan.faults[0], view, Random(1))


def ring_of(plan):
    own = plan.backends[Family.LEADERLESS].settings
    groups = own.region_nodes, own.spread_regions, own.spread_zones
    return make_ring(plan.nodes, own.partitions, own.n, *groups)


def simulate_leaderless(plan):
    return simulate(plan, Family.LEADERLESS, load_only=True).history


def failed_operations(history):
    """Return the failed requests that began after the fault."""
    [fault] = history.faults
    load = [op for op in history.operations if op.phase is Phase.LOAD]
    later = [op for op in load if op.invoke_ns > fault.injected_ns]
    assert {history.clients[op.client] for op in later} == {*history.nodes}
    return [op for op in later if op.outcome is not Outcome.OK]


@pytest.mark.parametrize(
    ("zone", "region"),
    [
        ("us-east-1a", "us-east-1"),
        ("US-GOV-WEST-1B", "US-GOV-WEST-1"),
        ("ap-southeast-7c", "ap-southeast-7"),
        ("us-central1-a", "us-central1"),
        ("northamerica-northeast1-b", "northamerica-northeast1"),
        ("centralus-1", "centralus"),
        ("japaneast-3", "japaneast"),
        ("Dublin-a", "Dublin"),
        ("frankfurt-1", "frankfurt"),
        ("Tokyo-az1", "Tokyo"),
        ("São Paulo 1", "São Paulo"),
        ("dc2.london3", "london"),
        ("eu-central-1-az1", "eu-central-1"),
        ("aws_us_east_2b", "us-east-2"),
        ("use1-az1", "us-east-1"),
        ("apne2-az3", "ap-northeast-2"),
        ("usgw1-az1", "us-gov-west-1"),
        ("westus-2", "westus"),
        ("canadacentral-1", "canadacentral"),
        ("uaenorth-3", "uaenorth"),
        *((name, None) for name in ("Tokyo", "parish-1", "dc-east-1", "northeast-1", "az1")),
        *((name, None) for name in ("us-east-1", "us-east-2", "zone-1", "us-a", "my-rack1-a")),
    ],
)
def test_the_name_of_a_cloud_zone_implies_its_region(zone, region):
    assert implied_region(zone) == region


@pytest.mark.parametrize(
    ("regions", "zones", "names"),
    [
        (["Paris", "Tokyo"], 2, "Paris-a Tokyo-a Paris-b Tokyo-b Paris-a Tokyo-a"),
        (["Paris", "Tokyo"], ["x", "y"], "Paris-x Tokyo-x Paris-y Tokyo-y Paris-x Tokyo-x"),
        (["Paris", "paris", "Tokyo"], 2, "Paris-a Paris-b Tokyo-a Paris-a Paris-b Tokyo-b"),
        (["us-east-1", "us-west1"], 2, "us-east-1a us-west1-a us-east-1b us-west1-b"),
        (["Dublin", "Virginia"], ["us-east-1a", "eu-west-1a"], "us-east-1a eu-west-1a"),
    ],
)
def test_the_nodes_of_a_region_take_its_zones_in_turn(regions, zones, names):
    placement = make_plan({"nodes": 6, "regions": regions, "zones": zones}).member_placement
    assert " ".join(placement.zones.values()).startswith(names)
    assert {*placement.regions.values()} <= {*regions}


def test_zones_are_as_far_apart_as_their_regions_unless_the_scenario_says_otherwise():
    trips = {"virginia-a": {"Frankfurt-b": "80ms", "Virginia-c": "1ms"}}
    plan = make_plan({**TWO_BY_THREE, "round_trips": trips})
    trips_ns = {(r.source, r.destination): 2 * r.delay_ns for r in plan.region_delay_rules()}
    assert [trips_ns["n1", node] for node in plan.nodes[1:]] == [
        VIRGINIA_TO_FRANKFURT_NS,
        ZONE_ROUND_TRIP_NS,
        80 * MILLISECOND_NS,
        MILLISECOND_NS,
        VIRGINIA_TO_FRANKFURT_NS,
    ]


def test_cloud_zones_on_different_continents_have_the_distances_of_their_regions():
    regions = ["us-east-1", "eu-west-1", "ap-southeast-2"]
    by_zones = make_plan({"nodes": 3, "zones": [f"{region}a" for region in regions]})
    by_regions = make_plan({"nodes": 3, "regions": regions})
    assert by_zones.region_delay_rules() == by_regions.region_delay_rules()
    assert by_zones.timing == by_regions.timing


@pytest.mark.parametrize(
    "zones",
    [
        ["frankfurt-1", "tokyo-1", "frankfurt-2"],
        ["Frankfurt 1", "Tokyo 1"],
        ["eu-central-1-az1", "ap-northeast-1-az1"],
        ["euc1-az2", "apne1-az4"],
        ["az1-frankfurt", "az1-tokyo"],
    ],
)
def test_zones_that_are_named_after_distant_regions_are_far_apart(zones):
    plan = make_plan({"nodes": 3, "zones": zones})
    assert plan.round_trips[zones[0], zones[1]] == 235 * MILLISECOND_NS


@pytest.mark.parametrize(
    "zones",
    [
        ["eastus-1", "switzerlandnorth-1"],
        ["frankfurt-1", "lima-1"],
        ["Frankfurt", "tokyo-1"],
        ["Frankfurt", "Lima"],
        ["us-east-2", "ca-central-1"],
    ],
)
def test_zones_that_may_be_far_apart_need_a_round_trip(zones):
    with pytest.raises(ConfigError, match=r"round.trip"):
        make_plan({"nodes": 3, "zones": zones})
    plan = make_plan({"nodes": 3, "zones": zones, "round_trips": {zones[0]: {zones[1]: "9ms"}}})
    assert plan.round_trips[zones[0], zones[1]] == 9 * MILLISECOND_NS


def test_an_unknown_region_needs_one_round_trip_and_not_one_for_each_pair_of_zones():
    cluster = {"nodes": 4, "zones": ["us-east-2a", "us-east-2b", "eu-west-1a", "eu-west-1b"]}
    with pytest.raises(ConfigError) as error:
        make_plan(cluster)
    assert error.value.problems[0].endswith('round_trips = { us-east-2 = { eu-west-1 = "?ms" } }')
    plan = make_plan({**cluster, "round_trips": {"us-east-2": {"Dublin": "82ms"}}})
    assert plan.round_trips["us-east-2b", "eu-west-1a"] == 82 * MILLISECOND_NS


def test_the_zones_of_a_single_region_run_like_zones_alone():
    plans = [
        make_plan({"nodes": 6, "zones": 3, "regions": regions}, consistency=LOCAL_QUORUM)
        for regions in ([], ["Paris"])
    ]
    [alone, in_paris] = [(p.backends, p.clients, p.region_delay_rules()) for p in plans]
    assert alone == in_paris


@pytest.mark.parametrize("count", range(1, 7))
def test_no_zone_gets_another_replica_while_one_of_its_region_has_fewer(count):
    members = "a1 a2 | b1, c1 c2 | d1"
    regions, zones = parse_regions(members), parse_zones(members)
    for candidates in permutations(sum(regions, ())):
        chosen = {*choose_replicas(candidates, count, regions, zones)}
        assert len(chosen) == count
        assert candidates[0] in chosen
        assert abs(len(chosen & {*regions[0]}) - len(chosen & {*regions[1]})) <= 1
        assert not ({"a1", "a2"} <= chosen and "b1" not in chosen)
        assert not ({"c1", "c2"} <= chosen and "d1" not in chosen)


@pytest.mark.parametrize("system", ["dynamo", "like:cassandra"])
def test_each_zone_has_one_replica_of_every_key_at_a_local_level(system):
    plan = make_plan({**TWO_BY_THREE, "nodes": 12, "leaderless": system}, consistency=LOCAL_QUORUM)
    zones = plan.member_placement.zones
    for replicas in ring_of(plan).preferences:
        assert sorted(map(zones.get, replicas)) == sorted({*zones.values()})


def test_the_replicas_of_the_whole_cluster_are_in_both_regions_and_in_different_zones():
    sharded = {"leader": {"sharded": {"replicas": 3}}}
    plan = make_plan({**TWO_BY_THREE, "nodes": 12, "leader": "sharded"}, settings=sharded)
    own = plan.backends[Family.LEADER].settings
    rule = Placement(3, (), own.spread_regions, own.spread_zones)
    ranges = [rule.of(f"range-{n}", Configuration(plan.nodes)).voters for n in range(40)]
    placement = plan.member_placement
    for replicas in (*ring_of(plan).preferences, *ranges):
        assert sorted(Counter(map(placement.regions.get, replicas)).values()) == [1, 2]
        assert len({*map(placement.zones.get, replicas)}) == 3


@pytest.mark.parametrize("route", ["follow", "plain"])
@pytest.mark.parametrize("fault", ZONE_AND_REGION_FAULTS, ids=str)
def test_a_local_quorum_survives_a_lost_zone_and_a_partition_between_the_regions(fault, route):
    plan = make_plan(fault=fault, consistency=LOCAL_QUORUM, route=route)
    assert not failed_operations(simulate_leaderless(plan))


@pytest.mark.timing
@pytest.mark.processes
@pytest.mark.parametrize("fault", ZONE_AND_REGION_FAULTS, ids=str)
def test_real_nodes_survive_these_faults_too(tmp_path, fault):
    plan = make_plan(fault=fault, consistency=LOCAL_QUORUM)
    assert not failed_operations(asyncio.run(execute(plan, Family.LEADERLESS, tmp_path)).history)


@pytest.mark.long
def test_a_lost_zone_of_two_nodes_fails_requests_only_if_the_replicas_are_not_spread():
    def failures(**dynamo):
        cluster, settings = {**TWO_BY_THREE, "nodes": 12}, {"leaderless": {"dynamo": dynamo}}
        plan = make_plan(cluster, {"target": "Virginia-a"}, settings, consistency=LOCAL_QUORUM)
        return len(failed_operations(simulate_leaderless(plan)))

    assert failures() == 0 < failures(spread_replicas=False)


def test_a_client_uses_the_group_that_region_members_gives_its_node():
    cluster = {"nodes": 6, "regions": ["London", "Dublin", "Paris", "Tokyo", "Seoul", "Mumbai"]}
    settings = {"leaderless": {"dynamo": {"region_members": "n1 n2 n3, n4 n5 n6"}}}
    plan = make_plan(cluster, {"target": "London"}, settings, consistency=LOCAL_QUORUM)
    assert plan.clients[0].local_nodes == ("n1", "n2", "n3")


@pytest.mark.parametrize(
    ("target", "nodes", "label"),
    [
        ("frankfurt-B", ("n4", "n10"), "Frankfurt-b is lost"),
        ("leader-zone", ("n2", "n8"), "leader's zone is lost"),
        ("eu-central-1", ("n2", "n4", "n6", "n8", "n10", "n12"), "Frankfurt is lost"),
        ("leader-region", ("n2", "n4", "n6", "n8", "n10", "n12"), "leader's region is lost"),
    ],
)
def test_a_fault_names_either_level(target, nodes, label):
    cluster = {**TWO_BY_THREE, "nodes": 12}
    fault, plan = resolved({"target": target}, cluster), make_plan(cluster, {"target": target})
    assert (fault.nodes, label_fault(fault.planned, plan)) == (nodes, label)


@pytest.mark.parametrize("fault", [{"kind": "partition"}, {"kind": "loss", "loss": 1.0}], ids=str)
@pytest.mark.parametrize(
    ("target", "inside"),
    [("Virginia-a", {"n1", "c1"}), ("Virginia", {"n1", "n3", "n5", "c1", "c3", "c5"})],
)
def test_a_network_fault_affects_the_links_that_cross_the_border_of_a_place(fault, target, inside):
    links = {(r.source, r.destination) for r in resolved({**fault, "target": target}).links}
    names = [f"{kind}{number}" for kind in "nc" for number in range(1, 7)]
    crossing = {pair for pair in permutations(names, 2) if len(inside & {*pair}) == 1}
    assert links == {pair for pair in crossing if not all(name[0] == "c" for name in pair)}


@pytest.mark.parametrize(("place", "node"), [("Frankfurt", "n2"), ("virginia-c", "n5")])
def test_the_first_leader_is_placed_by_either_level(place, node):
    plan = make_plan(settings={"leader": {"raft": {"priority": place}}})
    assert plan.backends[Family.LEADER].settings.priority == node


def test_the_setup_names_both_levels():
    plan = make_plan()
    assert outline_setup(plan).cluster[0] == "6 nodes in 6 zones of 2 regions"
    text = " ".join(describe(plan))
    assert "Virginia to Frankfurt 95ms, between the zones of Virginia 2ms" in text


@pytest.mark.parametrize(("plan_format", "trip_ms"), [(5, 2), (6, 74)])
def test_a_stored_plan_keeps_the_distances_that_it_ran_with(tmp_path, plan_format, trip_ms):
    record = make_plan({"nodes": 3, "zones": ["us-east-1a", "eu-west-1a"]}).to_json()
    path = tmp_path / "plan.json"
    path.write_text(json.dumps({**record, "format": plan_format}))
    plan = read_plan(path)
    assert plan.round_trips["us-east-1a", "eu-west-1a"] == trip_ms * MILLISECOND_NS
    path.write_text(json.dumps(plan.to_json()))
    assert read_plan(path) == plan


@pytest.mark.parametrize(
    ("changes", "target", "start"),
    [
        ({"nodes": 5}, "n1", 'cluster.nodes: with 5 nodes, the zone "Frankfurt-c" has none'),
        ({}, "Virginia-d", 'fault[1].target: "Virginia-d" is not a node, zone or region, expected'),
        ({"zones": 26}, "n1", "cluster.zones: 26 zones in each region are too many"),
        ({"zones": ["us-east-1a", "b"]}, "n1", 'cluster.zones: the name "b" does not say'),
        ({"zones": ["us-east-1a", "eu-west-1a"]}, "n1", 'cluster.zones: "eu-west-1a" is in'),
        ({"zones": ["us-east-1a"]}, "n1", 'cluster.zones: no zone is in "Frankfurt"'),
        (
            {"regions": ["Virginia"], "zones": ["us-east-1a", "us-east4-a"]},
            "n1",
            "cluster.zones: the zones of two providers",
        ),
        ({"regions": ["a", "a-b"]}, "n1", 'cluster.zones: "a-b" would be the name of both'),
        (
            {"regions": ["a", "a-b"], "zones": ["b-c", "c"]},
            "n1",
            'cluster.zones: "a-b-c" would be a zone of both',
        ),
        ({"round_trips": {"Virginia-d": {"Virginia-a": "1ms"}}}, "n1", "cluster.round_trips: "),
    ],
)
def test_each_error_is_reported_once_at_its_key(changes, target, start):
    with pytest.raises(ConfigError) as error:
        make_plan(TWO_BY_THREE | changes, {"target": target})
    [problem] = error.value.problems
    assert problem.startswith(f"nested.toml: {start}")
