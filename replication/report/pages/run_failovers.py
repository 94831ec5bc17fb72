"""The failover report of one run: a block for each fault, or for faults that overlap or repeat."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.comparison import compare_sides
from replication.analysis.headline.impact import impact_sentences, state_affected, state_outage
from replication.analysis.headline.lost_data import LOST_UPDATES
from replication.analysis.metrics.anomalies import catalogued
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.request_counts import requested_kinds
from replication.history import FaultRecord
from replication.report.charts.run_requests import requests_chart
from replication.report.charts.series_timelines import seconds
from replication.report.documents.model import Block, Bullets, Details, Heading, Paragraph, Span
from replication.report.labels.failover_steps import (
    describe_failover,
    describe_split_brain,
    successor,
)
from replication.report.labels.fault_labels import fault_label
from replication.report.labels.side_figures import largest_value, state_metric
from replication.report.labels.variants import loss_headline
from replication.report.notes.collect import collect_notes, note_paragraphs
from replication.report.sections import fault_tables
from replication.report.sections.detail_tables import recovery_tables
from replication.report.sections.failover_report import steps_chart
from replication.report.sections.fault_tables import fault_groups, group_label, injected
from replication.report.sections.run_table import are_lost_updates_races
from replication.wording.amounts import SECOND_NS
from replication.wording.notes import Priority
from replication.wording.phrases import join_names, pluralize
from replication.wording.printable import join_units

_CHARTED_MAX = 12  # blocks that have charts, which make a page large
_MARGIN_S_MIN = 1  # of a chart, before and after its fault
_STEPS_CAPTION = (
    "Each step begins when the one above it ends. The failure is detected when another node "
    "suspects the leader, usually after a timeout. The request rate has recovered when the cluster "
    "serves 95 % of its rate before the fault."
)
_DEFINITIONS = (
    "A request failed if its client got an error or a timeout. In an outage, no request was served "
    "at all, or none for the key ranges that had lost their leader. "
    "A lost write was acknowledged, perhaps before the fault, and then dropped. "
    "Recovery time lasts from the fault until the requests served within 0.5 s are back to 95 % of "
    "their earlier level, and the fault's last request has failed. It ignores smaller slowdowns."
)


def severity(run: RunFindings) -> tuple[float, ...]:
    """Return what the faults of a run caused, the most serious first; nothing if it had none."""
    groups = fault_groups(run)
    metrics = ("split-brains", "lost-writes", "unserved-writes", "unserved-reads", "write-outage")
    return (*(largest_value(run, metric) for metric in metrics), len(groups)) if groups else ()


def answer(run: RunFindings) -> Iterator[str]:
    """Yield the outage and the failed requests, and then the lost data, apart from mere races."""
    sides = [side for side in run.sides.values() if not side.problems]
    kinds = requested_kinds(sides)
    if kinds and not any(side.has_unreliable_timing for side in sides):
        yield f"{state_outage(kinds[0], sides)} {state_affected(kinds[0], 'failed', sides)}"
    yield loss_headline([run], omitted=[LOST_UPDATES] if _has_only_races(run) else [])


def _has_only_races(run: RunFindings) -> bool:
    """Return whether the run has lost updates, and no fault can have caused any of them."""
    affected = [side for side in run.sides.values() if metric_value(side, LOST_UPDATES)]
    return bool(affected) and all(map(are_lost_updates_races, affected))


def blocks(run: RunFindings, is_own_page: bool) -> Iterator[Block]:
    """Yield the block of each group of faults, and then the totals. Several have an overview.

    The run's report has the requests and the totals, so only a page of its own repeats them.
    """
    for side in run.sides.values():
        for split in side.split_brains:
            yield Paragraph(describe_split_brain(side, split), "warning")
    groups = fault_groups(run)
    if is_own_page and len(groups) > 1:
        yield from filter(None, [requests_chart(run)])
        yield fault_tables.overview(run, groups)
    for position, numbers in enumerate(groups):
        has_charts = position < _CHARTED_MAX
        yield from _group_blocks(run, numbers, has_charts=has_charts, has_requests=is_own_page)
    if is_own_page:
        yield Heading("The whole run", anchor="whole-run")
        yield Bullets([*map(join_units, _totals(run))])
        yield from note_paragraphs(collect_notes([run]), Priority.EXPLANATION)
    yield from _other_losses(run)
    yield Paragraph(_DEFINITIONS, "small")
    for family, side in run.sides.items():
        title = f"{side.title}: details of the recovery"
        yield Details(title, [*recovery_tables(side)], f"recovery-{family}")


def _totals(run: RunFindings) -> Iterator[str]:
    """Yield the failed requests, the outage and the lost data of both sides, in the whole run."""
    if largest_value(run, "split-brains"):
        yield state_metric(run, "Split brains", "split-brains")
    yield from impact_sentences([side for side in run.sides.values() if not side.problems])
    if _has_only_races(run):
        counts = compare_sides(catalogued(LOST_UPDATES), [*run.sides.values()])
        yield f"{counts} They are races between clients, which also happen without a fault."


def _other_losses(run: RunFindings) -> Iterator[Block]:
    """Yield what the blocks of the faults do not say about the losses."""
    for side in run.sides.values():
        counted = sum(impact.lost_writes or 0 for impact in side.fault_impacts)
        if side.fault_impacts and (rest := (side.conflicts.lost_count or 0) - counted):
            writes = pluralize(rest, "lost write")
            yield Paragraph(f"{side.title}: {writes} cannot be attributed to a single fault.")
        if undone := metric_value(side, "deletes-undone"):
            deletes = pluralize(int(undone), "undone delete")
            yield Paragraph(
                f"{side.title} had {deletes}. Those that were acknowledged are lost writes."
            )


def _group_blocks(
    run: RunFindings, numbers: Sequence[int], *, has_charts: bool, has_requests: bool
) -> Iterator[Block]:
    noun = "Fault" if len(numbers) == 1 else "Faults"
    title = f"{noun} {join_names([*map(str, numbers)])}: {group_label(run, numbers)}"
    yield Heading(title, anchor=f"fault-{numbers[0]}")
    overlap = fault_tables.do_overlap(run, numbers)
    if overlap:
        yield Paragraph("These faults overlap, so no request can be attributed to one of them.")
    if has_charts and has_requests:
        yield from filter(None, [requests_chart(run, _interval_s(run, numbers))])
    if has_charts:
        yield from _step_charts(run, numbers)
    lines = []
    for side in run.sides.values():
        for fault in injected(side, numbers):
            name = side.title if len(numbers) == 1 else f"{side.title}, fault {fault.number}"
            name += f", {fault_label(run, fault.number)}" if overlap else ""
            lines.append([Span(name, "strong"), Span(_describe_fault(side, fault))])
    yield Bullets(lines)
    yield fault_tables.group_table(run, numbers, has_phases=has_requests)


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
        for fault in injected(side, numbers):
            start_s = seconds(side, fault.injected_ns or 0)
            recovery_ns = fault_tables.fault_value(side, fault.number, "recovery_ns")
            recovered_s = start_s + (recovery_ns or 0) / SECOND_NS
            healed_ns = min(fault.healed_ns or side.load_end_ns, side.load_end_ns)
            times_s += [start_s, recovered_s, seconds(side, healed_ns)]
    margin_s = max((max(times_s) - min(times_s)) / 4, _MARGIN_S_MIN)
    return min(times_s) - margin_s, max(times_s) + margin_s


def _step_charts(run: RunFindings, numbers: Sequence[int]) -> Iterator[Block]:
    """Yield the steps of each side's failover; of several, those with the longest outage."""
    for side in run.sides.values():
        replaced = [f for f in side.failovers if f.fault in numbers and successor(side, f)]
        if replaced:
            longest = max(replaced, key=lambda failover: failover.write_outage_ns)
            which = f" in fault {longest.fault}" if len(numbers) > 1 else ""
            title = f"{side.title}: the steps of the failover{which}"
            yield steps_chart(title, side, longest, _STEPS_CAPTION)
