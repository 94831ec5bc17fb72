"""PostgreSQL: the failover monitor, rebuilding standbys, and synchronous replication."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path

import pytest

from leader.databases import postgresql, postgresql_server
from leader.databases.postgresql_monitor import (
    FailoverMonitor,
    ReplicationState,
    cannot_follow_primary,
)
from replication import api
from replication.addons.engines.host import CommandFailed, Host
from replication.addons.engines.install import packages
from replication.addons.engines.sandbox.partition_proxy import PartitionProxy
from replication.addons.engines.sandbox.processes import DatabaseNode
from replication.addons.engines.system import DatabaseCluster
from replication.addons.engines.transaction import Transaction
from replication.errors import NotLeader, Unreachable
from replication.protocol import Family
from replication.running.cluster.execute import create_system
from tests.support.harness.host_cluster import eventually
from tests.support.isolation import isolated

WAITING = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
STREAMS = ReplicationState(
    0, False, 1, follows="n1", streams=True, source="host=n1", receives=True, end=5
)
LOST = ReplicationState(0, False, 1, source="host=n1", receives=True, end=5)


def detached(end: int | None) -> ReplicationState:
    """Return the state of a standby that the monitor has detached from the primary."""
    return ReplicationState(0, False, 1, end=end)


def monitor_with_standbys(members: int, copies: int, *, patience_s: float = 0) -> FailoverMonitor:
    """Return a monitor that has seen all standbys stream from n1."""
    monitor = FailoverMonitor("n1", members, copies, patience_s)
    standbys = {f"n{number}": STREAMS for number in range(2, members + 1)}
    assert not monitor.standbys_due_for_failover(
        0, {"n1": ReplicationState(0, True, 1), **standbys}
    )
    return monitor


def test_failover_starts_after_a_majority_has_lost_the_primary_for_the_timeout() -> None:
    monitor = monitor_with_standbys(3, 1, patience_s=1)
    assert not monitor.standbys_due_for_failover(2, {"n2": LOST, "n3": STREAMS}), "n3 still streams"
    assert not monitor.standbys_due_for_failover(4, {"n2": LOST, "n3": LOST}), (
        "the timeout has not expired"
    )
    assert monitor.standbys_due_for_failover(5, {"n2": LOST, "n3": LOST}) == {"n2", "n3"}


def test_primary_that_crashes_before_the_first_monitor_round_is_replaced() -> None:
    monitor = FailoverMonitor("n1", 3, 1, 0)
    monitor.record_streaming_standbys(
        {"n1": ReplicationState(0, True, 1), "n2": STREAMS, "n3": STREAMS}
    )  # as the cluster starts
    assert monitor.standbys_due_for_failover(1, {"n2": LOST, "n3": LOST}) == {"n2", "n3"}


def test_standby_on_the_old_primarys_side_is_not_promoted() -> None:
    """It may have the longest WAL, but the other standbys could not reach it."""
    rest = {"n3": LOST, "n4": LOST, "n5": LOST}
    monitor = monitor_with_standbys(5, 2)
    assert monitor.standbys_due_for_failover(1, {"n2": STREAMS, **rest}) == set(rest)
    states = dict.fromkeys(rest, detached(5))
    assert monitor.choose_standby_to_promote({"n2": replace(STREAMS, end=9), **states}) in rest


def test_longest_wal_is_promoted_once_no_write_can_be_confirmed() -> None:
    monitor = monitor_with_standbys(3, 1)
    assert monitor.choose_standby_to_promote({"n2": detached(7), "n3": LOST}) is None, (
        "n3 may still confirm a write to n1"
    )
    receiving = replace(detached(9), receives=True)
    assert monitor.choose_standby_to_promote({"n2": detached(7), "n3": receiving}) is None, (
        "so may a standby whose WAL receiver still runs"
    )
    assert monitor.choose_standby_to_promote({"n2": detached(7), "n3": detached(9)}) == "n3"


def test_monitor_waits_for_a_standby_that_is_replaying_its_wal() -> None:
    """Its WAL may be the longest, but its position is not known yet."""
    assert (
        monitor_with_standbys(3, 1).choose_standby_to_promote(
            {"n2": detached(None), "n3": detached(5)}
        )
        is None
    )


@pytest.mark.parametrize(
    ("members", "copies", "required"),
    [(2, 1, 1), (3, 1, 2), (3, 2, 2), (4, 1, 3), (5, 1, 4), (5, 2, 3), (5, 4, 3), (7, 2, 5)],
)
def test_detached_standbys_include_every_confirmed_write(
    members: int, copies: int, required: int
) -> None:
    monitor = monitor_with_standbys(members, copies)
    standbys = {f"n{number}": detached(5) for number in range(2, members + 1)}
    fewer = dict(list(standbys.items())[: required - 1])
    enough = dict(list(standbys.items())[:required])
    assert members - 1 - required < copies, "the remaining standbys are too few to confirm a write"
    assert monitor.choose_standby_to_promote(fewer) is None
    assert monitor.choose_standby_to_promote(enough) is not None


def test_only_standbys_of_the_current_primary_count() -> None:
    """A standby of another primary, or a rebuilt one, may lack confirmed writes."""
    monitor = monitor_with_standbys(3, 1)
    monitor.forget_standby("n2")
    assert monitor.choose_standby_to_promote({"n2": detached(9), "n3": detached(5)}) is None
    monitor.set_primary("n3")
    behind = replace(STREAMS, follows="n3")
    assert not monitor.standbys_due_for_failover(
        1, {"n3": ReplicationState(0, True, 2), "n2": STREAMS, "n1": behind}
    )
    assert monitor.choose_standby_to_promote({"n1": detached(5), "n2": detached(5)}) is None


@pytest.mark.parametrize(
    "log_message",
    [
        "new timeline 2 forked off current database system timeline 1 before current recovery "
        "point 0/5000A0",
        "requested starting point 0/500000 on timeline 1 is not in this server's history",
        "requested WAL segment 000000010000000000000005 has already been removed",
    ],
)
def test_standby_that_can_never_follow_is_detected_from_its_log(log_message: str) -> None:
    changed = 'LOG:  parameter "primary_conninfo" changed to "host=n2"\n'
    assert cannot_follow_primary(f"{changed}FATAL:  {log_message}\n")
    assert not cannot_follow_primary(f"FATAL:  {log_message}\n{changed}"), (
        "that was another primary"
    )
    assert not cannot_follow_primary(
        f'{changed}FATAL:  could not connect to "n2": Connection refused\n'
    )


def test_node_keeps_its_data_until_the_base_backup_is_complete(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The new primary may crash during the backup."""
    hosts = {node: Host(node, node, node, tmp_path / node) for node in ("n1", "n2")}
    engine = postgresql.Postgresql(postgresql.PostgresqlSettings(), hosts)
    engine._states["n1"] = ReplicationState(0, True, 1)
    old = tmp_path / "n2" / "data"
    old.mkdir(parents=True)

    async def run(host: Host, *command: str, given: str = "") -> str:
        if "pg_basebackup" in command:
            (host.folder / "copy").mkdir()
            raise CommandFailed("the server closed the connection")
        return ""

    monkeypatch.setattr(Host, "run", run)
    with pytest.raises(CommandFailed):
        asyncio.run(engine.prepare(hosts["n2"]))
    assert old.exists()


