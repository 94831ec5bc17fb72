"""Running subprocesses to completion on a busy event loop."""

import asyncio
import os
import time
from pathlib import Path

import pytest
import uvloop

from replication.addons.engines.commands import run_subprocess
from replication.addons.engines.host import CommandFailed, Host
from replication.addons.engines.sandbox.partition_proxy import PartitionProxy
from replication.running.cluster.cpu_contention import process_tree
from replication.running.cluster.process import has_exited, process_state
from replication.system import NodeFailed


@pytest.mark.long
@pytest.mark.parametrize("given", ["", "unread input\n" * 100_000])
def test_program_may_exit_before_reading_its_input(given: str) -> None:
    async def run() -> None:
        # Block the event loop from the program's start to its exit.
        asyncio.get_running_loop().call_soon(time.sleep, 0.1)
        assert (await run_subprocess("true", stdin_text=given)).returncode == 0

    uvloop.run(run())


def test_program_reads_only_the_given_input(tmp_path: Path) -> None:
    host = Host("n1", "", "", tmp_path, environment={"WHO": "n1"})
    assert uvloop.run(host.run("cat", given="one\ntwo\n")) == "one\ntwo\n"
    assert uvloop.run(host.run("sh", "-c", "cat; pwd; echo $WHO")) == f"{tmp_path}\nn1\n"
    with pytest.raises(CommandFailed, match=r"^sh failed on n1: no$"):
        uvloop.run(host.run("sh", "-c", "echo no >&2; exit 3"))


@pytest.mark.long
def test_exited_proxy_fails_every_request(tmp_path: Path) -> None:
    async def run() -> None:
        proxy = PartitionProxy(["n1"], tmp_path, {-1: "socket"})
        with pytest.raises(NodeFailed, match=r"(?s)the partition proxy exited: .*port"):
            await proxy.start()
        for _ in range(50):
            with pytest.raises(NodeFailed, match="the partition proxy exited"):
                await proxy.set_rules([])
            await asyncio.sleep(0.001)  # the loop notices the exit in several steps
        await proxy.stop()

    uvloop.run(run())


def test_cancelled_command_kills_its_children(tmp_path: Path) -> None:
    """The children of initdb would keep writing while their folder is deleted."""
    child = tmp_path / "child"

    async def run() -> None:
        script = "sleep 30 & echo $! > part; mv part child; wait"
        task = asyncio.create_task(run_subprocess("sh", "-c", script, folder=tmp_path))
        while not child.exists() and not task.done():  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        # SIGKILL takes effect when the child is next scheduled, long before its sleep would end.
        async with asyncio.timeout(10):
            while process_state(int(child.read_text())) not in "XZ":  # noqa: ASYNC110
                await asyncio.sleep(0.001)

    uvloop.run(run())


@pytest.mark.parametrize("run_loop", [asyncio.run, uvloop.run], ids=["asyncio", "uvloop"])
@pytest.mark.parametrize("cancellations", [1, 3])
def test_command_cancelled_while_it_starts_kills_its_children(
    run_loop, cancellations: int, tmp_path: Path
) -> None:
    """The loop is blocked from the fork until the cancellation, as on a busy machine."""
    child = tmp_path / "child"
    before = {*process_tree(os.getpid())}

    async def run() -> None:
        script = "sleep 30 >&- 2>&- & echo $! > part; mv part child; wait"
        task = asyncio.create_task(run_subprocess("sh", "-c", script, folder=tmp_path))
        while {*process_tree(os.getpid())} <= before:  # noqa: ASYNC110
            await asyncio.sleep(0)
        while not child.exists():
            time.sleep(0.001)  # noqa: ASYNC251
        for _ in range(cancellations):
            task.cancel()
            await asyncio.sleep(0)
        with pytest.raises(asyncio.CancelledError):
            await task

    run_loop(run())
    assert has_exited(int(child.read_text()))


def test_cancelled_command_kills_a_child_that_has_outlived_it(tmp_path: Path) -> None:
    """The child holds the command's output open, so the caller is still waiting."""
    pids = tmp_path / "pids"

    async def run() -> None:
        script = "sleep 30 & echo $$ $! > part; mv part pids"
        task = asyncio.create_task(run_subprocess("sh", "-c", script, folder=tmp_path))
        while not pids.exists():  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        command, child = map(int, pids.read_text().split())
        while process_state(command) != "X":  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        async with asyncio.timeout(10):
            while not has_exited(child):  # noqa: ASYNC110
                await asyncio.sleep(0.001)

    uvloop.run(run())
