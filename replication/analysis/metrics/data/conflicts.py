"""Builds the conflict report of one system: concurrent writes, siblings and lost data.

Two writes are concurrent if neither writer had seen the other's write. If the store keeps siblings,
a version exists until a write that had read it completes. A write that begins before that without
having read the version forms a concurrent pair with it, even if they do not overlap in time. If
puts overwrite unconditionally (total order per key, last-write-wins), only writes that overlap in
time form a pair: a later write is a plain overwrite.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from replication.analysis.checks import conflicts, convergence, elements
from replication.analysis.checks.conflicts import describe_fate
from replication.analysis.checks.lineage import (
    Lineage,
    SiblingSet,
    describe_resolution,
    effective_write_ids,
    find_sibling_sets,
    is_unresolved,
    replacing_writes,
    sibling_resolutions,
    undone_deletes,
)
from replication.analysis.checks.lost_writes import find_lost_writes
from replication.analysis.metrics.availability.latency import BUCKET_NS
from replication.analysis.metrics.data.discards import discarded_writes
from replication.analysis.metrics.data.key_history import key_history
from replication.analysis.metrics.data.losses import classify_losses
from replication.analysis.metrics.data.races import count_raced_writes
from replication.analysis.metrics.data.siblings import classify_siblings
from replication.analysis.metrics.data.staleness import stale_reads
from replication.analysis.metrics.diagrams import space_time_diagram
from replication.analysis.metrics.nodes.background import repair_counters
from replication.analysis.records.data import (
    ConcurrentPair,
    Conflict,
    ConflictingKey,
    ConflictReport,
    PairedWrite,
    UnacknowledgedWrite,
)
from replication.checker.view import NEVER, View, by_invocation, end_ns
from replication.history import Operation, OperationKind, Outcome, SeenVersion

LISTED_MAX = 100  # entries in each list of the report
KEYS_MAX = 10
OPEN_SETS_POINTS = 300
# Unreplaced writes tracked per key; beyond that, only the newest are compared.
LIVE_VERSIONS_MAX = 200
CONTEXT_WALK_MAX = 512


def build_conflict_report(view: View, *, is_linearizable: bool = False) -> ConflictReport:
    sibling_sets, losses = view.cached(find_sibling_sets), view.cached(classify_losses)
    siblings = view.cached(classify_siblings)
    vanished_writes = view.cached(conflicts.vanished_writes)
    vanished = [conflicts.describe_lost_write(view, write) for write in vanished_writes]
    pairs = view.cached(concurrent_pairs_by_key).values()
    appeared = _visible_unacknowledged_writes(view)
    set_endings = list(sibling_resolutions(view))
    worst = _conflicting_keys(view, vanished_writes, appeared)
    discarded = view.cached(discarded_writes)
    lost_or_discarded = {write.index for write in losses.lost}
    # In a linearizable history, a discarded blind put was overwritten as on a single node.
    if not is_linearizable or elements.accumulates_updates(view):
        lost_or_discarded.update(write.index for write in discarded)
    lower_bounds = []
    if not view.cached(find_lost_writes).is_complete:
        lower_bounds += ["lost_count", "lost_or_discarded_count"]
    undone_count = _count_undone_deletes(view, losses.lost)
    if undone_count is not None and "lost_count" in lower_bounds:
        lower_bounds.append("undone_delete_count")
    if losses.updates is not None and not losses.updates.is_complete:
        lower_bounds.append("lost_update_count")
    unexplained_count = None
    if losses.updates is not None and view.history.version_graph is None:
        unexplained_count = len(losses.updates.unexplained)
    diagram = None
    if worst:
        key = worst[0].key
        diagram = space_time_diagram(view, key, *_most_notable_anomaly(view, key, vanished_writes))
    return ConflictReport(
        concurrent_writes=sum(len(of_key.overlapping) for of_key in pairs),
        raced_count=count_raced_writes(view),
        sibling_sets=len(sibling_sets.kept_as_siblings),
        concurrent_siblings=len(siblings.concurrent),
        blind_siblings=len(siblings.blind),
        siblings_at_end=sum(_has_siblings(view, key) for key in view.by_key),
        sibling_count_max=max(sibling_sets.size_max, 1),
        resolved=sum(
            episode.resolved_by is not None and not is_unresolved(view, episode)
            for episode in sibling_sets.kept_as_siblings
        ),
        dropped_by_timestamp=len(sibling_sets.dropped),
        read_repairs=_count_read_repairs(view),
        lost_count=len(losses.lost),
        lost_update_count=None if losses.updates is None else len(losses.overwritten),
        unexplained_count=unexplained_count,
        undone_delete_count=undone_count,
        lower_bounds=lower_bounds,
        lww_discarded_count=len(discarded),
        lost_or_discarded_count=len(lost_or_discarded),
        vanished=vanished[:LISTED_MAX],
        vanished_count=len(vanished_writes) if conflicts.can_lose_to_conflict(view) else None,
        conflicts=[
            Conflict(
                episode.key,
                episode.at_ns,
                episode.node,
                [_version_record(view, version) for version in episode.versions.values()],
                *describe_resolution(view, episode),
            )
            for episode in sibling_sets.sets[:LISTED_MAX]
        ],
        pair_count=sum(of_key.count for of_key in pairs),
        pairs=_earliest_concurrent_pairs(view),
        ended=dict(Counter(way for way, _, _ in set_endings)),
        resolvers=dict(Counter(client for _, client, _ in set_endings if client).most_common()),
        vanished_by_cause=dict(Counter(write.cause for write in vanished).most_common()),
        losses_by_cause=dict(Counter(losses.causes.values()).most_common()),
        failed_visible=sum(write.outcome is Outcome.FAIL for write in appeared),
        unknown_visible=sum(write.outcome is Outcome.UNKNOWN for write in appeared),
        appeared=[
            UnacknowledgedWrite(
                write.write_id or "",
                write.key,
                write.outcome.value,
                write.error,
                write.complete_ns,
                view.first_seen_ns.get(write.write_id or ""),
                write.client,
            )
            for write in appeared[:LISTED_MAX]
        ],
        worst_keys=worst,
        open_sets=_open_sibling_sets_over_time(view, [span for _, _, span in set_endings]),
        losses_over_time=_count_over_time(view, losses.all),
        lost_writes_over_time=_count_over_time(view, losses.lost),
        siblings_over_time=_count_over_time(view, siblings.all),
        example=key_history(view),
        repairs=repair_counters(view),
        space_time=diagram,
    )


def _count_undone_deletes(view: View, lost: Iterable[Operation]) -> int | None:
    """Return how many deletes the store lost; None if the workload has no deletes."""
    if not any(kind is OperationKind.DELETE for kind, _ in view.tally):
        return None
    # The nodes also report the return of a value whose delete was not acknowledged.
    reported = len(view.cached(undone_deletes))
    return max(reported, sum(write.kind is OperationKind.DELETE for write in lost))


def _count_over_time(view: View, writes: Iterable[Operation]) -> list[tuple[int, int]]:
    """Return (start of a 100 ms bucket, writes that completed in it) for each non-empty bucket.

    The grid begins with the end of the warm-up, and extends back into it. A write that never
    completed counts at the end of the workload.
    """
    origin_ns, load_end_ns = view.history.measure_start_ns, view.history.load_end_ns
    times_ns = (load_end_ns if write.complete_ns is None else write.complete_ns for write in writes)
    return sorted(Counter(at_ns - (at_ns - origin_ns) % BUCKET_NS for at_ns in times_ns).items())


def _visible_unacknowledged_writes(view: View) -> list[Operation]:
    """Return the writes that took effect without an acknowledgement.

    Failed writes come first, since they violate a guarantee. Unknown ones may legally take effect.
    """
    writes = [
        write
        for write_id, write in view.writes.items()
        if write.outcome is not Outcome.OK
        and (write_id in view.final_ids or write_id in view.first_seen_ns)
    ]
    return sorted(writes, key=lambda write: (write.outcome is not Outcome.FAIL, write.invoke_ns))


def _open_sibling_sets_over_time(
    view: View, spans: Sequence[tuple[int, int | None]]
) -> list[tuple[int, int]]:
    """Return (time, number of unresolved sibling sets) at evenly spaced times during the run.

    ``spans`` holds each set's (creation time, resolution time or None if never resolved).
    """
    history = view.history
    start_ns, end_ns = history.load_start_ns, history.settle_end_ns
    if not spans or end_ns <= start_ns:
        return []
    begins = sorted(begin for begin, _ in spans)
    ends = sorted(end for _, end in spans if end is not None)
    span_ns, points = end_ns - start_ns, OPEN_SETS_POINTS
    times_ns = [start_ns + span_ns * number // points for number in range(points + 1)]
    return [(at_ns, bisect_right(begins, at_ns) - bisect_right(ends, at_ns)) for at_ns in times_ns]


def _has_siblings(view: View, key: str) -> bool:
    """Return whether ``key`` has several versions in a final read or in a replica's final state."""
    return any(len(read.seen) > 1 for read in view.final_reads.get(key, ())) or any(
        len(contents.versions) > 1 for contents in view.final_contents.get(key, ())
    )


