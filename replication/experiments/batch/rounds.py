"""Divides runs on real processes into rounds, whose clusters run at the same time.

Clusters of one round share the machine's noise, but can change each other's latency. So runs whose
latencies are compared get rounds of equal size, and those that need an idle machine run alone,
unless they mostly wait for distant regions.
A round has one seed, so that repetitions see the machine at different times.
"""

from collections.abc import Container, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from replication.experiments.batch.capacity import Resources, mostly_waits_for_network
from replication.experiments.batch.runs import PlannedRun, lacks_own_target
from replication.experiments.batch.sides import Side, sides_of
from replication.plan.model import PlannedFault
from replication.plan.workloads.operations import CURVE_ROUNDS
from replication.protocol import SECOND_NS, Family
from replication.running.cluster.cores import ONE_CORE_SHARE_MAX

Sources = Mapping[Hashable, PlannedRun]  # see ``runs.target_sources``
# All clusters share one disk. ``tests/benchmarks/side_by_side.py`` validates this many at a time.
# On two cores, a fourth cluster changes the results: Raft's write outage is about a third longer.
CLUSTERS_MAX = 3
# The time of a round outside its load: starting the nodes, convergence, final reads and analysis.
# On two cores it is between 0.6 s for reused clusters and 2.5 s if the last requests time out.
_OVERHEAD_S = 1.2
_DATABASE_OVERHEAD_S = 2.0  # not counting its start
_OVERHEAD_ROUND_TRIPS = 10  # between regions: the election, the last requests and the final reads
_TYPICAL_STEPS = 18  # of a load in steps, with the time between them
_STATED_NODES = 3  # the size for which a database states its startup time


@dataclass(frozen=True, slots=True)
class Round:
    """Runs with one side each, or one run with both."""

    sides: Sequence[Side]
    is_serial: bool = False  # the two sides of the run take turns
    alternates: bool = False  # all clusters run, but take turns with the slices of their load

    @property
    def runs(self) -> list[PlannedRun]:
        return [*dict.fromkeys(side.run for side in self.sides)]

    @property
    def steps(self) -> list[Sequence[Side]]:
        """The sets of sides that run at the same time, in order."""
        return [[side] for side in self.sides] if self.is_serial else [self.sides]

    @property
    def databases(self) -> tuple[Hashable, ...]:
        return tuple(side.cluster_identity for side in self.sides if side.starts_database)


def total_demand(sides: Sequence[Side]) -> Resources:
    return sum((side.demand for side in sides), Resources())


def plan_rounds(runs: Sequence[PlannedRun], sources: Sources, capacity: Resources) -> list[Round]:
    """Return the rounds in the order of ``runs``, but a source of targets before its followers."""
    ordered: dict[PlannedRun, list[Side]] = {}
    for run in runs:
        source = None if Family.LEADER in run.families else sources.get(run.group)
        for each in (source, run):
            if each is not None and each in runs and each not in ordered:
                ordered[each] = sides_of(each)

    def fit(sides: Sequence[Side]) -> bool:
        demand = total_demand(sides)
        if _can_alternate(sides):
            demand = replace(demand, cores=0)
        return len(sides) == 1 or (
            len(sides) <= CLUSTERS_MAX
            and (all(map(_is_nearly_idle, sides)) or not any(map(_needs_idle_machine, sides)))
            and len({side.run.seed for side in sides}) == 1
            and capacity.covers(demand)
            and all(_can_follow(side, source_of(side, sides, sources)) for side in sides)
        )

    def make_round(sides: Sequence[Side], is_serial: bool = False) -> Round:
        # A pair has to see the same cores, however many the machine has.
        shares = sum(side.plan.started_nodes_max * side.plan.cpu_share for side in sides)
        lacks_cores = shares >= ONE_CORE_SHARE_MAX or not capacity.covers(total_demand(sides))
        return Round(sides, is_serial, not is_serial and lacks_cores and _can_alternate(sides))

    # The runs of a sweep are compared with each other, so they all run in the same way.
    has_pairs = any(len(sides) > 1 for sides in ordered.values())
    is_serial = not all(fit(sides) and len(sides) > 1 for sides in ordered.values())
    if has_pairs:
        return [make_round(sides, is_serial) for sides in ordered.values()]
    rounds: list[list[Side]] = []
    has_room = False  # the last round may take the runs of another turn
    for _, members in groupby(ordered, key=lambda run: run if run.turn is None else run.turn):
        turn = [ordered[run][0] for run in members]
        if not all(map(_tolerates_any_company, turn)):
            rounds += next(parts for parts in _equal_divisions(turn) if all(map(fit, parts)))
            has_room = False
            continue
        for part in [turn] if fit(turn) else [[side] for side in turn]:
            if has_room and fit([*rounds[-1], *part]):
                rounds[-1] += part
            else:
                rounds.append(part)
            has_room = True
    return [make_round(sides) for sides in rounds]


