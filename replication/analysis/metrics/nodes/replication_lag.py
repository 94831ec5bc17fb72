"""Percentiles of replication lag; ``running.runner.lag`` defines the lag of one write."""

from replication.analysis.metrics.availability.latency import nearest_rank
from replication.analysis.records.data import ReplicationLag
from replication.checker.view import NEVER
from replication.history import LagSamples

_QUANTILES = {"p50_ms": 0.5, "p99_ms": 0.99, "max_ms": 1.0}


def replication_lag(samples: LagSamples) -> ReplicationLag | None:
    """Return the percentiles of the replication lag samples, or None if there are no samples.

    A write that had not reached all replicas by the end counts with its lag so far. Leaving it out
    would hide the worst lags.
    """
    lags_ns = sorted([*samples.complete_ns, *samples.censored_ns])
    if not lags_ns:
        return None
    # A percentile is exact if it stays the same when censored writes take for ever.
    worst_ns = [*sorted(samples.complete_ns), *[NEVER] * len(samples.censored_ns)]
    values_ns = {name: nearest_rank(lags_ns, rank) for name, rank in _QUANTILES.items()}
    return ReplicationLag(
        writes=len(lags_ns),
        p50_ms=values_ns["p50_ms"] / 1e6,
        p99_ms=values_ns["p99_ms"] / 1e6,
        max_ms=values_ns["max_ms"] / 1e6,
        unreplicated_share=len(samples.censored_ns) / len(lags_ns),
        lower_bounds=[
            name
            for name, rank in _QUANTILES.items()
            if nearest_rank(worst_ns, rank) != values_ns[name]
        ],
    )
