"""The client proxy, the timeline that it records, and the addresses and folders of daemons."""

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

from leader.databases.etcd import Etcd
from replication.addons.engines import system
from replication.addons.engines.sandbox.addresses import AddressBlock, reserve_address_block
from replication.addons.engines.sandbox.relay import (
    Listener,
    bind_socket,
    reset_connection,
    send_data,
)
from replication.addons.service import control, launcher
from replication.addons.service.client_proxy import ClientProxy, KillTrigger
from replication.addons.service.messages import LEADER
from replication.addons.service.timeline import ClientConnection, Timeline
from replication.addons.service.wire.pattern import Pattern
from replication.backends.registry import installed_backends, load_backend
from replication.system import not_serving_reason
from replication.v1 import control_pb2, event_pb2
from tests.support.ports import free_port

SECOND_NS = 1_000_000_000


class ProxiedNodes:
    """Two nodes that answer with their names, behind a client proxy."""

    def __init__(self) -> None:
        self.running = {"n1", "n2"}
        self.paused: set[str] = set()
        self.now_s = 0.0
        self.timeline = Timeline(lambda: round(self.now_s * SECOND_NS))
        self.served: list[str] = []
        self.client_closed = (
            asyncio.Event()
        )  # set once a client has closed its connection to a node
        self._links: dict[str, list[asyncio.StreamWriter]] = {"n1": [], "n2": []}
        self._servers: dict[str, asyncio.Server] = {}
        self.ports: dict[str, int] = {}
        self.proxy: ClientProxy

    def is_running(self, node: str) -> bool:
        return node in self.running

    def is_up(self, node: str) -> bool:
        return node in self.running - self.paused

    async def start(self) -> None:
        port = free_port()
        addresses = {"n1": "127.0.0.1", "n2": "127.0.0.2"}
        for node, address in addresses.items():
            self._servers[node] = await asyncio.start_server(
                self._connection_handler(node), address, port
            )
        listeners = []
        for node in ("n1", "n2", LEADER):
            self.ports[node] = free_port()
            listeners.append(Listener(bind_socket("127.0.0.1", self.ports[node]), port, node))
        self.ports["monitor"] = free_port()
        listeners.append(Listener(bind_socket("127.0.0.1", self.ports["monitor"]), port + 1, "n1"))
        self.proxy = ClientProxy(
            listeners,
            list(addresses),
            self,
            self.timeline,
            lambda node, _: (addresses[node], port),
            lambda data: data != b"wait\n",
        )
        self.set_leader("n1")

    def _connection_handler(
        self, node: str
    ) -> Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]:
        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            self._links[node].append(writer)
            while line := await reader.readline():
                self.served.append(line.decode().strip())
                writer.write(f"{node}\n".encode())
            self.client_closed.set()

        return serve

    def set_leader(self, node: str) -> None:
        self.timeline.set_leader(node)
        self.proxy.update_listeners()

    async def kill(self, node: str, occasion: str = "") -> None:
        self.timeline.record_fault(node, "was killed", occasion)
        self.running.discard(node)
        self._servers[node].close()
        for writer in self._links[node]:
            writer.close()
        self.proxy.update_listeners()

    def close(self) -> None:
        for server in self._servers.values():
            server.close()
        for writer in (link for links in self._links.values() for link in links):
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


def run_with_proxy(scenario: Callable[[ProxiedNodes], Awaitable[None]]) -> None:
    async def run() -> None:
        nodes = ProxiedNodes()
        await nodes.start()
        try:
            await scenario(nodes)
        finally:
            await nodes.proxy.close()
            nodes.close()

    asyncio.run(asyncio.wait_for(run(), 30))


def test_the_leader_address_follows_a_failover_and_a_dead_node_refuses_connections() -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        async with nodes.client(LEADER) as early:
            assert await early.ask("who") == "n1"
            await nodes.kill("n1")
            nodes.set_leader("")
            for to in ("n1", LEADER):
                with pytest.raises(ConnectionRefusedError):
                    await nodes.client(to).__aenter__()
            nodes.set_leader("n2")
            async with nodes.client(LEADER) as late:
                assert await late.ask("who") == "n2"
            assert await early.reader.read() == b"", "it was closed with its node"

    run_with_proxy(scenario)


def test_a_connection_that_is_accepted_just_before_the_proxy_closes_is_closed() -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        accepted, client = socket.socketpair()
        with accepted, client:
            nodes.proxy._on_accept(nodes.proxy._listeners[0], accepted)
            await nodes.proxy.close()
            assert accepted.fileno() == -1

    run_with_proxy(scenario)


