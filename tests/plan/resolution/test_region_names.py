"""Region names in scenarios, and regions as fault targets."""

import tomllib
from dataclasses import replace
from random import Random

import pytest

from replication.history import History, Outcome, Phase
from replication.plan.describe import describe
from replication.plan.faults import UnresolvableTarget, resolve
from replication.plan.model import ClusterView, ResolvedFault
from replication.plan.plan import Plan
from replication.plan.regions import REGION_ALIASES, find_region
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.scenarios import validation_errors

MS = 1_000_000
CODES = '["eu-central", "eu-west", "us-east"]'
CITIES = '["Frankfurt", "Dublin", "Virginia"]'


def shop(fault: str = "", regions: str = CITIES, cluster: str = "nodes = 6") -> str:
    """Return a scenario with n1 and n4 in the first region, n2 and n5 in the second."""
    faults = f'fault = [{{ at = "1s", {fault} }}]' if fault else ""
    return f"""
        title = "A shop loses a region"
        question = "What do its customers see?"
        run = {{ duration = "3s", warmup = "500ms", settle = "2s" }}
        cluster = {{ {cluster}, regions = {regions} }}
        {faults}
        [workload]
        clients = 6
        arrival = {{ kind = "open", rate = "15/s" }}
        keys = {{ count = 8 }}
    """


def plan_of(text: str) -> Plan:
    return read_scenario(tomllib.loads(text), "shop", "shop.toml").plan


def resolved(
    fault: str, members: tuple[str, ...] = (), cluster: str = "nodes = 6"
) -> ResolvedFault:
    plan = plan_of(shop(fault, cluster=cluster))
    nodes = members or plan.nodes
    view = ClusterView(
        Family.LEADER, True, nodes, frozenset(nodes), "n2", plan.homes, placement=plan.placement
    )
    return resolve(plan.faults[0], view, Random(1))


def links(fault: ResolvedFault) -> set[tuple[str, str]]:
    return {(rule.source, rule.destination) for rule in fault.links}


@pytest.mark.parametrize(
    "regions",
    [CITIES, '["FRANKFURT", "ireland", "us-east-1"]', '["EU-Central", "dublin", "eastus"]'],
)
def test_aliases_have_the_distances_of_their_regions(regions: str) -> None:
    assert (
        plan_of(shop(regions=regions)).region_delay_rules()
        == plan_of(shop(regions=CODES)).region_delay_rules()
    )


def test_a_region_keeps_its_first_spelling() -> None:
    plan = plan_of(shop(regions='["Frankfurt", "Dublin", "eu-central"]'))
    assert plan.regions == ("Frankfurt", "Dublin", "Frankfurt")


@pytest.mark.parametrize("regions", [CODES, CITIES])
@pytest.mark.parametrize(
    "pair", ["frankfurt.DUBLIN", "Dublin.Frankfurt", "eu-west.eu-central", "eu-central.eu-west"]
)
def test_a_round_trip_overrides_the_table_in_both_directions(regions: str, pair: str) -> None:
    plan = plan_of(shop(regions=regions, cluster=f'nodes = 3, round_trips.{pair} = "10ms"'))
    delays = {(rule.source, rule.destination): rule.delay_ns for rule in plan.region_delay_rules()}
    assert delays["n1", "n2"] == delays["n2", "n1"] == 5 * MS
    assert delays["n1", "n3"] == 95 * MS // 2


def test_aliases_with_a_round_trip_between_them_are_two_regions() -> None:
    cluster = 'nodes = 3, round_trips.Dublin.Ireland = "4ms"'
    plan = plan_of(shop('kind = "kill", target = "Ireland"', '["Dublin", "Ireland"]', cluster))
    assert plan.regions == ("Dublin", "Ireland")
    assert plan.faults[0].targets[Family.LEADER] == "Ireland"


