"""Estimates how long planned runs take.

The first estimate follows from the planned runs and from constants that were measured on a machine
with two cores. The finished runs then correct it for the speed of the machine at hand.
``tests/benchmarks/report_times.py`` prints the estimates next to the real durations.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from replication.experiments.batch.capacity import machine_capacity
from replication.experiments.batch.rounds import plan_rounds, seconds_left
from replication.experiments.batch.runs import PlannedRun
from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload
from replication.protocol import SECOND_NS, Family
from replication.util.portability import usable_cores

START_S = 1.0  # before the first run: the imports of the workers, or of the first load generator
# The CPU time of a simulation.
_RUN_S = 0.03  # starting the nodes, the final reads and saving the findings
_REQUEST_PER_NODE_S = 0.00015  # includes its analysis
_NODE_SECOND_S = 0.006  # heartbeats
_EXACT_SECONDS_MAX = 20
_SECONDS_SHOWN_MAX = 180
# The first estimate weighs as much as finished runs that were planned to take this long.
_FIRST_ESTIMATE_WEIGHT_S = 5.0


@dataclass(slots=True)
class Pace:
    """How long the finished runs took, compared with their first estimate."""

    planned_s: float = 0.0
    actual_s: float = 0.0

    def record(self, planned_s: float, actual_s: float) -> None:
        """Add runs that have finished."""
        self.planned_s += planned_s
        self.actual_s += actual_s

    def corrected(self, planned_s: float) -> float:
        """Return how long runs with this first estimate will take at the pace so far."""
        weight_s = _FIRST_ESTIMATE_WEIGHT_S
        return planned_s * (self.actual_s + weight_s) / (self.planned_s + weight_s)


def simulation_seconds(runs: Iterable[PlannedRun], cores: float) -> float:
    """Return the first estimate for the simulations among ``runs``."""
    sides = ((run.scenario.plan, run.families) for run in runs if not run.real)
    return sum(_cpu_seconds(plan, f) for plan, each in sides for f in plan.sides(each)) / cores


def total_seconds(runs: Sequence[PlannedRun], cores: float) -> float:
    """Return the first estimate for ``runs``, whose real clusters may have to take turns."""
    real = [run for run in runs if run.real]
    rounds = plan_rounds(real, {}, machine_capacity()) if real else []
    return START_S + seconds_left(rounds, real) + simulation_seconds(runs, cores)


def expected_cores(workers: int | str | None, jobs: int) -> float:
    """Return the cores that ``jobs`` will use. A Dask cluster counts as this machine."""
    return min(usable_cores(), max(jobs, 1), workers if isinstance(workers, int) else jobs or 1)


def format_estimate(seconds: float) -> str:
    """Return a rounded duration, such as "45 s" or "12 min"."""
    if seconds < _EXACT_SECONDS_MAX:
        return f"{round(seconds) or 1} s"
    if seconds < _SECONDS_SHOWN_MAX:
        return f"{5 * round(seconds / 5)} s"
    return f"{seconds / 60:,.0f} min"


def _cpu_seconds(plan: Plan, family: Family) -> float:
    requests = float(plan.estimated_operations)
    if plan.closed_loop:  # the nodes' speed limits the load
        requests *= plan.cpu_share
    if isinstance(plan.workload, GeneratedWorkload) and plan.reads_before_writes(family):
        requests *= 1 + sum(share for kind, share in plan.workload.mix if kind.is_write)
    duration_s = plan.timing.duration_ns / SECOND_NS
    return _RUN_S + len(plan.nodes) * (requests * _REQUEST_PER_NODE_S + duration_s * _NODE_SECOND_S)
