"""Chooses the one figure of a headline. The choice is made for all systems together."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.anomalies import WORKLOAD_ANOMALIES, catalogued, has_occurred
from replication.analysis.metrics.lookup import (
    have_mixed_disks,
    measured_faults,
    metric_value,
    path_segment,
    runs_of,
    values_per_seed,
    with_companions,
)
from replication.analysis.records.phases import PhaseRequests, RunPhase
from replication.plan.metrics import (
    DURING_FAULTS,
    Metric,
    PreferredDirection,
    Unit,
    find_metric,
)

REQUESTS_MIN = 10  # of a phase, for its median to be quoted
_KINDS = "write", "read"


def choose_figure(sides: Sequence[SideFindings], measures: Sequence[str]) -> Metric | None:
    """Return the first candidate that was measured, and that compares the systems validly."""
    is_busy = any(side.has_unreliable_timing for side in sides)
    is_mixed = have_mixed_disks(sides)
    for metric in _candidates(sides, measures):
        if (is_busy and not metric.is_data_metric) or (is_mixed and metric.is_latency):
            continue
        if any(metric_value(side, metric.path) is not None for side in sides):
            return metric
    return None


def _candidates(sides: Sequence[SideFindings], measures: Sequence[str]) -> Iterator[Metric]:
    """Yield the figures in the order that docs/reference/commands.md gives."""
    if measures and (asked := find_metric(measures[0])):
        if asked.unit is Unit.RATE:
            # An update is one operation on some systems and two on others, so count the updates.
            asked = catalogued(with_companions([asked.name], sides)[-1])
        yield _in_worst_fault(asked, sides)
    harms = [catalogued("write-outage"), catalogued("read-outage")]
    for kind in _KINDS:
        harms.append(_failures_in_worst_phase(kind, sides))
    harms += [catalogued("lost-writes"), *WORKLOAD_ANOMALIES]
    # Clients overwrite each other without any fault, so that says little about a fault.
    if not any(side.faults for side in sides):
        harms.append(catalogued("lost-updates"))
    harms.append(catalogued("stale-reads"))
    yield from (metric for metric in harms if has_occurred(metric, sides))
    for kind in _KINDS:
        yield _median_in_slowest_phase(kind, sides)


def _in_worst_fault(metric: Metric, sides: Sequence[SideFindings]) -> Metric:
    """Narrow a metric that pools several faults to the fault in which any system did worst."""
    faults = measured_faults(sides)
    if len(faults) < 2 or not metric.path.startswith(f"{DURING_FAULTS}."):
        return metric
    sign = -1 if metric.better is PreferredDirection.MORE else 1
    cases = []
    for fault in faults:
        narrowed = metric.in_window(f"{DURING_FAULTS}_fault_{fault}", f"during fault {fault}")
        for side in sides:
            cases += [(sign * value, narrowed) for value in values_per_seed(side, narrowed.path)]
    return max(cases, key=lambda case: case[0])[1] if cases else metric


def _phases(kind: str, sides: Sequence[SideFindings]) -> Iterator[tuple[RunPhase, PhaseRequests]]:
    for side in sides:
        for run in runs_of(side):
            for phase in run.phases:
                yield phase, phase.writes if kind == "write" else phase.reads


def _when(phase: RunPhase) -> str:
    return phase.name if len(phase.intervals_ns) == 1 else f"{phase.name}, in all its periods"


def _have_same_phases(sides: Sequence[SideFindings]) -> bool:
    """Return whether there are several phases to compare. Variants may have different faults."""
    names = {frozenset(phase.name for phase in side.phases) for side in sides}
    return len(names) == 1 and len(names.pop()) > 1


def _failures_in_worst_phase(kind: str, sides: Sequence[SideFindings]) -> Metric:
    """Return the failed requests of the phase in which a system had the most of them."""
    if not _have_same_phases(sides):
        return catalogued(f"unserved-{kind}s")
    phase, _ = max(_phases(kind, sides), key=lambda case: case[1].failed)
    path = f"phases.{path_segment(phase.name)}.{kind}s.failed"
    return Metric(path, f"failed {kind}s {_when(phase)}", path)


def _median_in_slowest_phase(kind: str, sides: Sequence[SideFindings]) -> Metric:
    cases = [case for case in _phases(kind, sides) if case[1].count >= REQUESTS_MIN]
    if not cases or not _have_same_phases(sides):
        return catalogued(f"{kind}-p50")
    phase, _ = max(cases, key=lambda case: case[1].latency.p50_ms or 0)
    path = f"phases.{path_segment(phase.name)}.{kind}s.latency.p50_ms"
    label = f"median {kind} latency in the slowest phase ({_when(phase)})"
    return Metric(path, label, path, unit=Unit.DURATION)
