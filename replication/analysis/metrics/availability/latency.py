"""Client-side latency, throughput and availability, also by region and side of a partition.

Latency is measured from an operation's intended start time. An operation that timed out ranks as
slower than all others, so that a percentile has no survivorship bias. Refused operations can raise
a percentile by the time that they waited, but cannot lower it.

During a partition, the clients on each side form their own group. The side with most nodes is
called the majority, so that the groups have the same names for both compared systems.
"""

import math
from collections.abc import Collection, Mapping, Sequence
from itertools import groupby
from statistics import median

import numpy as np
from numpy.typing import NDArray

from replication.analysis.metrics.availability.failure_causes import most_frequent_cause
from replication.analysis.metrics.availability.leadership import nodes_in_partition, role_periods
from replication.analysis.metrics.availability.outages import Outages, find_outages, load_outages
from replication.analysis.metrics.availability.served_requests import (
    answered_mask,
    classify_requests,
    side_clients,
)
from replication.analysis.metrics.availability.timeouts import refused_mask, timed_out_mask
from replication.analysis.records.service import Availability, Percentiles, Region
from replication.checker.view import FAIL, NEVER, OK, UNKNOWN, Mask, Times, View
from replication.history import FaultRecord
from replication.plan.fault_kinds import fault_spec
from replication.plan.metrics import READ, WRITE

_QUANTILES = {"p50_ms": 0.5, "p90_ms": 0.9, "p99_ms": 0.99, "p999_ms": 0.999, "max_ms": 1.0}


def nearest_rank(ascending: Sequence[int] | Times, quantile: float) -> int:
    """Return the smallest value that at least ``quantile`` of the values do not exceed."""
    return int(ascending[_rank(len(ascending), quantile) - 1])


def _rank(count: int, quantile: float) -> int:
    assert count, "a percentile needs at least one value"
    # 0.07 of 100 is 7.000000000000001 in binary, and means rank 7.
    return max(math.ceil(round(quantile * count, 9)), 1)


def percentiles(view: View, *, writes: bool, clients: Collection[str] | None = None) -> Percentiles:
    """Return the latency percentiles of the writes (or reads) after the warm-up.

    Percentiles use the nearest-rank method. ``clients`` selects the clients; the default is all.
    """
    columns = view.columns
    selected = columns.measured & (columns.write == writes)
    if clients is not None:
        selected &= columns.client_mask(clients)
    return latency_percentiles(view, selected)


def percentiles_within(view: View, start_ns: int, end_ns: int, *, is_baseline: bool) -> Percentiles:
    """Return the latency percentiles of the operations that were answered in a time interval.

    One that timed out counts if it was due in the interval. A baseline leaves it out if it ended
    later, because the fault that follows may be its cause.
    """
    due, ended = view.columns.intended, view.columns.complete
    at = np.where(view.cached(timed_out_mask), due, ended)
    return latency_percentiles(view, (at >= start_ns) & ((ended if is_baseline else at) <= end_ns))


def latency_percentiles(view: View, chosen: Mask) -> Percentiles:
    """Return the latency percentiles of the ``chosen`` requests."""
    waits_ns = view.cached(classify_requests).latency_ns
    acknowledged, timed_out = chosen & view.columns.ok, chosen & view.cached(timed_out_mask)
    return censored_percentiles(
        waits_ns[acknowledged],
        waits_ns[timed_out],
        int(np.count_nonzero(chosen)),
        refused_ns=waits_ns[chosen & view.cached(refused_mask)],
    )


