"""Per-region replica placement: tells a backend which nodes share a region."""

from collections.abc import Collection, Mapping
from typing import Any

from replication.plan.parts import member_names
from replication.plan.problems import Path, Problems
from replication.plan.regions import assign_regions
from replication.plan.schema import Document
from replication.plan.validation import read_document
from replication.promises import LOCAL_QUORUM
from replication.protocol import Family


def uses_per_region_placement(tables: dict[str, Any]) -> bool:
    """Return whether the tables of a valid scenario ask for per-region placement."""
    document = read_document(tables, Problems(""))
    return LOCAL_QUORUM in document.workload.consistency.leaderless.values() or any(
        table.get("per_region") for table in document.leaderless.values()
    )


def add_region_placement_settings(
    document: Document,
    family: Family,
    table: Mapping[str, Any],
    names: Collection[str],
    path: Path,
    problems: Problems,
) -> Mapping[str, Any]:
    """Return the settings ``table`` with ``per_region`` and ``region_members`` filled in.

    They are filled in if the table sets ``per_region`` or the workload uses LOCAL_QUORUM. ``names``
    are the settings that the backend has. If ``per_region`` is not among them, the table is
    returned unchanged, because such a backend rejects LOCAL_QUORUM.
    """
    levels = getattr(document.workload.consistency, family.value)
    local = [kind for kind, level in levels.items() if level == LOCAL_QUORUM]
    if "per_region" not in names or not (local or table.get("per_region") is True):
        return table
    cause: Path = (*path, "per_region")
    if local:
        cause = ("workload", "consistency", family.value, local[0])
    if table.get("per_region") is False:
        problems.add(
            cause, f'"{LOCAL_QUORUM}" needs replicas in each region, but per_region = false'
        )
        return table
    if not document.cluster.regions:
        example = 'cluster.regions = ["us-east", "eu-west"]'
        what = f'"{LOCAL_QUORUM}"' if local else "per-region placement"
        problems.add(cause, f"{what} needs regions; set for example {example}")
        return {**table, "per_region": False}
    for index, fault in enumerate(document.fault):
        if fault.kind and fault.kind.spec.changes_members and fault.side in (None, family):
            reason = f'is not supported with per-region placement (per_region, "{LOCAL_QUORUM}")'
            problems.add(("fault", index, "kind"), f'"{fault.kind}" {reason}')
    members: dict[str, list[str]] = {}
    placement = assign_regions(document.cluster.regions, member_names(document), {})
    for node, region in placement.items():
        members.setdefault(region, []).append(node)
    groups = ", ".join(" ".join(nodes) for nodes in members.values())
    return {"region_members": groups, **table, "per_region": True}
