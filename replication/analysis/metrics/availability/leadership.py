"""Leadership over time: roles, elections, leases and split brain.

An election is *needless* if the previous leader could have continued: since its election, no fault
had hit its process or its disk, or cost it the majority, and no operator had replaced it. Such
elections result from a timeout that is too short for the network, or from a node that rejoins with
a higher term.

A *lease* lets a leader serve reads based on its clock alone. Lease times are those that nodes
report. A paused leader notices the expiry only when it resumes, so a reported end may be late,
never early. Two overlapping leases are therefore no violation by themselves: a lease must not cause
a stale read, and ``linearizability`` checks that.

A *split brain* means that an old leader acknowledged writes after a newer one had begun to. The old
leader's response may have been in flight during the election. So a write counts only if it was also
*invoked* after the new leader's first acknowledgement. A term with two leaders counts too, and the
first of them to acknowledge a write is treated as the old one.
"""

from itertools import pairwise

import numpy as np

from replication.analysis.checks.lost_writes import find_lost_writes, lost_writes
from replication.analysis.checks.roles import DOWN, RoleChange, role_at_start, role_history
from replication.analysis.records.service import (
    Leadership,
    LeasePeriod,
    RolePeriod,
    SplitBrain,
    StandbyEvent,
)
from replication.checker import phrases
from replication.checker.view import FaultWindow, View, by_completion, end_ns
from replication.history import FaultRecord, NodeEvent, Operation, Outcome
from replication.plan.fault_kinds import FaultScope, fault_spec

PAUSED = "paused"
LOST_MAX = 1_000
_DISPLAYED_ROLES = {"pre_candidate": "candidate", "learner": "follower", "unspecified": "follower"}


def role_periods(view: View) -> list[RolePeriod]:
    """Return the time intervals in which each node had each role, from the start of the workload.

    Call this through ``View.cached``, so that it is computed only once.
    """
    history = view.history
    start_ns, end_ns = history.load_start_ns, max(history.settle_end_ns, history.load_end_ns)
    joins = [window.start_ns for window in view.faults if fault_spec(window.fault.kind).adds_member]
    periods: list[RolePeriod] = []
    for node in history.nodes:
        turns = view.cached(role_history).changes.get(node, [])
        # A spare node reports nothing before it joins.
        spare = bool(joins and turns) and joins[0] < turns[0].at_ns
        initial = RoleChange(node, start_ns, DOWN if spare else role_at_start(view), 0)
        pauses = [
            window
            for window in view.faults
            if fault_spec(window.fault.kind).pauses and node in window.fault.nodes
        ]
        edges_ns = {start_ns, end_ns, *(turn.at_ns for turn in turns)}
        edges_ns.update(at_ns for pause in pauses for at_ns in (pause.start_ns, pause.end_ns))
        for begin, end in pairwise(sorted(at for at in edges_ns if start_ns <= at <= end_ns)):
            turn = view.cached(role_history).at(node, begin) or initial
            paused = any(pause.start_ns <= begin < pause.end_ns for pause in pauses)
            role = PAUSED if paused else _DISPLAYED_ROLES.get(turn.role, turn.role)
            last = periods[-1] if periods else None
            if last and (last.node, last.role, last.term) == (node, role, turn.term):
                last.end_ns = end
            else:
                periods.append(RolePeriod(node, begin, end, role, turn.term))
    return periods


def nodes_in_partition(view: View, fault: FaultRecord) -> set[str]:
    """Return the nodes that belong to any side of a network partition.

    A spare node, or a node that bridges the sides, may belong to none.
    """
    return {node for node in view.history.nodes if any(node in side for side in fault.sides)}


def disables_nodes(fault: FaultRecord) -> bool:
    """Return whether the fault stops, restarts, pauses or partitions its nodes."""
    return fault.takes_down or fault_spec(fault.kind).disables_nodes


def affected_nodes(view: View, window: FaultWindow) -> list[str]:
    """Return the nodes that a fault affects; in a partition, those outside the majority.

    In a leader-based system, a fault that leaves no majority affects all nodes.
    """
    if view.history.promises.has_leader and _removes_majority(view, window):
        return list(view.history.nodes)
    return _directly_affected_nodes(view, window.fault)


