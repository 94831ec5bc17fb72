"""Checks that reads see the latest acknowledged write when read and write quorums overlap.

A read must see a write of its key that was acknowledged before it began, if the read and write
quorums together exceed N (Gifford 1979; Dynamo §4.5: R + W > N). It must return that write, or a
version whose writer had read it, directly or transitively (``based_on``). If puts overwrite
versions that they have not read (total order per key, last-write-wins), any version that is not
older is acceptable.

R and W are the numbers that the settings or the request *claim*, not how many replicas answered:
the check is meant to find stores that claim two copies and acknowledge after one. Reads at weaker
levels are not checked; ``staleness`` measures them.

Levels that count replicas by region also overlap if R + W > N in a region that both count.

After a membership change, new replicas have every write that reached a configured quorum. A write
with a smaller quorum arrives later, by hinted handoff, and reads need not see it until then.
"""

from collections.abc import Iterator

from replication.analysis.checks.lineage import LatestOperationIndex, Lineage
from replication.checker import phrases
from replication.checker.findings import Finding, Witness
from replication.checker.verdicts import (
    Check,
    build_finding,
    coverage,
    guarantees_durability,
    is_weak_read,
    weak_read_indexes,
)
from replication.checker.view import View, by_completion, by_invocation, end_ns
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.promises import EACH_QUORUM


def check_freshness(view: View) -> Finding:
    promises = view.history.promises
    judged = 0
    missed: list[tuple[Operation, Operation]] = []
    for operations in view.by_key.values():
        done = [operation for operation in operations if operation.outcome is Outcome.OK]
        writes = sorted((write for write in done if write.kind.is_write), key=by_completion)
        most = max((_claimed_quorum_size(view, write) for write in writes), default=0)
        regional = max((_regional_quorum_size(view, write) for write in writes), default=0)
        reads = [operation for operation in done if _must_be_fresh(view, operation, most, regional)]
        judged += len(reads)
        on_key = _reads_missing_siblings if promises.keeps_siblings else _reads_missing_latest_write
        missed += on_key(view, writes, reads)
    missed.sort(key=lambda pair: by_invocation(pair[0]))
    summary = f"{len(missed):,} of {phrases.pluralize(judged, 'read')} missed an acknowledged write"
    if not promises.one_order:
        summary += " whose quorum had to overlap theirs"
    finding = build_finding(
        CHECK,
        summary,
        coverage(view, reads=True, checked=judged),
        (_stale_read_witness(view, *pair) for pair in missed),
        len(missed),
        promises.overlap or (promises.fresh and guarantees_durability(view)),
        missed=len(missed),
    )
    if not judged and not promises.one_order:
        finding.coverage.notes.append("no read quorum was large enough to overlap a write quorum")
    if any(op.fallbacks for op in view.operations if op.outcome is Outcome.OK):
        finding.coverage.notes.append(
            "a fallback node does not count for a quorum, so the check leaves out the reads and "
            "writes that had too few other replicas"
        )
    if finding.promised and not covers_workload(view):
        finding.guaranteed = False
        if promises.n_per_region:
            finding.weaker_guarantee = "fresh reads of writes from the same region"
        elif not promises.one_order:
            finding.weaker_guarantee = "fresh reads where quorums overlap"
    return finding


def covers_workload(view: View) -> bool:
    """Return whether the requested levels oblige each read of the workload to see every write.

    If they do not, the check still has reads to judge, such as the final ones.
    """
    promises = view.history.promises
    if promises.one_order:
        return not view.cached(weak_read_indexes)
    reads, writes = _reads_and_writes(view)
    if not (reads and writes):
        return True
    r, w = smallest_quorums(view)
    if view.member_changes and w < min(promises.r, promises.w):
        return False
    if r + w > promises.n:
        return True
    r, w = (min(_regional_quorum_size(view, op) for op in ops) for ops in (reads, writes))
    spans_regions = any(all(op.consistency == EACH_QUORUM for op in ops) for ops in (reads, writes))
    return spans_regions and 0 < promises.n_per_region < r + w


def smallest_quorums(view: View) -> tuple[int, int]:
    """Return (R, W): the smallest read and write quorums that the workload asked for."""
    promises, (reads, writes) = view.history.promises, _reads_and_writes(view)
    r = min((requested_quorum_size(view, read) for read in reads), default=promises.r)
    return r, min((requested_quorum_size(view, write) for write in writes), default=promises.w)


def _reads_and_writes(view: View) -> tuple[list[Operation], list[Operation]]:
    workload = [operation for operation in view.operations if operation.phase is not Phase.FINAL]
    reads = [operation for operation in workload if operation.kind is OperationKind.GET]
    return reads, [operation for operation in workload if operation.kind.is_write]


def _must_be_fresh(view: View, read: Operation, w_max: int, regional_w_max: int) -> bool:
    promises = view.history.promises
    if read.kind is not OperationKind.GET:
        return False
    if promises.one_order:
        return not is_weak_read(view, read)
    return (
        0 < promises.n < _claimed_quorum_size(view, read) + w_max
        or 0 < promises.n_per_region < _regional_quorum_size(view, read) + regional_w_max
    )