@pytest.mark.parametrize(
    "target",
    [
        'target = "Frankfurt"',
        'target = "eu-central"',
        'target = ["frankfurt", "n4"]',
        'target = { leader = "FRANKFURT", leaderless = "n2" }',
        'sides = [["eu-central-1"]]',
        'sides = [["Frankfurt"], ["Dublin", "virginia"]]',
    ],
)
def test_a_partition_isolates_a_region_with_its_clients(target: str) -> None:
    fault = resolved(f'kind = "partition", {target}')
    assert fault.sides[0] == ("n1", "n4", "c1", "c4")
    assert links(fault) == links(resolved('kind = "partition", target = ["n1", "n4"]'))
    assert {("n1", "n2"), ("c4", "n3"), ("c2", "n4")} <= links(fault)
    assert not {("n1", "n4"), ("c1", "n4"), ("n2", "n3")} & links(fault)


def test_a_client_listed_by_name_leaves_the_side_of_its_region() -> None:
    fault = resolved('kind = "partition", sides = [["c1", "Dublin"], ["Frankfurt"]]')
    assert fault.sides[:2] == (("n2", "n5", "c1", "c2", "c5"), ("n1", "n4", "c4"))


def test_total_loss_on_a_region_drops_the_same_links_as_its_partition() -> None:
    loss = resolved('kind = "loss", loss = "100%", target = "Frankfurt"')
    assert links(loss) == links(resolved('kind = "partition", target = "Frankfurt"'))
    assert loss.words == "drop 100% of the messages on every link from or to Frankfurt"


def test_duplication_on_a_region_spares_clients_and_inner_links() -> None:
    outbound = {(inside, other) for inside in ("n1", "n4") for other in ("n2", "n3", "n5", "n6")}
    fault = resolved('kind = "duplicate", duplicate = 0.1, target = "Frankfurt"')
    assert links(fault) == outbound | {(other, inside) for inside, other in outbound}


@pytest.mark.parametrize("kind", ["kill", "stop", "restart", "pause", "wipe"])
def test_a_node_fault_affects_every_node_of_the_region(kind: str) -> None:
    assert resolved(f'kind = "{kind}", target = ["Dublin", "n1"]').nodes == ("n1", "n2", "n5")


def test_leadership_is_transferred_to_a_follower_in_the_region() -> None:
    assert resolved('kind = "transfer", target = "Dublin"').nodes == ("n5",)


def test_a_region_means_its_current_members() -> None:
    partition, cluster = 'kind = "partition", target = "Frankfurt"', "nodes = 6, spares = 1"
    fault = resolved(partition, ("n2", "n3", "n4", "n5", "n6", "n7"), cluster)
    assert fault.sides[0] == ("n4", "n7", "c1", "c4")
    with pytest.raises(UnresolvableTarget, match="no member of the cluster is in Frankfurt"):
        resolved(partition, ("n2", "n3", "n5"))


def test_the_description_names_the_region() -> None:
    text = " ".join(describe(plan_of(shop('kind = "wipe", target = ["dublin", "us-east"]'))))
    assert "kill the nodes in Dublin, Virginia and wipe" in text


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (shop('kind = "kill", target = "Frankfrut"'), 'did you mean "Frankfurt"?'),
        (shop('kind = "kill", target = "us-eats"', CODES), 'did you mean "us-east"?'),
        (shop('kind = "kill", target = "dublim"', CODES), 'did you mean "Dublin"?'),
        (shop('kind = "kill", target = "leder"'), 'did you mean "leader"?'),
        (shop('kind = "kill", target = "Tokyo"'), '"Tokyo" is not in cluster.regions'),
        (shop('kind = "kill", target = "Tokyo"', "[]"), "cluster.regions is not set"),
        (
            shop(
                'kind = "kill", target = "Paris"',
                '["London", "Dublin", "Tokyo", "Paris"]',
                "nodes = 3",
            ),
            "no node is in",
        ),
        (shop('kind = "leave", target = "Dublin"'), '"Dublin" has 2 nodes, expected "n2" or "n5"'),
        (shop(f'kind = "partition", target = {CITIES}'), "the target includes every node"),
        (shop('kind = "loss", loss = 0.1, target = "Paris"', '["Paris"]'), "no links to other"),
        (shop(f'kind = "partition", sides = [{CITIES}]'), "all nodes are on one side"),
        (shop('kind = "partition", sides = [["Dublin"], ["n5"]]'), "part of another side"),
        (shop('kind = "partition", sides = [["Dubln"]]'), 'did you mean "Dublin"?'),
        (shop(regions='["Dublin", "Frankfrut"]'), '{ Frankfrut = { Dublin = "?ms" } }'),
    ],
    ids=lambda value: "" if "\n" in value else value,
)
def test_an_unusable_region_is_reported_once(text: str, error: str) -> None:
    (message,) = validation_errors(text)
    assert error in message


