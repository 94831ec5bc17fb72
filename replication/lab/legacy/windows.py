"""The metrics during the faults of a run, as ``metric_definitions`` 4 to 6 defined them."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

import numpy as np

from replication.analysis.metrics.availability.downtime import client_downtime
from replication.analysis.metrics.availability.latency import (
    censored_percentiles,
    latency_percentiles,
)
from replication.analysis.metrics.availability.leadership import disables_nodes
from replication.analysis.metrics.availability.served_requests import classify_requests
from replication.analysis.metrics.availability.timeouts import timed_out_mask
from replication.analysis.records.service import Percentiles
from replication.analysis.records.windows import RequestMetrics, WindowMetrics
from replication.checker.view import Mask, Times, View
from replication.lab.legacy.fault_ends import classify_fault_ends
from replication.lab.legacy.outages import served_mask

SLOW_REQUEST_NS = 50_000_000
# A burst of failed or slow requests ends after this much time and this many requests without one.
_QUIET_NS = 500_000_000
_QUIET_REQUESTS = 30

Interval = tuple[int, int]  # [start, end) in nanoseconds


def window_in_version_4(
    window: WindowMetrics, view: View, normal_ns: Times, has_open_outage: bool
) -> WindowMetrics:
    """Return the ``window`` of all faults and clients with the values of version 4."""
    requests, intervals = view.columns, _fault_intervals(view)
    overdue = requests.complete - requests.intended > normal_ns
    late = np.zeros(len(overdue), dtype=np.bool_)
    for interval in _blocking_intervals(view):
        late |= _outlasting(view, interval) & overdue
    due = _due_in(view, intervals)
    result = _with_outcomes(window, view, due, late, np.zeros_like(late))
    result.reads.latency = latency_percentiles(view, due & requests.ok & ~requests.write)
    result.writes.latency = latency_percentiles(view, due & requests.ok & requests.write)
    if due.any():
        affected = int(np.count_nonzero(due & _failed_or_slow(view)))
        result.client_downtime_ns = window.duration_ns * affected // int(np.count_nonzero(due))
        if has_open_outage and intervals[-1][1] >= view.history.load_end_ns:
            result.lower_bounds = ["client_downtime_ns"]
    return result


def window_in_version_5(window: WindowMetrics, view: View, normal_ns: Times) -> WindowMetrics:
    """Return the ``window`` of all faults and clients with the values of version 5."""
    requests, intervals = view.columns, _fault_intervals(view)
    overdue = requests.complete - requests.intended > normal_ns
    late, undecided = np.zeros_like(overdue), np.zeros_like(overdue)
    for start_ns, end_ns in _blocking_intervals(view):
        outlasting = _outlasting(view, (start_ns, end_ns))
        late |= outlasting
        too_close_ns = int(requests.intended[outlasting & ~overdue].min(initial=end_ns))
        undecided |= _due_in(view, [(too_close_ns, end_ns)])
    due = _due_in(view, intervals)
    result = _with_outcomes(window, view, due, late, undecided)
    bursts = [_first_burst(view, *interval) for interval in intervals]
    downtime_ns = sum(duration_ns for duration_ns, _ in bursts)
    result.client_downtime_ns = downtime_ns if due.any() or downtime_ns else None
    if any(is_open for _, is_open in bursts):
        result.lower_bounds = ["client_downtime_ns"]
    return result


def window_in_version_6(window: WindowMetrics, view: View) -> WindowMetrics:
    """Return the ``window`` of all faults and clients with the values of version 6."""
    requests, intervals = view.columns, _fault_intervals(view)
    late, undecided = classify_fault_ends(view)
    due, affected = _due_in(view, intervals), _failed_or_slow(view)
    result = _with_outcomes(window, view, due, late, undecided)
    result.reads.latency = _censor_late(view, due & ~undecided & ~requests.write, late)
    result.writes.latency = _censor_late(view, due & ~undecided & requests.write, late)
    result.failed_or_slow_share = float(affected[due].mean()) if due.any() else None
    clients = np.ones_like(due)
    bursts = [client_downtime(view, clients, affected, requests.intended, *i) for i in intervals]
    downtime_ns = sum(burst.duration_ns for burst in bursts)
    result.client_downtime_ns = downtime_ns if due.any() or downtime_ns else None
    if any(burst.is_open for burst in bursts):
        result.lower_bounds = ["client_downtime_ns"]
    return result


def _censor_late(view: View, chosen: Mask, late: Mask) -> Percentiles:
    """Return the latencies of the ``chosen`` requests, among which late ones rank like timeouts."""
    latency_ns = view.cached(classify_requests).latency_ns
    result = censored_percentiles(
        latency_ns[chosen & view.columns.ok & ~late],
        latency_ns[chosen & (view.cached(timed_out_mask) | late)],
        int(np.count_nonzero(chosen)),
    )
    if not result.count and (result.refused_share or 0) > 0.5:
        return Percentiles(refused_share=result.refused_share)
    return result


def _with_outcomes(
    window: WindowMetrics, view: View, due: Mask, late: Mask, undecided: Mask
) -> WindowMetrics:
    """Return a copy of ``window`` with earlier success rates and latencies, and no downtime."""

    def outcomes(today: RequestMetrics, selected: Mask) -> RequestMetrics:
        decided = int(np.count_nonzero(selected & ~undecided))
        in_time = int(np.count_nonzero(selected & ~undecided & view.columns.ok & ~late))
        return replace(
            today,
            late=int(np.count_nonzero(selected & late)),
            ok_share=in_time / decided if decided else None,
            latency=latency_percentiles(view, selected),
        )

    reads = outcomes(window.reads, due & ~view.columns.write)
    writes = outcomes(window.writes, due & view.columns.write)
    return replace(window, reads=reads, writes=writes, client_downtime_ns=None, lower_bounds=[])


def _first_burst(view: View, start_ns: int, end_ns: int) -> tuple[int, bool]:
    """Return the downtime per client in an interval's first burst, and whether it was cut off."""
    requests, is_closed = view.columns, view.history.closed_loop
    begun = requests.intended
    ended = _next_request_times(view) if is_closed else begun + 1
    inside = np.flatnonzero((begun < end_ns) & (ended > start_ns))
    inside = inside[np.argsort(begun[inside], kind="stable")]
    ranks = np.flatnonzero(_failed_or_slow(view)[inside])
    if not len(ranks):
        return 0, False
    starts = np.maximum(begun[inside[ranks]], start_ns)
    ends = np.minimum(ended[inside[ranks]], end_ns)
    quiet_ns = np.append(starts[1:], end_ns) - np.maximum.accumulate(ends)
    quiet_requests = np.diff(ranks, append=len(inside)) - 1
    last = np.flatnonzero((quiet_ns >= _QUIET_NS) & (quiet_requests >= _QUIET_REQUESTS))
    count = int(last[0]) + 1 if len(last) else len(ranks)
    if is_closed:
        waited_ns = int((ends - starts)[:count].sum())
        return waited_ns // len(np.unique(requests.client[inside])), not len(last)
    return (end_ns - start_ns) * count // len(inside), not len(last)


