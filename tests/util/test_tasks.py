"""When one node fails, all tasks on the other nodes end before the cluster is stopped."""

import asyncio
import signal
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest

from replication.addons.engines import system as databases
from replication.addons.engines import template
from replication.addons.engines.host import CommandFailed, Host
from replication.addons.engines.sandbox import processes
from replication.addons.engines.sandbox.namespaces import AttachedNetwork
from replication.addons.engines.sandbox.processes import DatabaseNode
from replication.addons.engines.system import DatabaseCluster
from replication.protocol import Family
from replication.running.cluster.processes import PlannedProcessSystem
from replication.running.runner.execute import execute
from replication.system import Evidence, NodeFailed
from replication.util.tasks import gather_or_cancel, gather_to_completion
from tests.support.harness.short_runs import assert_no_process_left, short_plan

SLEEPS = [["sleep", "60"]]


@pytest.fixture(autouse=True)
def without_namespaces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(processes, "supports_namespaces", lambda: False)


async def yield_to_loop() -> None:
    """Let all runnable tasks make progress."""
    for _ in range(20):
        await asyncio.sleep(0)


async def fails() -> None:
    raise NodeFailed("n1", "n1 is broken")


async def wait_and_clean_up(done: list[str]) -> None:
    try:
        await asyncio.Event().wait()
    finally:
        await yield_to_loop()
        done.append("cleaned up")


@pytest.mark.parametrize("gather", [gather_or_cancel, gather_to_completion])
def test_results_are_in_the_order_of_the_awaitables(gather: Callable[..., Any]) -> None:
    assert asyncio.run(gather([yield_to_loop(), asyncio.sleep(0, "quick")])) == [None, "quick"]
    assert asyncio.run(gather([])) == []


def test_the_first_error_waits_for_the_cancelled_tasks() -> None:
    async def run() -> None:
        done: list[str] = []
        with pytest.raises(NodeFailed, match="n1 is broken"):
            await gather_or_cancel([wait_and_clean_up(done), fails()])
        assert not asyncio.current_task().cancelling()
        assert done == ["cleaned up"]

    asyncio.run(run())


@pytest.mark.parametrize("gather", [gather_or_cancel, gather_to_completion])
def test_a_cancellation_waits_for_the_slowest(gather: Callable[..., Any]) -> None:
    async def run() -> None:
        done: list[str] = []
        task = asyncio.create_task(gather([asyncio.Event().wait(), wait_and_clean_up(done)]))
        await yield_to_loop()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert done == ["cleaned up"]

    asyncio.run(run())


@pytest.mark.parametrize("driver_hides_cancellation", [False, True])
def test_a_failed_start_ends_the_start_of_all_nodes(
    driver_hides_cancellation: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    connecting = asyncio.Event()
    attempts: list[asyncio.Task[Any]] = []

    class Broken(template.Database):
        def commands(self, host: Host) -> Sequence[Sequence[str]]:
            return SLEEPS

        async def prepare(self, host: Host) -> None:
            if host.node == "n1":
                await connecting.wait()
                raise CommandFailed("n1 is broken")

        async def connect(self, host: Host) -> None:
            attempts.append(asyncio.current_task())
            if connecting.is_set():
                return
            connecting.set()
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                if driver_hides_cancellation:
                    raise ConnectionError from None
                raise

    addresses = dict.fromkeys(("n1", "n2"), "127.0.0.1")
    backend = replace(template.backend, engine=Broken)
    monkeypatch.setattr(databases, "load_backend", lambda _: backend)
    monkeypatch.setattr(DatabaseCluster, "_create_network", lambda *_: AttachedNetwork(addresses))
    choice = replace(short_plan().backends[Family.LEADER], settings=template.Settings())

    async def run() -> None:
        system = DatabaseCluster([*addresses], choice, tmp_path, Random(1), synced=False)
        try:
            with pytest.raises(NodeFailed, match="n1 is broken"):
                await system.start()
            assert [attempt.done() for attempt in attempts] == [True]
        finally:
            await system.stop()
        assert not system.is_running("n2")

    asyncio.run(run())


def test_a_node_that_is_released_while_starting_stays_down(tmp_path: Path) -> None:
    """An operator, or `replication fault start`, may be starting it when the cluster is stopped."""

    async def run() -> None:
        failures: list[NodeFailed] = []
        host = Host("n1", "127.0.0.1", "127.0.0.1", tmp_path)
        node = DatabaseNode(host, signal.SIGTERM, failures.append)
        try:
            await gather_to_completion([node.start(SLEEPS * 2), node.release()])
            assert node.pids() == []
            with pytest.raises(NodeFailed, match="its cluster was stopped"):
                await node.start(SLEEPS)
            assert failures == []
        finally:
            await node.kill()

    asyncio.run(run())


def test_a_start_that_is_cancelled_leaves_its_processes_to_release(tmp_path: Path) -> None:
    async def run() -> None:
        host = Host("n1", "127.0.0.1", "127.0.0.1", tmp_path)
        node = DatabaseNode(host, signal.SIGTERM, lambda _: None)
        starting = asyncio.create_task(node.start(SLEEPS))
        asyncio.get_running_loop().call_soon(starting.cancel)
        try:
            with pytest.raises(asyncio.CancelledError):
                await starting
            assert node.is_running
        finally:
            await node.release()
        assert node.pids() == []

    asyncio.run(run())


@pytest.mark.long
@pytest.mark.processes
def test_the_one_node_that_fails_to_restart_is_named(tmp_path: Path) -> None:
    back = []

    class Broken(PlannedProcessSystem):
        async def start_node(self, node: str) -> Evidence:
            if node == "n1":
                await fails()
            evidence = await super().start_node(node)
            back.append(node)
            return evidence

    both = short_plan({"kind": "kill", "target": "n1,n2", "at": "300ms", "for": "10ms"})

    async def run() -> list[str]:
        side = await execute(both, Family.LEADER, Broken(both, Family.LEADER, tmp_path))
        return side.history.problems

    assert asyncio.run(run()) == ["n1 is broken"]
    assert back == ["n2"]
    assert_no_process_left(tmp_path)
