"""The partition proxy identifies the source of a connection, and a partition loses no data."""

import asyncio
import socket
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from unittest.mock import patch

import pytest
import uvloop

from replication.addons.engines.sandbox.partition_proxy import PartitionProxy, _ProxyServer
from replication.addons.engines.sandbox.relay import LINGER_RESET, short_path
from replication.plan.model import LinkRule
from replication.system import Link, NodeFailed

pytestmark = pytest.mark.long

# Sends what it reads, and prints what it gets, until the connection ends.
NETCAT = "exec 3<>/dev/tcp/$0/$1 4<&0; cat <&4 >&3 & exec cat <&3"


class ProxiedNodes:
    """n1 listens in this process; the other nodes are subprocesses that connect to it."""

    def __init__(self, folder: Path) -> None:
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.folder = folder
        self.proxy = PartitionProxy(["n1", "n2", "n3"], folder, {self.port: "socket"})
        self.server: asyncio.Server
        self.accepted: asyncio.Queue[tuple[asyncio.StreamReader, asyncio.StreamWriter]]

    async def start_n1(self) -> None:
        self.accepted = asyncio.Queue()
        (self.folder / "n1").mkdir()
        with short_path(self.folder / "n1") as folder:
            self.server = await asyncio.start_unix_server(
                lambda *ends: self.accepted.put_nowait(ends), f"{folder}/socket"
            )

    @asynccontextmanager
    async def connect_from(
        self, node: str
    ) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
        """Connect a process of ``node`` to n1; yield its stdout and stdin."""
        place = self.folder / node / "data"
        place.mkdir(parents=True)
        process = await asyncio.create_subprocess_exec(
            *("bash", "-c", NETCAT, self.proxy.address("n1"), str(self.port)),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            cwd=place,
        )
        assert process.stdin is not None
        assert process.stdout is not None
        yield process.stdout, process.stdin
        process.stdin.close()
        await process.wait()

    async def partition(self, *links: Link) -> None:
        await self.proxy.set_rules([LinkRule(*link, loss=1) for link in links])

    async def wait_until_held_back(self, link: Link) -> None:
        """Return once traffic was held back on a link."""
        while not (await self.proxy.affected_message_counts("dropped", [link]))[link]:
            pass


def run_with_proxy(folder: Path, scenario: Callable[[ProxiedNodes], Awaitable[None]]) -> None:
    async def run() -> None:
        nodes = ProxiedNodes(folder)
        await nodes.start_n1()
        await nodes.proxy.start()
        try:
            await scenario(nodes)
        finally:
            await nodes.proxy.stop()
            nodes.server.close()

    uvloop.run(asyncio.wait_for(run(), 30))


def test_a_one_way_partition_delivers_the_data_after_it_heals(tmp_path: Path) -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        async with nodes.connect_from("n2") as (stdout, stdin):
            reader, writer = await nodes.accepted.get()
            stdin.write(b"before\n")
            assert await reader.readline() == b"before\n"
            await nodes.partition(("n2", "n1"))
            stdin.write(b"meanwhile\n")
            arriving = asyncio.create_task(reader.readline())
            await nodes.wait_until_held_back(("n2", "n1"))
            writer.write(b"the other way\n")
            assert await stdout.readline() == b"the other way\n"
            assert not arriving.done()
            await nodes.partition()
            assert await arriving == b"meanwhile\n"
            writer.close()
            assert await stdout.read() == b""

    run_with_proxy(tmp_path, scenario)


def test_a_partition_holds_back_new_connections(tmp_path: Path) -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        await nodes.partition(("n2", "n1"), ("n1", "n2"))
        async with nodes.connect_from("n2") as (_, late), nodes.connect_from("n3") as (_, soon):
            await nodes.wait_until_held_back(("n2", "n1"))
            soon.write(b"n3\n")
            reader, writer = await nodes.accepted.get()
            assert await reader.readline() == b"n3\n"
            writer.close()
            assert nodes.accepted.empty()
            await nodes.partition()
            late.write(b"n2\n")
            reader, writer = await nodes.accepted.get()
            assert await reader.readline() == b"n2\n"
            writer.close()

    run_with_proxy(tmp_path, scenario)


def test_a_source_that_is_no_node_counts_as_partitioned(tmp_path: Path) -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        await nodes.partition(("n2", "n1"))
        _, writer = await asyncio.open_connection(nodes.proxy.address("n1"), nodes.port)
        await nodes.wait_until_held_back(("", "n1"))
        writer.close()
        assert nodes.accepted.empty()

    run_with_proxy(tmp_path, scenario)


def test_a_connection_to_a_node_that_is_down_closes_at_once(tmp_path: Path) -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        nodes.server.close()
        async with nodes.connect_from("n2") as (stdout, _):
            assert await stdout.read() == b""

    run_with_proxy(tmp_path, scenario)


def test_a_partition_holds_back_eof(tmp_path: Path) -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        async with nodes.connect_from("n2") as (stdout, _):
            _, writer = await nodes.accepted.get()
            await nodes.partition(("n1", "n2"))
            writer.close()
            received = asyncio.create_task(stdout.read())
            await nodes.wait_until_held_back(("n1", "n2"))
            assert not received.done()
            await nodes.partition()
            assert await received == b""

    run_with_proxy(tmp_path, scenario)


def test_a_second_proxy_on_the_same_address_fails_to_start(tmp_path: Path) -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        second = PartitionProxy(["n1"], tmp_path, {nodes.port: "socket"})
        with pytest.raises(NodeFailed, match="Address already in use"):
            await second.start()
        await second.stop()

    run_with_proxy(tmp_path, scenario)


def test_immediately_reset_connections_do_not_block_the_proxy(tmp_path: Path) -> None:
    """Hundreds of warnings would fill the proxy's stderr pipe and block it."""

    async def scenario(nodes: ProxiedNodes) -> None:
        nodes.server.close()
        place = nodes.proxy.address("n1"), nodes.port
        for _ in range(600):
            with socket.create_connection(place, timeout=5) as client:
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, LINGER_RESET)
        await nodes.partition()

    run_with_proxy(tmp_path, scenario)


def test_identifying_a_source_reads_the_table_of_sockets_once(tmp_path: Path) -> None:
    """Otherwise a primary with a process for each blocked write keeps its standbys out."""
    for node in ("n1", "n2"):
        (tmp_path / node).mkdir()
    proxy = _ProxyServer(PartitionProxy(["n1", "n2"], tmp_path, {})._arguments)
    with ExitStack() as stack:

        def start(node, **streams):
            process = stack.enter_context(subprocess.Popen(["sleep", "60"], cwd=node, **streams))
            stack.callback(process.kill)

        server = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        for _ in range(20):
            start(tmp_path / "n1", stdin=stack.enter_context(socket.socket()))
        with socket.create_connection(server.getsockname()) as client:
            ends = client.getsockname(), client.getpeername()
            start(tmp_path / "n2", stdin=client)
        with patch("builtins.open", wraps=open) as opened:
            assert proxy._identify_source(*ends) == "n2"
        assert sum(call.args[0].endswith("/net/tcp") for call in opened.call_args_list) == 1
