"""Runs a plan on a simulated cluster, in virtual time."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from replication.backends.models import Model
from replication.backends.registry import load_backend, model_of
from replication.errors import ConfigError
from replication.history import History
from replication.node.invariants import Invariants
from replication.plan.failed_nodes import faults_of
from replication.plan.hardware import DiskLoss, DiskSettings, Liveness, SimulationSettings
from replication.plan.model import FaultKind, ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import SECOND_NS, Family, NodeId
from replication.running.runner.execute import ProgressCallback, SideRun
from replication.running.simulation.cluster import VirtualCluster
from replication.running.simulation.disk_loss import then_check_disk_loss
from replication.running.simulation.invariants import TrafficObserver, find_invariants
from replication.running.simulation.isolation import isolate_backend
from replication.running.simulation.liveness import then_check_liveness
from replication.running.simulation.loop import VirtualLoop
from replication.running.simulation.message_log import message_log
from replication.running.simulation.world import ClusterSpec, World
from replication.util.garbage_collection import gc_paused
from replication.values.sharing import sharing_values

if TYPE_CHECKING:
    from replication.running.simulation.recording import Recorder


@dataclass(frozen=True, slots=True)
class CoreFailure:
    """An invariant violation or exception in a node's protocol code, which ended a simulation."""

    time_ns: int
    node: NodeId
    text: str
    where: str = ""  # the line that raised


@dataclass(slots=True)
class SimulationResult:
    """The result of simulating a plan on one cluster."""

    history: History
    resolved: Mapping[int, ResolvedFault]  # by fault number; for the side that runs second
    broken: CoreFailure | None = None
    actions: int = 0  # how many steps the timeline took
    end_ns: int = 0  # how far virtual time went


@gc_paused()
@sharing_values()
def simulate(
    plan: Plan,
    family: Family,
    settings: SimulationSettings | None = None,
    resolved: Mapping[int, ResolvedFault] | None = None,
    *,
    invariants: bool = True,
    watcher: Invariants[Any] | None = None,
    traffic: TrafficObserver | None = None,
    recorder: "Recorder | None" = None,
    load_only: bool = False,
    closely: bool = False,
    tell: ProgressCallback | None = None,
    on_resolved: Callable[[Mapping[int, ResolvedFault]], None] | None = None,
) -> SimulationResult:
    """Run ``plan`` on one simulated cluster in virtual time, and return the result.

    ``settings`` default to the scenario's ``[simulation]`` table. ``resolved`` holds the faults as
    they were resolved for the cluster that ran first in a comparison. Equal arguments give equal
    histories, byte for byte. If a node's protocol code raises or violates an invariant, the
    simulation ends. The failure is reported in the result's ``broken`` and ``history.problems``.

    ``watcher`` replaces the invariant checks, and ``traffic`` sees every message. A ``recorder``
    also sees every step, and disables the invariant checks. With ``load_only`` the run ends with
    the workload, without final reads. ``tell`` receives progress reports. ``on_resolved`` is called
    once with the result's ``resolved``, as soon as that is complete.

    With ``closely`` the run also compares the replicas during the workload, and measures
    replication lag, and records the messages that the plan's ``trace`` needs. That is meant for
    reports, not for fuzzing. A KeyboardInterrupt ends the run early and sets
    ``history.interrupted``.
    """
    require_simulatable(plan, [family])
    is_observed = traffic is not None or recorder is not None
    is_logged = closely and not is_observed
    log = message_log(plan.trace, family, plan.backends[family].settings) if is_logged else None
    world = make_world(
        plan,
        family,
        settings,
        invariants=invariants,
        watcher=watcher,
        traffic=traffic or log,
        recorder=recorder,
    )
    if log is not None:
        log.now_ns = lambda: world.now_ns
    world.progress = [] if closely else None
    world.version_reports = None if load_only else []
    cluster = VirtualCluster(world)
    side = SideRun(plan, family, cluster, resolved or {}, tell)
    fault_count = sum(family in fault.targets for fault in plan.faults)

    async def run_side() -> SideRun:
        await side.run(closely, load_only)
        return side

    def report_resolved() -> None:
        nonlocal on_resolved
        if on_resolved is not None and len(side.resolved_faults) == fault_count:
            report, on_resolved = on_resolved, None
            report(side.resolved_faults)

    run = run_side()
    if world.settings.checks.disk_loss is not DiskLoss.OFF and not load_only:
        run = then_check_disk_loss(run, plan, cluster)
    if world.settings.checks.liveness is not Liveness.OFF and not load_only:
        run = then_check_liveness(run, plan, cluster)
    until_ns = None if recorder is None else recorder.until_ns
    loop = VirtualLoop(world.timeline)
    execution = loop.run(run, cluster.fail, world.end, report_resolved, until_ns)
    if on_resolved is not None:
        on_resolved(side.resolved_faults)
    if recorder is not None:
        recorder.core_failed = cluster.core_failure is not None
    broken = None
    if (error := cluster.core_failure) is not None:
        broken = CoreFailure(cluster.core_failure_ns, error.node, error.description, error.where)
    history, actions = execution.history, world.timeline.actions_run
    if log is not None:
        log.add_to(history)
    return SimulationResult(history, execution.resolved_faults, broken, actions, world.now_ns)


