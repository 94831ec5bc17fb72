"""The table of each group of faults in one run, and the overview of all groups.

Faults that overlap are one group, so that none is blamed for another's harm. So are repetitions.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.request_counts import KINDS, Kind, counts_in_phase, request_kinds
from replication.history import FaultRecord
from replication.plan.quantity import LowerBound, bounded_max
from replication.report.documents.figures import Absence, Amount, Fraction, Value
from replication.report.documents.model import Cell, Span, Table
from replication.report.labels.fault_labels import fault_label, repetitions
from replication.report.labels.figure_rows import FigureRow, is_measured
from replication.report.labels.phase_names import (
    around_faults,
    common_phases,
    name_faults,
    phase_heading,
)
from replication.report.labels.variants import series_of
from replication.report.sections.phase_rows import phase_rows
from replication.report.sections.run_table import explain_latency, run_table

_LABELS_MAX = 3  # of the faults of one group


def injected(side: SideFindings, numbers: Sequence[int]) -> list[FaultRecord]:
    """Return those of the faults that took place on a side, in order of time."""
    faults = [f for f in side.faults if f.number in numbers and f.injected_ns is not None]
    return sorted(faults, key=lambda fault: fault.injected_ns or 0)


def connected_groups(members: Iterable[Iterable[int]]) -> list[set[int]]:
    """Merge the sets that share a number. The groups keep the order of their first sets."""
    groups: list[set[int]] = []
    for numbers in filter(None, map(set, members)):
        touched = [group for group in groups if group & numbers]
        if not touched:
            groups.append(numbers)
            continue
        for other in touched[1:]:
            groups.remove(other)
        touched[0].update(numbers, *touched[1:])
    return groups


def fault_groups(run: RunFindings) -> list[list[int]]:
    """Return the numbers of the faults in each group with an injected one, in order of time."""
    starts = []
    together: list[Sequence[int]] = []
    for side in run.sides.values():
        for fault in side.faults:
            if fault.injected_ns is not None:
                starts.append((fault.planned_ns - side.load_start_ns, fault.number))
        together += (phase.faults for phase in side.phases)
        if not side.phases:
            for period in _periods(side, [fault.number for fault in side.faults]):
                together.append([fault.number for fault in period])
    numbers = [number for _, number in sorted(starts)]
    groups = connected_groups([*(repetitions(run, number) for number in numbers), *together])
    return [sorted(group) for group in groups if group.intersection(numbers)]


def _periods(side: SideFindings, numbers: Sequence[int]) -> list[list[FaultRecord]]:
    """Divide some faults into the periods in which at least one of them was active."""
    periods: list[list[FaultRecord]] = []
    end_ns = 0
    for fault in injected(side, numbers):
        if not periods or (fault.injected_ns or 0) >= end_ns:
            periods.append([])
        periods[-1].append(fault)
        end_ns = max(end_ns, fault.healed_ns or side.load_end_ns)
    return periods


def do_overlap(run: RunFindings, numbers: Sequence[int]) -> bool:
    """Return whether a group is more than one fault and its repetitions."""
    return not {*numbers} <= {*repetitions(run, numbers[0])}


def group_label(run: RunFindings, numbers: Sequence[int]) -> str:
    labels = [*dict.fromkeys(fault_label(run, number) for number in numbers)]
    if len(labels) > _LABELS_MAX:
        labels[_LABELS_MAX:] = ["others"]
    return " + ".join(labels)


def group_table(run: RunFindings, numbers: Sequence[int], *, has_phases: bool = True) -> Table:
    """Return the lost writes and the recovery time of some faults, and the phases around them."""
    sides = [side for side in run.sides.values() if not side.problems]
    columns = [series_of([run], side.family) for side in sides]
    rows = [FigureRow("Recovery time", [_recovery(side, numbers) for side in sides])]
    if is_measured("lost-writes", sides):
        rows.insert(0, FigureRow("Lost writes", [_lost_writes(side, numbers) for side in sides]))
    if not has_phases:
        return run_table(columns, rows if sides else [])
    phases = common_phases(sides)
    for phase in around_faults(phases, numbers):
        rows += phase_rows(columns, phase, phase_heading([run], phase, phases))
    table = run_table(columns, rows if sides else [], [*explain_latency(sides)])
    return replace(table, is_spaced=True)


def overview(run: RunFindings, groups: Sequence[Sequence[int]]) -> Table:
    """Return a row for each group, with the failed requests, the outage and the lost writes."""
    sides = [*run.sides.values()]
    kind = (request_kinds(sides) or KINDS)[0]
    rows = []
    for numbers in groups:
        label = f"{name_faults(numbers)}: {group_label(run, numbers)}"
        row: list[Cell] = [Span(label, href=f"#fault-{numbers[0]}")]
        for side in sides:
            outage = _outage(side, numbers, kind.removesuffix("s"))
            row += map(str, (_failed(side, numbers, kind), outage, _lost_writes(side, numbers)))
        rows.append(row)
    headings = [f"{kind} failed during it", "longest outage", "lost writes"]
    titles = [side.title for side in sides for _ in headings]
    return Table(["", *headings * len(sides)], rows, content="numbers", groups=titles)


def _failed(side: SideFindings, numbers: Sequence[int], kind: Kind) -> Value:
    phases = [phase for phase in around_faults(side.phases, numbers) if phase.has_fault]
    requests = [counts_in_phase(side, getattr(phase, kind)) for phase in phases]
    if count := sum(each.count for each in requests):
        return Fraction(sum(each.failed for each in requests), count)
    return Absence.NOT_APPLICABLE if side.phases else Absence.UNKNOWN


def fault_value(side: SideFindings, number: int, field: str) -> float | None:
    """Return a field of one fault's ``FaultImpact``; None if it was not measured."""
    for position, impact in enumerate(side.fault_impacts):
        if impact.fault == number:
            return metric_value(side, f"fault_impacts.{position}.{field}")
    return None


