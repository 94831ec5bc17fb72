"""The blocks of a conflict report for one experiment: counts, resolutions, losses and one key."""

from collections.abc import Iterator, Sequence

from replication.report.documents import timelines
from replication.report.documents.model import (
    Block,
    Heading,
    Paragraph,
    Span,
    Table,
    text_cell,
)
from replication.report.documents.series import Series
from replication.report.documents.tables import series_by_column
from replication.report.formats import format_time

_METRICS = (
    ("Writes acknowledged", "writes-acknowledged"),
    ("Writes acknowledged during the fault", "fault-writes-acknowledged"),
    ("Conflicts before the fault", "baseline-conflicts"),
    ("Conflicts during the fault", "fault-conflicts"),
    ("Conflicts after the fault", "windows.after.conflicts"),
    ("Prevented: writes refused", "failed-writes"),
    ("Kept: times that a key had siblings", "sibling-sets"),
    ("Merged: sibling sets that a client resolved", "sibling-sets-resolved"),
    ("Unresolved: keys with siblings at the end", "siblings-left"),
    ("Lost: discarded by last-write-wins", "lww-discarded"),
    ("Lost: overwritten by a concurrent client (lost updates)", "lost-updates"),
    ("Lost: dropped by the store", "lost-writes"),
    ("Result: items missing at the end", "lost-elements"),
    ("Result: increments missing at the end", "lost-increments"),
)


def conflict_blocks(all_series: Sequence[Series]) -> Iterator[Block]:
    """Yield how many conflicts each series had, how it resolved them, and what it lost."""
    for series in all_series:
        if not series.runs:
            yield Paragraph([Span(f"{series.name}: not run: {series.unavailable}.")], "small")
    if any(series.runs for series in all_series):
        yield from filter(None, [timelines.conflicts_chart("Conflicts over time", all_series)])
        yield series_by_column(all_series, _METRICS)


def key_history_blocks(series: Series) -> Iterator[Block]:
    """Yield the history of one key, from its concurrent writes to their resolution."""
    for run in series.runs:
        if (history := run.side.conflicts.example) is None:
            continue
        yield Heading(f"{series.name}: the key {history.key}", 3)
        source = Span(f"{run.provenance}, seed {run.side.seed}", "note", run.href, run.command)
        yield Paragraph([Span(f"{history.outcome} "), Span("(", "note"), source, Span(")", "note")])
        rows = [
            [
                text_cell(format_time(event.at_ns, run.side.load_start_ns)),
                text_cell(event.description),
                [[Span(value, "code")] for value in event.values],
                [[Span(version, "code")] for version in event.versions],
            ]
            for event in history.events
        ]
        yield Table(["Time", "Event", "Value", history.version_kind], rows)
        return