def _version_record(view: View, seen: SeenVersion) -> dict[str, Any]:
    write = view.writes.get(seen.write_id)
    version = {"write_id": seen.write_id, "dot": seen.dot, "tombstone": seen.tombstone}
    if write is None:
        return {**version, "client": None, "value": None, "node": None}
    return {
        **version,
        "dot": seen.dot or write.dot,
        "client": write.client,
        "value": write.value,
        "node": write.node,
        "outcome": write.outcome.value,
    }


@dataclass(slots=True)
class ConcurrentWritePairs:
    """Statistics on the pairs of concurrent writes to one key."""

    count: int = 0
    first: list[tuple[Operation, Operation]] = field(default_factory=list)  # the earliest pairs
    # The indexes of the acknowledged writes that also overlapped in time.
    overlapping: set[int] = field(default_factory=set)


def concurrent_pairs_by_key(view: View) -> dict[str, ConcurrentWritePairs]:
    """Return each key's concurrent writes, in time order. Call this through ``View.cached``."""
    by_key: dict[str, ConcurrentWritePairs] = {}
    for key in view.by_key:
        for write, earlier in _concurrent_writes(view, key):
            of_key = by_key.setdefault(key, ConcurrentWritePairs())
            of_key.count += len(earlier)
            of_key.first += [(other, write) for other in earlier[: LISTED_MAX - len(of_key.first)]]
            if write.outcome is not Outcome.OK:
                continue
            # A hot key has hundreds of pairs for each write, and most add nothing to the set.
            for other in earlier:
                if other.index in of_key.overlapping and write.index in of_key.overlapping:
                    continue
                is_acknowledged = other.outcome is Outcome.OK
                overlaps = other.client != write.client and end_ns(other) >= write.invoke_ns
                if is_acknowledged and overlaps:
                    of_key.overlapping |= {other.index, write.index}
    return by_key


