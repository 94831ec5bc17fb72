"""The true outages: how long requests went unserved, and whether the cluster could serve them."""

from collections.abc import Callable
from copy import copy
from dataclasses import dataclass, replace
from itertools import pairwise
from math import inf
from statistics import median

from replication.history import Operation, Outcome
from tests.support.oracle.failovers import (
    SINGLE_LEADER,
    Failover,
    find_failovers,
    has_failover_report,
    leaderships,
)
from tests.support.oracle.faults import Fault
from tests.support.oracle.key_ranges import find_lost_ranges
from tests.support.oracle.quorums import (
    has_untouched_quorum,
    intervals_without_quorum,
    reachable_nodes,
)
from tests.support.oracle.requests import KINDS, LATENCY_TOLERANCE_NS, healthy_latencies_ns, of_kind
from tests.support.oracle.run import Run, end_ns, is_served, latency_ns
from tests.support.oracle.truth import (
    ABSENT,
    MS,
    NOTICEABLE_NS,
    TIME_TOLERANCE_NS,
    Truth,
    Truths,
    percentile,
)

# With fewer failures in a row, a run need not tell the loss of a quorum from chance.
CONCLUSIVE_FAILURES = 41
# For so long after a fault, nodes may still suspect each other or work off a backlog.
AFTERMATH_NS = 1000 * MS


@dataclass(frozen=True)
class Gap:
    """An interval between two served requests, with the requests that failed or were slow in it."""

    start_ns: float
    end_ns: float
    waiting: list[Operation]


def outage_truths(run: Run) -> Truths:
    truths: Truths = {}
    run = _with_rollbacks_as_failures(run)
    for kind, is_write in KINDS.items():
        truths[f"{kind}-outage"] = _longest_outage(run, is_write)
        truths[f"{kind}-outage-resolution"] = _resolution(run, is_write)
        if not run.faults:
            truths[f"failover-{kind}-outage"] = ABSENT
        elif any(map(has_failover_report, run.faults)):
            truths[f"failover-{kind}-outage"] = _longest_outage(run, is_write, of_failovers=True)
    return truths


def outage_truth_of_gaps(run: Run, is_write: bool, selects: Callable[[Gap], bool]) -> Truth:
    """Return the longest outage among some of the gaps, such as those of one phase."""
    return _longest_outage(_with_rollbacks_as_failures(run), is_write, selects=selects)


def _with_rollbacks_as_failures(run: Run) -> Run:
    """Fail the writes that a deposed leader refused in isolation, or took and then lost."""
    indexes = set()
    for failover in find_failovers(run) if run.protocol in SINGLE_LEADER else ():
        if failover.new is None or failover.new.node == failover.old.node:
            continue
        stored = set()
        for timeline in run.nodes[failover.new.node].keys.values():
            for _, _, state in timeline.changes():
                stored.update(version.write_id for version in state.versions)
        for write in run.acknowledged:
            is_during = failover.fault.start_ns <= write.invoke_ns < failover.fault.end_ns
            if is_during and write.node == failover.old.node and write.write_id not in stored:
                indexes.add(write.index)
        if _is_isolated_until_election(run, failover):
            for write in run.measured:
                is_during = failover.fault.start_ns <= write.invoke_ns < failover.fault.end_ns
                if is_during and write.node == failover.old.node and write.error == "Conflict":
                    indexes.add(write.index)
    changed = copy(run)
    changed.measured = [
        replace(op, outcome=Outcome.UNKNOWN) if op.index in indexes else op for op in run.measured
    ]
    return changed


def _is_isolated_until_election(run: Run, failover: Failover) -> bool:
    link = failover.old.node, failover.new.node
    return link in failover.fault.dropped_links and failover.new.start_ns < failover.fault.end_ns


def _resolution(run: Run, is_write: bool) -> Truth:
    """Return the longest of 50 ms, four mean gaps, and any region's p90 before the first fault."""
    requests = of_kind(run.measured, is_write)
    if not requests:
        return Truth(0, inf, may_be_absent=True)
    regions = run.history.regions
    latencies_ns: dict[str | None, list[float]] = {regions.get(op.client): [] for op in requests}
    for op in of_kind(run.healthy, is_write):
        latencies_ns.get(regions.get(op.client), []).append(latency_ns(op))
    p90s_ns = [percentile(of_region, 0.9) for of_region in latencies_ns.values()]
    gaps_ns = 4 * (run.end_ns - run.start_ns) / len(requests)
    low_ns = max(NOTICEABLE_NS, gaps_ns, *filter(None, p90s_ns))
    # A region without a request before the fault has no true baseline.
    return Truth(low_ns, inf if None in p90s_ns else low_ns, LATENCY_TOLERANCE_NS)