def fault_latency_percentiles(view: View, chosen: Mask) -> Percentiles:
    """Return the latency percentiles of the ``chosen`` requests, which belong to one phase.

    A blocked request ranks like a timeout: it would have waited longer in a longer fault. There are
    no percentiles if no request was served and most were refused.
    """
    classes = view.cached(classify_requests)
    failed = view.cached(refused_mask) & ~view.cached(answered_mask)
    result = censored_percentiles(
        classes.latency_ns[chosen & classes.served],
        classes.latency_ns[chosen & classes.timed_out],
        int(np.count_nonzero(chosen)),
        refused_ns=classes.latency_ns[chosen & failed],
    )
    if not result.count and (result.refused_share or 0) > 0.5:
        result = Percentiles(refused_share=result.refused_share)
    if chosen.any():
        # As in the whole run, a compare-and-set that found another value counts as refused.
        result.refused_share = float((~view.columns.ok & ~classes.timed_out)[chosen].mean())
    result.timed_out = int(np.count_nonzero(chosen & classes.timed_out & ~classes.blocked))
    return result


def success_rate(view: View, chosen: Mask) -> float | None:
    """Return the fraction of the ``chosen`` requests that were acknowledged in their phase."""
    acknowledged = view.columns.ok & view.cached(classify_requests).served
    count = int(np.count_nonzero(chosen))
    return int(np.count_nonzero(chosen & acknowledged)) / count if count else None


def censored_percentiles(
    acknowledged_ns: Times, timed_out_ns: Times, requested: int, *, refused_ns: Times | None = None
) -> Percentiles:
    """Return the percentiles of ``requested`` requests, from how long their clients waited.

    The requests that were neither acknowledged nor timed out were refused. Each figure is the
    higher of two, with and without ``refused_ns``. Quick refusals thus do not make a system look
    fast, and slow ones are not hidden. A percentile among the requests that timed out is a lower
    bound, and so is a mean that includes one.
    """
    count, total = len(acknowledged_ns), len(acknowledged_ns) + len(timed_out_ns)
    result = Percentiles(count, timed_out=len(timed_out_ns))
    if requested:
        result.refused_share = (requested - total) / requested
    if not total:
        return result
    samples_ns = [acknowledged_ns]
    if refused_ns is not None and len(refused_ns):
        samples_ns.append(np.concatenate((acknowledged_ns, refused_ns)))
    rankings_ns = [_rank_timeouts_last(sample_ns, timed_out_ns) for sample_ns in samples_ns]
    for name, quantile in _QUANTILES.items():
        setattr(result, name, max(nearest_rank(each, quantile) for each in rankings_ns) / 1e6)
        if _rank(total, quantile) > count:
            result.lower_bounds.append(name)
    means_ns = [
        int(sample_ns.sum() + timed_out_ns.sum()) / (len(sample_ns) + len(timed_out_ns))
        for sample_ns in samples_ns
    ]
    result.mean_ms = max(means_ns) / 1e6
    if total > count:
        result.lower_bounds.append("mean_ms")
    return result


def _rank_timeouts_last(ended_ns: Times, timed_out_ns: Times) -> Times:
    """Return all waits in ascending order. A timeout counts as at least the slowest other wait."""
    censored_ns = np.maximum(np.sort(timed_out_ns), ended_ns.max(initial=0))
    return np.concatenate((np.sort(ended_ns), censored_ns))


def region_clients(view: View) -> dict[str, list[str]]:
    """Return the clients of each region that has some, in the order of the nodes.

    A client is in the region of its home node.
    """
    history = view.history
    names = dict.fromkeys(history.regions.get(node, "") for node in history.nodes)
    clients = {
        name: [client for client in history.clients if history.regions.get(client) == name]
        for name in names
    }
    return {name: local for name, local in clients.items() if local}


def regional_latencies(view: View) -> list[Region]:
    """Return read and write latencies per client region; empty if the run has no regions."""
    return [
        Region(
            name,
            len(clients),
            percentiles(view, writes=False, clients=clients),
            percentiles(view, writes=True, clients=clients),
        )
        for name, clients in region_clients(view).items()
    ]


