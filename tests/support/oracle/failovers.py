"""The true steps of each failover, from the roles of the nodes."""

from collections import defaultdict
from dataclasses import dataclass, replace
from itertools import pairwise, product
from math import inf

from tests.support.oracle.cores import Role
from tests.support.oracle.faults import Fault
from tests.support.oracle.quorums import reachable_nodes
from tests.support.oracle.requests import healthy_latencies_ns
from tests.support.oracle.run import Run, end_ns, is_ok, is_served, latency_ns
from tests.support.oracle.truth import (
    ABSENT,
    MS,
    NOTICEABLE_NS,
    Truth,
    Truths,
    duration,
    exactly,
    greatest,
)

SINGLE_LEADER = ("raft", "primary_backup")
RECOVERY_WINDOW_NS = 500 * MS  # the recovered service must be observed for so long
STEPS = ("detected", "elected", "redirected", "first-write", "recovered", "old-leader-back")


@dataclass(frozen=True)
class Leadership:
    start_ns: float
    node: str
    term: int


@dataclass(frozen=True)
class Failover:
    """A fault that hit the leader, or took its majority."""

    fault: Fault
    old: Leadership
    new: Leadership | None  # None: the leader stayed in office
    failed_ns: float  # when it could no longer reach a majority; infinite if it always could

    @property
    def resumed_ns(self) -> float:
        """The earliest time at which the cluster had a reachable leader again."""
        return min(self.fault.healing_ns, self.new.start_ns if self.new else inf)


def leaderships(run: Run) -> list[Leadership]:
    """Return each time that a node became the leader, in order."""
    found = [
        Leadership(time_ns, node, after.term)
        for node, record in run.nodes.items()
        for time_ns, before, after in record.role.changes()
        if after.name == "leader" and (before.name, before.term) != ("leader", after.term)
    ]
    return sorted(found, key=lambda leadership: leadership.start_ns)


def _find_failover(run: Run, fault: Fault) -> Failover | None:
    terms = leaderships(run)
    earlier = [leadership for leadership in terms if leadership.start_ns < fault.start_ns]
    # Terms start again after all nodes have lost their data.
    old = earlier[-1] if earlier else None
    if old is None:
        return None
    # A process may end some time after the injection.
    times_ns = {fault.start_ns}
    for node in fault.down:
        times_ns.add(run.nodes[node].role.first(fault.start_ns, lambda role: role.name == "down"))
    failed_ns = inf
    for time_ns in times_ns if fault.blocks else ():
        if 2 * len(reachable_nodes(run, old.node, time_ns)) <= len(run.first_members):
            failed_ns = min(failed_ns, time_ns)
    # The target of a partition may be its majority.
    sides = [run.first_members & {*side} for side in fault.sides if old.node in side]
    has_majority = any(2 * len(side) > len(run.first_members) for side in sides)
    if (old.node not in fault.nodes or has_majority) and failed_ns == inf:
        return None
    if run.nodes[old.node].role.at(fault.start_ns - 1).name != "leader":
        return None
    new = next((each for each in terms[len(earlier) :] if each.term > old.term), None)
    # If the leader outlasted this fault, its replacement is due to the next one that hit it.
    for later in run.faults:
        if new and fault.end_ns < later.start_ns < new.start_ns and old.node in later.nodes:
            is_leader = run.nodes[old.node].role.at(later.start_ns - 1).name == "leader"
            new = None if is_leader else new
    # If the terms have started again, a higher one may be due to a fault on a later leader.
    for each, later in product(terms[len(earlier) :], run.faults):
        if new and each.start_ns < later.start_ns < new.start_ns and each.node in later.nodes:
            new = None
    return Failover(fault, old, new, failed_ns)


def find_failovers(run: Run) -> list[Failover]:
    """Return the faults that took the leader from the other nodes without a handover."""
    failovers = []
    for fault in run.faults:
        found = None if fault.is_graceful else _find_failover(run, fault)
        if found and found.old.node in fault.nodes and found.failed_ns < found.resumed_ns:
            failovers.append(found)
    return failovers


