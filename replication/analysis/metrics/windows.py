"""Availability, latency, stale reads and conflicts before, during and after each fault.

``served_requests`` says whether a request was served, and to which window it belongs. *During* is
from the injection of a fault until it is healed. *Before* and *after* are the adjacent intervals
without any fault, so overlapping faults share them. Fault 0 denotes all faults together: before the
first, during any, and after the last. For the side of a partition, *during* covers only the
partitions.

A request is *failed or slow* unless it was served within the history's threshold of its due time,
retries included. Unlike an outage, this shows a fault that affects only some clients or keys.

A cost that is paid once, such as an election, is a smaller fraction of a longer window, so
``downtime`` gives it as a time. A *lasting* cost is the fraction in the window's second half.

A control run has no faults, and is measured in the windows that they would have had.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from replication.analysis.metrics.availability.downtime import client_downtime
from replication.analysis.metrics.availability.latency import (
    fault_latency_percentiles,
    partition_sides,
    region_clients,
    success_rate,
)
from replication.analysis.metrics.availability.served_requests import classify_requests
from replication.analysis.metrics.data.siblings import classify_siblings
from replication.analysis.metrics.data.staleness import stale_reads
from replication.analysis.records.windows import (
    AFTER,
    ALL_CLIENTS,
    BEFORE,
    DURING,
    RequestMetrics,
    WindowMetrics,
    window_name,
)
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import FAIL, UNKNOWN, Mask, View
from replication.history import FaultRecord, Operation

Interval = tuple[int, int]  # [start, end) in nanoseconds
Groups = dict[str, list[str]]  # clients by the name of their group


@dataclass(frozen=True, slots=True)
class _Fault:
    number: int
    interval: Interval
    sides: Groups


def fault_windows(view: View) -> list[WindowMetrics]:
    """Return the metrics before, during and after each fault, for each group of clients.

    The list is empty if the run had no faults.
    """
    faults = _measured_faults(view)
    if not faults:
        return []
    history = view.history
    busy = _merge_intervals(fault.interval for fault in faults)
    healed = [history.measure_start_ns, *(end_ns for _, end_ns in busy)]
    injected = [*(start_ns for start_ns, _ in busy), history.load_end_ns]
    quiet = list(zip(healed, injected, strict=True))
    recorder = _FaultWindowMetricsCalculator(view)
    groups = {ALL_CLIENTS: view.columns.clients, **region_clients(view)}
    metrics = list(recorder.windows(0, [quiet[0]], busy, [quiet[-1]], groups))
    partitions = [fault for fault in faults if fault.sides]
    # Sides are comparable across faults only if every partition divides the clients alike.
    if partitions and all(fault.sides == partitions[0].sides for fault in partitions):
        divided = _merge_intervals(fault.interval for fault in partitions)
        metrics += recorder.windows(0, [quiet[0]], divided, [quiet[-1]], partitions[0].sides)
    for fault in faults:
        index = next(i for i, (_, end_ns) in enumerate(busy) if fault.interval[1] <= end_ns)
        before, after = [quiet[index]], [quiet[index + 1]]
        metrics += recorder.windows(
            fault.number, before, [fault.interval], after, groups | fault.sides
        )
    return metrics


def _measured_faults(view: View) -> list[_Fault]:
    history = view.history

    def measured(start_ns: int, end_ns: int) -> Interval:
        return max(start_ns, history.measure_start_ns), min(end_ns, history.load_end_ns)

    faults = [
        _Fault(
            window.fault.number,
            measured(window.start_ns, window.end_ns),
            _partition_groups(view, window.fault),
        )
        for window in view.faults
    ]
    for number, start_ns, end_ns in history.control_windows or ():
        interval = measured(history.load_start_ns + start_ns, history.load_start_ns + end_ns)
        faults.append(_Fault(number, interval, sides={}))
    return [fault for fault in faults if fault.interval[0] < fault.interval[1]]


def _partition_groups(view: View, fault: FaultRecord) -> Groups:
    """Return the clients of each partition side that has some, by names like "minority side"."""
    return {
        f"{name.removeprefix('the ')} side" if name.startswith("the ") else name: clients
        for name, clients in partition_sides(view, fault).items()
        if clients
    }


def _merge_intervals(intervals: Iterable[Interval]) -> list[Interval]:
    merged: list[Interval] = []
    for start_ns, end_ns in sorted(intervals):
        if merged and start_ns <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(end_ns, merged[-1][1])
        else:
            merged.append((start_ns, end_ns))
    return merged


class _FaultWindowMetricsCalculator:
    def __init__(self, view: View) -> None:
        self._view = view
        self._requests = view.columns
        self._classes = view.cached(classify_requests)
        self._failed = ~self._classes.served
        self._failed_or_slow = self._classes.slow | self._failed
        self._stale: Mask | None = self._mask(read for read, _ in view.cached(stale_reads))
        self._conflicting: Mask | None = None
        if view.cached(versions_identify_writes):
            self._conflicting = self._mask(view.cached(classify_siblings).all)

    def windows(
        self,
        fault: int,
        before: Sequence[Interval],
        during: Sequence[Interval],
        after: Sequence[Interval],
        groups: Groups,
    ) -> Iterator[WindowMetrics]:
        """Yield a fault's metrics for each of the ``groups`` of clients."""
        phase_ns = self._classes.phase_ns
        for name, clients in groups.items():
            eligible = self._requests.client_mask(clients) & self._requests.measured
            for period, intervals in ((BEFORE, before), (DURING, during), (AFTER, after)):
                selected = self._belongs_to(intervals) & eligible
                due, affected = _count_true(selected), _count_true(selected & self._failed_or_slow)
                duration_ns = sum(end_ns - start_ns for start_ns, end_ns in intervals)
                second_halves = [((start + end) // 2, end) for start, end in intervals]
                lasting = selected & self._belongs_to(second_halves)
                answered_reads = selected & ~self._requests.write & self._requests.ok
                bursts = [
                    client_downtime(self._view, eligible, self._failed_or_slow, phase_ns, *each)
                    for each in intervals
                ]
                downtime_ns = sum(burst.duration_ns for burst in bursts)
                is_cut_off = any(burst.is_open for burst in bursts)
                yield WindowMetrics(
                    window_name(period, name, fault),
                    fault,
                    period,
                    name,
                    duration_ns,
                    reads=self._outcomes(selected & ~self._requests.write),
                    writes=self._outcomes(selected & self._requests.write),
                    stale_reads=_count_among(selected, self._stale),
                    conflicts=_count_among(selected, self._conflicting),
                    requests=due,
                    failed_or_slow=affected,
                    failed_or_slow_share=affected / due if due else None,
                    client_downtime_ns=downtime_ns if due or downtime_ns else None,
                    lasting_failed_or_slow_share=_fraction_among(lasting, self._failed_or_slow),
                    stale_read_share=_fraction_among(answered_reads, self._stale),
                    lower_bounds=["client_downtime_ns"] if is_cut_off else [],
                    failed_share=_fraction_among(selected, self._failed),
                    slow_share=_fraction_among(selected, self._classes.slow),
                )

    def _outcomes(self, selected: Mask) -> RequestMetrics:
        requests, blocked = self._requests, self._classes.blocked
        return RequestMetrics(
            due=_count_true(selected),
            ok=_count_true(selected & requests.ok & ~blocked),
            late=_count_true(selected & requests.ok & blocked),
            fail=_count_true(selected & (requests.outcome == FAIL)),
            unknown=_count_true(selected & (requests.outcome == UNKNOWN)),
            ok_share=success_rate(self._view, selected),
            latency=fault_latency_percentiles(self._view, selected),
        )

    def _belongs_to(self, intervals: Sequence[Interval]) -> Mask:
        at_ns = self._classes.phase_ns
        inside = np.zeros(len(at_ns), dtype=np.bool_)
        for start_ns, end_ns in intervals:
            inside |= (at_ns >= start_ns) & (at_ns < end_ns)
        return inside

    def _mask(self, operations: Iterable[Operation]) -> Mask:
        indexes = {operation.index for operation in operations}
        requests = self._requests.operations
        return np.fromiter((op.index in indexes for op in requests), np.bool_, len(requests))


def _count_true(mask: Mask) -> int:
    return int(np.count_nonzero(mask))


def _count_among(selected: Mask, known: Mask | None) -> int | None:
    return None if known is None else _count_true(selected & known)


def _fraction_among(selected: Mask, known: Mask | None) -> float | None:
    count, total = _count_among(selected, known), _count_true(selected)
    return count / total if count is not None and total else None
