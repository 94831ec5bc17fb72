"""The impact table of each group of faults in one run, and the overview of all groups.

Faults that overlap are one group, so that none is blamed for another's harm. So are repetitions.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.comparison import NOT_MEASURED
from replication.analysis.headline.impact import KINDS, describe_affected, request_kinds
from replication.analysis.metrics.impact import connected_groups, merge_impacts
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.analysis.records.service import StepName
from replication.history import FaultRecord
from replication.plan.quantity import LowerBound, bounded_max
from replication.report.documents.model import Cell, Span, Table
from replication.report.documents.tables import UNKNOWN_OUTAGE
from replication.report.labels.fault_labels import fault_label, repetitions
from replication.report.labels.table_rows import Row, metrics_table
from replication.report.labels.variants import series_of
from replication.report.sections.impact_table import (
    OUTAGE_LABELS,
    WRONG_DATA,
    as_part_of_lost_writes,
    describe_absence,
    explain_latency,
    explain_outages,
    request_rows,
)
from replication.wording.amounts import DASH

_LABELS_MAX = 3  # of the faults of one group


def injected(side: SideFindings, numbers: Sequence[int]) -> list[FaultRecord]:
    """Return those of the faults that took place on a side, in order of time."""
    faults = [f for f in side.faults if f.number in numbers and f.injected_ns is not None]
    return sorted(faults, key=lambda fault: fault.injected_ns or 0)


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


def group_table(run: RunFindings, numbers: Sequence[int]) -> Table:
    """Return the rows of the impact table for a group of faults, and its recovery time."""
    sides = [*run.sides.values()]
    narrowed = [_narrow(side, numbers) for side in sides]
    rows = [*request_rows(narrowed)] if any(side.impact for side in narrowed) else []
    outages = []
    for kind in request_kinds(sides):
        operation = kind.removesuffix("s")
        texts = [_describe_outage(side, numbers, operation) for side in sides]
        rows.append(_row(OUTAGE_LABELS[f"{operation}-outage"], texts))
        outages += [_outage(side, numbers, operation) for side in sides if injected(side, numbers)]
    rows += _data_rows(sides, narrowed, numbers)
    rows.append(_row("Recovery time", [_describe_recovery(side, numbers) for side in sides]))
    table = metrics_table([series_of([run], family) for family in run.sides], rows)
    notes = [*explain_latency(sides), *explain_outages(narrowed, outages)]
    return replace(table, note=" ".join(notes))


def overview(run: RunFindings, groups: Sequence[Sequence[int]]) -> Table:
    """Return a row for each group, with the failed requests, the outage and the lost writes."""
    sides = [*run.sides.values()]
    kind = (request_kinds(sides) or KINDS)[0]
    rows = []
    for numbers in groups:
        label = f"{', '.join(map(str, numbers))} {group_label(run, numbers)}"
        row: list[Cell] = [Span(label, href=f"#fault-{numbers[0]}")]
        for side in sides:
            narrowed = _narrow(side, numbers)
            row.append(describe_affected(narrowed, kind, "failed") if narrowed.impact else DASH)
            row.append(_describe_outage(side, numbers, kind.removesuffix("s")))
            row.append(_describe_lost_writes(side, numbers))
        rows.append(row)
    headings = [f"failed {kind}", "longest outage", "lost writes"]
    titles = [side.title for side in sides]
    return Table(["Fault", *headings * len(sides)], rows, content="numbers", groups=titles)


def _row(label: str, texts: Sequence[str]) -> Row:
    return Row(label, [[Span(text)] for text in texts])


def _narrow(side: SideFindings, numbers: Sequence[int]) -> SideFindings:
    """Return the findings with the impact of some faults in place of that of the whole run."""
    # A fault that waits for a trigger can overlap another on one side only.
    impacts = [impact for impact in side.fault_groups if {*impact.faults} & {*numbers}]
    if not impacts:
        return replace(side, impact=None, availability={})
    return replace(side, impact=merge_impacts(impacts))


def _data_rows(
    sides: Sequence[SideFindings], narrowed: Sequence[SideFindings], numbers: Sequence[int]
) -> Iterator[Row]:
    """Yield the wrong data. What only the final state shows belongs to no single fault."""
    is_only_group = all(len(injected(side, numbers)) == len(side.faults) for side in sides)
    for name, label in WRONG_DATA.items():
        values = [metric_value(side, name) for side in sides]
        if all(value is None for value in values):
            continue
        if name == "lost-writes":
            yield _row(label, [_describe_lost_writes(side, numbers) for side in sides])
            continue
        if name == "deletes-undone" and not is_only_group:
            continue  # it is a part of the whole run's lost writes
        field = name.replace("-", "_")
        in_group = [metric_value(side, f"impact.{field}") for side in narrowed]
        if all((a is None) == (b is None) for a, b in zip(values, in_group, strict=True)):
            values = in_group
        elif not is_only_group:
            label += ", in the whole run"
        absent = describe_absence(name, sides)
        texts = [absent if value is None else format_metric(name, value) for value in values]
        yield as_part_of_lost_writes(replace(_row(label, texts), name=name))


def fault_value(side: SideFindings, number: int, field: str) -> float | None:
    """Return a field of one fault's ``FaultImpact``, as far as the findings have it."""
    for position, impact in enumerate(side.fault_impacts):
        if impact.fault == number:
            return metric_value(side, f"fault_impacts.{position}.{field}")
    # An earlier release has only its failovers and totals.
    if field == "lost_writes":
        is_attributable = len(side.faults) == 1 or not side.conflicts.lost_count
        return metric_value(side, "lost-writes") if is_attributable else None
    if field == "recovery_ns":
        field = f"steps.{StepName.RECOVERED}.after_fault_ns"
    for position, failover in enumerate(side.failovers):
        if failover.fault == number:
            return metric_value(side, f"failovers.{position}.{field}")
    return None


def _known(values: Sequence[float | None]) -> list[float]:
    """Return the measured values; none if they are all 0, because a missing one may be more."""
    known = [value for value in values if value is not None]
    return known if any(known) or None not in values else []


def _values(side: SideFindings, numbers: Sequence[int], field: str) -> list[float]:
    return _known([fault_value(side, fault.number, field) for fault in injected(side, numbers)])


def _outage(side: SideFindings, numbers: Sequence[int], operation: str) -> float | None:
    values = _values(side, numbers, f"{operation}_outage_ns")
    return bounded_max(values) if values else None


def _describe_outage(side: SideFindings, numbers: Sequence[int], operation: str) -> str:
    if not injected(side, numbers):
        return DASH
    outage = _outage(side, numbers, operation)
    return UNKNOWN_OUTAGE if outage is None else format_metric(f"{operation}-outage", outage)


def _describe_lost_writes(side: SideFindings, numbers: Sequence[int]) -> str:
    if not injected(side, numbers):
        return DASH
    counts = _values(side, numbers, "lost_writes")
    if not counts:
        return NOT_MEASURED
    is_bound = any(isinstance(count, LowerBound) for count in counts)
    return format_metric("lost-writes", LowerBound(sum(counts)) if is_bound else sum(counts))


def _describe_recovery(side: SideFindings, numbers: Sequence[int]) -> str:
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
        return DASH
    known = _known(times_ns)
    if not known:
        return NOT_MEASURED
    longest_ns = bounded_max(known)
    is_needed = longest_ns or isinstance(longest_ns, LowerBound)
    return format_metric("recovered", longest_ns) if is_needed else "not needed"
