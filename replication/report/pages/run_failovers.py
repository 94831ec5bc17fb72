"""The failover report of one run: a block for each fault, which its repetitions share."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import have_mixed_disks, metric_value
from replication.analysis.records.impacts import FaultImpact
from replication.analysis.records.service import StepName
from replication.analysis.records.windows import DURING, window_name
from replication.history import FaultRecord
from replication.plan.quantity import LowerBound, bounded_max
from replication.report.charts.run_requests import requests_chart
from replication.report.charts.series_timelines import seconds
from replication.report.documents.model import Block, Bullets, Cell, Heading, Paragraph, Span, Table
from replication.report.pages.failover_report import steps_chart
from replication.report.pages.failover_steps import (
    describe_failover,
    describe_split_brain,
    successor,
)
from replication.report.pages.fault_labels import fault_label, repetitions
from replication.report.pages.notes import collect_notes, note_paragraphs
from replication.report.pages.phase_table import phase_table
from replication.report.pages.side_figures import (
    MISSING_DATA,
    NOT_MEASURED,
    format_figure,
    has_metric,
    largest_value,
    state_for_sides,
    state_metric,
)
from replication.report.pages.windows import fault_window_tables
from replication.wording.amounts import DASH, SECOND_NS
from replication.wording.notes import Priority
from replication.wording.phrases import join_names, pluralize

_CHARTED_MAX = 12  # blocks that have charts, which make a page large
_MARGIN_S_MIN = 1  # of a chart, before and after its fault
# The fields of ``FaultImpact``, each with its heading and a metric that has the same format.
_FIGURES = {
    "write_outage_ns": ("Write downtime (RTO)", "write-outage"),
    "read_outage_ns": ("Read downtime", "read-outage"),
    "lost_writes": ("Lost writes (RPO)", "lost-writes"),
    "recovery_ns": ("Recovery time", "write-outage"),
}
_OTHER_ANOMALIES = {
    "lost-updates": "Lost updates in the whole run",
    "stale-reads": "Stale reads in the whole run",
}
_DEFINITIONS = (
    "Downtime is the longest time in which no client was served, so it misses a fault that affects "
    "only some clients. A lost write was acknowledged, perhaps before the fault, and then dropped. "
    "Recovery time lasts from the fault until the requests served within 0.5 s are back to 95 % of "
    "their earlier level, and the fault's last request has failed. It ignores smaller slowdowns."
)


def severity(run: RunFindings) -> tuple[float, ...]:
    """Return what the faults of a run caused, the most serious first; nothing if it had none."""
    groups = _fault_groups(run)
    metrics = ("split-brains", "lost-writes", "write-outage", "fault-failed")
    return (*(largest_value(run, metric) for metric in metrics), len(groups)) if groups else ()


def answer(run: RunFindings) -> Iterator[str]:
    """Yield the downtime, the failed requests and the losses of both sides."""
    if largest_value(run, "split-brains"):
        yield state_metric(run, "Split brains", "split-brains")
    has_writes = any("writes" in side.availability for side in run.sides.values())
    kind = "write" if has_writes else "read"
    yield state_metric(run, f"Longest {kind} downtime (RTO)", f"{kind}-outage")
    groups = _fault_groups(run)
    # Without this, a side that failed only some of its clients would seem unaffected.
    worst = max(groups, key=lambda own: max(_requests(s, own)[0] for s in run.sides.values()))
    if any(_requests(side, worst)[1] for side in run.sides.values()):
        label = f"Failed requests ({fault_label(run, worst[0])})"
        yield state_for_sides(run, label, lambda side: _failed_requests(side, worst))
    yield from _slowest_median(run, f"{kind}s")
    yield state_metric(run, "Acknowledged writes lost (RPO)", "lost-writes")
    for metric, label in _OTHER_ANOMALIES.items():
        if largest_value(run, metric):
            yield state_metric(run, label, metric)
    if any(side.conflicts.lost_count is None for side in run.sides.values()):
        for metric, label in MISSING_DATA.items():
            if has_metric(run, metric):
                yield state_metric(run, label, metric)


def _slowest_median(run: RunFindings, kind: str) -> Iterator[str]:
    """Yield the latency of the "reads" or "writes" in the fault that slowed a side the most.

    Only faults in which none of them failed count, because a median would hide the failures.
    """
    with_failures = set()
    medians: dict[tuple[int, ...], dict[str, float]] = {}
    for side in run.sides.values():
        for phase in side.phases:
            median_ms = getattr(phase, kind).latency.p50_ms
            if not phase.faults or phase.is_after:
                continue
            if getattr(phase, kind).failed:
                with_failures.add(tuple(phase.faults))
            elif median_ms is not None:
                medians.setdefault(tuple(phase.faults), {})[side.family] = median_ms
    medians = {faults: own for faults, own in medians.items() if faults not in with_failures}
    if medians and not have_mixed_disks(run.sides.values()):
        faults, by_side = max(medians.items(), key=lambda item: max(item[1].values()))
        names = " + ".join(fault_label(run, number) for number in faults)
        yield state_for_sides(
            run,
            f"Median latency of {kind} ({names})",
            lambda side: format_figure("write-p50", by_side.get(side.family)),
        )


def blocks(run: RunFindings) -> Iterator[Block]:
    """Yield an overview of the faults, and the block of each."""
    groups = _fault_groups(run)
    if len(groups) > 1:
        yield _overview(run, groups)
    yield Paragraph(_DEFINITIONS, "small")
    yield from _other_losses(run)
    for side in run.sides.values():
        for split in side.split_brains:
            yield Paragraph(describe_split_brain(side, split), "warning")
    yield from note_paragraphs(collect_notes([run]), Priority.EXPLANATION)
    for position, numbers in enumerate(groups):
        yield from _fault_blocks(run, numbers, has_charts=position < _CHARTED_MAX)


def _injected(side: SideFindings, numbers: Sequence[int]) -> list[FaultRecord]:
    return [f for f in side.faults if f.number in numbers and f.injected_ns is not None]


def _fault_groups(run: RunFindings) -> list[list[int]]:
    """Return the numbers of each injected fault and its repetitions, in order of time."""
    starts = []
    for side in run.sides.values():
        for fault in side.faults:
            if fault.injected_ns is not None:
                starts.append((fault.planned_ns - side.load_start_ns, fault.number))
    groups: list[list[int]] = []
    for _, number in sorted(starts):
        if not any(number in group for group in groups):
            groups.append(repetitions(run, number))
    return groups


def _impact(side: SideFindings, number: int) -> FaultImpact:
    for impact in side.fault_impacts:
        if impact.fault == number:
            return impact
    return _impact_in_earlier_release(side, number)


def _impact_in_earlier_release(side: SideFindings, number: int) -> FaultImpact:
    """Return what the failovers and the totals of the findings say about one fault."""
    paths = {}
    if len(side.faults) == 1 or not side.conflicts.lost_count:
        paths["lost_writes"] = "lost-writes"
    for position, failover in enumerate(side.failovers):
        if failover.fault == number:
            for name in ("write_outage_ns", "read_outage_ns"):
                paths[name] = f"failovers.{position}.{name}"
            paths["recovery_ns"] = f"failovers.{position}.steps.{StepName.RECOVERED}.after_fault_ns"
    impact = FaultImpact(number)
    for name, path in paths.items():
        setattr(impact, name, metric_value(side, path))
    return impact


def _value(side: SideFindings, number: int, name: str) -> float | None:
    impact = _impact(side, number)
    value: float | None = getattr(impact, name)
    return LowerBound(value or 0) if name in impact.lower_bounds else value


def _figure(side: SideFindings, numbers: Sequence[int], name: str) -> str:
    """Format a figure of a fault. Of repetitions, it is the longest time or the total loss."""
    values = [_value(side, fault.number, name) for fault in _injected(side, numbers)]
    known = [value for value in values if value is not None]
    if not values:
        return DASH
    if None in values and not any(known):
        return NOT_MEASURED
    value = sum(known) if name == "lost_writes" else bounded_max(known)
    if any(isinstance(each, LowerBound) for each in known):
        value = LowerBound(value)
    elif name == "recovery_ns" and value == 0:
        return "not needed"
    return format_figure(_FIGURES[name][1], value)


def _requests(side: SideFindings, numbers: Sequence[int]) -> tuple[int, int]:
    """Return the failed requests and all requests while a fault was active."""
    failed = count = 0
    for phase in side.phases:
        if numbers[0] in phase.faults and not phase.is_after:
            failed += phase.writes.failed + phase.reads.failed
            count += phase.writes.count + phase.reads.count
    if not side.phases:
        names = {window_name(DURING, fault=number) for number in numbers}
        for window in side.windows:
            if window.name in names and window.requests and window.failed_share is not None:
                failed += round(window.failed_share * window.requests)
                count += window.requests
    return failed, count


def _failed_requests(side: SideFindings, numbers: Sequence[int]) -> str:
    failed, count = _requests(side, numbers)
    return f"{failed:,} of {count:,}" if count else NOT_MEASURED


def _overlapping_faults(run: RunFindings, numbers: Sequence[int]) -> str:
    """Return the other faults that were active at the same time, as "faults 2 and 3", or ""."""
    others = set()
    for side in run.sides.values():
        for phase in side.phases:
            if numbers[0] in phase.faults:
                others |= {*phase.faults} - {*numbers}
    return _name_faults(sorted(others)) if others else ""


def _name_faults(numbers: Sequence[int]) -> str:
    noun = "fault" if len(numbers) == 1 else "faults"
    return f"{noun} {join_names([*map(str, numbers)])}"


def _overview(run: RunFindings, groups: Sequence[Sequence[int]]) -> Table:
    sides = run.sides.values()
    rows = []
    for numbers in groups:
        label = f"{', '.join(map(str, numbers))} {fault_label(run, numbers[0])}"
        link = Span(label, href=f"#fault-{numbers[0]}")
        others = _overlapping_faults(run, numbers)
        row: list[Cell] = [[link, Span(f"overlaps {others}", "note")] if others else link]
        for side in sides:
            row.append(_figure(side, numbers, "write_outage_ns"))
            row.append(_failed_requests(side, numbers))
            row.append(_figure(side, numbers, "lost_writes"))
        rows.append(row)
    headings = ["write downtime", "failed requests", "lost writes"]
    note = "An outage or a request counts for every fault that was active at the time."
    if any(len(numbers) > 1 for numbers in groups):
        note += " A fault that repeats has its longest downtime, and its total counts."
    titles = [side.title for side in sides]
    return Table(["Fault", *headings * len(sides)], rows, "", note, "numbers", titles)


def _other_losses(run: RunFindings) -> Iterator[Block]:
    """Yield the losses that the blocks of the faults do not count."""
    for side in run.sides.values():
        counted = sum(impact.lost_writes or 0 for impact in side.fault_impacts)
        if side.fault_impacts and (rest := (side.conflicts.lost_count or 0) - counted):
            writes = pluralize(rest, "lost write")
            yield Paragraph(f"{side.title}: {writes} cannot be attributed to a single fault.")
    if largest_value(run, "lost-updates"):
        text = "In a lost update, one client overwrites another, which needs no fault. "
        yield Paragraph([Span(text), Span("Conflict report", href="conflicts.html")])


def _fault_blocks(run: RunFindings, numbers: Sequence[int], *, has_charts: bool) -> Iterator[Block]:
    first = numbers[0]
    topic = _name_faults(numbers).capitalize()
    yield Heading(f"{topic}: {fault_label(run, first)}", anchor=f"fault-{first}")
    rows: list[list[Cell]] = []
    lines = []
    for side in run.sides.values():
        for fault in _injected(side, numbers):
            name = side.title if len(numbers) == 1 else f"{side.title}, fault {fault.number}"
            rows.append([name, *(_figure(side, [fault.number], field) for field in _FIGURES)])
            lines.append([Span(name, "strong"), Span(_describe_fault(side, fault))])
    yield Bullets(lines)
    if others := _overlapping_faults(run, numbers):
        yield Paragraph(f"It overlaps {others}, so an outage may have another cause.")
    yield Table(["", *(heading for heading, _ in _FIGURES.values())], rows, content="numbers")
    if has_charts and (chart := requests_chart(run, _interval_s(run, numbers))):
        yield chart
    if phases := phase_table(run, first):
        yield phases
    else:
        yield from (replace(table, title="") for table in fault_window_tables(run, numbers))
    if has_charts:
        yield from _step_charts(run, numbers)


def _describe_fault(side: SideFindings, fault: FaultRecord) -> str:
    """Return the text after a side's name: where and when the fault was, and what it led to."""
    start_s = seconds(side, fault.injected_ns or 0)
    when = f"from {start_s:.1f} s to the end"
    if fault.healed_ns is not None and fault.healed_ns < side.load_end_ns:
        when = f"{start_s:.1f} s to {seconds(side, fault.healed_ns):.1f} s"
    nodes = [name for name in fault.nodes if name in side.nodes]
    place = f"{join_names(nodes)}, {when}" if nodes else when
    for failover in side.failovers:
        if failover.fault == fault.number:
            return f" ({place}). {describe_failover(side, failover)}"
    return f" ({place})." if side.has_several_leaders else f" ({place}). No failover."


