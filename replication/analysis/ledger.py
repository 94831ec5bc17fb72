"""What concurrency did to the data: the conflict ledger of one side.

Two writes are concurrent if neither writer had seen the other's. If siblings are kept, a version
exists until a write that had read it has ended. A write that begins before that, and has not read
it, forms a pair with it even if they do not overlap in time. If puts replace what they find (one
order per key, last-write-wins), only writes that overlap in time form a pair: a later one is plain
overwriting.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from replication.analysis.checks import conflicts, convergence
from replication.analysis.lineage import (
    Episode,
    accepted_writes,
    covered_by,
    ending,
    endings,
    episodes,
    left,
    undone_deletes,
)
from replication.analysis.losses import lost_updates, lost_writes, lww_discarded
from replication.analysis.pictures import space_time
from replication.analysis.records.data import (
    AppearedWrite,
    ConcurrentPair,
    Conflict,
    ConflictingKey,
    ConflictLedger,
    PairedWrite,
)
from replication.analysis.staleness import stale_reads
from replication.analysis.upkeep import repairs
from replication.analysis.view import NEVER, View, begun, end_ns
from replication.history import Operation, Outcome, SeenVersion

TOLD_MAX = 100  # of each list
KEYS_MAX = 10
OPEN_SETS_POINTS = 300
# for one key at a time; with more, only the newest are compared
STANDING_MAX = 200
WALK_MAX = 512


def ledger(view: View) -> ConflictLedger:
    told = view.once(episodes)
    gone = view.once(conflicts.vanished)
    vanished = [conflicts.told(view, each) for each in gone]
    shown = _appeared(view)
    ends = list(endings(view))
    worst = _conflicting_keys(view, gone, shown)
    updates = len(view.once(lost_updates)) if conflicts.is_read_modify_write(view) else None
    return ConflictLedger(
        concurrent_writes=sum(len(each.overlapping) for each in view.once(pairs).values()),
        sibling_sets=len(told.kept),
        siblings_at_end=sum(_has_siblings(view, key) for key in view.by_key),
        sibling_count_max=max(told.largest, 1),
        resolved=sum(each.resolved_by is not None and not left(view, each) for each in told.kept),
        dropped_by_timestamp=len(told.dropped),
        read_repairs=len(view.told("read_repaired")),
        lost_count=len(view.once(lost_writes)),
        lost_update_count=updates,
        lww_discarded_count=len(view.once(lww_discarded)),
        vanished=vanished[:TOLD_MAX],
        vanished_count=len(gone) if conflicts.can_vanish(view) else None,
        conflicts=[
            Conflict(
                each.key,
                each.at_ns,
                each.node,
                [_version(view, version) for version in each.versions.values()],
                *ending(view, each),
            )
            for each in told.found[:TOLD_MAX]
        ],
        pair_count=sum(each.count for each in view.once(pairs).values()),
        pairs=_told_pairs(view),
        ended=dict(Counter(way for way, _, _ in ends)),
        resolvers=dict(Counter(client for _, client, _ in ends if client).most_common()),
        vanished_by_cause=dict(Counter(each.cause for each in vanished).most_common()),
        failed_visible=sum(each.outcome is Outcome.FAIL for each in shown),
        unknown_visible=sum(each.outcome is Outcome.UNKNOWN for each in shown),
        appeared=[
            AppearedWrite(
                each.write_id or "",
                each.key,
                each.outcome.value,
                each.error,
                each.complete_ns,
                view.first_seen_ns.get(each.write_id or ""),
            )
            for each in shown[:TOLD_MAX]
        ],
        worst_keys=worst,
        open_sets=_open_sets(view, [span for _, _, span in ends]),
        repairs=repairs(view),
        space_time=next(
            (space_time(view, each.key, *_moment(view, each.key, gone)) for each in worst), None
        ),
    )


def _appeared(view: View) -> list[Operation]:
    """Return the writes that took effect without an acknowledgement.

    Failed ones come first, since they broke a promise. Unknown ones may take effect.
    """
    found = [
        each
        for write_id, each in view.writes.items()
        if each.outcome is not Outcome.OK
        and (write_id in view.final_ids or write_id in view.first_seen_ns)
    ]
    return sorted(found, key=lambda each: (each.outcome is not Outcome.FAIL, each.invoke_ns))


def _open_sets(view: View, spans: Sequence[tuple[int, int | None]]) -> list[tuple[int, int]]:
    """Return how many sibling sets existed, at even intervals."""
    history = view.history
    start_ns, end_ns = history.load_start_ns, history.settle_end_ns
    if not spans or end_ns <= start_ns:
        return []
    begins = sorted(begin for begin, _ in spans)
    ends = sorted(end for _, end in spans if end is not None)
    span_ns, points = end_ns - start_ns, OPEN_SETS_POINTS
    moments = [start_ns + span_ns * number // points for number in range(points + 1)]
    return [(at_ns, bisect_right(begins, at_ns) - bisect_right(ends, at_ns)) for at_ns in moments]


def _has_siblings(view: View, key: str) -> bool:
    """Return whether a reader or an owner sees more than one version at the end."""
    return any(len(read.seen) > 1 for read in view.final_reads.get(key, ())) or any(
        len(contents.versions) > 1 for contents in view.held.get(key, ())
    )


def _version(view: View, seen: SeenVersion) -> dict[str, Any]:
    write = view.writes.get(seen.write_id)
    found = {"write_id": seen.write_id, "dot": seen.dot, "tombstone": seen.tombstone}
    if write is None:
        return {**found, "client": None, "value": None, "node": None}
    return {
        **found,
        "dot": seen.dot or write.dot,
        "client": write.client,
        "value": write.value,
        "node": write.node,
        "outcome": write.outcome.value,
    }


@dataclass(slots=True)
class PairsOfKey:
    """The number of pairs of a key, the first of them, and the writes that overlapped in time."""

    count: int = 0
    first: list[tuple[Operation, Operation]] = field(default_factory=list)
    overlapping: set[int] = field(default_factory=set)  # acknowledged ones


def pairs(view: View) -> dict[str, PairsOfKey]:
    """Return the pairs by key, in order of time; call through ``View.once``."""
    found: dict[str, PairsOfKey] = {}
    for key in view.by_key:
        for one, other in _pairs_of_key(view, key):
            of_key = found.setdefault(key, PairsOfKey())
            of_key.count += 1
            if of_key.count <= TOLD_MAX:
                of_key.first.append((one, other))
            both = one.outcome is Outcome.OK and other.outcome is Outcome.OK
            if both and one.client != other.client and end_ns(one) >= other.invoke_ns:
                of_key.overlapping |= {one.index, other.index}
    return found


def _pairs_of_key(view: View, key: str) -> Iterator[tuple[Operation, Operation]]:
    kept = view.history.promises.keeps_siblings
    standing: list[tuple[int, Operation]] = []  # (replaced when, write)
    for write in view.by_key[key]:
        if write.write_id not in view.once(accepted_writes):
            continue
        standing = [each for each in standing if each[0] >= write.invoke_ns][-STANDING_MAX:]
        if standing:
            seen = _seen_by(view, write, min(other.invoke_ns for _, other in standing))
            for _, other in standing:
                # A client has one operation in progress, so its own never overlap.
                if (kept or other.client != write.client) and other.write_id not in seen:
                    yield other, write
        standing.append((_replaced_ns(view, write), write))


def _seen_by(view: View, write: Operation, since_ns: int) -> set[str]:
    """Return what the context of ``write`` covered, directly or through others.

    Writes before ``since_ns`` are ignored. After ``WALK_MAX`` writes the walk ends, and the rest
    counts as not seen.
    """
    seen: set[str] = set()
    waiting = list(write.based_on)
    while waiting and len(seen) < WALK_MAX:
        write_id = waiting.pop()
        if write_id in seen:
            continue
        seen.add(write_id)
        covered = view.writes.get(write_id)
        if covered is not None and covered.invoke_ns > since_ns:
            waiting += covered.based_on
    return seen


def _replaced_ns(view: View, write: Operation) -> int:
    """Return when a write was over: replaced by one that had read it, or simply ended."""
    if not view.history.promises.keeps_siblings:
        return end_ns(write)
    coverers = view.once(covered_by).get(write.write_id or "", ())
    return min((end_ns(each) for each in coverers), default=NEVER)


def _told_pairs(view: View) -> list[ConcurrentPair]:
    """Return the first pairs, with both writers and the result."""
    episode_of: dict[str, Episode] = {}
    for episode in view.once(episodes).found:
        for write_id in episode.versions:
            episode_of.setdefault(write_id, episode)
    every = [pair for of_key in view.once(pairs).values() for pair in of_key.first]
    every.sort(key=lambda pair: (begun(pair[1]), pair[0].index))
    return [
        ConcurrentPair(
            first.key,
            _paired(first),
            _paired(second),
            second.invoke_ns - end_ns(first) if end_ns(first) < second.invoke_ns else None,
            _became(view, episode_of, first.write_id or "", second.write_id or ""),
        )
        for first, second in every[:TOLD_MAX]
    ]


def _paired(write: Operation) -> PairedWrite:
    return PairedWrite(
        write.write_id or "",
        write.node,
        write.invoke_ns,
        write.complete_ns,
        write.outcome.value,
        list(write.based_on),
    )


def _became(view: View, episode_of: dict[str, Episode], one: str, other: str) -> str:
    if view.history.promises.one_order:
        return "one order: one replaced the other"
    dropped = view.once(episodes).dropped
    for loser, winner in ((one, other), (other, one)):
        if dropped.get(loser) == winner:
            return f"{loser} dropped by timestamp for {winner}"
    episode = episode_of.get(one)
    if episode is not None and other in episode.versions and episode.dropped_by is None:
        return f"siblings, {ending(view, episode)[0]}"
    for write_id in (one, other):
        coverers = view.once(covered_by).get(write_id)
        if coverers:
            return f"never met: {min(coverers, key=end_ns).write_id} had replaced {write_id}"
    if dropped.keys() & {one, other}:
        return "one dropped by timestamp for a third"
    return "not seen together"


def _conflicting_keys(
    view: View, vanished: list[Operation], appeared: list[Operation]
) -> list[ConflictingKey]:
    """Return the worst keys first: by lost or resurrected writes, then stale reads and siblings."""
    found: dict[str, ConflictingKey] = {}

    def of(key: str) -> ConflictingKey:
        return found.setdefault(key, ConflictingKey(key))

    for key, of_key in view.once(pairs).items():
        of(key).pairs = of_key.count
    for episode in view.once(episodes).kept:
        each = of(episode.key)
        each.sibling_sets += 1
        each.sibling_count_max = max(each.sibling_count_max, episode.largest)
    for name, keys in (
        ("vanished", [each.key for each in vanished]),
        ("appeared", [each.key for each in appeared]),
        ("stale_reads", [read.key for read, _ in view.once(stale_reads)]),
        ("undone", [event.fields["key"] for event in view.once(undone_deletes)]),
    ):
        for key, count in Counter(keys).items():
            setattr(of(key), name, count)
    for key in view.once(convergence.report).differing_at_end:
        of(key).differs = True
    # Registers are made for overlapping puts: alone they are not a conflict.
    alone = 1 if view.history.promises.one_order else 0
    suffered = [each for each in found.values() if any(_suffering(each)[alone:])]
    suffered.sort(key=lambda each: ([-count for count in _suffering(each)[::-1]], each.key))
    return suffered[:KEYS_MAX]


def _suffering(each: ConflictingKey) -> tuple[int, ...]:
    """Return the counts by which keys are sorted, the gravest last."""
    return (
        each.pairs,
        each.sibling_count_max,
        each.stale_reads,
        each.appeared,
        int(each.differs),
        each.undone,
        each.vanished,
    )


def _moment(view: View, key: str, vanished: list[Operation]) -> tuple[int, str]:
    """Return when a key went wrong, and why this key and moment were chosen."""
    for event in view.once(undone_deletes):
        if event.fields["key"] == key:
            return event.time_ns, "a deleted version came back here"
    for write in vanished:
        if write.key == key:
            return write.invoke_ns, f"{write.write_id} was acknowledged here and vanished"
    for read, _ in view.once(stale_reads):
        if read.key == key:
            return read.invoke_ns, f"{read.client} read a replaced version here"
    told = [each for each in view.once(episodes).found if each.key == key]
    if told:
        versions = max(told, key=lambda each: each.largest).versions
        begins = [view.writes[each].invoke_ns for each in versions if each in view.writes]
        at_ns = min(begins, default=view.history.load_start_ns)
        return at_ns, "it held the most siblings here"
    paired = view.once(pairs).get(key)
    if paired is not None:
        return paired.first[0][0].invoke_ns, "it was written twice at once here"
    return view.by_key[key][0].invoke_ns, "its replicas differed at the end"
