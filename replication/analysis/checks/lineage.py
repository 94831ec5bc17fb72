"""Version lineage: which write replaced which, and which versions were siblings until then.

The lineage determines the results that a store without data loss could have returned.

A read that had to see a write w, but returned other versions, is correct if one of them may have
replaced w. That depends on the store's conflict resolution:

- total order per key: any version, unless it took effect before w began;
- siblings: only a version whose writer had read w, directly or transitively (``replaced_writes``);
- last-write-wins: any version, unless both timestamps are known and its own is lower.

A read that returned nothing is correct if w is a delete or a delete may have followed w. If
siblings are kept, a purged delete counts too, since it leaves no tombstone to be replaced. But a
read that returns a version which this delete had read is wrong: the value was resurrected.
"""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import accumulate, combinations
from typing import Any

from replication.checker.view import NEVER, View, by_completion, end_ns
from replication.history import NodeEvent, Operation, OperationKind, Outcome, SeenVersion


def replaced_writes(view: View) -> dict[str, list[str]]:
    """Map each write id to the ids of the writes that it had read and so replaces.

    These are the ids in the write's ``based_on``. A successful compare-and-set also replaces the
    version that it expected: a write of that value, or a delete. The cluster does not report which
    one, so all candidates are listed. Call this through ``View.cached``.
    """
    bases = {write_id: write.based_on for write_id, write in view.writes.items()}
    for operations in view.by_key.values():
        writes = [op for op in operations if op.kind.is_write]
        writes = [op for op in writes if op.outcome is not Outcome.FAIL]
        swaps = [op for op in writes if op.kind is OperationKind.COMPARE_AND_SET]
        if swaps:
            _add_cas_predecessors(bases, swaps, sorted(writes, key=end_ns))
    return bases


def _add_cas_predecessors(
    predecessors: dict[str, list[str]], swaps: list[Operation], writes: list[Operation]
) -> None:
    ends = [end_ns(write) for write in writes]
    acknowledged = sorted((swap for swap in swaps if swap.outcome is Outcome.OK), key=end_ns)
    swap_ends = [end_ns(swap) for swap in acknowledged]
    last_begun = list(accumulate((swap.invoke_ns for swap in acknowledged), max))
    for swap in swaps:
        before = bisect_left(swap_ends, swap.invoke_ns)
        # An earlier compare-and-set replaced the writes that completed before it began.
        first = bisect_left(ends, last_begun[before - 1]) if before else 0
        conditions = [
            write.write_id
            for write in writes[first:]
            if write is not swap
            and write.invoke_ns <= end_ns(swap)
            and (write.kind is OperationKind.DELETE or write.value == swap.expected)
        ]
        bases = [*swap.based_on, *filter(None, conditions)]
        predecessors[swap.write_id or ""] = list(dict.fromkeys(bases))


def update_bases(view: View, write: Operation) -> list[str]:
    """Return the ids of the writes from whose values an update computed its own."""
    read = view.update_reads.get(write.index)
    # A compare-and-set replaces the value that it expects, which another write may have too.
    if read is None or write.kind is OperationKind.COMPARE_AND_SET:
        return view.cached(replaced_writes)[write.write_id or ""]
    return [version.write_id for version in read.seen]


def ancestor_writes(view: View, surviving: set[str]) -> set[str]:
    """Return the ids of all writes that the ``surviving`` writes replaced, even indirectly."""
    bases, ancestors, pending = view.cached(replaced_writes), set[str](), [*surviving]
    while pending:
        for base in bases.get(pending.pop(), ()):
            if base not in ancestors:
                ancestors.add(base)
                pending.append(base)
    return ancestors


def first_drop_events(view: View) -> dict[str | None, NodeEvent]:
    """Map each write that last-write-wins discarded to the first replica's report of that."""
    events: dict[str | None, NodeEvent] = {}
    for event in view.events_named("version_dropped"):
        if event.fields.get("dropped") and event.fields.get("winner"):
            events.setdefault(event.fields["dropped"]["write_id"], event)
    return events


def purged_deletes(view: View) -> dict[str, int]:
    """Map the write id of each purged delete to the time when a node first purged its tombstone."""
    purged_ns: dict[str, int] = {}
    for event in view.events_named("tombstone_purged"):
        for write_id in event.fields["write_ids"]:
            purged_ns.setdefault(write_id, event.time_ns)
    return purged_ns


