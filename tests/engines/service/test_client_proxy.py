"""Databases for programs outside: their doors, and the story that is told of them."""

import asyncio
import os
import signal
import socket
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, closing
from pathlib import Path
from unittest.mock import patch

import pytest
import uvloop

from leader.etcd import Etcd
from replication.backends.registry import installed_backends, load_backend
from replication.engines import system
from replication.engines.sandbox.addresses import Street, take
from replication.engines.service import client as kept
from replication.engines.service.client_proxy import (
    LEADER,
    Door,
    Doors,
    Trap,
    _reset,
    _send,
    listening,
)
from replication.engines.service.timeline import Link, Story
from replication.system import not_serving
from replication.v1 import control_pb2, event_pb2

SECOND_NS = 1_000_000_000


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port: int = free.getsockname()[1]
        return port


class Lab:
    """Two nodes that answer with their names, behind doors."""

    def __init__(self) -> None:
        self.running = {"n1", "n2"}
        self.paused: set[str] = set()
        self.now_s = 0.0
        self.story = Story(lambda: round(self.now_s * SECOND_NS))
        self.served: list[str] = []
        self.left = asyncio.Event()  # set once a client has ended its connection with a node
        self._links: dict[str, list[asyncio.StreamWriter]] = {"n1": [], "n2": []}
        self._servers: dict[str, asyncio.Server] = {}
        self.ports: dict[str, int] = {}
        self.doors: Doors

    def is_running(self, node: str) -> bool:
        return node in self.running

    def is_up(self, node: str) -> bool:
        return node in self.running - self.paused

    async def start(self) -> None:
        port = free_port()
        addresses = {"n1": "127.0.0.1", "n2": "127.0.0.2"}
        for node, address in addresses.items():
            self._servers[node] = await asyncio.start_server(self._answers(node), address, port)
        doors = []
        for node in ("n1", "n2", LEADER):
            self.ports[node] = free_port()
            doors.append(Door(listening("127.0.0.1", self.ports[node]), port, node))
        self.doors = Doors(doors, self, addresses, self.story, lambda said: said != b"wait\n")
        self.leads("n1")

    def _answers(
        self, node: str
    ) -> Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]:
        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            self._links[node].append(writer)
            while line := await reader.readline():
                self.served.append(line.decode().strip())
                writer.write(f"{node}\n".encode())
            self.left.set()

        return serve

    def leads(self, node: str) -> None:
        self.story.leads(node)
        self.doors.update()

    async def kill(self, node: str) -> None:
        self.story.strikes(node, "was killed")
        self.running.discard(node)
        self._servers[node].close()
        for writer in self._links[node]:
            writer.close()
        self.doors.update()

    def close(self) -> None:
        for server in self._servers.values():
            server.close()
        for writer in (each for links in self._links.values() for each in links):
            writer.close()

    @asynccontextmanager
    async def client(self, to: str) -> AsyncIterator["Client"]:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.ports[to])
        with closing(writer):
            yield Client(reader, writer)


class Client:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer

    async def ask(self, text: str) -> str:
        self.writer.write(f"{text}\n".encode())
        return (await self.reader.readline()).decode().strip()

    async def until_reset(self) -> None:
        while True:
            await asyncio.sleep(0)
            self.writer.write(b"?")
            await self.writer.drain()


def in_lab(happens: Callable[[Lab], Awaitable[None]]) -> None:
    async def run() -> None:
        lab = Lab()
        await lab.start()
        try:
            await happens(lab)
        finally:
            await lab.doors.close()
            lab.close()

    asyncio.run(asyncio.wait_for(run(), 30))


def test_one_door_follows_the_leader_and_that_of_a_dead_node_refuses() -> None:
    async def happens(lab: Lab) -> None:
        async with lab.client(LEADER) as early:
            assert await early.ask("who") == "n1"
            await lab.kill("n1")
            lab.leads("")
            for to in ("n1", LEADER):
                with pytest.raises(ConnectionRefusedError):
                    await lab.client(to).__aenter__()
            lab.leads("n2")
            async with lab.client(LEADER) as late:
                assert await late.ask("who") == "n2"
            assert await early.reader.read() == b"", "it ended with its node"

    in_lab(happens)


def test_a_connection_that_has_died_is_reset_when_it_is_used_and_that_is_told() -> None:
    async def happens(lab: Lab) -> None:
        async with lab.client(LEADER) as pooled:
            assert await pooled.ask("who") == "n1"
            lab.now_s = 2
            await lab.kill("n1")
            assert await pooled.reader.read() == b""
            lab.now_s = 3
            lab.leads("n2")
            lab.now_s = 31
            pooled.writer.write(b"still there?\n")
            with pytest.raises(ConnectionResetError):
                await pooled.until_reset()
        assert lab.served == ["who"]
        assert lab.story.told()[:2] == [
            "n1 led and was killed at 2.0 s, n2 led at 3.0 s. "
            "Your program has not reached n2 since. "
            "1 connection of your program ended with n1.",
            "At 31.0 s your program used a connection with n1 that had ended at 2.0 s.",
        ]

    in_lab(happens)


