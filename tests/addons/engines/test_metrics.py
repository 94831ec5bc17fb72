"""Adapter settings and scenario timing that could distort a database's results."""

from pathlib import Path

import pytest

from leader.databases.redis import cluster_creation_order
from leaderless.databases.cassandra import Cassandra, CassandraSettings
from replication.addons.engines.attach.system import attached
from replication.addons.engines.host import Host
from replication.api import load_scenario
from replication.backends.registry import load_backend
from replication.plan.faults import minority_containing
from replication.plan.plan import Plan
from replication.protocol import Family
from tests.support.notes import note_texts

SECOND_NS = 1_000_000_000


def cassandra(nodes: int, **settings: int) -> Cassandra:
    hosts = {f"n{number}": Host(f"n{number}", "", "", Path()) for number in range(nodes)}
    return Cassandra(CassandraSettings(**settings), hosts)


@pytest.mark.parametrize(
    ("nodes", "settings", "alone"),
    [(3, {}, False), (3, {"r": 1}, True), (5, {"r": 1}, False), (3, {"n": 1, "r": 1}, False)],
)
def test_cassandra_retries_speculatively_unless_it_reads_locally(
    nodes: int, settings: dict[str, int], alone: bool
) -> None:
    """Reads that wait for a crashed node occupy all threads, which blocks writes too."""
    engine = cassandra(nodes, **settings)
    assert ("speculative_retry = 'NEVER'" in engine.schema()[1]) is alone
    assert ("speculative_retry NEVER (default 99p)" in engine.conditions("")) is alone


def plan_with_leader(scenario: str, leader: str, *overrides: str) -> Plan:
    return load_scenario(scenario, [f"cluster.leader={leader}", *overrides]).plan


def test_patroni_crash_lasts_long_enough_for_a_failover() -> None:
    """Patroni fails over after 30 s; a leader that restarts after 10 s would stay the leader."""
    usual, slow = plan_with_leader("real-crash", "etcd"), plan_with_leader("real-crash", "patroni")
    (short,), (long,) = usual.faults, slow.faults
    assert short.until_ns is not None
    assert long.until_ns is not None
    assert short.until_ns - short.at_ns == 10 * SECOND_NS
    assert long.until_ns - long.at_ns == 40 * SECOND_NS
    assert usual.expectations
    sides = {expectation.side for expectation in slow.expectations}
    assert sides == {Family.LEADERLESS}, "the expectations assume a fault of 10 s"
    assert (usual.stretch, slow.stretch) == (1, 4)
    [omitted] = note_texts(slow.notes, "not-applicable")
    assert "Not evaluated for patroni: 1 expectation " in omitted
    assert not usual.notes
    assert plan_with_leader("steady", "patroni").timing == plan_with_leader("steady", "etcd").timing


@pytest.mark.parametrize("count", [6, 7, 8, 9, 10])
def test_redis_cluster_minority_has_one_master_and_no_replica_of_its_keys(count: int) -> None:
    """A failover needs a majority of the masters, not of all nodes."""
    hosts = [Host(f"n{number}", "", "", Path()) for number in range(1, count + 1)]
    order = [host.node for host in cluster_creation_order(hosts)]
    assert sorted(order) == sorted(host.node for host in hosts)
    voters, copies = order[: count // 2], order[count // 2 :]
    minority = minority_containing("n1", [host.node for host in hosts])
    assert {*voters} & {*minority} == {"n1"}
    assert copies[1] not in minority


def test_title_names_our_monitor_unless_the_cluster_is_attached(tmp_path: Path) -> None:
    """The monitor can't fence the old primary, and attached clusters don't use it."""
    backend = load_backend("postgresql")
    assert backend.title == "PostgreSQL with our monitor"
    site = tmp_path / "shop.toml"
    site.write_text('engine = "postgresql"\nprefix = "x/"\nnodes = { n1 = "10.0.0.1" }\n')
    assert attached(str(site)).title == "PostgreSQL (shop)"


@pytest.mark.parametrize(
    ("name", "attached_durable"), [("postgresql", False), ("patroni", False), ("etcd", True)]
)
def test_attached_cluster_is_not_assumed_to_have_our_durability_settings(
    name: str, attached_durable: bool, tmp_path: Path
) -> None:
    """PostgreSQL and Patroni are durable with our settings, but not with their defaults."""
    site = tmp_path / "shop.toml"
    site.write_text(f'engine = "{name}"\nprefix = "x/"\nnodes = {{ n1 = "10.0.0.1" }}\n')
    for backend, durable in ((load_backend(name), True), (attached(str(site)), attached_durable)):
        assert backend.promises(backend.settings_type(), 3).durable is durable