def _regional_quorum_size(view: View, operation: Operation) -> int:
    """Return how many replicas the operation had to reach in each region that its level counts."""
    level = None if operation.replicas_asked else operation.consistency
    return view.history.promises.replicas_per_region_at(level)


def requested_quorum_size(view: View, operation: Operation) -> int:
    """Return the operation's R or W: its own if it names one, and otherwise the cluster's."""
    promises = view.history.promises
    default = promises.w if operation.kind.is_write else promises.r
    return operation.replicas_asked or promises.replicas_at(operation.consistency) or default


def _claimed_quorum_size(view: View, operation: Operation) -> int:
    """Return how many of the key's replicas the operation had to reach, without fallback nodes."""
    return max(0, requested_quorum_size(view, operation) - len(operation.fallbacks))


def _reads_missing_latest_write(
    view: View, writes: list[Operation], reads: list[Operation]
) -> Iterator[tuple[Operation, Operation]]:
    """Yield (read, missed write) for each stale read, in a store where puts overwrite.

    A read must see the acknowledged write that began last, or one that overlaps that write.
    """
    latest = LatestOperationIndex(writes)
    for read in reads:
        write = latest.latest_before(read.invoke_ns)
        if (
            write is not None
            and _quorums_overlap(view, read, write)
            and not _returned_retried_write(view, read)
        ):
            ends = [view.effective_end_ns(version.write_id) for version in read.seen]
            if all(end is not None and end < write.invoke_ns for end in ends):
                yield read, write


def _returned_retried_write(view: View, read: Operation) -> bool:
    """Return whether a read under last-write-wins returned a write that was sent more than once.

    Each attempt gets its own timestamp, so a delayed one can rightly win over a later write.
    """
    writes = (view.writes.get(version.write_id) for version in read.seen)
    return view.history.promises.overlap and any(write and write.repeats for write in writes)


def _reads_missing_siblings(
    view: View, writes: list[Operation], reads: list[Operation]
) -> Iterator[tuple[Operation, Operation]]:
    """Yield (read, missed write) for each stale read, in a store that keeps siblings.

    A read must see every acknowledged write that no later write had read. If another acknowledged
    write replaced a write, only the replacing write is checked.
    """
    lineage = view.cached(Lineage)
    pending = writes[::-1]
    covered: set[str] = set()
    uncovered: dict[str, Operation] = {}
    for read in reads:
        while pending and end_ns(pending[-1]) < read.invoke_ns:
            write = pending.pop()
            for write_id in write.based_on:
                uncovered.pop(write_id, None)
            covered.update(write.based_on)
            if write.write_id is not None and write.write_id not in covered:
                uncovered[write.write_id] = write
        for write in uncovered.values():
            if (
                _quorums_overlap(view, read, write)
                and not any(lineage.descends_from(version.write_id, write) for version in read.seen)
                and not lineage.is_explained_by_purge(read, write)
            ):
                yield read, write
                break


def _quorums_overlap(view: View, read: Operation, write: Operation) -> bool:
    promises = view.history.promises
    if promises.one_order or _overlap_in_a_region(view, read, write):
        return True
    claimed = _claimed_quorum_size(view, write)
    if claimed < min(promises.r, promises.w) and any(
        change.start_ns <= end_ns(read) for change in view.member_changes
    ):
        return False
    return _claimed_quorum_size(view, read) + claimed > promises.n


def _overlap_in_a_region(view: View, read: Operation, write: Operation) -> bool:
    """Return whether R + W > N holds in a region whose replicas both operations counted."""
    counted = _regional_quorum_size(view, read) + _regional_quorum_size(view, write)
    if not 0 < view.history.promises.n_per_region < counted:
        return False
    if EACH_QUORUM in (read.consistency, write.consistency):
        return True
    region = view.history.regions.get(read.node or "")
    return region is not None and region == view.history.regions.get(write.node or "")


def _stale_read_witness(view: View, read: Operation, write: Operation) -> Witness:
    promises = view.history.promises
    missed = phrases.describe_write(view, write.write_id)
    why = f"{missed} had been {phrases.describe_evidence(view, write)}"
    if not promises.one_order:
        size, replicas = _claimed_quorum_size, f"N={promises.n} replicas"
        if _overlap_in_a_region(view, read, write):
            size, replicas = _regional_quorum_size, f"a region's N={promises.n_per_region} replicas"
        r, w = size(view, read), size(view, write)
        why += f"; with R={r} and W={w} of {replicas}, the quorums must overlap"
    return phrases.missed_write_witness(view, read, why, [write])


CHECK = Check(
    "freshness",
    "Strong reads return the latest write",
    "reads that miss an acknowledged write although read and write quorums overlap",
    "Gifford 1979; DeCandia et al. 2007 (Dynamo) §4.5",
    check_freshness,
)
