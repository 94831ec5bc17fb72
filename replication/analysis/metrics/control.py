"""Compares a run with its control run: the same scenario and seed without the faults."""

from collections.abc import Iterable, Iterator, Sequence
from math import sqrt

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.plan.metrics import PLACEHOLDER, Metric, Unit, find_metric
from replication.wording.phrases import join_names

# Thresholds of run-to-run noise: smaller differences are not attributed to the faults.
RATIO_MIN = 1.25
SUCCESS_RATE_DIFFERENCE_MIN = 0.01
STANDARD_DEVIATIONS_MIN = 2


def control_run_name(name: str) -> str:
    """Return the name of the control run of a scenario, or of one of its variants."""
    return f"{name} control" if ":" in name else f"{name}:control"


def headline_metrics(template: str, requested: Sequence[str] = ()) -> list[Metric]:
    """Return the metrics that a headline template reports as results.

    If the template reports none, return the metrics named in ``requested``. Totals, such as the 500
    in "3 of 500 writes", and baseline values from before the fault do not count as results.
    """
    names = [
        field[1]
        for field in PLACEHOLDER.finditer(template)
        if not template[: field.start()].endswith("} of ") and not field[1].startswith("baseline-")
    ]
    metrics = (find_metric(name) for name in names or requested)
    return list(dict.fromkeys(metric for metric in metrics if metric is not None))


def differs_from_control(metric: Metric, value: float | None, control: float | None) -> bool:
    """Return whether ``value`` differs from the fault-free control run's by more than noise."""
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


def affected_metrics(
    metrics: Sequence[Metric], side: SideFindings, control: SideFindings
) -> list[Metric]:
    """Return the metrics on which the faults had an effect."""
    return [
        m
        for m in metrics
        if differs_from_control(m, metric_value(side, m.path), metric_value(control, m.path))
    ]


def _unaffected_metrics(
    metrics: Sequence[Metric], side: SideFindings, control: SideFindings
) -> list[Metric]:
    """Return the metrics on which the faults had no effect, of those that can be compared."""
    if side.problems or control.problems:
        return []
    busy = side.has_unreliable_timing or control.has_unreliable_timing
    comparable = [
        metric
        for metric in metrics
        if metric_value(side, metric.path) is not None and (metric.is_data_metric or not busy)
    ]
    changed = affected_metrics(comparable, side, control)
    return [metric for metric in comparable if metric not in changed]


def describe_unaffected_metrics(
    metrics: Sequence[Metric], pairs: Iterable[tuple[SideFindings, SideFindings]]
) -> Iterator[str]:
    """Yield sentences that name the metrics on which the faults had no effect.

    Each pair has a system's results with the faults and without them. Systems with the same
    unaffected metrics share a sentence.
    """
    titles: dict[tuple[str, ...], list[str]] = {}
    for side, control in pairs:
        if unaffected := _unaffected_metrics(metrics, side, control):
            labelled = (metric.with_thresholds([side.slow_request_ns]) for metric in unaffected)
            labels = tuple(f'"{metric.label}"' for metric in labelled)
            titles.setdefault(labels, []).append(side.title)
    for labels, systems in titles.items():
        yield f"The fault had no effect on {' or '.join(labels)} with {join_names(systems, None)}."