def test_a_dead_connection_is_reset_on_use_and_reported() -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        async with nodes.client(LEADER) as pooled:
            assert await pooled.ask("who") == "n1"
            nodes.now_s = 2
            await nodes.kill("n1")
            assert await pooled.reader.read() == b""
            nodes.now_s = 3
            nodes.set_leader("n2")
            nodes.now_s = 31
            pooled.writer.write(b"still there?\n")
            with pytest.raises(ConnectionResetError):
                await pooled.until_reset()
        assert nodes.served == ["who"]
        assert nodes.timeline.format_report()[:2] == [
            "Leader n1 was killed at 2.0 s; n2 took over at 3.0 s, after 1.0 s without a leader. "
            "Your application has not reached n2 since. "
            "The fault closed 1 connection to n1.",
            "At 31.0 s your application used a connection to n1 that closed at 2.0 s.",
        ]

    run_with_proxy(scenario)


def test_a_client_of_a_paused_leader_waits_for_the_next_leader() -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        nodes.paused.add("n1")
        nodes.proxy.update_listeners()
        async with nodes.client(LEADER) as client:
            pending = asyncio.create_task(client.ask("who"))
            await asyncio.sleep(0.05)
            assert not pending.done()
            nodes.set_leader("n2")
            assert await pending == "n2"

    run_with_proxy(scenario)


def test_a_trigger_kills_the_node_after_the_request_and_drops_the_response() -> None:
    """The text may arrive in two chunks, and requests to a follower or monitor do not match."""

    async def scenario(nodes: ProxiedNodes) -> None:
        nodes.proxy.set_kill_trigger(KillTrigger(Pattern("COMMIT"), LEADER, nodes.kill))
        async with nodes.client("monitor") as monitor:
            assert await monitor.ask("commit") == "n1"
        async with nodes.client("n2") as other, nodes.client(LEADER) as client:
            assert await other.ask("commit") == "n2"
            assert await client.ask("begin") == "n1"
            client.writer.write(b"com")
            await client.writer.drain()
            await asyncio.sleep(0.05)
            client.writer.write(b"mit\n")
            assert await client.reader.read() == b""
        assert nodes.served == ["commit", "commit", "begin", "commit"]
        assert not nodes.is_running("n1")
        assert nodes.is_running("n2")
        assert '"COMMIT" in a request, which was not parsed' in nodes.timeline.format_report()[0]

    run_with_proxy(scenario)


def test_a_trigger_that_matched_but_did_not_fire_is_reported() -> None:
    """Otherwise a test that gives up before the response would assume a failover."""

    async def scenario(nodes: ProxiedNodes) -> None:
        trigger = KillTrigger(Pattern("WAIT"), LEADER, nodes.kill)
        nodes.proxy.set_kill_trigger(trigger)
        async with nodes.client(LEADER) as client:
            client.writer.write(b"wait")  # for the rest of the line
            await client.writer.drain()
            await asyncio.sleep(0.05)
            assert nodes.proxy.remove_kill_trigger() is trigger
            assert await client.ask("ing") == "n1"
        assert nodes.is_running("n1")

    run_with_proxy(scenario)


def test_a_node_sees_eof_when_a_client_resets_its_connection() -> None:
    """Otherwise the transaction of a killed application would keep its locks forever."""

    async def scenario(nodes: ProxiedNodes) -> None:
        async with nodes.client("n1") as client:
            assert await client.ask("begin") == "n1"
            reset_connection(client.writer)
            await asyncio.wait_for(nodes.client_closed.wait(), 5)

    run_with_proxy(scenario)


def test_partitioned_clients_get_no_response_until_the_partition_heals() -> None:
    async def scenario(nodes: ProxiedNodes) -> None:
        async with nodes.client("n1") as client:
            assert await client.ask("who") == "n1"
            nodes.proxy.partition_clients()
            pending = asyncio.create_task(client.ask("and now"))
            await asyncio.sleep(0.05)
            assert nodes.served == ["who"]
            nodes.proxy.heal()
            assert await pending == "n1"

    run_with_proxy(scenario)


# The timeline shown next to a failed test.


def make_timeline() -> tuple[Timeline, Callable[[float], None]]:
    now = [0]
    timeline = Timeline(lambda: now[0], expiry_note="Leases are gone.")
    timeline.set_leader("n1")
    timeline.clear()

    def at(when_s: float) -> None:
        now[0] = round(when_s * SECOND_NS)

    return timeline, at


