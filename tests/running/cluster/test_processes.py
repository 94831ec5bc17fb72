"""Clusters of real node processes: startup, fault injection, and cleanup on every exit path."""

import asyncio
import contextlib
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest

from replication.backends.registry import load_backend
from replication.history import NodeEvent
from replication.node.clock import ClockFault
from replication.plan.model import BackendChoice
from replication.protocol import Family
from replication.running.cluster.launcher import Cluster, ClusterSpec
from replication.running.cluster.node_faults import EnforcedFaults
from replication.running.cluster.ports import ReservedPorts
from replication.running.cluster.process import (
    ForkFailed,
    ForkServerProcess,
    NodeProcess,
    process_state,
)
from replication.running.cluster.processes import read_events
from replication.running.host.config import CONFIG_FILE, EXIT_DATA_LOSS, LOOPBACK, STORE_FILE
from replication.system import NodeFailed
from replication.v1 import control_pb2, event_pb2
from tests.support.paths import ROOT

NODES = ("n1", "n2", "n3")
RAFT = "leader.raft:backend"

pytestmark = [pytest.mark.long, pytest.mark.processes]


def spec(folder: Path, path: str = RAFT, nodes: tuple[str, ...] = NODES) -> ClusterSpec:
    backend = load_backend(RAFT)
    choice = BackendChoice(path, path, backend.settings_type())
    return ClusterSpec(nodes, choice, Family.LEADER, folder)


def all_exit(pids: Iterable[int], within_s: float) -> bool:
    """Return whether all processes exit in time. A zombie counts as exited."""
    deadline = time.monotonic() + within_s
    left = set(pids)
    while True:
        left = {pid for pid in left if process_state(pid) not in "XZ"}
        if not left or time.monotonic() >= deadline:
            return not left
        time.sleep(0.01)


def process_name(pid: int) -> str:
    """Return what ps and top call a process."""
    return Path(f"/proc/{pid}/comm").read_text().strip()


async def wait_until(condition: Callable[[], bool]) -> None:
    """Return as soon as the condition holds, without a poll interval that could miss it."""
    while True:
        if condition():
            return
        await asyncio.sleep(0)


def test_ports_stay_reserved_without_a_listener() -> None:
    ports = ReservedPorts(3)
    try:
        assert len(set(ports.numbers)) == 3
        with socket.socket() as client, pytest.raises(ConnectionRefusedError):
            client.connect((LOOPBACK, ports.numbers[0]))
        with socket.socket() as intruder, pytest.raises(OSError, match="in use"):
            intruder.bind((LOOPBACK, ports.numbers[0]))
        with socket.socket() as node:
            node.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            node.bind((LOOPBACK, ports.numbers[0]))
            node.listen()
            with socket.socket() as client:
                client.connect((LOOPBACK, ports.numbers[0]))
    finally:
        ports.release()


def test_a_process_that_is_gone_has_no_state() -> None:
    assert process_state(os.getpid()) == "R"
    ended = subprocess.Popen([sys.executable, "-c", ""])
    ended.wait()
    assert process_state(ended.pid) == "X"


def test_nodes_are_killed_paused_and_restarted_with_evidence(tmp_path: Path) -> None:
    async def scenario() -> list[int]:
        async with Cluster(spec(tmp_path)) as cluster:
            await cluster.wait_until_serving()
            first = cluster.pids()
            assert sorted(first) == list(NODES)
            assert [process_name(first[node]) for node in NODES] == [
                "node n1",
                "node n2",
                "node n3",
            ]

            paused = await cluster.pause("n1")
            assert paused.confirmed
            assert process_state(first["n1"]) == "T"
            assert not cluster.is_up("n1")
            resumed = await cluster.resume("n1")
            assert resumed.confirmed
            assert process_state(first["n1"]) != "T"

            killed = await cluster.kill("n2")
            assert killed.confirmed
            assert "signal 9" in killed.description
            assert process_state(first["n2"]) == "X"
            starting = asyncio.create_task(cluster.start_node("n2"))
            await wait_until(lambda: cluster.is_running("n2"))
            assert not cluster.is_up("n2"), "it is not up before it serves"
            again = await starting
            assert again.confirmed
            assert cluster.is_up("n2")
            assert cluster.pids()["n2"] not in first.values()

            ended = await cluster.terminate("n3")
            assert ended.confirmed, ended.description
            await cluster.start_node("n3")
            await cluster.wait_until_serving()
            assert not cluster.failures, "every exit was requested"
            await cluster.pause("n3")  # shutdown must stop it anyway
            return [*first.values(), *cluster.pids().values()]

    pids = asyncio.run(scenario())
    assert len(set(pids)) == 5
    assert all_exit(pids, 0)


