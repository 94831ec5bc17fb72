"""Compares a run with its control run: the same scenario and seed without the faults."""

from collections.abc import Sequence
from math import sqrt

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import measure
from replication.plan.metrics import FIELD, Measure, Unit, find_measure

# Thresholds of run-to-run noise: smaller differences are not attributed to the faults.
RATIO_MIN = 1.25
SUCCESS_RATE_DIFFERENCE_MIN = 0.01
STANDARD_DEVIATIONS_MIN = 2


def control_name(name: str) -> str:
    """Return the name of the control run of a scenario, or of one of its variants."""
    return f"{name} control" if ":" in name else f"{name}:control"


def headline_metrics(template: str, asked: Sequence[str] = ()) -> list[Measure]:
    """Return the results that a headline states, or else the metrics that the scenario asks for.

    The total in "3 of 500 writes" is not a result, and neither is a value from before the fault.
    """
    names = [
        field[1]
        for field in FIELD.finditer(template)
        if not template[: field.start()].endswith("} of ") and not field[1].startswith("baseline-")
    ]
    metrics = (find_measure(name) for name in names or asked)
    return list(dict.fromkeys(metric for metric in metrics if metric is not None))


def differs(metric: Measure, value: float | None, control: float | None) -> bool:
    """Return whether a metric differs from its control by more than run-to-run noise."""
    if metric.unit is Unit.SHARE:
        return None not in (value, control) and (
            abs((value or 0) - (control or 0)) >= SUCCESS_RATE_DIFFERENCE_MIN
        )
    low, high = sorted((value or 0, control or 0))
    if metric.unit is Unit.LEVEL or not low:
        return low != high
    if metric.unit is Unit.COUNT:  # the difference of two Poisson counts
        return high - low > STANDARD_DEVIATIONS_MIN * sqrt(high + low)
    return high >= RATIO_MIN * low


def effects(metrics: Sequence[Measure], side: SideFindings, control: SideFindings) -> list[Measure]:
    """Return the metrics on which the faults had an effect."""
    return [m for m in metrics if differs(m, measure(side, m.path), measure(control, m.path))]


def no_effect(metrics: Sequence[Measure], side: SideFindings, control: SideFindings) -> str:
    """Return the sentence that names the metrics which equal their control; "" if none does."""
    if side.problems or control.problems:
        return ""
    busy = side.machine.too_busy or control.machine.too_busy
    comparable = [
        metric
        for metric in metrics
        if measure(side, metric.path) is not None and (metric.is_of_data or not busy)
    ]
    changed = effects(comparable, side, control)
    unchanged = [f'metric "{metric.label}"' for metric in comparable if metric not in changed]
    if not unchanged:
        return ""
    subject = f"the {' or the '.join(unchanged)} of" if changed else "this result for"
    return f"The fault had no effect on {subject} {side.title}."
