"""Database adapters against one or two real nodes, without a scenario run."""

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest

from leader.v1 import etcd_pb2
from leaderless.databases.cassandra import Cassandra
from leaderless.databases.cassandra_tables import STORE
from replication.addons.engines.engine import Engine
from replication.addons.engines.host import Host
from replication.errors import InvalidRequest
from replication.protocol import VALUE_BYTES_MAX
from replication.v1 import storage_pb2
from tests.support.harness.databases import running_database

pytestmark = [pytest.mark.processes, pytest.mark.long]

ANY = storage_pb2.CONSISTENCY_UNSPECIFIED
LARGEST_VALUE = "x" * VALUE_BYTES_MAX


@pytest.mark.needs(database_in="name")
@pytest.mark.parametrize("name", ["etcd", "galera", "redis"])
def test_largest_and_unicode_values_are_stored_and_compared(name: str, tmp_path: Path) -> None:
    async def run() -> None:
        async with running_database(name, tmp_path) as engine:
            host = engine.hosts["n1"]
            for text in (LARGEST_VALUE, "grün, 漢字 and 🙂", ""):
                await engine.write(host, "k", text, ANY)
                stored = await engine.read(host, "k", ANY)
                assert stored is not None
                assert stored.text == text
            assert not await engine.swap(host, "k", None, "new")
            assert await engine.swap(host, "k", "", "new")
            assert await engine.swap(host, "other", None, "new")
            assert not await engine.swap(host, "other", "old", "newer")
            assert await engine.swap(host, "other", "new", "newer")

    asyncio.run(run())


@pytest.mark.needs(database_in="name")
@pytest.mark.parametrize("name", ["etcd", "galera", "redis"])
def test_contents_returns_all_keys_with_a_prefix(name: str, tmp_path: Path) -> None:
    """Even if the values are large and the prefix has glob characters."""

    async def run() -> None:
        async with running_database(name, tmp_path) as engine:
            host = engine.hosts["n1"]
            for prefix in ("shop[eu]*?\\/", "shope/"):
                for key in range(6):
                    await engine.write(host, f"{prefix}{key}", LARGEST_VALUE, ANY)
            stored = await engine.contents(host, "shop[eu]*?\\/")
            assert sorted(stored) == [f"shop[eu]*?\\/{key}" for key in range(6)]
            assert {value.text for value in stored.values()} == {LARGEST_VALUE}

    asyncio.run(run())


@pytest.mark.needs(database_in="name")
@pytest.mark.parametrize(
    ("name", "nodes"), [("etcd", 1), ("galera", 1), ("redis", 1), ("zookeeper", 2)]
)
def test_the_driver_refuses_no_write_of_a_burst(name: str, nodes: int, tmp_path: Path) -> None:
    """After a failover, all clients that have waited reach the new leader at once."""
    keys = {f"k{number}" for number in range(300)}

    async def run() -> None:
        async with running_database(name, tmp_path, nodes) as engine:
            host = engine.hosts["n1"]
            await asyncio.gather(*(engine.write(host, key, "text", ANY) for key in keys))
            assert set(await engine.contents(host, "k")) == keys

    asyncio.run(run())


@pytest.mark.needs(database_in="name")
@pytest.mark.parametrize(
    ("name", "settings"),
    [
        ("etcd", {}),
        ("galera", {}),
        ("redis", {}),
        ("zookeeper", {"nodes": 2}),
        ("cassandra", {"nodes": 2, "n": 2, "r": 1, "w": 1}),
    ],
)
def test_deleting_a_prefix_leaves_other_keys(
    name: str, settings: dict[str, int], tmp_path: Path
) -> None:
    async def run() -> None:
        async with running_database(name, tmp_path, **settings) as engine:
            for key in ("it's[eu]/1", "it's[eu]/2", "it'se/1"):
                await engine.write(engine.hosts["n1"], key, "text", ANY)
            for host in engine.hosts.values():
                await engine.delete_prefix(host, "it's[eu]/")
            for host in engine.hosts.values():
                assert set(await engine.contents(host, "it's")) == {"it'se/1"}

    asyncio.run(run())