def has_failover_report(fault: Fault) -> bool:
    """Return whether the steps after a fault are reported even if it changes no leader."""
    return bool(fault.down or fault.paused) or fault.kind == "partition"


def failover_truths(run: Run) -> Truths:
    truths: Truths = {}
    if run.protocol in SINGLE_LEADER:
        won = [
            term
            for term in leaderships(run)
            if run.history.load_start_ns < term.start_ns < run.end_ns
        ]
        truths["leader-changes"] = exactly(len(won))
    if run.protocol == "raft":
        truths["elections"] = _elections(run)
    if not run.faults:
        return truths | dict.fromkeys(STEPS, ABSENT) | {"failovers": exactly(0)}
    if run.protocol not in (*SINGLE_LEADER, "dynamo"):
        return truths
    # A figure of several faults is that of the worst one.
    steps: dict[str, list[Truth]] = defaultdict(list)
    for fault in run.faults:
        failover = _find_failover(run, fault)
        of_fault = _leader_steps(run, failover) if failover else _other_steps(run, fault)
        of_fault["recovered"] = _recovery(run, fault, failover, of_fault["first-write"])
        is_certain = has_failover_report(fault) and fault is not run.member_change
        is_certain = is_certain and not _is_disturbed(run, fault, failover)
        for name, truth in of_fault.items():
            steps[name].append(truth if is_certain or truth is ABSENT else _optional(truth))
    return truths | {name: greatest(steps[name]) for name in STEPS}


def _elections(run: Run) -> Truth:
    """Count the candidacies. One may be missing if a crash lost its term before it was durable."""
    total = undone = 0
    for record in run.nodes.values():
        for time_ns, before, after in record.role.changes():
            # A single node wins within the step in which it becomes a candidate.
            is_candidacy = after.name in ("candidate", "leader") and after.term > before.term
            if is_candidacy and run.history.load_start_ns < time_ns < run.end_ns:
                total += 1
                down_ns = record.role.first(time_ns, lambda role: role.name == "down")
                back_ns = record.role.first(down_ns, lambda role: role.name != "down")
                was_candidate = record.role.at(down_ns - 1).name == "candidate"
                undone += was_candidate and record.role.at(back_ns).term < after.term
    return Truth(total - undone, total)


def _optional(truth: Truth) -> Truth:
    return replace(truth, may_be_absent=True)


def _is_disturbed(run: Run, fault: Fault, failover: Failover | None) -> bool:
    """Return whether another fault came during this one, so that a step may belong to either."""
    until_ns = max(fault.end_ns, failover.new.start_ns if failover and failover.new else 0)
    return any(
        other is not fault and fault.start_ns <= other.start_ns <= until_ns for other in run.faults
    )


def _step(run: Run, fault: Fault, low_ns: float, high_ns: float | None = None) -> Truth:
    """Return the truth of a step between two times, which the end of the load may have cut off."""
    start_ns, high_ns = fault.start_ns, low_ns if high_ns is None else high_ns
    truth = duration(low_ns - start_ns, high_ns - start_ns, run.end_ns - start_ns)
    return truth if truth.bound_max is None else _optional(truth)


def _time_without_peers_ns(run: Run, leader: str, start_ns: float, end_ns: float) -> float:
    """Return for how long all nodes but the leader were down or paused, or 0 if it has no end."""
    peers = [record for node, record in run.nodes.items() if node != leader]
    edges_ns = {start_ns, end_ns}
    for peer in peers:
        changes = (*peer.role.changes(), *peer.is_paused.changes())
        edges_ns.update(time_ns for time_ns, _, _ in changes if start_ns < time_ns < end_ns)
    total_ns = 0.0
    for from_ns, until_ns in pairwise(sorted(edges_ns)) if end_ns < inf else ():
        if all(
            peer.role.at(from_ns).name == "down" or peer.is_paused.at(from_ns) for peer in peers
        ):
            total_ns += until_ns - from_ns
    return total_ns


