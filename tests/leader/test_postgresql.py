"""PostgreSQL: who leads, what becomes of the others, and what waits."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path

import pytest

from leader import postgresql, postgresql_server
from leader.postgresql_monitor import Monitor, Seen, is_left_behind
from replication import api
from replication.engines.engine import CommandFailed, Host
from replication.engines.install import packages
from replication.engines.run_process import system_of
from replication.engines.sandbox.partition_proxy import Proxy
from replication.engines.sandbox.processes import DatabaseNode
from replication.engines.system import Databases
from replication.engines.transaction import Transaction
from replication.errors import NotLeader, Unreachable
from replication.protocol import Family
from tests.support.harness.host_cluster import eventually

WAITING = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
STREAMS = Seen(0, False, 1, follows="n1", streams=True, source="host=n1", receives=True, end=5)
LOST = Seen(0, False, 1, source="host=n1", receives=True, end=5)


def quiet(end: int | None) -> Seen:
    """Return a standby that was told to receive no log."""
    return Seen(0, False, 1, end=end)


def monitor(members: int, copies: int, *, patience_s: float = 0) -> Monitor:
    """Return one that has seen all standbys follow n1."""
    made = Monitor("n1", members, copies, patience_s)
    standbys = {f"n{number}": STREAMS for number in range(2, members + 1)}
    assert not made.lost(0, {"n1": Seen(0, True, 1), **standbys})
    return made


def test_a_primary_is_replaced_once_most_have_lost_it_for_long_enough() -> None:
    found = monitor(3, 1, patience_s=1)
    assert not found.lost(2, {"n2": LOST, "n3": STREAMS}), "the other one still hears it"
    assert not found.lost(4, {"n2": LOST, "n3": LOST}), "not for long yet"
    assert found.lost(5, {"n2": LOST, "n3": LOST}) == {"n2", "n3"}


def test_a_primary_that_dies_before_the_first_turn_of_the_monitor_is_replaced() -> None:
    found = Monitor("n1", 3, 1, 0)
    found.look({"n1": Seen(0, True, 1), "n2": STREAMS, "n3": STREAMS})  # as the cluster starts
    assert found.lost(1, {"n2": LOST, "n3": LOST}) == {"n2", "n3"}


def test_a_standby_on_the_side_of_the_old_primary_stays_there() -> None:
    """It may have the longest log, and would lead where the others can't reach it."""
    rest = {"n3": LOST, "n4": LOST, "n5": LOST}
    found = monitor(5, 2)
    assert found.lost(1, {"n2": STREAMS, **rest}) == set(rest)
    told = dict.fromkeys(rest, quiet(5))
    assert found.heir({"n2": replace(STREAMS, end=9), **told}) in rest


def test_the_standby_with_the_longest_log_leads_once_nobody_can_confirm_more() -> None:
    found = monitor(3, 1)
    assert found.heir({"n2": quiet(7), "n3": LOST}) is None, "n3 may still confirm a write to n1"
    trying = replace(quiet(9), receives=True)
    assert found.heir({"n2": quiet(7), "n3": trying}) is None, "so may one that was just told"
    assert found.heir({"n2": quiet(7), "n3": quiet(9)}) == "n3"


def test_a_standby_that_still_reads_its_own_log_is_waited_for() -> None:
    """Its log may be the longest, and it does not know yet."""
    assert monitor(3, 1).heir({"n2": quiet(None), "n3": quiet(5)}) is None


@pytest.mark.parametrize(
    ("members", "copies", "heard"),
    [(2, 1, 1), (3, 1, 2), (3, 2, 2), (4, 1, 3), (5, 1, 4), (5, 2, 3), (5, 4, 3), (7, 2, 5)],
)
def test_whoever_is_heard_has_every_confirmed_write(members: int, copies: int, heard: int) -> None:
    found = monitor(members, copies)
    standbys = {f"n{number}": quiet(5) for number in range(2, members + 1)}
    fewer = dict(list(standbys.items())[: heard - 1])
    enough = dict(list(standbys.items())[:heard])
    assert members - 1 - heard < copies, "those who are not heard are too few to confirm a write"
    assert found.heir(fewer) is None
    assert found.heir(enough) is not None


