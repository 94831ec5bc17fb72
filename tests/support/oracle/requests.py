"""The true success rates and latencies, over the whole load and before and during the faults."""

from collections.abc import Sequence
from itertools import pairwise, product
from math import inf

from replication.history import Operation
from tests.support.oracle.run import BLOCKING, Run, end_ns, is_ok, latency_ns
from tests.support.oracle.truth import (
    ABSENT,
    MS,
    NOTICEABLE_NS,
    TIME_TOLERANCE_NS,
    Truth,
    Truths,
    fraction,
    percentile,
)

SLOW_NS = 50 * MS  # as in the label of `fault-failed-or-slow`
LATENCY_TOLERANCE_NS = 1_000
# A burst of failed or slow requests ends with so long a time and so many requests without any.
QUIET_NS, QUIET_REQUESTS = 500 * MS, 30
KINDS = {"write": True, "read": False}
OF_A_FAULT = (
    *("fault-writes-acknowledged", "fault-reads-acknowledged", "fault-write-p50", "fault-read-p50"),
    *("fault-write-p99", "fault-read-p99", "fault-failed", "fault-failed-or-slow"),
    *("fault-client-downtime", "baseline-write-p50", "baseline-read-p50"),
)


def of_kind(operations: Sequence[Operation], is_write: bool) -> list[Operation]:
    return [op for op in operations if op.kind.is_write == is_write]


def healthy_latencies_ns(run: Run, is_write: bool) -> list[float]:
    """Return the latencies of one kind of request before the first fault, or else of both kinds."""
    return [latency_ns(op) for op in of_kind(run.healthy, is_write) or run.healthy] or [0]


def fault_intervals(run: Run, kinds: Sequence[str] | None = None) -> list[tuple[float, float]]:
    """Return the disjoint intervals in which any fault of these ``kinds`` was active."""
    intervals: list[tuple[float, float]] = []
    for fault in run.faults:
        if kinds is not None and fault.kind not in kinds:
            continue
        if intervals and fault.start_ns <= intervals[-1][1]:
            intervals[-1] = intervals[-1][0], max(intervals[-1][1], fault.end_ns)
        else:
            intervals.append((fault.start_ns, fault.end_ns))
    return intervals


def due_in_faults(run: Run) -> list[Operation]:
    intervals = fault_intervals(run)
    return [op for op in run.measured if any(a <= op.intended_ns < b for a, b in intervals)]


def request_truths(run: Run) -> Truths:
    truths: Truths = {}
    for kind, is_write in KINDS.items():
        requests = of_kind(run.measured, is_write)
        served = sum(map(is_ok, requests))
        truths[f"{kind}s-acknowledged"] = fraction(served, len(requests))
        failed = len(requests) - served
        truths[f"unserved-{kind}s"] = Truth(failed, failed, may_be_absent=not requests)
        for name, share in ("p50", 0.5), ("p99", 0.99), ("max", 1.0):
            truths[f"{kind}-{name}"] = _latency(requests, share)
    if not run.faults:
        return truths | dict.fromkeys(OF_A_FAULT, ABSENT)
    during = due_in_faults(run)
    affected = [op for op in during if not is_ok(op) or latency_ns(op) > SLOW_NS]
    truths["fault-failed"] = fraction(sum(not is_ok(op) for op in during), len(during))
    truths["fault-failed-or-slow"] = fraction(len(affected), len(during))
    if during and not run.history.closed_loop:
        truths["fault-client-downtime"] = _disruption(run, during, affected)
    first_ns = run.faults[0].start_ns
    before = [op for op in run.measured if op.intended_ns >= run.start_ns and end_ns(op) < first_ns]
    for kind, is_write in KINDS.items():
        truths[f"baseline-{kind}-p50"] = _latency(of_kind(before, is_write), 0.5)
        truths |= _during_faults(run, kind, of_kind(during, is_write))
    return truths


def _disruption(run: Run, during: list[Operation], affected: list[Operation]) -> Truth:
    """Return the failed or slow requests as a time: at least their first burst, at most all."""
    low_ns = high_ns = 0.0
    may_go_on = False
    for start_ns, healed_ns in fault_intervals(run):
        until_ns = min(healed_ns, run.end_ns)
        due, bad = (
            sorted(op.intended_ns for op in ops if start_ns <= op.intended_ns < until_ns)
            for ops in (during, affected)
        )
        if not bad:
            continue
        burst = next((n for n, (a, b) in enumerate(pairwise(bad), 1) if b - a > QUIET_NS), len(bad))
        low_ns += burst * (until_ns - start_ns) / len(due)
        high_ns += len(bad) * (until_ns - start_ns) / len(due)
        served_since = sum(at_ns > bad[-1] for at_ns in due)
        may_go_on |= until_ns - bad[-1] <= QUIET_NS or served_since < QUIET_REQUESTS
    return Truth(low_ns, high_ns, TIME_TOLERANCE_NS, bound_max=high_ns if may_go_on else None)