def _next_request_times(view: View) -> Times:
    """Return when the client of each request had its next one due, or else when it completed."""
    requests = view.columns
    order = np.lexsort((requests.intended, requests.client))
    has_next = requests.client[order[:-1]] == requests.client[order[1:]]
    times = requests.complete.copy()
    times[order[:-1][has_next]] = requests.intended[order[1:][has_next]]
    return times


def _failed_or_slow(view: View) -> Mask:
    requests = view.columns
    return (requests.complete - requests.intended > SLOW_REQUEST_NS) | ~view.cached(served_mask)


def _outlasting(view: View, interval: Interval) -> Mask:
    """Return the requests that were due in ``interval``, and acknowledged after it."""
    return _due_in(view, [interval]) & view.columns.ok & (view.columns.complete > interval[1])


def _due_in(view: View, intervals: Sequence[Interval]) -> Mask:
    due = view.columns.intended
    inside = np.zeros(len(due), dtype=np.bool_)
    for start_ns, end_ns in intervals:
        inside |= (due >= start_ns) & (due < end_ns)
    return inside


def _fault_intervals(view: View) -> list[Interval]:
    """Return the times between the warm-up and the end of the load in which a fault lasted."""
    first_ns, last_ns = view.history.measure_start_ns, view.history.load_end_ns
    clipped = [(max(each.start_ns, first_ns), min(each.end_ns, last_ns)) for each in view.faults]
    return _merge((start_ns, end_ns) for start_ns, end_ns in clipped if start_ns < end_ns)


def _blocking_intervals(view: View) -> list[Interval]:
    blocking = (window for window in view.faults if disables_nodes(window.fault))
    return _merge((window.start_ns, window.end_ns) for window in blocking)


def _merge(intervals: Iterable[Interval]) -> list[Interval]:
    merged: list[Interval] = []
    for start_ns, end_ns in sorted(intervals):
        if merged and start_ns <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(end_ns, merged[-1][1])
        else:
            merged.append((start_ns, end_ns))
    return merged
