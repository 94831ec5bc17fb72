"""``decide`` chooses products for zones as for one data centre, and also isolates a zone."""

from dataclasses import replace

import pytest

from replication.addons.decide.candidates import candidates
from replication.addons.decide.conclusion import describe_zones, product_names
from replication.addons.decide.needs import Needs, make_needs
from replication.addons.decide.page import render_page
from replication.addons.decide.products import configured_products
from replication.addons.decide.recommend import Advice, advise
from replication.addons.decide.sizing import size_cluster
from replication.addons.decide.trials import PARTITION, scenario_tables, trial_names
from replication.errors import ConfigError
from replication.plan.faults import parse_target
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family
from tests.support.advice_sample import design_of, fake_source

CART = {"keys": 10**6, "longest_outage": "1s", "can_merge": True, "may_read_stale": True}


def three_regions(a_to_b: str, to_c: str) -> dict[str, object]:
    round_trips = {"a": {"b": a_to_b, "c": to_c}, "b": {"c": to_c}}
    return {"regions": ["a", "b", "c"], "round_trips": round_trips}


def advice_of(needs: Needs) -> Advice:
    return advise(needs, fake_source(needs, candidates(needs)), lambda *_: None)


@pytest.mark.parametrize(
    "places", [{"zones": 3}, {"zones": ["east", "west"]}, three_regions("1ms", "1.2ms")]
)
def test_a_cart_in_zones_gets_siblings_and_the_products_of_one_data_centre(places) -> None:
    needs = make_needs(CART | places, "needs.toml")
    advice = advice_of(needs)
    assert [design.key for design in advice.recommended] == ["quorum-merged"]
    assert product_names(advice, advice.recommended) == "Riak KV"
    assert "Across regions" not in render_page(advice)
    assert PARTITION in trial_names(needs)
    local = make_needs(CART, "needs.toml")
    for design, local_design in zip(candidates(needs), candidates(local), strict=True):
        assert configured_products(needs, design) == configured_products(local, local_design)


@pytest.mark.parametrize(
    ("a_to_b", "to_c", "sites", "isolated"),
    [
        ("1ms", "5ms", ["abc"], "a"),
        ("5ms", "70ms", ["ab", "c"], "ab"),
        ("5.1ms", "70ms", ["a", "b", "c"], "a"),
    ],
)
def test_near_regions_are_one_site_which_the_advice_says(a_to_b, to_c, sites, isolated) -> None:
    needs = make_needs(three_regions(a_to_b, to_c), "needs.toml")
    assert ["".join(site) for site in needs.sites] == sites
    assert any("count as zones" in text for text in describe_zones(needs)) == (len(sites) < 3)
    tables = scenario_tables(needs, design_of(needs, "quorum-last"), PARTITION)
    [fault] = read_scenario(tables, "x", "x").plan.faults
    assert "".join(parse_target(fault.targets[Family.LEADERLESS]).arguments) == isolated


def test_a_cluster_for_each_region_is_counted_once_for_near_regions() -> None:
    needs = make_needs(three_regions("1ms", "70ms"), "needs.toml")
    design = design_of(needs, "leaders-merged")
    [riak] = [one for one in configured_products(needs, design) if one.name == "Riak KV"]
    assert size_cluster(needs, design, riak).machines == 10


def test_the_trials_have_the_zones_and_their_round_trips() -> None:
    needs = make_needs({"zones": 3, "round_trips": {"zone-1": {"zone-2": "1ms"}}}, "needs.toml")
    plan = read_scenario(scenario_tables(needs, candidates(needs)[0], PARTITION), "x", "x").plan
    assert (plan.place_noun, plan.zones) == ("zone", needs.zones)
    for distances_ns in (plan.round_trips, needs.distances_ns):
        trips_ns = [distances_ns["zone-1", other] for other in ("zone-2", "zone-3")]
        assert trips_ns == [MILLISECOND_NS, 2 * MILLISECOND_NS]


def test_a_single_zone_is_one_data_centre() -> None:
    needs = make_needs({"zones": 1}, "needs.toml")
    assert trial_names(needs) == trial_names(replace(needs, zones=()))


@pytest.mark.parametrize(
    ("tables", "start"),
    [
        ({"zones": 3, "regions": ["Tokyo"]}, "zones and regions are both set"),
        ({"zones": ["us-east-1a", "eu-west-1a"]}, "zones are in us-east-1 and eu-west-1"),
        ({"zones": 0}, "zones: 0 cannot be used"),
        ({"zones": 10**9}, "zones: 1000000000 cannot be used"),
        ({"zones": True}, "zones: true cannot be used"),
        ({"zones": [1, 2]}, "zones: "),
        ({"zones": [*map(str, range(51))]}, "zones has 51 entries"),
        ({"zones": ["Paris", "Tokyo"]}, 'zones: "Paris" and "Tokyo" are different regions'),
        ({"zones": 2, "round_trips": {"a": {"zone-1": "1ms"}}}, 'round_trips: "a" is not a zone'),
    ],
)
def test_invalid_zones_are_refused(tables, start) -> None:
    with pytest.raises(ConfigError) as error:
        make_needs(tables, "needs.toml")
    [problem] = error.value.problems
    assert problem.startswith(f"needs.toml: {start}")
