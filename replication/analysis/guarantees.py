"""Derives the guarantees of a run from its system's promises and from the requests it was sent.

What the requests returned plays no part, so a run that happened to lose nothing gains no guarantee.
"""

from replication.analysis.checks.freshness import covers_workload, smallest_quorums
from replication.analysis.checks.overwrites import clock_skew_start_ns
from replication.analysis.checks.sibling_choice import clients_drop_siblings
from replication.analysis.checks.transactions import prevents_lost_updates
from replication.analysis.records.guarantees import (
    UNDECLARED,
    Condition,
    Copies,
    Guarantee,
    Guarantees,
    Reason,
)
from replication.checker.verdicts import may_apply_write_twice, versions_identify_writes
from replication.checker.view import NEVER, View
from replication.history import OperationKind, Phase
from replication.plan.fault_kinds import fault_spec
from replication.promises import DEFAULT_LEVEL, LOCAL_LEVELS

_LEADER_LEVELS = ({"linearizable"}, {"lease"})


def derive_guarantees(view: View) -> Guarantees:
    """Return whether writes survive, racing updates are kept and reads are fresh."""
    return Guarantees(_durability(view), _updates(view), _freshness(view))


def _lacking(reason: Reason) -> Guarantee:
    return Guarantee(reasons=(reason,))


def _durability(view: View) -> Guarantee:
    promises = view.history.promises
    # A leaderless store orders its compare-and-sets by Paxos, and not by their timestamps.
    uses_paxos = promises.ordered_cas and _write_kinds(view) == {OperationKind.COMPARE_AND_SET}
    if _may_lose_unsynced_writes(view):
        return _lacking(Reason.UNSYNCED_WRITES)
    if promises.has_leader_per_key and not promises.durable:
        return _lacking(Reason.FAILOVER)
    # These stores are durable, except that a skewed clock or a purge can undo a write.
    is_conditional = promises.last_write_wins or promises.purge_after_ns is not None
    if not (promises.durable or uses_paxos or is_conditional):
        return UNDECLARED if promises.synced else _lacking(Reason.UNSYNCED_WRITES)
    if view.cached(may_apply_write_twice):
        return _lacking(Reason.RESENT_WRITES)
    conditions = []
    if promises.last_write_wins and not uses_paxos:
        if view.cached(clock_skew_start_ns) != NEVER:
            return _lacking(Reason.CLOCK_SKEW)
        conditions.append(Condition.CLOCKS_AGREE)
    if _purges_deletes(view) and not promises.durable:
        conditions.append(Condition.TIMELY_DELETES)
    if not promises.synced:
        conditions.append(Condition.NO_POWER_LOSS)
    nodes = _nodes_with_write(view, uses_paxos)
    conditions.append(Condition.EVERY_DISK if nodes == 1 else Condition.ENOUGH_DISKS)
    if nodes is None:
        return Guarantee(tuple(conditions))
    disks = min(nodes, promises.synced_copies or nodes) if promises.synced else 0
    return Guarantee(tuple(conditions), copies=Copies(nodes, disks))


def _updates(view: View) -> Guarantee:
    promises, kinds = view.history.promises, _write_kinds(view)
    if not view.cached(versions_identify_writes) or prevents_lost_updates(view):
        return Guarantee()
    is_ordered = promises.one_order or promises.ordered_cas
    if kinds == {OperationKind.COMPARE_AND_SET} and is_ordered:
        return Guarantee((Condition.ONLY_COMPARE_AND_SET,))
    if promises.keeps_siblings:
        if clients_drop_siblings(view):
            return _lacking(Reason.DROPPED_SIBLINGS)
        return Guarantee((Condition.MERGED_SIBLINGS,))
    if kinds == {OperationKind.COMPARE_AND_SET, OperationKind.DELETE} and is_ordered:
        return _lacking(Reason.UNCONDITIONAL_DELETES)
    if promises.one_order:
        return _lacking(Reason.UNCONDITIONAL_PUTS)
    return _lacking(Reason.LAST_WRITE_WINS) if promises.last_write_wins else UNDECLARED