def undone_deletes(view: View) -> list[NodeEvent]:
    """Return one "delete_undone" event for each delete whose deleted value came back.

    If several replicas report the same delete, the earliest event is returned.
    """
    deleted_by = {
        covered: delete_id
        for delete_id in view.cached(purged_deletes)
        if delete_id in view.writes
        for covered in view.writes[delete_id].based_on
    }
    first_events: dict[str, NodeEvent] = {}
    for event in view.events_named("delete_undone"):
        returned = event.fields["version"]["write_id"]
        if not _was_written_after_deletes(view, event):
            first_events.setdefault(deleted_by.get(returned, returned), event)
    return list(first_events.values())


def undone_delete_writes(view: View) -> dict[int, Operation]:
    """Return, by index, the acknowledged delete of each resurrection that a node reported.

    That is the last purged delete that had read the version which came back, or else the last
    purged one after that version. The key may have been written again since. Call this through
    ``View.cached``.
    """
    purged_ns = view.cached(purged_deletes)
    undone = {}
    for event in view.cached(undone_deletes):
        returned_id = event.fields["version"]["write_id"]
        written_ns = view.writes[returned_id].invoke_ns if returned_id in view.writes else 0
        purged = [
            operation
            for operation in view.by_key.get(event.fields["key"], ())
            if operation.outcome is Outcome.OK
            and end_ns(operation) > written_ns
            and purged_ns.get(operation.write_id or "", NEVER) <= event.time_ns
        ]
        covering = [delete for delete in purged if returned_id in delete.based_on]
        if last := max(covering or purged, key=by_completion, default=None):
            undone[last.index] = last
    return undone


def _was_written_after_deletes(view: View, event: NodeEvent) -> bool:
    """Return whether the value is a new one, whose timestamp is lower only by clock skew."""
    returned = view.writes.get(event.fields["version"]["write_id"])
    purged_ns = view.cached(purged_deletes)
    deleted_ns = [
        end_ns(delete)
        for delete in view.by_key.get(event.fields["key"], ())
        if purged_ns.get(delete.write_id or "", NEVER) <= event.time_ns
    ]
    return returned is not None and max(deleted_ns, default=NEVER) < returned.invoke_ns


def effective_write_ids(view: View) -> set[str]:
    """Return the ids of the writes that took effect; call through ``View.cached``.

    These are acknowledged writes, and unknown ones that left a trace: they were read, were still
    there at the end, were deletes that a node purged, or are covered by an accepted write. An
    unknown write without a trace may never have happened, so it explains nothing.
    """
    noticed = view.final_ids | view.first_seen_ns.keys() | view.cached(purged_deletes).keys()
    accepted: set[str] = set()
    waiting = [
        write_id
        for write_id, write in view.writes.items()
        if write.outcome is Outcome.OK or write_id in noticed
    ]
    while waiting:
        write_id = waiting.pop()
        write = view.writes.get(write_id)
        if write is not None and write_id not in accepted and write.outcome is not Outcome.FAIL:
            accepted.add(write_id)
            waiting += view.cached(replaced_writes)[write_id]
    return accepted


def replacing_writes(view: View) -> dict[str, list[Operation]]:
    """Map each write id to the writes that had read it and replaced it.

    Only replacing writes that took effect are listed. Call this through ``View.cached``.
    """
    successors: dict[str, list[Operation]] = {}
    for write_id, write in view.writes.items():
        if write_id in view.cached(effective_write_ids):
            for covered in view.cached(replaced_writes)[write_id]:
                if covered != write_id:
                    successors.setdefault(covered, []).append(write)
    return successors


