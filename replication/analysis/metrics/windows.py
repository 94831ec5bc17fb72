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

from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.downtime import client_downtime
from replication.analysis.metrics.availability.latency import (
    SIDE_GROUPS,
    nearest_rank,
    partition_sides,
    region_clients,
)
from replication.analysis.metrics.availability.request_outcomes import (
    count_requests,
    count_true,
    fraction,
    select_requests,
)
from replication.analysis.metrics.data.siblings import classify_siblings
from replication.analysis.metrics.phase_counts import count_operations, count_stale_reads, mask_of
from replication.analysis.records.phases import RequestOutcomes
from replication.analysis.records.service import Percentiles
from replication.analysis.records.windows import (
    AFTER,
    ALL_CLIENTS,
    BEFORE,
    DURING,
    RequestMetrics,
    SecondHalf,
    WindowMetrics,
    window_name,
)
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import Mask, View
from replication.history import FaultRecord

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
    healed = [view.measure_start_ns, *(end_ns for _, end_ns in busy)]
    injected = [*(start_ns for start_ns, _ in busy), history.load_end_ns]
    quiet = list(zip(healed, injected, strict=True))
    groups = {ALL_CLIENTS: view.columns.clients, **region_clients(view)}
    metrics = list(_windows(view, 0, [quiet[0]], busy, [quiet[-1]], groups))
    partitions = [fault for fault in faults if fault.sides]
    # Sides are comparable across faults only if every partition divides the clients alike.
    if partitions and all(fault.sides == partitions[0].sides for fault in partitions):
        divided = _merge_intervals(fault.interval for fault in partitions)
        metrics += _windows(view, 0, [quiet[0]], divided, [quiet[-1]], partitions[0].sides)
    for fault in faults:
        index = next(i for i, (_, end_ns) in enumerate(busy) if fault.interval[1] <= end_ns)
        before, after = [quiet[index]], [quiet[index + 1]]
        metrics += _windows(
            view, fault.number, before, [fault.interval], after, groups | fault.sides
        )
    return metrics


def _measured_faults(view: View) -> list[_Fault]:
    history = view.history

    def measured(start_ns: int, end_ns: int) -> Interval:
        return max(start_ns, view.measure_start_ns), min(end_ns, history.load_end_ns)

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
    sides = partition_sides(view, fault)
    return {SIDE_GROUPS.get(name, name): clients for name, clients in sides.items() if clients}


def _merge_intervals(intervals: Iterable[Interval]) -> list[Interval]:
    merged: list[Interval] = []
    for start_ns, end_ns in sorted(intervals):
        if merged and start_ns <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(end_ns, merged[-1][1])
        else:
            merged.append((start_ns, end_ns))
    return merged


def _windows(
    view: View,
    fault: int,
    before: Sequence[Interval],
    during: Sequence[Interval],
    after: Sequence[Interval],
    groups: Groups,
) -> Iterator[WindowMetrics]:
    """Yield a fault's metrics for each of the ``groups`` of clients."""
    requests = view.cached(application_requests)
    for name, clients in groups.items():
        for period, intervals in ((BEFORE, before), (DURING, during), (AFTER, after)):
            selected = select_requests(view, intervals, clients)
            measured = selected & requests.measured
            writes = count_requests(view, measured & requests.write, is_phase=True)
            reads = count_requests(view, measured & ~requests.write, is_phase=True)
            due = writes.count + reads.count
            window = WindowMetrics(
                window_name(period, name, fault),
                fault,
                period,
                name,
                duration_ns=sum(end_ns - start_ns for start_ns, end_ns in intervals),
                reads=_request_metrics(reads),
                writes=_request_metrics(writes),
                requests=due,
            )
            window.failed_share = fraction(writes.unserved + reads.unserved, due)
            _add_failed_or_slow(view, window, intervals, clients)
            window.stale_reads, window.keys_read = count_stale_reads(view, selected)
            window.stale_read_share = fraction(window.stale_reads, window.keys_read)
            if view.cached(versions_identify_writes):
                window.conflicts = count_operations(view, selected, view.cached(_sibling_mask))
            yield window


def _request_metrics(outcomes: RequestOutcomes) -> RequestMetrics:
    acknowledged = outcomes.succeeded - outcomes.late
    fail, unknown = outcomes.split_failures()
    return RequestMetrics(
        due=outcomes.count,
        ok=acknowledged,
        late=outcomes.late,
        fail=fail,
        unknown=unknown,
        ok_share=fraction(acknowledged, outcomes.count),
        latency=outcomes.latency,
        given_up=outcomes.given_up,
    )


def _add_failed_or_slow(
    view: View, window: WindowMetrics, intervals: Sequence[Interval], clients: Sequence[str]
) -> None:
    """Set the figures of ``window`` on the requests that were not served, or were slow."""
    requests = view.cached(application_requests)
    affected = requests.slow | ~requests.served
    of_clients = select_requests(view, clients=clients) & requests.measured
    selected = of_clients & select_requests(view, intervals)
    lasting = of_clients & select_requests(view, [((a + b) // 2, b) for a, b in intervals])
    due, slow = count_true(selected), count_true(selected & requests.slow & requests.served)
    window.failed_or_slow = count_true(selected & affected)
    window.failed_or_slow_share = fraction(window.failed_or_slow, due)
    window.slow_share = fraction(slow, due)
    window.lasting_failed_or_slow_share = fraction(
        count_true(lasting & affected), count_true(lasting)
    )
    if window.period == DURING:
        window.second_half = _count_second_half(view, lasting)
    bursts = [client_downtime(view, of_clients, affected, *each) for each in intervals]
    downtime_ns = sum(burst.duration_ns for burst in bursts)
    window.client_downtime_ns = downtime_ns if due or downtime_ns else None
    if any(burst.is_open for burst in bursts):
        window.lower_bounds.append("client_downtime_ns")


def _count_second_half(view: View, selected: Mask) -> SecondHalf:
    requests = view.cached(application_requests)
    writes = count_requests(view, selected & requests.write)
    reads = count_requests(view, selected & ~requests.write)
    latencies_ns = np.sort(requests.latency_ns[selected & requests.succeeded & requests.served])
    successes = Percentiles(len(latencies_ns))
    if successes.count:
        ranked_ms = (nearest_rank(latencies_ns, each) / 1e6 for each in (0.5, 0.9, 0.99))
        successes.p50_ms, successes.p90_ms, successes.p99_ms = ranked_ms
    causes = requests.cause[selected & ~requests.served].tolist()
    return SecondHalf(
        due={"writes": writes.count, "reads": reads.count},
        failed={"writes": writes.unserved, "reads": reads.unserved},
        failed_at=sorted({view.columns.operations[at].node or "" for at in causes}),
        successes=successes,
    )


def _sibling_mask(view: View) -> Mask:
    return mask_of(view, {write.index for write in view.cached(classify_siblings).all})