def test_the_timeline_reports_how_long_the_application_had_no_leader() -> None:
    timeline, at = make_timeline()
    at(2.1)
    timeline.record_fault("n1", "was killed")
    timeline.set_leader("")
    at(3.9)
    timeline.set_leader("n2")
    at(33.1)
    timeline.record_response(ClientConnection("n2", has_data=True))
    assert timeline.format_report() == [
        "Leader n1 was killed at 2.1 s; n2 took over at 3.9 s, after 1.8 s without a leader. "
        "Your application reached it at 33.1 s.",
        "",
        "   0.0 s  n1 is the leader",
        "   3.9 s  n2 is the leader",
    ]


@pytest.mark.parametrize("is_healed", [False, True])
def test_an_election_is_not_attributed_to_a_fault_that_has_ended(is_healed: bool) -> None:
    timeline, at = make_timeline()
    timeline.record_fault("n1", "was paused")
    if is_healed:
        timeline.record_recovery()
    else:
        timeline.set_leader("")
        timeline.set_leader("n1")
    at(10)
    timeline.record_fault("n1", "was killed")
    at(11)
    timeline.set_leader("n2")
    first, second, *_ = timeline.format_report()
    assert first == "Leader n1 was paused at 0.0 s. No node has taken over."
    assert "after 1.0 s without a leader" in second


def test_the_timeline_quotes_the_request_at_which_another_node_was_killed() -> None:
    timeline, at = make_timeline()
    at(2)
    timeline.record_fault("n2", "was killed", 'after executing "COMMIT"')
    assert timeline.format_report()[0] == 'Node n2 was killed at 2.0 s after executing "COMMIT".'
    timeline.clear()
    assert timeline.format_report() == ["   0.0 s  n1 is the leader"]


def test_the_timeline_ignores_a_connection_that_closed_in_an_earlier_test() -> None:
    timeline, at = make_timeline()
    connection = ClientConnection("n1", has_data=True)
    timeline.record_close(connection)
    at(6)
    timeline.clear()
    timeline.record_send_after_close(connection)
    assert timeline.format_report() == ["   0.0 s  n1 is the leader"]


def test_the_timeline_keeps_no_reference_to_a_closed_connection() -> None:
    """A cluster may be up for weeks."""
    timeline, _ = make_timeline()
    link = ClientConnection("n1", has_data=True)
    references = sys.getrefcount(link)
    timeline.record_close(link)
    assert sys.getrefcount(link) == references


def test_the_timeline_reports_requests_to_a_partitioned_node() -> None:
    timeline, at = make_timeline()
    replica = ClientConnection("n3", has_data=True)
    at(1)
    timeline.set_isolated(["n3"])
    at(2)
    timeline.record_response(replica)
    timeline.record_response(ClientConnection("n2", has_data=True))
    at(4)
    timeline.record_response(replica)
    assert timeline.format_report()[0] == (
        "At 2.0 s your application sent a request to n3, which was partitioned at 1.0 s "
        "(2 times, last at 4.0 s)."
    )


def test_requests_to_a_former_leader_are_reported_but_not_those_to_its_sentinel() -> None:
    timeline, at = make_timeline()
    at(1)
    timeline.record_fault("n1", "was partitioned")
    timeline.set_leader("n2")
    at(2)
    timeline.record_response(ClientConnection("n1", has_data=False))
    assert len(timeline.format_report()) == 4
    timeline.record_response(ClientConnection("n1", has_data=True))
    expected = "At 2.0 s your application sent a request to n1, which lost its leadership at 1.0 s."
    assert expected in timeline.format_report()


def test_the_timeline_reports_what_expires_while_clients_are_partitioned() -> None:
    timeline, at = make_timeline()
    timeline.set_clients_partitioned(True)
    at(4)
    timeline.set_clients_partitioned(False)
    assert timeline.format_report()[0] == (
        "Your application could not reach any node from 0.0 s to 4.0 s. Leases are gone."
    )


# Addresses and folders.


def test_each_cluster_gets_its_own_address_block_and_free_ports() -> None:
    port = 6543  # no database uses it, so the clusters of other tests do not interfere
    first, claim = reserve_address_block([port])
    with claim:
        second, other = reserve_address_block([port])
        with other, socket.socket() as published:
            assert second.number != first.number
            published.bind(("0.0.0.0", port + first.port_offset))
            published.listen()
            third, last = reserve_address_block([port])
            last.close()
            assert third.port_offset != first.port_offset
    again, claim = reserve_address_block([port])
    claim.close()
    assert again.number <= first.number


