"""The blocks of a conflict report for one experiment: counts, resolutions, losses and one key."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import zip_longest

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.availability.latency import BUCKET_NS
from replication.analysis.metrics.data.version_labels import TIMESTAMP
from replication.analysis.records.data import KeyEvent, KeyHistory
from replication.report.charts import series_timelines
from replication.report.charts.metric_charts import LOSS_METRICS, bar_chart
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Heading,
    Line,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.series import Series, comparable
from replication.report.documents.tables import metric_label, series_by_column
from replication.report.labels.write_outcomes import WriteOutcome
from replication.wording.amounts import format_duration_ns

UPDATE_METRICS = (
    ("Updates completed, after any retries", "updates-completed"),
    ("Successful updates per second", "update-throughput"),
    ("Update latency with retries, median", "update-p50"),
    ("Update latency with retries, 99th percentile", "update-p99"),
    ("Writes sent per completed update", "update-attempts"),
)
CONFLICT_METRICS = (
    *UPDATE_METRICS,
    ("Writes acknowledged", "writes-acknowledged"),
    ("Writes acknowledged during the fault", "fault-writes-acknowledged"),
    ("Writes that failed or timed out, not because of a conflict", "other-write-failures"),
    ("Writes that became siblings before the fault", "baseline-conflicts"),
    ("Writes that became siblings during the fault", "fault-conflicts"),
    ("Writes that became siblings after the fault", "after-conflicts"),
    ("Prevented: updates given up after a conflict", "refused-conflicts"),
    ("Kept: times that a key had siblings", "sibling-sets"),
    ("Kept: siblings from concurrent writes", "concurrent-siblings"),
    ("Kept: siblings from blind writes", "blind-siblings"),
    ("Merged: sibling sets that a client resolved", "sibling-sets-resolved"),
    ("Unresolved: keys with siblings at the end", "siblings-left"),
    (WriteOutcome.LOST_UPDATE.label, "lost-updates"),
    (WriteOutcome.LOST_WRITE.label, "lost-writes"),
    ("Updates acknowledged, including the warm-up", "acknowledged-updates"),
    ("Result: items missing at the end", "lost-elements"),
    ("Result: percentage of acknowledged items missing", "lost-elements-share"),
    ("Result: increments missing at the end", "lost-increments"),
    ("Result: percentage of acknowledged increments missing", "lost-increments-share"),
)

_LOSS_NOTE = (
    "A write counts once: as a lost write if the store dropped it, and otherwise as a lost update. "
    "Updates are lost if they overlap in time, which also happens on a single node, or if a client "
    "reads a stale value, as in a network partition."
)
_BLIND_NOTE = (
    "Concurrent writes overlapped in time, were separated by a partition, or followed a stale "
    "read. A blind write came after the other siblings, and its client did not read the key first. "
    "To overwrite instead, set workload.read_before_write, or use last-write-wins."
)
_TIMESTAMPS = (
    "The time of a write is when its client sent it. A node takes the timestamp only when it "
    "coordinates the write, so the two can be in a different order."
)
_READS_AT_THEIR_END = (
    "This run recorded only when each read ended, so a read may have begun before the events above "
    "it."
)


def conflict_blocks(all_series: Sequence[Series]) -> Iterator[Block]:
    """Yield how many conflicts each series had, how it resolved them, and what it lost."""
    for metric in ("lost-elements-share", "lost-increments-share", "lost-updates"):
        if chart := bar_chart(metric_label(metric), [(s.name, s, metric) for s in all_series]):
            yield chart
            break
    yield from filter(None, [series_timelines.conflicts_chart("Conflicts over time", all_series)])
    yield Bullets(
        [line for s in comparable(all_series) if s.runs and (line := _losses_by_period(s))]
    )
    yield series_by_column(all_series, CONFLICT_METRICS)
    yield from conflict_notes(all_series)


def conflict_notes(all_series: Sequence[Series]) -> Iterator[Block]:
    """Yield the definitions of blind writes and of lost updates, if the series have them."""
    blind = (series.figure("blind-siblings") for series in all_series)
    if any(figure and figure.shown.value for figure in blind):
        yield Paragraph([Span(_BLIND_NOTE)], "small")
    if any(series.figure("lost-updates") for series in all_series):
        yield Paragraph([Span(_LOSS_NOTE)], "small")


def _losses_by_period(series: Series) -> Line:
    """Return when the worst run's lost writes and updates were acknowledged, if it had a fault."""
    run = series_timelines.worst_conflict_run(series)
    faults = [fault for fault in run.side.faults if fault.injected_ns is not None]
    figures = (series.figure(metric) for metric in LOSS_METRICS)
    has_losses = any(figure and figure.shown.value for figure in figures)
    if not faults or not has_losses or not run.side.conflicts.losses_over_time:
        return []
    spans = [(fault.injected_ns or 0, fault.healed_ns or run.side.load_end_ns) for fault in faults]
    counts: Counter[str] = Counter()
    for bucket_ns, count in run.side.conflicts.losses_over_time:
        middle_ns = bucket_ns + BUCKET_NS // 2
        if any(start_ns <= middle_ns < end_ns for start_ns, end_ns in spans):
            counts["during"] += count
        else:
            counts["before" if middle_ns < min(spans)[0] else "after"] += count
    before, during, after = (
        Span(f"{counts[period]:,}", "strong", run.href, run.command)
        for period in ("before", "during", "after")
    )
    which = " of the worst run" if len(series.runs) > 1 else ""
    periods = "before the fault", "during it", "after it"
    if len(faults) > 1:
        periods = "before the faults", "during one", "between or after them"
    return [
        Span(f"{series.name}: of the lost writes and updates{which}, "),
        *(before, Span(f" were acknowledged {periods[0]}, ")),
        *(during, Span(f" {periods[1]} and "), after, Span(f" {periods[2]}.")),
    ]


def key_history_blocks(series: Series) -> Iterator[Block]:
    """Yield the history of one key, from its concurrent writes to their resolution."""
    for run in series.runs:
        if (history := run.side.conflicts.example) is None:
            continue
        yield Heading(f"{series.name}: the key {history.key}", 3)
        source = Span(f"{run.provenance}, seed {run.side.seed}", "note", run.href, run.command)
        yield Paragraph([Span(f"{history.outcome} "), Span("(", "note"), source, Span(")", "note")])
        yield key_history_table(history, run.side)
        return


def key_history_table(history: KeyHistory, side: SideFindings | None = None) -> Table:
    """Return the events of an example, with times that count from the first of them."""
    start_ns = history.events[0].at_ns
    rows = [row for event in history.events for row in _event_rows(event, start_ns)]
    # Findings have listed the start of each read for as long as they have counted races.
    note = _READS_AT_THEIR_END if side and side.conflicts.raced_count is None else ""
    if history.version_kind == TIMESTAMP:
        note = f"{note} {_TIMESTAMPS}".strip()
    return Table(["Time", "Event", "Value", history.version_kind], rows, note=note)


def _event_rows(event: KeyEvent, start_ns: int) -> Iterator[list[Cell]]:
    """Yield a row for each sibling, so that a value stays next to its version if they wrap."""
    at = f"+{format_duration_ns(event.at_ns - start_ns)}".replace(" ", "\N{NBSP}")
    description = event.description
    for pair in [*zip_longest(event.values, event.versions, fillvalue="")] or [("", "")]:
        yield [at, description, *(Span(text, "code") if text else "" for text in pair)]
        at = description = ""
