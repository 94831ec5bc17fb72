"""What is done to a database that programs outside use, without the database."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from replication.engines.sandbox.addresses import Street
from replication.engines.service import cluster as exposed
from replication.engines.service.client_proxy import LEADER
from replication.engines.service.cluster import FOLLOWER, Exposed
from replication.engines.service.messages import Asked, Order
from replication.errors import ConfigError
from replication.plan.model import BackendChoice
from replication.system import Evidence, NodeFailed
from replication.v1 import control_pb2, event_pb2


class Few:
    """Three nodes. The first one leads etcd, and never comes back once it was killed."""

    def __init__(self, nodes: Sequence[str], choice: BackendChoice, *_: Any, **__: Any) -> None:
        self.leader = "n1" if choice.name == "etcd" else ""
        self.clock = SimpleNamespace(now_ns=lambda: 0)
        self.engine = SimpleNamespace(hosts={}, is_answer=bool, loads=False)
        self.failures: list[NodeFailed] = []
        self.roles: dict[str, event_pb2.RoleChanged] = {}
        self.waits_for = "something that was long ago"
        self.running = set(nodes)

    async def start(self) -> None:
        """All are there."""

    stop = until_whole = start

    def is_running(self, node: str) -> bool:
        return node in self.running

    is_up = is_running

    async def statuses(self, nodes: Sequence[str]) -> dict[str, control_pb2.NodeStatus]:
        leads = control_pb2.NodeStatus(role=event_pb2.ROLE_LEADER)
        return {node: leads if node == self.leader else control_pb2.NodeStatus() for node in nodes}

    async def kill(self, node: str) -> Evidence:
        self.running.discard(node)
        self.roles["n2"] = event_pb2.RoleChanged(role=event_pb2.ROLE_LEADER)
        return Evidence("", True)

    async def start_node(self, node: str) -> Evidence:
        await asyncio.sleep(0)
        raise NodeFailed(node, f"{node} has no room on its disk")


def with_few(
    folder: Path,
    monkeypatch: pytest.MonkeyPatch,
    happens: Callable[[Callable[..., Awaitable[Any]]], Awaitable[None]],
    backend: str = "etcd",
) -> None:
    monkeypatch.setattr(exposed, "Databases", Few)

    async def run() -> None:
        cluster = Exposed(Order(backend, ["n1", "n2", "n3"], {}, str(folder), Street(), [], 0))
        await cluster.start()
        await happens(lambda do, *nodes, **more: cluster.answer(Asked(do, list(nodes), **more)))
        await cluster.stop()

    asyncio.run(run())


def test_a_node_that_does_not_come_back_says_why(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(exposed, "HEAL_S", 0.2)

    async def happens(ask: Callable[..., Awaitable[Any]]) -> None:
        await ask("kill", LEADER)
        with pytest.raises(NodeFailed, match=r"after 0\.2 s: n1 has no room on its disk"):
            await ask("heal")

    with_few(tmp_path, monkeypatch, happens)


def test_a_file_that_can_not_be_loaded_is_the_mistake_of_who_wants_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """For any other error the next test gets a new cluster, which takes its time."""

    async def happens(ask: Callable[..., Awaitable[Any]]) -> None:
        with pytest.raises(ConfigError, match="load: etcd takes no file"):
            await ask("renew", script="CREATE TABLE orders (item text);")

    with_few(tmp_path, monkeypatch, happens)


def test_a_trap_hears_every_letter_and_is_for_a_follower_too(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def happens(ask: Callable[..., Awaitable[Any]]) -> None:
        for name, node in ((LEADER, "leader"), (FOLLOWER, "n3")):
            await ask("kill", name, at="Käse")
            with pytest.raises(ConfigError, match=f"{node} was never asked for KäSE"):
                await ask("heal")

    with_few(tmp_path, monkeypatch, happens)


def test_there_is_no_trap_for_a_leader_where_there_is_none(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def happens(ask: Callable[..., Awaitable[Any]]) -> None:
        with pytest.raises(ConfigError, match="MariaDB Galera has no leader; there is n1, n2, n3"):
            await ask("kill", LEADER, at="COMMIT")

    with_few(tmp_path, monkeypatch, happens, "galera")
