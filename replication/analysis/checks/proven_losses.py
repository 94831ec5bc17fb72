"""The lost writes that reads prove: a lower bound, which needs no reports from the nodes.

A write is lost if, after its acknowledgement, reads that cover every copy returned only older
versions or none, and it was never read again. A key's final state covers every copy. An earlier
read may be merely stale, so it counts only in two cases:

- It saw a state that survived, at a node that ordered all writes (``leader_reads``).
- It followed a loss of data, and covers the replicas that answered it; a linearizable read, all.
"""

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass

from replication.analysis.checks.leader_reads import surviving_leader_reads
from replication.analysis.checks.lineage import (
    Lineage,
    ancestor_writes,
    purged_deletes,
)
from replication.checker.verdicts import is_weak_read
from replication.checker.view import FaultWindow, View, end_ns
from replication.history import Operation, OperationKind, Outcome, SeenVersion
from replication.plan.fault_kinds import fault_spec

# Of each write, only the next reads are examined, since newer versions soon hide its absence.
READS_MAX = 50


@dataclass(frozen=True, slots=True)
class LostWrite:
    write: Operation
    older: Operation | None = None  # the older write for which a node dropped it
    read: Operation | None = None  # a read before the end that proves the loss
    is_undone: bool = False  # it is a delete, whose value came back after a purge


def losses_in_final_state(view: View) -> list[LostWrite]:
    """Return the writes that no final version can have replaced."""
    lost = [*view.cached(writes_newer_than_final_state).values()]
    if view.history.promises.keeps_siblings:
        lost += _missing_siblings(view)
    return [LostWrite(write) for write in lost]


def writes_newer_than_final_state(view: View) -> dict[int, Operation]:
    """Return, by index, the acknowledged writes whose key ends with older versions, or none.

    Call this through ``View.cached``.
    """
    newer = {}
    for key, operations in view.by_key.items():
        finals = view.final_versions(key)
        writes = [operation for operation in operations if operation.write_id in view.writes]
        settled_ns = None if finals is None else _final_versions_effective_ns(view, finals, writes)
        if settled_ns is None:
            continue
        for write in writes:
            if write.outcome is Outcome.OK and write.invoke_ns > settled_ns:
                newer[write.index] = write
    return newer


def _final_versions_effective_ns(
    view: View, finals: list[SeenVersion], writes: list[Operation]
) -> int | None:
    """Return the time by which the writes of a key's final versions had all taken effect.

    Returns None if that time is unknown. A write that was invoked after this time and is not among
    ``finals`` is lost. A delete whose tombstone was purged counts as a final version, although no
    replica holds it.
    """
    deletes = [
        write.write_id or ""
        for write in writes
        if write.kind is OperationKind.DELETE and write.outcome is not Outcome.FAIL
    ]
    purged = [write_id for write_id in deletes if write_id in view.cached(purged_deletes)]
    surviving = [version.write_id for version in finals]
    ends = [view.effective_end_ns(write_id) for write_id in surviving + purged or deletes]
    known = [at_ns for at_ns in ends if at_ns is not None]
    return max(known, default=-1) if len(known) == len(ends) else None


def _missing_siblings(view: View) -> Iterator[Operation]:
    """Yield the writes that are gone, although only a writer that has read one may replace it."""
    kept = view.final_ids | view.cached(purged_deletes).keys()
    for write_id, write in view.writes.items():
        finals = view.final_versions(write.key)
        if finals is None or (write.kind is OperationKind.DELETE and not finals):
            kept.add(write_id)
    kept |= ancestor_writes(view, kept)
    for write_id, write in view.writes.items():
        if write.outcome is Outcome.OK and write_id not in kept:
            yield write


def losses_in_earlier_reads(view: View) -> Iterator[LostWrite]:
    """Yield the writes that reads showed to be lost, before their key was written again."""
    leader_reads, kept = surviving_leader_reads(view)
    faults = view.cached(data_losing_faults)
    for key, operations in view.by_key.items() if leader_reads or faults else ():
        reads = [op for op in operations if not op.kind.is_write and op.outcome is Outcome.OK]
        last_read_ns = {seen.write_id: read.invoke_ns for read in reads for seen in read.seen}
        for write in operations:
            if write.write_id is None or write.outcome is not Outcome.OK or write.write_id in kept:
                continue
            proof = next(
                _reads_missing(view, write, leader_reads.get(key, []), end_ns(write)), None
            )
            unread_ns = max(end_ns(write), last_read_ns.get(write.write_id, 0))
            for window in faults:
                if proof is None and window.end_ns > write.invoke_ns:
                    missing = _reads_missing(view, write, reads, max(unread_ns, window.start_ns))
                    proof = _read_of_last_copy(view, missing)
            if proof is not None:
                yield LostWrite(write, read=proof)


def data_losing_faults(view: View) -> list[FaultWindow]:
    """Return the faults that erased a disk or unsynced writes. Call through ``View.cached``."""
    return [
        window
        for window in view.faults
        if window.fault.power_loss or fault_spec(window.fault.kind).loses_data
    ]


def _reads_missing(
    view: View, write: Operation, reads: list[Operation], after_ns: int
) -> Iterator[Operation]:
    """Yield those of ``reads`` after a time that returned only versions older than ``write``."""
    lineage = view.cached(Lineage)
    first = bisect_right(reads, after_ns, key=lambda read: read.invoke_ns)
    for read in reads[first : first + READS_MAX]:
        if not read.seen:
            if lineage.misses_write(read, write):
                yield read
            continue
        ends_ns = [view.effective_end_ns(version.write_id) for version in read.seen]
        is_older = all(at_ns is not None and at_ns < write.invoke_ns for at_ns in ends_ns)
        if is_older and not (
            lineage.returns_reapplied_write(read) or lineage.is_explained_by_purge(read, write)
        ):
            yield read


def _read_of_last_copy(view: View, reads: Iterator[Operation]) -> Operation | None:
    """Return the read with which ``reads`` have covered every replica of their key, if they do."""
    history, covered = view.history, set[str]()
    for read in reads:
        if history.promises.one_order and not is_weak_read(view, read):
            return read
        if read.replicas:
            covered |= {*read.replicas} - {*read.fallbacks}
            copies = history.promises.n or len(history.nodes)
        else:
            covered.add(read.node or "")
            copies = len(history.nodes)
        if len(covered) >= copies:
            return read
    return None