def test_only_who_has_followed_this_primary_is_heard() -> None:
    """One that follows another primary, or was copied anew, says nothing of what was confirmed."""
    found = monitor(3, 1)
    found.forget("n2")
    assert found.heir({"n2": quiet(9), "n3": quiet(5)}) is None
    found.replace("n3")
    behind = replace(STREAMS, follows="n3")
    assert not found.lost(1, {"n3": Seen(0, True, 2), "n2": STREAMS, "n1": behind})
    assert found.heir({"n1": quiet(5), "n2": quiet(5)}) is None


@pytest.mark.parametrize(
    "complaint",
    [
        "new timeline 2 forked off current database system timeline 1 before current recovery "
        "point 0/5000A0",
        "requested starting point 0/500000 on timeline 1 is not in this server's history",
        "requested WAL segment 000000010000000000000005 has already been removed",
    ],
)
def test_a_standby_that_can_never_follow_says_so(complaint: str) -> None:
    changed = 'LOG:  parameter "primary_conninfo" changed to "host=n2"\n'
    assert is_left_behind(f"{changed}FATAL:  {complaint}\n")
    assert not is_left_behind(f"FATAL:  {complaint}\n{changed}"), "that was another primary"
    assert not is_left_behind(f'{changed}FATAL:  could not connect to "n2": Connection refused\n')


