"""Lost updates: acknowledged read-modify-writes that another one replaced without having seen them.

A single node loses them too (Berenson et al. 1995, P4). An update lives on in the writes that had
read it, so it is lost if no final version descends from it: it would be missing from a list. A
lost write (``checks.lost_writes``) does not count again.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise

from replication.analysis.checks import elements
from replication.analysis.checks.last_write_wins import timestamps_by_write_id
from replication.analysis.checks.lineage import Lineage, purged_deletes, replaced_writes
from replication.analysis.checks.lost_writes import find_lost_writes
from replication.analysis.checks.proven_losses import data_losing_faults
from replication.analysis.checks.sibling_choice import writes_behind_first_siblings
from replication.checker.view import NEVER, View, by_completion, end_ns
from replication.history import Operation, OperationKind, Outcome
from replication.plan.fault_kinds import fault_spec


@dataclass(frozen=True, slots=True)
class LostUpdates:
    writes: list[Operation]  # in order of acknowledgement
    is_complete: bool  # if false, more updates may be lost
    # The missing updates that may be lost updates or lost writes, in order of acknowledgement.
    unexplained: list[Operation]


def find_lost_updates(view: View) -> LostUpdates | None:
    """Return the lost updates of a run; None if its writes do not depend on reads."""
    history = view.history
    if not view.has_read_modify_writes:
        return None
    if not history.promises.keeps_siblings:
        kept = _kept_updates(view)
        missing = [write for write_id, write in view.writes.items() if write_id not in kept]
    elif elements.is_counter_workload(view):
        missing = _increments_lost_in_merges(view)
    else:
        missing = writes_behind_first_siblings(view)
    dropped = view.cached(find_lost_writes)
    lost, unexplained, is_complete = [], [], True
    for write in missing:
        if write.outcome is not Outcome.OK or write.index in dropped.by_index:
            continue
        if write.write_id in view.cached(_blind_write_ids):
            continue
        if view.final_versions(write.key) is None:
            is_complete = False
        elif not dropped.is_complete and _may_be_lost_write(view, write):
            unexplained.append(write)
        else:
            lost.append(write)
    is_complete = is_complete and not unexplained and not _hidden_deletes(view)
    return LostUpdates(
        sorted(lost, key=by_completion), is_complete, sorted(unexplained, key=by_completion)
    )


def _preceding_reads(view: View) -> dict[str, Operation]:
    """Return, by write id, the read with which each update began."""
    reads, previous = {}, dict[tuple[str, str], Operation]()
    for operation in view.operations:
        place = operation.client, operation.key
        if operation.write_id is None:
            previous[place] = operation
        elif place in previous:
            reads[operation.write_id] = previous.pop(place)
    return reads


def _blind_write_ids(view: View) -> set[str]:
    """Return the writes of the initial data, and deletes that were sent after a failed read."""
    reads, blind = view.cached(_preceding_reads), set()
    for write_id, write in view.writes.items():
        has_failed_read = write_id in reads and reads[write_id].outcome is not Outcome.OK
        if write.is_preload or (has_failed_read and write.kind is OperationKind.DELETE):
            blind.add(write_id)
    return blind


def _hidden_deletes(view: View) -> set[str]:
    """Return the deletes of a store that shows no tombstones, so that no read can name one."""
    deletes = set()
    for write_id, write in view.writes.items():
        if write.kind is OperationKind.DELETE and write.outcome is not Outcome.FAIL:
            deletes.add(write_id)
    is_hidden = view.history.version_graph is None and deletes.isdisjoint(view.first_seen_ns)
    return deletes if is_hidden else set()


def _kept_updates(view: View) -> set[str]:
    """Return the ids of the writes that lasted until the end, a purge or a blind write."""
    pending = [*view.cached(purged_deletes), *_hidden_deletes(view), *_blindly_replaced(view)]
    for key in view.by_key:
        finals = view.final_versions(key) or []
        reads = view.final_reads.get(key)
        # A read of all replicas returns the winner, even if they have not converged.
        if reads and reads[-1].consistency == "all":
            finals = reads[-1].seen
        pending += [version.write_id for version in finals]
    bases, preceding = view.cached(replaced_writes), view.cached(_preceding_reads)
    kept = set()
    while pending:
        write_id = pending.pop()
        if write_id in kept:
            continue
        kept.add(write_id)
        read = preceding.get(write_id)
        # A compare-and-set replaces the value that it expects, which another write may have too.
        if read is None or view.writes[write_id].kind is OperationKind.COMPARE_AND_SET:
            pending += bases.get(write_id, ())
        else:
            pending += [version.write_id for version in read.seen]
    return kept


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


def _may_be_lost_write(view: View, write: Operation) -> bool:
    """Return whether the store may have dropped a missing update, which reads cannot rule out."""
    promises = view.history.promises
    may_roll_back = promises.one_order and not promises.durable
    faults = view.faults if may_roll_back else view.cached(data_losing_faults)
    if any(window.end_ns >= write.invoke_ns for window in faults):
        return True
    return end_ns(write) >= view.cached(_clock_skew_start_ns)


def _clock_skew_start_ns(view: View) -> int:
    """Return from when on last-write-wins may have preferred an older write, or ``NEVER``."""
    if not view.cached(Lineage).by_timestamp:
        return NEVER
    for window in view.faults:
        if fault_spec(window.fault.kind).skews_clock:
            return window.start_ns
    stamps = view.cached(timestamps_by_write_id)
    stamped = (write for write_id, write in view.writes.items() if write_id in stamps)
    for first, second in pairwise(write for write in stamped if not write.repeats):
        is_earlier = first.outcome is Outcome.OK and end_ns(first) < second.invoke_ns
        if is_earlier and stamps[first.write_id] > stamps[second.write_id]:
            return 0
    return NEVER


def _increments_lost_in_merges(view: View) -> list[Operation]:
    """Return the acknowledged increments that clients dropped by merging sibling counters.

    A client continues from the greatest sibling, so the final value n rests on one chain of writes
    with the values 1 to n. Where siblings tie, the chain with most acknowledged writes counts.
    """
    dropped: list[Operation] = []
    for key, operations in view.by_key.items():
        finals = view.final_versions(key)
        writes = sorted((write for write in operations if write.kind.is_write), key=_counter_value)
        # By write id: the acknowledged writes in its chain, and its predecessor.
        chains: dict[str | None, tuple[int, str | None]] = {}
        for write in writes:
            bases = [view.writes[base] for base in write.based_on if base in chains]
            length, base_id = max(
                (
                    (chains[base.write_id][0], base.write_id)
                    for base in bases
                    if _counter_value(base) == _counter_value(write) - 1
                ),
                default=(0, None),
            )
            chains[write.write_id] = length + (write.outcome is Outcome.OK), base_id
        heads = [write for write in view.source_writes(finals or ()) if write.write_id in chains]
        if not heads:
            continue
        link = max(
            heads, key=lambda write: (_counter_value(write), chains[write.write_id][0])
        ).write_id
        counted = set()
        while link is not None:
            counted.add(link)
            link = chains[link][1]
        dropped += [op for op in writes if op.outcome is Outcome.OK and op.write_id not in counted]
    return dropped


def _counter_value(write: Operation) -> int:
    return int(write.value) if write.value and write.value.isdecimal() else 0
