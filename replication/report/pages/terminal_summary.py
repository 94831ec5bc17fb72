"""Selects the part of the summary of one scenario that fits a terminal or a notebook cell.

The headline, the verdict with its reasons, the first metrics and the first warning of each kind
are always shown. Further metrics and notes are added, the most important first, while they fit.
With several seeds, the differences in these metrics come on top.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import zip_longest
from typing import Any

from rich.cells import cell_len

from replication.analysis.findings import RunFindings, SideFindings
from replication.checker.findings import Verdict
from replication.plan.validation.model_coverage import MODEL_COVERAGE
from replication.report.documents.formats import SYMBOLS, sanitize_prose
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Paragraph,
    Span,
    Table,
    plain_text,
)
from replication.report.documents.terminal import blocks_to_text
from replication.report.pages import rows, summary, verdicts
from replication.report.pages.caveats import LOAD
from replication.report.pages.clients import CAUSE
from replication.report.pages.differences import difference_blocks
from replication.report.pages.notes import note_paragraphs
from replication.report.pages.variants import split_controls
from replication.wording.notes import Note, Priority
from replication.wording.phrases import join_names, pluralize

LINES_MAX = 22  # at 100 columns; a narrower terminal wraps the same content
_EXTRA_LINES = 5  # for metrics and notes, if the essential lines alone exceed the limit
_MODELS_MAX = 2  # that get a warning of their own
_MEASURES_MIN = 3
_HARM_ROWS_MIN = 4
_LABEL_WIDTH_MIN = 20
_COLUMN_WIDTH = 15


@dataclass(frozen=True, slots=True)
class _Selection:
    """The optional parts that a summary includes."""

    metrics: int = 1
    each_headline: bool = False  # one headline for each variant, instead of one for all
    settings: int = 0  # the most configurations that are listed for one system
    halved: bool = False  # a table of variants has its two halves side by side
    notes: frozenset[Note] = frozenset()


def short_summary(
    runs: Sequence[RunFindings], notes: Sequence[Note], ending: Sequence[Block], width: int
) -> list[Block]:
    """Return the summary for ``width`` columns, followed by ``ending``. It omits the details.

    One run on a busy machine gets only the results that do not depend on timing.
    """
    notes = _summary_notes(runs, notes)
    if len(runs) == 1 and summary.has_unreliable_timing(runs):
        reasons = _verdict_blocks(runs) if runs[0].verdict is Verdict.VIOLATED else ()
        warnings = note_paragraphs(notes, Priority.WARNING)
        return [*summary.headline_blocks(runs), *warnings, *reasons, *ending]
    headlines = [*summary.headline_blocks(runs, answers_max=1)], [*summary.headline_blocks(runs)]
    columns, groups = summary.main_metrics(runs)
    essential_metrics = _count_essential_metrics(runs[0], groups)

    def blocks(chosen: _Selection, differences: Iterable[Block] = ()) -> list[Block]:
        metrics = [row for group in groups[: chosen.metrics] for row in group]
        needed = sum(map(len, groups[:essential_metrics]))
        *tables, table = _tables(columns, metrics, needed, width, halved=chosen.halved)
        shown = [note for note in notes if note in chosen.notes]
        return [
            *headlines[chosen.each_headline],
            *note_paragraphs(shown, Priority.WARNING),
            *tables,
            replace(table, note=_describe_settings(columns, chosen.settings)),
            *differences,
            *note_paragraphs(shown, Priority.EXPLANATION),
            *_verdict_blocks(runs, len(notes) - len(shown)),
            *ending,
        ]

    @cache
    def line_count(chosen: _Selection) -> int:
        return blocks_to_text(blocks(chosen)).count("\n")

    chosen = _Selection(essential_metrics, notes=_essential_notes(notes))
    halved = replace(chosen, halved=essential_metrics == 1)
    if line_count(chosen) > LINES_MAX >= line_count(halved):
        chosen = halved
    essential = line_count(chosen)
    limit = LINES_MAX if essential <= LINES_MAX else essential + _EXTRA_LINES
    additions: list[Note | dict[str, Any]] = [
        *(note for note in notes if note.is_warning),
        {"metrics": 2},
        *(note for note in notes if note.kind != CAUSE),
        {"each_headline": True},
        *({"metrics": count} for count in (3, 4)),
        {"settings": 1},
        *(note for note in notes if note.kind == CAUSE),
        {"settings": len(columns)},
        *({"metrics": count} for count in range(5, len(groups) + 1)),
    ]
    for addition in additions:
        changes = addition if isinstance(addition, dict) else {"notes": chosen.notes | {addition}}
        longer = replace(chosen, **changes)
        if longer.metrics >= chosen.metrics and line_count(longer) <= limit:
            chosen = longer
    return blocks(chosen, difference_blocks(runs, [g[0] for g in groups[: chosen.metrics]]))


def _summary_notes(runs: Sequence[RunFindings], notes: Sequence[Note]) -> list[Note]:
    """Return the notes that could change the conclusion, and that the summary says nowhere else."""
    kept = [note for note in notes if not note.is_detail]
    sides = [side for run in runs for side in run.sides.values()]
    # The headline of one run, or a row of the table of several, says if the timing is unreliable.
    has_headline = len(runs) > 1 or bool(runs[0].answer)
    if has_headline and any(side.has_unreliable_timing and not side.problems for side in sides):
        kept = [note for note in kept if note.kind != LOAD]
    if sum(note.kind == MODEL_COVERAGE for note in kept) > _MODELS_MAX:
        kept = [note for note in kept if note.kind != MODEL_COVERAGE]
        kept.append(_describe_uncovered_models(sides))
    return kept


def _essential_notes(notes: Sequence[Note]) -> frozenset[Note]:
    """Return the first warning of each kind for each side, and that of every model."""
    first: dict[tuple[str, str], Note] = {}
    for note in notes:
        if note.is_warning:
            first.setdefault((note.kind, note.side), note)
    return frozenset([*first.values(), *(note for note in notes if note.kind == MODEL_COVERAGE)])


def _describe_uncovered_models(sides: Sequence[SideFindings]) -> Note:
    names = dict.fromkeys(
        side.backend for side in sides if side.conditions and not side.is_external
    )
    return Note(
        MODEL_COVERAGE,
        f"This scenario goes beyond what {join_names([*names], None)} "
        f"{'was' if len(names) == 1 else 'were'} compared with the product for; see the report.",
    )


def _count_essential_metrics(run: RunFindings, groups: Sequence[Sequence[rows.Row]]) -> int:
    """Return how many metrics are shown in any case.

    A template's headline answers the question. Otherwise the table must reach the first metrics
    that the scenario asks for.
    """
    if run.answer_form:
        return 1
    asked = run.measures[:_MEASURES_MIN]
    counts = (count for count, group in enumerate(groups, 1) if group[0].name in asked)
    return max(counts, default=_HARM_ROWS_MIN)


def _verdict_blocks(runs: Sequence[RunFindings], omitted_notes: int = 0) -> Iterator[Block]:
    """Yield the verdict, and a line for each guarantee and expectation that it rests on."""
    judged, _ = split_controls(runs)
    conclusion = verdicts.conclusion(judged)
    hint = f"The report has {pluralize(omitted_notes, 'more note')}." if omitted_notes else ""
    if text := f"{conclusion} {hint}".strip():
        yield Paragraph(text)
    reasons = [line for line in verdicts.name_expectations(judged) if line[0] is not Verdict.VALID]
    failed = (run for run in judged if run.verdict is not Verdict.VALID)
    for side in (side for run in failed for side in run.sides.values()):
        promised = (finding for finding in side.findings.values() if finding.promised)
        clause = verdicts.describe_side_verdict(side)
        if violated := [f.title.lower() for f in promised if f.verdict is Verdict.VIOLATED]:
            line = f"{SYMBOLS[Verdict.VIOLATED]} {clause}: {', '.join(violated)}"
            reasons.append((Verdict.VIOLATED, line))
        elif _is_inconclusive(side) and clause not in conclusion:
            reasons.append((Verdict.UNKNOWN, f"{SYMBOLS[Verdict.UNKNOWN]} {clause}"))
    if reasons:
        lines = (Span(sanitize_prose(text), verdicts.VERDICT_STYLES[v]) for v, text in reasons)
        yield Bullets([*dict.fromkeys(lines)], marked=False)


def _is_inconclusive(side: SideFindings) -> bool:
    is_undecided = side.verdict is Verdict.UNKNOWN and not side.has_no_guarantees
    return bool(is_undecided or side.problems or side.inconclusive_reason)


def _tables(
    columns: rows.Columns, metrics: Sequence[rows.Row], needed: int, width: int, *, halved: bool
) -> list[Table]:
    """Return a row for each metric or, if the columns do not fit ``width``, for each variant.

    Metrics that then don't fit are left out, but the first ``needed`` go on in further tables.
    """
    if len(columns) <= max((width - _LABEL_WIDTH_MIN) // _COLUMN_WIDTH, 2):
        return [rows.metrics_table(columns, metrics, with_settings=False)]
    by_label: dict[str, list[int]] = {}
    for index, column in enumerate(columns):
        by_label.setdefault(column.label, []).append(index)
    # Variants that all have the same systems get one row each, with cells such as "2 ms / 3 ms".
    corner, *others = {" / ".join(columns[i].system for i in row) for row in by_label.values()}
    variants = [*by_label.items()]
    if others or len(variants) == 1:
        corner, variants = "", [(column.name, [index]) for index, column in enumerate(columns)]
        is_too_wide = max(cell_len(name) for name, _ in variants) > width // 3
        if is_too_wide and len(by_label) == len(columns):
            variants = [(label or columns[row[0]].system, row) for label, row in by_label.items()]
    cells = [
        [" / ".join(_median(metric.cells[index]) for index in row) for metric in metrics]
        for _, row in variants
    ]
    label_width = max(cell_len(name) for name, _ in variants)
    cell_width = max([_COLUMN_WIDTH, *(cell_len(cell) for row in cells for cell in row)]) + 3
    count = max((width - label_width) // cell_width, 1)
    tables = []
    for first in range(0, max(needed, 1), count):
        part = slice(first, first + count)
        lines: list[list[Cell]] = [
            [name, *row[part]] for (name, _), row in zip(variants, cells, strict=True)
        ]
        labels = [metric.label for metric in metrics[part]]
        tables.append(Table([corner, *labels], lines, content="numbers"))
    return [_halve(tables[0])] if halved else tables


def _halve(table: Table) -> Table:
    """Return the first metric of a table of variants, with its second half next to the first."""
    pairs = [row[:2] for row in table.rows]
    middle = (len(pairs) + 1) // 2
    halves = zip_longest(pairs[:middle], pairs[middle:], fillvalue=("", ""))
    return Table([*table.columns[:2]] * 2, [[*left, *right] for left, right in halves])


def _median(cell: Sequence[Span]) -> str:
    return plain_text([span for span in cell if span.style != "note"])


def _describe_settings(columns: rows.Columns, count_max: int) -> str:
    """Return a sentence for each system whose variants have at most ``count_max`` settings."""
    settings: dict[str, dict[str, None]] = {}
    for column in columns:
        settings.setdefault(column.system, {})[column.runs[0].side.configuration] = None
    listed = ((name, "; ".join(each)) for name, each in settings.items() if len(each) <= count_max)
    return " ".join(f"{system}: {text}." for system, text in listed if text)