def _find_gaps(run: Run, is_write: bool) -> list[Gap]:
    requests = of_kind(run.measured, is_write)
    fastest_ns = min(healthy_latencies_ns(run, is_write))
    slow = [op for op in requests if not is_served(op) or latency_ns(op) > fastest_ns]
    served_ns = sorted(end_ns(op) for op in requests if is_served(op))
    return [
        Gap(
            last_ns,
            next_ns,
            [op for op in slow if op.intended_ns < next_ns and end_ns(op) > last_ns],
        )
        for last_ns, next_ns in pairwise([run.start_ns, *served_ns, inf])
        if last_ns < run.end_ns
    ]


def _longest_outage(
    run: Run,
    is_write: bool,
    *,
    of_failovers: bool = False,
    selects: Callable[[Gap], bool] = lambda gap: True,
) -> Truth:
    """Return the longest interval without a served request, or one to a fault's lost ranges."""
    truth = _longest_gap(run, is_write, _intervals_without_leader(run), of_failovers, selects)
    for lost in find_lost_ranges(run):
        part = copy(run)
        part.measured = [op for op in run.measured if lost.has_key(op.key)]

        def is_in_fault(gap: Gap, fault: Fault = lost.fault) -> bool:
            return gap.start_ns <= fault.end_ns and gap.end_ns > fault.start_ns and selects(gap)

        own = _longest_gap(part, is_write, lost.leaderless, of_failovers, is_in_fault)
        bounds_ns = [each.bound_max for each in (truth, own) if each.bound_max is not None]
        high_ns = max(truth.high, own.high)
        truth = Truth(
            max(truth.low, own.low),
            high_ns,
            TIME_TOLERANCE_NS,
            truth.may_be_absent or (own.may_be_absent and not truth.low),
            high_ns if bounds_ns else None,
        )
    return truth


def _longest_gap(
    run: Run,
    is_write: bool,
    leaderless: list[tuple[float, float]],
    of_failovers: bool,
    selects: Callable[[Gap], bool],
) -> Truth:
    """Return the longest interval without a served request, given those without a leader.

    It *may* be reported if a request in it failed or was slow, unless a healthy quorum was ready
    all the time. It *must not be denied* if the cluster had no leader or no quorum in it, and a
    request failed or waited noticeably. The figure may be absent if requests were too rare to show
    whether the cluster served them in a fault.
    """
    if not of_kind(run.measured, is_write):
        return Truth(0, 0, may_be_absent=True)
    noticeable_ns = max(healthy_latencies_ns(run, is_write)) + NOTICEABLE_NS
    usual_ns = median(healthy_latencies_ns(run, is_write))
    reads_locally = not is_write and run.settings.get("default_read") == "local"
    leaderless = [] if reads_locally else leaderless
    quorumless = intervals_without_quorum(run, is_write)
    # Between regions, the latency of the next request would make an outage of any short interval.
    lasting = [(start, end) for start, end in quorumless if end - start >= NOTICEABLE_NS]
    # Without a quorum there is no election to prove the outage, so that takes more failures.
    elections_ns = [leadership.start_ns for leadership in leaderships(run)]
    healings_ns = [failover.fault.healing_ns for failover in find_failovers(run)]
    provable = [
        (down_ns, up_ns)
        for down_ns, up_ns in leaderless
        if up_ns in elections_ns
        or (up_ns in healings_ns and not any(a <= down_ns < b for a, b in quorumless))
    ]
    low_ns = high_ns = 0.0
    is_required = is_unobserved = False
    bound_max = None
    for gap in filter(selects, _find_gaps(run, is_write)):
        faults = [f for f in run.faults if f.start_ns < gap.end_ns and f.end_ns > gap.start_ns]
        is_unobserved |= bool(faults) and gap.end_ns - gap.start_ns > NOTICEABLE_NS
        # A request that is due just after an election may still have to find the new leader.
        follows_failover = any(
            gap.start_ns < up_ns and op.intended_ns - NOTICEABLE_NS < up_ns < end_ns(op)
            for _, up_ns in leaderless
            for op in gap.waiting
        )
        is_fast = all(is_served(op) and latency_ns(op) <= usual_ns for op in gap.waiting)
        if (is_fast and not follows_failover) or _is_chance(run, gap):
            continue
        victims = [op for op in gap.waiting if not is_served(op) or latency_ns(op) > noticeable_ns]
        if of_failovers and not any(map(has_failover_report, faults)):
            victims = []  # it counts only if its fault changed the leader
        failover_ns = _unserved_ns(run, gap, victims, leaderless)
        no_quorum_ns = _unserved_ns(run, _without_idle_end(run, gap, victims), victims, lasting)
        low_ns = max(low_ns, failover_ns, no_quorum_ns)
        # A request that an earlier fault blocks or delays does not show the outage.
        new_victims = sum(op.intended_ns >= gap.start_ns for op in victims)
        is_required |= new_victims >= CONCLUSIVE_FAILURES or any(
            _unserved_ns(run, gap, [op], [interval])
            for interval in provable
            for op in victims
            if op.intended_ns >= interval[0] - noticeable_ns
        )
        # The service had not failed before the first injection or the first waiting request.
        causes_ns = [*(f.start_ns for f in faults), *(op.intended_ns for op in gap.waiting)]
        until_ns = min(gap.end_ns, max(run.end_ns, *map(end_ns, gap.waiting)))
        length_ns = until_ns - max(gap.start_ns, min(causes_ns))
        high_ns = max(high_ns, length_ns)
        if gap.end_ns > run.end_ns:
            bound_max = high_ns
    return Truth(low_ns, high_ns, TIME_TOLERANCE_NS, is_unobserved and not is_required, bound_max)


