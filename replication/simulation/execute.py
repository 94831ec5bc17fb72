"""One side of a plan, executed in virtual time."""

import gc
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.history import History
from replication.plan.hardware import SimulationSettings
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.runner.execute import Tell, execute
from replication.simulation.cluster import VirtualCluster
from replication.simulation.invariants import Traffic, Watcher, find_invariants
from replication.simulation.isolation import apart
from replication.simulation.loop import VirtualLoop
from replication.simulation.probes import Probes
from replication.simulation.world import ClusterSpec, World

if TYPE_CHECKING:
    from replication.simulation.recording import Recorder


@dataclass(frozen=True, slots=True)
class Broken:
    """An invariant violation or an exception in a core, which ended the simulation."""

    time_ns: int
    node: NodeId
    text: str
    where: str = ""  # the line that raised


@dataclass(slots=True)
class Simulated:
    """The result of one side of a simulation."""

    history: History
    resolved: Mapping[int, ResolvedFault]  # by fault number; for the side that runs second
    broken: Broken | None = None
    actions: int = 0  # how many steps the timeline took
    end_ns: int = 0  # how far virtual time went


def simulate(
    plan: Plan,
    family: Family,
    settings: SimulationSettings | None = None,
    resolved: Mapping[int, ResolvedFault] | None = None,
    *,
    invariants: bool = True,
    watcher: Watcher | None = None,
    traffic: Traffic | None = None,
    recorder: "Recorder | None" = None,
    load_only: bool = False,
    closely: bool = False,
    tell: Tell | None = None,
) -> Simulated:
    """Execute one side of ``plan`` like a real run, but in virtual time; return its history.

    ``settings`` default to the scenario's ``[simulation]`` table. ``resolved`` holds the faults as
    they were resolved on the side that ran first. Equal arguments give equal histories, byte for
    byte. A core that raises, or violates an invariant of its family, ends the simulation; this is
    reported in ``broken`` and in ``history.problems``. ``watcher`` replaces the invariant checks,
    and ``traffic`` sees every message. A ``recorder`` also sees every step, and disables the
    invariant checks. With ``load_only`` the run ends with the load, without final reads.
    ``closely`` also compares the replicas during the load, measures replication lag and probes
    one-way message delays (``History.delays``); it is meant for reports, not for swarms. A
    KeyboardInterrupt ends the run early and sets ``history.interrupted``.
    """
    refuse(plan, [family])
    # Nearly every object lives as long as the simulation, so garbage collection would waste a tenth
    # of the run time.
    collecting = gc.isenabled()
    gc.disable()
    try:
        world = make_world(
            plan,
            family,
            settings,
            invariants=invariants,
            watcher=watcher,
            traffic=traffic,
            recorder=recorder,
        )
        world.progress = [] if closely else None
        probed = closely and world.promises.partial_quorums
        cluster = VirtualCluster(world, Probes(world) if probed else None)
        run = execute(plan, family, cluster, resolved, tell, closely=closely, load_only=load_only)
        execution = VirtualLoop(world.timeline).run(run, cluster.fail, world.end)
    finally:
        if collecting:
            gc.enable()
    if recorder is not None:
        recorder.core_failed = cluster.broken is not None
    broken = None
    if (failure := cluster.broken) is not None:
        broken = Broken(cluster.broken_ns, failure.node, failure.words, failure.where)
    return Simulated(
        execution.history, execution.resolved, broken, world.timeline.actions_run, world.now_ns
    )


def make_world(
    plan: Plan,
    family: Family,
    settings: SimulationSettings | None = None,
    *,
    invariants: bool = False,
    watcher: Watcher | None = None,
    traffic: Traffic | None = None,
    recorder: "Recorder | None" = None,
) -> World:
    """Return the ``World`` for one side of a plan, not yet started."""
    choice = plan.backends[family]
    backend = apart(load_backend(choice.path), choice.path)
    sim_settings = settings or plan.room
    sim_settings = replace(
        sim_settings,
        disk=replace(sim_settings.disk, sync=sim_settings.disk.sync and plan.sync != "off"),
    )
    if recorder is not None:
        assert backend.create is not None, "real databases are never simulated"
        backend = replace(backend, create=recorder.around(backend.create))
    spec = ClusterSpec(backend, choice.settings, plan.nodes, plan.spares)
    invariants_path = backend.model.backend if backend.model else choice.path
    check_invariants = invariants and watcher is None and recorder is None
    if plan.sync == "off" and plan.cuts_power(family):
        check_invariants = False  # the invariants assume that nodes keep what they have persisted
    make_watcher = find_invariants(invariants_path) if check_invariants else None
    watcher = watcher if make_watcher is None else make_watcher(choice.settings, spec.everybody)
    world = World(spec, sim_settings, plan.seed, watcher, recorder or traffic)
    if recorder is not None:
        recorder.now_ns = lambda: world.now_ns
    return world


def simulate_both(
    plan: Plan,
    settings: SimulationSettings | None = None,
    *,
    families: Sequence[Family] = tuple(Family),
    tell: Tell | None = None,
    load_only: bool = False,
    recorders: "Mapping[Family, Recorder] | None" = None,
) -> dict[Family, Simulated]:
    """Execute the leader side, then the leaderless side with the same faults.

    ``families`` may select one side only. No side runs after one that failed or was interrupted.
    """
    sides: dict[Family, Simulated] = {}
    resolved: Mapping[int, ResolvedFault] = {}
    for family in families:
        simulated = sides[family] = simulate(
            plan,
            family,
            settings,
            resolved,
            closely=True,
            tell=tell,
            load_only=load_only,
            recorder=(recorders or {}).get(family),
        )
        if simulated.history.interrupted or simulated.history.problems:
            break
        resolved = simulated.resolved
    return sides


def refuse(plan: Plan, families: Sequence[Family]) -> None:
    """Raise ConfigError unless all these sides can be simulated."""
    problems = []
    for family in families:
        backend = load_backend(plan.backends[family].path)
        if backend.system is not None:
            problems.append(f"{backend.title} cannot be simulated: it runs in real time")
        elif backend.engine is not None:
            problems.append(f"{backend.name} cannot be simulated: it is a real database")
        elif backend.hosted:
            problems.append(f"{backend.name} cannot be simulated: it runs its own event loop")
        elif backend.fixed_members and plan.spares:
            problems.append(f"{backend.name} has a fixed membership: nodes cannot join it")
    if problems:
        raise ConfigError([f"{plan.name}: {problem}" for problem in problems])
