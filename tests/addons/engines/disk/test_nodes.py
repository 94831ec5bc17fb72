"""What a built-in node has made durable when it replies, as its disk observes it.

All protocols share the host, which does the syncing. Most tests give it a core for which one put is
exactly one commit, so that no later commit can sync an earlier one by chance.
"""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import grpc
import pytest

from replication import api
from replication.addons.engines.disk import control
from replication.addons.engines.disk.nodes import SimulatedDiskSystem
from replication.plan.model import BackendChoice
from replication.protocol import Family
from replication.report.notes.caveats import self_reported_power_loss_warning
from replication.running.cluster.execute import create_system
from replication.running.cluster.launcher import ClusterSpec
from replication.running.host.config import STORE_FILE
from replication.running.host.effects import FAST_SYNC_NS_MAX
from replication.running.host.store import COMPACTION_BYTES_MIN
from replication.system import DiskState
from tests.support.harness import strict_disk
from tests.support.harness.echo_core import EchoSettings
from tests.support.harness.host_cluster import TIMEOUT_SECONDS, Client, eventually

pytestmark = [pytest.mark.long, pytest.mark.processes, pytest.mark.needs("fuse")]

ECHO = BackendChoice("echo", "tests.support.harness.echo_core:backend", EchoSettings())
SLOW = DiskState(slow_ns=5 * FAST_SYNC_NS_MAX)
STALLED = DiskState(stalled=True)


class Node:
    """The node n1 of a cluster on simulated disks."""

    def __init__(self, system: SimulatedDiskSystem) -> None:
        self.system = system
        self.disk = system.machine.disks["n1"]
        self.client = Client(system.cluster.endpoints["n1"])

    async def put(self, key: str, value: bytes) -> None:
        await self.client.put(key, value, TIMEOUT_SECONDS)

    async def begin_stalled_put(self, key: str, value: bytes) -> "asyncio.Task[None]":
        """Stall the disk, and return when the put waits for its sync or has been acknowledged."""
        await self.disk.set_faults(STALLED)
        put = asyncio.create_task(self.put(key, value))

        async def is_stalled() -> bool:
            return put.done() or (await self.disk.set_faults(STALLED)).stalled > 0

        await eventually(is_stalled, "the node syncs")
        return put

    async def restart(self) -> None:
        await self.system.start_node("n1")
        await self.client.channel.close()
        self.client = Client(self.system.cluster.endpoints["n1"])

    async def read_after_power_loss(self, key: str) -> bytes | None:
        await self.system.cut_power("n1", torn=False)
        await self.restart()
        return await self.client.get(key, TIMEOUT_SECONDS)


@asynccontextmanager
async def running_node(folder: Path, *peers: str) -> AsyncIterator[Node]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(control, "SERVER_COMMAND", strict_disk.COMMAND)
        system = SimulatedDiskSystem(ClusterSpec(("n1", *peers), ECHO, Family.LEADERLESS, folder))
        try:
            await system.start()
            node = Node(system)
            try:
                yield node
            finally:
                await node.client.channel.close()
        finally:
            await system.stop()
    assert system.failures == []


async def is_acknowledged(put: "asyncio.Task[None]") -> bool:
    with suppress(grpc.RpcError):
        await put
        return True
    return False


def test_acknowledged_writes_survive_on_a_slow_disk(tmp_path: Path) -> None:
    """A process syncs its first commit on the event loop and, if that was slow, the next not."""

    async def run() -> None:
        async with running_node(tmp_path) as node:
            for values in ([b"on the loop"], [b"slow", b"on the disk thread"]):
                await node.disk.set_faults(SLOW)
                for value in values:
                    await node.put("key", value)
                assert await node.read_after_power_loss("key") == values[-1]

    asyncio.run(run())


def test_nothing_is_sent_while_the_event_loop_waits_for_a_sync(tmp_path: Path) -> None:
    async def run() -> None:
        async with running_node(tmp_path, "n2") as node:
            put = await node.begin_stalled_put("key", b"unsynced")
            assert await node.read_after_power_loss("key") is None
            assert not await is_acknowledged(put)
            # The peer has had the whole restart to read what was sent to it before.
            assert (await node.system.statuses(["n2"], TIMEOUT_SECONDS))["n2"].keys == 0

    asyncio.run(run())