@pytest.mark.needs(database_in="name")
@pytest.mark.parametrize(
    ("name", "nodes", "size"),
    [
        ("etcd", 1, 1_600_000),
        ("etcd", 1, 3_000_000),
        ("galera", 1, 17_000_000),
        ("zookeeper", 2, VALUE_BYTES_MAX),
    ],
)
def test_oversized_write_fails_definitely(name: str, nodes: int, size: int, tmp_path: Path) -> None:
    async def run() -> None:
        async with running_database(name, tmp_path, nodes) as engine:
            await assert_oversized_write_rejected(engine, size)

    asyncio.run(run())


async def assert_oversized_write_rejected(engine: Engine, size: int) -> None:
    host = engine.hosts["n1"]
    await engine.write(host, "k", "small", ANY)
    with pytest.raises(InvalidRequest):
        await engine.write(host, "k", "x" * size, ANY)
    stored = await engine.read(host, "k", ANY)
    assert stored is not None
    assert stored.text == "small"


@pytest.mark.needs("zookeeper")
def test_zookeeper_rejects_exactly_the_requests_above_its_size_limit(tmp_path: Path) -> None:
    async def run() -> None:
        async with running_database("zookeeper", tmp_path, 2) as engine:
            host = engine.hosts["n1"]
            size = 0xFFFFF - 47 - len("/k")  # of the largest value
            with pytest.raises(InvalidRequest):
                await engine.write(host, "k", "x" * (size + 1), ANY)
            await engine.write(host, "k", "x" * size, ANY)
            assert await engine.swap(host, "k", "x" * size, "small")

    asyncio.run(run())


@pytest.mark.needs("cassandra")
def test_cassandra_reads_locally_at_level_one_and_rejects_oversized_writes(
    tmp_path: Path,
) -> None:
    """The coordinator reads its own replica, even if the other one has been faster."""

    async def run() -> None:
        async with running_database("cassandra", tmp_path, 2, n=2, r=1, w=1) as engine:
            assert isinstance(engine, Cassandra)
            for host in engine.hosts.values():
                set_to = "SELECT value FROM system_views.settings WHERE name = 'dynamic_snitch'"
                assert await engine._query(host, set_to, (), "ONE") == [("false",)]
                retries = "SELECT speculative_retry FROM system_schema.tables"
                retries += " WHERE keyspace_name = 'lab' AND table_name = 'store'"
                assert await engine._query(host, retries, (), "ONE") == [("NEVER",)]
                await engine.write(host, "k", "v", storage_pb2.CONSISTENCY_ALL)
                assert await asyncio.to_thread(traced_replicas, engine, host) == {host.address}
            await assert_oversized_write_rejected(engine, 17_000_000)

    asyncio.run(run())


def traced_replicas(engine: Cassandra, host: Host) -> set[str]:
    """Return the addresses of all nodes that take part in reads coordinated by ``host``."""
    session = engine._sessions[host.node]
    reads = [session.execute_async(f"SELECT held FROM {STORE.name}", trace=True) for _ in range(20)]
    for read in reads:
        read.result()
    return {event.source for read in reads for event in read.get_query_trace().events}


@pytest.mark.needs("etcd")
def test_etcd_logs_in_again_when_its_token_is_revoked(tmp_path: Path) -> None:
    async def run() -> None:
        async with running_database("etcd", tmp_path) as engine:
            host = engine.hosts["n1"]

            async def administer(method: str, *fields: str) -> None:
                # These requests have up to two strings, like a login, and empty responses suffice.
                named = dict(zip(("name", "password"), fields, strict=False))
                request = etcd_pb2.EtcdAuthenticateRequest(**named)
                await engine._call(host, f"Auth/{method}", request, etcd_pb2.EtcdPutResponse)

            await administer("UserAdd", "root", "secret")
            await administer("UserGrantRole", "root", "root")
            await administer("AuthEnable")
            engine.site = SimpleNamespace(user="root", password="secret", tls=None)
            await engine._log_in(host, "root", "secret")
            revoked = engine._tokens["n1"]
            await administer("UserChangePassword", "root", "secret")
            await engine.write(host, "k", "text", ANY)
            assert engine._tokens["n1"] != revoked
            assert set(await engine.contents(host, "k")) == {"k"}

    asyncio.run(run())
