"""The true siblings and concurrent writes, from the stores of the nodes."""

from collections import defaultdict
from itertools import combinations
from math import inf

from replication.history import Operation
from tests.support.oracle.cores import Version
from tests.support.oracle.run import Run, end_ns
from tests.support.oracle.stores import Change
from tests.support.oracle.truth import Truth, Truths, exactly
from tests.support.oracle.updates import has_native_updates


def were_concurrent(run: Run, earlier: Operation, later: Operation) -> bool:
    """Return whether ``later`` began before ``earlier`` ended, or across a partition from it."""
    return later.invoke_ns <= end_ns(earlier) or any(
        fault.start_ns <= earlier.invoke_ns
        and later.invoke_ns <= fault.end_ns
        and fault.disconnects(earlier.node, later.node)
        for fault in run.faults
        if fault.sides
    )


def conflict_truths(run: Run) -> Truths:
    """Count siblings. Those that only a read merged, and no node stored together, may count."""
    if has_native_updates(run):
        # The store merges their versions, so no client sees a sibling.
        return dict.fromkeys(["siblings-left", "sibling-sets", "sibling-sets-resolved"], exactly(0))
    stored_sets: dict[str, set[frozenset[str]]] = defaultdict(set)  # of the first siblings
    all_sets: set[frozenset[str]] = set()
    for record in run.nodes.values():
        for key, timeline in record.keys.items():
            for _, before, after in timeline.changes():
                if len(after.write_ids) < 2:
                    continue
                all_sets.add(frozenset(after.write_ids))
                if len(before.write_ids & after.write_ids) < 2:
                    stored_sets[key].add(frozenset(after.write_ids))
    read_sets = {
        frozenset(version.write_id for version in op.seen)
        for op in run.operations
        if len(op.seen) > 1
    }
    most_stored = max(map(len, all_sets), default=1)
    most_in_memory = max((len(change.after.write_ids) for change in _merges(run)), default=1)
    most_read = max(map(len, read_sets), default=1)
    first_sets = read_sets.union(*stored_sets.values())
    for change in _merges(run):
        if len(change.after.write_ids) > 1 >= len(change.before.write_ids & change.after.write_ids):
            first_sets.add(frozenset(change.after.write_ids))
    sets_max = len(first_sets)
    # The final reads may still merge siblings, and a purge may drop them.
    left_min = left_max = 0
    for key in run.versions:
        timelines = [run.nodes[node].keys[key] for node in run.replicas(key)]
        finals = [each.at(t).write_ids for each in timelines for t in (run.final_reads_ns, inf)]
        left_min += all(len(write_ids) > 1 for write_ids in finals)
        left_max += sets_max > 0 and len(set().union(*finals)) > 1
    return {
        "siblings-left": Truth(left_min, left_max),
        "most-siblings": Truth(most_stored, max(most_in_memory, most_read)),
        "sibling-sets": Truth(len(stored_sets), sets_max),
        "sibling-sets-resolved": _resolved_sets(run, first_sets),
        "concurrent-writes": _concurrent_writes(run),
        **_sibling_causes(run, all_sets, read_sets),
    }


def _merges(run: Run) -> list[Change]:
    merges = []
    for record in run.nodes.values():
        for changes in record.changes.values():
            merges += [change for change in changes if not change.is_purge]
    return sorted(merges, key=lambda change: change.time_ns)


def _resolved_sets(run: Run, first_sets: set[frozenset[str]]) -> Truth:
    """Count how often a client's write took the place of several siblings.

    That certainly ends a conflict if the client had read them all, and no node has a sibling that
    the write lacks. Otherwise the conflict may count as going on. Replicas may have begun it with
    different ``first_sets`` of siblings, each of which may count.
    """
    certain, resolved, merged_ns = set(), set(), {}
    siblings: dict[str, set[Version]] = defaultdict(set)  # by key, since the last certain end
    for change in _merges(run):
        replaced = change.before.write_ids - change.after.write_ids
        if len(replaced) > 1:
            merged_ns[change.key] = change.time_ns
        if len(change.after.write_ids) > 1:
            siblings[change.key].update(change.after.versions)
        elif len(replaced) > 1:
            (write_id,) = change.after.write_ids
            if not all(change.after.vector.covers(*each.dot) for each in siblings[change.key]):
                continue
            # A lagging replica may let a second client merge the same siblings.
            is_open = not replaced <= resolved
            resolved |= {each.write_id for each in siblings.pop(change.key)}
            # A purge or a lost disk may bring the siblings back.
            finals = (record.keys[change.key].at(inf).write_ids for record in run.nodes.values())
            is_undone = any(replaced & write_ids for write_ids in finals)
            if is_open and not is_undone and replaced <= {*run.writes[write_id].based_on}:
                certain.add(write_id)
    possible = 0
    for write_ids in first_sets:
        writes = [run.writes[write_id] for write_id in write_ids]
        possible += all(write.invoke_ns < merged_ns.get(write.key, 0) for write in writes)
    return Truth(len(certain), possible)


def _concurrent_writes(run: Run) -> Truth:
    """Count the acknowledged writes that overlapped one of another client on the same key."""
    by_key = defaultdict(list)
    for write in run.acknowledged:
        by_key[write.key].append(write)
    certain, possible = set(), set()
    for writes in by_key.values():
        for position, later in enumerate(writes):
            for earlier in writes[:position]:
                if earlier.client != later.client and end_ns(earlier) >= later.invoke_ns:
                    possible |= {earlier.index, later.index}
                    # A client may read a write before that is acknowledged, and then replace it.
                    bases = [run.writes[base] for base in later.based_on]
                    if all(end_ns(base) < earlier.invoke_ns for base in bases):
                        certain |= {earlier.index, later.index}
    return Truth(len(certain), len(possible))


def _sibling_causes(run: Run, stored: set[frozenset[str]], read: set[frozenset[str]]) -> Truths:
    """Count the writes that became siblings of an earlier write, by whether they were concurrent.

    A write may also count as concurrent if it was so with an earlier write that it never met.
    """
    later_ones, certain = set(), set()
    for write_ids in stored:
        writes = sorted((run.writes[name] for name in write_ids), key=lambda write: write.index)
        later_ones |= {write.write_id for write in writes[1:]}
        for earlier, later in combinations(writes, 2):
            is_unread = earlier.write_id not in later.based_on and earlier.client != later.client
            if later.index in run.updates or (is_unread and were_concurrent(run, earlier, later)):
                certain.add(later.write_id)
    observed = set().union(*stored, *read)
    for change in _merges(run):
        # A replica may have had siblings only within one step, amid a batch.
        if len(change.after.write_ids) > 1:
            observed |= change.after.write_ids
    siblings = [write for write in run.writes.values() if write.write_id in observed]
    followers, possible = set(), set()
    for earlier, later in combinations(siblings, 2):
        if earlier.key == later.key:
            followers.add(later.write_id)
            if later.index in run.updates or were_concurrent(run, earlier, later):
                possible.add(later.write_id)
    return {
        "concurrent-siblings": Truth(len(certain), len(possible)),
        "blind-siblings": Truth(len(later_ones - possible), len(followers - certain)),
    }
