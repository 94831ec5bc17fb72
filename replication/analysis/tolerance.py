"""The conditions of guarantees: the faults that a system does not claim to survive.

No system keeps its data if enough disks are lost, and a lease is only as good as the clocks. A
violation after such a fault is a result, but not a defect. A check that passes all the same passes.

``_TOLERANCES`` has each condition once. It gives both the conditions that a report prints next to a
guarantee and the faults that excuse a violation, so no check has an excuse that the reports omit.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from replication.analysis.checks import (
    causal,
    convergence,
    durability,
    freshness,
    sequential,
    sessions,
)
from replication.analysis.records.guarantees import Condition
from replication.checker.findings import Finding, Witness
from replication.checker.linearizability import keys as linearizability
from replication.checker.view import FaultWindow, View, end_ns
from replication.history import OperationKind, Phase
from replication.plan.fault_kinds import fault_spec

# A witness of these checks includes the read that was wrong.
_READ_CHECKS = {
    check.name
    for check in (
        *(linearizability.CHECK, sequential.CHECK, causal.CHECK),
        *(*sessions.CHECKS, freshness.CHECK),
    )
}


def conditions_of(view: View, check: str) -> tuple[Condition, ...]:
    """Return what the machines must do for a check to hold, if the system guarantees it."""
    return tuple(each.condition for each in _TOLERANCES if each.applies(view, check))


def fault_beyond_tolerance(view: View, findings: Iterable[Finding]) -> str:
    """Return the excluded fault after which a check failed or the cluster stopped, or ""."""
    faults = [finding.beyond_tolerance for finding in findings]
    if view.history.problems:
        # A node that finds its log contradicted stops, as etcd does.
        faults += _power_loss(view, ""), _disk_losses(view, "")
    return next(filter(None, faults), "")


def excluding_fault(view: View, violated: Finding) -> str:
    """Return the fault beyond the system's tolerance that may explain a violation, or ""."""
    check = violated.check
    witnesses = violated.witnesses if check in _READ_CHECKS else ()
    applying = (each for each in _TOLERANCES if each.applies(view, check))
    return next(filter(None, (each.excess(view, check, witnesses) for each in applying)), "")


def write_kinds(view: View) -> set[OperationKind]:
    return {op.kind for op in view.operations if op.kind.is_write and not op.is_preload}


def requested_read_levels(view: View) -> set[str | None]:
    reads = (op for op in view.operations if op.phase is not Phase.FINAL and not op.kind.is_write)
    return {read.consistency for read in reads}


def read_levels(view: View) -> set[str]:
    default = view.history.promises.read_level
    return {level or default for level in view.cached(requested_read_levels)}


def uses_paxos(view: View) -> bool:
    """Return whether a leaderless store orders all writes by Paxos, and not by their timestamps."""
    only_compares = view.cached(write_kinds) == {OperationKind.COMPARE_AND_SET}
    return view.history.promises.ordered_cas and only_compares


def purges_deletes(view: View) -> bool:
    purges = view.history.promises.purge_after_ns is not None
    return purges and OperationKind.DELETE in view.cached(write_kinds)


def nodes_with_write(view: View) -> int | None:
    """Return the fewest nodes that have a write when it is acknowledged; None if undeclared."""
    promises, members = view.history.promises, len(view.history.nodes)
    if members == 1:
        return 1
    if promises.n and not promises.one_order:
        if uses_paxos(view):
            return promises.n // 2 + 1
        quorum = view.cached(freshness.smallest_quorums)[1]
        return min(quorum, promises.write_copies or quorum) or None
    if promises.write_copies:
        kinds = [fault_spec(fault.kind) for fault in view.history.faults]
        leaves = sum(kind.removes_member and not kind.adds_member for kind in kinds)
        # A cluster that shrinks has a smaller majority.
        majority = (members - leaves) // 2 + 1
        return min(promises.write_copies, majority) if leaves else promises.write_copies
    return None


def _needs_data(view: View, check: str) -> bool:
    # Replicas that merge their versions converge whatever they have forgotten. Logs need not.
    return check != convergence.CHECK.name or view.history.promises.one_order


def _needs_agreeing_clocks(view: View, check: str) -> bool:
    promises = view.history.promises
    if not (promises.last_write_wins and _needs_data(view, check)):
        return False
    if check in _READ_CHECKS:
        # A store with causal consistency has hybrid clocks.
        return check == freshness.CHECK.name or not promises.causal
    return not uses_paxos(view)


def _needs_clock_rate(view: View, check: str) -> bool:
    history = view.history
    has_lease = history.promises.lease_drift_max and read_levels(view) & {"lease", "primary"}
    return check in _READ_CHECKS and bool(has_lease or history.excess_drift)


def _needs_tombstones(view: View, check: str) -> bool:
    return purges_deletes(view) and not view.history.promises.durable and _needs_data(view, check)


def _needs_power(view: View, check: str) -> bool:
    return not view.history.promises.synced and _needs_data(view, check)


def _needs_every_disk(view: View, check: str) -> bool:
    """Return whether one wiped disk can violate a check while all other nodes are healthy."""
    promises = view.history.promises
    has_quorums = promises.n and not promises.one_order
    if check in _READ_CHECKS and has_quorums and view.cached(freshness.smallest_quorums)[0] == 1:
        return True  # the empty replica answers alone
    return _needs_data(view, check) and nodes_with_write(view) == 1


def _needs_enough_disks(view: View, check: str) -> bool:
    return not _needs_every_disk(view, check)


def _excess_drift(view: View, check: str, witnesses: Iterable[Witness]) -> str:
    return view.history.excess_drift


def _power_loss(view: View, check: str, witnesses: Iterable[Witness] = ()) -> str:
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


class _Tolerance(NamedTuple):
    condition: Condition
    applies: Callable[[View, str], bool]  # to the check of this name, with the run's settings
    # Describes the fault of a run that broke the condition, or returns "". The default suits the
    # conditions whose faults withdraw the guarantee before the run (see ``plan.guarantees``).
    excess: Callable[[View, str, Sequence[Witness]], str] = lambda *_: ""


_TOLERANCES = (
    _Tolerance(Condition.CLOCKS_AGREE, _needs_agreeing_clocks),
    _Tolerance(Condition.CLOCK_RATE, _needs_clock_rate, _excess_drift),
    _Tolerance(Condition.TIMELY_DELETES, _needs_tombstones),
    _Tolerance(Condition.NO_POWER_LOSS, _needs_power, _power_loss),
    _Tolerance(Condition.EVERY_DISK, _needs_every_disk, _disk_losses),
    _Tolerance(Condition.ENOUGH_DISKS, _needs_enough_disks, _disk_losses),
)
