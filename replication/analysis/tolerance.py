"""The conditions of guarantees: the faults that a system does not claim to survive.

No system keeps its data if enough disks are lost, and a lease is only as good as the clocks. A
violation after such a fault is a result, but not a defect. A check that passes all the same passes.
"""

from collections.abc import Iterable

from replication.analysis.checks import (
    causal,
    convergence,
    durability,
    freshness,
    sequential,
    sessions,
)
from replication.checker.findings import Finding, Witness
from replication.checker.linearizability import keys as linearizability
from replication.checker.view import FaultWindow, View, end_ns
from replication.plan.fault_kinds import fault_spec

# A witness of these checks includes the read that was wrong.
_READ_CHECKS = {
    check.name
    for check in (
        *(linearizability.CHECK, sequential.CHECK, causal.CHECK),
        *(*sessions.CHECKS, freshness.CHECK),
    )
}


def fault_beyond_tolerance(view: View, findings: Iterable[Finding]) -> str:
    """Return the excluded fault after which a check failed or the cluster stopped, or ""."""
    faults = [finding.beyond_tolerance for finding in findings]
    if view.history.problems:
        # A node that finds its log contradicted stops, as etcd does.
        faults += _power_loss(view), _disk_losses(view, "")
    return next(filter(None, faults), "")


def excluding_fault(view: View, violated: Finding) -> str:
    """Return the fault beyond the system's tolerance that may explain a violation, or ""."""
    is_about_reads = violated.check in _READ_CHECKS
    if is_about_reads and view.history.excess_drift:
        return view.history.excess_drift
    witnesses = violated.witnesses if is_about_reads else ()
    # Replicas that merge their versions converge whatever they have forgotten. Logs need not.
    must_hold = violated.check == convergence.CHECK.name and not view.history.promises.one_order
    if not must_hold and (power_loss := _power_loss(view, witnesses)):
        return power_loss
    return _disk_losses(view, violated.check, witnesses)


def _power_loss(view: View, witnesses: Iterable[Witness] = ()) -> str:
    """Describe a power loss if writes were not synced, and no witness precedes the first."""
    losses = [window for window in view.faults if window.fault.power_loss]
    if not losses or view.history.promises.synced:
        return ""
    if any(_ends_before(view, witness, losses[0].start_ns) for witness in witnesses):
        return ""
    return "a power loss without fsync"


def _disk_losses(view: View, check: str, witnesses: Iterable[Witness] = ()) -> str:
    """Describe the lost disks if they are too many, and no witness precedes the first."""
    losses = [window for window in view.faults if fault_spec(window.fault.kind).loses_data]
    lost = {node for window in losses for node in window.fault.nodes}
    if len(lost) <= _tolerated_disk_losses(view, check, losses):
        return ""
    if any(_ends_before(view, witness, losses[0].start_ns) for witness in witnesses):
        return ""
    disks = "its disk" if len(lost) == 1 else "their disks"
    return f"{len(lost)} of {len(view.history.nodes)} nodes lost {disks}"


def _tolerated_disk_losses(view: View, check: str, losses: list[FaultWindow]) -> int:
    """Return how many nodes may lose their disks before a property is no longer guaranteed."""
    history, tolerance = view.history, view.history.wipe_tolerance
    if tolerance is None:
        return len({*history.nodes, *(node for each in losses for node in each.fault.nodes)})
    # A request may ask for fewer copies than the settings do.
    writes = (operation for operation in view.operations if operation.kind.is_write)
    copies = {history.promises.w, *(len(write.replicas) for write in writes)} - {0}
    removals = [window for window in losses if fault_spec(window.fault.kind).removes_member]
    if removals == losses and 1 not in copies:
        # A replaced node takes with it only the writes that it alone has acknowledged.
        return len(removals)
    limits = {
        durability.CHECK.name: min([tolerance.durability, *(count - 1 for count in copies)]),
        convergence.CHECK.name: tolerance.convergence,
    }
    return max(tolerance.every_guarantee, limits.get(check, 0))


def _ends_before(view: View, witness: Witness, at_ns: int) -> bool:
    ends_ns = [end_ns(view.by_index[index]) for index in witness.operations]
    return bool(ends_ns) and max(ends_ns) < at_ns