def leader_regions(view: View) -> list[str]:
    """Return the regions in which the leader was located during the workload, in time order."""
    history = view.history
    periods = [
        period
        for period in view.cached(role_periods)
        if period.role == "leader" and period.start_ns < history.load_end_ns and history.regions
    ]
    periods.sort(key=lambda period: period.start_ns)
    # A deposed leader that resumes has its old term until it hears of its successor.
    terms = dict.fromkeys((period.node, period.term or period.start_ns) for period in periods)
    regions = [name for name, _ in groupby(history.regions[node] for node, _ in terms)]
    # Leaders that coexist are no sequence.
    return regions if history.promises.has_leader or len(regions) == 1 else []


def driver_lag_fraction(view: View) -> float | None:
    """Return the fraction of the measured latency that is the load generator's own sending delay.

    The fraction is computed for the median and for p99, and the larger one is returned. It is
    relative to reads or writes, whichever were faster. Return None if no operation completed.
    """
    driver = view.history.driver
    by_kind = [percentiles(view, writes=writes) for writes in (False, True)]
    fractions = [
        lag_ns / 1e6 / min(measured)
        for lag_ns, measured in (
            (driver.send_lag_ns_p50, [latency.p50_ms for latency in by_kind if latency.p50_ms]),
            (driver.send_lag_ns_p99, [latency.p99_ms for latency in by_kind if latency.p99_ms]),
        )
        if measured
    ]
    return max(fractions, default=None)


def throughput_per_s(view: View, *, only_writes: bool = False) -> float:
    """Return acknowledged operations per second between warm-up and the end of the load.

    In a closed loop, whole batches of clients can finish just before or after an edge of that
    interval. There an operation counts with the part of its duration that lies in the interval.
    In an open loop, a backlog from the warm-up cannot raise the result above the offered rate.
    A load in slices pauses between them, so its throughput is that of the median slice.
    """
    history = view.history
    if history.slices is not None and history.slices.measured:
        return median(each.throughput_per_s for each in history.slices.measured)
    duration_ns = history.load_end_ns - history.measure_start_ns
    if duration_ns <= 0:
        return 0.0
    counted = view.columns.write | (not only_writes)
    ok, ended = view.columns.ok & counted, view.columns.complete
    if history.closed_loop:
        begun, ended = view.columns.invoke[ok], ended[ok]
        ended = np.maximum(ended, begun + 1)
        edges = history.measure_start_ns, history.load_end_ns
        parts = (np.clip(ended, *edges) - np.clip(begun, *edges)) / (ended - begun)
        return math.fsum(parts.tolist()) * 1e9 / duration_ns
    inside = ok & (ended > history.measure_start_ns) & (ended <= history.load_end_ns)
    intended = view.columns.intended
    offered = counted & (intended >= history.measure_start_ns) & (intended < history.load_end_ns)
    return int(min(np.count_nonzero(inside), np.count_nonzero(offered))) * 1e9 / duration_ns


BUCKET_NS = 100_000_000
BUCKETS_MAX = 360_000  # ten hours; later operations count in the last bucket


def availability(view: View) -> dict[str, Availability]:
    """Return the availability of "reads" and "writes", overall and per partition side."""
    history, columns = view.history, view.columns
    results = _read_and_write_availability(view, "", columns.measured, view.cached(load_outages))
    classes = view.cached(classify_requests)
    late = classes.blocked & columns.ok
    for window in view.faults:
        fault = window.fault
        if not fault_spec(fault.kind).partitions:
            continue
        start_ns = max(window.start_ns, history.measure_start_ns)
        end_ns = min(window.end_ns, history.load_end_ns)
        during = columns.measured & (classes.phase_ns >= start_ns) & (classes.phase_ns < end_ns)
        for title, side in zip(_side_names(view, fault), fault.sides, strict=True):
            on_side = during & columns.client_mask(side_clients(view, fault, side))
            suffix = f" of {title} during fault {fault.number}"
            outages = find_outages(view, on_side, start_ns, end_ns)
            groups = _read_and_write_availability(view, suffix, on_side & ~late, outages)
            for group in groups.values():
                selected = on_side & (columns.write == (group.request_type == WRITE))
                group.late = int(np.count_nonzero(selected & late))
                group.ok_share = success_rate(view, selected)
                group.partition_side = [name for name in side if name not in history.clients]
            results |= groups
    return results