class Lineage:
    """Answers which writes may have replaced which. Obtain it with ``view.cached(Lineage)``."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._is_register = view.history.promises.one_order
        self._keeps_siblings = view.history.promises.keeps_siblings
        self.by_timestamp = not (self._is_register or self._keeps_siblings)
        self._timestamps = _write_timestamps(view) if self.by_timestamp else {}
        self._descends: dict[str, dict[str, bool]] = {}  # cache: ancestor -> write id -> descends
        self._deletes: dict[str, list[Operation]] = defaultdict(list)  # by key
        for op in view.operations:
            if op.kind is OperationKind.DELETE and op.outcome is not Outcome.FAIL:
                self._deletes[op.key].append(op)

    def misses_write(self, read: Operation, write: Operation) -> bool:
        """Return whether ``read`` certainly saw neither ``write`` nor a write that replaced it."""
        if any(version.write_id == write.write_id for version in read.seen):
            return False
        if not read.seen:
            return write.kind is not OperationKind.DELETE and not any(
                self.may_replace(delete, write) for delete in self._deletes[read.key]
            )
        for version in read.seen:
            source = self._view.writes.get(version.write_id)
            if source is None or self.may_replace(source, write):
                return False
        return not (self._keeps_siblings and self.is_explained_by_purge(read, write))

    def returns_reapplied_write(self, read: Operation) -> bool:
        """Return whether ``read`` returns a write that a retry may have applied again."""
        reapplied = self._view.cached(reapplied_writes)
        return any(version.write_id in reapplied for version in read.seen)

    def is_explained_by_purge(self, read: Operation, write: Operation) -> bool:
        """Return whether a delete with a purged tombstone explains why ``read`` lacks ``write``."""
        purged, reapplied = self._view.cached(purged_deletes), self._view.cached(reapplied_writes)
        # A write that was applied twice may have a copy that the delete had not read.
        seen = [op for op in self._view.source_writes(read.seen) if op.write_id not in reapplied]
        return any(
            delete.write_id in purged
            and purged[delete.write_id] <= end_ns(read)
            and self.descends_from(delete.write_id, write)
            and not any(self.descends_from(delete.write_id, source) for source in seen)
            for delete in self._deletes[read.key]
        )

    def may_replace(self, newer: Operation, older: Operation) -> bool:
        assert newer.write_id is not None, "every write must have a write id"
        assert older.write_id is not None, "every write must have a write id"
        if newer.write_id == older.write_id:
            return False
        if self._keeps_siblings:
            return self.descends_from(newer.write_id, older)
        if self._is_register:
            effective_ns = self._view.effective_end_ns(newer.write_id)
            return effective_ns is None or effective_ns >= older.invoke_ns
        newer_ns = self._timestamps.get(newer.write_id)
        older_ns = self._timestamps.get(older.write_id)
        return newer_ns is None or older_ns is None or newer_ns >= older_ns

    def supersedes(self, newer: Operation, older: Operation) -> bool:
        """Return whether every read that misses write ``older`` also misses write ``newer``."""
        assert newer.write_id is not None, "every write must have a write id"
        assert older.write_id is not None, "every write must have a write id"
        if self._keeps_siblings:
            return self.descends_from(newer.write_id, older)
        if self._is_register:
            return newer.invoke_ns >= older.invoke_ns
        newer_ns = self._timestamps.get(newer.write_id)
        older_ns = self._timestamps.get(older.write_id)
        return older_ns is None or (newer_ns is not None and newer_ns >= older_ns)

    def descends_from(self, write_id: str, ancestor: Operation) -> bool:
        """Return whether the write ``write_id`` had read ``ancestor``, directly or transitively."""
        assert ancestor.write_id is not None, "every write must have a write id"
        known = self._descends.setdefault(ancestor.write_id, {ancestor.write_id: True})
        if write_id in known:
            return known[write_id]
        bases = self._view.cached(replaced_writes)
        walked = {write_id}
        waiting = [write_id]
        while waiting:
            descendant = waiting.pop()
            write = self._view.writes.get(descendant)
            # A write that ended before the ancestor began does not descend from it.
            if write is None or end_ns(write) < ancestor.invoke_ns:
                continue
            for base in bases[descendant]:
                if known.get(base):
                    known[write_id] = True
                    return True
                if base not in known and base not in walked:
                    walked.add(base)
                    waiting.append(base)
        known.update(dict.fromkeys(walked, False))
        return False


def reapplied_writes(view: View) -> set[str]:
    """Return the writes whose retries may have overwritten later writes.

    Each retry got a new timestamp. Call through ``View.cached``.
    """
    if view.history.promises.idempotent:
        return set()
    return {write_id for write_id, write in view.writes.items() if write.repeats}


def _write_timestamps(view: View) -> dict[str, int]:
    """Map write ids to their last-write-wins timestamps.

    Writes that a retry may have applied again are omitted, since they have several timestamps.
    """
    reapplied = view.cached(reapplied_writes)
    seen = [version for op in view.operations for version in op.seen]
    stored = [version for replica in view.history.contents for version in replica.versions]
    return {
        version.write_id: version.timestamp_ns
        for version in seen + stored
        if version.timestamp_ns is not None and version.write_id not in reapplied
    }


class LatestOperationIndex:
    """Finds the most recently invoked operation among those completed by a given time."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        done = sorted((op for op in operations if op.complete_ns is not None), key=by_completion)
        self._ends = [end_ns(op) for op in done]
        self._latest = list(accumulate(done, _later_invoked_operation))

    def latest_before(self, at_ns: int) -> Operation | None:
        """Return the most recently invoked operation that completed before ``at_ns``."""
        position = bisect_left(self._ends, at_ns)
        return self._latest[position - 1] if position else None


