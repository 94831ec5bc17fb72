"""A cluster of node processes on several machines, as a ``replication.system.System``."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from replication.addons.hosts.remote import RemoteMachine, open_connections
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.running.cluster.cpu_contention import CpuContentionMonitor
from replication.running.cluster.processes import ProcessSystem, planned_spec
from replication.system import NodeFailed, SystemObservations
from replication.util.tasks import gather_to_completion


class HostsSystem(ProcessSystem):
    """One side of a plan, with node number i on the machine of worker number i.

    If there are more nodes than workers, the placement starts again with the first worker.
    """

    def __init__(self, workers: Sequence[str], plan: Plan, family: Family, folder: Path) -> None:
        spec = planned_spec(plan, family, folder / family.value)
        self._pool = open_connections()
        self._machines = [
            RemoteMachine(self._pool, worker, nodes, spec)
            for index, worker in enumerate(workers)
            if (nodes := spec.all_nodes[index :: len(workers)])
        ]
        super().__init__(spec, self._machines)
        self._contention = CpuContentionMonitor(tuple)  # of the load generator alone

    async def start(self) -> None:
        await self._pool.start()
        self._resources.push_async_callback(self._pool.close)
        await self._measure_clock_offsets()
        self._resources.push_async_callback(self._measure_clock_offsets)
        await super().start()
        addresses = [self.cluster.endpoints[machine.nodes[0]] for machine in self._machines]
        for machine, own in zip(self._machines, addresses, strict=True):
            await machine.measure_round_trips(own, [other for other in addresses if other != own])

    async def _measure_clock_offsets(self) -> None:
        """Measure one machine at a time, while no node runs: delays widen the uncertainty."""
        for machine in self._machines:
            if not any(other.failure for other in self._machines):
                await machine.measure_clock_offset()

    async def measure_cpu_contention(self, until_ns: int) -> None:
        duration_ns = until_ns - self.clock.now_ns()
        with suppress(NodeFailed):  # the loss of a machine ends the run anyway
            await gather_to_completion(
                m.measure_cpu_contention(duration_ns) for m in self._machines
            )
        await super().measure_cpu_contention(until_ns)

    def _zeros_ns(self) -> Mapping[NodeId, int]:
        return {
            node: self.clock.zero_ns + machine.clock_offset.monotonic_ns
            for machine in self._machines
            for node in machine.nodes
        }

    def observations(self) -> SystemObservations:
        observed, machines = super().observations(), self._machines
        waited = [machine.contention.nodes_waited_share for machine in machines]
        others = [machine.contention.others_share for machine in machines]
        observed.machine = replace(
            observed.machine,
            nodes_waited_share=_largest(waited),
            others_share=_largest([observed.machine.others_share, *others]),
            hosts=[report for machine in machines if (report := machine.report())],
            failure=next((machine.failure for machine in machines if machine.failure), ""),
        )
        if syncs_ns := [machine.facts.sync_ns for machine in machines if machine.facts]:
            observed.sync_ns_p50, observed.sync_ns_p99 = max(syncs_ns)
        return observed


def _largest(shares: Sequence[float | None]) -> float | None:
    return max((share for share in shares if share is not None), default=None)
