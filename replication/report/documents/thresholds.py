"""Says which runs had which threshold of a slow request, if a report compares several."""

from collections.abc import Iterable

from replication.plan.metrics import find_metric
from replication.report.documents.series import Series, base_metric
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import join_names


def thresholds_ns(all_series: Iterable[Series]) -> set[int]:
    """Return the thresholds of a slow request in the runs of these series."""
    return {run.side.slow_request_ns for series in all_series for run in series.runs}


def threshold_warning(shown: Iterable[tuple[Series, str]]) -> str:
    """Return a warning if these metrics count slow requests by different thresholds; else ""."""
    names: dict[int, dict[str, None]] = {}
    for series, name in shown:
        metric = find_metric(base_metric(name))
        if metric is None or not metric.counts_slow_requests or series.figure(name) is None:
            continue
        sources = [series]
        if series.relative_to is not None and base_metric(name) != name:
            sources.append(series.relative_to)
        for source in sources:
            for threshold_ns in thresholds_ns([source]):
                names.setdefault(threshold_ns, {})[source.label or source.system] = None
    if len(names) < 2:
        return ""
    parts = [f"{format_exact_duration(ns)} ({join_names([*names[ns]])})" for ns in sorted(names)]
    return (
        f"These runs count slow requests by different thresholds: {join_names(parts, None)}. "
        "To compare them, set run.slow_request."
    )
