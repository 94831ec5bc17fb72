"""Chooses how the clients of each side write in a read-modify-write."""

from collections.abc import Mapping, Sequence

from replication.history import OperationKind
from replication.plan.resolution.backend_settings import SelectedBackend
from replication.plan.resolution.plan_parts import (
    UPDATE_BY_WORKLOAD,
    server_side_update_families,
    workload_update,
)
from replication.plan.schema.tables import Document
from replication.plan.validation.support import refusals
from replication.plan.workloads.operations import WorkloadKind
from replication.protocol import Family


def update_method(document: Document, family: Family, chosen: SelectedBackend) -> str:
    """Return one side's ``workload.update``.

    By default, the clients of leaderless consensus compare and set, like those of a leader, and
    those of a system without compare-and-set put. So do all clients of YCSB F, whose write is
    unconditional, unless the scenario asks them to retry conflicts. ``read_before_write`` puts,
    except on the model of a product with optimistic locking.
    """
    workload, update = document.workload, document.workload.update
    if family not in update.model_fields_set:
        if workload.kind is WorkloadKind.YCSB_F and not workload.conflict_retries:
            return OperationKind.PUT
        if _locks_optimistically(chosen):
            return OperationKind.COMPARE_AND_SET
        if workload.kind not in UPDATE_BY_WORKLOAD:
            return OperationKind.PUT
        refused = refusals(chosen.backend, chosen.choice.settings)
        if OperationKind.COMPARE_AND_SET in refused:
            return OperationKind.PUT
        if chosen.promises.any_node_deduplicates:
            return OperationKind.COMPARE_AND_SET
    return str(getattr(update, family))


def update_kinds(
    document: Document,
    backends: Mapping[Family, SelectedBackend],
    held_open: Sequence[Family] = (),
    recommended: Sequence[Family] = (),
) -> dict[Family, OperationKind]:
    """Return, for each side, the kind of operation that writes in a read-modify-write.

    The result is empty if the workload has no read-modify-writes, or only the default puts of
    ``read_before_write``. ``held_open`` lists the sides that keep a transaction open from the read
    to the write. A put is enough on those sides, because the transaction detects conflicting
    writes. ``recommended`` lists the sides that use the recommended transfer client, which compares
    unless it holds locks.
    """
    table, plain = document.workload, (*server_side_update_families(document), *held_open)
    has_method = table.kind in UPDATE_BY_WORKLOAD or "update" in table.model_fields_set
    has_method = has_method or any(map(_locks_optimistically, backends.values()))
    if not (has_method and workload_update(table)):
        return {}

    def update_kind(family: Family) -> OperationKind:
        if family in plain or table.transfer == "naive":
            return OperationKind.PUT
        if family in recommended:
            return OperationKind.COMPARE_AND_SET
        return OperationKind(update_method(document, family, backends[family]))

    return {family: update_kind(family) for family in Family}


def _locks_optimistically(chosen: SelectedBackend) -> bool:
    model = chosen.backend.model
    return model is not None and model.locks_optimistically
