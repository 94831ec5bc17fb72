"""The requests that a scatter plot of latencies shows."""

import numpy as np

from replication.analysis.metrics.availability.request_charts import request_results
from replication.analysis.metrics.availability.served_requests import (
    RequestClasses,
    classify_requests,
)
from replication.analysis.records.service import LatencyPoint
from replication.checker.view import Times, View

POINTS_MAX = 4_000
_FAILURES_MAX = 1_000  # points reserved for failed operations
_SLOWEST_MAX = 500  # points reserved for the slowest operations


def latency_points(view: View) -> tuple[list[LatencyPoint], str | None]:
    """Return (points of the latency plot, note on downsampling or None if all are included).

    Above ``POINTS_MAX``, failures and the slowest operations are kept as far as possible, and the
    others are sampled evenly. An operation that never completed counts until the end of the load.
    """
    classes, results = view.cached(classify_requests), view.cached(request_results)
    measured = np.flatnonzero(view.columns.measured)
    order = measured[np.argsort(classes.due_ns[measured], kind="stable")]
    thinned = None
    if len(order) > POINTS_MAX:
        order, thinned = _downsample(classes, order)
    points = []
    for index in order.tolist():
        operation = view.columns.operations[index]
        point = LatencyPoint(
            at_ns=int(classes.due_ns[index]),
            latency_ms=int(classes.latency_ns[index]) / 1e6,
            outcome=operation.outcome.value,
            kind=operation.kind.value,
            operation=operation.index,
            result=str(results[index]),
        )
        points.append(point)
    return points, thinned


def _downsample(classes: RequestClasses, order: Times) -> tuple[Times, str]:
    failed, served = order[~classes.served[order]], order[classes.served[order]]
    shown_failures = _sample_evenly(failed, _FAILURES_MAX)
    by_latency = served[np.argsort(classes.latency_ns[served], kind="stable")]
    slowest = by_latency[-_SLOWEST_MAX:]
    rest = served[~np.isin(served, slowest)]
    shown = _sample_evenly(rest, POINTS_MAX - len(shown_failures) - len(slowest))
    kept = np.concatenate((shown_failures, slowest, shown))
    kept = kept[np.argsort(classes.due_ns[kept], kind="stable")]
    text = (
        f"{len(kept):,} of {len(order):,} operations shown: {len(shown_failures):,} of "
        f"{len(failed):,} not served, the {len(slowest):,} slowest, and an even sample of "
        "the rest"
    )
    return kept, text


def _sample_evenly(indexes: Times, count: int) -> Times:
    count = min(count, len(indexes))
    return indexes[np.arange(count, dtype=np.int64) * len(indexes) // count]
