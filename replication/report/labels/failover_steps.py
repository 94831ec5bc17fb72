"""Says what became of the leader in one fault: it stayed, regained its role, or was replaced."""

from replication.analysis.findings import SideFindings
from replication.analysis.records.service import Failover, FailoverStep, SplitBrain, StepName
from replication.protocol import Family
from replication.report.documents.formats import format_time
from replication.wording.amounts import format_duration_ns
from replication.wording.phrases import pluralize


def observed_steps(failover: Failover) -> dict[str, FailoverStep]:
    """Return the steps that occurred, by name."""
    return {step.name: step for step in failover.steps if step.at_ns is not None}


def downtime_before_detection_ns(side: SideFindings, failover: Failover) -> int:
    """Return for how long no node ran that could have detected the leader's failure."""
    detected = observed_steps(failover).get(StepName.DETECTED)
    for fault in side.faults:
        if detected and fault.number == failover.fault and fault.injected_ns is not None:
            return (detected.at_ns or 0) - fault.injected_ns - (detected.after_fault_ns or 0)
    return 0


def successor(side: SideFindings, failover: Failover) -> str | None:
    """Return the node that replaced the leader; None if none did, or the same one was elected."""
    elected = observed_steps(failover).get(StepName.ELECTED)
    if elected is None or side.has_several_leaders:
        return None
    for period in side.roles:
        if period.role == "leader" and period.start_ns == elected.at_ns:
            return None if period.node == failover.old_leader else period.node
    return "a new leader"


def describe_failover(side: SideFindings, failover: Failover) -> str:
    """Return what a side did about a fault, with times that count from the fault."""
    steps, old = observed_steps(failover), failover.old_leader
    after = {name: format_duration_ns(step.after_fault_ns) for name, step in steps.items()}
    if failover.left_the_leader_alone:
        return "No failover: the fault did not affect a leader."
    if old is None or side.has_several_leaders:
        text = "No failover: there is no leader to replace."
        if side.family == Family.LEADER:
            text = "There is no single leader, so no failover is traced."
        if StepName.DETECTED in after:
            text += f" A node detected the failure after {after[StepName.DETECTED]}."
        return text
    if new := successor(side, failover):
        text = f"Failover from {old} to {new} after {after[StepName.ELECTED]}."
        if failover.took_the_majority:
            text += f" {old} had not failed, but had lost its majority."
        return text
    if StepName.ELECTED not in after and (leader := _next_leader(side, failover)):
        return f"The leader was {old}, and the next one was {leader}."
    text = f"No failover: no other node replaced the leader {old}."
    if failover.took_the_majority:
        text = f"No failover: the leader {old} did not fail, but lost its majority."
    if StepName.ELECTED in after:
        text += f" It regained its role after {after[StepName.ELECTED]}."
    return text


def _next_leader(side: SideFindings, failover: Failover) -> str | None:
    """Return another node that became leader between this fault and the next.

    That is no step of the failover if its term was not higher, as after the loss of all disks.
    """
    starts_ns = {fault.number: fault.injected_ns or 0 for fault in side.faults}
    start_ns = starts_ns.get(failover.fault, 0)
    end_ns = min((ns for ns in starts_ns.values() if ns > start_ns), default=side.load_end_ns)
    for period in sorted(side.roles, key=lambda period: period.start_ns):
        is_other_leader = period.role == "leader" and period.node != failover.old_leader
        if is_other_leader and start_ns < period.start_ns < end_ns:
            return period.node
    return None


def describe_split_brain(side: SideFindings, split: SplitBrain) -> str:
    start, end = (format_time(ns, side.load_start_ns) for ns in (split.start_ns, split.end_ns))
    lost = f"and lost {split.lost_count:,} of them"
    if split.lower_bounds and split.lost_count:
        lost = f"and lost at least {split.lost_count:,} of them"
    elif split.lower_bounds:
        lost = "and the reads don't show whether they survived"
    text = (
        f"Split brain in {side.title}: from {start} to {end}, both {split.old} and {split.new} "
        f"acted as leader. In that time the old leader {split.old} acknowledged "
        f"{pluralize(split.old_writes, 'write')}, {lost}."
    )
    if (side.conflicts.lost_count or 0) > split.lost_count:
        text += " The run's total also has the writes that were lost outside this split brain."
    return text