def _concurrent_writes(view: View, key: str) -> Iterator[tuple[Operation, list[Operation]]]:
    """Yield each write that is concurrent with writes that began before it, and those writes."""
    keeps_siblings = view.history.promises.keeps_siblings
    current: list[tuple[int, Operation]] = []  # (time of replacement, write)
    for write in view.by_key[key]:
        if write.write_id not in view.cached(effective_write_ids):
            continue
        current = [entry for entry in current if entry[0] >= write.invoke_ns][-LIVE_VERSIONS_MAX:]
        if current:
            seen = _causal_ancestors(view, write, min(other.invoke_ns for _, other in current))
            # A client has one operation in progress, so its own writes never overlap.
            earlier = [
                other
                for _, other in current
                if (keeps_siblings or other.client != write.client) and other.write_id not in seen
            ]
            if earlier:
                yield write, earlier
        current.append((_concurrent_until_ns(view, write), write))


def _causal_ancestors(view: View, write: Operation, since_ns: int) -> set[str]:
    """Return the ids of the writes that ``write`` was based on, directly or indirectly.

    The search does not continue past writes that began before ``since_ns``. It stops after
    ``CONTEXT_WALK_MAX`` writes, so the result may be incomplete.
    """
    seen: set[str] = set()
    waiting = list(write.based_on)
    while waiting and len(seen) < CONTEXT_WALK_MAX:
        write_id = waiting.pop()
        if write_id in seen:
            continue
        seen.add(write_id)
        covered = view.writes.get(write_id)
        if covered is not None and covered.invoke_ns > since_ns:
            waiting += covered.based_on
    return seen