def test_a_node_keeps_what_it_has_until_it_has_a_whole_copy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The new primary may die while it is copied."""
    hosts = {node: Host(node, node, node, tmp_path / node) for node in ("n1", "n2")}
    engine = postgresql.Postgresql(postgresql.PostgresqlSettings(), hosts)
    engine._seen["n1"] = Seen(0, True, 1)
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


# The database itself, where it is installed.


def missing() -> str:
    return ", ".join(packages.find("postgresql", postgresql.Postgresql.package).missing)


@asynccontextmanager
async def cluster(
    folder: Path, *changes: str
) -> AsyncIterator[tuple[Databases, postgresql.Postgresql]]:
    """Yield three servers that serve."""
    plan = api.load_scenario("real-crash", ["cluster.leader=postgresql", *changes]).plan
    system = system_of(plan, Family.LEADER, folder)
    assert isinstance(system, Databases)
    try:
        await system.start()
        engine = system._cluster.engine
        assert isinstance(engine, postgresql.Postgresql)
        yield system, engine
    finally:
        await system.stop()


async def until_all_hold(engine: postgresql.Postgresql, text: str) -> None:
    """Return once each node serves and shows what was written last."""
    hosts = list(engine.hosts.values())
    async with asyncio.timeout(60):
        while True:
            with suppress(Exception):  # of the driver, as long as one is down
                found = [(await engine.contents(host, "key"))["key"].text for host in hosts]
                statuses = [await engine.status(host) for host in hosts]
                if found == [text] * 3 and all(each.serving for each in statuses):
                    return
            await asyncio.sleep(0.05)


@pytest.mark.long
@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.skipif(bool(missing()), reason=f"postgresql is not installed: {missing()}")
def test_an_old_primary_that_returns_during_the_failover_is_copied_once(tmp_path: Path) -> None:
    """The monitor knows its choice before the new primary does."""

    async def happens() -> None:
        async with cluster(tmp_path) as (system, engine):
            await engine.write(engine.hosts["n1"], "key", "text", 0)
            await system.kill("n1")
            async with asyncio.timeout(60):
                while engine._monitor.primary == "n1":  # noqa: ASYNC110
                    await asyncio.sleep(0.01)
            await system.start_node("n1")
            await until_all_hold(engine, "text")
            log = engine.hosts["n1"].log.read_text()
            assert log.count("starting PostgreSQL") == 2

            def follows() -> bool:
                told = system.roles.get("n1")  # none yet, if it was killed before it was asked
                return told is not None and told.leader == engine._monitor.primary

            await eventually(follows, "n1 is seen to follow the new primary")

    asyncio.run(happens())


@pytest.mark.long
@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.skipif(bool(missing()), reason=f"postgresql is not installed: {missing()}")
def test_a_standby_names_the_primary_to_whoever_wants_a_serializable_transaction(
    tmp_path: Path,
) -> None:
    async def happens() -> None:
        async with cluster(tmp_path, "leader.postgresql.isolation=serializable") as (_, engine):
            for _ in range(2):  # the second one gets the connection of the first
                with pytest.raises(NotLeader) as caught:
                    await engine.transact(engine.hosts["n2"], Transaction(["key"]))
                assert caught.value.leader == "n1"
            assert await engine.transact(engine.hosts["n1"], Transaction(["key"])) == [None]

    asyncio.run(happens())


@pytest.mark.long
@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.skipif(bool(missing()), reason=f"postgresql is not installed: {missing()}")
def test_a_standby_knows_after_a_restart_how_long_its_log_is(tmp_path: Path) -> None:
    async def happens() -> None:
        async with cluster(tmp_path) as (system, engine):
            n1, n2 = engine.hosts["n1"], engine.hosts["n2"]
            await system.kill("n3")
            await engine.write(n1, "key", "text", 0)  # so n2 has it
            await system.kill("n1")
            before = (await engine._look(n2)).end
            await system.kill("n2")
            await system.start_node("n2")
            while (after := (await engine._look(n2)).end) is None:
                pass
            assert before is not None
            assert after >= before

    asyncio.run(happens())


@pytest.mark.long
@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.skipif(bool(missing()), reason=f"postgresql is not installed: {missing()}")
def test_a_standby_that_has_more_or_lacks_too_much_begins_anew(tmp_path: Path) -> None:
    async def happens() -> None:
        async with cluster(tmp_path) as (system, engine):
            n1, n3 = engine.hosts["n1"], engine.hosts["n3"]
            await engine.write(n1, "key", "old", 0)
            await until_all_hold(engine, "old")
            await system.kill("n3")
            await engine.write(n1, "key", "new", 0)
            await system.kill("n1")
            engine._monitor.replace("n3")  # which lacks what n2 has
            await asyncio.gather(system.start_node("n3"), system.start_node("n1"))
            await until_all_hold(engine, "old")

            await system.kill("n1")
            await engine._ask(n3, "ALTER SYSTEM SET wal_keep_size = 0")
            await engine._ask(n3, "ALTER SYSTEM SET min_wal_size = '2MB'")
            await engine._ask(n3, "SELECT pg_reload_conf()")
            for number in range(5):
                await engine.write(n3, "key", f"newer {number}", 0)
                await engine._ask(n3, "SELECT pg_switch_wal()")
            await engine._ask(n3, "CHECKPOINT")
            await system.start_node("n1")
            await until_all_hold(engine, "newer 4")

    asyncio.run(happens())


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.skipif(bool(missing()), reason=f"postgresql is not installed: {missing()}")
def test_writes_that_wait_for_a_standby_are_neither_cancelled_nor_in_the_way(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    place = packages.find("postgresql", postgresql.Postgresql.package)
    monkeypatch.setattr(postgresql_server, "WRITES", 5)
    address = Proxy(["n1"], tmp_path, ()).binds("n1")
    host = Host("n1", address, address, tmp_path, environment=place.environment)
    engine = postgresql.Postgresql(postgresql.PostgresqlSettings(copies=0), {"n1": host})

    async def wait_for(names: str) -> None:
        await engine._ask(host, f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        await engine._ask(host, "SELECT pg_reload_conf()")

    async def write(text: str) -> str:
        try:
            async with asyncio.timeout(0.5):
                await engine.write(host, "key", text, 0)
        except (TimeoutError, Unreachable) as error:
            return type(error).__name__
        return "done"

    async def happens() -> None:
        assert await write("old") == "done"
        await wait_for("nobody")
        while await write("old") == "done":
            pass  # its checkpointer has not read the new setting yet
        found = await asyncio.gather(*(write("new") for _ in range(7)))
        assert sorted(found) == ["TimeoutError"] * 4 + ["Unreachable"] * 3
        assert (await engine._ask(host, WAITING))[0][0] > 0
        held = await engine.read(host, "key", 0)
        assert held is not None
        assert held.text == "old", "no standby has the new one"
        await wait_for("")
        while (await engine._ask(host, WAITING))[0][0]:
            pass
        assert await write("newer") == "done"

    async def run() -> None:
        node = DatabaseNode(host, engine.ends_by, lambda failure: None)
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
                await happens()
        finally:
            await node.release()
            await engine.close()

    asyncio.run(run())