@pytest.mark.parametrize(
    ("name", "region"),
    [
        ("us-west-1", "us-california"),
        ("US-West-1", "us-california"),
        ("us_west_1", "us-california"),
        ("West US", "us-california"),
        ("us-west1", "us-west"),
        ("us-west-2", "us-west"),
        ("West US 2", "us-west"),
        ("US East 1", "us-east"),
        ("eu-west1", "eu-west"),
        ("europe-west-3", "eu-central"),
        ("us-east1", None),
        ("us-west2", None),
        ("uswest1", "us-west"),
        ("USEast1", "us-east"),
        ("uswest2", "us-west"),
        ("us-east-2", None),
        ("eastus2", None),
    ],
)
def test_a_spelling_never_selects_another_place(name: str, region: str | None) -> None:
    assert find_region(name) == region


def test_every_alias_selects_its_own_region() -> None:
    for region, aliases in REGION_ALIASES.items():
        assert {find_region(name.upper()) for name in (region, *aliases)} == {region}


@pytest.mark.parametrize(
    ("regions", "target", "delay_ns"),
    [
        ('["us-west1", "us-west-1", "Tokyo"]', "California", 31 * MS // 2),
        ('["us-east-1", "us-east4", "Tokyo"]', "US-EAST4", 0),
        ('["Virginia", "eastus", "Tokyo", "us-east-1"]', "Tokyo", None),
    ],
)
def test_the_loss_of_a_region_spares_its_neighbours(
    regions: str, target: str, delay_ns: int | None
) -> None:
    plan = plan_of(shop(f'kind = "kill", target = "{target}"', regions, "nodes = 4"))
    assert len(set(plan.regions)) == 3
    lost = plan.faults[0].targets[Family.LEADER]
    assert sum(plan.placement.regions[node] == lost for node in plan.nodes) == 1
    delays = {(rule.source, rule.destination): rule.delay_ns for rule in plan.region_delay_rules()}
    assert delays.get(("n1", "n2")) == delay_ns


def test_a_city_with_regions_of_two_providers_is_no_target() -> None:
    text = shop('kind = "kill", target = "London"', '["eu-west-2", "uksouth", "Paris"]')
    assert len(validation_errors(text)) == 1


@pytest.mark.parametrize("unknown", ["eu-central-2", "us-east1", "Berlin", "New York"])
def test_the_line_in_the_error_makes_an_unknown_region_usable(unknown: str) -> None:
    regions = f'["Dublin", "{unknown}", "us-east-1", "Lima"]'
    (message,) = validation_errors(shop(regions=regions))
    assert "did you mean" not in message
    line = message[message.index("round_trips = ") :].replace("?", "20")
    plan = plan_of(shop(regions=regions, cluster=f"nodes = 4, {line}"))
    assert plan.round_trips[unknown, "Dublin"] == plan.round_trips[unknown, "Lima"] == 20 * MS


@pytest.mark.parametrize("target", ["eu-central-2", "us-east-2", "Berlin"])
def test_no_other_region_is_suggested_for_an_unknown_target(target: str) -> None:
    (message,) = validation_errors(shop(f'kind = "kill", target = "{target}"'))
    assert "did you mean" not in message


def shop_history(regions: str, target: str, family: Family) -> History:
    plan = plan_of(shop(f'kind = "partition", for = "1500ms", target = {target}', regions))
    return simulate(plan, family).history


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_nodes_region_and_city_give_the_same_history(family: Family) -> None:
    by_nodes = shop_history(CODES, '["n1", "n4"]', family)
    assert by_nodes.faults[0].effective
    assert any(
        op.phase is Phase.LOAD and op.outcome is not Outcome.OK for op in by_nodes.operations
    )
    for regions, target in ((CODES, '"eu-central"'), (CITIES, '"Frankfurt"')):
        history = shop_history(regions, target, family)
        assert history.operations == by_nodes.operations
        assert replace(history.faults[0], words="") == replace(by_nodes.faults[0], words="")
