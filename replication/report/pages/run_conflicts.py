"""The conflict report of one run: what became of concurrent updates on each side."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Literal

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.impacts import ConflictOutcome
from replication.analysis.records.phases import RunPhase
from replication.analysis.request_counts import WHOLE_RUN, Part, counts_in_part
from replication.plan.quantity import LowerBound
from replication.report.charts.series_timelines import conflicts_chart
from replication.report.charts.space_time import space_time_diagram, timeline_table
from replication.report.documents.model import Block, Cell, Details, Heading, Paragraph, Table
from replication.report.documents.tables import metric_label
from replication.report.labels.phase_names import common_phases, phase_heading
from replication.report.labels.side_figures import (
    MISSING_DATA,
    format_figure,
    has_metric,
    largest_value,
    state_for_sides,
    state_metric,
)
from replication.report.labels.variants import series_of
from replication.report.labels.write_outcomes import WriteOutcome
from replication.report.notes.collect import collect_notes, note_paragraphs
from replication.report.sections.conflict_report import (
    UPDATE_METRICS,
    conflict_notes,
    key_history_table,
)
from replication.wording.amounts import DASH
from replication.wording.notes import Priority


@dataclass(frozen=True, slots=True)
class _Row:
    outcome: ConflictOutcome | Literal["retried", "given_up"]  # or a field of ``RequestCounts``
    name: str
    definition: str = ""
    metric: str = ""  # that counts the same, and that tells a lower bound from an exact count

    @classmethod
    def of(
        cls, counted: ConflictOutcome | Literal["retried", "given_up"], outcome: WriteOutcome
    ) -> "_Row":
        return cls(counted, outcome.label, outcome.definition, outcome.metric)


_LOST_UPDATES = _Row.of(ConflictOutcome.LOST_UPDATE, WriteOutcome.LOST_UPDATE)
_LOST_WRITES = _Row.of(ConflictOutcome.LOST_WRITE, WriteOutcome.LOST_WRITE)
_GIVEN_UP = _Row.of("given_up", WriteOutcome.GIVEN_UP)
_RETRIED = _Row.of("retried", WriteOutcome.RETRIED)
_SIBLINGS = _Row.of(ConflictOutcome.SIBLING, WriteOutcome.SIBLING)
_REPLACED = _Row.of(ConflictOutcome.OVERWRITTEN, WriteOutcome.REPLACED_PUT)
# These two explain why a conflict did no harm.
_RESOLVED = _Row(ConflictOutcome.RESOLVED, "Siblings that a client merged")
_MERGED = _Row(ConflictOutcome.MERGED, "Merged by the store")
_ROWS = (_LOST_UPDATES, _LOST_WRITES, _GIVEN_UP, _RETRIED, _SIBLINGS, _RESOLVED, _MERGED, _REPLACED)
_OTHER_METRICS = (
    (WriteOutcome.UNEXPLAINED_LOSS.label, WriteOutcome.UNEXPLAINED_LOSS.metric),
    ("Siblings from blind writes", "blind-siblings"),
    ("Keys with siblings at the end", "siblings-left"),
    ("Removed items that came back", "resurrected-elements"),
    (metric_label("wrong-sums"), "wrong-sums"),
)
# The notes of a run that bear on its conflicts.
_NOTE_KINDS = ("client-policy", "database", "losses-lower-bound")
_CHART_NOTE = "Siblings and losses, by when the write ended. A cluster without any has no panel."
_PHASES_NOTE = "A write counts in the phase of its request, even if it was lost or replaced later."
_RETRIED_NOTE = "Retried and given-up updates count only after the warm-up."
_MERGED_NOTE = (
    "Atomic or CRDT updates count as merged if they overlapped in time, or if a partition "
    "separated them. Such updates cannot be traced one by one, so their losses are counted as "
    "missing increments or items."
)


def severity(run: RunFindings) -> tuple[float, ...]:
    """Return the counts of conflicts, beginning with those that lost data."""
    sides = run.sides.values()
    return (
        largest_value(run, "lost-updates"),
        sum(side.conflicts.lww_discarded_count or 0 for side in sides),
        largest_value(run, "sibling-sets"),
        sum(_total(side, row) or 0 for side in sides for row in (_RETRIED, _GIVEN_UP)),
        sum(_total(side, _MERGED) or 0 for side in sides),
    )


def answer(run: RunFindings) -> Iterator[str]:
    """Yield the losses, also if they are zero, and each other outcome that a side had."""
    sides = run.sides.values()
    loss = _LOST_UPDATES if any(side.updates for side in sides) else _LOST_WRITES
    is_measured = all(_total(side, loss) is not None for side in sides)
    if is_measured or not any(has_metric(run, name) for name in MISSING_DATA):
        yield _state_row(run, loss)
    for metric, label in MISSING_DATA.items():
        if has_metric(run, metric):
            yield state_metric(run, label, metric)
    for row in _rows_that_occurred(run):
        if row not in (loss, _RESOLVED):
            yield _state_row(run, row)


def blocks(run: RunFindings, is_own_page: bool) -> Iterator[Block]:
    """Yield the outcomes, when they occurred, an example for each side, and the cost.

    The run's report has the notes and the cost, so only a page of its own repeats them.
    """
    all_series = [series_of([run], family, href="report.html") for family in run.sides]
    yield _outcomes_table(run)
    if is_own_page:
        notes = [note for note in collect_notes([run]) if note.kind in _NOTE_KINDS]
        yield from note_paragraphs(notes, Priority.EXPLANATION)
    yield from conflict_notes(all_series)
    if chart := conflicts_chart("", all_series):
        chart = replace(chart, data=None, caption=_CHART_NOTE)
    if timing := [*filter(None, [chart, _phases_table(run)])]:
        yield from (Heading("Conflicts over time"), *timing)
    for side in run.sides.values():
        if example := side.conflicts.example:
            yield Heading(f"Example: {side.title}, key {example.key}")
            yield from (Paragraph(example.outcome), key_history_table(example, side))
    costs = [_metric_row(run, *named) for named in UPDATE_METRICS if has_metric(run, named[1])]
    if costs and is_own_page:
        yield from (Heading("The cost of an update"), _sides_table(run, costs))
    for family, side in run.sides.items():
        if picture := side.conflicts.space_time:
            table = timeline_table(picture, side.load_start_ns)
            title = f"{side.title}: the most affected key"
            yield Details(title, [space_time_diagram(side, picture), table], f"key-{family}")


def _total(side: SideFindings, row: _Row) -> float | None:
    if not isinstance(row.outcome, ConflictOutcome):
        return _count_requests(side, row.outcome, WHOLE_RUN)
    if row.metric:
        return metric_value(side, row.metric)
    count = side.conflict_outcomes.get(row.outcome)
    return count.total if count else None


def _count_requests(side: SideFindings, field: str, part: Part) -> int | None:
    counts = counts_in_part(side, "writes", part)
    return getattr(counts, field) if counts and counts.is_known else None


def _format_count(count: float | None) -> str:
    return format_figure("lost-writes", count)


def _state_row(run: RunFindings, row: _Row) -> str:
    return state_for_sides(run, row.name, lambda side: _format_count(_total(side, row)))


def _rows_that_occurred(run: RunFindings) -> list[_Row]:
    return [row for row in _ROWS if any(_total(side, row) for side in run.sides.values())]


def _outcomes_table(run: RunFindings) -> Table:
    rows: list[list[Cell]] = []
    for row in _ROWS:
        totals = [_total(side, row) for side in run.sides.values()]
        if any(total is not None for total in totals):
            rows.append([row.name, *map(_format_count, totals)])
    for metric, label in MISSING_DATA.items():
        if has_metric(run, metric):
            rows.append(_metric_row(run, label, metric))
    rows += [_metric_row(run, *named) for named in _OTHER_METRICS if largest_value(run, named[1])]
    total = "acknowledged-updates"
    if not has_metric(run, total):
        total = "acknowledged-writes"
    rows.append(_metric_row(run, "All acknowledged writes, with or without a conflict", total))
    occurred = _rows_that_occurred(run)
    notes = [row.definition for row in occurred if row.definition]
    if _RETRIED in occurred or _GIVEN_UP in occurred:
        notes.append(_RETRIED_NOTE)
    if _MERGED in occurred:
        notes.append(_MERGED_NOTE)
    return replace(_sides_table(run, rows), note=" ".join(notes))


def _metric_row(run: RunFindings, label: str, metric: str) -> list[Cell]:
    values = [metric_value(side, metric) for side in run.sides.values()]
    return [label, *(format_figure(metric, value) for value in values)]


def _sides_table(run: RunFindings, rows: list[list[Cell]]) -> Table:
    return Table(["", *(side.title for side in run.sides.values())], rows, content="numbers")


def _phases_table(run: RunFindings) -> Table | None:
    """Return the outcomes during each fault, and in the times before, between and after them."""
    all_phases = common_phases([side for side in run.sides.values() if not side.problems])
    phases = [(phase_heading([run], phase, all_phases), phase) for phase in all_phases]
    shown = [row for row in _rows_that_occurred(run) if row is not _RESOLVED]
    if not shown or not any(phase.faults for _, phase in phases):
        return None
    columns = [(side, row) for side in run.sides.values() for row in shown]
    rows: list[list[Cell]] = []
    for label, phase in [("Warm-up", None), *phases]:
        counts = [_count_in_phase(side, row, phase) for side, row in columns]
        if phase is not None or any(counts):
            rows.append([label, *(DASH if n is None else _format_count(n) for n in counts)])
    headings = ["", *(row.name.lower() for _, row in columns)]
    titles = [side.title for side, _ in columns]
    return Table(headings, rows, note=_PHASES_NOTE, content="numbers", groups=titles)


def _count_in_phase(side: SideFindings, row: _Row, phase: RunPhase | None) -> float | None:
    """Return the count in a phase of either side, or without a phase in the warm-up."""
    if not isinstance(row.outcome, ConflictOutcome):
        return _count_requests(side, row.outcome, Part(phase)) if phase else None
    counts = side.conflict_outcomes.get(row.outcome)
    if counts is None or not side.phases:
        return None
    count = None
    if phase is not None:
        for own, number in zip(side.phases, counts.by_phase, strict=True):
            if (own.faults, own.is_after) == (phase.faults, phase.is_after):
                count = number
    else:
        count = counts.total - sum(counts.by_phase)
    is_bound = isinstance(_total(side, row), LowerBound)
    return LowerBound(count) if is_bound and count is not None else count