def _shutdown_ns(run: Run, fault: Fault, leader: str) -> float:
    """Return how long the leader's peers took to exit, if a graceful fault stopped all of them.

    A node that is shutting down detects nothing, so that time may count as time without peers.
    """
    peers = [node for node in run.nodes if node != leader]
    if not (fault.is_graceful and fault.down.issuperset(peers)):
        return 0
    roles = (run.nodes[node].role for node in peers)
    exits_ns = [each.first(fault.start_ns, lambda role: role.name == "down") for each in roles]
    return max(exits_ns, default=fault.start_ns) - fault.start_ns


def _leader_steps(run: Run, failover: Failover) -> Truths:
    fault, old, new = failover.fault, failover.old, failover.new
    # A node that was a candidate already starts its next election without a change of its role.
    others = [record.role for node, record in run.nodes.items() if node != old.node]

    def suspects(role: Role) -> bool:
        # The only voter wins within the step in which it becomes a candidate.
        has_won = role.name == "leader" and role.term > old.term
        return role.name == "candidate" or has_won or old.node in role.suspected

    changes = (change for roles in others for change in roles.changes())
    # A suspicion after the fault has ended counts at the latest when it leads to an election.
    began_ns = [
        time_ns
        for time_ns, before, after in changes
        if time_ns > fault.start_ns
        and (
            (after.name == "candidate" and (before.name, before.term) != (after.name, after.term))
            or (old.node in after.suspected - before.suspected and time_ns <= fault.end_ns)
        )
    ]
    # A node that resumes may be a candidate only within one step, until it reads its messages.
    resumed_ns = [
        run.nodes[node].is_paused.first(pause.start_ns, lambda is_paused: not is_paused)
        for pause in run.faults
        for node in pause.paused - {old.node}
    ]
    earliest_ns = [roles.first(fault.start_ns, suspects) for roles in others]
    first_ns = min((t for t in earliest_ns + resumed_ns if t >= fault.start_ns), default=inf)
    detected = _step(run, fault, first_ns, min(began_ns, default=inf))
    detected = replace(
        detected,
        low=detected.low
        - _time_without_peers_ns(run, old.node, fault.start_ns, first_ns)
        - _shutdown_ns(run, fault, old.node),
        high=detected.high
        - _time_without_peers_ns(run, old.node, fault.start_ns, min(began_ns, default=inf)),
    )
    if new is None:
        steps = dict.fromkeys(STEPS, _step(run, fault, inf))
        return steps | {
            "detected": _optional(detected),
            "first-write": _optional(_first_write(run, fault)),
        }
    served = [
        op
        for op in run.operations
        if is_ok(op) and op.node == new.node and end_ns(op) > new.start_ns and op.term is not None
    ]
    written_ns = min(
        (
            end_ns(op)
            for op in run.acknowledged
            if (op.term or 0) >= new.term and end_ns(op) > fault.start_ns
        ),
        default=inf,
    )
    # A request may be sent just before the election, and the node may hold it until then.
    sent_ns = [op.turned_ns or op.invoke_ns for op in served]
    redirected_ns = min((at_ns for at_ns in sent_ns if at_ns >= new.start_ns), default=inf)

    def follows(role: Role) -> bool:
        return (
            role.name == "follower" and role.term > old.term and role.leader not in ("", old.node)
        )

    # It may follow a promoted node before that has the confirmation which it needs to serve.
    back_ns = durable_ns = run.nodes[old.node].role.first(fault.start_ns, follows)
    for stall in run.faults:
        # The new term is not durable while its disk hangs, so a crash can undo the return.
        if old.node in stall.stalled and stall.is_active(back_ns):
            durable_ns = run.nodes[old.node].role.first(stall.end_ns, follows)
    steps = {
        "detected": detected,
        "elected": _step(run, fault, new.start_ns),
        "redirected": _step(run, fault, min([*sent_ns, redirected_ns]), redirected_ns),
        "first-write": _step(run, fault, written_ns),
        "old-leader-back": _step(run, fault, back_ns, durable_ns),
    }
    if (
        fault.is_graceful and old.node in fault.down
    ):  # the old leader follows the new one before it shuts down
        down_ns = run.nodes[old.node].role.first(fault.start_ns, lambda role: role.name == "down")
        back_ns = run.nodes[old.node].role.first(
            down_ns, lambda role: role.name == "follower" and role.leader not in ("", old.node)
        )
        steps["old-leader-back"] = _step(run, fault, back_ns)
    if new.node == old.node:  # it was elected again, and no client had to switch
        steps = {name: _optional(truth) for name, truth in steps.items()}
    # A step after the next fault on a leader may be attributed to that one.
    later = [f.start_ns for f in run.faults if f.start_ns > fault.start_ns and new.node in f.nodes]
    limit_ns = min(later, default=inf) - fault.start_ns
    return {name: _optional(t) if t.high > limit_ns else t for name, t in steps.items()}


