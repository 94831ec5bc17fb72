"""Gives charts the requests of a side, also from the findings of earlier releases."""

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.availability.latency import BUCKET_NS
from replication.analysis.metrics.availability.request_charts import latency_quantiles
from replication.analysis.records.requests import RequestCharts, RequestInterval


def request_data(side: SideFindings) -> RequestCharts:
    """Return ``side.request_charts``, or as much of it as earlier findings allow.

    If their points are ``thinned``, the intervals have only that sample, and there are no
    quantiles, because the sample favours slow requests.
    """
    if side.request_charts is not None:
        return side.request_charts
    charts = RequestCharts([], {}, {})
    served_ms: dict[str, list[float]] = {"reads": [], "writes": []}
    for point in side.latency_points:
        if point.is_served:
            charts.intervals.append(RequestInterval(point.at_ns, 1, 0, point.latency_ms))
            served_ms["reads" if point.kind == "get" else "writes"].append(point.latency_ms)
        else:
            charts.intervals.append(RequestInterval(point.at_ns, 0, 1, 0))
    for name, percentiles in (("reads", side.reads), ("writes", side.writes)):
        charts.results[name] = _stored_outcomes(side, name)
        latencies_ms = [] if side.thinned else served_ms[name]
        charts.quantiles[name] = latency_quantiles(latencies_ms, percentiles.timed_out or 0)
    return charts


def _stored_outcomes(side: SideFindings, name: str) -> dict[str, list[tuple[int, int]]]:
    outcomes: dict[str, list[tuple[int, int]]] = {"ok": [], "fail": [], "unknown": []}
    group = side.availability.get(name)
    for index, counts in enumerate(group.buckets if group else []):
        for over_time, count in zip(outcomes.values(), counts, strict=True):
            over_time.append((side.measure_start_ns + index * BUCKET_NS, count))
    return outcomes