def _later_invoked_operation(one: Operation, other: Operation) -> Operation:
    return other if other.invoke_ns >= one.invoke_ns else one


@dataclass(slots=True)
class SiblingSet:
    """Concurrent versions (siblings) of one key, tracked until the conflict is resolved.

    Versions that join the conflict later belong to the same set. ``live`` holds the ids of the
    versions not known to be replaced. The conflict ends when only one is left.
    """

    key: str
    at_ns: int
    node: str | None
    versions: dict[str, SeenVersion] = field(default_factory=dict)  # by write id
    live: set[str] = field(default_factory=set)
    size_max: int = 0  # maximum number of simultaneously live versions
    resolved_by: str | None = None
    dropped_by: str | None = None  # last-write-wins: the write that won
    ended_at_ns: int | None = None


@dataclass(slots=True)
class SiblingSets:
    sets: list[SiblingSet] = field(default_factory=list)
    size_max: int = 0  # maximum number of simultaneous siblings, tombstones included
    dropped: dict[str, str] = field(default_factory=dict)  # last-write-wins: loser id -> winner id
    # Sets that arose apart, as on the sides of a partition, and were later observed together.
    merged: list[tuple[SiblingSet, SiblingSet]] = field(default_factory=list)

    @property
    def kept_as_siblings(self) -> list[SiblingSet]:
        """The sibling sets that the store kept, rather than resolved by last-write-wins."""
        return [episode for episode in self.sets if episode.dropped_by is None]


def find_sibling_sets(view: View) -> SiblingSets:
    """Return all sibling sets (conflicts) that node events and client reads show.

    Every replica reports its own siblings, some much later than others. So versions that are
    already known start no new set, and a version that appears next to unresolved siblings joins
    their set. Call this through ``View.cached``.
    """
    result = SiblingSets()
    by_write: dict[tuple[str, str], SiblingSet] = {}
    merged: dict[tuple[int, int], tuple[SiblingSet, SiblingSet]] = {}
    for at_ns, node, key, seen, resolver in _sibling_observations(view):
        known = [by_write.get((key, version.write_id)) for version in seen]
        if resolver is not None:
            # A write covered several versions: the episode is over if no other is left.
            covered = {version.write_id for version in seen} | _versions_read_by(view, resolver)
            for affected in known:
                if affected is not None and affected.ended_at_ns is None:
                    affected.live -= covered
                    affected.live -= _obsolete_siblings(view, affected.live, resolver, at_ns)
                    if affected.live <= {resolver}:
                        affected.resolved_by, affected.ended_at_ns = resolver, at_ns
            continue
        result.size_max = max(result.size_max, len(seen))
        distinct = {id(other): other for other in known if other is not None}
        for first, second in combinations(distinct.values(), 2):
            merged.setdefault((id(first), id(second)), (first, second))
        if all(known):
            continue
        episode = next((other for other in known if other and other.ended_at_ns is None), None)
        if episode is None:
            episode = SiblingSet(key, at_ns, node)
            result.sets.append(episode)
        for version in seen:
            if version.write_id not in episode.versions:
                episode.versions[version.write_id] = version
                episode.live.add(version.write_id)
                episode.live -= _versions_read_by(view, version.write_id)
                episode.size_max = max(episode.size_max, len(episode.live))
                by_write[key, version.write_id] = episode
    for event in view.cached(first_drop_events).values():
        loser, winner = _event_versions((event.fields["dropped"], event.fields["winner"]))
        result.dropped[loser.write_id] = winner.write_id
        versions = {version.write_id: version for version in (loser, winner)}
        episode = SiblingSet(event.fields.get("key", ""), event.time_ns, event.node, versions)
        episode.dropped_by, episode.ended_at_ns = winner.write_id, event.time_ns
        result.sets.append(episode)
    result.sets.sort(key=lambda episode: episode.at_ns)
    result.merged = [*merged.values()]
    return result


# The time, the node, the key, the versions, and the id of the write that resolved them, if any.
_SiblingObservation = tuple[int, str | None, str, Sequence[SeenVersion], str | None]