def test_who_asks_for_a_paused_leader_waits_for_the_next_one() -> None:
    async def happens(lab: Lab) -> None:
        lab.paused.add("n1")
        lab.doors.update()
        async with lab.client(LEADER) as client:
            asked = asyncio.create_task(client.ask("who"))
            await asyncio.sleep(0.05)
            assert not asked.done()
            lab.leads("n2")
            assert await asked == "n2"

    in_lab(happens)


def test_a_node_dies_when_it_has_done_something_and_nobody_hears_of_it() -> None:
    """The word may come in two parts, and a follower is not meant."""

    async def happens(lab: Lab) -> None:
        lab.doors.arm(Trap(b"COMMIT", LEADER, lab.kill))
        async with lab.client("n2") as other, lab.client(LEADER) as client:
            assert await other.ask("commit") == "n2"
            assert await client.ask("begin") == "n1"
            client.writer.write(b"com")
            await client.writer.drain()
            await asyncio.sleep(0.05)
            client.writer.write(b"mit\n")
            assert await client.reader.read() == b""
        assert lab.served == ["commit", "begin", "commit"]
        assert not lab.is_running("n1")
        assert lab.is_running("n2")

    in_lab(happens)


def test_a_trap_that_has_killed_nobody_is_told_also_if_somebody_walked_into_it() -> None:
    """A test that gives up before the answer comes would believe in a failover."""

    async def happens(lab: Lab) -> None:
        trap = Trap(b"WAIT", LEADER, lab.kill)
        lab.doors.arm(trap)
        async with lab.client(LEADER) as client:
            client.writer.write(b"wait")  # for the rest of the line
            await client.writer.drain()
            while lab.doors._trapped is None:  # noqa: ASYNC110 (until it has walked in)
                await asyncio.sleep(0)
            assert lab.doors.disarm() is trap
            assert await client.ask("ing") == "n1"
        assert lab.is_running("n1")

    in_lab(happens)


def test_a_node_hears_of_a_client_that_has_reset_its_connection() -> None:
    """Else a transaction of a program that was killed would keep its locks for ever."""

    async def happens(lab: Lab) -> None:
        async with lab.client("n1") as client:
            assert await client.ask("begin") == "n1"
            _reset(client.writer)
            await asyncio.wait_for(lab.left.wait(), 5)

    in_lab(happens)


def test_clients_that_are_cut_off_hear_nothing_until_that_is_healed() -> None:
    async def happens(lab: Lab) -> None:
        async with lab.client("n1") as client:
            assert await client.ask("who") == "n1"
            lab.doors.cut()
            asked = asyncio.create_task(client.ask("and now"))
            await asyncio.sleep(0.05)
            assert lab.served == ["who"]
            lab.doors.heal()
            assert await asked == "n1"

    in_lab(happens)


# What is told beside a failed test.


def story() -> tuple[Story, Callable[[float], None]]:
    now = [0]
    made = Story(lambda: now[0], lapses="Leases are gone.")
    made.leads("n1")
    made.begin()

    def at(when_s: float) -> None:
        now[0] = round(when_s * SECOND_NS)

    return made, at


def test_it_says_for_how_long_a_program_had_no_leader() -> None:
    told, at = story()
    at(2.1)
    told.strikes("n1", "was killed")
    told.leads("")
    at(3.9)
    told.leads("n2")
    at(33.1)
    told.answered(Link("n2", has_data=True))
    assert told.told() == [
        "n1 led and was killed at 2.1 s, n2 led at 3.9 s, and your program reached it at 33.1 s: "
        "31.0 s without a leader.",
        "",
        "   0.0 s  n1 leads",
        "   3.9 s  n2 leads",
    ]


def test_nothing_is_kept_of_a_connection_that_has_ended() -> None:
    """A cluster may be up for weeks."""
    told, _ = story()
    link = Link("n1", has_data=True)
    references = sys.getrefcount(link)
    told.ended(link)
    assert sys.getrefcount(link) == references


def test_it_names_the_node_that_could_not_know_better() -> None:
    told, at = story()
    replica = Link("n3", has_data=True)
    at(1)
    told.cuts_off(["n3"])
    at(2)
    told.answered(replica)
    told.answered(Link("n2", has_data=True))
    at(4)
    told.answered(replica)
    assert told.told()[0] == (
        "At 2.0 s your program asked n3, which was cut off at 1.0 s, and again until 4.0 s, "
        "2 times in all."
    )


def test_a_former_leader_is_told_from_who_watches_beside_it() -> None:
    told, at = story()
    at(1)
    told.strikes("n1", "was cut off")
    told.leads("n2")
    at(2)
    told.answered(Link("n1", has_data=False))
    assert len(told.told()) == 4
    told.answered(Link("n1", has_data=True))
    expected = "At 2.0 s your program asked n1, which did not lead any more from 1.0 s on."
    assert expected in told.told()


