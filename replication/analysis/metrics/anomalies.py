"""The metrics of lost or wrong data, which a summary shows whenever a run had any."""

from collections.abc import Collection

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value, runs_of
from replication.plan.metrics import Metric, MetricGroup, PreferredDirection, Unit, find_metric


def catalogued(name: str) -> Metric:
    """Return a metric that is known to be in the catalogue."""
    metric = find_metric(name)
    assert metric is not None, f"the catalogue has no {name}"
    return metric


def _count_of_check(check: str, count: str, label: str) -> Metric:
    path = f"findings.{check}.counts.{count}"
    return Metric(path, label, path, counts_anomalies=True, subject=MetricGroup.DATA)


# Violations of the workload's own invariants, whether or not the system guarantees them.
WORKLOAD_ANOMALIES = (
    *map(catalogued, ("lost-increments", "lost-elements", "resurrected-elements")),
    *map(catalogued, ("wrong-sums", "money-left", "half-orders", "nobody-on-call")),
    catalogued("disagreements"),
    _count_of_check("counter", "too_high", "counter reads too high (increments applied twice)"),
    catalogued("miscounts"),
    _count_of_check("elements", "lost_unacknowledged", "unacknowledged elements read, then lost"),
    _count_of_check("elements", "duplicated", "elements duplicated"),
    _count_of_check("elements", "reordered", "elements reordered"),
    _count_of_check("elements", "unexpected", "elements that no client added"),
)


def has_occurred(metric: Metric, sides: Collection[SideFindings]) -> bool:
    """Return whether the metric shows a harm on any of the ``sides``, with any seed."""
    return any(shows_harm(metric, run) for side in sides for run in runs_of(side))


def shows_harm(metric: Metric, side: SideFindings) -> bool:
    """Return whether a count or a duration is above 0, or a success rate below 100 %."""
    value = metric_value(side, metric.path)
    if value is None:
        return False
    if metric.name == "money-left":
        return value != metric_value(side, "money-at-start")
    if metric.unit is Unit.SHARE and metric.better is PreferredDirection.MORE:
        return value < 1
    return value > 0