def test_nothing_is_acknowledged_while_the_disk_thread_waits_for_a_sync(tmp_path: Path) -> None:
    async def run() -> None:
        async with running_node(tmp_path) as node:
            await node.disk.set_faults(SLOW)
            await node.put("key", b"synced")
            put = await node.begin_stalled_put("key", b"unsynced")
            # An early reply would precede the reply to this later call.
            assert await node.system.statuses(["n1"], TIMEOUT_SECONDS)
            assert await node.read_after_power_loss("key") == b"synced"
            assert not await is_acknowledged(put)

    asyncio.run(run())


@pytest.mark.parametrize("later_values", [[], [b"in the new log"]], ids=["at-once", "after-a-put"])
def test_acknowledged_writes_survive_a_compaction(
    later_values: list[bytes], tmp_path: Path
) -> None:
    # Only the last of these makes the log large enough, so no commit overlaps the compaction.
    values = [bytes([number]) * (COMPACTION_BYTES_MIN // 8) for number in range(8)]

    async def run() -> None:
        async with running_node(tmp_path) as node:
            log = tmp_path / "n1" / STORE_FILE
            with log.open("rb") as old_log:
                for value in values:
                    await node.put("key", value)

                def is_replaced() -> bool:
                    with suppress(FileNotFoundError):  # the disk's rename has two steps
                        return not os.path.samestat(os.fstat(old_log.fileno()), log.stat())
                    return False

                await eventually(is_replaced, "the log is compacted")
            if later_values:
                await node.put("key", *later_values)
            else:  # commit the rename, as a file system may at any time
                await asyncio.to_thread(sync_folder, node.disk.path)
            assert await node.read_after_power_loss("key") == [*values, *later_values][-1]

    asyncio.run(run())


def sync_folder(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def test_what_a_restarted_node_has_recovered_survives(tmp_path: Path) -> None:
    """A killed process leaves a commit in the page cache, and its successor serves it."""

    async def run() -> None:
        async with running_node(tmp_path) as node:
            await node.system.set_disk("n1", STALLED)  # in the node, before it calls fdatasync
            put = asyncio.create_task(node.put("key", b"written"))

            async def is_written() -> bool:
                return (await node.system.set_disk("n1", STALLED)).stalled > 0

            await eventually(is_written, "the commit is written")
            await node.system.kill("n1")
            assert not await is_acknowledged(put)
            await node.system.set_disk("n1", DiskState())
            await node.restart()
            assert await node.client.get("key") == b"written"
            assert await node.read_after_power_loss("key") == b"written"

    asyncio.run(run())


def test_a_wiped_node_starts_empty_on_its_disk(tmp_path: Path) -> None:
    async def run() -> None:
        async with running_node(tmp_path) as node:
            await node.put("key", b"wiped")
            await node.system.kill("n1")
            assert (await node.system.wipe("n1")).confirmed
            await node.restart()
            assert await node.client.get("key") is None

    asyncio.run(run())


SHORT = (
    *("run.duration=1500ms", "run.warmup=200ms", "run.settle=1s", "workload.keys.count=50"),
    *("fault[1].at=1400ms", "fault[1].for=50ms"),
)


@pytest.mark.core_cases("never-syncs", "no-fuse")
@pytest.mark.parametrize(
    ("backend", "has_fuse", "loses"),
    [
        pytest.param("tests.support.faulty.never_syncs:backend", True, True, id="never-syncs"),
        pytest.param("tests.support.faulty.never_syncs:backend", False, False, id="no-fuse"),
        pytest.param("raft", True, False, id="raft"),
    ],
)
def test_a_run_finds_a_missing_sync_or_says_that_it_cannot(
    backend: str, has_fuse: bool, loses: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not has_fuse:
        monkeypatch.setattr(control, "PRIVATE_MOUNT_PREFIX", ("false",))
    scenario = api.load_scenario("power-cut", [f"cluster.leader={backend}", *SHORT])
    side = api.run(scenario, (Family.LEADER,), runs=tmp_path).sides["leader"]
    assert side.problems == []
    assert (side.findings["durability"].counts["lost"] > 0) == loses
    assert side.simulated_disks == has_fuse
    assert bool(self_reported_power_loss_warning([side])) != has_fuse
    assert list(tmp_path.rglob(".deleted-*")) == [], "every disk's server has ended"


def test_only_a_power_loss_and_its_control_run_get_simulated_disks(tmp_path: Path) -> None:
    async def has_disks(name: str, *overrides: str) -> bool:
        system = create_system(api.load_scenario(name, overrides).plan, Family.LEADER, tmp_path)
        await system.stop()
        return isinstance(system, SimulatedDiskSystem)

    assert asyncio.run(has_disks("power-cut", "run.control=true"))
    assert not asyncio.run(has_disks("leader-crash"))
