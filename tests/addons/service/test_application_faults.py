"""Black holes, latency, resets, lag and switchovers in the cluster daemon, with fake nodes."""

import asyncio
import errno
import socket
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import AsyncExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any, TypeAlias
from unittest.mock import AsyncMock

import pytest
import uvloop

from leader.databases.etcd import Etcd, EtcdSettings
from replication.addons.engines.engine import Engine
from replication.addons.engines.host import Host
from replication.addons.engines.sandbox.addresses import AddressBlock
from replication.addons.engines.sandbox.relay import bind_socket
from replication.addons.service import database_deployment
from replication.addons.service.cluster import ManagedCluster
from replication.addons.service.deployment import role_from_status
from replication.addons.service.messages import (
    CLIENTS,
    FOLLOWER,
    LEADER,
    READER,
    DaemonConfig,
    ListenerConfig,
    Request,
)
from replication.errors import ConfigError
from replication.plan.model import LinkRule
from replication.v1 import control_pb2, event_pb2
from tests.support.ports import free_port

NODES = ["n1", "n2", "n3"]
HOST = "127.0.0.1"


class FakeEngine(Etcd):
    """Switches over and lags at once, and fences the old leader as PostgreSQL does."""

    def __init__(self) -> None:
        hosts = {node: Host(node, HOST, HOST, Path()) for node in NODES}
        super().__init__(EtcdSettings(), hosts)
        self.leader = "n1"
        self.lags_ns: dict[str, int | None] = {}

    async def switch_over(self, leader: Host, candidates: Sequence[Host]) -> Host:
        self.leader, self.fenced_nodes = candidates[0].node, [leader.node]
        return candidates[0]

    def release_fenced_nodes(self) -> None:
        self.fenced_nodes = []

    async def start_lag(self, host: Host, delay_ns: int | None) -> None:
        self.lags_ns[host.node] = delay_ns

    async def end_lag(self, host: Host) -> None:
        del self.lags_ns[host.node]

    async def wait_for_follower(self, leader: Host, follower: Host) -> None:
        """Return at once: the nodes have no data."""


class FakeDatabases:
    """Three nodes that are always up. A leader that is cut off is replaced by n2."""

    def __init__(self, *_: Any, **__: Any) -> None:
        self.clock = SimpleNamespace(now_ns=time.monotonic_ns)
        self.engine = FakeEngine()
        self.failures: list[Exception] = []
        self.blocked: set[tuple[str, str]] = set()

    async def start(self) -> None:
        """Do nothing: all nodes are running."""

    stop = start

    def is_running(self, node: str) -> bool:
        return True

    is_up = is_running

    def _status(self, node: str) -> control_pb2.NodeStatus:
        role = event_pb2.ROLE_LEADER if node == self.engine.leader else event_pb2.ROLE_FOLLOWER
        return control_pb2.NodeStatus(role=role, serving=True, leader=self.engine.leader)

    @property
    def roles(self) -> dict[str, event_pb2.RoleChanged]:
        return {node: role_from_status(self._status(node)) for node in NODES}

    async def statuses(self, nodes: Iterable[str], *_: Any) -> dict[str, control_pb2.NodeStatus]:
        return {node: self._status(node) for node in nodes}

    async def set_links(self, rules: Sequence[LinkRule]) -> None:
        self.blocked = {(rule.source, rule.destination) for rule in rules}
        if {("n1", "n2"), ("n1", "n3")} <= self.blocked:
            self.engine.leader = "n2"


class Client:
    """A plain TCP connection to a node that answers each line with its name."""

    def __init__(self, sock: socket.socket) -> None:
        self.socket = sock

    async def ask(self) -> str:
        self.socket.send(b"?\n")
        return await self.receive()

    async def receive(self) -> str:
        return (await asyncio.get_running_loop().sock_recv(self.socket, 3)).decode().strip()


