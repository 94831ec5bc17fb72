"""Failover reports: the measured recovery steps after each fault, and their predicted times.

There is one report per kill, stop, restart, pause and partition, and for any other fault that
causes a leader change. A report gives the time of each step below. A leaderless cluster has no
elections, so its report has fewer steps.

- *detected*: another node suspects the leader or starts an election, pre-votes included. In a
  leaderless cluster, an unaffected node suspects an affected one. Its duration leaves out the time
  in which none of the leader's peers ran.
- *elected*: a node becomes leader in a higher term than the leader at the time of the fault.
- *clients redirected*: a client sends the first operation that the new leader serves.
- *first acknowledged write*: the first write completes in the new term. Without an election, this
  step is the first acknowledgement of a write invoked after the fault, because a response that was
  already in flight does not prove recovery.
- *back to 95 %*: the service is back to 95 % of its level before the fault (``find_recovery``),
  and no later request of the fault fails. It takes no time if the service never fell below that.

A further fault on a leader that is isolated or paused leaves the election to the first fault.

If the workload ends before a step, that step's time is a lower bound. All faults are healed then,
so a later time would describe the length of the run.

**Prediction.** A leader failure is detected when the first follower times out. Each of the k
followers draws its timeout uniformly from [min, max) when it last hears from the leader (Raft
§5.2), so the first timeout expires after min + (max - min) / (k + 1) on average. If ``priority``
makes some followers wait longer, only those with the shortest wait count.

The leader's last message was its last heartbeat or its last write, whichever was later. The time
since a heartbeat is uniform in [0, heartbeat), and the time since a write is exponential with the
mean gap between writes. The minimum of these two times is approximated by a uniform distribution
with the same mean as that minimum.

If a leader can send but not receive, its followers do not time out. With check-quorum or a lease,
the leader steps down when the quorum check fails or the lease expires. The followers' timeouts run
from that moment.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from math import exp

import numpy as np
from numpy.typing import NDArray

from replication.analysis.checks.roles import DOWN, RoleChange, role_history
from replication.analysis.checks.truncations import truncated_acknowledged_writes
from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.key_ranges import requests_to_lost_ranges
from replication.analysis.metrics.availability.latency import nearest_rank
from replication.analysis.metrics.availability.leadership import (
    PAUSED,
    affected_nodes,
    count_elections,
    disables_nodes,
    is_active_at,
    role_periods,
)
from replication.analysis.metrics.availability.outages import load_outages
from replication.analysis.metrics.availability.request_outcomes import (
    count_requests,
    count_true,
    select_requests,
)
from replication.analysis.records.service import (
    Failover,
    FailoverPrediction,
    FailoverStep,
    PartitionSide,
    StepName,
)
from replication.checker import phrases
from replication.checker.view import (
    FaultWindow,
    Mask,
    Times,
    View,
    by_completion,
    end_ns,
)
from replication.history import NodeEvent, Operation, Outcome
from replication.plan.fault_kinds import fault_spec
from replication.plan.metrics import READ, WRITE
from replication.wording.phrases import pluralize

RATE_WINDOW_NS = 2_000_000_000  # interval before the fault over which the write rate is measured
DROPPED_MAX = 1_000  # ids of dropped writes listed in a report
_NOT_RECOVERED = "not recovered when the workload ended"


@dataclass(frozen=True, slots=True)
class Recovery:
    """When the service was back to its level before a fault."""

    at_ns: int | None  # None: it never recovered, or there is no baseline
    evidence: str
    is_pending: bool = False  # it had not recovered when the workload ended


def predict_detection_time_ns(
    timeout_min_ns: int, timeout_max_ns: int, silence_max_ns: float, followers: int
) -> tuple[float, float, float]:
    """Predict the time to detect a leader failure, as (mean, 5th percentile, 95th percentile).

    The detection time is M - H. M is the shortest of the followers' election timeouts, each drawn
    uniformly from [``timeout_min_ns``, ``timeout_max_ns``). H is the time since the leader's last
    message, which is uniform in [0, ``silence_max_ns``).
    """
    width_ns, draws = max(timeout_max_ns - timeout_min_ns, 1e-9), followers + 1

    def area(until: NDArray[np.float64]) -> NDArray[np.float64]:
        """Return the integral of P(M <= m) = 1 - (1 - z)^k for m up to each value of ``until``."""
        z = np.clip((until - timeout_min_ns) / width_ns, 0, 1)
        beyond = np.maximum(until - timeout_max_ns, 0)
        return width_ns * (z - (1 - (1 - z) ** draws) / draws) + beyond

    after = np.linspace(timeout_min_ns - silence_max_ns, timeout_max_ns, 10_000)
    cdf = (area(after + silence_max_ns) - area(after)) / silence_max_ns  # CDF: P(M - H <= t)
    low_ns, high_ns = np.interp((0.05, 0.95), cdf, after)
    return timeout_min_ns + width_ns / draws - silence_max_ns / 2, float(low_ns), float(high_ns)


def mean_silence_before_fault_ns(heartbeat_ns: int, write_gap_ns: int | None) -> float:
    """Return the expected time between the leader's last heartbeat or write and a fault.

    ``write_gap_ns`` is the mean interval between writes, or None if there are no writes.
    """
    if write_gap_ns is None:
        return heartbeat_ns / 2
    ratio = write_gap_ns / heartbeat_ns
    return write_gap_ns * (1.0 - ratio * (1.0 - exp(-1.0 / ratio)))


def predict_failover(
    view: View, at_ns: int, followers: Sequence[str], cannot_receive: bool = False
) -> FailoverPrediction | None:
    """Predict from the election timeouts how long a failover takes after a fault at ``at_ns``.

    Return None if the system would not elect a new leader automatically or has no followers.

    ``cannot_receive`` means that the leader can send but not receive. A round of votes takes about
    as long as a write: one round trip and one fsync. So an election is estimated as the median
    write latency before the fault, and twice that with pre-votes (dissertation §9.6).
    """
    election = view.history.promises.election
    if election is None or election.manual or not followers:
        return None
    step_down_ns = election.resigns_after_ns if cannot_receive else 0
    if step_down_ns is None:
        return None
    # With priorities, a follower waits an extra (max - min) for each node ranked before it.
    names, low, high = election.priority, election.timeout_min_ns, election.timeout_max_ns
    ranks = [names.index(follower) if follower in names else len(names) for follower in followers]
    if election.first_leader in followers:
        ranks[followers.index(election.first_leader)] = 0
    contenders, longer_ns = ranks.count(min(ranks)), min(ranks) * (high - low)
    low, high = low + longer_ns, high + longer_ns
    gap_ns = None if cannot_receive else _mean_write_interval_ns(view, at_ns)
    heard_ns = mean_silence_before_fault_ns(election.heartbeat_ns, gap_ns)
    round_ns = _median_write_latency_ns(view, at_ns) if election.rounds else None
    unheard_ns = max(round(2 * heard_ns), 1)
    detected_ns, soon_ns, late_ns = (
        step_down_ns + round(time_ns)
        for time_ns in predict_detection_time_ns(low, high, unheard_ns, contenders)
    )
    return FailoverPrediction(
        detected_ns=detected_ns,
        detected_low_ns=soon_ns,
        detected_high_ns=late_ns,
        elected_ns=None if round_ns is None else detected_ns + election.rounds * round_ns,
        followers=contenders,
        timeout_min_ns=low,
        timeout_max_ns=high,
        heartbeat_ns=election.heartbeat_ns,
        rounds=election.rounds,
        round_ns=round_ns,
        heard_ns=round(heard_ns),
        write_gap_ns=gap_ns,
        resigned_ns=step_down_ns,
    )


def _mean_write_interval_ns(view: View, before_ns: int) -> int | None:
    columns = view.columns
    begin_ns = max(view.history.load_start_ns, before_ns - RATE_WINDOW_NS)
    selected = columns.write & columns.ok
    selected &= (columns.complete >= begin_ns) & (columns.complete < before_ns)
    count = int(np.count_nonzero(selected))
    return (before_ns - begin_ns) // count if count else None


def _median_write_latency_ns(view: View, before_ns: int) -> int | None:
    columns = view.columns
    selected = columns.write & columns.ok & (columns.complete < before_ns)
    latencies_ns = np.sort(columns.complete[selected] - columns.invoke[selected])
    return nearest_rank(latencies_ns, 0.5) if len(latencies_ns) else None


@dataclass(slots=True)
class _FaultContext:
    window: FaultWindow
    until_ns: int  # the next fault on the leader, or the end of the history
    leader: str | None = None  # the leader at the time of the fault, if the fault affected it
    term: int = 0

    @property
    def at_ns(self) -> int:
        return self.window.start_ns

    def covers(self, event: NodeEvent) -> bool:
        """Return whether an event came after this fault and before the next fault on a leader."""
        return self.at_ns < event.time_ns < self.until_ns


def failovers(view: View) -> list[Failover]:
    """Return a report for each fault that disables nodes or changes the leader, in time order."""
    reports: list[Failover] = []
    cases = []
    for window in view.faults:
        cases.append(_FaultContext(window, max(view.history.settle_end_ns, window.end_ns)))
        leader_turn = view.cached(role_history).leader_at(window.start_ns - 1)
        if leader_turn is not None and leader_turn.node in affected_nodes(view, window):
            cases[-1].leader, cases[-1].term = leader_turn.node, leader_turn.term
    cause = None
    for case in (case for case in cases if case.leader is not None):
        if cause is not None and _has_silenced_leader(view, cause, case):
            case.until_ns = case.at_ns
            continue
        if cause is not None:
            cause.until_ns = case.at_ns
        cause = case
    for case in cases:
        elected = _new_leader(view, case)
        if elected is not None or disables_nodes(case.window.fault):
            reports.append(_build_failover_report(view, case, elected))
    return reports


def _has_silenced_leader(view: View, earlier: _FaultContext, later: _FaultContext) -> bool:
    """Return whether the followers already missed the leader, so that ``later`` adds nothing."""
    fault, election = earlier.window.fault, view.history.promises.election
    members = {name for side in fault.sides for name in side}
    isolates = len(fault.sides) == 2 and members >= {*view.history.nodes} and not fault.deafens
    return (
        (isolates or fault_spec(fault.kind).pauses)
        and earlier.leader in fault.nodes
        and (earlier.leader, earlier.term) == (later.leader, later.term)
        and later.at_ns < earlier.window.end_ns
        and election is not None
        and not election.manual
        and not fault_spec(later.window.fault.kind).hands_over
    )


def _new_leader(view: View, case: _FaultContext) -> RoleChange | None:
    if case.leader is None:
        return None
    turn = view.cached(role_history).elected_after(case.at_ns, above_term=case.term)
    return None if turn is None or turn.at_ns >= case.until_ns else turn


def _build_failover_report(view: View, case: _FaultContext, elected: RoleChange | None) -> Failover:
    has_leader, fault = view.history.promises.has_leader, case.window.fault
    report = Failover(fault.number, fault.words)
    report.left_the_leader_alone = has_leader and case.leader is None

    def add(name: StepName, at_ns: int | None, detail: str = "") -> None:
        after_ns = None if at_ns is None else at_ns - case.at_ns
        report.steps.append(FailoverStep(name.value, at_ns, after_ns, detail))

    detected = _detection_event(view, case) or _late_suspicion(view, case, elected)
    if detected is not None and elected is None:
        # The leader outlasted this fault, so what follows a later injection is due to that one.
        later_ns = [other.start_ns for other in view.faults if other.start_ns > case.window.end_ns]
        if later_ns and detected.time_ns > later_ns[0]:
            detected = None
    if detected is None:
        detail = "not observable from outside the database" if view.history.polled_every_ns else ""
        add(StepName.DETECTED, None, detail)
    else:
        add(StepName.DETECTED, detected.time_ns, _describe_detection(detected))
    if has_leader and elected is not None:
        add(StepName.ELECTED, elected.at_ns, f"{elected.node} in term {elected.term}")
        add(StepName.REDIRECTED, *_first_redirect(view, case, elected))
    elif has_leader:
        add(StepName.ELECTED, None)
        add(StepName.REDIRECTED, None)
    write = _first_write_after_fault(view, case, elected)
    at_ns = None if write is None else write.complete_ns
    detail = f"{write.write_id}{phrases.describe_serving_nodes(write)}" if write else ""
    add(StepName.FIRST_WRITE, at_ns, detail)
    recovery = find_recovery(view, case.window, at_ns)
    add(StepName.RECOVERED, recovery.at_ns, recovery.evidence)
    _count_outcomes(view, case, report, max(case.window.end_ns, at_ns or 0))
    _record_outages(view, case, report)
    # If the leader was affected, count until the next fault: its return may cause an election too.
    until_ns = case.window.end_ns if case.leader is None else case.until_ns
    counts = count_elections(view, case.at_ns, until_ns, case.term)
    report.elections, report.pre_votes = counts.elections, counts.pre_votes
    report.split_votes = counts.split_votes
    if case.leader is not None:
        report.terms = counts.terms
        _record_old_leader(view, case, case.leader, report)
        report.old_leader = case.leader
        report.took_the_majority = _took_only_the_majority(view, case, elected)
        report.handed_over = _was_leadership_transfer(view, detected)
        if disables_nodes(fault) and not _was_leader_silent_before_fault(view, case):
            affected = affected_nodes(view, case.window)
            followers = [node for node in view.history.nodes if node not in affected]
            report.prediction = predict_failover(view, case.at_ns, followers, fault.deafens)
    _mark_cut_off_steps(view, case, report, recovery)
    if case.leader is not None and (detected is None or detected.node != case.leader):
        _deduct_downtime(view, case, report)
    _correct_recovery(view, case.window, report.steps[-1])
    return report


def _deduct_downtime(view: View, case: _FaultContext, report: Failover) -> None:
    """Take the time in which no peer of the leader ran out of the time to detect its failure."""
    step = report.steps[0]
    if step.after_fault_ns is None:
        return
    start_ns, end_ns = case.at_ns, case.at_ns + step.after_fault_ns
    running = [
        period
        for period in view.cached(role_periods)
        if period.node != case.leader and period.role not in (DOWN, PAUSED)
    ]
    edges_ns = {start_ns, end_ns}
    for period in running:
        edges_ns.update(ns for ns in (period.start_ns, period.end_ns) if start_ns < ns < end_ns)
    down_ns = 0
    for from_ns, until_ns in pairwise(sorted(edges_ns)):
        if not any(period.start_ns <= from_ns < period.end_ns for period in running):
            down_ns += until_ns - from_ns
    if down_ns:
        step.after_fault_ns -= down_ns
        down = phrases.format_duration_ns(down_ns)
        step.detail += f"; this leaves out {down} in which no other node ran"


def _took_only_the_majority(view: View, case: _FaultContext, elected: RoleChange | None) -> bool:
    """Return whether no fault hit the leader itself, until it was replaced or this fault ended."""
    window = case.window
    if window.fault.sides or case.leader in window.fault.nodes:
        return False
    until_ns = window.end_ns if elected is None else min(window.end_ns, elected.at_ns)
    for other in view.faults:
        hits_leader = disables_nodes(other.fault) and case.leader in other.fault.nodes
        if hits_leader and other.overlaps(case.at_ns, until_ns):
            return False
    return True


def _detection_event(view: View, case: _FaultContext) -> NodeEvent | None:
    elections, suspicions = map(view.events_named, ("election_started", "peer_suspected"))
    candidacies = [event for event in elections if case.leader not in (None, event.node)]
    suspected = [event for event in suspicions if _is_suspicion_of_fault(case, event)]
    events = (event for event in (*candidacies, *suspected) if case.covers(event))
    return min(events, key=lambda event: (event.time_ns, event.node), default=None)


def _late_suspicion(
    view: View, case: _FaultContext, elected: RoleChange | None
) -> NodeEvent | None:
    """Return the suspicion of the leader that came after the fault, and led to its replacement."""
    if elected is None:
        return None
    for event in view.events_named("peer_suspected"):
        if event.fields.get("peer") == case.leader and case.at_ns < event.time_ns <= elected.at_ns:
            return event
    return None


def _is_suspicion_of_fault(case: _FaultContext, event: NodeEvent) -> bool:
    fault, peer = case.window.fault, event.fields.get("peer")
    if event.time_ns > case.window.end_ns and not fault.momentary:
        return False
    if case.leader is not None and peer == case.leader:  # also if the fault took its majority
        return True
    if fault.sides:
        # A node that bridges the sides is on none of them.
        has_side = any(peer in side for side in fault.sides)
        return has_side and any(event.node in side and peer not in side for side in fault.sides)
    if fault_spec(fault.kind).partitions:  # a partial one, which has no sides
        return True
    return peer in fault.nodes and event.node not in fault.nodes


def _describe_detection(event: NodeEvent) -> str:
    silence_ns = event.number("silence_ns")
    silence = f" after {phrases.format_duration_ns(silence_ns)} of silence" if silence_ns else ""
    if event.name == "peer_suspected":
        return f"{event.node} suspected {event.fields.get('peer')}{silence}"
    return f"{event.node} started an election{silence}"


def _first_redirect(view: View, case: _FaultContext, elected: RoleChange) -> tuple[int | None, str]:
    """Return when the first client switched to the new leader, if any did, and a description."""
    switched_ns: dict[str, int] = {}  # by client: when it first used the new leader
    for op in view.columns.operations:
        if op.node == elected.node and op.outcome is Outcome.OK:
            sent_ns = op.invoke_ns if op.turned_ns is None else op.turned_ns
            if elected.at_ns <= sent_ns < case.until_ns:
                switched_ns[op.client] = min(sent_ns, switched_ns.get(op.client, sent_ns))
    if not switched_ns:
        return None, ""
    first = min(switched_ns, key=lambda client: (switched_ns[client], client))
    last = phrases.format_time(view, max(switched_ns.values()))
    suffix = f"; {len(switched_ns)} clients by {last}" if len(switched_ns) > 1 else ""
    return switched_ns[first], f"{first} switched to {elected.node}{suffix}"


def _first_write_after_fault(
    view: View, case: _FaultContext, elected: RoleChange | None
) -> Operation | None:
    def proves_recovery(write: Operation) -> bool:
        if elected is None:
            return write.invoke_ns >= case.at_ns
        if write.term is not None:
            return write.term > case.term
        return end_ns(write) >= elected.at_ns

    columns = view.columns
    is_later = columns.write & columns.ok & (columns.complete > case.at_ns)
    # A write to a range that has kept its leader says nothing about the failover.
    is_later &= view.cached(requests_to_lost_ranges).get(case.window.fault.number, True)
    writes = (columns.operations[index] for index in np.flatnonzero(is_later).tolist())
    return min(filter(proves_recovery, writes), key=by_completion, default=None)


def _count_outcomes(view: View, case: _FaultContext, report: Failover, end_ns: int) -> None:
    """Store in ``report`` the outcomes of the requests during a fault.

    A request counts if it was in flight or due between the fault and ``end_ns``. ``end_ns`` is
    the end of the fault, or the time of the first acknowledged write if that came later.
    """
    requests = view.cached(application_requests)
    redirected = np.unique(requests.request_of[view.columns.redirects > 0])

    def count(among: Mask) -> tuple[int, int, int, int]:
        """Count the selected requests as (acknowledged, failed, unknown, redirected)."""
        outcomes = count_requests(view, among)
        return outcomes.succeeded, *outcomes.split_failures(), count_true(among[redirected])

    inside = (requests.complete_ns >= case.at_ns) & (requests.due_ns <= end_ns)
    _, report.failed, report.unknown, report.redirected = count(inside)
    inside = (requests.phase_ns >= case.at_ns) & (requests.phase_ns < case.window.end_ns)
    for side in case.window.fault.sides:
        on_side = inside & ~requests.blocked & select_requests(view, clients=side)
        report.by_side.append(PartitionSide(phrases.join_names(side), *count(on_side)))


def _record_outages(view: View, case: _FaultContext, report: Failover) -> None:
    """Store in ``report`` the longest outages that overlap the fault."""
    for kind in (WRITE, READ):
        name = f"{kind}_outage_ns"
        whole_run = view.cached(load_outages).get(f"{kind}s")
        found = whole_run.overlapping(case.at_ns, case.window.end_ns) if whole_run else None
        if found is None or found.longest_ns is None:
            report.unmeasured.append(name)
        if found is not None:
            setattr(report, name, found.longest_ns or 0)
            setattr(report, f"{kind}_longest_possible_ns", found.longest_possible_ns)
            setattr(report, f"{kind}_failed_gap_ns", found.longest_failed_gap_ns)
            if found.is_open:
                report.lower_bounds.append(name)
            if found.has_no_bound:
                report.lower_bounds.append(f"{kind}_longest_possible_ns")


def _mark_cut_off_steps(
    view: View, case: _FaultContext, report: Failover, recovery: Recovery
) -> None:
    """Replace the times of steps that the workload ended too early for by their lower bounds."""
    load_end_ns = view.history.load_end_ns
    elapsed_ns = load_end_ns - case.at_ns
    if elapsed_ns <= 0:
        return
    is_unhealed = case.window.end_ns >= load_end_ns
    # Without an outage at the end, a missing step was not needed, or could not be observed.
    pending = set()
    if "write_outage_ns" in report.lower_bounds:
        pending.add(StepName.FIRST_WRITE)
        # After the next fault on a leader, these steps are that fault's.
        if case.leader is not None and case.until_ns >= load_end_ns:
            pending |= {StepName.DETECTED, StepName.ELECTED, StepName.REDIRECTED}
    if view.history.polled_every_ns:
        pending.discard(StepName.DETECTED)
    for step in report.steps:
        is_unrecovered = step.name == StepName.RECOVERED and recovery.is_pending
        if is_unrecovered and elapsed_ns > RECOVERY_WINDOW_NS:
            step.after_fault_ns = elapsed_ns - RECOVERY_WINDOW_NS
        elif (
            step.name in pending if step.at_ns is None else is_unhealed and step.at_ns > load_end_ns
        ):
            step.at_ns, step.after_fault_ns = None, elapsed_ns
            step.detail = "not before the workload ended"
        else:
            continue
        step.lower_bounds = ["after_fault_ns"]
    if is_unhealed and (report.old_leader_returned_ns or 0) > load_end_ns:
        report.old_leader_returned_after_ns = elapsed_ns
        report.lower_bounds.append("old_leader_returned_after_ns")


def _record_old_leader(view: View, case: _FaultContext, leader: str, report: Failover) -> None:
    """Store in ``report`` when the old leader rejoined and which log entries it truncated."""
    restarted_ns = _old_leader_restart_ns(view, case)
    for turn in view.cached(role_history).changes.get(leader, []):
        later = restarted_ns <= turn.at_ns < case.until_ns and turn.term > case.term
        if later and turn.role == "follower" and turn.leader not in ("", leader):
            report.old_leader_returned_ns = turn.at_ns
            report.old_leader_returned_after_ns = turn.at_ns - case.at_ns
            break
    events = view.events_named("log_truncated")
    truncations = [event for event in events if event.node == leader and case.covers(event)]
    dropped = [
        write.write_id or ""
        for event in truncations
        for write in truncated_acknowledged_writes(view, event)
    ]
    report.truncated_entries = sum(event.number("entries") for event in truncations)
    report.truncated_acknowledged = len(dropped)
    report.dropped_acknowledged = dropped[:DROPPED_MAX]


def _old_leader_restart_ns(view: View, case: _FaultContext) -> int:
    """Return when the old leader restarted, or the time of the fault if it did not."""
    fault = case.window.fault
    started = [
        event.time_ns for event in view.events_named("node_started") if event.node == case.leader
    ]
    if not fault.takes_down and not fault_spec(fault.kind).restarts:
        return case.at_ns
    return min((at_ns for at_ns in started if at_ns > case.at_ns), default=case.at_ns)


def _was_leadership_transfer(view: View, detected: NodeEvent | None) -> bool:
    """Return whether the election came from a leadership transfer rather than a timeout."""
    election = view.history.promises.election
    if detected is None or detected.name != "election_started" or election is None:
        return False
    return detected.number("silence_ns") < election.timeout_min_ns


def _was_leader_silent_before_fault(view: View, case: _FaultContext) -> bool:
    """Return whether the leader may have stopped sending heartbeats before this fault.

    That is the case if it was transferring leadership, or was already affected by another fault.
    The followers' election timeouts then started before the fault.
    """
    return any(
        event.node == case.leader and case.at_ns <= event.time_ns < case.until_ns
        for event in view.events_named("leadership_transfer")
    ) or any(
        other is not case.window
        and case.leader in other.fault.nodes
        and is_active_at(other, case.at_ns)
        for other in view.faults
    )


BASELINE_NS_MAX = 2_000_000_000  # length of the baseline interval before the fault
BASELINE_NS_MIN = 500_000_000
RECOVERY_WINDOW_NS = 500_000_000
STEP_NS = 50_000_000
RECOVERED_FRACTION = 0.95


def recovery_step(view: View, window: FaultWindow) -> FailoverStep:
    """Return the recovery from a fault that has no failover report."""
    recovery = find_recovery(view, window, window.start_ns)
    step = FailoverStep(StepName.RECOVERED.value, recovery.at_ns, None, recovery.evidence)
    observed_ns = view.history.load_end_ns - window.start_ns - RECOVERY_WINDOW_NS
    if recovery.at_ns is not None:
        step.after_fault_ns = recovery.at_ns - window.start_ns
    elif recovery.is_pending and observed_ns > 0:
        step.after_fault_ns, step.lower_bounds = observed_ns, ["after_fault_ns"]
    _correct_recovery(view, window, step)
    return step


def _correct_recovery(view: View, window: FaultWindow, step: FailoverStep) -> None:
    """Let a recovery take no time if none was needed, and last until the last failed request.

    If only a few clients are affected, the rate of all requests can seem normal by chance.
    """
    start_ns = window.start_ns
    outages = view.cached(load_outages).values()  # of the writes and of the reads
    has_outage = any(each.overlapping(start_ns, window.end_ns).longest_ns for each in outages)
    if not has_outage and find_recovery(view, window, start_ns).at_ns == start_ns:
        step.at_ns, step.after_fault_ns, step.lower_bounds = start_ns, 0, []
        step.detail = "not needed, because the service never fell below that level"
    requests = view.cached(application_requests)
    failed_ns = requests.phase_ns[~requests.served & (requests.phase_ns < window.end_ns)]
    last_ns = int(failed_ns.max(initial=0))
    if step.after_fault_ns is None or last_ns - start_ns <= step.after_fault_ns:
        return
    step.after_fault_ns = last_ns - start_ns
    if step.lower_bounds or last_ns + RECOVERY_WINDOW_NS > view.history.load_end_ns:
        step.at_ns, step.lower_bounds = None, ["after_fault_ns"]
        step.detail = _NOT_RECOVERED
    else:
        step.at_ns, step.detail = last_ns, "the fault's last unserved request was due then"


def find_recovery(view: View, window: FaultWindow, from_ns: int | None) -> Recovery:
    """Return the time from ``from_ns`` on at which the service recovered.

    The service has recovered at the first time from which it reaches 95 % of its baseline, both
    over the next half second and until the fault ends (after the fault: until the next fault or the
    end of the load). Only operations that are due from that time on and are acknowledged within
    half a second count, which excludes the backlog of an outage.

    In an open loop the level is the fraction of due operations that were served, so that random
    arrivals do not matter. In a closed loop delayed clients send less, so it is the throughput.
    """
    history = view.history
    begin_ns = max(history.load_start_ns, window.start_ns - BASELINE_NS_MAX)
    before_ns = window.start_ns - begin_ns
    if before_ns < BASELINE_NS_MIN:
        return Recovery(None, "no baseline: the workload ran for less than 0.5 s before the fault")
    served = _ServedOperations(view)
    due, done = (int(count) for count in served.count(begin_ns, window.start_ns))
    if done == 0:
        return Recovery(None, "no baseline: no operation was acknowledged just before the fault")
    if from_ns is None:
        has_writes = bool(view.columns.write.any())
        return Recovery(None, _NOT_RECOVERED if has_writes else "", is_pending=has_writes)
    starts = np.arange(from_ns, history.load_end_ns - RECOVERY_WINDOW_NS + 1, STEP_NS)
    enough = np.ones(len(starts), dtype=np.bool_)
    for ends in (starts + RECOVERY_WINDOW_NS, _next_fault_or_end_times_ns(view, window, starts)):
        due_then, done_then = served.count(starts, ends)
        usual = (ends - starts) / before_ns if history.closed_loop else due_then / due
        enough &= done_then >= RECOVERED_FRACTION * done * usual
    before = f"{_describe_service_level(view, due, done, before_ns)} before the fault"
    if not enough.any():
        return Recovery(None, f"{_NOT_RECOVERED}; served {before}", is_pending=True)
    start_ns = int(starts[np.argmax(enough)])
    due_now, done_now = map(int, served.count(start_ns, start_ns + RECOVERY_WINDOW_NS))
    now = _describe_service_level(view, due_now, done_now, RECOVERY_WINDOW_NS)
    wait = _describe_wait_for_healing(window, start_ns)
    return Recovery(start_ns, f"{wait}served {now} in the next 0.5 s, versus {before}")


def _describe_service_level(view: View, due: int, done: int, duration_ns: int) -> str:
    if view.history.closed_loop:
        return f"{done * 1e9 / duration_ns:,.0f}/s"
    return f"{done:,} of {pluralize(due, 'operation')}"


def _next_fault_or_end_times_ns(view: View, window: FaultWindow, starts: Times) -> Times:
    """Return, for each time in ``starts``, when the run's conditions change next.

    They change when any fault is injected, when ``window`` ends, and when the workload ends.
    """
    later = [other.start_ns for other in view.faults]
    edges = np.unique([*later, window.end_ns, view.history.load_end_ns])
    return edges[np.minimum(np.searchsorted(edges, starts, side="right"), len(edges) - 1)]


def _describe_wait_for_healing(window: FaultWindow, at_ns: int) -> str:
    """Return a prefix such as "not until the fault ended: ", or "" if recovery came earlier."""
    fault = window.fault
    if fault.momentary or fault.healed_ns is None or at_ns < fault.healed_ns - STEP_NS:
        return ""
    if fault.takes_down:
        return "not until the node was restarted: "
    return f"not until the {'partition healed' if fault.sides else 'fault ended'}: "


class _ServedOperations:
    """Counts how many operations were scheduled in a time interval and how many were served.

    It covers the warm-up and the workload. An operation that a fault blocked until its end does not
    count as served.
    """

    def __init__(self, view: View) -> None:
        columns, requests = view.columns, view.cached(application_requests)
        blocked = requests.blocked[requests.request_of]
        latency = columns.complete - columns.intended
        order = np.argsort(columns.intended, kind="stable")
        self._due = columns.intended[order]
        served = columns.ok & (latency <= RECOVERY_WINDOW_NS) & ~blocked
        self._served = np.concatenate(([0], np.cumsum(served[order])))

    def count(self, start_ns: Times | int, end_ns: Times | int) -> tuple[Times, Times]:
        """Return (operations scheduled in [start, end), how many of those were served)."""
        first, last = np.searchsorted(self._due, start_ns), np.searchsorted(self._due, end_ns)
        return np.asarray(last - first), np.asarray(self._served[last] - self._served[first])
