"""The true lost writes and lost updates, and what counters, sets and lists lack because of them."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import replace
from math import inf

from replication.history import Operation, OperationKind, Outcome
from tests.support.oracle.cores import Version
from tests.support.oracle.run import Run, end_ns
from tests.support.oracle.stores import Change
from tests.support.oracle.survival import KeyGraph, Vertex, final_states, reachable
from tests.support.oracle.truth import ABSENT, Truth, Truths
from tests.support.oracle.updates import has_native_updates

_MISSING = {"counter": "lost-increments", "set": "lost-elements", "append": "lost-elements"}


def _count_losses(run: Run) -> dict[str, Truth]:
    """A count is a range only if the replicas differ after the final reads, or a dot was reused."""
    losses = Losses(run)
    low: Counter[str] = Counter()
    high: Counter[str] = Counter()
    for graph, choices in final_states(run):
        counts, undecided = [], _write_ids(graph.with_reused_dots())
        for finals in choices:
            lost = losses.lost_writes(graph, finals)
            counts.append(losses.count(graph, finals, lost - undecided))
            if undecided:
                counts.append(losses.count(graph, finals, lost | undecided))
        for name in counts[0]:
            low[name] += min(each[name] for each in counts)
            high[name] += max(each[name] for each in counts)
    return defaultdict(lambda: Truth(0, 0), {name: Truth(low[name], high[name]) for name in low})


def loss_truths(run: Run) -> Truths:
    counts = _count_losses(run)
    truths = dict.fromkeys(["lost-writes", "lost-updates", "unexplained-losses"], ABSENT)
    if not has_native_updates(run):
        truths["lost-writes"] = counts["lost-writes"]
        if run.history.read_modify_write:
            truths["lost-updates"] = counts["lost-updates"]
    name, total = _MISSING.get(run.history.workload), len(run.acknowledged)
    if name and total:
        low, high = counts[name].low, counts[name].high
        truths[name], truths[f"{name}-share"] = Truth(low, high), Truth(low / total, high / total)
        has_timeouts = any(write.outcome is Outcome.UNKNOWN for write in run.writes.values())
        if name == "lost-increments" and has_native_updates(run) and has_timeouts:
            # The final total does not show which of the increments took effect.
            for metric in (name, f"{name}-share"):
                truths[metric] = replace(truths[metric], bound_max=truths[metric].high)
        if has_native_updates(run):
            # The store dropped each missing update. A lost removal counts too.
            most = counts[name].high + sum(write.is_removal for write in run.acknowledged)
            truths["lost-writes"] = Truth(counts[name].low, most, bound_max=most)
    return truths


def loss_truths_from_reads(run: Run) -> Truths:
    """Return what an analysis may say that lacks the nodes' reports. A verdict counts as 0 or 1.

    The counts may be lower bounds. But the final reads show every missing update, unless a delete
    hides it: these must all be counted. Durability must not pass if the store dropped a write,
    unless a client had read that write and wrote its value back, so that no update is missing.
    """
    counts = _count_losses(run)
    writes, updates = counts["lost-writes"], counts["lost-updates"]
    truths = {
        "lost-writes": replace(writes, bound_max=writes.high),
        "lost-updates": ABSENT,
        "durability-violated": Truth(0, min(1, writes.high)),
        "durability-valid": Truth(0, 0 if writes.low else 1),
    }
    if run.history.read_modify_write:
        truths["lost-updates"] = replace(updates, bound_max=updates.high)
        truths["durability-valid"] = Truth(0, 0 if counts["dropped-updates"].low else 1)
    has_deletes = any(write.kind is OperationKind.DELETE for write in run.writes.values())
    if run.history.read_modify_write and not has_deletes:
        truths["all-losses"] = Truth(counts["missing-updates"].low, writes.high + updates.high)
    return truths


def _write_ids(versions: Iterable[Vertex]) -> set[str]:
    return {version.write_id for version in versions}


class Losses:
    """Finds the losses of one key at a time, given its final versions."""

    def __init__(self, run: Run) -> None:
        self.is_native = has_native_updates(run)
        self._is_counter = run.history.workload == "counter"
        self._writes = run.writes
        self._acknowledged: dict[str, set[str]] = defaultdict(set)  # by key
        self._had_read: dict[str, list[str]] = {}  # by read-modify-write
        # When a client first knew that a write had taken effect for the last time.
        self._known_ns: dict[str, float] = defaultdict(lambda: inf)
        for write in run.acknowledged:
            self._acknowledged[write.key].add(write.write_id)
            self._known_ns[write.write_id] = end_ns(write)
        previous: dict[str, Operation] = {}  # by client
        for op in run.operations:
            if op.index in run.updates:
                self._had_read[op.write_id] = [each.write_id for each in previous[op.client].seen]
            previous[op.client] = op
            for seen in op.seen:
                if seen.write_id in run.writes and not run.writes[seen.write_id].repeats:
                    self._known_ns[seen.write_id] = min(self._known_ns[seen.write_id], end_ns(op))

    def count(self, graph: KeyGraph, finals: set[Vertex], lost: set[str]) -> dict[str, int]:
        acknowledged = self._acknowledged[graph.key]
        updates = (acknowledged & self._had_read.keys()) - lost
        counted: set[str] = set()
        if self.is_native:
            included = counted = _write_ids(reachable(finals, graph.replaced))
        elif self._is_counter:
            included = self._counted_increments(graph.key, finals, updates)
            counted = self._counted_increments(graph.key, finals, acknowledged)
        else:
            included = reachable(self._kept_or_reset(graph, finals), self._had_read)
        missing = (acknowledged & self._had_read.keys()) - included
        return {
            "missing-updates": len(missing),
            "dropped-updates": len(missing & lost),
            "lost-writes": len(lost & acknowledged),
            "lost-updates": len(updates - included),
            "lost-elements": len(acknowledged - included),
            # An increment that timed out and took effect does not make up for a lost one.
            "lost-increments": len(acknowledged - counted),
        }

    def lost_writes(self, graph: KeyGraph, finals: set[Vertex]) -> set[str]:
        survivors = reachable(finals, graph.replaced)
        lost = self._acknowledged[graph.key] - _write_ids(survivors)
        readable = finals & graph.stored_at_end()
        for survivor in survivors:
            for write_id in _write_ids(reachable([survivor], graph.replaced) - readable):
                if self._known_ns[survivor.write_id] < self._writes[write_id].invoke_ns:
                    lost.add(write_id)
        return (lost | self._undone_deletes(graph)) & self._acknowledged[graph.key]

    def _kept_or_reset(self, graph: KeyGraph, finals: set[Vertex]) -> set[str]:
        """Return the final writes, and those that a blind write replaced."""
        kept = _write_ids(finals)
        for survivor in reachable(finals, graph.replaced):
            if survivor.write_id not in self._had_read:
                kept |= _write_ids(graph.replaced[survivor])
        return kept

    def _counted_increments(self, key: str, finals: set[Vertex], updates: set[str]) -> set[str]:
        """Return the increments in a counter's final value.

        A client continues from the greatest sibling, and so drops the increments of the others. Of
        equal siblings, the one with the most of ``updates`` counts.
        """
        chains: dict[str, set[str]] = {}

        def greatest(write_ids: Iterable[str]) -> set[str]:
            siblings = [set(), *(chains[write_id] for write_id in sorted(write_ids))]
            return max(siblings, key=lambda chain: (len(chain), len(chain & updates)))

        for write_id, read in self._had_read.items():
            if self._writes[write_id].key == key:
                chains[write_id] = greatest(read) | {write_id}
        return greatest(_write_ids(finals))

    def _undone_deletes(self, graph: KeyGraph) -> set[str]:
        """Return the last delete of each value that a node stored again after the purge."""
        deletes: dict[Version, set[str]] = defaultdict(set)
        for changes in graph.changes.values():
            purges = []
            for change in changes:
                if change.is_purge:
                    purges.append(change)
                for value in set(change.after.versions) - set(change.before.versions):
                    for purge in purges:
                        if change.time_ns < purge.lost_ns and not value.is_tombstone:
                            deletes[value] |= self._deletes_of(value, purge)
        undone = set()
        for write_ids in deletes.values():
            if acknowledged := write_ids & self._acknowledged[graph.key]:
                undone.add(max(acknowledged, key=lambda each: self._writes[each].invoke_ns))
        return undone

    def _deletes_of(self, value: Version, purge: Change) -> set[str]:
        """Return the purged tombstones that had deleted ``value``.

        Under last-write-wins, that includes an older value which never met the tombstone.
        """
        write_ids = set()
        for tombstone in purge.purged:
            delete = self._writes[tombstone.write_id]
            if self._writes[value.write_id].invoke_ns > end_ns(delete):
                continue
            is_older = self._known_ns[value.write_id] < delete.invoke_ns
            outranks = is_older and value.timestamp_ns < tombstone.timestamp_ns
            if outranks or purge.before.vector.covers(*value.dot):
                write_ids.add(tombstone.write_id)
        return write_ids
