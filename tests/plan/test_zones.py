"""``cluster.zones`` alone works like regions that are close together."""

from dataclasses import replace

import pytest

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.history import Outcome
from replication.plan.load import load_scenario, read_plan
from replication.plan.outline import label_fault, outline_setup
from replication.plan.regions import ZONE_ROUND_TRIP_NS
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.report.storage.run_file import write_json
from replication.running.simulation.execute import simulate

NAMES = ["zone-1", "zone-2", "zone-3"]
EQUAL_REGIONS = {
    "regions": NAMES,
    "round_trips": {"zone-1": {"zone-2": "2ms", "zone-3": "2ms"}, "zone-2": {"zone-3": "2ms"}},
}


def make_plan(cluster, target="", dynamo=(), **workload):
    tables = {
        "run": {"duration": "600ms", "warmup": "0s", "settle": "100ms"},
        "cluster": {"nodes": 6, **cluster},
        "leaderless": {"dynamo": dict(dynamo)},
        "workload": {"arrival": {"kind": "open", "rate": "40/s"}, **workload},
        "fault": [{"kind": "kill", "target": target, "at": "100ms"}] if target else [],
    }
    return read_scenario(tables, "zones", "zones.toml").plan


def error_of(cluster, **others):
    with pytest.raises(ConfigError) as error:
        make_plan(cluster, **others)
    [problem] = error.value.problems
    return problem.removeprefix("zones.toml: ")


