"""Decides whether a client overwrote a missing update, if the nodes don't report their versions.

The alternative is that the store dropped it. An overwrite needs two kinds of evidence:

1. **A rival**: a later update that is not missing, and whose read lacks the missing one for a good
   reason. Either the read began before the acknowledgement (a race), or it may have been stale.
2. **A successor**: a surviving write that replaced the missing one while the store still had it.
   So no restart or leader change lies between them, and no clock was skewed.

Faults before or after that interval don't matter.
"""

from bisect import bisect_left
from collections.abc import Collection, Iterable
from itertools import accumulate, islice, pairwise

from replication.analysis.checks.disruptions import has_restarted, leader_changes, sent_ns
from replication.analysis.checks.last_write_wins import timestamps_by_write_id
from replication.analysis.checks.leader_reads import surviving_leader_reads
from replication.analysis.checks.lineage import Lineage, update_bases
from replication.checker.verdicts import is_weak_read
from replication.checker.view import NEVER, View, end_ns
from replication.history import Operation, OperationKind, Outcome
from replication.plan.fault_kinds import fault_spec

# How many of a key's next operations are searched for the evidence that a write was replaced.
OPERATIONS_MAX = 100


class Overwrites:
    """The evidence on the missing updates of one key."""

    def __init__(self, view: View, key: str, kept: Collection[str]) -> None:
        """``kept`` has the ids of the writes that are not missing."""
        self._view = view
        self._operations = view.by_key[key]
        rivals = [write for write in self._operations if write.write_id in kept]
        rivals.sort(key=self._effective_ns)
        self._rival_ends_ns = [*map(self._effective_ns, rivals)]
        # For each rival, the earliest read of it and all later ones.
        reads = [view.update_reads.get(write.index, write) for write in reversed(rivals)]
        self._first_reads = [*accumulate(reads, _earlier_operation)][::-1]
        self._survivors: dict[str, Operation] = {}
        self._find_survivors(key)
        self._successors = sorted(self._survivors.values(), key=lambda write: write.invoke_ns)

    def has_raced(self, write: Operation) -> bool:
        """Return whether a rival read the key before the acknowledgement of ``write``."""
        read = self._rival_read(write)
        return read is not None and read.invoke_ns <= end_ns(write)

    def is_proven(self, write: Operation) -> bool:
        """Return whether the history shows that a client overwrote the missing ``write``."""
        view = self._view
        # A merge of siblings left it out, or it precedes a survivor in the leader's log.
        if write.write_id in self._survivors or write.write_id in view.cached(_leader_survivors):
            return True
        if not (self.has_raced(write) or self._was_missed_by_stale_read(write)):
            return False
        if end_ns(write) >= view.cached(clock_skew_start_ns):
            return False
        return self._was_held_until_replaced(write, *self._find_successor(write))

    def _effective_ns(self, write: Operation) -> int:
        """Return the time after which ``write`` cannot have replaced another."""
        if write.repeats:
            return end_ns(write) if write.outcome is Outcome.OK else NEVER
        effective_ns = self._view.effective_end_ns(write.write_id or "")
        return NEVER if effective_ns is None else effective_ns

    def _rival_read(self, write: Operation) -> Operation | None:
        position = bisect_left(self._rival_ends_ns, write.invoke_ns)
        return self._first_reads[position] if position < len(self._first_reads) else None

    def _was_missed_by_stale_read(self, write: Operation) -> bool:
        view, promises = self._view, self._view.history.promises
        read = self._rival_read(write)
        if read is None or self._may_return_deleted_value(read, write):
            return False
        if view.cached(last_read_times_ns).get(write.write_id or "", 0) > end_ns(read):
            return True
        # A deposed leader may still answer reads.
        asks_leader = promises.has_leader_per_key and not promises.forwards
        is_guaranteed = (promises.fresh or promises.overlap) and not is_weak_read(view, read)
        if is_guaranteed and not asks_leader and not read.replicas:
            return False
        return _serving_nodes(view, read).isdisjoint(_serving_nodes(view, write))

    def _may_return_deleted_value(self, read: Operation, write: Operation) -> bool:
        """Return whether ``write``, or a delete after it, may have been purged before ``read``."""
        grace_ns = self._view.history.promises.purge_after_ns
        if grace_ns is None:
            return False
        for operation in self._operations_after(write.invoke_ns):
            if operation.invoke_ns + grace_ns > end_ns(read):
                break
            if operation.kind is OperationKind.DELETE:
                return True
        return False

    def _find_survivors(self, key: str) -> None:
        """Find the writes that the final versions replaced in the store, even indirectly.

        The final value may also descend from a lost write, if a client had read it before the loss.
        """
        view = self._view
        pending = view.source_writes(view.final_versions(key) or ())
        while pending:
            write = pending.pop()
            if write.write_id is None or write.write_id in self._survivors:
                continue
            self._survivors[write.write_id] = write
            read = view.update_reads.get(write.index)
            if read is None or self._was_held_until_replaced(
                read, write, self._effective_ns(write)
            ):
                bases = update_bases(view, write)
                pending += [view.writes[base] for base in bases if base in view.writes]

    def _find_successor(self, write: Operation) -> tuple[Operation | None, int]:
        """Return a survivor that replaced ``write``, and the time by which it had.

        Of two overlapping writes, only a later read shows which came last.
        """
        successors = self._successors
        first = bisect_left(successors, end_ns(write), key=lambda each: each.invoke_ns)
        later = successors[first] if first < len(successors) else None
        later_ns = NEVER if later is None else self._effective_ns(later)
        for read in islice(self._operations_after(end_ns(write)), OPERATIONS_MAX):
            if read.invoke_ns > later_ns:
                break
            if read.node == write.node and end_ns(read) < later_ns:
                for survivor in self._newer_survivors(read, write.invoke_ns):
                    return survivor, end_ns(read)
        return later, later_ns

    def _operations_after(self, at_ns: int) -> Iterable[Operation]:
        first = bisect_left(self._operations, at_ns, key=lambda operation: operation.invoke_ns)
        return (self._operations[each] for each in range(first, len(self._operations)))

    def _newer_survivors(self, operation: Operation, since_ns: int) -> list[Operation]:
        """Return the survivors that an operation wrote or read, without those older than a time."""
        ids = [operation.write_id or "", *(version.write_id for version in operation.seen)]
        survivors = [self._survivors[each] for each in ids if each in self._survivors]
        return [write for write in survivors if self._effective_ns(write) >= since_ns]

    def _was_held_until_replaced(
        self, held: Operation, successor: Operation | None, replaced_ns: int
    ) -> bool:
        """Return whether what ``held`` wrote or read stayed in the store until ``successor``."""
        view, promises = self._view, self._view.history.promises
        if promises.one_order or promises.has_leader:
            return not _may_have_rolled_back(view, held, successor, replaced_ns)
        if not has_restarted(view, None, held, NEVER):
            return not held.fallbacks or bool(_serving_nodes(view, held))
        # Without a leader, each replica replaces its copy at its own time.
        for node in _serving_nodes(view, held):
            if not has_restarted(view, node, held, self._replaced_on_node_ns(held, node)):
                return True
        return False

    def _replaced_on_node_ns(self, held: Operation, node: str) -> int:
        """Return the time by which ``node`` had a survivor that is newer than ``held``."""
        for operation in islice(self._operations_after(end_ns(held)), OPERATIONS_MAX):
            nodes = _serving_nodes(self._view, operation)
            # A read of several replicas does not show which of them had the version.
            is_evidence = node in nodes and (operation.kind.is_write or len(nodes) == 1)
            is_ok = operation.outcome is Outcome.OK
            if is_ok and is_evidence and self._newer_survivors(operation, held.invoke_ns):
                return end_ns(operation)
        return NEVER


