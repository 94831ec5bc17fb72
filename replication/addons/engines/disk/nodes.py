"""Runs the nodes of a built-in protocol on simulated disks, for a run with a power loss.

The disk sees the node's system calls, so what survives does not depend on what the node believes it
has synced. The nodes remain ordinary processes, outside any namespace. Only their data goes through
the disk: their logs and events survive every power loss.
"""

from dataclasses import replace
from pathlib import Path

from replication.addons.engines.disk.control import SimulatedDisks
from replication.protocol import NodeId
from replication.running.cluster.launcher import ClusterSpec
from replication.running.cluster.machine import LocalMachine
from replication.running.cluster.processes import ProcessSystem
from replication.running.host.config import NodeConfig
from replication.system import Evidence, NodeFailed, SystemObservations
from replication.util.tasks import gather_to_completion


class SimulatedDiskMachine(LocalMachine):
    """This machine, with a simulated disk for each node."""

    def __init__(self, spec: ClusterSpec) -> None:
        nodes, folder = spec.all_nodes, spec.folder
        super().__init__(nodes, spec.backend.path, folder, spec.cpu_share, spec.access)
        self.disks = SimulatedDisks({node: folder / node for node in nodes}, is_private=True)

    async def mount_disks(self) -> None:
        """Mount all disks. If this machine does not allow that, the nodes use its own disk."""
        try:
            await gather_to_completion(map(self._mount_disk, self.nodes))
        except (NodeFailed, OSError):  # the node's log has the server's error
            await self.disks.unmount()
            self.disks = SimulatedDisks({})

    async def _mount_disk(self, node: NodeId) -> Path:
        """Mount a node's disk if needed; return its path, or raise OSError if it is unreachable."""
        (self._folder / node).mkdir(parents=True, exist_ok=True)
        await self.disks.mount(node)
        path = self.disks[node].path
        path.stat()
        return path

    async def start(self, config: NodeConfig) -> None:
        if self.disks.is_enabled:
            config = replace(config, data_folder=str(await self._mount_disk(config.node)))
        await super().start(config)

    async def wipe(self, node: NodeId) -> Evidence:
        if self.disks.is_enabled:  # a mounted disk would not notice the deletion
            await self.disks[node].unmount()
        return await super().wipe(node)

    async def stop(self) -> None:
        try:
            await super().stop()
        finally:
            await self.disks.unmount()


class SimulatedDiskSystem(ProcessSystem):
    """Node processes on simulated disks, or a plain ``ProcessSystem`` if none can be mounted."""

    def __init__(self, spec: ClusterSpec) -> None:
        self.machine = SimulatedDiskMachine(spec)
        super().__init__(spec, [self.machine])

    async def start(self) -> None:
        self._resources.push_async_callback(self.machine.stop)  # if the cluster never starts
        await self.machine.mount_disks()
        await super().start()

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        if not self.machine.disks.is_enabled:
            return await super().cut_power(node, torn=torn)
        killed = [await self.kill(node)] if self.is_running(node) else []
        return [*killed, *await self.machine.disks.cut_power(node, torn=torn)]

    def observations(self) -> SystemObservations:
        observed = super().observations()
        if not self.machine.disks.is_enabled:
            return observed
        return replace(observed, simulated_disks=True, sync_ns_p50=None, sync_ns_p99=None)