def _without_idle_end(run: Run, gap: Gap, victims: list[Operation]) -> Gap:
    """End a gap with its last victim if no request shows the cluster's state in its last tenth."""
    last_ns = max(map(end_ns, victims), default=gap.end_ns)
    idle_ns_max = max(NOTICEABLE_NS, (gap.end_ns - gap.start_ns) / 10)
    is_idle = gap.end_ns < run.end_ns and gap.end_ns - last_ns > idle_ns_max
    return replace(gap, end_ns=last_ns) if is_idle else gap


def _unserved_ns(
    run: Run, gap: Gap, victims: list[Operation], unavailable: list[tuple[float, float]]
) -> float:
    """Return for how long an ``unavailable`` cluster kept requests waiting in ``gap``, or 0."""
    longest_ns = 0.0
    for down_ns, up_ns in unavailable:
        waited = [op for op in victims if op.intended_ns < up_ns and end_ns(op) > down_ns]
        if waited and gap.start_ns < up_ns:
            # If the service outlived the injection, clients see it fail with their next request.
            # Only a response that was in flight, with a healthy latency, does not show that.
            in_flight_ns = max(healthy_latencies_ns(run, waited[0].kind.is_write))
            is_injection = any(fault.start_ns == down_ns for fault in run.faults)
            from_ns = down_ns
            if not is_injection or gap.start_ns > down_ns + in_flight_ns:
                from_ns = max(down_ns, min(op.intended_ns for op in waited))
            until_ns = max([up_ns, *(end_ns(op) for op in waited if is_served(op))])
            length_ns = min(until_ns, gap.end_ns, run.end_ns) - max(from_ns, gap.start_ns)
            longest_ns = max(longest_ns, length_ns)
    return longest_ns if longest_ns >= NOTICEABLE_NS else 0


def _intervals_without_leader(run: Run) -> list[tuple[float, float]]:
    """Return the intervals from the last service of a failed leader until there was one again.

    An isolated primary serves its side until its lease ends, and for ever if it is not fenced.
    """
    intervals = []
    for failover in find_failovers(run):
        fault, old = failover.fault, failover.old
        last_ns = [failover.failed_ns]
        if fault.dropped_links and run.protocol == "primary_backup":
            if not run.settings["fencing"]:
                continue
            served = [
                op
                for op in run.measured
                if is_served(op) and (op.kind.is_write or run.settings["default_read"] != "local")
            ]
            last_ns += [end_ns(op) for op in served if op.node == old.node and op.term == old.term]
        resumed_ns = failover.resumed_ns
        # The healing of another fault may give the leader its majority back.
        for at_ns in (other.end_ns for other in run.faults if other.end_ns > failover.failed_ns):
            has_majority = 2 * len(reachable_nodes(run, old.node, at_ns)) > len(run.first_members)
            if has_majority and run.nodes[old.node].role.at(at_ns).name == "leader":
                resumed_ns = min(resumed_ns, at_ns)
        intervals.append((max(last_ns), resumed_ns))
    return intervals


def _is_chance(run: Run, gap: Gap) -> bool:
    """Return whether the cluster was available, and the gap's requests went to its faulty part."""
    if len(gap.waiting) >= CONCLUSIVE_FAILURES:
        return False
    if run.history.closed_loop:  # all of its clients may be waiting for that part
        return False
    since_ns = min(gap.start_ns, *(op.intended_ns for op in gap.waiting)) - AFTERMATH_NS
    return has_untouched_quorum(run, max(since_ns, run.start_ns), min(gap.end_ns, run.end_ns))