def _interval_s(run: RunFindings, numbers: Sequence[int]) -> tuple[float, float]:
    """Return the time of a fault and its recovery on both sides, with a margin."""
    times_s = []
    for side in run.sides.values():
        for fault in _injected(side, numbers):
            start_s = seconds(side, fault.injected_ns or 0)
            recovered_s = start_s + (_value(side, fault.number, "recovery_ns") or 0) / SECOND_NS
            times_s += [start_s, recovered_s, seconds(side, fault.healed_ns or side.load_end_ns)]
    margin_s = max((max(times_s) - min(times_s)) / 4, _MARGIN_S_MIN)
    return min(times_s) - margin_s, max(times_s) + margin_s


def _step_charts(run: RunFindings, numbers: Sequence[int]) -> Iterator[Block]:
    """Yield the steps of each side's failover; of repetitions, those of the longest downtime."""
    for side in run.sides.values():
        replaced = [f for f in side.failovers if f.fault in numbers and successor(side, f)]
        if replaced:
            longest = max(replaced, key=lambda failover: failover.write_outage_ns)
            which = f" in fault {longest.fault}" if len(numbers) > 1 else ""
            title = f"{side.title}: the steps of the failover{which}"
            yield steps_chart(title, side, longest, "Each step begins when the one above it ends.")