def _during_faults(run: Run, kind: str, requests: list[Operation]) -> Truths:
    """Return the success rate and the latencies of the ``requests`` that were due in a fault.

    A request that succeeded after the fault is *blocked* if it had waited noticeably by then. Those
    that were due nearer to the end may be left out. If one of them succeeded after the end, it may
    count as blocked too, unless it was fast, or no request waited for the end. The same goes for a
    request whose quorum did not need the affected nodes.
    """
    healthy_ns = healthy_latencies_ns(run, KINDS[kind])
    blocking = fault_intervals(run, (*BLOCKING, "replace"))
    # A fault may slow requests down without blocking them, as when a distant replica must answer.
    usual_ns, slowest_ns = {}, max(map(latency_ns, run.healthy), default=0)
    if run.history.read_modify_write:  # that can happen to both the read and the write
        slowest_ns += NOTICEABLE_NS
    for start_ns, healed_ns in blocking:
        second_half = [op for op in run.measured if op.intended_ns >= (start_ns + healed_ns) / 2]
        slowed_ns = [latency_ns(op) for op in second_half if is_ok(op) and end_ns(op) <= healed_ns]
        usual_ns[healed_ns] = max([1.5 * slowest_ns + NOTICEABLE_NS, *slowed_ns])
    served, failed, blocked = [], [], []
    last_served, last_failed, in_flight = [], [], []
    for op in requests:
        healed_ns = next((b for a, b in blocking if a <= op.intended_ns < b), inf)
        is_last = healed_ns < inf and healed_ns - op.intended_ns <= usual_ns[healed_ns]
        if not is_ok(op):
            (last_failed if is_last else failed).append(op)
        elif end_ns(op) <= healed_ns:
            (last_served if is_last else served).append(op)
        else:
            (in_flight if is_last or _bypassed_faults(run, op) else blocked).append(op)
    is_harmless = (served or last_served) and not (failed or last_failed or blocked)
    maybe_blocked = [
        op
        for op in in_flight
        if latency_ns(op) > min(healthy_ns) and (not is_harmless or _awaited_healing(run, op))
    ]
    rate = ABSENT
    if requests:
        bad_min = len(failed) + len(blocked)
        bad_max = bad_min + len(last_failed) + len(maybe_blocked)
        good_max = len(served) + len(last_served) + len(in_flight)
        low = len(served) / (len(served) + bad_max) if bad_max else 1
        high = good_max / (good_max + bad_min) if good_max else 0
        rate = Truth(low, high, may_be_absent=not (served or bad_min))
    truths = {f"fault-{kind}s-acknowledged": rate}
    # Without a success in the fault, those after it give no latency during it.
    optional = last_served + in_flight if served or last_served else []
    for name, share in ("p50", 0.5), ("p99", 0.99):
        cut_off = blocked + last_failed + maybe_blocked
        truths[f"fault-{kind}-{name}"] = _latency(served + failed, share, optional, cut_off)
    return truths


def _bypassed_faults(run: Run, op: Operation) -> bool:
    """Return whether the faults that ended during a request hit only nodes that it did not use."""
    ended = [f for f in run.faults if op.invoke_ns < f.end_ns < end_ns(op) and f.kind in BLOCKING]
    for fault in ended:
        used = {op.node, *op.replicas}
        if fault.kind in ("pause", "partition"):
            used.add(op.first_node)
        is_client_isolated = any(
            op.client in side and fault.nodes & {*side} for side in fault.sides
        )
        if used & fault.nodes or is_client_isolated:
            return False
    return bool(op.replicas and ended)


def _awaited_healing(run: Run, op: Operation) -> bool:
    """Return whether a request waited for a node that was isolated, or away noticeably longer."""
    # The response of a leader does not name the followers that it waited for.
    nodes = {op.first_node, op.node, *op.replicas} if op.term is None else run.members
    return any(
        op.intended_ns + (0 if fault.sides else NOTICEABLE_NS) < fault.end_ns < end_ns(op)
        and nodes & fault.nodes
        for fault in run.faults
    ) or (latency_ns(op) > SLOW_NS and _was_sent_to_silent_node(run, op))


def _was_sent_to_silent_node(run: Run, op: Operation) -> bool:
    """Return whether a request's first node was paused, or partitioned from the client."""
    node = op.first_node or op.node
    return any(
        (fault.kind == "pause" and node in fault.nodes)
        or any(op.client in side and node not in side for side in fault.sides)
        for fault in run.faults
        if fault.start_ns <= op.invoke_ns < fault.end_ns < end_ns(op)
    )


def _latency(
    requests: Sequence[Operation],
    share: float,
    optional: Sequence[Operation] = (),
    cut_off: Sequence[Operation] = (),
) -> Truth:
    """Return a percentile in which timeouts rank last and refusals are left out.

    Successes in ``optional`` may count. Requests in ``cut_off`` may count as timeouts, and so may
    an error that came after a wait, such as "no leader".
    """
    served_ns = [latency_ns(op) for op in requests if is_ok(op)]
    optional_ns = sorted(map(latency_ns, optional))
    timeouts_min = sum(op.is_timeout for op in requests)
    timeouts_max = sum(not is_ok(op) for op in requests) + len(cut_off)
    values_ns = []
    for split, timeouts in product(range(len(optional) + 1), (timeouts_min, timeouts_max)):
        for extra_ns in optional_ns[:split], optional_ns[split:]:
            if sample_ns := [*served_ns, *extra_ns, *[inf] * timeouts]:
                values_ns.append(percentile(sample_ns, share))
    if not values_ns:
        return ABSENT
    high_ns = min(max(values_ns), max(served_ns + optional_ns, default=-inf))
    bound_max = max(map(latency_ns, [*requests, *optional, *cut_off])) if inf in values_ns else None
    return Truth(min(values_ns), high_ns, LATENCY_TOLERANCE_NS, not served_ns, bound_max)