def _read_and_write_availability(
    view: View, suffix: str, among: Mask, outages: Mapping[str, Outages]
) -> dict[str, Availability]:
    results = {}
    for operation, mask in ((READ, ~view.columns.write), (WRITE, view.columns.write)):
        name = f"{operation}s{suffix}"
        group = results[name] = _group_availability(view, name, mask & among)
        group.request_type = operation
        if found := outages.get(f"{operation}s"):
            group.longest_outage_ns = found.longest_ns
            group.longest_possible_ns = found.longest_possible_ns
            group.longest_failed_gap_ns = found.longest_failed_gap_ns
            group.outage_start_ns = found.longest.start_ns if found.longest else None
            group.outage_resolution_ns = found.resolution_ns
            group.lower_bounds = ["longest_outage_ns"] if found.is_open else []
            if found.has_no_bound:
                group.lower_bounds.append("longest_possible_ns")
    return results


def partition_sides(view: View, fault: FaultRecord) -> dict[str, list[str]]:
    """Return the clients on each side of a partition, by the name of the side."""
    sides = zip(_side_names(view, fault), fault.sides, strict=True)
    return {name: side_clients(view, fault, side) for name, side in sides}


def _side_names(view: View, fault: FaultRecord) -> list[str]:
    """Name the sides of a partition: "the majority" (over half the nodes), "the minority", etc."""
    nodes = nodes_in_partition(view, fault)
    large = [2 * len(set(side) & nodes) > len(nodes) for side in fault.sides]
    if True not in large:
        return [f"side {number}" for number in range(1, len(large) + 1)]
    if len(large) == 2:
        return ["the majority" if is_large else "the minority" for is_large in large]
    return [
        "the majority" if is_large else f"minority {number}"
        for number, is_large in enumerate(large, 1)
    ]


def _group_availability(view: View, name: str, mask: Mask) -> Availability:
    columns = view.columns
    complete, outcome = columns.complete[mask], columns.outcome[mask]
    ok, fail, unknown = (int(np.count_nonzero(outcome == code)) for code in (OK, FAIL, UNKNOWN))
    result = Availability(name, ok, fail, unknown, due=len(outcome))
    refused = int(np.count_nonzero(mask & view.cached(_refused_conflicts_mask)))
    result.refused_conflicts, result.other_failures = refused, fail + unknown - refused
    if len(outcome):
        result.ok_share = ok / len(outcome)
        unserved = np.flatnonzero(mask & ~view.cached(answered_mask)).tolist()
        result.unserved = len(unserved)
        result.failure_cause = most_frequent_cause(view, [columns.operations[i] for i in unserved])
        result.buckets = _outcome_buckets(view, complete, outcome)
        result.unavailable_buckets = sum(not ok and any(rest) for ok, *rest in result.buckets)
    return result


def _refused_conflicts_mask(view: View) -> Mask:
    return np.array([op.is_refused_conflict for op in view.columns.operations], dtype=np.bool_)


def _outcome_buckets(
    view: View, complete: Times, outcome: NDArray[np.int8]
) -> list[tuple[int, int, int]]:
    """Count operations as (ok, fail, unknown) for each 100 ms interval after the warm-up.

    An operation counts in the interval in which it completed. Operations that completed after the
    workload ended, or never, count in the last intervals.
    """
    origin_ns, load_end_ns = view.history.measure_start_ns, view.history.load_end_ns
    ended = np.where(complete == NEVER, load_end_ns, complete)
    bucket = np.clip((ended - origin_ns) // BUCKET_NS, 0, BUCKETS_MAX - 1)
    length = max(-(-(load_end_ns - origin_ns) // BUCKET_NS), int(bucket.max()) + 1)
    counts = [
        np.bincount(bucket[outcome == code], minlength=min(length, BUCKETS_MAX)).tolist()
        for code in (OK, FAIL, UNKNOWN)
    ]
    return list(zip(*counts, strict=True))
