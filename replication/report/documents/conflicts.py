"""The blocks of a conflict report for one experiment: counts, resolutions, losses and one key."""

from collections import Counter
from collections.abc import Iterator, Sequence

from replication.report.documents import timelines
from replication.report.documents.charts import LOSS_METRICS
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Heading,
    Line,
    Paragraph,
    Span,
    Table,
    join_lines,
)
from replication.report.documents.series import Series, describe_source
from replication.report.documents.tables import series_by_column
from replication.report.formats import format_time

_METRICS = (
    ("Updates completed, after any retries", "updates-completed"),
    ("Update latency with retries, median", "update-p50"),
    ("Update latency with retries, 99th percentile", "update-p99"),
    ("Writes sent per completed update", "update-attempts"),
    ("Writes acknowledged (a retry counts as a write)", "writes-acknowledged"),
    ("Writes acknowledged during the fault", "fault-writes-acknowledged"),
    ("Writes that failed or timed out, not because of a conflict", "other-write-failures"),
    ("Writes that became siblings before the fault", "baseline-conflicts"),
    ("Writes that became siblings during the fault", "fault-conflicts"),
    ("Writes that became siblings after the fault", "after-conflicts"),
    ("Prevented: writes refused because of a conflict", "refused-conflicts"),
    ("Kept: times that a key had siblings", "sibling-sets"),
    ("Merged: sibling sets that a client resolved", "sibling-sets-resolved"),
    ("Unresolved: keys with siblings at the end", "siblings-left"),
    ("Lost: to a concurrent read-modify-write (lost updates)", "lost-updates"),
    ("Lost: to last-write-wins, in addition to lost updates", "lww-discarded"),
    ("Lost: dropped by the store", "lost-writes"),
    ("Updates acknowledged, including the warm-up", "acknowledged-updates"),
    ("Result: items missing at the end", "lost-elements"),
    ("Result: percentage of acknowledged items missing", "lost-elements-share"),
    ("Result: increments missing at the end", "lost-increments"),
    ("Result: percentage of acknowledged increments missing", "lost-increments-share"),
)

_MISSING = ("lost-elements", "lost-increments")  # stated even if they are 0
_OUTCOMES = (
    ("refused because of a conflict:", "refused-conflicts"),
    ("other failures:", "other-write-failures"),
    ("times that a key had siblings:", "sibling-sets"),
    ("lost updates:", "lost-updates"),
    ("lost to last-write-wins, in addition to any lost updates:", "lww-discarded"),
    ("missing at the end:", "lost-elements"),
    ("missing at the end:", "lost-increments"),
)
_LOSS_NOTE = (
    "A lost write counts in one row only. If two read-modify-writes overlap in time and the last "
    "write wins, the other is a lost update, which also happens on a single node. The row for "
    "last-write-wins counts its other losses, such as writes on opposite sides of a partition."
)


def conflict_blocks(all_series: Sequence[Series]) -> Iterator[Block]:
    """Yield how many conflicts each series had, how it resolved them, and what it lost."""
    yield Bullets([_outcome(series) for series in all_series])
    if ran := [series for series in all_series if series.runs]:
        yield from filter(None, [timelines.conflicts_chart("Conflicts over time", all_series)])
        yield series_by_column(ran, _METRICS)
        if any(series.figure("lost-updates") for series in ran):
            yield Paragraph([Span(_LOSS_NOTE)], "small")


def _outcome(series: Series) -> Line:
    """Return one sentence on how a system's conflicts ended."""
    if not series.runs:
        return [Span(f"{series.name}: not run: {series.unavailable}.")]
    shown = [
        (label, figure)
        for label, metric in _OUTCOMES
        if (figure := series.figure(metric)) and (figure.median.value or metric in _MISSING)
    ]
    parts = [[Span(f"{label} "), f.number(), Span(f.denominator())] for label, f in shown]
    spans = join_lines(parts, "; ") or [Span("no conflicts")]
    source = describe_source(figure for _, figure in shown) or series.runs[0].provenance
    provenance = Span(f" ({source}).", "note")
    return [Span(f"{series.name}: "), *spans, provenance, *_losses_by_period(series)]


def _losses_by_period(series: Series) -> Line:
    """Return when the lost writes of the typical run were acknowledged, if it had a fault."""
    run = timelines.typical_conflict_run(series)
    faults = [fault for fault in run.side.faults if fault.injected_ns is not None]
    figures = (series.figure(metric) for metric in LOSS_METRICS)
    has_losses = any(figure and figure.median.value for figure in figures)
    if not faults or not has_losses or not run.side.conflicts.losses_over_time:
        return []
    start_ns = min(fault.injected_ns or 0 for fault in faults)
    end_ns = max(fault.healed_ns or run.side.load_end_ns for fault in faults)
    counts: Counter[int] = Counter()
    for bucket_ns, count in run.side.conflicts.losses_over_time:
        middle_ns = bucket_ns + timelines.BUCKET_NS // 2
        counts[(middle_ns >= start_ns) + (middle_ns >= end_ns)] += count
    before, during, after = (
        Span(f"{counts[i]:,}", "strong", run.href, run.command) for i in range(3)
    )
    which = " of one run" if len(series.runs) > 1 else ""
    return [
        Span(f" Of the lost writes{which}, "),
        *(before, Span(" were acknowledged before the fault, ")),
        *(during, Span(" during it and "), after, Span(" after it.")),
    ]


def key_history_blocks(series: Series) -> Iterator[Block]:
    """Yield the history of one key, from its concurrent writes to their resolution."""
    for run in series.runs:
        if (history := run.side.conflicts.example) is None:
            continue
        yield Heading(f"{series.name}: the key {history.key}", 3)
        source = Span(f"{run.provenance}, seed {run.side.seed}", "note", run.href, run.command)
        yield Paragraph([Span(f"{history.outcome} "), Span("(", "note"), source, Span(")", "note")])
        rows: list[list[Cell]] = [
            [
                format_time(event.at_ns, run.side.load_start_ns).replace(" ", "\N{NBSP}"),
                event.description,
                [[Span(value, "code")] for value in event.values],
                [[Span(version, "code")] for version in event.versions],
            ]
            for event in history.events
        ]
        yield Table(["Time", "Event", "Value", history.version_kind], rows)
        return