def _first_write(run: Run, fault: Fault) -> Truth:
    later = (end_ns(op) for op in run.acknowledged if op.invoke_ns >= fault.start_ns)
    return _step(run, fault, min(later, default=inf))


def _recovery(run: Run, fault: Fault, failover: Failover | None, first_write: Truth) -> Truth:
    """Return a time from the last failed request until every request was served in time again.

    If a write waited for an election, the recovery cannot precede the first write either.
    The throughput of a closed loop varies by more than 5 %, so its recovery has no upper limit.
    """
    bad = [op for op in run.measured if not is_ok(op) or latency_ns(op) > NOTICEABLE_NS]
    last_ns = max([fault.start_ns + first_write.high, *(op.intended_ns for op in bad)])
    high_ns = inf if run.history.closed_loop else last_ns + NOTICEABLE_NS - fault.start_ns
    failed = [op for op in run.measured if not is_served(op) and op.transaction is None]
    due_ns = [op.intended_ns for op in failed if op.intended_ns < fault.healing_ns]
    low_ns = max([fault.start_ns, *due_ns]) - fault.start_ns
    if failover and failover.new:
        slow_ns = max(healthy_latencies_ns(run, True)) + NOTICEABLE_NS
        writes = (op for op in bad if op.kind.is_write and latency_ns(op) > slow_ns)
        if any(
            fault.start_ns <= op.intended_ns < failover.new.start_ns < end_ns(op) for op in writes
        ):
            low_ns = max(low_ns, first_write.low)
    truth = duration(low_ns, high_ns, run.end_ns - RECOVERY_WINDOW_NS - fault.start_ns)
    has_baseline = fault.start_ns - run.history.load_start_ns >= RECOVERY_WINDOW_NS and run.healthy
    is_observed = has_baseline and run.end_ns - fault.start_ns > RECOVERY_WINDOW_NS
    return truth if is_observed and not first_write.may_be_absent else _optional(truth)


def _other_steps(run: Run, fault: Fault) -> Truths:
    """Return the steps of a fault that did not hit a leader."""
    suspected_ns = inf
    for node, record in run.nodes.items():
        others = fault.nodes if node not in fault.nodes else frozenset()
        if fault.dropped_links:
            others = frozenset(peer for peer in run.nodes if fault.disconnects(node, peer))
        for time_ns, before, after in record.role.changes():
            if time_ns > fault.start_ns and (after.suspected - before.suspected) & others:
                suspected_ns = min(suspected_ns, time_ns)
    detected = ABSENT
    if suspected_ns <= fault.end_ns:
        detected = _step(run, fault, suspected_ns)
    elif suspected_ns < inf or fault.end_ns >= run.end_ns:
        detected = _optional(_step(run, fault, suspected_ns))
    if run.protocol in SINGLE_LEADER and detected is not ABSENT:
        detected = _optional(detected)
    return {"detected": detected, "first-write": _optional(_first_write(run, fault))}
