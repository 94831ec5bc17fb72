"""Replicas are spread over the regions, and the clients over the nodes."""

from collections import Counter
from itertools import permutations, product
from typing import Any

import pytest

from leader.raft.membership import Configuration
from leader.sharded.placement import Placement
from leaderless.dynamo.ring import make_ring
from replication.errors import ConfigError
from replication.history import Outcome, Phase
from replication.plan.load import apply_overrides
from replication.plan.model import CLIENTS_MAX
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.values.placement import choose_replicas

TABLES: dict[str, Any] = {
    "title": "Six nodes in three regions",
    "question": "Where are the replicas and the clients?",
    "run": {"duration": "2500ms", "warmup": "0s", "settle": "1s"},
    "cluster": {"nodes": 6, "regions": ["London", "Dublin", "Paris"]},
    "workload": {
        "arrival": {"kind": "open", "rate": "30/s", "spacing": "constant"},
        "mix": {"put": 1},
        "keys": {"count": 40},
    },
}
KEYS = [f"key-{number}" for number in range(200)]


def plan(*overrides: str) -> Plan:
    tables, problems = apply_overrides(TABLES, overrides)
    assert not problems
    return read_scenario(tables, "placement", "placement.toml").plan


def fewest_regions_of_a_key(chosen: Plan) -> int:
    settings = chosen.backends[Family.LEADERLESS].settings
    ring = make_ring(chosen.nodes, settings.partitions, settings.n, spread=settings.spread_regions)
    region = chosen.placement.regions
    return min(len({region[node] for node in replicas}) for replicas in ring.preferences)


def test_no_region_gets_another_replica_while_one_with_a_free_node_has_fewer() -> None:
    regions = (("a1", "a2", "a3"), ("b1", "b2"), ("c1",))
    nodes = [node for region in regions for node in region]
    for candidates, count in product(permutations(nodes), range(1, 7)):
        chosen = choose_replicas(candidates, count, regions)
        assert len(chosen) == count
        assert chosen[0] == candidates[0]
        counts = {region: len({*chosen} & {*region}) for region in regions}
        for region, replicas in counts.items():
            assert replicas == len(region) or replicas >= max(counts.values()) - 1


@pytest.mark.parametrize("nodes", range(3, 10))
def test_dynamo_has_a_replica_of_every_key_in_each_of_three_regions(nodes: int) -> None:
    assert fewest_regions_of_a_key(plan(f"cluster.nodes={nodes}")) == 3


@pytest.mark.parametrize(
    ("overrides", "is_spread"),
    [
        (["cluster.leaderless=like:dynamo"], True),
        (["cluster.leaderless=like:cassandra"], True),
        (["cluster.leaderless=like:riak"], True),
        (["cluster.leaderless=like:voldemort"], False),
        (["leaderless.dynamo.spread_replicas=false"], False),
    ],
)
def test_models_and_files_keep_their_own_placement(overrides: list[str], is_spread: bool) -> None:
    assert (fewest_regions_of_a_key(plan(*overrides)) == 3) is is_spread


def test_the_regions_of_the_spread_must_list_every_node_once() -> None:
    with pytest.raises(ConfigError, match="region_members"):
        plan('leaderless.dynamo.region_members="n1 n2 n3, n3 n4 n5 n6"')


@pytest.mark.parametrize("round_robin", [(), KEYS])
def test_sharded_raft_has_a_replica_of_every_range_in_each_region(round_robin: list[str]) -> None:
    chosen = plan("cluster.nodes=7", "cluster.leader=sharded", "leader.sharded.replicas=3")
    placement = Placement(3, round_robin, chosen.backends[Family.LEADER].settings.spread_regions)
    for name in KEYS:
        voters = placement.of(name, Configuration(chosen.nodes)).voters
        assert sorted(chosen.placement.regions[node] for node in voters) == sorted(chosen.regions)


