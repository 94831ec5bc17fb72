"""Finds faults that do less than the author of a scenario may expect."""

from collections.abc import Iterator

from replication.plan.model import DiskEffect, FaultKind
from replication.plan.schema.simulation import ScenarioDocument
from replication.plan.validation.sections import SelectedBackends
from replication.wording.notes import Note


def weak_fault_warnings(document: ScenarioDocument, backends: SelectedBackends) -> Iterator[Note]:
    """Yield a warning for each setting under which the scenario's faults do less."""
    if not document.fault:
        return
    for family, chosen in backends.items():
        # A scenario with an answer template chose its backend's settings to show their effect.
        if document.run.side in (None, family) and not document.answer:
            for text in chosen.backend.cautions(chosen.choice.settings, document.cluster.nodes):
                yield Note("weak-fault", text, side=family.value)
    has_kill = any(fault.kind == FaultKind.KILL for fault in document.fault)
    has_power_loss = any(fault.effect == DiskEffect.LOSE_UNSYNCED for fault in document.fault)
    if document.cluster.sync == "off" and has_kill and not has_power_loss:
        yield Note(
            "weak-fault",
            "A killed process keeps its unsynced writes in the page cache. For a power loss, use "
            'a fault with kind = "disk" and effect = "lose-unsynced".',
        )
