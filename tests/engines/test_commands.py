"""Programs that are run to their end, while the runner is busy with other things."""

import asyncio
import time
from pathlib import Path

import pytest
import uvloop

from replication.cluster.process import process_state
from replication.engines.commands import run_to_end
from replication.engines.engine import CommandFailed, Host
from replication.engines.sandbox.partition_proxy import Proxy
from replication.system import NodeFailed


@pytest.mark.parametrize("given", ["", "nobody reads that\n" * 100_000])
def test_a_program_may_end_before_it_has_read_anything(given: str) -> None:
    async def run() -> None:
        # The loop does nothing else from the start of the program to its end.
        asyncio.get_running_loop().call_soon(time.sleep, 0.1)
        assert (await run_to_end("true", given=given)).code == 0

    uvloop.run(run())


def test_a_program_reads_what_it_is_given_and_no_more(tmp_path: Path) -> None:
    host = Host("n1", "", "", tmp_path, environment={"WHO": "n1"})
    assert uvloop.run(host.run("cat", given="one\ntwo\n")) == "one\ntwo\n"
    assert uvloop.run(host.run("sh", "-c", "cat; pwd; echo $WHO")) == f"{tmp_path}\nn1\n"
    with pytest.raises(CommandFailed, match=r"^sh on n1: no$"):
        uvloop.run(host.run("sh", "-c", "echo no >&2; exit 3"))


def test_a_proxy_that_has_ended_says_so_whenever_it_is_told_something(tmp_path: Path) -> None:
    async def run() -> None:
        proxy = Proxy(["n1"], tmp_path, [-1])
        with pytest.raises(NodeFailed, match=r"(?s)the proxy between the nodes ended: .*port"):
            await proxy.start()
        for _ in range(50):
            with pytest.raises(NodeFailed, match="the proxy between the nodes ended"):
                await proxy.set_rules([])
            await asyncio.sleep(0.001)  # the loop learns of it in several steps
        await proxy.stop()

    uvloop.run(run())


def test_a_program_that_is_given_up_takes_its_children_along(tmp_path: Path) -> None:
    """Those of initdb would go on writing while their folder is deleted."""
    child = tmp_path / "child"

    async def run() -> None:
        script = "sleep 30 & echo $! > part; mv part child; wait"
        task = asyncio.create_task(run_to_end("sh", "-c", script, folder=tmp_path))
        while not child.exists() and not task.done():  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert process_state(int(child.read_text())) in "XZ"

    uvloop.run(run())