# Tests against real PostgreSQL, if it is installed.


@asynccontextmanager
async def cluster(
    folder: Path, *changes: str
) -> AsyncIterator[tuple[DatabaseCluster, postgresql.Postgresql]]:
    """Yield a running cluster of three servers."""
    plan = api.load_scenario("real-crash", ["cluster.leader=postgresql", *changes]).plan
    system = create_system(plan, Family.LEADER, folder)
    assert isinstance(system, DatabaseCluster)
    try:
        await system.start()
        engine = system._cluster.engine
        assert isinstance(engine, postgresql.Postgresql)
        yield system, engine
    finally:
        await system.stop()


async def wait_until_replicated(engine: postgresql.Postgresql, text: str) -> None:
    """Wait until every node is available and stores ``text``."""
    hosts = list(engine.hosts.values())
    async with asyncio.timeout(60):
        while True:
            with suppress(Exception):  # driver errors while a node is down
                values = [(await engine.contents(host, "key"))["key"].text for host in hosts]
                statuses = [await engine.status(host) for host in hosts]
                if values == [text] * 3 and all(status.serving for status in statuses):
                    return
            await asyncio.sleep(0.05)


@pytest.mark.needs("postgresql")
@pytest.mark.processes
@isolated
def test_old_primary_that_restarts_during_failover_is_rebuilt_once(tmp_path: Path) -> None:
    """The monitor chooses the new primary before that node is promoted."""

    async def scenario() -> None:
        async with cluster(tmp_path) as (system, engine):
            await engine.write(engine.hosts["n1"], "key", "text", 0)
            await system.kill("n1")
            async with asyncio.timeout(60):
                while engine._monitor.primary == "n1":  # noqa: ASYNC110
                    await asyncio.sleep(0.01)
            await system.start_node("n1")
            await wait_until_replicated(engine, "text")
            log = engine.hosts["n1"].log.read_text()
            assert log.count("starting PostgreSQL") == 2

            def follows() -> bool:
                role = system.roles.get("n1")  # None if it was killed before the first poll
                return role is not None and role.leader == engine._monitor.primary

            await eventually(follows, "n1 is seen to follow the new primary")

    asyncio.run(scenario())