class Daemon:
    """A ``ManagedCluster`` whose client proxy leads to the fake nodes."""

    def __init__(self, stack: AsyncExitStack) -> None:
        self._stack = stack
        self._ports = {name: free_port() for name in (*NODES, LEADER, READER)}
        self.closed: asyncio.Queue[str] = asyncio.Queue()  # a node for each session that has ended
        self.system: Any
        self._cluster: ManagedCluster

    async def start(self, folder: Path) -> None:
        node_ports = {node: await self._start_node(node) for node in NODES}
        listeners = [
            ListenerConfig(bind_socket(HOST, port).detach(), 0, name, HOST)
            for name, port in self._ports.items()
        ]
        config = DaemonConfig("etcd", NODES, str(folder), 0, {}, AddressBlock(), listeners)
        deployment: Any = database_deployment.DatabaseDeployment(config)
        deployment.node_address = lambda node, _: (HOST, node_ports[node])
        self.system, self._cluster = deployment.system, ManagedCluster(config, deployment)
        await self._cluster.start()
        self._stack.push_async_callback(self._cluster.stop)

    async def _start_node(self, node: str) -> int:
        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                while await reader.readline():
                    writer.write(f"{node}\n".encode())
            finally:
                writer.close()
                self.closed.put_nowait(node)

        server = await asyncio.start_server(serve, HOST, 0)
        self._stack.callback(server.close)
        return int(server.sockets[0].getsockname()[1])

    async def send(self, action: Any, *nodes: str, **fields: Any) -> Any:
        return await self._cluster.handle(Request(action, list(nodes), **fields))

    async def faults(self) -> Any:
        return (await self.send("overview"))["cluster"]["faults"]

    async def timeline(self) -> str:
        return "\n".join(await self.send("timeline"))

    async def connect(self, to: str, user_timeout_ms: int = 0) -> Client:
        """Return a connection on which the node has already answered."""
        sock = self._stack.enter_context(socket.socket())
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, user_timeout_ms)
        await asyncio.get_running_loop().sock_connect(sock, (HOST, self._ports[to]))
        client = Client(sock)
        await client.ask()
        return client

    async def node_behind(self, address: str) -> str:
        return await (await self.connect(address)).ask()

    def is_silent(self, address: str) -> bool:
        try:
            socket.create_connection((HOST, self._ports[address]), timeout=0.05).close()
        except TimeoutError:
            return True
        return False


Run: TypeAlias = Callable[[Callable[[Daemon], Awaitable[None]]], None]


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Run:
    monkeypatch.setattr(database_deployment, "DatabaseCluster", FakeDatabases)
    monkeypatch.setattr(database_deployment, "Isolation", lambda *_: AsyncMock())

    async def run_scenario(scenario: Callable[[Daemon], Awaitable[None]]) -> None:
        async with asyncio.timeout(30), AsyncExitStack() as stack:
            daemon = Daemon(stack)
            await daemon.start(tmp_path)
            await scenario(daemon)

    return lambda scenario: uvloop.run(run_scenario(scenario))


@pytest.mark.long
def test_a_client_hangs_on_a_silent_host_unless_it_has_a_tcp_user_timeout(run: Run) -> None:
    async def scenario(daemon: Daemon) -> None:
        plain, cured = await daemon.connect("n1"), await daemon.connect("n1", user_timeout_ms=100)
        await daemon.send("blackhole", CLIENTS)
        assert all(map(daemon.is_silent, ("n3", LEADER, READER)))
        assert not daemon.system.blocked
        hanging = asyncio.create_task(plain.ask())
        with pytest.raises(TimeoutError) as raised:
            await cured.ask()
        assert raised.value.errno == errno.ETIMEDOUT
        assert not hanging.done()
        assert await daemon.send("reset_connections", "n1") == [
            "a TCP reset closed 0 connections to n1"
        ]
        await daemon.send("heal")
        assert await hanging == "n1"
        assert await daemon.closed.get() == "n1"  # the session of the client that gave up
        assert await daemon.faults() == []
        assert "Your application could not reach any node" in await daemon.timeline()

    run(scenario)


def test_a_silent_leader_is_replaced_and_a_partition_does_not_undo_its_silence(run: Run) -> None:
    async def scenario(daemon: Daemon) -> None:
        await daemon.send("blackhole", LEADER)
        assert await daemon.send("leader") == "n2"
        assert daemon.is_silent("n1")
        assert await daemon.node_behind(LEADER) == "n2"
        await daemon.send("partition", "n3")
        assert len(daemon.system.blocked) == 6
        await daemon.send("heal")
        assert not daemon.system.blocked
        assert await daemon.node_behind("n1") == "n1"
        assert "Leader n1 went silent" in await daemon.timeline()

    run(scenario)


