"""The requests that a scatter plot of latencies shows."""

import numpy as np

from replication.analysis.metrics.service import classify_requests
from replication.analysis.records.service import LatencyPoint
from replication.checker.view import OperationColumns, Times, View

POINTS_MAX = 4_000
_FAILURES_MAX = 1_000  # points reserved for failed operations
_SLOWEST_MAX = 500  # points reserved for the slowest operations


def latency_points(view: View) -> tuple[list[LatencyPoint], str | None]:
    """Return (points of the latency plot, note on downsampling or None if all are included).

    Above ``POINTS_MAX``, failures and the slowest operations are kept as far as possible, and the
    others are sampled evenly. An operation that never completed counts until the end of the load.
    """
    columns = view.columns
    latencies_ns = view.cached(classify_requests).latency_ns
    measured = np.flatnonzero(columns.measured)
    order = measured[np.argsort(columns.intended[measured], kind="stable")]
    thinned = None
    if len(order) > POINTS_MAX:
        order, thinned = _downsample(columns, order, latencies_ns)
    shown = (columns.operations[index] for index in order.tolist())
    points = [
        LatencyPoint(due_ns, latency_ns / 1e6, op.outcome.value, op.kind.value, op.index)
        for op, due_ns, latency_ns in zip(
            shown, columns.intended[order].tolist(), latencies_ns[order].tolist(), strict=True
        )
    ]
    return points, thinned


def _downsample(columns: OperationColumns, order: Times, latencies_ns: Times) -> tuple[Times, str]:
    failed, acknowledged = order[~columns.ok[order]], order[columns.ok[order]]
    shown_failures = _sample_evenly(failed, _FAILURES_MAX)
    by_latency = acknowledged[np.argsort(latencies_ns[acknowledged], kind="stable")]
    slowest = by_latency[-_SLOWEST_MAX:]
    rest = acknowledged[~np.isin(acknowledged, slowest)]
    shown = _sample_evenly(rest, POINTS_MAX - len(shown_failures) - len(slowest))
    kept = np.concatenate((shown_failures, slowest, shown))
    kept = kept[np.argsort(columns.intended[kept], kind="stable")]
    text = (
        f"{len(kept):,} of {len(order):,} operations shown: {len(shown_failures):,} of "
        f"{len(failed):,} not acknowledged, the {len(slowest):,} slowest, and an even sample of "
        "the rest"
    )
    return kept, text


def _sample_evenly(indexes: Times, count: int) -> Times:
    count = min(count, len(indexes))
    return indexes[np.arange(count, dtype=np.int64) * len(indexes) // count]
