"""Checks that this machine can run a plan on real processes, and runs one side of it."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from replication.backends.registry import has_addons, load_addon, load_backend
from replication.errors import ConfigError
from replication.plan.hardware import SimulationSettings
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.plan.validation.model_limits import require_modelled
from replication.protocol import Family
from replication.running.cluster.cores import CoreAllocation
from replication.running.cluster.disk_stalls import longest_sync_ns, probing_disk, stalled_fraction
from replication.running.cluster.driver_messages import SideResult
from replication.running.cluster.process import has_no_free_space
from replication.running.cluster.processes import (
    PlannedProcessSystem,
    check_can_run_processes,
    planned_spec,
)
from replication.running.host.config import SYNC_ALWAYS
from replication.running.host.guard_probe import require_working_guard
from replication.running.runner.disk_space import SpaceReservation, save_histories
from replication.running.runner.execute import ProgressCallback, execute
from replication.running.runner.lockstep import Lockstep
from replication.system import System
from replication.util.portability import require_open_files

OPEN_FILES_PER_DISK = 3  # the pipes to the server of a simulated disk


def check_prerequisites(plan: Plan, families: Sequence[Family]) -> None:
    """Raise ConfigError with every reason why this machine cannot run the sides ``families``."""
    require_modelled(plan, families, on_processes=True)
    check_can_run_processes(plan)
    simulated = (problem for side in families for problem in plan.simulation_only_problems(side))
    problems = [*dict.fromkeys(simulated), *_simulated_condition_problems(plan)]
    for family in families:
        if system := load_backend(plan.backends[family].path).system:
            problems += system.refusals(plan, family)
    if _uses_database(plan, families):
        problems += load_addon("engines.install.preflight:database_problems")(plan, families)
    if problems:
        raise ConfigError([f"{plan.name}: {problem}" for problem in problems])
    if any(load_backend(plan.backends[family].path).create for family in families):
        require_working_guard()


def _simulated_condition_problems(plan: Plan) -> Iterator[str]:
    """Yield an error for simulated links and clocks, without which a run is another experiment."""
    default = SimulationSettings()
    for table, kinds in (("network", '"delay" or "loss"'), ("clock", '"clock"')):
        if getattr(plan.room, table) != getattr(default, table):
            yield (
                f"real processes cannot apply [simulation.{table}]; use replication simulate, or "
                f"replace that table with a fault of the kind {kinds}. To run without it, add "
                f"--set 'simulation.{table}={{}}'"
            )


def check_open_files(plan: Plan, families: Sequence[Family]) -> None:
    """Raise ConfigError if this process cannot open enough file descriptors for a side."""
    for family in families:
        nodes = len(planned_spec(plan, family, Path()).all_nodes)
        extra = OPEN_FILES_PER_DISK * nodes if plan.has_disk_faults(family) else 0
        if _uses_database(plan, [family]):  # a driver may connect every client to every node
            extra += len(plan.clients) * nodes
        require_open_files(nodes, extra)


def _uses_database(plan: Plan, families: Sequence[Family]) -> bool:
    return any(load_backend(plan.backends[family].path).engine for family in families)


def describe_resource_needs(plan: Plan, families: Sequence[Family]) -> Iterator[str]:
    """Yield a line with the memory use and startup time of each database to be started."""
    for family in families:
        backend = load_backend(plan.backends[family].path)
        if backend.engine is not None and backend.engine.site is None:
            package, nodes = backend.engine.package, len(plan.nodes)
            yield (
                f"{backend.title}: {nodes} nodes need about {nodes * package.memory_mb:,} MB of "
                f"memory and, on an idle machine, {package.start_s:g} s to start"
            )


def create_system(
    plan: Plan, family: Family, folder: Path, cores: CoreAllocation | None = None
) -> System:
    """Create, but do not start, the cluster of one side of the run in ``folder``."""
    backend = load_backend(plan.backends[family].path)
    if backend.engine is not None:
        database: Callable[..., System] = load_addon("engines.run_process:create_database")
        return database(plan, family, folder)
    folder /= family.value
    if backend.system is not None:
        own: System = backend.system(plan, family, folder)
        return own
    # A control run gets the same disks as the run with the faults.
    with_faults = replace(plan, faults=plan.omitted_faults or plan.faults)
    if with_faults.has_power_loss(family) and has_addons():
        create: Callable[..., System] = load_addon("engines.disk.nodes:SimulatedDiskSystem")
        return create(planned_spec(plan, family, folder, cores))
    return PlannedProcessSystem(plan, family, folder, cores)


async def execute_side(
    plan: Plan,
    family: Family,
    system: System,
    folder: Path,
    earlier: Mapping[int, ResolvedFault],
    on_progress: ProgressCallback | None,
    *,
    lockstep: Lockstep | None = None,
    concurrent_with: Sequence[str] = (),
    earlier_runs: int = 0,
) -> SideResult:
    """Execute one side in this process, and write its history into the run's ``folder``.

    ``concurrent_with`` and ``earlier_runs`` are recorded in the history's ``MachineReport``.
    """
    with SpaceReservation(folder, plan.estimated_operations) as reservation:
        reservation.reserve()
        with probing_disk(folder, system.clock.now_ns) as syncs:
            side = await execute(plan, family, system, earlier, on_progress, lockstep=lockstep)
        history, machine = side.history, side.history.machine
        if not history.problems and has_no_free_space(folder):  # a database may keep running
            history.problems.append(f"{folder}: the disk is full, which affects the results")
    # Only systems whose nodes use this machine's disk measure its latency.
    if history.fdatasync_ns_p50 and not history.simulated_disks and plan.sync == SYNC_ALWAYS:
        workload_ns = history.load_start_ns, history.load_end_ns
        machine.disk_stalled_share = stalled_fraction(syncs, *workload_ns)
        machine.longest_sync_ns = longest_sync_ns(syncs, *workload_ns)
    machine.concurrent_with, machine.earlier_runs = [*concurrent_with], earlier_runs
    if concurrent_with:
        machine.others_share = None  # it would count the other clusters
    if plan.steps and plan.cpu_share == 1 and machine.has_cpu_to_itself:
        # A search is meant to saturate the machine, so waiting for its own processes is a result.
        machine.nodes_waited_share = machine.driver_waited_share = None
    save_histories([history], folder)
    return SideResult(history, side.resolved_faults)