def test_a_request_that_was_lost_in_a_black_hole_does_not_reach_the_next_test(run: Run) -> None:
    async def scenario(daemon: Daemon) -> None:
        silenced, other = await daemon.connect("n3"), await daemon.connect("n2")
        await daemon.send("blackhole", "n3")
        await daemon.send("reset")
        with pytest.raises(ConnectionResetError):
            await silenced.receive()
        assert await other.ask() == "n2"

    run(scenario)


def test_responses_are_delayed_until_healed(run: Run) -> None:
    async def scenario(daemon: Daemon) -> None:
        slow, fast = await daemon.connect("n1"), await daemon.connect("n2")
        await daemon.send("delay", "n1", duration="50ms")
        start_s = time.monotonic()
        await daemon.connect("n1")
        assert time.monotonic() - start_s > 0.045  # a lower bound holds on any machine
        await daemon.send("delay", LEADER, duration="1h")
        assert await daemon.faults() == ["responses from n1 are delayed by 1h"]
        waiting = asyncio.create_task(slow.ask())
        assert [await fast.ask() for _ in range(5)] == ["n2"] * 5
        assert not waiting.done()
        await daemon.send("heal")
        assert await waiting == "n1"
        assert "responses are no longer delayed" in await daemon.timeline()

    run(scenario)


def test_a_reset_ends_both_sides_of_a_connection_without_a_failover(run: Run) -> None:
    async def scenario(daemon: Daemon) -> None:
        victim, other = await daemon.connect(LEADER), await daemon.connect("n2")
        await daemon.send("reset_connections", LEADER)
        with pytest.raises(ConnectionResetError):
            await victim.receive()
        assert await daemon.closed.get() == "n1"
        assert await other.ask() == "n2"
        assert await daemon.node_behind(LEADER) == "n1"
        assert "a TCP reset closed 1 connection to n1" in await daemon.timeline()

    run(scenario)


def test_the_readers_address_prefers_a_lagging_follower_and_avoids_a_fenced_one(run: Run) -> None:
    async def scenario(daemon: Daemon) -> None:
        assert await daemon.node_behind(READER) == "n3"
        await daemon.send("lag", "n2", duration="2s")
        assert daemon.system.engine.lags_ns == {"n2": 2_000_000_000}
        assert await daemon.node_behind(READER) == "n2"
        await daemon.send("heal")
        assert daemon.system.engine.lags_ns == {}
        await daemon.send("switchover", "n3")
        await daemon.send("switchover", FOLLOWER)
        assert await daemon.faults() == ["n3 is read-only after a switchover"]
        assert [await daemon.node_behind(name) for name in (LEADER, READER)] == ["n1", "n2"]
        await daemon.send("heal")
        assert await daemon.node_behind(READER) == "n3"
        assert "sent a request to n3" not in await daemon.timeline()
        await daemon.connect("n3")
        assert "sent a request to n3, which lost its leadership" in await daemon.timeline()

    run(scenario)


def test_impossible_requests_are_refused_and_leave_no_trace(run: Run) -> None:
    refusals = [
        ("delay", ["n1"], "100", "by: .* expected a number and a unit"),
        ("delay", ["n1"], "0s", "by is 0s, expected 1ms to 1h"),
        ("blackhole", ["n9"], "", "unknown node 'n9'"),
        ("lag", [LEADER], "", "n1 is the leader; only a follower can lag"),
        ("switchover", ["n1"], "", "n1 is already the leader"),
        ("switchover", ["n2", "n3"], "", "a switchover has one successor"),
        ("switchover", ["n2"], "", "etcd has no planned switchover"),
    ]

    async def scenario(daemon: Daemon) -> None:
        engine = daemon.system.engine
        engine.switch_over = lambda *arguments: Engine.switch_over(engine, *arguments)
        before = await daemon.timeline()
        for action, nodes, duration, message in refusals:
            with pytest.raises(ConfigError, match=message):
                await daemon.send(action, *nodes, duration=duration)
        assert await daemon.timeline() == before
        await daemon.send("blackhole", "n3")
        for action in ("lag", "switchover"):
            with pytest.raises(ConfigError, match="affects n3; heal first"):
                await daemon.send(action, "n3")

    run(scenario)


def test_commit_after_is_refused_if_the_proxy_does_not_parse_the_protocol(run: Run) -> None:
    async def scenario(daemon: Daemon) -> None:
        with pytest.raises(ConfigError, match="does not parse the transactions of etcd"):
            await daemon.send("kill", LEADER, trigger_text="COMMIT after cart")

    run(scenario)
