"""Finds faults that do less than the author of a scenario may expect."""

from collections.abc import Iterator

from replication.plan.model import DiskEffect, FaultKind
from replication.plan.schema.simulation import ScenarioDocument
from replication.plan.validation.sections import SelectedBackends


def weak_fault_warnings(document: ScenarioDocument, backends: SelectedBackends) -> Iterator[str]:
    """Yield the warnings for a scenario with faults. An answer template words its own caveats."""
    if document.answer or not document.fault:
        return
    for family, chosen in backends.items():
        if document.run.side in (None, family):
            yield from chosen.backend.cautions(chosen.choice.settings, document.cluster.nodes)
    has_kill = any(fault.kind == FaultKind.KILL for fault in document.fault)
    has_power_loss = any(fault.effect == DiskEffect.LOSE_UNSYNCED for fault in document.fault)
    if document.cluster.sync == "off" and has_kill and not has_power_loss:
        yield (
            "A killed process keeps its unsynced writes in the page cache. For a power loss, use "
            'a fault with kind = "disk" and effect = "lose-unsynced".'
        )
