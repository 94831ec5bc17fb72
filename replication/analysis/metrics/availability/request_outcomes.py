"""Counts what became of the requests of any time span and any group of clients.

Every metric and every table gets its counts and latencies from ``count_requests``.
"""

from collections.abc import Iterable

import numpy as np

from replication.analysis.metrics.availability.application_requests import (
    ApplicationRequests,
    application_requests,
)
from replication.analysis.metrics.availability.latency import censored_percentiles, nearest_rank
from replication.analysis.records.phases import RequestOutcomes, Successes
from replication.analysis.records.service import Percentiles
from replication.checker.view import Mask, Times, View


def select_requests(
    view: View,
    intervals_ns: Iterable[tuple[int, int]] | None = None,
    clients: Iterable[str] | None = None,
) -> Mask:
    """Return which of ``application_requests`` some clients made in some intervals [start, end).

    The default is all clients and the whole run. A request of the warm-up belongs to the first
    instant after it, because it may have operations that are measured.
    """
    requests = view.cached(application_requests)
    selected = np.full(len(requests.write), intervals_ns is None)
    at_ns = np.maximum(requests.phase_ns, view.measure_start_ns)
    for start_ns, end_ns in intervals_ns or ():
        selected |= (at_ns >= start_ns) & (at_ns < end_ns)
    if clients is not None:
        selected &= view.columns.client_mask(clients)[requests.decisive]
    return selected


def count_requests(view: View, selected: Mask, *, is_phase: bool = False) -> RequestOutcomes:
    """Return what became of the ``selected`` ones of ``application_requests``.

    If they are those of a phase, the percentiles rank a blocked request like a timeout, because it
    would have waited longer in a longer fault.
    """
    requests = view.cached(application_requests)
    return RequestOutcomes(
        count=count_true(selected),
        failed=count_true(selected & requests.failed),
        given_up=count_true(selected & requests.given_up),
        successes=_successes(
            requests.latency_ns[selected & requests.succeeded], count_true(selected & requests.slow)
        ),
        late=count_true(selected & requests.late),
        retried=count_true(selected & requests.retried),
        operations=count_true(selected[requests.request_of]),
        indefinite=count_true(selected & requests.unknown),
        late_conflicts=count_true(selected & requests.blocked & requests.given_up),
        latency=_percentiles(requests, selected, is_phase=is_phase),
    )


def count_true(mask: Mask) -> int:
    return int(np.count_nonzero(mask))


def fraction(part: int, total: int) -> float | None:
    return part / total if total else None


def _percentiles(requests: ApplicationRequests, selected: Mask, *, is_phase: bool) -> Percentiles:
    """Return the percentiles, which are those of the successes unless a request was not served.

    A request that was given up has no latency. A phase has no percentiles if none of its requests
    succeeded and most were refused.
    """
    blocked = requests.blocked & is_phase
    result = censored_percentiles(
        requests.latency_ns[selected & requests.succeeded & ~blocked],
        requests.latency_ns[selected & (requests.timed_out | blocked)],
        requests.latency_ns[selected & requests.failed & ~requests.timed_out],
        count_true(selected),
    )
    if is_phase and not result.count and (result.refused_share or 0) > 0.5:
        result = Percentiles(refused_share=result.refused_share)
    result.timed_out = count_true(selected & requests.timed_out)
    return result


def _successes(latencies_ns: Times, slow: int) -> Successes:
    if not len(latencies_ns):
        return Successes()
    ascending_ns = np.sort(latencies_ns)
    return Successes(
        slow=slow,
        median_ms=nearest_rank(ascending_ns, 0.5) / 1e6,
        mean_ms=int(latencies_ns.sum()) / len(latencies_ns) / 1e6,
        max_ms=int(ascending_ns[-1]) / 1e6,
        p99_ms=nearest_rank(ascending_ns, 0.99) / 1e6,
    )