def _removes_majority(view: View, window: FaultWindow) -> bool:
    """Return whether the nodes had a majority before the fault and have none during it."""
    if not disables_nodes(window.fault):
        return False
    leader = view.cached(role_history).leader_at(window.start_ns - 1)

    def unreachable(fault: FaultRecord) -> list[str]:
        # The node in the middle of a bridge is on no side, and reaches all of them.
        if leader and fault.sides and not any(leader.node in side for side in fault.sides):
            return []
        return _directly_affected_nodes(view, fault)

    already_down = {
        node
        for other in view.faults
        if other is not window
        and disables_nodes(other.fault)
        and is_active_at(other, window.start_ns)
        for node in unreachable(other.fault)
    }
    size = len(view.history.nodes)
    both = already_down.union(unreachable(window.fault))
    return 2 * (size - len(already_down)) > size >= 2 * (size - len(both))


def is_active_at(window: FaultWindow, at_ns: int) -> bool:
    """Return whether a fault is in effect at ``at_ns``; always False for instantaneous faults."""
    return not window.fault.momentary and window.start_ns <= at_ns < window.end_ns


def _directly_affected_nodes(view: View, fault: FaultRecord) -> list[str]:
    if not fault.sides:
        return fault.nodes
    nodes = nodes_in_partition(view, fault)
    apart = (nodes.intersection(side) for side in fault.sides)
    return sorted(nodes.difference(*(side for side in apart if 2 * len(side) > len(nodes))))


def count_elections(view: View, start_ns: int, end_ns: int, last_term: int) -> Leadership:
    """Count the elections between ``start_ns`` and ``end_ns``; ``last_term`` is the prior term."""

    def events_between(name: str) -> list[NodeEvent]:
        return [event for event in view.events_named(name) if start_ns < event.time_ns < end_ns]

    candidacies = events_between("election_started")
    started_terms = [
        event.number("term") for event in candidacies if not event.fields.get("pre_vote")
    ]
    reported_terms = [event.number("term") for event in events_between("role_changed")]
    turns = view.cached(role_history).elections()
    return Leadership(
        elections=len(started_terms),
        needless=sum(_is_unnecessary_election(view, event) for event in candidacies),
        pre_votes=len(candidacies) - len(started_terms),
        split_votes=len(set(started_terms) - {turn.term for turn in turns}),
        terms=max([0, *(term - last_term for term in started_terms + reported_terms)]),
        changes=sum(start_ns < turn.at_ns < end_ns for turn in turns),
    )


def leadership(view: View) -> Leadership | None:
    """Return election counts for the load phase; None for a system without a leader."""
    history = view.history
    if not history.promises.has_leader:
        return None
    turns = [
        turn for node_turns in view.cached(role_history).changes.values() for turn in node_turns
    ]
    before = max((turn.term for turn in turns if turn.at_ns <= history.load_start_ns), default=0)
    return count_elections(view, history.load_start_ns, history.load_end_ns, before)


def _is_unnecessary_election(view: View, event: NodeEvent) -> bool:
    leaders = [turn for turn in view.cached(role_history).elections() if turn.at_ns < event.time_ns]
    if event.fields.get("pre_vote") or not leaders:
        return False
    return not any(
        _ends_leadership(view, window, leaders[-1])
        for window in view.faults
        if window.overlaps(leaders[-1].at_ns, event.time_ns)
    )


def _ends_leadership(view: View, window: FaultWindow, leader: RoleChange) -> bool:
    spec = fault_spec(window.fault.kind)
    if spec.hands_over and not spec.removes_member:
        return True  # a transfer applies to the current leader, whichever node it names
    affected = affected_nodes(view, window)
    hits_node = spec.scope is FaultScope.NODES and not spec.skews_clock
    if leader.node in affected and (hits_node or spec.hands_over or spec.partitions):
        return True
    may_take_majority = leader.node in affected or 2 * len(affected) >= len(view.history.nodes)
    return may_take_majority and not _was_in_contact(view, window, leader)