def _freshness(view: View) -> Guarantee:
    promises = view.history.promises
    # A request's own level replaces a default of local reads.
    asks_the_leader = promises.one_order and _requested_read_levels(view) in _LEADER_LEVELS
    if not (asks_the_leader or ((promises.overlap or promises.fresh) and covers_workload(view))):
        return _lacking(_reason_for_stale_reads(view))
    if not (promises.overlap or promises.durable):
        # A read cannot return a write that the store has dropped.
        return _durability(view)
    if view.cached(may_apply_write_twice):
        return _lacking(Reason.RESENT_WRITES)
    if view.history.excess_drift:
        return _lacking(Reason.CLOCK_SKEW)
    if promises.lease_drift_max and _read_levels(view) & {"lease", "primary"}:
        return Guarantee((Condition.CLOCK_RATE,))
    return Guarantee((Condition.CLOCKS_AGREE,) if promises.last_write_wins else ())


def _reason_for_stale_reads(view: View) -> Reason:
    promises, levels = view.history.promises, _read_levels(view)
    if promises.guarantees_nothing and not promises.n and promises.synced:
        return Reason.UNDECLARED
    if promises.one_order or not promises.n:
        asks_for_weak_reads = not _requested_read_levels(view).isdisjoint(("local", "one"))
        if asks_for_weak_reads or DEFAULT_LEVEL in promises.follower_read_levels:
            return Reason.REPLICA_LAG
        if promises.has_leader_per_key and not promises.durable:
            return _durability(view).reasons[0]
        is_at_leader = "local" in levels and promises.has_leader_per_key and not promises.forwards
        return Reason.DEPOSED_LEADER if is_at_leader else Reason.REPLICA_LAG
    if 0 < promises.n_per_region < promises.n and not levels.isdisjoint(LOCAL_LEVELS):
        return Reason.REGIONAL_QUORUMS
    if sum(smallest_quorums(view)) <= promises.n:
        return Reason.PARTIAL_QUORUMS
    if not promises.strict_quorum:
        return Reason.SLOPPY_QUORUM
    if _may_lose_unsynced_writes(view):
        return Reason.UNSYNCED_WRITES
    if promises.last_write_wins and view.cached(clock_skew_start_ns) != NEVER:
        return Reason.CLOCK_SKEW
    return Reason.PURGED_TOMBSTONES if _purges_deletes(view) else Reason.UNDECLARED


def _write_kinds(view: View) -> set[OperationKind]:
    return {op.kind for op in view.operations if op.kind.is_write and not op.is_preload}


def _requested_read_levels(view: View) -> set[str | None]:
    reads = (op for op in view.operations if op.phase is not Phase.FINAL and not op.kind.is_write)
    return {read.consistency for read in reads}


def _read_levels(view: View) -> set[str]:
    return {level or view.history.promises.read_level for level in _requested_read_levels(view)}


def _nodes_with_write(view: View, uses_paxos: bool) -> int | None:
    """Return the fewest nodes that have a write when it is acknowledged; None if undeclared."""
    promises, members = view.history.promises, len(view.history.nodes)
    if members == 1:
        return 1
    if promises.n and not promises.one_order:
        if uses_paxos:
            return promises.n // 2 + 1
        quorum = smallest_quorums(view)[1]
        return min(quorum, promises.write_copies or quorum) or None
    if promises.write_copies:
        kinds = [fault_spec(fault.kind) for fault in view.history.faults]
        leaves = sum(kind.removes_member and not kind.adds_member for kind in kinds)
        # A cluster that shrinks has a smaller majority.
        majority = (members - leaves) // 2 + 1
        return min(promises.write_copies, majority) if leaves else promises.write_copies
    return None


def _purges_deletes(view: View) -> bool:
    purges = view.history.promises.purge_after_ns is not None
    return purges and OperationKind.DELETE in _write_kinds(view)


def _may_lose_unsynced_writes(view: View) -> bool:
    promises = view.history.promises
    has_power_loss = any(fault.power_loss for fault in view.history.faults)
    return promises.loses_unsynced or (has_power_loss and not promises.synced)