def _concurrent_until_ns(view: View, write: Operation) -> int:
    """Return the time after which new writes are no longer concurrent with ``write``."""
    if not view.history.promises.keeps_siblings:
        return end_ns(write)
    successors = view.cached(replacing_writes).get(write.write_id or "", ())
    return min((end_ns(successor) for successor in successors), default=NEVER)


def _earliest_concurrent_pairs(view: View) -> list[ConcurrentPair]:
    """Return the earliest pairs of concurrent writes, and how each conflict was resolved."""
    episode_of: dict[str, SiblingSet] = {}
    for episode in view.cached(find_sibling_sets).sets:
        for write_id in episode.versions:
            episode_of.setdefault(write_id, episode)
    all_pairs = [
        pair for of_key in view.cached(concurrent_pairs_by_key).values() for pair in of_key.first
    ]
    all_pairs.sort(key=lambda pair: (by_invocation(pair[1]), pair[0].index))
    return [
        ConcurrentPair(
            first.key,
            _paired_write(first),
            _paired_write(second),
            second.invoke_ns - end_ns(first) if end_ns(first) < second.invoke_ns else None,
            _describe_resolution(view, episode_of, first.write_id or "", second.write_id or ""),
        )
        for first, second in all_pairs[:LISTED_MAX]
    ]


def _paired_write(write: Operation) -> PairedWrite:
    return PairedWrite(
        write.write_id or "",
        write.node,
        write.invoke_ns,
        write.complete_ns,
        write.outcome.value,
        list(write.based_on),
        write.client,
        write.value,
        write.dot,
    )


def _describe_resolution(
    view: View, episode_of: dict[str, SiblingSet], one: str, other: str
) -> str:
    if view.history.promises.one_order:
        return "totally ordered: one overwrote the other"
    dropped = view.cached(find_sibling_sets).dropped
    for loser, winner in ((one, other), (other, one)):
        if dropped.get(loser) == winner:
            return f"{loser} discarded by last-write-wins in favour of {winner}"
    episode = episode_of.get(one)
    if episode is not None and other in episode.versions and episode.dropped_by is None:
        return f"siblings, {describe_resolution(view, episode)[0]}"
    for write_id in (one, other):
        successors = view.cached(replacing_writes).get(write_id)
        if successors:
            return f"never siblings: {min(successors, key=end_ns).write_id} had replaced {write_id}"
    if dropped.keys() & {one, other}:
        return "one discarded by last-write-wins in favour of a third write"
    return "never observed together"


