"""Clusters that serve several runs. ``batch.rounds`` decides which runs may share one."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Protocol

from replication.history import History, NodeEvent
from replication.plan.plan import Plan
from replication.plan.workloads.operations import named_rng
from replication.protocol import Family, NodeId
from replication.running.client.grpc_client import Pipelines
from replication.running.cluster.links import AttemptTransport
from replication.running.cluster.processes import PlannedProcessSystem
from replication.running.cluster.run_namespace import NamespacedTransport, RunNamespace
from replication.running.host.timers import TimerfdClock
from replication.system import System, SystemObservations
from replication.v1 import control_pb2

_STATE_EVENTS = ("role_changed", "lease_changed")


class ReusableSystem(System, Protocol):
    """A cluster whose nodes outlive ``stop``. Each run has its own keys and observations."""

    def begin_run(self, plan: Plan, family: Family, number: int) -> None:
        """Prepare for the cluster's second or a later run, which then calls ``start``."""

    async def shut_down(self) -> None:
        """Stop the nodes."""


def has_recovered(history: History) -> bool:
    """Return whether a run ended normally, with every node answering and all replicas equal."""
    if history.problems or history.interrupted or not history.samples:
        return False
    return not history.samples[-1].differing and not history.samples[-1].unreachable


class ReusedProcessSystem(PlannedProcessSystem):
    """The node processes of a built-in protocol as a ``ReusableSystem``."""

    def __init__(self, plan: Plan, family: Family, folder: Path) -> None:
        super().__init__(plan, family, folder)
        self._namespace = _namespace(1)

    def begin_run(self, plan: Plan, family: Family, number: int) -> None:
        self._namespace = _namespace(number)
        self._rng = named_rng(plan.seed, "wires", family.value)
        self.clock.close()
        self.clock = TimerfdClock()
        self._contention = self._create_contention_monitor()

    async def start(self) -> None:
        if self._pipelines is None:
            await super().start()
            return
        await self.cluster.wait_until_serving()
        await self.statuses(self._spec.nodes)
        self._counters.reset()
        await self._connect_clients(self._pipelines)

    def _transport(self, pipelines: Pipelines) -> AttemptTransport:
        return NamespacedTransport(self._namespace, pipelines)

    async def stop(self) -> None:
        await self._collect_measurements()

    async def shut_down(self) -> None:
        await self._stop_nodes()

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        return [*self._namespace.contents(await super().contents(node))]

    def observations(self) -> SystemObservations:
        observed = super().observations()
        observed.arrivals = [*self._namespace.arrivals(observed.arrivals)]
        events = self._namespace.events(_events_of_run(observed.events))
        progress = [
            (time_ns, node, [*self._namespace.progress(reports)])
            for time_ns, node, reports in observed.progress
            if time_ns >= 0
        ]
        versions = (
            (time_ns, node, self._namespace.version_changes(changes))
            for time_ns, node, changes in observed.versions
            if time_ns >= 0
        )
        return replace(observed, events=[*events], progress=progress, versions=versions)


def _namespace(run_number: int) -> RunNamespace:
    return RunNamespace(f"<{run_number}>")


def _events_of_run(events: Iterable[NodeEvent]) -> list[NodeEvent]:
    """Return the events since time 0, preceded by each node's role and lease at that time."""
    states: dict[tuple[str, str], NodeEvent] = {}
    later = []
    for event in events:
        if event.time_ns >= 0:
            later.append(event)
        elif event.name in _STATE_EVENTS:
            states[event.node, event.name] = replace(event, time_ns=0)
        elif event.name == "node_started":
            states = {key: state for key, state in states.items() if state.node != event.node}
    return [*states.values(), *later]
