"""The true success rates and latencies, over the whole load and before and during the faults."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise, product
from math import inf

from replication.history import Operation
from tests.support.oracle.faults import Fault
from tests.support.oracle.run import Run, end_ns, is_ok, is_served, latency_ns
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


def fault_intervals(faults: Sequence[Fault]) -> list[tuple[float, float]]:
    """Return the disjoint intervals in which any of these faults was active."""
    intervals: list[tuple[float, float]] = []
    for fault in faults:
        if intervals and fault.start_ns <= intervals[-1][1]:
            intervals[-1] = intervals[-1][0], max(intervals[-1][1], fault.end_ns)
        else:
            intervals.append((fault.start_ns, fault.end_ns))
    return intervals


def due_in_faults(run: Run) -> list[Operation]:
    intervals = fault_intervals(run.faults)
    return [op for op in run.measured if any(a <= op.intended_ns < b for a, b in intervals)]


def request_truths(run: Run) -> Truths:
    truths: Truths = {}
    for kind, is_write in KINDS.items():
        requests = of_kind(run.measured, is_write)
        truths[f"{kind}s-acknowledged"] = fraction(sum(map(is_ok, requests)), len(requests))
        failed = sum(not is_served(op) for op in requests)
        truths[f"unserved-{kind}s"] = Truth(failed, failed, may_be_absent=not requests)
        for name, share in ("p50", 0.5), ("p99", 0.99), ("max", 1.0):
            truths[f"{kind}-{name}"] = _latency(requests, share)
    truths |= _regional_latencies(run)
    if not run.faults:
        return truths | dict.fromkeys(OF_A_FAULT, ABSENT)
    during = due_in_faults(run)
    affected = [op for op in during if not is_served(op) or latency_ns(op) > SLOW_NS]
    truths["fault-failed"] = fraction(sum(not is_served(op) for op in during), len(during))
    truths["fault-failed-or-slow"] = fraction(len(affected), len(during))
    truths["fault-lasting-failed-or-slow"] = fraction(
        _count_lasting(run, affected), _count_lasting(run, during)
    )
    if during and not run.history.closed_loop:
        truths["fault-client-downtime"] = _disruption(run, during, affected)
    first_ns = run.faults[0].start_ns
    before = [op for op in run.measured if op.intended_ns >= run.start_ns and end_ns(op) < first_ns]
    for kind, is_write in KINDS.items():
        truths[f"baseline-{kind}-p50"] = _latency(of_kind(before, is_write), 0.5)
        truths |= _during_faults(run, kind, of_kind(during, is_write))
        for side, clients in _partition_sides(run).items():
            if requests := [op for op in of_kind(during, is_write) if op.client in clients]:
                rate = _during_faults(run, kind, requests)[f"fault-{kind}s-acknowledged"]
                truths[f"windows.during_{side}_side.{kind}s.ok_share"] = rate
    return truths


def _regional_latencies(run: Run) -> Truths:
    """Return the medians of the regions that have clients, numbered in the order of the nodes."""
    regions = run.history.regions
    if not regions:
        return {}
    with_clients = {regions[client] for client in run.history.clients if client in regions}
    names = [regions[node] for node in run.history.nodes if regions[node] in with_clients]
    truths = {}
    for number, name in enumerate(dict.fromkeys(names)):
        local = [op for op in run.measured if regions[op.client] == name]
        for kind, is_write in KINDS.items():
            truths[f"regions.{number}.{kind}s.p50_ms"] = _latency(of_kind(local, is_write), 0.5)
    return truths


def _partition_sides(run: Run) -> dict[str, list[str]]:
    """Return the two sides of the run's only partition, if one has a majority of the nodes."""
    partitions = [fault.sides for fault in run.faults if fault.sides]
    if len(partitions) != 1 or len(partitions[0]) != 2:
        return {}
    small, large = sorted(partitions[0], key=lambda side: len(run.first_members & {*side}))
    has_majority = 2 * len(run.first_members & {*large}) > len(run.first_members)
    return {"minority": small, "majority": large} if has_majority else {}


