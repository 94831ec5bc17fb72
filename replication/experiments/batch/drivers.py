"""Gives each side a process to run in, and keeps clusters running for the next round."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path

from replication.backends.registry import load_addon
from replication.errors import ReplicationError
from replication.experiments.batch.rounds import Sources, followed_faults, source_of
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.batch.sides import Side
from replication.experiments.batch.start_offsets import start_offsets_ns
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.running.cluster.driver_messages import Job, SideResult
from replication.running.cluster.event_loop import run_until_signal
from replication.running.cluster.execute import create_system, execute_side
from replication.running.cluster.processes import allocate_planned_cores
from replication.running.cluster.together import (
    Assignment,
    DriverProcess,
    SideOutcome,
    execute_together,
)
from replication.running.runner.execute import Progress


class Drivers:
    """The driver processes of a batch. No cluster runs during a round that does not use it."""

    def __init__(
        self,
        clusters: Path | None,
        sources: Sources,
        on_progress: Callable[[PlannedRun, Progress], None],
    ) -> None:
        """``clusters`` is the folder for reused clusters; with None, every run gets a new one."""
        self.is_interrupted = False
        self._clusters = clusters
        self._sources = sources
        self._on_progress = on_progress
        self._processes: list[DriverProcess] = []
        self._assigned: dict[Side, DriverProcess] = {}

    def close(self) -> None:
        for process in self._processes:
            process.stop()
        for process in self._processes:
            process.close()

    def claim_clusters(self, sides: Sequence[Side]) -> set[Side]:
        """Begin a round: return the sides that get a running cluster, and stop the others."""
        self._assigned = {}
        for process in self._processes:
            if process.cluster is None:
                continue
            fitting = (side for side in sides if side.cluster_identity == process.cluster)
            side = next((side for side in fitting if side not in self._assigned), None)
            if side and process.is_alive:
                self._assigned[side] = process
            else:
                process.close()
        return set(self._assigned)

    def discard_clusters(self, run: PlannedRun) -> None:
        """Keep later runs from using the clusters of a run of this round."""
        for side, process in self._assigned.items():
            if side.run is run and process.cluster is not None:
                process.close()

    def execute(
        self,
        sides: Mapping[Side, tuple[Plan, Path]],
        earlier: Mapping[int, ResolvedFault],
        upcoming: Sequence[Side],
        takes_turns: bool = False,
    ) -> dict[Side, SideOutcome]:
        """Run ``sides`` at the same time, each with its plan and its run's folder.

        With ``takes_turns``, they share their cores, and only one runs a slice at a time.
        Clusters that the ``upcoming`` sides can use stay running. SIGINT, SIGTERM and SIGHUP set
        ``is_interrupted`` and end the runs early. A side that had not begun then has no outcome.
        """
        first, *others = sides
        # Receiving the long history of a load in steps from a driver process would take seconds.
        may_reuse = self._clusters and not first.plan.steps
        if first.needs_this_process or not (others or first.starts_database or may_reuse):
            return {first: self._execute_here(first, *sides[first], earlier)}
        wanted = Counter(side.cluster_identity for side in upcoming if self._clusters)
        del wanted[None]
        assignments: dict[Side, Assignment] = {}
        offsets_ns = start_offsets_ns([plan for plan, _ in sides.values()])
        clusters = [(plan, side.family) for side, (plan, _) in sides.items()]
        groups = [[cluster] for cluster in clusters] if takes_turns else [clusters]
        cores = [each for group in groups for each in allocate_planned_cores(group)]
        for side, offset_ns, own_cores in zip(sides, offsets_ns, cores, strict=True):
            plan, folder = sides[side]
            process, source = self._assign(side), source_of(side, [*sides], self._sources)
            followed = followed_faults(side, source) if source else []
            keeps = wanted[side.cluster_identity] > 0 and side.leaves_cluster_reusable
            job = Job(
                None if side.starts_database else plan,  # an adapter's settings may not pickle
                side.family,
                folder,
                earlier,
                frozenset(fault.number for fault, _ in followed),
                [other.backend.title for other in sides if other is not side],
                reuses_cluster=process.cluster is not None,
                clusters=self._clusters if keeps else None,
                takes_turns=takes_turns,
                cores=own_cores,
            )
            process.cluster = side.cluster_identity if keeps else None
            wanted -= Counter([process.cluster])
            on_progress = partial(self._on_progress, side.run)
            assignments[side] = Assignment(
                process, job, on_progress, assignments[source] if source else None, offset_ns
            )
        outcomes, self.is_interrupted = run_until_signal(
            partial(execute_together, [*assignments.values()])
        )
        for each in assignments.values():
            # The end of its namespaces removes whatever a database has left.
            if each.driver.for_database and each.driver.cluster is None:
                each.driver.close()
        if self._clusters and not self.is_interrupted:
            self._start_ahead(upcoming)
        return {side: outcome for side, outcome in zip(sides, outcomes, strict=True) if outcome}

    def _start_ahead(self, upcoming: Sequence[Side]) -> None:
        """Let further drivers import their modules while this process analyses the round."""
        needed = sum(not (side.starts_database or side.needs_this_process) for side in upcoming)
        running = sum(process.is_alive and not process.for_database for process in self._processes)
        self._processes += (DriverProcess(for_database=False) for _ in range(needed - running))

    def _assign(self, side: Side) -> DriverProcess:
        if side not in self._assigned:
            idle = [p for p in self._processes if p.is_alive and p not in self._assigned.values()]
            if side.starts_database or not idle:
                idle = [DriverProcess(for_database=side.starts_database)]
                self._processes += idle
            self._assigned[side] = idle[0]
        return self._assigned[side]

    def _execute_here(
        self, side: Side, plan: Plan, folder: Path, earlier: Mapping[int, ResolvedFault]
    ) -> SideOutcome:
        async def execute() -> SideResult:
            if hosts := side.run.hosts:
                system = load_addon("hosts.system:HostsSystem")(hosts, plan, side.family, folder)
            else:
                system = create_system(plan, side.family, folder)
            on_progress = partial(self._on_progress, side.run)
            return await execute_side(plan, side.family, system, folder, earlier, on_progress)

        try:
            result = run_until_signal(execute)
        except (ReplicationError, OSError) as error:
            return error
        self.is_interrupted = result.history.interrupted
        return result
