"""Links between nodes that run side by side: who connects is found out, and a cut loses nothing."""

import asyncio
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import uvloop

from replication.engines.sandbox.partition_proxy import Proxy
from replication.engines.service.client_proxy import RESET
from replication.plan.model import LinkRule
from replication.system import Link, NodeFailed

# Sends what it reads, and prints what it gets, until the connection ends.
TALK = "exec 3<>/dev/tcp/$0/$1 4<&0; cat <&4 >&3 & exec cat <&3"


class Lab:
    """n1 listens in this process; the others are processes of their own, which talk to it."""

    def __init__(self, folder: Path) -> None:
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.folder = folder
        self.proxy = Proxy(["n1", "n2", "n3"], folder, [self.port])
        self.server: asyncio.Server
        self.reached: asyncio.Queue[tuple[asyncio.StreamReader, asyncio.StreamWriter]]

    async def start(self) -> None:
        self.reached = asyncio.Queue()
        self.server = await asyncio.start_server(
            lambda *ends: self.reached.put_nowait(ends), self.proxy.binds("n1"), self.port
        )
        await self.proxy.start()

    @asynccontextmanager
    async def talk(
        self, node: str
    ) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
        """Let a process of ``node`` connect with n1; yield what it prints, and what it reads."""
        place = self.folder / node / "data"
        place.mkdir(parents=True)
        process = await asyncio.create_subprocess_exec(
            *("bash", "-c", TALK, self.proxy.address("n1"), str(self.port)),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            cwd=place,
        )
        assert process.stdin is not None
        assert process.stdout is not None
        yield process.stdout, process.stdin
        process.stdin.close()
        await process.wait()

    async def cut(self, *links: Link) -> None:
        await self.proxy.set_rules([LinkRule(*link, loss=1) for link in links])

    async def kept(self, link: Link) -> None:
        """Return once something was kept back on a link."""
        while not (await self.proxy.struck("dropped", [link]))[link]:
            pass


def in_lab(folder: Path, happens: Callable[[Lab], Awaitable[None]]) -> None:
    async def run() -> None:
        lab = Lab(folder)
        await lab.start()
        try:
            await happens(lab)
        finally:
            await lab.proxy.stop()
            lab.server.close()

    uvloop.run(asyncio.wait_for(run(), 30))


def test_one_direction_is_cut_and_what_was_sent_arrives_later(tmp_path: Path) -> None:
    async def happens(lab: Lab) -> None:
        async with lab.talk("n2") as (printed, typed):
            reader, writer = await lab.reached.get()
            typed.write(b"before\n")
            assert await reader.readline() == b"before\n"
            await lab.cut(("n2", "n1"))
            typed.write(b"meanwhile\n")
            arriving = asyncio.create_task(reader.readline())
            await lab.kept(("n2", "n1"))
            writer.write(b"the other way\n")
            assert await printed.readline() == b"the other way\n"
            assert not arriving.done()
            await lab.cut()
            assert await arriving == b"meanwhile\n"
            writer.close()
            assert await printed.read() == b""

    in_lab(tmp_path, happens)


def test_connections_are_cut_while_they_are_made(tmp_path: Path) -> None:
    async def happens(lab: Lab) -> None:
        await lab.cut(("n2", "n1"), ("n1", "n2"))
        async with lab.talk("n2") as (_, late), lab.talk("n3") as (_, soon):
            await lab.kept(("n2", "n1"))
            soon.write(b"n3\n")
            reader, writer = await lab.reached.get()
            assert await reader.readline() == b"n3\n"
            writer.close()
            assert lab.reached.empty()
            await lab.cut()
            late.write(b"n2\n")
            reader, writer = await lab.reached.get()
            assert await reader.readline() == b"n2\n"
            writer.close()

    in_lab(tmp_path, happens)


def test_who_has_gone_before_it_was_known_may_have_been_cut_off(tmp_path: Path) -> None:
    async def happens(lab: Lab) -> None:
        await lab.cut(("n2", "n1"))
        _, writer = await asyncio.open_connection(lab.proxy.address("n1"), lab.port)
        writer.close()
        await lab.kept(("", "n1"))
        assert lab.reached.empty()

    in_lab(tmp_path, happens)


def test_a_node_that_is_down_lets_nobody_wait(tmp_path: Path) -> None:
    async def happens(lab: Lab) -> None:
        lab.server.close()
        async with lab.talk("n2") as (printed, _):
            assert await printed.read() == b""

    in_lab(tmp_path, happens)


def test_the_end_of_a_connection_does_not_get_through_a_cut(tmp_path: Path) -> None:
    async def happens(lab: Lab) -> None:
        async with lab.talk("n2") as (printed, _):
            _, writer = await lab.reached.get()
            await lab.cut(("n1", "n2"))
            writer.close()
            heard = asyncio.create_task(printed.read())
            await lab.kept(("n1", "n2"))
            assert not heard.done()
            await lab.cut()
            assert await heard == b""

    in_lab(tmp_path, happens)


def test_a_second_cluster_is_told_that_there_is_one(tmp_path: Path) -> None:
    async def happens(lab: Lab) -> None:
        second = Proxy(["n1"], tmp_path, [lab.port])
        with pytest.raises(NodeFailed, match="Address already in use"):
            await second.start()
        await second.stop()

    in_lab(tmp_path, happens)


def test_who_has_reset_a_connection_at_once_holds_nobody_up(tmp_path: Path) -> None:
    """Hundreds of complaints filled the standard error of the proxy, which nobody reads."""

    async def happens(lab: Lab) -> None:
        lab.server.close()
        place = lab.proxy.address("n1"), lab.port
        for _ in range(600):
            with socket.create_connection(place, timeout=5) as client:
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
        await lab.cut()

    in_lab(tmp_path, happens)
