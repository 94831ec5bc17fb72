"""The capacity of a run whose load rose in steps, and the resource that limited it."""

from collections.abc import Collection, Sequence
from statistics import median

from replication.analysis.metrics.availability.leadership import role_periods
from replication.analysis.records.capacity import Capacity, Limit
from replication.checker.view import View
from replication.history import CPU_SHARE_MAX
from replication.history.load_steps import (
    CONFIRMED_FRACTION_MIN,
    LatencyObjective,
    LoadStep,
    StepUsage,
)

# From about this utilisation on, queueing multiplies the latency of a server by more than three.
SATURATION = 0.7
# If lower rates met the objective, a resource that is this busy explains a miss by its queue.
QUEUEING_MIN = 0.4
# The load generator has one thread, so with this much of a core it is saturated itself.
GENERATOR_CORES_MAX = 0.9
# A database's nodes have no utilisation that could clear its driver, so less is enough.
DRIVER_CORES_MAX = QUEUEING_MIN
# A node stands out if it is this many times as busy as the median of the others.
IMBALANCE_MIN = 1.25
# A write waits for the sync in progress and for its own. So syncs of a quarter of the bound take
# half of it.
SYNCS_PER_BOUND = 4


def measure_capacity(view: View) -> Capacity | None:
    """Return the capacity; None if the run had no steps, or ended before one met the objective."""
    search = view.history.capacity_search
    if search is None:
        return None
    steps = [step for step in search.steps if not step.is_warmup]
    rate = search.rate_per_s
    highest_met = max((step.rate_per_s for step in steps if step.is_met), default=0)
    if rate is None:
        if not highest_met:
            return None
        rate, limit = highest_met, Limit.INTERRUPTION
    elif rate < CONFIRMED_FRACTION_MIN * highest_met:
        return Capacity(search.objective, None, Limit.UNKNOWN, steps)
    elif missed := _first_miss_above(rate, steps):
        leaders = _single_leaders(view, missed.end_ns)
        limit = find_limit(missed, search.objective, leaders)
        if limit is Limit.UNKNOWN and rate:
            limit = _busiest_resource(missed.usage, leaders)
    else:
        limit = Limit.RATE_MAX
    lower_bounds = ["rate_per_s"] if limit.is_outside_system else []
    upper_bounds = {"rate_per_s": min(step.rate_per_s for step in steps)} if not rate else {}
    if upper_bounds:
        lower_bounds = []
    return Capacity(search.objective, rate, limit, steps, lower_bounds, upper_bounds)


def _single_leaders(view: View, time_ns: int) -> list[str]:
    """Return the nodes that led all keys at a time."""
    if not view.history.promises.has_leader:
        return []
    periods = (period for period in view.cached(role_periods) if period.role == "leader")
    return [period.node for period in periods if period.start_ns < time_ns <= period.end_ns]


def _first_miss_above(rate: float, steps: Sequence[LoadStep]) -> LoadStep | None:
    """Return the last missed step at the lowest rate above ``rate``."""
    missed = [step for step in steps if step.rate_per_s > rate and not step.is_met]
    return min(reversed(missed), key=lambda step: step.rate_per_s, default=None)


def find_limit(missed: LoadStep, objective: LatencyObjective, leaders: Collection[str]) -> Limit:
    """Return the saturated resource of a missed step. In doubt, that is the load generator."""
    usage = missed.usage
    busiest = max(usage.node_utilisation.values(), default=0)
    generator_cores_max = (
        max(CPU_SHARE_MAX, busiest) if usage.node_utilisation else DRIVER_CORES_MAX
    )
    if usage.generator_cores >= generator_cores_max:
        return _generator_or_machine(usage)
    # An exhausted quota stops all processes, so the load generator is late without being busy.
    if (usage.quota_utilisation or 0) >= SATURATION > busiest:
        return Limit.MACHINE
    if usage.postponed:
        return _generator_or_machine(usage)
    if (usage.sync_ns or 0) * SYNCS_PER_BOUND >= objective.bound_ns:
        return Limit.DISK
    if busiest >= SATURATION:
        return _busy_nodes(usage, leaders)
    if 2 * usage.send_lag_ns_p99 >= objective.bound_ns:
        return _generator_or_machine(usage)
    if (usage.machine_utilisation or 0) >= SATURATION:
        return Limit.MACHINE
    if usage.queued > missed.requests * (1 - objective.percentile / 100):
        return Limit.CLIENTS
    return Limit.UNKNOWN


def _busiest_resource(usage: StepUsage, leaders: Collection[str]) -> Limit:
    """Return the limit if a tight objective is missed before any resource is saturated."""
    nodes = max(usage.node_utilisation.values(), default=0)
    highest = max(nodes, usage.generator_cores, usage.machine_utilisation or 0)
    if highest < QUEUEING_MIN:
        return Limit.UNKNOWN
    if nodes == highest:
        return _busy_nodes(usage, leaders)
    if usage.generator_cores >= max(nodes, QUEUEING_MIN):
        return _generator_or_machine(usage)
    return Limit.MACHINE


def _generator_or_machine(usage: StepUsage) -> Limit:
    """Return the limit of a step in which the load generator was busy or late.

    If it shares busy cores with built-in nodes, each slows the other down. That is one limit,
    whichever of them uses more.
    """
    shares_cores = usage.node_utilisation and (usage.machine_utilisation or 0) >= QUEUEING_MIN
    if shares_cores and usage.generator_cores < GENERATOR_CORES_MAX:
        return Limit.MACHINE
    return Limit.GENERATOR


def _busy_nodes(usage: StepUsage, leaders: Collection[str]) -> Limit:
    ranked = sorted(usage.node_utilisation.items(), key=lambda item: item[1])
    busiest, utilisation = ranked.pop()
    if ranked and utilisation < IMBALANCE_MIN * median(value for _, value in ranked):
        return Limit.ALL_NODES_CPU
    return Limit.LEADER_CPU if busiest in leaders else Limit.NODE_CPU