def _can_alternate(sides: Sequence[Side]) -> bool:
    """Return whether the sides are a pair whose load runs in slices."""
    return len(sides) == 2 and all(s.plan.slices and not s.needs_this_process for s in sides)


def _needs_idle_machine(side: Side) -> bool:
    return side.run.needs_idle_machine


def _is_nearly_idle(side: Side) -> bool:
    return side.run.needs_idle_machine and mostly_waits_for_network(side.plan, side.family)


def _tolerates_any_company(side: Side) -> bool:
    """Return whether a run is about faults or distances, which dwarf other clusters' effect."""
    if _is_nearly_idle(side):
        return True
    plan = side.plan
    has_faults = bool(plan.faults or plan.omitted_faults)
    return side.run.turn is not None and has_faults and plan.cpu_share == 1 and not plan.slices


def _equal_divisions(turn: list[Side]) -> Iterator[list[list[Side]]]:
    """Yield each division into parts of equal size, beginning with the largest parts."""
    for size in range(len(turn), 0, -1):
        if len(turn) % size == 0:
            yield [turn[first : first + size] for first in range(0, len(turn), size)]


def source_of(side: Side, together: Sequence[Side], sources: Sources) -> Side | None:
    """Return the side among ``together`` that chooses the nodes for the faults of ``side``."""
    run = side.run if Family.LEADER in side.run.families else sources.get(side.run.group)
    source = next((other for other in together if other.run is run), None)
    return None if source is side else source


def followed_faults(side: Side, source: Side) -> list[tuple[PlannedFault, PlannedFault]]:
    """Return each fault of ``side`` that takes its nodes from a fault of ``source``, with that."""
    return [
        (fault, other)
        for fault in side.faults
        for other in source.faults
        if fault.number == other.number
        and (fault.shared_target if side.run is source.run else lacks_own_target(fault))
    ]


def _can_follow(side: Side, source: Side | None) -> bool:
    """Return whether ``side`` learns suitable nodes in time, if it runs next to ``source``."""
    if source is None or source.run is side.run:
        return True
    return all(
        (fault.at_ns, fault.shape, side.plan.nodes) == (other.at_ns, other.shape, source.plan.nodes)
        and fault.targets[side.family] == other.targets[source.family]
        for fault, other in followed_faults(side, source)
    )


def group_by_database(rounds: Sequence[Round], sources: Sources) -> list[Round]:
    """Make the rounds that share database clusters adjacent, so that they start less often."""
    order = [*dict.fromkeys(each.databases for each in rounds)]
    if not any(order):
        return [*rounds]

    def position(each: Round) -> tuple[bool, int, bool]:
        # A restarted node has to warm up again, so runs with restarts come last.
        restarts = any(side.restarts_nodes and side.starts_database for side in each.sides)
        is_leaderless = all(side.family is Family.LEADERLESS for side in each.sides)
        return is_leaderless, order.index(each.databases), restarts

    round_of = {run: each for each in rounds for run in each.runs}
    grouped: list[Round] = []

    def add(each: Round) -> None:
        if each not in grouped:
            for run in each.runs:
                source = run if Family.LEADER in run.families else sources.get(run.group, run)
                if round_of.get(source, each) is not each:
                    add(round_of[source])
            grouped.append(each)

    for each in sorted(rounds, key=position):
        add(each)
    return grouped


def seconds_left(rounds: Sequence[Round], waiting: Container[PlannedRun]) -> float:
    """Estimate the time for those of ``rounds`` that have a run which is still ``waiting``."""
    total_s = 0.0
    running: tuple[Hashable, ...] = ()
    for each in rounds:
        if any(run in waiting for run in each.runs):
            total_s += sum(max(_run_s(side, running) for side in step) for step in each.steps)
            total_s += _load_s(each.sides[0]) if each.alternates else 0
        kept = (side.cluster_identity for side in each.sides if side.leaves_cluster_reusable)
        running = tuple(filter(None, kept))
    return total_s


def _load_s(side: Side) -> float:
    duration_ns = side.plan.timing.duration_ns
    if slices := side.plan.slices:
        count = duration_ns // slices.length_ns + CURVE_ROUNDS * len(slices.curve)
        pause_ns = (slices.latency_ns or 0) if side.plan.cpu_share == 1 else 0
        return count * (slices.length_ns + pause_ns) / SECOND_NS
    return (_TYPICAL_STEPS if side.plan.steps else 1) * duration_ns / SECOND_NS


def _run_s(side: Side, running: Container[Hashable]) -> float:
    seconds = _load_s(side) + (_DATABASE_OVERHEAD_S if side.backend.engine else _OVERHEAD_S)
    seconds += _OVERHEAD_ROUND_TRIPS * side.plan.longest_round_trip_ns / SECOND_NS
    if side.starts_database and (engine := side.backend.engine):
        startup_s = engine.package.start_s * len(side.plan.nodes) / _STATED_NODES
        if side.cluster_identity not in running:
            seconds += startup_s
        if side.restarts_nodes:  # one node starts in about half the time of three
            seconds += startup_s / 2
    return seconds