def _conflicting_keys(
    view: View, vanished: list[Operation], appeared: list[Operation]
) -> list[ConflictingKey]:
    """Return statistics for the keys most affected by conflicts, with the worst key first."""
    by_key: dict[str, ConflictingKey] = {}

    def of(key: str) -> ConflictingKey:
        return by_key.setdefault(key, ConflictingKey(key))

    for key, of_key in view.cached(concurrent_pairs_by_key).items():
        of(key).pairs = of_key.count
    for episode in view.cached(find_sibling_sets).kept_as_siblings:
        stats = of(episode.key)
        stats.sibling_sets += 1
        stats.sibling_count_max = max(stats.sibling_count_max, episode.size_max)
    for name, keys in (
        ("vanished", [write.key for write in vanished]),
        ("appeared", [write.key for write in appeared]),
        ("stale_reads", [read.key for read, _ in view.cached(stale_reads)]),
        ("undone", [event.fields["key"] for event in view.cached(undone_deletes)]),
    ):
        for key, count in Counter(keys).items():
            setattr(of(key), name, count)
    for key in view.cached(convergence.convergence_report).differing_at_end:
        of(key).differs = True
    # With a total order per key, overlapping puts alone are not a conflict.
    ignored_counts = 1 if view.history.promises.one_order else 0
    affected = [key for key in by_key.values() if any(_anomaly_counts(key)[ignored_counts:])]
    affected.sort(key=lambda stats: stats.key)
    affected.sort(key=lambda stats: _anomaly_counts(stats)[::-1], reverse=True)
    return affected[:KEYS_MAX]


def _anomaly_counts(stats: ConflictingKey) -> tuple[int, ...]:
    """Return a key's counts, from the least to the most serious kind of anomaly."""
    return (
        stats.pairs,
        stats.sibling_count_max,
        stats.stale_reads or 0,
        stats.appeared,
        int(stats.differs),
        stats.undone,
        stats.vanished,
    )


def _most_notable_anomaly(view: View, key: str, vanished: list[Operation]) -> tuple[list[int], str]:
    """Return the moments of a key's most notable anomaly, and a caption that describes it."""
    for event in view.cached(undone_deletes):
        if event.fields["key"] == key:
            return [event.time_ns], "a deleted version reappeared here"
    for write in vanished:
        if write.key == key:
            moments_ns = [write.invoke_ns, *_first_read_after_loss_ns(view, write)]
            fate = describe_fate(view, write)
            return moments_ns, f"{write.write_id} was acknowledged here and {fate}"
    for read, _ in view.cached(stale_reads):
        if read.key == key:
            return [read.invoke_ns], f"{read.client} made a stale read here"
    key_episodes = [other for other in view.cached(find_sibling_sets).sets if other.key == key]
    if key_episodes:
        versions = max(key_episodes, key=lambda episode: episode.size_max).versions
        begins = [write.invoke_ns for write in view.source_writes(versions.values())]
        at_ns = min(begins, default=view.history.load_start_ns)
        return [at_ns], "the key had the most siblings here"
    paired = view.cached(concurrent_pairs_by_key).get(key)
    if paired is not None:
        return [paired.first[0][0].invoke_ns], "the key had two concurrent writes here"
    return [view.by_key[key][0].invoke_ns], "the key's replicas differed at the end"


def _first_read_after_loss_ns(view: View, write: Operation) -> list[int]:
    """Return when the next read began after the last that saw a write or one based on it, if any.

    During a partition, that can be long after the write was acknowledged.
    """
    lineage, lost_ns = view.cached(Lineage), []
    was_seen = False
    for read in view.by_key[write.key]:
        if read.kind.is_write or read.outcome is not Outcome.OK or read.invoke_ns < write.invoke_ns:
            continue
        is_seen = any(lineage.descends_from(version.write_id, write) for version in read.seen)
        if was_seen and not is_seen:
            lost_ns = [read.invoke_ns]
        was_seen = is_seen
    return lost_ns


def _count_read_repairs(view: View) -> int:
    """Count the repairs that the workload triggered, without those of our final reads."""
    end_ns = view.history.settle_end_ns
    return sum(
        not end_ns or event.time_ns <= end_ns for event in view.events_named("read_repaired")
    )
