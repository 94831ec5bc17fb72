"""How clients and request routing affected a side's results."""

from statistics import median

from replication.analysis.view import View
from replication.errors import QuorumUnreachable
from replication.history import FaultRecord, Operation, Outcome
from replication.plan.client_policy import REFUSALS
from replication.protocol import MILLISECOND_NS, Family

# A request is slow if it takes longer than SLOW_FACTOR times the median before the fault plus
# SLOW_MARGIN_NS.
SLOW_FACTOR = 2
SLOW_MARGIN_NS = 10 * MILLISECOND_NS
TAIL_FRACTION = 0.01  # fewer slow requests do not reach the 99th percentile


def effective_policy(view: View) -> dict[str, str]:
    """Return the side's client policy, less the handling of quorum refusals if there were none."""
    policy = dict(view.history.client_policy)
    refused = any(operation.error == QuorumUnreachable.__name__ for operation in view.operations)
    if view.history.family == Family.LEADERLESS and not refused:
        policy.pop(REFUSALS, None)
    return policy


def tail_latency_causes(view: View) -> list[str]:
    """Return a sentence for each disk fault that explains a quorum store's tail latency.

    A quorum is expected to mask a slow replica, so a reader needs to know when it does not.
    """
    if not any(operation.replicas for operation in view.operations):
        return []
    faults = [
        fault
        for fault in view.history.faults
        if fault.kind == "disk" and fault.effective and not fault.takes_down
    ]
    return [cause for fault in faults if (cause := _slow_disk_cause(view, fault))]


def _slow_disk_cause(view: View, fault: FaultRecord) -> str | None:
    start_ns, end_ns = fault.injected_ns or 0, fault.healed_ns or view.history.load_end_ns
    baseline_ns = [
        _latency_ns(operation)
        for operation in view.operations
        if operation.outcome is Outcome.OK and operation.intended_ns < start_ns
    ]
    if not baseline_ns:
        return None
    limit_ns = SLOW_FACTOR * median(baseline_ns) + SLOW_MARGIN_NS
    during = [
        operation for operation in view.operations if start_ns <= operation.intended_ns < end_ns
    ]
    slow = [operation for operation in during if _latency_ns(operation) > limit_ns]
    if len(slow) <= TAIL_FRACTION * len(during):
        return None
    nodes = set(fault.nodes)
    routed = quorum = queued = 0
    for operation in slow:
        waited_ns = operation.invoke_ns - operation.intended_ns
        if 2 * waited_ns > _latency_ns(operation):
            queued += 1
        elif nodes & {operation.node, operation.first_node}:
            routed += 1
        elif nodes & set(operation.replicas):
            quorum += 1
    if routed + quorum <= (len(slow) - queued) / 2:
        return None
    names = " or ".join(fault.nodes)
    counts = {
        f"went through {names}, which replies only after its own disk sync": routed,
        f"needed {names} for their quorum": quorum,
        "queued behind their client's previous request": queued,
    }
    counts["had another cause"] = len(slow) - sum(counts.values())
    causes = "; ".join(f"{count:,} {cause}" for cause, count in counts.items() if count)
    return (
        f"{len(slow):,} of {len(during):,} requests took over {limit_ns / MILLISECOND_NS:.0f} ms "
        f"during the disk fault: {causes}."
    )


def _latency_ns(operation: Operation) -> int:
    return (operation.complete_ns or operation.invoke_ns) - operation.intended_ns
