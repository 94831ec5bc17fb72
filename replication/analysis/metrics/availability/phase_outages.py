"""Assigns the outages of a run to its phases.

Each phase gets the part of an outage that lies in it, so no phase has an outage that is longer than
itself. The metrics of the run and of each fault have the whole length.

An outage begins with the last served request, which may be a while before the fault that causes it.
So the phase before a fault gets its part only if that part would prove an outage by itself. A gap
without a proof counts only for the faults that it overlaps, if there are any.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from replication.analysis.metrics.availability.outages import (
    RESOLUTION_NS_MIN,
    Outage,
    Outages,
    find_outages,
    load_outages,
)
from replication.analysis.records.phases import PhaseOutage, RunPhase
from replication.checker.view import View


@dataclass(frozen=True, slots=True)
class _Part:
    """The part of an outage that lies in one interval of a phase."""

    position: int  # of the phase
    outage: Outage
    begins_phase: bool


def record_outages(view: View, phases: Sequence[RunPhase]) -> None:
    """Set the ``outage`` of the reads and of the writes in each phase."""
    for kind, found in view.cached(load_outages).items():
        resolution_ns = found.resolution_ns
        by_phase = zip(
            _divide(found.proven, phases, resolution_ns, partial(_is_proven, view, kind)),
            _divide(found.unproven, phases, resolution_ns),
            _divide(found.unobserved, phases, resolution_ns),
            strict=True,
        )
        for phase, (proven, unproven, unobserved) in zip(phases, by_phase, strict=True):
            own = Outages(proven, unproven, unobserved, resolution_ns)
            outage = PhaseOutage(own.longest_ns, own.is_open, own.longest_failed_gap_ns)
            getattr(phase, kind).outage = outage


def _divide(
    outages: Sequence[Outage],
    phases: Sequence[RunPhase],
    resolution_ns: int,
    is_proven: Callable[[Outage], bool] | None = None,
) -> list[list[Outage]]:
    """Return the parts in each phase. ``is_proven`` tests a first part; it is None for gaps."""
    by_phase: list[list[Outage]] = [[] for _ in phases]
    for outage in outages:
        parts = _split(outage, phases)
        if is_proven is None:
            parts = [each for each in parts if phases[each.position].has_fault] or parts
        if any(phases[each.position].has_fault for each in parts[1:]):
            first = parts[0]
            began_with_fault = phases[first.position].has_fault and first.begins_phase
            is_long = first.outage.duration_ns >= resolution_ns
            if not (began_with_fault or (is_long and (not is_proven or is_proven(first.outage)))):
                del parts[0]
        for part in parts:
            by_phase[part.position].append(part.outage)
    return by_phase


def _split(outage: Outage, phases: Sequence[RunPhase]) -> list[_Part]:
    """Return the parts of an outage in the order of time, without negligible ones."""
    intervals = sorted(
        (start_ns, end_ns, position)
        for position, phase in enumerate(phases)
        for start_ns, end_ns in phase.intervals_ns
        if _overlaps(outage, start_ns, end_ns)
    )
    parts: list[_Part] = []
    for start_ns, end_ns, position in intervals:
        # A fault that is repeated without a break has adjacent intervals.
        if parts and (parts[-1].position, parts[-1].outage.end_ns) == (position, start_ns):
            start_ns = parts.pop().outage.start_ns
        own = replace(
            outage,
            start_ns=max(outage.start_ns, start_ns),
            end_ns=min(outage.end_ns, end_ns),
            is_open=outage.is_open and outage.end_ns <= end_ns,
        )
        parts.append(_Part(position, own, outage.start_ns < start_ns + RESOLUTION_NS_MIN))
    return parts


def _is_proven(view: View, kind: str, part: Outage) -> bool:
    """Return whether the requests that were due until the end of ``part`` prove an outage in it."""
    earlier = view.columns.measured & (view.columns.intended < part.end_ns)
    found = find_outages(view, earlier, view.measure_start_ns, part.end_ns).get(kind)
    return bool(found and found.overlapping(part.start_ns, part.end_ns).proven)


def _overlaps(outage: Outage, start_ns: int, end_ns: int) -> bool:
    overlap_ns = min(outage.end_ns, end_ns) - max(outage.start_ns, start_ns)
    return overlap_ns > 0 and overlap_ns >= min(RESOLUTION_NS_MIN, outage.duration_ns // 3)
