"""Assigns the outages of a run to its phases.

An outage belongs to the first fault that it overlaps, with all of its length, even if it outlasts
that fault. A later fault that it overlaps gets the rest of it. A phase without a fault has only the
outages that overlap no fault.
"""

from collections.abc import Sequence
from dataclasses import replace

from replication.analysis.metrics.availability.outages import (
    RESOLUTION_NS_MIN,
    Outage,
    Outages,
    load_outages,
)
from replication.analysis.records.phases import PhaseOutage, RunPhase
from replication.checker.view import View


def record_outages(view: View, phases: Sequence[RunPhase]) -> None:
    """Set the ``outage`` of the reads and of the writes in each phase."""
    for kind, found in view.cached(load_outages).items():
        lists = found.proven, found.unproven, found.unobserved
        by_phase = zip(*(_divide(outages, phases) for outages in lists), strict=True)
        for phase, (proven, unproven, unobserved) in zip(phases, by_phase, strict=True):
            own = Outages(proven, unproven, unobserved, found.resolution_ns)
            outage = PhaseOutage(own.longest_ns, own.is_open, own.longest_failed_gap_ns)
            getattr(phase, kind).outage = outage


def _divide(outages: Sequence[Outage], phases: Sequence[RunPhase]) -> list[list[Outage]]:
    """Return the outages of each phase."""
    by_phase: list[list[Outage]] = [[] for _ in phases]
    for outage in outages:
        overlapped = []
        for position, phase in enumerate(phases):
            for start_ns, end_ns in phase.intervals_ns:
                if _overlaps(outage, start_ns, end_ns):
                    overlapped.append((start_ns, position))
        in_faults = [each for each in overlapped if phases[each[1]].has_fault]
        for order, (start_ns, position) in enumerate(sorted(in_faults or overlapped)):
            by_phase[position].append(replace(outage, start_ns=start_ns) if order else outage)
    return by_phase


def _overlaps(outage: Outage, start_ns: int, end_ns: int) -> bool:
    """An outage can begin with the last served request, just before the fault that causes it."""
    overlap_ns = min(outage.end_ns, end_ns) - max(outage.start_ns, start_ns)
    return overlap_ns > 0 and overlap_ns >= min(RESOLUTION_NS_MIN, outage.duration_ns // 3)
