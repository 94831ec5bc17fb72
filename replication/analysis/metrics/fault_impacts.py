"""The outages, the lost writes and the recovery of each single fault."""

from collections import Counter
from collections.abc import Sequence

from replication.analysis.checks.disruptions import data_losing_faults
from replication.analysis.checks.loss_causes import LossCause
from replication.analysis.checks.lost_writes import find_lost_writes
from replication.analysis.checks.overwrites import last_read_times_ns
from replication.analysis.metrics.availability.failover import recovery_step
from replication.analysis.metrics.availability.outages import load_outages
from replication.analysis.metrics.data.losses import classify_losses
from replication.analysis.records.impacts import FaultImpact
from replication.analysis.records.service import Failover, StepName
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import FaultWindow, View, end_ns
from replication.history import Operation
from replication.plan.fault_kinds import fault_spec
from replication.plan.metrics import READ, WRITE


def fault_impacts(view: View, failovers: Sequence[Failover]) -> list[FaultImpact]:
    """Return the figures of each injected fault. A lost write counts for at most one."""
    by_fault = {failover.fault: failover for failover in failovers}
    lost: Counter[int] = Counter()
    for write in view.cached(classify_losses).lost:
        if losing := _losing_fault(view, write, by_fault):
            lost[losing.fault.number] += 1
    impacts = []
    for window in view.faults:
        impact = FaultImpact(window.fault.number)
        _record_outages(view, window, impact)
        _record_recovery(view, window, by_fault.get(impact.fault), impact)
        if view.cached(versions_identify_writes):
            impact.lost_writes = lost[impact.fault]
            if not view.cached(find_lost_writes).is_complete:
                impact.lower_bounds.append("lost_writes")
        impacts.append(impact)
    return impacts


def _record_outages(view: View, window: FaultWindow, impact: FaultImpact) -> None:
    for kind in (WRITE, READ):
        if whole_run := view.cached(load_outages).get(f"{kind}s"):
            outages = whole_run.overlapping(window.start_ns, window.end_ns)
            setattr(impact, f"{kind}_outage_ns", outages.longest_ns)
            setattr(impact, f"{kind}_failed_gap_ns", outages.longest_failed_gap_ns)
            if outages.is_open:
                impact.lower_bounds.append(f"{kind}_outage_ns")


def _record_recovery(
    view: View, window: FaultWindow, failover: Failover | None, impact: FaultImpact
) -> None:
    if failover is None:
        step = recovery_step(view, window)
    else:
        [step] = [step for step in failover.steps if step.name == StepName.RECOVERED]
    impact.recovery_ns = step.after_fault_ns
    if step.lower_bounds:
        impact.lower_bounds.append("recovery_ns")


def _losing_fault(
    view: View, write: Operation, failovers: dict[int, Failover]
) -> FaultWindow | None:
    """Return the fault in which a write was lost, or None if no fault explains the loss.

    A write is often acknowledged before the fault that loses it, and even during another one.
    So it counts for the fault that erased its copies, skewed a clock or deposed its leader, and
    only otherwise for the fault during which it was written.
    """
    cause = view.cached(classify_losses).causes[write.index]
    if cause == LossCause.LOST_DISK and (erasing := _erasing_fault(view, write)):
        return erasing
    begun = [window for window in view.faults if window.start_ns <= end_ns(write)]
    if cause == LossCause.CLOCK_SKEW:
        skews = [window for window in begun if fault_spec(window.fault.kind).skews_clock]
        return skews[-1] if skews else None
    for window in view.faults:
        failover = failovers.get(window.fault.number)
        if failover is not None and failover.old_leader is not None:
            # A deposed leader may acknowledge writes until it learns of its successor.
            rejoined_ns = max(window.end_ns, failover.old_leader_returned_ns or 0)
            if failover.old_leader == write.node and write.invoke_ns <= rejoined_ns:
                return window
    active = [window for window in begun if window.end_ns >= write.invoke_ns]
    return active[-1] if active else None


def _erasing_fault(view: View, write: Operation) -> FaultWindow | None:
    """Return the first fault after a write's last read by which its known copies were erased."""
    stored_ns = view.cached(last_read_times_ns).get(write.write_id or "", write.invoke_ns)
    holders = {*write.replicas} or {write.node or ""}
    last = None
    for window in view.cached(data_losing_faults):
        if window.end_ns >= stored_ns:
            last = window
            holders -= {*window.fault.nodes}
            if not holders:
                break
    return last