def test_a_cluster_serves_when_every_node_reaches_every_other(tmp_path: Path) -> None:
    async def scenario() -> list[tuple[str, str]]:
        async with Cluster(spec(tmp_path)) as cluster:
            await cluster.wait_until_serving()
            found = await cluster.control.statuses(NODES)
            return [
                (node, link.peer)
                for node, answer in found.items()
                for link in answer.host.links
                if link.connected
            ]

    assert sorted(asyncio.run(scenario())) == [(a, b) for a in NODES for b in NODES if a != b]


def test_a_killed_cluster_keeps_its_ports_and_link_faults_reach_it(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with Cluster(spec(tmp_path)) as cluster:
            await cluster.wait_until_serving()
            fault = event_pb2.LinkFault(peer="n2", loss=1)
            request = control_pb2.SetLinkFaultsRequest(faults=[fault])
            await cluster.control.call("n1", request)
            events: list[NodeEvent] = []

            def is_logged() -> bool:  # the event is queued behind the core's writes to disk
                found = read_events(tmp_path, {"n1": 0})
                events[:] = [event for event in found if event.name == "link_faults_changed"]
                return bool(events)

            await wait_until(is_logged)
            (event,) = events
            assert event.fields["faults"][0]["loss"] == 1
            assert await cluster.control.contents("n1") == []
            await cluster.kill("n1")
            statuses = await cluster.control.statuses(NODES, 0.2)
            assert sorted(statuses) == ["n2", "n3"]
            host, _, port = cluster.endpoints["n1"].rpartition(":")
            with socket.socket() as client, pytest.raises(ConnectionRefusedError):
                client.connect((host, int(port)))

    asyncio.run(scenario())


def test_an_exception_inside_leaves_no_process(tmp_path: Path) -> None:
    pids: list[int] = []

    async def scenario() -> None:
        async with Cluster(spec(tmp_path)) as cluster:
            pids.extend(cluster.pids().values())
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        asyncio.run(scenario())
    assert len(pids) == 3
    assert all_exit(pids, 0)


def test_a_cancelled_start_leaves_no_process(tmp_path: Path) -> None:
    async def scenario() -> Cluster:
        cluster = Cluster(spec(tmp_path))
        starting = asyncio.create_task(cluster.__aenter__())
        await wait_until(lambda: len(cluster.pids()) == 3)
        pids.extend(cluster.pids().values())
        starting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await starting
        return cluster

    pids: list[int] = []
    cluster = asyncio.run(scenario())
    assert all_exit(pids, 0)
    assert not cluster.failures


def test_an_unexpected_exit_is_recorded_as_a_failure(tmp_path: Path) -> None:
    async def scenario() -> NodeFailed:
        async with Cluster(spec(tmp_path)) as cluster:
            os.kill(cluster.pids()["n2"], signal.SIGKILL)
            async with asyncio.timeout(60):
                await cluster.failed.wait()
            return cluster.failures[0]

    surprise = asyncio.run(scenario())
    assert surprise.node == "n2"
    assert "signal 9" in str(surprise)


def test_a_corrupt_store_is_reported_with_the_path_of_the_log(tmp_path: Path) -> None:
    async def scenario(folder: Path) -> None:
        async with Cluster(spec(folder)):
            pass

    (tmp_path / "n2").mkdir()
    (tmp_path / "n2" / STORE_FILE).write_bytes(b"this was never a store, whatever it is")
    with pytest.raises(NodeFailed) as caught:
        asyncio.run(scenario(tmp_path))
    assert caught.value.node == "n2"
    assert f"exited with code {EXIT_DATA_LOSS} (DATA_LOSS)" in str(caught.value)
    assert str(tmp_path / "n2" / "node.log") in str(caught.value)


def test_a_node_with_an_invalid_configuration_reports_it(tmp_path: Path) -> None:
    async def scenario() -> None:
        folder = tmp_path / "n1"
        folder.mkdir()
        (folder / CONFIG_FILE).write_text("{}")
        process = NodeProcess("n1", folder, lambda *_: None)
        with contextlib.closing(ForkServerProcess(RAFT, tmp_path)) as zygote:
            await process.spawn(zygote)
            await process.wait_until_ready(10)

    with pytest.raises(NodeFailed, match="invalid configuration"):
        asyncio.run(scenario())


def test_a_start_that_was_cancelled_before_there_was_a_process_leaves_none(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with Cluster(spec(tmp_path)) as cluster:
            await cluster.terminate("n1")
            zygote = cluster._machines[0]._zygote
            assert zygote is not None
            starting = asyncio.create_task(zygote.fork("n1", tmp_path / "n1" / "node.log"))
            await asyncio.sleep(0)
            starting.cancel()
            with pytest.raises(asyncio.CancelledError):
                await starting
            again = await cluster.start_node("n1")
            assert again.confirmed, "its address is not taken"

    asyncio.run(scenario())


def test_a_start_that_was_cancelled_just_after_the_fork_leaves_no_process(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with Cluster(spec(tmp_path)) as cluster:
            await cluster.terminate("n1")
            zygote = cluster._machines[0]._zygote
            others = {*zygote._children}
            starting = asyncio.create_task(zygote.fork("n1", tmp_path / "n1" / "node.log"))
            while {*zygote._children} == others:  # noqa: ASYNC110
                await asyncio.sleep(0)
            starting.cancel()
            with pytest.raises(asyncio.CancelledError):
                await starting
            await wait_until(lambda: {*zygote._children} == others)

    asyncio.run(scenario())


def test_faults_that_overflow_the_pipe_of_a_paused_node_arrive_later(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with Cluster(spec(tmp_path)) as cluster:
            faults = EnforcedFaults(cluster)
            await cluster.pause("n1")
            for offset_ns in range(1, 101):
                await faults.set_clock("n1", ClockFault(offset_ns), 0)
            child = cluster._machines[0]._processes["n1"]._child
            assert child.unwritten
            await cluster.resume("n1")
            await wait_until(lambda: not child.unwritten)
            assert (await cluster.control.statuses(["n1"], 60))["n1"].host.wall_error_ns == 100

    asyncio.run(scenario())


def test_without_a_zygote_no_node_is_left_and_none_is_started(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with Cluster(spec(tmp_path)) as cluster:
            zygote = cluster._machines[0]._zygote
            assert zygote is not None
            pids = cluster.pids().values()
            await cluster.pause("n1")
            os.kill(zygote.pid, signal.SIGKILL)
            async with asyncio.timeout(60):
                while len(cluster.failures) < 3:
                    await cluster.failed.wait()
                    cluster.failed.clear()
            assert all_exit(pids, 60)
            with pytest.raises(NodeFailed, match="could not be started"):
                await cluster.start_node("n2")

    asyncio.run(scenario())


def test_forking_fails_if_the_zygote_cannot_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario() -> None:
        monkeypatch.setattr(sys, "executable", "/bin/false")
        with contextlib.closing(ForkServerProcess(RAFT, tmp_path)) as zygote:
            await zygote.fork("n1", tmp_path / "log")

    with pytest.raises(ForkFailed, match="fork server has exited"):
        asyncio.run(scenario())


RUNNER = """
import asyncio, sys
from pathlib import Path
from replication.running.cluster.launcher import Cluster
sys.path.insert(0, {tests!r})
from tests.running.cluster.test_processes import spec

async def main():
    async with Cluster(spec(Path({folder!r}))) as cluster:
        await cluster.pause("n1")
        print(*cluster.pids().values(), flush=True)
        await asyncio.sleep(60)

asyncio.run(main())
"""


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_no_node_survives_its_runner(tmp_path: Path, number: signal.Signals) -> None:
    """This includes a paused node, which only the kernel can kill."""
    code = RUNNER.format(tests=str(ROOT), folder=str(tmp_path))
    runner = subprocess.Popen(
        [sys.executable, "-c", code], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    assert runner.stdout is not None
    pids = [int(word) for word in runner.stdout.readline().split()]
    assert len(pids) == 3
    runner.send_signal(number)
    runner.communicate(timeout=60)
    assert all_exit(pids, 60)