def failed_writes(family: Family, since_ns: int, *overrides: str) -> int:
    """Count the unacknowledged writes that were due at least ``since_ns`` into the load."""
    result = simulate(plan(*overrides), family)
    assert result.broken is None
    start_ns = result.history.load_start_ns + since_ns
    load = [op for op in result.history.operations if op.phase is Phase.LOAD]
    late = [op for op in load if op.intended_ns >= start_ns]
    assert late
    return sum(op.outcome is not Outcome.OK for op in late)


@pytest.mark.long
def test_a_strict_quorum_survives_the_loss_of_a_region() -> None:
    loss = 'fault=[{kind="kill", target="Dublin", at="200ms"}]'
    assert failed_writes(Family.LEADERLESS, 10**9, loss) == 0
    assert failed_writes(Family.LEADERLESS, 10**9, loss, "leaderless.dynamo.spread_replicas=false")


@pytest.mark.long
@pytest.mark.parametrize("ring_changes", ["joint", "eager"])
def test_replicas_stay_spread_when_a_node_joins(ring_changes: str) -> None:
    faults = 'fault=[{kind="join", at="300ms"}, {kind="kill", target="London", at="4s"}]'
    overrides = ("cluster.spares=1", "run.duration=6s", faults)
    setting = f"leaderless.dynamo.ring_changes={ring_changes}"
    assert failed_writes(Family.LEADERLESS, 5 * 10**9, *overrides, setting) == 0


@pytest.mark.long
@pytest.mark.parametrize("round_robin", ["true", "false"])
def test_every_range_survives_the_loss_of_a_region(round_robin: str) -> None:
    ranges = ", ".join(f"k{number:04d}" for number in range(1, 40, 5))
    overrides = (
        *("cluster.nodes=7", "cluster.leader=sharded", "run.duration=7s"),
        f'leader.sharded={{replicas=3, split_at="{ranges}", round_robin={round_robin}}}',
        'fault=[{kind="kill", target="London", at="3s"}]',
    )
    assert failed_writes(Family.LEADER, 6 * 10**9, *overrides) == 0


@pytest.mark.long
@pytest.mark.parametrize("nodes", [3, 4, 7])
@pytest.mark.parametrize(
    "setting",
    [
        "workload.arrival.rate=1/s",
        "workload.arrival.rate=17/s",
        "workload.arrival.rate=50000/s",
        "run.operation_timeout=3300ms",
        'workload.arrival={kind="closed"}',
    ],
)
def test_every_node_is_the_home_of_equally_many_clients(nodes: int, setting: str) -> None:
    chosen = plan(f"cluster.nodes={nodes}", "run.duration=100ms", setting)
    homes = Counter(chosen.homes.values())
    assert homes == dict.fromkeys(chosen.nodes, homes["n1"])
    assert len(chosen.clients) <= CLIENTS_MAX


def test_a_list_of_home_nodes_sets_the_shares() -> None:
    homes = Counter(plan('workload.placement=["n1", "n2", "n1"]').homes.values())
    assert homes == {"n1": 2 * homes["n2"], "n2": homes["n2"]}


def test_a_stated_number_of_clients_is_kept() -> None:
    assert len(plan("workload.clients=7").clients) == 7
    assert len(plan("workload.initial_clients=7").clients) == 7


def test_rounding_gives_no_own_key_a_second_writer() -> None:
    own = ('workload.arrival={kind="closed"}', 'workload.keys={count=10, pick="own"}')
    assert len(plan("cluster.nodes=3", *own).clients) == 9


def test_every_region_sends_the_same_number_of_requests() -> None:
    chosen = plan("cluster.nodes=3", "workload.arrival.rate=18/s", "run.duration=2s")
    history = simulate(chosen, Family.LEADERLESS).history
    load = [op for op in history.operations if op.phase is Phase.LOAD]
    assert Counter(chosen.placement.regions[op.client] for op in load) == dict.fromkeys(
        chosen.regions, 12
    )
