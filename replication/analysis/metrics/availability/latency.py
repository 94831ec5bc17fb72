"""Latency percentiles and throughput, and the clients of each region and side of a partition.

Latency is measured from when a request was due. A request that timed out ranks as slower than all
others, so that a percentile has no survivorship bias. Requests that failed in another way can raise
a percentile by the time that they waited, but cannot lower it.

During a partition, the clients on each side form their own group. The side with most nodes is
called the majority, so that the groups have the same names for both compared systems.
"""

import math
from collections.abc import Sequence
from itertools import groupby
from statistics import median

import numpy as np

from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.leadership import nodes_in_partition, role_periods
from replication.analysis.metrics.availability.served_requests import side_clients
from replication.analysis.records.service import Percentiles
from replication.checker.view import Times, View
from replication.history import FaultRecord

BUCKET_NS = 100_000_000  # the resolution of the charts that count something over time
BUCKETS_MAX = 360_000  # ten hours; later requests count in the last bucket
# The name of each side's group of clients, where it is not the name of the side.
SIDE_GROUPS = {"the majority": "majority side", "the minority": "minority side"}
_QUANTILES = {"p50_ms": 0.5, "p90_ms": 0.9, "p99_ms": 0.99, "p999_ms": 0.999, "max_ms": 1.0}


def nearest_rank(ascending: Sequence[int] | Times, quantile: float) -> int:
    """Return the smallest value that at least ``quantile`` of the values do not exceed."""
    return int(ascending[_rank(len(ascending), quantile) - 1])


def _rank(count: int, quantile: float) -> int:
    assert count, "a percentile needs at least one value"
    # 0.07 of 100 is 7.000000000000001 in binary, and means rank 7.
    return max(math.ceil(round(quantile * count, 9)), 1)


def censored_percentiles(
    acknowledged_ns: Times, timed_out_ns: Times, refused_ns: Times, requested: int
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
    if len(refused_ns):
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


def driver_lag_fraction(view: View, by_kind: Sequence[Percentiles]) -> float | None:
    """Return the fraction of the measured latency that is the load generator's own sending delay.

    The fraction is computed for the median and for p99, and the larger one is returned. It is
    relative to reads or writes, whichever of ``by_kind`` were faster. Return None if no request
    completed.
    """
    driver = view.history.driver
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
    """Return the successful requests per second between warm-up and the end of the load.

    In a closed loop, whole batches of clients can finish just before or after an edge of that
    interval. There a request counts with the part of its duration that lies in the interval.
    In an open loop, a backlog from the warm-up cannot raise the result above the offered rate.
    A load in slices pauses between them, so its throughput is that of the median slice.
    """
    history = view.history
    if history.slices is not None and history.slices.measured:
        return median(each.throughput_per_s for each in history.slices.measured)
    duration_ns = history.load_end_ns - view.measure_start_ns
    if duration_ns <= 0:
        return 0.0
    requests = view.cached(application_requests)
    counted = requests.write | (not only_writes)
    ok, ended = requests.succeeded & counted, requests.complete_ns
    if history.closed_loop:
        _, first = np.unique(requests.request_of, return_index=True)
        begun, ended = view.columns.invoke[first][ok], ended[ok]
        ended = np.maximum(ended, begun + 1)
        edges = view.measure_start_ns, history.load_end_ns
        parts = (np.clip(ended, *edges) - np.clip(begun, *edges)) / (ended - begun)
        return math.fsum(parts.tolist()) * 1e9 / duration_ns
    inside = ok & (ended > view.measure_start_ns) & (ended <= history.load_end_ns)
    # A request that had to wait for its client is measured although it was due in the warm-up.
    offered = counted & (requests.measured | (requests.due_ns >= view.measure_start_ns))
    offered &= requests.due_ns < history.load_end_ns
    return int(min(np.count_nonzero(inside), np.count_nonzero(offered))) * 1e9 / duration_ns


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