def _known(values: Sequence[float | None]) -> list[float]:
    """Return the measured values; none if they are all 0, because a missing one may be more."""
    known = [value for value in values if value is not None]
    return known if any(known) or None not in values else []


def _values(side: SideFindings, numbers: Sequence[int], field: str) -> list[float]:
    return _known([fault_value(side, fault.number, field) for fault in injected(side, numbers)])


def _outage(side: SideFindings, numbers: Sequence[int], operation: str) -> Value:
    if not injected(side, numbers):
        return Absence.NOT_APPLICABLE
    values = _values(side, numbers, f"{operation}_outage_ns")
    return Amount(f"{operation}-outage", bounded_max(values)) if values else Absence.UNKNOWN


def _lost_writes(side: SideFindings, numbers: Sequence[int]) -> Value:
    if not injected(side, numbers):
        return Absence.NOT_APPLICABLE
    counts = _values(side, numbers, "lost_writes")
    if not counts:
        return Absence.UNKNOWN
    is_bound = any(isinstance(count, LowerBound) for count in counts)
    return Amount("lost-writes", LowerBound(sum(counts)) if is_bound else sum(counts))


def _recovery(side: SideFindings, numbers: Sequence[int]) -> Value:
    """Return the time from the start of a period until its last recovery; of several, the most."""
    times_ns: list[float | None] = []
    for period in _periods(side, numbers):
        for fault in period:
            time_ns = fault_value(side, fault.number, "recovery_ns")
            if time_ns:
                delay_ns = (fault.injected_ns or 0) - (period[0].injected_ns or 0)
                is_bound = isinstance(time_ns, LowerBound)
                time_ns = LowerBound(time_ns + delay_ns) if is_bound else time_ns + delay_ns
            times_ns.append(time_ns)
    if not times_ns:
        return Absence.NOT_APPLICABLE
    known = _known(times_ns)
    if not known:
        return Absence.UNKNOWN
    longest_ns = bounded_max(known)
    is_needed = longest_ns or isinstance(longest_ns, LowerBound)
    return Amount("recovered", longest_ns) if is_needed else Absence.NOT_NEEDED
