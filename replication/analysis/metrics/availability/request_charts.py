"""Aggregates all measured requests for timelines and latency distributions."""

import numpy as np
from numpy.typing import NDArray

from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.latency import BUCKET_NS, BUCKETS_MAX
from replication.analysis.records.requests import BLOCKED, CONFLICT, RequestCharts, RequestInterval
from replication.checker.view import Mask, View

INTERVALS = 720  # ten for each column of a timeline in a terminal of 80 columns
_PERMILLES = (*range(0, 990, 5), *range(990, 1001))


def request_charts(view: View) -> RequestCharts:
    """Return the application's requests over time, and the distribution of their latencies."""
    requests = view.cached(application_requests)
    charts = RequestCharts(_intervals(view))
    for name, is_write in (("reads", False), ("writes", True)):
        chosen = requests.measured & (requests.write == is_write)
        charts.results[name] = _results_over_time(view, chosen)
        successes_ms = (requests.latency_ns[chosen & requests.succeeded] / 1e6).tolist()
        timed_out = int(np.count_nonzero(chosen & requests.timed_out))
        charts.quantiles[name] = latency_quantiles(successes_ms, timed_out)
    return charts


def request_results(view: View) -> NDArray[np.str_]:
    """Return the result of each of ``application_requests``. Call this through ``View.cached``."""
    requests = view.cached(application_requests)
    conditions = [requests.late, requests.succeeded, requests.given_up, requests.unknown]
    return np.select(conditions, [BLOCKED, "ok", CONFLICT, "unknown"], "fail")


def _intervals(view: View) -> list[RequestInterval]:
    """Divide the measured time into equal intervals, and again where a fault starts or ends."""
    requests = view.cached(application_requests)
    measured = requests.measured
    start_ns, end_ns = view.measure_start_ns, view.history.load_end_ns
    edges_ns = {start_ns}
    for index in range(INTERVALS):
        # Rounded up, so that an edge is never just before the column that begins with it.
        edges_ns.add(start_ns + (index * (end_ns - start_ns) + INTERVALS - 1) // INTERVALS)
    for fault in view.faults:
        edges_ns.update(ns for ns in (fault.start_ns, fault.end_ns) if start_ns < ns < end_ns)
    starts_ns = sorted(edges_ns)
    interval = np.searchsorted(starts_ns[1:], requests.phase_ns, side="right")
    # A request that only the healing released is slow, and has not failed.
    is_served = measured & ~requests.failed
    served = np.bincount(interval[is_served], minlength=len(starts_ns))
    failed = np.bincount(interval[measured & ~is_served], minlength=len(starts_ns))
    slowest_ms = np.zeros(len(starts_ns))
    np.maximum.at(slowest_ms, interval[is_served], requests.latency_ns[is_served] / 1e6)
    due = np.searchsorted(starts_ns[1:], requests.due_ns[measured], side="right")
    return [
        RequestInterval(starts_ns[i], int(served[i]), int(failed[i]), float(slowest_ms[i]))
        for i in np.union1d(interval[measured], due).tolist()
    ]


def _results_over_time(view: View, chosen: Mask) -> dict[str, list[tuple[int, int]]]:
    requests, origin_ns = view.cached(application_requests), view.history.load_start_ns
    results = view.cached(request_results)[chosen]
    ended_ns = (requests.due_ns + requests.latency_ns)[chosen]
    buckets = np.clip((ended_ns - origin_ns) // BUCKET_NS, 0, BUCKETS_MAX - 1)
    over_time = {}
    for result in sorted(set(results.tolist())):
        used, counts = np.unique(buckets[results == result], return_counts=True)
        times_ns = origin_ns + used * BUCKET_NS
        over_time[result] = list(zip(times_ns.tolist(), counts.tolist(), strict=True))
    return over_time


def latency_quantiles(served_ms: list[float], timed_out: int) -> list[tuple[float, float]]:
    """Return (latency, quantile) at the nearest rank of every 0.5 %, and of every 0.1 % from p99.

    The last quantile is below 1 by the fraction of the requests that ``timed_out``.
    """
    if not served_ms:
        return []
    ascending_ms, total = sorted(served_ms), len(served_ms) + timed_out
    ranks = set()
    for permille in _PERMILLES:
        rank = (permille * total + 999) // 1000
        ranks.add(min(max(rank, 1), len(served_ms)))
    return [(ascending_ms[rank - 1], rank / total) for rank in sorted(ranks)]
