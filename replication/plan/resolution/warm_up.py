"""Shortens the default warm-up, so that it hides no part of a fault."""

from replication.plan.model import FaultKind
from replication.plan.schema.simulation import ScenarioDocument


def with_default_warm_up(document: ScenarioDocument) -> ScenarioDocument:
    """Return a valid scenario whose warm-up ends at its first fault, unless it sets ``run.warmup``.

    Some faults begin early on purpose: those of a load in steps or slices, which measures a steady
    state, and a transfer that places the leader for a later fault.
    """
    run, workload = document.run, document.workload
    is_in_steps = workload.arrival is not None and workload.arrival.kind == "steps"
    if "warmup" in run.model_fields_set or is_in_steps or workload.slices is not None:
        return document
    others = [fault for fault in document.fault if fault.kind is not FaultKind.TRANSFER]
    warmup_ns = min([run.warmup, *(fault.at or 0 for fault in others or document.fault)])
    return document.model_copy(update={"run": run.model_copy(update={"warmup": warmup_ns})})
