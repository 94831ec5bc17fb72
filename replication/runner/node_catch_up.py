"""Measures the catch-up of the only node that was down, or of its replacement.

It is the convergence time (``catch_up``) with an earlier start: the node's own. The convergence
time starts when all faults have ended, so it leaves out a catch-up that happens under a bandwidth
limit, or as a part of a membership change.
"""

from collections.abc import Collection, Mapping, Sequence

from replication.history import FaultRecord, History, NodeCatchUp
from replication.node.progress import ProgressReport
from replication.plan.model import FaultKind, ResolvedFault
from replication.protocol import NodeId
from replication.runner.catch_up import catch_up_since


def measure_node_catch_up(
    history: History,
    reports: Sequence[ProgressReport],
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
    measured = catch_up_since(history, reports, members, start_ns)
    if measured is None:
        return None
    progress, missed = measured
    # During an unfinished replacement, the new node need not count as a replica yet.
    if outage.healed_ns is None and progress.is_complete:
        return None
    result = NodeCatchUp(node, progress, [write.index for write in missed])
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


def _find_start(
    history: History, outage: FaultRecord, resolved: ResolvedFault
) -> tuple[NodeId, int | None]:
    """Return the node that has to catch up, and when it started; None if it never did."""
    if outage.kind != FaultKind.REPLACE:
        return outage.nodes[0], outage.healed_ns if outage.takes_down else None
    spare = resolved.planned.spare
    starts = (event for event in history.events if event.name == "node_started")
    return spare, next((event.time_ns for event in starts if event.node == spare), None)


def _is_active(fault: FaultRecord, at_ns: int) -> bool:
    has_begun = fault.injected_ns is not None and fault.injected_ns <= at_ns
    return has_begun and (fault.healed_ns is None or at_ns < fault.healed_ns)