def _was_in_contact(view: View, window: FaultWindow, leader: RoleChange) -> bool:
    """Return whether a leader committed a write or learned of a later term during a fault.

    Without writes, a read counts. Without any request, nothing shows that the leader was isolated.
    """
    for change in view.cached(role_history).changes[leader.node]:
        has_learned = change.role == "follower" and change.term > leader.term
        if has_learned and window.start_ns < change.at_ns < window.end_ns:
            return True
    requests = view.columns
    sent = (requests.invoke >= window.start_ns) & (requests.invoke < window.end_ns)
    if not sent.any():
        return True
    if (sent & requests.write).any():
        sent &= requests.write
    positions = np.flatnonzero(sent & requests.ok & (requests.complete < window.end_ns))
    return any(requests.operations[position].node == leader.node for position in positions)


def lease_periods(view: View) -> list[LeasePeriod]:
    periods: list[LeasePeriod] = []
    active: dict[str, LeasePeriod] = {}
    for event in view.events_named("lease_changed"):
        # Later events are those of the cluster being stopped.
        if event.time_ns > view.history.settle_end_ns:
            break
        before = active.pop(event.node, None)
        if before is not None:
            _end_lease(view, before, event)
        if event.fields.get("held"):
            active[event.node] = LeasePeriod(event.node, event.number("term"), event.time_ns)
            periods.append(active[event.node])
    for lease in active.values():
        _end_lease(view, lease, None)
    return periods


def _end_lease(view: View, lease: LeasePeriod, event: NodeEvent | None) -> None:
    """Record when and why ``lease`` ended: its node stopped, or reported the change ``event``."""
    until_ns = view.history.settle_end_ns if event is None else event.time_ns
    for turn in view.cached(role_history).changes.get(lease.node, []):
        if turn.role == DOWN and lease.start_ns < turn.at_ns <= until_ns:
            lease.end_ns, lease.why = turn.at_ns, "the node stopped"
            return
    if event is not None:
        renewed = "replaced by a new lease" if event.fields.get("held") else ""
        lease.end_ns, lease.why = event.time_ns, str(event.fields.get("reason") or renewed)


def standby_events(view: View) -> list[StandbyEvent]:
    """Return the primaries' reports on their standbys since the load began, in time order.

    A primary that stops waiting for standbys acknowledges writes that are on one disk only.
    """
    history = view.history
    return [
        StandbyEvent(
            event.node,
            event.time_ns,
            phrases.describe_event(event),
            asynchronous=event.name == "acknowledgement_changed" and not event.number("standbys"),
        )
        for event in view.events
        if event.name in ("replication_changed", "acknowledgement_changed")
        and history.load_start_ns <= event.time_ns <= history.settle_end_ns
    ]


def split_brains(view: View) -> list[SplitBrain]:
    """Return each period in which two leaders both acknowledged writes, in time order."""
    promises = view.history.promises
    if not promises.has_leader or promises.forwards:
        return []  # the responding node need not be the leader
    acknowledged: dict[tuple[str, int], list[Operation]] = {}  # key: (node, term); sorted by end
    for write in sorted(view.writes.values(), key=by_completion):
        if write.outcome is Outcome.OK and write.node is not None:
            acknowledged.setdefault((write.node, write.term or 0), []).append(write)
    lost_ids = {write.write_id for write in view.cached(lost_writes)}
    overlaps = []
    for (old, old_term), old_writes in acknowledged.items():
        for (new, new_term), new_writes in acknowledged.items():
            begun_ns = end_ns(new_writes[0])
            late = [write for write in old_writes if write.invoke_ns > begun_ns]
            later = (new_term, begun_ns) > (old_term, end_ns(old_writes[0]))
            if new == old or not later or not late:
                continue
            until_ns = end_ns(late[-1])
            lost = [write.write_id or "" for write in late if write.write_id in lost_ids]
            is_exact = view.cached(find_lost_writes).is_complete or len(lost) == len(late)
            overlaps.append(
                SplitBrain(
                    old=old,
                    old_term=old_term,
                    new=new,
                    new_term=new_term,
                    start_ns=begun_ns,
                    end_ns=until_ns,
                    old_writes=len(late),
                    new_writes=sum(end_ns(write) <= until_ns for write in new_writes),
                    lost_count=len(lost),
                    lost=lost[:LOST_MAX],
                    lower_bounds=[] if is_exact else ["lost_count"],
                )
            )
    return sorted(overlaps, key=lambda overlap: overlap.start_ns)
