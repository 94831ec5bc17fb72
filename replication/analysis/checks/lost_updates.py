"""Lost updates: acknowledged read-modify-writes that another one replaced without having seen them.

A single node loses them too (Berenson et al. 1995, P4). An update lives on in the writes that had
read it, so it is *missing* if no final version descends from it: a list would lack it. A missing
update is a lost update unless it is a lost write (``lost_writes``).

If the nodes don't report their versions, reads may prove neither (``proven_losses``,
``overwrites``). Such an update is *unexplained*. But if the store guarantees durability, a race
across a failover is a lost update too, unless a disk lost data or another loss is in doubt.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from replication.analysis.checks import elements
from replication.analysis.checks.disruptions import data_losing_faults, has_restarted
from replication.analysis.checks.increments import increments_in_final_value
from replication.analysis.checks.lineage import purged_deletes, update_bases
from replication.analysis.checks.lost_writes import find_lost_writes
from replication.analysis.checks.overwrites import Overwrites, clock_skew_start_ns
from replication.analysis.checks.sibling_choice import writes_behind_first_siblings
from replication.checker.view import NEVER, View, by_completion, end_ns
from replication.history import Operation, OperationKind, Outcome


@dataclass(frozen=True, slots=True)
class LostUpdates:
    writes: list[Operation]  # in order of acknowledgement
    is_complete: bool  # if false, more updates may be lost
    # The missing updates that may be lost updates or lost writes, in order of acknowledgement.
    unexplained: list[Operation]


def find_lost_updates(view: View) -> LostUpdates | None:
    """Return the lost updates of a run; None if its writes do not depend on reads.

    Call this through ``View.cached``.
    """
    if not view.has_read_modify_writes:
        return None
    dropped, blind = view.cached(find_lost_writes), view.cached(_blind_write_ids)
    missing, is_complete = [], not _may_deletes_hide_updates(view)
    for write in sorted(_missing_updates(view), key=by_completion):
        if write.outcome is not Outcome.OK or write.index in dropped.by_index:
            continue
        if write.write_id in blind:
            continue
        if view.final_versions(write.key) is None:
            is_complete = False
        else:
            missing.append(write)
    unexplained = [] if dropped.is_complete else _unexplained_updates(view, missing)
    indexes = {write.index for write in unexplained}
    lost = [write for write in missing if write.index not in indexes]
    return LostUpdates(lost, is_complete and not unexplained, unexplained)


def _may_deletes_hide_updates(view: View) -> bool:
    """Return whether only the nodes could tell which updates a delete has replaced."""
    if view.history.version_graph is not None:
        return False
    blind = (view.writes[write_id] for write_id in view.cached(_blind_write_ids))
    has_blind_delete = any(not op.is_preload and op.outcome is not Outcome.FAIL for op in blind)
    return has_blind_delete or bool(view.cached(_hidden_deletes))


def _missing_updates(view: View) -> list[Operation]:
    if view.history.promises.keeps_siblings:
        if elements.is_counter_workload(view):
            return _increments_lost_in_merges(view)
        return writes_behind_first_siblings(view)
    kept = view.cached(_kept_updates)
    return [write for write_id, write in view.writes.items() if write_id not in kept]


def _unexplained_updates(view: View, missing: list[Operation]) -> list[Operation]:
    """Return the ``missing`` updates of which the history does not show an overwrite."""
    kept = view.cached(_kept_updates)
    by_key = {key: Overwrites(view, key, kept) for key in {write.key for write in missing}}
    unproven = [write for write in missing if not by_key[write.key].is_proven(write)]
    # A race that spans a failover loses its update whether or not the store kept it.
    if _is_durability_undisputed(view) and all(by_key[op.key].has_raced(op) for op in unproven):
        return []
    return unproven


def _is_durability_undisputed(view: View) -> bool:
    """Return whether the store guarantees durability, and no fault or read speaks against that."""
    return (
        view.history.promises.durable
        and not view.cached(data_losing_faults)
        and view.cached(clock_skew_start_ns) == NEVER
        and not view.cached(find_lost_writes).by_index
    )


def _blind_write_ids(view: View) -> set[str]:
    """Return the writes of the initial data, and deletes that were sent after a failed read."""
    blind = set()
    for write_id, write in view.writes.items():
        read = view.update_reads.get(write.index)
        has_failed_read = read is not None and read.outcome is not Outcome.OK
        if write.is_preload or (has_failed_read and write.kind is OperationKind.DELETE):
            blind.add(write_id)
    return blind


def _kept_updates(view: View) -> set[str]:
    """Return the ids of the writes that lasted until the end, a purge or a blind write."""
    return view.cached(_visibly_kept_updates) | _with_ancestors(view, view.cached(_hidden_deletes))


def _visibly_kept_updates(view: View) -> set[str]:
    last = [*view.cached(purged_deletes), *_blindly_replaced(view)]
    for key in view.by_key:
        finals = view.final_versions(key) or []
        reads = view.final_reads.get(key)
        # A read of all replicas returns the winner, even if they have not converged.
        if reads and reads[-1].consistency == "all":
            finals = reads[-1].seen
        last += [version.write_id for version in finals]
    return _with_ancestors(view, last)


def _hidden_deletes(view: View) -> set[str]:
    """Return the deletes from which a final state may descend, although no read names them.

    A read that returns nothing, not even a tombstone, may have seen any earlier delete. But if a
    store with a total order shows tombstones, a restart is the likelier reason for that result.
    """
    if view.history.version_graph is not None:
        return set()
    shows_tombstones = any(seen.tombstone for read in view.operations for seen in read.seen)
    keeps_tombstones = shows_tombstones and view.history.promises.one_order
    kept, hidden = view.cached(_visibly_kept_updates), set()
    for key, operations in view.by_key.items():
        reads = [*view.final_reads.get(key, ())]
        for write in operations:
            if write.write_id in kept and write.index in view.update_reads:
                reads.append(view.update_reads[write.index])
        empty_ns = max((end_ns(read) for read in reads if not read.seen), default=-1)
        if view.final_versions(key) == []:
            empty_ns = NEVER
        for write in operations:
            is_delete = write.kind is OperationKind.DELETE and write.outcome is not Outcome.FAIL
            if not is_delete or write.invoke_ns > empty_ns or write.write_id in kept:
                continue
            if not (keeps_tombstones and has_restarted(view, write.node, write, empty_ns)):
                hidden.add(write.write_id or "")
    return hidden


def _with_ancestors(view: View, write_ids: Iterable[str]) -> set[str]:
    found, pending = set(), [*write_ids]
    while pending:
        write_id = pending.pop()
        if write_id in view.writes and write_id not in found:
            found.add(write_id)
            pending += update_bases(view, view.writes[write_id])
    return found


def _blindly_replaced(view: View) -> Iterator[str]:
    """Yield the writes that a blind one replaced; without reports, those that it may have."""
    graph, blind = view.history.version_graph, view.cached(_blind_write_ids)
    if graph is not None:
        for version, *successors in graph.replacements if blind else ():
            if any(graph.write_ids[each] in blind for each in successors):
                yield graph.write_ids[version]
        return
    for write_id in blind:
        write = view.writes[write_id]
        for other in view.by_key[write.key] if write.outcome is not Outcome.FAIL else ():
            if other.write_id is not None and other.invoke_ns <= end_ns(write):
                yield other.write_id


def _increments_lost_in_merges(view: View) -> list[Operation]:
    """Return the acknowledged increments that clients dropped by merging sibling counters."""
    dropped: list[Operation] = []
    for key, operations in view.by_key.items():
        if counted := increments_in_final_value(view, key):
            writes = (op for op in operations if op.kind.is_write and op.outcome is Outcome.OK)
            dropped += [write for write in writes if write.write_id not in counted]
    return dropped
