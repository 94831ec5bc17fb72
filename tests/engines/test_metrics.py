"""What a figure of a real database may be due to, other than the database."""

from pathlib import Path

import pytest

from leader.redis import in_order
from leaderless.cassandra import Cassandra, CassandraSettings
from replication.api import load_scenario
from replication.backends.registry import load_backend
from replication.engines.attach.system import attached
from replication.engines.engine import Host
from replication.plan.faults import minority_with
from replication.plan.plan import Plan
from replication.protocol import Family

SECOND_NS = 1_000_000_000


def cassandra(nodes: int, **settings: int) -> Cassandra:
    hosts = {f"n{each}": Host(f"n{each}", "", "", Path()) for each in range(nodes)}
    return Cassandra(CassandraSettings(**settings), hosts)


@pytest.mark.parametrize(
    ("nodes", "settings", "alone"),
    [(3, {}, False), (3, {"r": 1}, True), (5, {"r": 1}, False), (3, {"n": 1, "r": 1}, False)],
)
def test_cassandra_asks_a_second_replica_unless_it_reads_its_own(
    nodes: int, settings: dict[str, int], alone: bool
) -> None:
    """Reads that wait for a node that has just died take all threads, and then writes stop too."""
    engine = cassandra(nodes, **settings)
    assert ("speculative_retry = 'NEVER'" in engine.schema()[1]) is alone
    assert ("speculative_retry NEVER (default 99p)" in engine.conditions("")) is alone


def planned(scenario: str, leader: str, *overrides: str) -> Plan:
    return load_scenario(scenario, [f"cluster.leader={leader}", *overrides]).plan


def test_the_machine_of_a_patroni_is_away_until_its_leader_has_been_replaced() -> None:
    """Patroni replaces a leader that is silent for 30 s; one that is back after 10 s goes on."""
    usual, slow = planned("real-crash", "etcd"), planned("real-crash", "patroni")
    (short,), (long,) = usual.faults, slow.faults
    assert short.until_ns is not None
    assert long.until_ns is not None
    assert short.until_ns - short.at_ns == 10 * SECOND_NS
    assert long.until_ns - long.at_ns == 40 * SECOND_NS
    assert usual.expectations
    sides = {each.side for each in slow.expectations}
    assert sides == {Family.LEADERLESS}, "the author had ten seconds in mind"
    assert "4 times as long as in the scenario, since it takes up to 33 s" in slow.remark
    assert not usual.remark
    assert planned("steady", "patroni").timing == planned("steady", "etcd").timing


@pytest.mark.parametrize("count", [6, 7, 8, 9, 10])
def test_a_minority_of_a_redis_cluster_has_one_voter_and_no_copy_of_its_keys(count: int) -> None:
    """Without most of the masters nobody is promoted, whatever the majority of all nodes is."""
    hosts = [Host(f"n{each}", "", "", Path()) for each in range(1, count + 1)]
    order = [each.node for each in in_order(hosts)]
    assert sorted(order) == sorted(each.node for each in hosts)
    voters, copies = order[: count // 2], order[count // 2 :]
    minority = minority_with("n1", [each.node for each in hosts])
    assert {*voters} & {*minority} == {"n1"}
    assert copies[1] not in minority


def test_a_failover_of_our_monitor_is_not_called_postgresql(tmp_path: Path) -> None:
    """It can't fence the old primary; whoever attaches a cluster of his own has no such monitor."""
    ours = load_backend("postgresql")
    assert ours.title == "PostgreSQL with our monitor"
    site = tmp_path / "shop.toml"
    site.write_text('engine = "postgresql"\nprefix = "x/"\nnodes = { n1 = "10.0.0.1" }\n')
    assert attached(str(site)).title == "PostgreSQL (shop)"


@pytest.mark.parametrize(
    ("name", "kept"), [("postgresql", False), ("patroni", False), ("etcd", True)]
)
def test_an_attached_cluster_is_not_held_to_settings_of_ours(
    name: str, kept: bool, tmp_path: Path
) -> None:
    """Both keep every acknowledged write as we set them up, and lose some as they ship."""
    site = tmp_path / "shop.toml"
    site.write_text(f'engine = "{name}"\nprefix = "x/"\nnodes = {{ n1 = "10.0.0.1" }}\n')
    for backend, durable in ((load_backend(name), True), (attached(str(site)), kept)):
        assert backend.promises(backend.settings_type(), 3).durable is durable
