"""The shared parts of database adapters: described settings and the connection pool."""

import asyncio
from pathlib import Path

import pytest

from replication.addons.engines import template
from replication.addons.engines.connections import ConnectionPool
from replication.addons.engines.engine import Engine
from replication.addons.engines.host import Host, NodeExited
from replication.backends.registry import load_backend
from replication.errors import Unreachable


@pytest.mark.parametrize(
    ("name", "settings", "expected"),
    [
        (
            "etcd",
            {},
            "The members elect a new leader. All settings that affect the results are at their "
            "defaults.",
        ),
        (
            "etcd",
            {"election_timeout_ns": 10**10},
            "Non-default settings: election-timeout 10000 (default 1000).",
        ),
        (
            "redis",
            {},
            "The Sentinels promote a replica. Non-default settings: down-after-milliseconds 1500 (",
        ),
        (
            "redis",
            {"down_after_ns": 10**9},
            "a replica. With such a short timeout, they may also replace",
        ),
        (
            "redis",
            {"down_after_ns": 30 * 10**9},
            "a replica. Non-default settings: appendonly yes (default no),",
        ),
        ("redis", {"copies": 1}, "WAIT 1 (default 0)"),
        ("postgresql", {}, "our monitor promotes a standby 1 s after"),
        ("postgresql", {}, "synchronous_standby_names ANY 1 (n1, n2, n3) (default none)"),
    ],
)
def test_conditions_describe_failover_and_non_default_settings(
    name: str, settings: dict[str, int], expected: str
) -> None:
    backend = load_backend(name)
    assert backend.engine is not None
    hosts = {node: Host(node, "", "", Path()) for node in ("n1", "n2", "n3")}
    engine = backend.engine(backend.settings_type(**settings), hosts)
    assert expected in engine.conditions(backend.title)


def test_adapter_that_reports_no_settings_is_not_said_to_use_defaults() -> None:
    class Unreported(template.Database):
        changed = Engine.changed

    engine = Unreported(template.Settings(synced=False), {})
    assert engine.conditions("Mine") == f"Mine: {engine.failover}"
    engine.failover = ""
    assert engine.conditions("Mine") == ""


@pytest.mark.parametrize(
    ("synced", "expected"),
    [
        (True, "All settings that affect the results are at their defaults."),
        (False, "Non-default settings: synced False (default True)."),
    ],
)
def test_template_reports_its_settings(synced: bool, expected: str) -> None:
    engine = template.Database(template.Settings(synced=synced), {})
    assert engine.conditions("Mine") == f"Mine: {engine.failover} {expected}"


def test_node_exit_has_its_reason_and_log_as_fields() -> None:
    error = NodeExited("n1", "n1 exited; see below", Path("n1/node.log"), "\n    disk full")
    assert (error.node, error.reason) == ("n1", "n1 exited; see below")
    assert error.log_path == Path("n1/node.log")
    assert str(error) == "n1 exited; see below; see n1/node.log\n    disk full"


class FakeConnection:
    """A connection that only records whether it was closed."""

    closed = False

    def close(self) -> None:
        self.closed = True


def test_connection_stays_reserved_until_abandoned_work_finishes() -> None:
    opened: list[FakeConnection] = []

    async def connect(host: Host) -> FakeConnection:
        opened.append(FakeConnection())
        return opened[-1]

    async def use() -> None:
        connections = ConnectionPool(
            connect, lambda pooled: pooled.closed, FakeConnection.close, max_per_node=2
        )
        host, answer = Host("n1", "", "", Path()), asyncio.Event()
        served: list[FakeConnection] = []
        started = asyncio.Semaphore(0)

        async def work(connection: FakeConnection) -> None:
            started.release()
            await answer.wait()
            served.append(connection)

        for _ in range(2):
            request = asyncio.create_task(connections.use(host, work))
            await started.acquire()
            request.cancel()
            with pytest.raises(asyncio.CancelledError):
                await request
        with pytest.raises(Unreachable):
            await connections.use(host, work)
        assert not served
        answer.set()
        await asyncio.sleep(0)
        assert served == opened
        await connections.use(host, work)
        assert len(opened) == 2
        assert not any(pooled.closed for pooled in opened)

    asyncio.run(use())


def test_connection_that_opens_too_late_is_reused() -> None:
    """On a busy machine, connecting may take longer than any client waits."""
    opened: list[FakeConnection] = []

    async def use() -> None:
        may_connect = asyncio.Event()

        async def connect(host: Host) -> FakeConnection:
            await may_connect.wait()
            opened.append(FakeConnection())
            return opened[-1]

        async def work(connection: FakeConnection) -> FakeConnection:
            return connection

        connections = ConnectionPool(
            connect, lambda pooled: pooled.closed, FakeConnection.close, max_per_node=2
        )
        host = Host("n1", "", "", Path())
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(connections.use(host, work), 0.01)
        may_connect.set()
        await asyncio.sleep(0)
        assert [await connections.use(host, work) for _ in range(2)] == opened * 2

    asyncio.run(use())
    assert len(opened) == 1
