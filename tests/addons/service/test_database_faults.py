"""Switchovers, black holes, lag and resets on real clusters, as a driver sees them."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator, Iterator
from typing import Any

import pytest

from replication.errors import ConfigError
from replication.testing import Cluster

pytestmark = [pytest.mark.processes, pytest.mark.long]
INSERT = "INSERT INTO orders VALUES ($1)"
COUNT = "SELECT count(*) FROM orders"


@pytest.fixture(scope="module")
def postgresql() -> Iterator[Cluster]:
    with Cluster("postgresql", failover_after="30s") as db:  # no failover that a test did not cause
        yield db


@contextlib.asynccontextmanager
async def connect(url: str) -> AsyncIterator[Any]:
    import asyncpg

    connection = await asyncpg.connect(url)
    try:
        yield connection
    finally:
        connection.terminate()


async def execute(url: str, statement: str) -> Any:
    async with connect(url) as connection:
        return await connection.fetchval(statement)


async def read_write_errors(connection: Any) -> list[tuple[str, bool]]:
    """Ask for a read-write transaction in several ways; return each error and the state after."""
    import asyncpg

    errors = []
    for run, sql in [
        (connection.execute, "BEGIN READ WRITE"),
        (connection.fetch, "BEGIN ISOLATION LEVEL REPEATABLE READ READ WRITE"),
        (connection.execute, "BEGIN; SET TRANSACTION READ WRITE"),
    ]:
        with pytest.raises(asyncpg.FeatureNotSupportedError) as caught:
            await run(sql)
        errors.append((str(caught.value), connection.is_in_transaction()))
        await connection.execute("ROLLBACK")
    return errors


@pytest.mark.needs("postgresql")
def test_a_postgresql_switchover_leaves_a_pool_on_a_read_only_server(postgresql: Cluster) -> None:
    import asyncpg

    db = postgresql
    db.renew()
    old = db.leader
    acknowledged: list[int] = []
    hosts = ",".join(f"{host}:{port}" for host, port in db.hosts)
    writable_url = f"postgresql://lab@{hosts}/{db.database}?target_session_attrs=read-write"

    async def write_until_rejected(pool: Any) -> None:
        with pytest.raises(asyncpg.ReadOnlySQLTransactionError):  # noqa: PT012
            while True:
                await pool.execute(INSERT, len(acknowledged))
                acknowledged.append(len(acknowledged))
                await asyncio.sleep(0.005)

    async def scenario() -> None:
        await execute(db.url, "CREATE TABLE orders (number int)")
        async with (
            asyncpg.create_pool(writable_url, min_size=1, max_size=1) as pool,
            connect(db.url) as explicit,
        ):
            begin = await explicit.prepare("START TRANSACTION READ WRITE")
            backend = await pool.fetchval("SELECT pg_backend_pid()")
            # The switchover can begin before the task's first write.
            await pool.execute(INSERT, 0)
            acknowledged.append(0)
            writing = asyncio.create_task(write_until_rejected(pool))
            async with await asyncio.to_thread(db.switchover):
                await writing
                assert db.leader != old
                assert await pool.fetchval("SELECT pg_backend_pid()") == backend
                assert await pool.fetchval("SHOW transaction_read_only") == "on"
                assert not await pool.fetchval("SELECT pg_is_in_recovery()")
                assert await execute(db.url, COUNT) == len(acknowledged) > 0
                async with connect(db.reader_url) as standby:
                    assert await read_write_errors(explicit) == await read_write_errors(standby)
                with pytest.raises(asyncpg.FeatureNotSupportedError, match="during recovery"):
                    await begin.fetch()
                with pytest.raises(TimeoutError):  # the driver sends a cancel request to db.url
                    await explicit.execute("SELECT pg_sleep(600)", timeout=0.1)
                assert await asyncio.wait_for(explicit.fetchval("SELECT 1"), 20) == 1
                async with connect(db.url_of(old)) as overriding:
                    await overriding.execute("SET default_transaction_read_only = off")
                    with pytest.raises(
                        (asyncpg.PostgresConnectionError, asyncpg.AdminShutdownError)
                    ):
                        await overriding.execute("INSERT INTO orders VALUES (-1)")
                await pool.expire_connections()  # the cure: reconnect to a writable server
                await pool.execute(INSERT, len(acknowledged))
        assert await execute(db.url_of(old), "SELECT pg_is_in_recovery()")
        assert await execute(db.url_of(old), "SHOW default_transaction_read_only") == "off"
        assert await execute(db.url_of(old), COUNT) == len(acknowledged) + 1

    asyncio.run(scenario())
    assert db.timeline.count(f"{old} is the leader") == 1
    assert f"{old} is read-only and keeps its connections" in db.timeline
    assert f"sent a request to {old}, which lost its leadership" in db.timeline


@pytest.mark.needs("postgresql")
@pytest.mark.parametrize("by", [None, "30m"])
def test_a_lagging_standby_serves_stale_reads_until_healed(
    postgresql: Cluster, by: str | None
) -> None:
    db = postgresql
    db.renew()

    async def scenario() -> None:
        await execute(db.url, "CREATE TABLE orders (number int)")
        async with db.lag(by=by):
            await execute(db.url, "INSERT INTO orders VALUES (1)")
            assert await execute(db.reader_url, COUNT) == 0
            with pytest.raises(ConfigError, match="a switchover needs healthy nodes"):
                db.switchover()
        assert await execute(db.reader_url, COUNT) == 1
        assert await execute(db.reader_url, "SHOW recovery_min_apply_delay") == "0"

    asyncio.run(scenario())
    assert f"{db.follower} lags" in db.timeline


@pytest.mark.needs("redis")
def test_a_redis_switchover_keeps_connections_and_writes() -> None:
    import redis

    with Cluster("redis", down_after="30s") as db:
        old = db.leader
        with redis.Redis.from_url(db.url, single_connection_client=True) as client:
            identity = client.client_id()
            client.set("cart", "tea")
            with db.switchover(to="n3"):
                with pytest.raises(redis.ReadOnlyError):
                    client.set("cart", "coffee")
                assert client.client_id() == identity
        assert db.leader == "n3" != old
        for address in db.sentinels:
            with redis.Redis(*address) as sentinel:
                assert sentinel.sentinel_master("all")["port"] == db.hosts[2][1]
                assert sentinel.sentinel_master("all")["config-epoch"] == 1
        with redis.Redis.from_url(db.url) as master, redis.Redis.from_url(db.reader_url) as replica:
            assert master.get("cart") == b"tea"
            with pytest.raises(ConfigError, match="omit `by`"):
                db.lag(by="1s")
            with db.lag():
                master.set("cart", "milk")
                assert replica.get("cart") == b"tea"
            assert replica.get("cart") == b"milk"


@pytest.mark.extended
@pytest.mark.needs("redis")
def test_a_redis_switchover_waits_for_a_sentinel_that_saw_the_successor_as_a_master() -> None:
    """That Sentinel would demote the successor, if it polled it before the announcement."""
    import redis

    with (
        Cluster("redis", down_after="30s") as db,
        redis.Redis.from_url(db.url_of("n2")) as successor,
        redis.Redis(*db.sentinels[-1], decode_responses=True) as sentinel,
        sentinel.pubsub() as subscription,
    ):
        if successor.info("server")["redis_version"].startswith("6."):
            pytest.skip("SENTINEL DEBUG needs Redis 7.0")

        def next_event() -> str:
            return subscription.get_message(timeout=30)["channel"]

        for channel in ("-role-change", "+role-change", "+switch-master"):
            subscription.subscribe(channel)
            assert next_event() == channel  # the confirmation
        replication = successor.info("replication")
        successor.replicaof("NO", "ONE")
        sentinel.execute_command("SENTINEL", "DEBUG", "info-period", 100)
        assert next_event() == "-role-change"  # the Sentinel sees a master that should be a replica
        sentinel.execute_command("SENTINEL", "DEBUG", "info-period", 3000)
        successor.replicaof(replication["master_host"], replication["master_port"])
        db.switchover(to="n2")
        assert next_event() == "+role-change"
        assert db.leader == "n2"


@pytest.mark.needs("etcd")
def test_a_silent_etcd_leader_is_replaced_and_can_take_over_again() -> None:
    with Cluster("etcd", heartbeat="50ms", election_timeout="500ms") as db:
        old = db.leader
        address = db.hosts[db.nodes.index(old)]
        with db.blackhole("leader"):
            with pytest.raises(TimeoutError):
                socket.create_connection(address, timeout=0.2)
            assert db.wait_for_leader() != old
        socket.create_connection(address, timeout=10).close()
        assert f"Leader {old} went silent" in db.timeline
        if db.leader != old:  # a busy machine may have caused another election
            db.switchover(to=old)
        assert db.leader == old
        with pytest.raises(ConfigError, match="etcd cannot hold back a replica"):
            db.lag()


@pytest.mark.extended
@pytest.mark.parametrize(
    ("system", "nodes"),
    [
        ("raft", 3),
        *(
            pytest.param(name, nodes, marks=pytest.mark.needs(name))
            for name, nodes in [
                ("postgresql", 3),
                ("redis", 3),
                ("redis_cluster", 6),
                ("patroni", 3),
            ]
        ),
    ],
)
def test_switchovers_can_follow_one_another(system: str, nodes: int) -> None:
    with Cluster(system, nodes) as db:
        for _ in range(2):
            old = db.leader
            db.switchover()
            assert db.leader not in ("", old)
        db.heal()
        if system == "patroni":  # whose failover takes 30 s
            with pytest.raises(ConfigError, match="Patroni resumes a paused standby"):
                db.lag()
        else:
            old = db.leader
            with db.kill("leader"):
                assert db.wait_for_leader() != old
