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
from replication.analysis.tolerance import (
    conditions_of,
    nodes_with_write,
    purges_deletes,
    read_levels,
    requested_read_levels,
    uses_paxos,
    write_kinds,
)
from replication.checker.verdicts import may_apply_write_twice, versions_identify_writes
from replication.checker.view import NEVER, View
from replication.history import OperationKind
from replication.promises import DEFAULT_LEVEL, LOCAL_LEVELS

_LEADER_LEVELS = ({"linearizable"}, {"lease"})


def derive_guarantees(view: View) -> Guarantees:
    """Return whether writes survive, racing updates are kept and reads are fresh."""
    return Guarantees(_durability(view), _updates(view), _freshness(view))


def _lacking(reason: Reason) -> Guarantee:
    return Guarantee(reasons=(reason,))


def _durability(view: View) -> Guarantee:
    promises = view.history.promises
    if _may_lose_unsynced_writes(view):
        return _lacking(Reason.UNSYNCED_WRITES)
    if promises.has_leader_per_key and not promises.durable:
        return _lacking(Reason.FAILOVER)
    # These stores are durable, except that a skewed clock or a purge can undo a write.
    is_conditional = promises.last_write_wins or promises.purge_after_ns is not None
    if not (promises.durable or uses_paxos(view) or is_conditional):
        return UNDECLARED if promises.synced else _lacking(Reason.UNSYNCED_WRITES)
    if view.cached(may_apply_write_twice):
        return _lacking(Reason.RESENT_WRITES)
    conditions, nodes = conditions_of(view, "durability"), nodes_with_write(view)
    if Condition.CLOCKS_AGREE in conditions and view.cached(clock_skew_start_ns) != NEVER:
        return _lacking(Reason.CLOCK_SKEW)
    if nodes is None:
        return Guarantee(conditions)
    disks = min(nodes, promises.synced_copies or nodes) if promises.synced else 0
    return Guarantee(conditions, copies=Copies(nodes, disks))


def _updates(view: View) -> Guarantee:
    promises, kinds = view.history.promises, view.cached(write_kinds)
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
    asks_the_leader = promises.one_order and view.cached(requested_read_levels) in _LEADER_LEVELS
    if not (asks_the_leader or ((promises.overlap or promises.fresh) and covers_workload(view))):
        return _lacking(_reason_for_stale_reads(view))
    if not (promises.overlap or promises.durable):
        # A read cannot return a write that the store has dropped.
        return _durability(view)
    if view.cached(may_apply_write_twice):
        return _lacking(Reason.RESENT_WRITES)
    if view.history.excess_drift:
        return _lacking(Reason.CLOCK_SKEW)
    return guaranteed_check(view, "freshness")


def guaranteed_check(view: View, check: str) -> Guarantee:
    """Return the guarantee of a check other than durability, if the system gives it."""
    conditions = conditions_of(view, check)
    return Guarantee(tuple(each for each in conditions if each is not Condition.ENOUGH_DISKS))


def _reason_for_stale_reads(view: View) -> Reason:
    promises, levels = view.history.promises, read_levels(view)
    if promises.guarantees_nothing and not promises.n and promises.synced:
        return Reason.UNDECLARED
    if promises.one_order or not promises.n:
        asks_for_weak_reads = not view.cached(requested_read_levels).isdisjoint(("local", "one"))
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
    return Reason.PURGED_TOMBSTONES if purges_deletes(view) else Reason.UNDECLARED


def _may_lose_unsynced_writes(view: View) -> bool:
    promises = view.history.promises
    has_power_loss = any(fault.power_loss for fault in view.history.faults)
    return promises.loses_unsynced or (has_power_loss and not promises.synced)