def _sibling_observations(view: View) -> list[_SiblingObservation]:
    """List every time that siblings were observed or resolved, in time order.

    Each entry is (time, node, key, versions, id of the resolving write). The id is None for a mere
    observation.
    """
    sightings: list[_SiblingObservation] = []
    for event in view.events:
        key = event.fields.get("key", "")
        if event.name == "siblings_created":
            seen = _event_versions(event.fields.get("versions", ()))
            sightings.append((event.time_ns, event.node, key, seen, None))
        elif event.name == "siblings_resolved":
            seen = _event_versions(event.fields.get("dropped", ()))
            resolver = event.fields.get("resolved_by") or ""
            sightings.append((event.time_ns, event.node, key, seen, resolver))
    for op in view.operations:
        if len(op.seen) > 1 and op.outcome is Outcome.OK:
            at_ns = op.complete_ns or op.invoke_ns
            sightings.append((at_ns, op.node, op.key, op.seen, None))
    return sorted(sightings, key=lambda sighting: sighting[0])


def _event_versions(records: Sequence[dict[str, Any]]) -> list[SeenVersion]:
    """Convert the version records of a node event to ``SeenVersion`` objects without values."""
    return [
        SeenVersion(fields["write_id"], bool(fields.get("tombstone")), fields.get("dot"))
        for fields in records
    ]


def _versions_read_by(view: View, write_id: str) -> set[str]:
    write = view.writes.get(write_id)
    return set() if write is None else set(write.based_on)


def _obsolete_siblings(view: View, siblings: set[str], resolver: str, at_ns: int) -> set[str]:
    """Return the siblings that were gone before ``resolver``: its ancestors, and purged tombstones.

    A replica that catches up reports siblings that the others have replaced long before.
    """
    lineage, purged_ns, obsolete = view.cached(Lineage), view.cached(purged_deletes), set()
    for write_id in siblings - {resolver}:
        is_purged = write_id in purged_ns and purged_ns[write_id] <= at_ns
        write = view.writes.get(write_id)
        if is_purged or (write is not None and lineage.descends_from(resolver, write)):
            obsolete.add(write_id)
    return obsolete


def is_unresolved(view: View, episode: SiblingSet) -> bool:
    """Return whether at least two siblings of the set can still be read at the end of the run."""
    finals = view.final_versions(episode.key) or ()
    return sum(version.write_id in episode.versions for version in finals) > 1


def describe_resolution(view: View, episode: SiblingSet) -> tuple[str, int | None]:
    """Return a phrase that says how a sibling set was resolved, and when, if that is known."""
    if episode.dropped_by is not None:
        return f"dropped by timestamp: {episode.dropped_by} won", episode.ended_at_ns
    if is_unresolved(view, episode):
        return "left as siblings", None
    resolver, at_ns = _resolving_write(view, episode)
    return ("dropped" if resolver is None else f"resolved by {resolver}"), at_ns


def _resolving_write(view: View, episode: SiblingSet) -> tuple[str | None, int | None]:
    """Return the id of the write that resolved a sibling set and the time, each if known."""
    if episode.resolved_by is not None:
        return episode.resolved_by, episode.ended_at_ns
    # Not reported: take the write that covered most of them, the first in time.
    covering = Counter(
        write.write_id
        for write_id in episode.versions
        for write in view.cached(replacing_writes).get(write_id, ())
        if write.write_id is not None and write.write_id not in episode.versions
    )
    if not covering:
        return None, None
    resolver = max(
        covering,
        key=lambda write_id: (covering[write_id], -view.writes[write_id].invoke_ns, write_id),
    )
    return resolver, view.writes[resolver].complete_ns


def sibling_resolutions(view: View) -> Iterator[tuple[str, str | None, tuple[int, int | None]]]:
    """Yield (resolution, resolving client, (start time, end time)) for each sibling set.

    The resolution is a phrase that says how the set ended. The client is None if no client's write
    resolved the set, and the end time is None if the set is still unresolved. Sets decided by
    last-write-wins are omitted.
    """
    purged = view.cached(purged_deletes)
    for episode in view.cached(find_sibling_sets).kept_as_siblings:
        resolver, ended_ns = _resolving_write(view, episode)
        write = view.writes.get(resolver or "")
        deletes = purged.keys() & episode.versions.keys()
        client = None
        if is_unresolved(view, episode):
            resolution, ended_ns = "left as siblings", None
        elif write is not None:
            resolution, client = "replaced by a write that had read them", write.client
            # Not reported: it ended when the resolving write began.
            ended_ns = ended_ns or write.invoke_ns
        elif deletes:
            resolution = "purged, since only deletes were left"
            ended_ns = max(purged[write_id] for write_id in deletes)
        else:
            resolution = "gone, no reason reported"
            seen_ns = [view.first_seen_ns.get(write_id, 0) for write_id in episode.versions]
            ended_ns = max([episode.at_ns, *seen_ns])
        yield resolution, client, (episode.at_ns, ended_ns)