def _earlier_operation(one: Operation, other: Operation) -> Operation:
    return other if other.invoke_ns < one.invoke_ns else one


def _serving_nodes(view: View, operation: Operation) -> set[str]:
    """Return the replicas that stored a write or answered a read; none if they are unknown."""
    promises = view.history.promises
    if operation.replicas:
        return {*operation.replicas} - {*operation.fallbacks}
    is_coordinator = promises.forwards or (promises.n > 0 and not promises.one_order)
    return set() if is_coordinator or operation.node is None else {operation.node}


def _may_have_rolled_back(
    view: View, held: Operation, successor: Operation | None, until_ns: int
) -> bool:
    """Return whether the node that ordered ``held`` restarted or was deposed in the interval."""
    promises, changes = view.history.promises, view.cached(leader_changes)
    is_leader_unknown = promises.forwards and not changes
    if has_restarted(view, None if is_leader_unknown else held.node, held, until_ns):
        return True
    for change in changes:
        overlaps = change.start_ns <= until_ns and sent_ns(held) <= change.end_ns
        if overlaps and (promises.forwards or held.node != change.leader):
            return True
    # Not every system reports its roles.
    is_at_leader = promises.has_leader_per_key and not promises.forwards and held.kind.is_write
    if is_at_leader and successor is not None and successor.outcome is Outcome.OK:
        return held.node != successor.node
    return False


def _leader_survivors(view: View) -> set[str]:
    return surviving_leader_reads(view)[1]


def last_read_times_ns(view: View) -> dict[str, int]:
    """Return, by write id, when the last read that returned the write began."""
    times_ns = {}
    for operation in view.operations:
        for version in operation.seen:
            times_ns[version.write_id] = operation.invoke_ns
    return times_ns


def clock_skew_start_ns(view: View) -> int:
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
