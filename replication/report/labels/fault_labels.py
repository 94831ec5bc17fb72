"""Short names for the faults of a run, which are the same for both sides."""

from replication.analysis.findings import RunFindings
from replication.wording.phrases import join_names


def fault_label(run: RunFindings, number: int) -> str:
    """Return a label such as "leader crashes". It says so if a system did not have the fault."""
    labels, affected = [], []
    for side in run.sides.values():
        records = [fault for fault in side.faults if fault.number == number]
        labels += [fault.label for fault in side.schedule if fault.number == number]
        labels += [fault.label for fault in records]
        if any(fault.injected_ns is not None for fault in records):
            affected.append(side.title)
    if not affected:
        return f"{labels[0]} (not injected)"
    if len(affected) < len(run.sides):
        return f"{labels[0]} ({join_names(affected, None)} only)"
    return labels[0]


def repetitions(run: RunFindings, number: int) -> list[int]:
    """Return the numbers of a fault and of those that differ from it only in their start."""
    first_of = {f.number: f.first for side in run.sides.values() for f in side.schedule}
    return [each for each, first in first_of.items() if first == first_of.get(number)] or [number]
