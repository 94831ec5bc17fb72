"""A database cluster that serves several runs of a suite, because it is slow to start."""

from dataclasses import replace
from pathlib import Path

from replication.addons.engines.system import PREFIX, DatabaseCluster
from replication.plan.plan import Plan
from replication.plan.workloads.operations import named_rng
from replication.protocol import Family
from replication.running.cluster.cpu_contention import CpuContentionMonitor
from replication.running.host.timers import TimerfdClock
from replication.system import SystemObservations


class ReusedCluster(DatabaseCluster):
    """A database cluster as a ``replication.running.cluster.reuse.ReusableSystem``."""

    def __init__(self, plan: Plan, family: Family, folder: Path) -> None:
        rng = named_rng(plan.seed, "wires", family.value)
        super().__init__(plan.nodes, plan.backends[family], folder, rng)

    def begin_run(self, plan: Plan, family: Family, number: int) -> None:
        self._choice = plan.backends[family]
        self._rng = named_rng(plan.seed, "wires", family.value)
        self._prefix = f"{PREFIX.rstrip('/')}-{number}/"
        self.clock.close()
        self.clock = TimerfdClock()
        self._events = []
        self.roles.clear()
        self._cpu_wait_monitor = CpuContentionMonitor(tuple, self._proxy_pids)

    async def start(self) -> None:
        """Start the nodes for the first run. For a later one, give it new clients."""
        if self._parts is None:
            await super().start()
            return
        self._parts.adapter, self._parts.clients = self._create_clients(self.engine)
        async with self._startup_deadline():
            await self.wait_until_available()
            await self.engine.reuse(self._choice.settings)
            await self._place_leader()

    async def stop(self) -> None:
        """Cancel the run's pending requests, and remove its delays between regions."""
        if self._parts is not None:
            await self._parts.adapter.close()
            await self.set_links(())

    async def shut_down(self) -> None:
        await super().stop()

    def observations(self) -> SystemObservations:
        """Return the observations without the nodes' CPU time, which includes other runs."""
        return replace(super().observations(), cpu_seconds={})