@pytest.mark.needs("postgresql")
@pytest.mark.processes
@isolated
def test_standby_redirects_serializable_transactions_to_the_primary(
    tmp_path: Path,
) -> None:
    async def scenario() -> None:
        async with cluster(tmp_path, "leader.postgresql.isolation=serializable") as (_, engine):
            for _ in range(2):  # the second one gets the connection of the first
                with pytest.raises(NotLeader) as caught:
                    await engine.transact(engine.hosts["n2"], Transaction(["key"]))
                assert caught.value.leader == "n1"
            assert await engine.transact(engine.hosts["n1"], Transaction(["key"])) == [None]

    asyncio.run(scenario())


@pytest.mark.needs("postgresql")
@pytest.mark.processes
@isolated
def test_restarted_standby_reports_its_wal_position(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with cluster(tmp_path) as (system, engine):
            n1, n2 = engine.hosts["n1"], engine.hosts["n2"]
            await system.kill("n3")
            await engine.write(n1, "key", "text", 0)  # so n2 has it
            await system.kill("n1")
            before = (await engine._poll_replication_state(n2)).end
            await system.kill("n2")
            await system.start_node("n2")
            while (after := (await engine._poll_replication_state(n2)).end) is None:
                pass
            assert before is not None
            assert after >= before

    asyncio.run(scenario())


@pytest.mark.needs("postgresql")
@pytest.mark.processes
@isolated
def test_standby_that_is_ahead_or_too_far_behind_is_rebuilt(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with cluster(tmp_path) as (system, engine):
            n1, n3 = engine.hosts["n1"], engine.hosts["n3"]
            await engine.write(n1, "key", "old", 0)
            await wait_until_replicated(engine, "old")
            await system.kill("n3")
            await engine.write(n1, "key", "new", 0)
            await system.kill("n1")
            engine._monitor.set_primary("n3")  # which lacks what n2 has
            await asyncio.gather(system.start_node("n3"), system.start_node("n1"))
            await wait_until_replicated(engine, "old")

            await system.kill("n1")
            await engine._query(n3, "ALTER SYSTEM SET wal_keep_size = 0")
            await engine._query(n3, "ALTER SYSTEM SET min_wal_size = '2MB'")
            await engine._query(n3, "SELECT pg_reload_conf()")
            for number in range(5):
                await engine.write(n3, "key", f"newer {number}", 0)
                await engine._query(n3, "SELECT pg_switch_wal()")
            await engine._query(n3, "CHECKPOINT")
            await system.start_node("n1")
            await wait_until_replicated(engine, "newer 4")

    asyncio.run(scenario())


@pytest.mark.needs("postgresql")
@pytest.mark.processes
def test_writes_waiting_for_a_standby_are_not_cancelled_and_do_not_block_reads(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    installation = packages.find_installation("postgresql", postgresql.Postgresql.package)
    monkeypatch.setattr(postgresql_server, "WRITE_POOL_SIZE", 5)
    address = PartitionProxy(["n1"], tmp_path, {}).bind_address("n1")
    host = Host("n1", address, address, tmp_path, environment=installation.environment)
    engine = postgresql.Postgresql(postgresql.PostgresqlSettings(copies=0), {"n1": host})

    async def wait_for(names: str) -> None:
        await engine._query(host, f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        await engine._query(host, "SELECT pg_reload_conf()")

    async def write(text: str) -> str:
        try:
            async with asyncio.timeout(0.5):
                await engine.write(host, "key", text, 0)
        except (TimeoutError, Unreachable) as error:
            return type(error).__name__
        return "done"

    async def scenario() -> None:
        assert await write("old") == "done"
        await wait_for("absent")
        while await write("old") == "done":
            pass  # its checkpointer has not read the new setting yet
        outcomes = await asyncio.gather(*(write("new") for _ in range(7)))
        assert sorted(outcomes) == ["TimeoutError"] * 4 + ["Unreachable"] * 3
        assert (await engine._query(host, WAITING))[0][0] > 0
        stored = await engine.read(host, "key", 0)
        assert stored is not None
        assert stored.text == "old", "no standby has the new one"
        await wait_for("")
        while (await engine._query(host, WAITING))[0][0]:
            pass
        while (outcome := await write("newer")) == "Unreachable":
            # The client has yet to read the answers that free its connections.
            await engine._query(host, WAITING)
        assert outcome == "done"

    async def run() -> None:
        node = DatabaseNode(host, engine.shutdown_signal, lambda failure: None)
        await engine.prepare(host)
        await node.start(engine.commands(host))
        try:
            async with asyncio.timeout(60):
                while True:
                    try:
                        await engine.connect(host)
                        break
                    except Exception:
                        await asyncio.sleep(0.05)
                await engine.form()
                await scenario()
        finally:
            await node.release()
            await engine.close()

    asyncio.run(run())
