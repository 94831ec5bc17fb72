"""Measures the catch-up of the only node that was down, or of its replacement.

It is the convergence time (``catch_up``) with an earlier start: the node's own. The convergence
time starts when all faults have ended, so it leaves out a catch-up that happens under a bandwidth
limit, or as a part of a membership change.
"""

from collections.abc import Collection, Mapping, Sequence

from replication.history import FaultRecord, History, NodeCatchUp
from replication.node.arrivals import SNAPSHOT, STREAMING, Arrival
from replication.node.progress import ProgressReport
from replication.plan.model import FaultKind, ResolvedFault
from replication.protocol import NodeId
from replication.running.runner.catch_up import catch_up_since


def measure_node_catch_up(
    history: History,
    reports: Sequence[ProgressReport],
    arrivals: Sequence[Arrival],
    members: Collection[NodeId],
    resolved: Mapping[int, ResolvedFault],
) -> NodeCatchUp | None:
    """Return None unless one node restarted or was replaced, and other faults only limit links."""
    injected = [fault for fault in history.faults if fault.injected_ns is not None]
    outages = [fault for fault in injected if fault.kind != FaultKind.BANDWIDTH]
    if len(outages) != 1 or len(outages[0].nodes) != 1:
        return None
    [outage] = outages
    node, start_ns = _find_start(history, outage, resolved[outage.number])
    if start_ns is None or node not in members:
        return None
    start_ns = _recovered_ns(history, reports, arrivals, node, start_ns)
    measured = catch_up_since(history, reports, members, start_ns)
    if measured is None:
        return None
    progress, missed = measured
    # During an unfinished replacement, the new node need not count as a replica yet.
    if outage.healed_ns is None and progress.is_complete:
        return None
    result = NodeCatchUp(node, progress, [write.index for write in missed])
    _add_bytes(result, history, arrivals, start_ns)
    limits = [
        (rule.bytes_per_s, fault.healed_ns)
        for fault in injected
        if _is_active(fault, start_ns)
        for rule in resolved[fault.number].links
        if rule.destination == node
    ]
    if limits:
        result.link_bytes_per_s, result.limit_end_ns = min(limits, key=lambda limit: limit[0])
    return result


def _add_bytes(
    catch_up: NodeCatchUp, history: History, arrivals: Sequence[Arrival], start_ns: int
) -> None:
    """Add the data that arrived at the node during its catch-up, except for new writes.

    Peers may go on sending earlier data that the node already has. That is counted separately, up
    to the final reads.
    """
    new_writes = {op.write_id for op in history.operations if op.invoke_ns > start_ns}
    sizes = catch_up.bytes_by_mechanism
    for time_ns, receiver, parts in arrivals:
        if receiver != catch_up.node or not start_ns <= time_ns <= history.settle_end_ns:
            continue
        for mechanism, size, write_ids in parts:
            if write_ids and new_writes.issuperset(write_ids):
                continue
            is_earlier_write = bool(write_ids) and new_writes.isdisjoint(write_ids)
            if time_ns <= catch_up.progress.end_ns:
                sizes[mechanism] = sizes.get(mechanism, 0) + size
            elif is_earlier_write or mechanism in (SNAPSHOT, STREAMING):
                catch_up.late_bytes += size


def _find_start(
    history: History, outage: FaultRecord, resolved: ResolvedFault
) -> tuple[NodeId, int | None]:
    """Return the node that has to catch up, and when it started; None if it never did."""
    if outage.kind != FaultKind.REPLACE:
        return outage.nodes[0], outage.healed_ns if outage.takes_down else None
    spare = resolved.planned.spare
    starts = (event for event in history.events if event.name == "node_started")
    return spare, next((event.time_ns for event in starts if event.node == spare), None)


def _recovered_ns(
    history: History,
    reports: Sequence[ProgressReport],
    arrivals: Sequence[Arrival],
    node: NodeId,
    ready_ns: int,
) -> int:
    """Return when the node had read its disk, and could receive data.

    The runner sees only at ``ready_ns`` that a real process is up, and its peers may be faster.
    """
    started_ns = ready_ns
    for event in history.events:
        if event.name == "node_started" and event.node == node and event.time_ns <= ready_ns:
            started_ns = event.time_ns

    def first_ns(records: Sequence[Arrival | ProgressReport]) -> int:
        times_ns = (at_ns for at_ns, name, _ in records if name == node and at_ns >= started_ns)
        return min([ready_ns, *times_ns])

    # A node reports what is on its disk before it receives anything, unless the disk has no data.
    reported_ns = first_ns(reports)
    return reported_ns if reported_ns < first_ns(arrivals) else started_ns


def _is_active(fault: FaultRecord, at_ns: int) -> bool:
    has_begun = fault.injected_ns is not None and fault.injected_ns <= at_ns
    return has_begun and (fault.healed_ns is None or at_ns < fault.healed_ns)