def _count_lasting(run: Run, requests: list[Operation]) -> int:
    """Count the requests that were due in the second half of a fault's time under load."""
    count = 0
    for start_ns, healed_ns in fault_intervals(run.faults):
        until_ns = min(healed_ns, run.end_ns)
        count += sum((start_ns + until_ns) // 2 <= op.intended_ns < until_ns for op in requests)
    return count


def _disruption(run: Run, during: list[Operation], affected: list[Operation]) -> Truth:
    """Return the failed or slow requests as a time: at least their first burst, at most all."""
    low_ns = high_ns = 0.0
    may_go_on = False
    for start_ns, healed_ns in fault_intervals(run.faults):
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

    A success after the healing is *blocked* if the request had waited noticeably by then. Those
    that were due nearer to the end may be left out. If one of them succeeded after the end, it may
    count as blocked too, unless it was fast, or no request waited for the end. The same goes for a
    request whose quorum did not need the affected nodes.
    """
    healthy_ns = healthy_latencies_ns(run, KINDS[kind])
    blocking = fault_intervals([fault for fault in run.faults if fault.blocks])
    healing_ns = {fault.end_ns: fault.healing_ns for fault in run.faults} | {inf: inf}
    # A fault may slow requests down without blocking them, as when a distant replica must answer.
    usual_ns, slowest_ns = {}, max(map(latency_ns, run.healthy), default=0)
    if run.history.read_modify_write:  # that can happen to both the read and the write
        slowest_ns += NOTICEABLE_NS
    for start_ns, healed_ns in blocking:
        second_half = [op for op in run.measured if op.intended_ns >= (start_ns + healed_ns) / 2]
        slowed_ns = [
            latency_ns(op)
            for op in second_half
            if is_ok(op) and end_ns(op) <= healing_ns[healed_ns]
        ]
        usual_ns[healed_ns] = max([1.5 * slowest_ns + NOTICEABLE_NS, *slowed_ns])
    served, failed, blocked = [], [], []
    last_served, last_failed, in_flight = [], [], []
    for op in requests:
        healed_ns = next((b for a, b in blocking if a <= op.intended_ns < b), inf)
        is_last = healed_ns < inf and healing_ns[healed_ns] - op.intended_ns <= usual_ns[healed_ns]
        if not is_ok(op):
            (last_failed if is_last else failed).append(op)
        elif end_ns(op) <= healing_ns[healed_ns]:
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
    for name, known_error in _with_any_rule_for_the_end(run, kind, requests).items():
        truths[name] = replace(truths[name], known_error=known_error)
    return truths


def _with_any_rule_for_the_end(run: Run, kind: str, requests: list[Operation]) -> Truths:
    """Return the figures if the requests that succeeded across a healing may have any fate.

    Each may count as served, as blocked, or not at all. The requests that were due after it may
    be left out with it.
    """
    crossing, following = set(), set()
    for fault in run.faults:
        due = [op for op in run.measured if op.intended_ns < fault.end_ns]
        across = [op for op in due if is_ok(op) and end_ns(op) > fault.healing_ns]
        first_ns = min((op.intended_ns for op in across), default=inf)
        crossing.update(op.index for op in across)
        following.update(op.index for op in due if op.intended_ns >= first_ns)
    certain = [op for op in requests if op.index not in following]
    if len(certain) == len(requests):
        return {}
    last = [op for op in requests if op.index in following]
    good = [op for op in last if is_ok(op)]
    bad = [op for op in last if not is_ok(op) or op.index in crossing]
    served = sum(map(is_ok, certain))
    low = served / (len(certain) + len(bad)) if certain or bad else 1
    high = (served + len(good)) / (len(certain) + len(good)) if certain or good else 0
    return {
        f"fault-{kind}s-acknowledged": Truth(low, high, may_be_absent=not certain),
        f"fault-{kind}-p50": _latency(certain, 0.5, good, bad),
        f"fault-{kind}-p99": _latency(certain, 0.99, good, bad),
    }


def _bypassed_faults(run: Run, op: Operation) -> bool:
    """Return whether the faults that ended during a request hit only nodes that it did not use."""
    ended = [f for f in run.faults if op.invoke_ns < f.healing_ns < end_ns(op) and f.blocks]
    for fault in ended:
        used = {op.node, *op.replicas}
        if not fault.down:
            used.add(op.first_node)
        is_client_isolated = any(
            op.client in side and fault.nodes & {*side} for side in fault.sides
        )
        if used & fault.nodes or is_client_isolated:
            return False
    return bool(op.replicas and ended)


def _awaited_healing(run: Run, op: Operation) -> bool:
    """Return whether a request waited for a node that was isolated, or away noticeably longer.

    It also did if it waited for an election, or for a write that such a node coordinated.
    """
    if latency_ns(op) > SLOW_NS and (_awaited_election(run, op) or _awaited_write(run, op)):
        return True
    # The response of a leader does not name the followers that it waited for.
    nodes = {op.first_node, op.node, *op.replicas} if op.term is None else run.members
    return any(
        op.intended_ns + (0 if fault.sides else NOTICEABLE_NS) < fault.end_ns < end_ns(op)
        and nodes & fault.nodes
        for fault in run.faults
    ) or (latency_ns(op) > SLOW_NS and _was_sent_to_silent_node(run, op))


def _awaited_election(run: Run, op: Operation) -> bool:
    """Return whether a request was due before its node had served anything in its term."""
    in_term = (each for each in run.operations if (each.node, each.term) == (op.node, op.term))
    first_ns = min(end_ns(each) for each in in_term if is_ok(each))
    return op.term is not None and op.intended_ns < first_ns


def _awaited_write(run: Run, op: Operation) -> bool:
    """Return whether EPaxos ordered a request after a write whose node a fault held up."""
    if run.protocol != "epaxos":
        return False
    writes = [write for write in run.writes.values() if write.key == op.key]
    return any(
        write.node in fault.nodes and write.invoke_ns < fault.end_ns < end_ns(write)
        for fault in run.faults
        if fault.blocks and op.invoke_ns < fault.end_ns < end_ns(op)
        for write in writes
    )


def _was_sent_to_silent_node(run: Run, op: Operation) -> bool:
    """Return whether a request's first node was paused, or partitioned from the client."""
    node = op.first_node or op.node
    return any(
        node in fault.paused or fault.disconnects(op.client, node)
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
