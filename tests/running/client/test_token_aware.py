"""The route "token-aware": clients learn the ring, and send each request to a replica."""

from collections import Counter

import pytest

from leaderless.dynamo.ring import make_ring
from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.client.ring_cache import RingCache
from replication.running.simulation.execute import simulate

pytestmark = pytest.mark.long

NODES = tuple(f"n{number}" for number in range(1, 8))


def operations(scenario, route, *overrides, family=Family.LEADERLESS):
    plan = make_plan(load_scenario(scenario, [f"workload.route={route}", *overrides]), 1)
    history = simulate(plan, family).history
    return [each for each in history.operations if each.phase in (Phase.WARMUP, Phase.LOAD)]


def forwards_by_client(operations):
    return Counter(each.client for each in operations if each.first_node)


def test_a_client_is_forwarded_at_most_once_and_the_load_is_spread_over_all_nodes():
    short = "cluster.nodes=7", "workload.clients=28", "run.duration=2s"
    aware = operations("steady", "token-aware", *short)
    assert all(each.outcome is Outcome.OK for each in aware if each.phase is Phase.LOAD)
    assert max(forwards_by_client(aware).values()) == 1
    assert min(Counter(each.node for each in aware).values()) > len(aware) / 7 / 2
    unaware = operations("steady", "follow", *short)
    assert forwards_by_client(unaware).total() / len(unaware) == pytest.approx(4 / 7, abs=0.1)


@pytest.mark.parametrize("family", Family)
def test_the_route_changes_nothing_if_every_node_is_a_replica(family):
    short = "cluster.nodes=3", "run.duration=1200ms"
    runs = [
        operations("steady", route, *short, family=family) for route in ("token-aware", "follow")
    ]
    assert runs[0] == runs[1]


@pytest.mark.core_cases("add-and-remove-node")
@pytest.mark.parametrize("scenario", ["add-and-remove-node", "replace-node"])
def test_a_stale_ring_costs_a_forward_and_no_error(scenario):
    aware, unaware = (operations(scenario, route) for route in ("token-aware", "follow"))
    failed = [sum(each.outcome is not Outcome.OK for each in run) for run in (aware, unaware)]
    assert failed[0] <= failed[1]
    assert forwards_by_client(aware).total() < forwards_by_client(unaware).total() / 10
    assert not forwards_by_client(aware[-100:])
    assert {each.node for each in aware} == {each.node for each in unaware}


def test_an_older_ring_is_ignored():
    cache, old, new = RingCache(), make_ring(NODES[:4], 16, 3), make_ring(NODES, 16, 3)
    assert not cache.replicas("k")
    cache.update(new.to_message(2))
    cache.update(old.to_message(1))
    for key in map(str, range(50)):
        assert [*cache.replicas(key)] == [*new.preference_list(key)]