def test_an_address_contains_the_block_number() -> None:
    block = AddressBlock(3, 10_000)
    assert block.address(2) == "127.77.3.2"


def test_the_folder_of_a_killed_cluster_is_removed_at_the_next_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(launcher.tempfile, "gettempdir", lambda: str(tmp_path))
    folders = [
        tmp_path / f"{launcher.TEMPORARY_PREFIX}{state}" for state in ("dead", "alive", "starting")
    ]
    for folder in folders:
        folder.mkdir()
    control.create_control_socket(folders[0]).close()
    with control.create_control_socket(folders[1]):
        launcher.remove_abandoned_folders()
    assert [folder.exists() for folder in folders] == [False, True, True]


def test_a_cluster_that_starts_at_the_same_moment_keeps_its_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its socket refuses connections until it is listening."""
    folder = tmp_path / f"{launcher.TEMPORARY_PREFIX}starting"
    folder.mkdir()
    monkeypatch.setattr(launcher.tempfile, "gettempdir", lambda: str(tmp_path))
    monkeypatch.setattr(socket.socket, "listen", lambda _: launcher.remove_abandoned_folders())
    control.create_control_socket(folder).close()
    assert folder.exists()


def test_the_folders_of_other_users_are_not_removed() -> None:
    with tempfile.TemporaryDirectory() as place:
        Path(place).chmod(0o755)
        folder = Path(place) / f"{launcher.TEMPORARY_PREFIX}theirs"
        folder.mkdir(0o700)
        user = os.geteuid()
        try:
            os.seteuid(65534) if user == 0 else folder.chmod(0)
            with patch.object(launcher.tempfile, "gettempdir", lambda: place):
                launcher.remove_abandoned_folders()
        finally:
            os.seteuid(user)
            folder.chmod(0o700)
        assert folder.exists()


def test_the_pid_of_an_exited_daemon_is_never_signalled(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its PID may have been reused. The PID of our own child is safe until it is reaped."""
    monkeypatch.setattr(launcher, "supports_namespaces", lambda: True)
    started = os.posix_spawn("/bin/sh", ["sh", "-c", "sleep 60 & wait"], os.environ)
    cluster = launcher.DaemonHandle(tmp_path, Etcd, {}, [], started)
    while cluster.pid == started:
        time.sleep(0.01)
    for pid in (cluster.pid, started):
        os.kill(pid, signal.SIGKILL)
    os.waitid(os.P_PID, started, os.WEXITED | os.WNOWAIT)
    assert cluster.pid == started
    launcher.stop_temporary(cluster)


def test_every_database_times_out_before_the_launcher_does() -> None:
    """Its own error says what is missing."""
    for name in installed_backends():
        engine = load_backend(name).engine
        if engine is not None:
            assert (
                system.START_TIMEOUT_FACTOR * engine.package.start_s < launcher.START_TIMEOUT_S
            ), name


def test_a_cluster_with_two_leaders_is_not_serving() -> None:
    """A restarted former primary is a second leader until it learns of its successor."""

    def status(role: event_pb2.Role.ValueType, term: int, leader: str) -> control_pb2.NodeStatus:
        return control_pb2.NodeStatus(role=role, term=term, leader=leader, serving=True)

    statuses = {
        "n1": status(event_pb2.ROLE_LEADER, 1, "n1"),
        "n2": status(event_pb2.ROLE_LEADER, 2, "n2"),
        "n3": status(event_pb2.ROLE_FOLLOWER, 2, "n2"),
    }
    assert not_serving_reason(statuses, statuses) == (
        "the nodes disagree on the leader: some follow n1 and others n2"
    )
    statuses["n1"] = status(event_pb2.ROLE_FOLLOWER, 2, "n2")
    assert not not_serving_reason(statuses, statuses)
    several = {node: status(event_pb2.ROLE_LEADER, 0, node) for node in statuses}
    assert not not_serving_reason(several, several), "with multi-leader, each node follows itself"


def test_sending_on_a_closed_connection_raises_connection_error_with_uvloop() -> None:
    async def run() -> None:
        near, far = socket.socketpair()
        with far:
            _, writer = await asyncio.open_connection(sock=near)
            writer.close()
            await writer.wait_closed()
            with pytest.raises(ConnectionError):
                await send_data(writer, b"late")

    uvloop.run(run())
