"""Acknowledged deletes whose value can still be read: undone, or only late.

A delete is late if the replicas still differ at the end, and those with the value may not have
received it. An undone delete that is also a lost write (``lost_writes``) is not listed again.
"""

from dataclasses import dataclass, field

from replication.analysis.checks.convergence import keys_differing_after_final_reads
from replication.analysis.checks.lineage import LatestOperationIndex, Lineage, purged_deletes
from replication.analysis.checks.lost_writes import find_lost_writes
from replication.analysis.checks.proven_losses import is_absent_from_some_replicas
from replication.checker.view import View, end_ns
from replication.history import Operation, OperationKind, Outcome


@dataclass(slots=True)
class IneffectiveDeletes:
    undone: list[tuple[Operation, Operation]] = field(default_factory=list)  # delete, value
    late: set[int] = field(default_factory=set)  # the indexes of the deletes
    # Reads of a deleted value after the grace period. Only the nodes know whether they are stale.
    read_after_purge: list[Operation] = field(default_factory=list)


def find_ineffective_deletes(view: View) -> IneffectiveDeletes:
    found, promises = IneffectiveDeletes(), view.history.promises
    lost = view.cached(find_lost_writes).by_index
    has_reports = view.history.version_graph is not None
    for key, operations in view.by_key.items():
        deletes = []
        for operation in operations:
            is_delete = operation.kind is OperationKind.DELETE and operation.outcome is Outcome.OK
            if is_delete and operation.index not in lost:
                deletes.append(operation)
        if not deletes:
            continue
        finals = view.final_versions(key) or ()
        live = view.source_writes(version for version in finals if not version.tombstone)
        if promises.keeps_siblings and promises.supersedes:
            _add_deleted_siblings(view, found, deletes, live)
        elif live and not has_reports and is_absent_from_some_replicas(view, key):
            newest_ns = max(map(end_ns, view.source_writes(finals)))
            found.late.update(delete.index for delete in deletes if delete.invoke_ns > newest_ns)
        if promises.purge_after_ns is not None and not has_reports:
            found.read_after_purge += _reads_after_purge(view, deletes, promises.purge_after_ns)
    return found


def _add_deleted_siblings(
    view: View, found: IneffectiveDeletes, deletes: list[Operation], live: list[Operation]
) -> None:
    lineage = view.cached(Lineage)
    for delete in deletes:
        for value in live:
            if value.outcome is Outcome.FAIL or not lineage.may_replace(delete, value):
                continue
            if _may_be_in_transit(view, delete, value):
                found.late.add(delete.index)
            else:
                found.undone.append((delete, value))


def _may_be_in_transit(view: View, delete: Operation, value: Operation) -> bool:
    """Return whether the replicas still differ, and those with ``value`` may lack its delete."""
    if delete.key not in view.cached(keys_differing_after_final_reads):
        return False
    if delete.write_id in view.cached(purged_deletes):
        return False  # no node will send it any more
    lineage = view.cached(Lineage)
    for replica in view.final_contents.get(delete.key, ()):
        ids = {version.write_id for version in replica.versions}
        has_delete = any(lineage.descends_from(write_id, delete) for write_id in ids)
        if value.write_id in ids and (has_delete or replica.node in delete.replicas):
            return False
    return True


def _reads_after_purge(view: View, deletes: list[Operation], grace_ns: int) -> list[Operation]:
    """Return the reads of a value whose delete was older than the grace period."""
    lineage, index = view.cached(Lineage), LatestOperationIndex(deletes)
    reads = []
    for read in view.by_key[deletes[0].key]:
        delete = index.latest_before(read.invoke_ns - grace_ns)
        if delete is not None and any(
            end_ns(value) < delete.invoke_ns and lineage.may_replace(delete, value)
            for value in view.source_writes(read.live)
        ):
            reads.append(read)
    return reads
