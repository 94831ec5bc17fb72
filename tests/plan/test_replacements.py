"""A replacement is in the region and the zone of the node that it replaces."""

import pytest

from replication.errors import ConfigError
from replication.history import Outcome, Phase
from replication.plan.describe import describe
from replication.plan.outline import outline_setup
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate
from replication.values.placement import parse_regions

CITIES = ["London", "Paris", "Frankfurt"]
NESTED = {"nodes": 4, "regions": CITIES[:2], "zones": 2}


def make_plan(*faults, **cluster):
    tables = {
        "run": {"duration": "2s", "warmup": "0s", "settle": "1s"},
        "cluster": {"nodes": 3, "spares": len(faults), "regions": CITIES, **cluster},
        "workload": {"arrival": {"kind": "open", "rate": "20/s"}, "keys": {"count": 5}},
        "fault": [
            {"kind": "replace", "at": f"{300 * number}ms", **fault}
            for number, fault in enumerate(faults, 1)
        ],
    }
    return read_scenario(tables, "replace", "replace.toml").plan


def places_of_spares(plan):
    return {spare: plan.placement.places_of(spare) for spare in plan.spares}


@pytest.mark.parametrize(
    ("faults", "cluster", "places"),
    [
        ([{"target": "n2"}], {}, {"n4": ["Paris"]}),
        ([{"target": "Frankfurt"}], {}, {"n4": ["Frankfurt"]}),
        ([{"target": "n3"}, {"target": "n4"}], {}, {"n4": ["Frankfurt"], "n5": ["Frankfurt"]}),
        ([{"target": "n3"}, {"target": "Frankfurt"}], {}, {n: ["Frankfurt"] for n in ("n4", "n5")}),
        ([{"kind": "join"}, {"target": "n4"}], {}, {"n4": ["London"], "n5": ["London"]}),
        ([{"target": "n4"}], NESTED, {"n5": ["Paris-b", "Paris"]}),
        ([{"target": "n3"}], {"regions": [], "zones": 3}, {"n4": ["zone-3"]}),
        ([{"target": "leader"}], {"regions": []}, {"n4": []}),
        (
            [{"target": {"leader": "n2", "leaderless": "n3"}}],
            {},
            {"n4": ["Paris"], "n5": ["Frankfurt"]},
        ),
        (
            [{"target": "leader"}, {"kind": "join"}],
            {"regions": CITIES[:2]},
            {"n4": ["London"], "n5": ["London"], "n6": ["Paris"]},
        ),
    ],
)
def test_there_is_a_spare_wherever_a_replaced_node_may_be(faults, cluster, places):
    plan = make_plan(*faults, **cluster)
    assert places_of_spares(plan) == places
    assert plan.started_nodes_max == len(plan.nodes) + len(faults)


def test_dynamo_knows_the_region_of_every_spare():
    plan = make_plan({"target": "random"}, nodes=5)
    regions = parse_regions(plan.backends[Family.LEADERLESS].settings.region_members)
    assert regions == (("n1", "n4", "n6"), ("n2", "n5", "n7"), ("n3", "n8"))
    assert [plan.placement.regions[spare] for spare in ("n6", "n7", "n8")] == CITIES


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
@pytest.mark.parametrize("target", ["n3", "leader", "follower"])
def test_the_cluster_has_the_same_places_after_a_replacement(family, target):
    plan = make_plan({"target": target})
    history = simulate(plan, family).history
    [fault] = history.faults
    [old], new = fault.nodes, history.nodes[-1]
    assert fault.effective
    assert history.regions[new] == history.regions[old]
    assert fault.words.endswith(f"{new} in {history.regions[old]}")
    # Every quorum still spans two regions, of which London and Paris are the closest.
    writes = [
        op.complete_ns - op.invoke_ns
        for op in history.operations
        if op.phase is Phase.LOAD and op.kind.is_write and op.outcome is Outcome.OK
        if op.invoke_ns > fault.healed_ns
    ]
    assert min(writes) >= 11 * MILLISECOND_NS


def test_a_fault_cannot_name_a_spare_that_may_not_be_the_replacement():
    with pytest.raises(ConfigError, match=r"fault\[2\].target: n4 may never join"):
        make_plan({"target": "leader"}, {"kind": "kill", "target": "n4"})
    make_plan({"target": "leader"}, {"kind": "kill", "target": "n4"}, regions=[])


def test_the_description_and_the_summary_give_the_places_of_the_spares_and_the_round_trips():
    plan = make_plan({"target": "n3"}, {"kind": "join"})
    spares = "spare nodes n4 in Frankfurt and n5 in Paris"
    assert spares in " ".join(describe(plan))
    assert outline_setup(plan).cluster[1:] == [spares, "round trips 11 ms to 17 ms"]
    assert outline_setup(make_plan(regions=[], zones=3)).cluster[1:] == ["round trip 2 ms"]
    assert outline_setup(make_plan(regions=[])).cluster == ["3 nodes"]