def test_it_says_what_becomes_of_a_client_that_nobody_hears() -> None:
    told, at = story()
    told.cuts_clients(True)
    at(4)
    told.cuts_clients(False)
    assert told.told()[0] == "Your program reached no node from 0.0 s to 4.0 s. Leases are gone."


# Where they are.


def test_each_cluster_has_a_street_and_ports_that_nobody_else_listens_at() -> None:
    port = 6543  # of no database, so that clusters of other tests are not in the way
    first, claim = take([port])
    with claim:
        second, other = take([port])
        with other, socket.socket() as published:
            assert second.number != first.number
            published.bind(("0.0.0.0", port + first.shift))
            published.listen()
            third, last = take([port])
            last.close()
            assert third.shift != first.shift
    again, claim = take([port])
    claim.close()
    assert again.number <= first.number


def test_a_street_can_be_told_from_the_others() -> None:
    street = Street(3, 10_000)
    assert street.address(2) == "127.77.3.2"


def test_the_folder_of_a_cluster_that_was_killed_goes_with_the_next_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(kept.tempfile, "gettempdir", lambda: str(tmp_path))
    folders = [tmp_path / f"{kept.PREFIX}{each}" for each in ("dead", "alive", "starting")]
    for folder in folders:
        folder.mkdir()
    kept._commands(folders[0]).close()
    with kept._commands(folders[1]):
        kept._clear()
    assert [folder.exists() for folder in folders] == [False, True, True]


def test_a_cluster_that_starts_at_the_same_moment_keeps_its_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its socket refuses until somebody listens there."""
    folder = tmp_path / f"{kept.PREFIX}starting"
    folder.mkdir()
    monkeypatch.setattr(kept.tempfile, "gettempdir", lambda: str(tmp_path))
    monkeypatch.setattr(socket.socket, "listen", lambda _: kept._clear())
    kept._commands(folder).close()
    assert folder.exists()


def test_the_folders_of_other_users_are_theirs() -> None:
    with tempfile.TemporaryDirectory() as place:
        Path(place).chmod(0o755)
        folder = Path(place) / f"{kept.PREFIX}theirs"
        folder.mkdir(0o700)
        user = os.geteuid()
        try:
            os.seteuid(65534) if user == 0 else folder.chmod(0)
            with patch.object(kept.tempfile, "gettempdir", lambda: place):
                kept._clear()
        finally:
            os.seteuid(user)
            folder.chmod(0o700)
        assert folder.exists()


def test_nobody_is_taken_for_a_keeper_that_has_ended(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its number may be that of a stranger by then. Our own child keeps its own until the end."""
    monkeypatch.setattr(kept, "namespaces", lambda: True)
    started = os.posix_spawn("/bin/sh", ["sh", "-c", "sleep 60 & wait"], os.environ)
    cluster = kept.Kept(tmp_path, Etcd, {}, [], started)
    while cluster.pid == started:
        time.sleep(0.01)
    for pid in (cluster.pid, started):
        os.kill(pid, signal.SIGKILL)
    os.waitid(os.P_PID, started, os.WEXITED | os.WNOWAIT)
    assert cluster.pid == started
    kept.stop(cluster)


def test_every_database_gives_up_before_its_starter_does() -> None:
    """Only it knows what is missing."""
    for name in installed_backends():
        engine = load_backend(name).engine
        if engine is not None:
            assert system.PATIENCE * engine.package.start_s < kept.START_TIMEOUT_S, name


def test_two_leaders_are_one_too_many() -> None:
    """A former primary that has come back, until it learns of the next one."""

    def status(role: event_pb2.Role.ValueType, term: int, leader: str) -> control_pb2.NodeStatus:
        return control_pb2.NodeStatus(role=role, term=term, leader=leader, serving=True)

    found = {
        "n1": status(event_pb2.ROLE_LEADER, 1, "n1"),
        "n2": status(event_pb2.ROLE_LEADER, 2, "n2"),
        "n3": status(event_pb2.ROLE_FOLLOWER, 2, "n2"),
    }
    assert not_serving(found, found) == (
        "the nodes disagree on the leader: some follow n1 and others n2"
    )
    found["n1"] = status(event_pb2.ROLE_FOLLOWER, 2, "n2")
    assert not not_serving(found, found)
    several = {node: status(event_pb2.ROLE_LEADER, 0, node) for node in found}
    assert not not_serving(several, several), "where each node leads, each follows itself"


def test_a_connection_that_is_gone_raises_the_same_with_uvloop() -> None:
    async def run() -> None:
        near, far = socket.socketpair()
        with far:
            _, writer = await asyncio.open_connection(sock=near)
            writer.close()
            await writer.wait_closed()
            with pytest.raises(ConnectionError):
                await _send(writer, b"late")

    uvloop.run(run())
