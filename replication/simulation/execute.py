"""One side of a plan, executed in virtual time."""

import gc
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.history import History
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.plan.room import SimulationSettings
from replication.protocol import Family, NodeId
from replication.runner.execute import Tell, execute
from replication.simulation.apart import apart
from replication.simulation.cluster import VirtualCluster
from replication.simulation.loop import VirtualLoop
from replication.simulation.probes import Probes
from replication.simulation.watching import Traffic, Watcher, find_invariants
from replication.simulation.world import ClusterSpec, World

if TYPE_CHECKING:
    from replication.simulation.recording import Recorder


@dataclass(frozen=True, slots=True)
class Broken:
    """A broken invariant or a core that raised, which ended the simulation."""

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
    """Execute one side of ``plan`` and return its history, in every respect but time as a real run.

    ``settings`` default to what the scenario says in ``[simulation]``. ``resolved`` is what the
    side that ran first did to whom. Equal arguments give equal histories, byte for byte. A core
    that raises, or breaks an invariant of its family, ends the simulation: ``broken`` says so, and
    so does ``history.problems``. ``watcher`` looks on in place of the invariants, ``traffic`` sees
    every message. A ``recorder`` sees every step as well, and no invariant is watched then. With
    ``load_only`` it ends with the load, nothing is read back. ``closely`` compares the replicas
    during the load too, measures replication lag and probes the one-way delays of messages
    (``History.delays``): for reports, not for swarms. A KeyboardInterrupt ends it early:
    ``history.interrupted``.
    """
    refuse(plan, [family])
    # Nearly everything that is made lives as long as the simulation: looking through it for what
    # does not costs a tenth of the time.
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
    broken = None
    if (failure := cluster.broken) is not None:
        broken = Broken(cluster.broken_ns, failure.node, failure.words, failure.where)
    return Simulated(
        execution.history, execution.resolved, broken, world.timeline.done, world.now_ns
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
    """Return the cluster of one side of a plan, before anything has happened."""
    choice = plan.backends[family]
    backend = apart(load_backend(choice.path), choice.path)
    room = settings or plan.room
    room = replace(room, disk=replace(room.disk, sync=room.disk.sync and plan.sync != "off"))
    if recorder is not None:
        assert backend.create is not None, "real databases were refused"
        backend = replace(backend, create=recorder.around(backend.create))
    spec = ClusterSpec(backend, choice.settings, plan.nodes, plan.spares)
    home = backend.model.backend if backend.model else choice.path
    wanted = invariants and watcher is None and recorder is None
    if plan.sync == "off" and plan.cuts_power(family):
        wanted = False  # they are about nodes that remember what they have said
    make = find_invariants(home) if wanted else None
    watcher = watcher if make is None else make(choice.settings, spec.everybody)
    world = World(spec, room, plan.seed, watcher, recorder or traffic)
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

    Or one of them only, if ``families`` says so. A side that broke or was interrupted is the last.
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
            problems.append(f"{backend.title} is a program, with a time of its own: no simulation")
        elif backend.engine is not None:
            problems.append(f"{backend.name} is a real database: no simulation")
        elif backend.hosted:
            problems.append(f"{backend.name} runs code of its own on an event loop: no simulation")
        elif backend.fixed_members and plan.spares:
            problems.append(f"{backend.name} has the same members for ever: no node joins it")
    if problems:
        raise ConfigError([f"{plan.name}: {each}" for each in problems])