@pytest.mark.parametrize(
    ("zones", "names"), [(3, NAMES), (["us-east-1a", "us-east-1b"],) * 2, (["1", "2", "1"],) * 2]
)
def test_zones_are_assigned_round_robin_and_have_the_default_round_trip(zones, names):
    plan = make_plan({"zones": zones})
    assert [plan.placement.zones[node] for node in plan.nodes] == (3 * names)[:6]
    assert {rule.delay_ns for rule in plan.region_delay_rules()} == {ZONE_ROUND_TRIP_NS // 2}


def test_a_round_trip_overrides_the_default_of_its_pair_in_any_letter_case():
    plan = make_plan({"zones": 3, "round_trips": {"Zone-3": {"zone-1": "0.5ms"}}})
    assert plan.round_trips["zone-1", "zone-3"] == MILLISECOND_NS // 2
    assert plan.round_trips["zone-1", "zone-2"] == ZONE_ROUND_TRIP_NS


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
@pytest.mark.parametrize(("target", "route"), [("zone-2", "follow"), ("leader-region", "plain")])
def test_zones_give_the_history_of_the_equivalent_regions(family, target, route):
    zones, regions = (
        simulate(make_plan(cluster, target, route=route), family).history
        for cluster in ({"zones": 3}, EQUAL_REGIONS)
    )
    assert len(zones.operations) > 10
    assert zones.operations == regions.operations
    assert zones.regions == regions.regions


def test_dynamo_serves_every_key_without_a_zone_because_its_replicas_are_spread():
    def failures(**dynamo):
        plan = make_plan({"zones": 3}, "zone-2", dynamo)
        operations = simulate(plan, Family.LEADERLESS, load_only=True).history.operations
        return sum(op.outcome is not Outcome.OK for op in operations)

    assert failures() == 0 < failures(spread_replicas=False)


def test_a_local_level_counts_the_replicas_of_all_zones():
    levels = {"leaderless": {"put": "local-quorum"}}
    plan = make_plan({"zones": 3}, consistency=levels)
    choice = plan.backends[Family.LEADERLESS]
    promises = load_backend(choice.path).promises(choice.settings, len(plan.nodes))
    assert (promises.n, promises.n_per_region) == (3, 0)
    assert not any(client.local_nodes for client in plan.clients)


@pytest.mark.parametrize("nodes", [3, 6])
def test_the_zone_of_the_leader_has_two_names(nodes):
    cluster = {"zones": 3, "nodes": nodes}
    assert make_plan(cluster, "leader-zone").faults == make_plan(cluster, "leader-region").faults


def test_labels_name_zones_only_if_the_scenario_has_them():
    for cluster, noun in (({"zones": 3}, "zone"), (EQUAL_REGIONS, "region")):
        plan = make_plan(cluster, "leader-region")
        outline = outline_setup(plan)
        assert (outline.place_noun, outline.cluster[0]) == (noun, f"6 nodes in 3 {noun}s")
        assert label_fault(plan.faults[0], plan) == f"leader's {noun} is lost"


@pytest.mark.parametrize("name", ["leader", "Follower", "all", "majority", "n1", "c1"])
def test_a_zone_that_is_named_like_a_role_or_a_node_is_a_target_of_its_own(name):
    cluster = {"zones": ["a", "b", name], "round_trips": {name: {"a": "4ms"}}}
    plan = make_plan(cluster, f"zone {name}")
    assert plan.round_trips[f"zone {name}", "a"] == 4 * MILLISECOND_NS
    assert label_fault(plan.faults[0], plan) == f"zone {name} is lost"
    [fault] = simulate(plan, Family.LEADERLESS, load_only=True).history.faults
    assert list(fault.nodes) == ["n3", "n6"]


@pytest.mark.parametrize("name", ["leader", "majority", "leader-region", "n1"])
def test_such_a_zone_leaves_the_name_to_the_role_or_the_node(name):
    plans = [make_plan({"zones": ["a", "b", last]}, name) for last in (name, "c")]
    assert plans[0].faults == plans[1].faults


def test_a_stored_plan_keeps_its_zones(tmp_path):
    plan = make_plan({"zones": 3}, "zone-1")
    write_json(tmp_path / "plan.json", plan.to_json())
    assert read_plan(tmp_path / "plan.json") == plan != replace(plan, zones=())


@pytest.mark.parametrize(
    ("cluster", "others", "start"),
    [
        ({"zones": 0}, {"target": "zone-1"}, "cluster.zones: 0 is too small"),
        ({"zones": 10**9}, {}, "cluster.zones: 1000000000 is too large"),
        ({"zones": [*map(str, range(51))]}, {}, "cluster.zones: 51 zones are too many"),
        ({"zones": "3"}, {}, 'cluster.zones: "3" is text'),
        ({"zones": True}, {}, "cluster.zones: true cannot be used"),
        ({"zones": ["us-east-1", "Tokyo"]}, {}, 'cluster.zones: "us-east-1" and "Tokyo" are'),
        ({"zones": 2, "round_trips": {"a": {"zone-1": "1ms"}}}, {}, 'cluster.round_trips: "a" is'),
        ({"zones": 3}, {"target": "zone-4"}, 'fault[1].target: "zone-4" is not a node or zone'),
        ({}, {"target": "zone-1"}, 'fault[1].target: "zone-1" is a zone, but'),
        ({}, {"target": "leader-zone"}, 'fault[1].target: "leader-zone" is a zone, but'),
        ({"zones": 3}, {"dynamo": {"per_region": True}}, "leaderless.dynamo.per_region: zones"),
    ],
)
def test_each_error_is_reported_once_at_its_key(cluster, others, start):
    assert error_of(cluster, **others).startswith(start)


def test_zones_replace_the_regions_of_a_scenario_only_if_those_are_removed():
    assert len({*load_scenario("wan-three-regions", ["zones=3", "nodes=9"]).plan.zones}) == 9
    plan = load_scenario("wan-three-regions", ["zones=3", "cluster.regions=[]"]).plan
    assert (plan.regions, plan.zones) == ((), tuple(NAMES))


@pytest.mark.parametrize(
    ("regions", "is_suggested"),
    [
        (["us-east-1a", "us-east-1b"], True),
        (["az1", "az2"], True),
        (["us-east-1a", "eu-west-1a"], True),
        (["Lima", "Oslo"], False),
    ],
)
def test_regions_that_look_like_zones_get_the_suggestion_of_zones(regions, is_suggested):
    with pytest.raises(ConfigError) as error:
        make_plan({"regions": regions})
    assert any("cluster.regions:" in problem for problem in error.value.problems) == is_suggested