def make_world(
    plan: Plan,
    family: Family,
    settings: SimulationSettings | None = None,
    *,
    invariants: bool = False,
    watcher: Invariants[Any] | None = None,
    traffic: TrafficObserver | None = None,
    recorder: "Recorder | None" = None,
) -> World:
    """Build the simulation state (nodes, disks, network) for one cluster, without starting it."""
    choice = plan.backends[family]
    backend = isolate_backend(load_backend(choice.path), choice.path)
    sim_settings = settings or plan.room
    sim_settings = replace(
        sim_settings,
        disk=replace(sim_settings.disk, sync=sim_settings.disk.sync and plan.sync != "off"),
        processor=replace(sim_settings.processor, cpu_share=plan.cpu_share),
    )
    if backend.model:
        sim_settings = _with_product_behaviour(sim_settings, backend.model)
    if recorder is not None:
        assert backend.create is not None, "real databases are never simulated"
        backend = replace(backend, create=recorder.wrap_factory(backend.create))
    spec = ClusterSpec(backend, choice.settings, plan.nodes, plan.spares)
    invariants_path = backend.model.backend if backend.model else choice.path
    check_invariants = invariants and watcher is None and recorder is None
    if _may_lose_persisted_writes(plan, family, sim_settings.disk):
        check_invariants = False  # the invariants assume that nodes keep what they have persisted

    def create(name: str) -> Invariants[Any] | None:
        factory = find_invariants(invariants_path, name)
        return None if factory is None else factory(choice.settings, spec.all_nodes)

    auxiliary = None
    if check_invariants:
        watcher = create("invariants")
        if sim_settings.checks.auxiliary_invariants and sim_settings.disk.sync:
            auxiliary = create("auxiliary_invariants")
    world = World(spec, sim_settings, plan.cluster_seed, watcher, recorder or traffic, auxiliary)
    if recorder is not None:
        recorder.now_ns = lambda: world.now_ns
    return world


def _with_product_behaviour(settings: SimulationSettings, model: Model) -> SimulationSettings:
    """Return ``settings`` with the disk writes and the deadlines of a model's product."""
    disk = settings.disk
    if model.power_loses_s:
        disk = replace(
            disk,
            sync=False,
            write_back_ns=round(model.power_loses_s * SECOND_NS),
            buffer_ns=round(model.crash_loses_s * SECOND_NS),
        )
    processor = replace(settings.processor, cancels_requests=model.cancels_requests)
    return replace(settings, disk=disk, processor=processor)


def _may_lose_persisted_writes(plan: Plan, family: Family, disk: DiskSettings) -> bool:
    if disk.sync:
        return False
    has_crash = any(fault.kind is FaultKind.KILL for fault in faults_of(plan, family))
    return plan.has_power_loss(family) or (disk.buffer_ns > 0 and has_crash)


def simulate_both(
    plan: Plan,
    settings: SimulationSettings | None = None,
    *,
    families: Sequence[Family] = tuple(Family),
    tell: ProgressCallback | None = None,
    load_only: bool = False,
    closely: bool = True,
) -> dict[Family, SimulationResult]:
    """Simulate the plan on the leader cluster, then on the leaderless one with the same faults.

    ``families`` may select only one cluster. If the first run fails or is interrupted, the second
    is skipped.
    """
    sides: dict[Family, SimulationResult] = {}
    resolved: Mapping[int, ResolvedFault] = {}
    for family in families:
        simulated = sides[family] = simulate(
            plan,
            family,
            settings,
            resolved,
            closely=closely,
            tell=tell,
            load_only=load_only,
        )
        if simulated.history.interrupted or simulated.history.problems:
            break
        resolved = simulated.resolved
    return sides


def require_simulatable(plan: Plan, families: Sequence[Family]) -> None:
    """Raise ConfigError if the backend of any of the ``families`` cannot be simulated."""
    problems = []
    for family in families:
        backend = load_backend(plan.backends[family].path)
        if backend.system is not None:
            problems.append(f"{backend.title} cannot be simulated: it runs in real time")
        elif backend.engine is not None:
            problems.append(f"{backend.name} cannot be simulated: it is a real database")
            model = model_of(backend.name)
            instead = f", or simulate its model {model}" if model else ""
            problems.append(f"run it with `replication compare`{instead}")
        elif backend.hosted:
            problems.append(f"{backend.name} cannot be simulated: it runs its own event loop")
        elif backend.fixed_members and plan.spares:
            problems.append(f"{backend.name} has a fixed membership: nodes cannot join it")
    if problems:
        raise ConfigError([f"{plan.name}: {problem}" for problem in problems])
