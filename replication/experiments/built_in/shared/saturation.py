"""Refuses a request rate that our own nodes cannot serve, before a report spends minutes on it.

A short simulation without a fault shows whether requests queue up or are shed at a node that has no
CPU time left. A busy node alone proves nothing, because its batches grow with the rate. The
simulator's costs are fitted to the real nodes, so the result also stands for a measured report.
"""

from collections.abc import Sequence
from dataclasses import replace
from statistics import fmean

from replication.checker.view import end_ns
from replication.errors import ConfigError
from replication.experiments.batch.execute import Batch, Simulation
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.built_in.shared.planning import is_simulatable
from replication.experiments.built_in.shared.setup import Setup
from replication.experiments.built_in.shared.timing import rate_of
from replication.history import Outcome
from replication.plan.load import overrides_any
from replication.plan.units import duration_text, rate_text
from replication.protocol import MILLISECOND_NS, SECOND_NS

_RATE = "workload.arrival.rate"
_RATE_PER_S_MIN = 1000  # a report with a lower rate is short, and warns if a node is saturated
_RATE_PER_S_MAX = 32_000  # a higher rate is simulated only if the nodes can serve this one
_DURATION_NS = 300 * MILLISECOND_NS
_SHED_FRACTION_MAX = 0.01
_BUSY = 0.9  # of a node's CPU time
# The last third of the requests has queued up if its mean latency exceeds the first third's so.
_GROWTH_FACTOR, _GROWTH_NS = 1.25, 5 * MILLISECOND_NS


def require_servable_rate(setups: Sequence[Setup], options: RunOptions) -> None:
    """Raise ConfigError, with a command that works, if a setup's rate is too high for its nodes."""
    limits = {}
    for setup in setups:
        is_ours = is_simulatable(setup) and not setup.plan.closed_loop
        if is_ours and (rate_per_s := _rate_instead(setup)):
            limits[rate_per_s] = setup
    if not limits:
        return
    setup = limits[min(limits)]
    overrides = [each for each in options.overrides if not overrides_any([each], [_RATE])]
    overrides.append(f"{_RATE}={rate_text(min(limits))}")
    raise ConfigError(
        [
            f"Our nodes cannot serve {rate_of(setup.plan):,g} operations/s with "
            f"{setup.backend.title}, even without a fault. That is the limit of this tool's Python "
            "nodes, and not of the design.",
            f"This rate works: {replace(options, overrides=overrides).command_line}",
        ]
    )


def _rate_instead(setup: Setup) -> float:
    """Return a rate that leaves the nodes room for a fault; 0 if they can serve the setup's."""
    wanted_per_s = rate_of(setup.plan)
    if wanted_per_s < _RATE_PER_S_MIN:
        return 0
    rate_per_s = min(wanted_per_s, _RATE_PER_S_MAX)
    while not _is_overloaded(setup, rate_per_s):
        if rate_per_s == wanted_per_s:
            return 0
        rate_per_s = min(2 * rate_per_s, wanted_per_s)
    rate_per_s /= 2
    while rate_per_s > 1 and _is_overloaded(setup, rate_per_s):
        rate_per_s /= 2
    return float(f"{rate_per_s / 2:.1g}")


def _is_overloaded(setup: Setup, rate_per_s: float) -> bool:
    overrides = [
        *("fault=[]", "workload.preload=false", "workload.arrival.spacing=constant"),
        *(f"{_RATE}={rate_text(rate_per_s)}", "run.warmup=0s"),
        f"run.duration={duration_text(_DURATION_NS)}",
    ]
    scenario, finished = setup.compile(overrides), list[Simulation]()
    run = PlannedRun(scenario, 1, [setup.family], load_only=True, detailed=False, wanted=())
    Batch(None, workers=1, on_simulation=finished.append).execute_one(run)
    history = finished[0].histories[setup.family]
    cpu_s = max(history.node_cpu_seconds.values(), default=0)
    if cpu_s < _BUSY * scenario.plan.cpu_share * _DURATION_NS / SECOND_NS:
        return False
    operations = sorted(history.operations, key=lambda each: each.intended_ns)
    shed = sum(
        each.outcome is not Outcome.OK and not each.is_refused_conflict for each in operations
    )
    if shed > _SHED_FRACTION_MAX * len(operations):
        return True
    latencies_ns = [end_ns(each) - each.intended_ns for each in operations]
    third = max(len(latencies_ns) // 3, 1)
    return fmean(latencies_ns[-third:]) > _GROWTH_FACTOR * fmean(latencies_ns[:third]) + _GROWTH_NS
