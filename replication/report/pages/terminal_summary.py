"""The summary of one scenario in a terminal or a notebook cell.

It has the question, the impact table, a timeline if there was a fault, the phases and the verdict.
Only prose is limited, and the report has the rest of it.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from replication.analysis.findings import RunFindings, SideFindings
from replication.checker.findings import Verdict
from replication.plan.validation.model_coverage import MODEL_COVERAGE
from replication.report.documents.formats import SYMBOLS, sanitize_prose
from replication.report.documents.model import Block, Bullets, Paragraph, Span
from replication.report.documents.unwrapped_columns import fits_side_by_side
from replication.report.labels import verdicts
from replication.report.labels.run_setup import describe_setup
from replication.report.labels.variants import (
    scenario_title,
    split_controls,
)
from replication.report.notes.caveats import LOAD
from replication.report.notes.clients import CAUSE
from replication.report.notes.collect import note_paragraphs
from replication.report.pages import summary
from replication.report.sections.terminal_timeline import timeline_blocks
from replication.wording.notes import Note, Priority
from replication.wording.phrases import join_names, pluralize

PROSE_CHARACTERS_MAX = 400  # of the explanations
_WARNINGS_MAX = 2  # of one kind, for one side
_MODELS_MAX = 2  # that get a warning of their own


def short_summary(runs: Sequence[RunFindings], notes: Sequence[Note], width: int) -> list[Block]:
    """Return the summary for a terminal of ``width`` columns."""
    notes = _summary_notes(runs, notes)
    shown = [*_select_warnings(notes), *_select_explanations(notes)]
    return [
        *_headline_blocks(runs),
        *note_paragraphs(shown, Priority.WARNING),
        *_impact_blocks(runs, width),
        *timeline_blocks(runs, width),
        *summary.phase_blocks(runs),
        *summary.differences(runs),
        *note_paragraphs(shown, Priority.EXPLANATION),
        *_verdict_blocks(runs, len(notes) - len(shown)),
    ]


def brief_summary(runs: Sequence[RunFindings], notes: Sequence[Note], width: int) -> list[Block]:
    """Return the warnings, the scenario's own metrics and the verdict.

    A scenario that names no metric gets the short summary.
    """
    table = summary.named_table(runs, partial(fits_side_by_side, width=width))
    if not table.rows:
        return short_summary(runs, notes, width)
    return [
        *_question(runs),
        *note_paragraphs([*_select_warnings(notes)], Priority.WARNING),
        replace(table, title=describe_setup(*runs)),
        *_verdict_blocks(runs),
    ]


def _question(runs: Sequence[RunFindings]) -> Iterator[Paragraph]:
    """Yield the question, or else the title unless that is only the file's name."""
    text = runs[0].question or scenario_title(runs) or runs[0].title
    if text not in (runs[0].name, runs[0].name.partition(":")[0]):
        yield Paragraph(Span(sanitize_prose(text), "strong"))


def _impact_blocks(runs: Sequence[RunFindings], width: int) -> Iterator[Block]:
    """Yield the tables of the impact. The title of the first is the setup."""
    first, *others = summary.impact_tables(runs, partial(fits_side_by_side, width=width))
    setup = describe_setup(*runs)
    yield replace(first, title=setup) if first.rows else Paragraph(setup)
    yield from others


def _headline_blocks(runs: Sequence[RunFindings]) -> Iterator[Block]:
    """Yield the question and its answer. The figures of variants are only in their tables."""
    yield from _question(runs)
    yield from summary.headline_blocks(runs, answers_max=1)


def _select_warnings(notes: Sequence[Note]) -> Iterator[Note]:
    """Yield the first warnings of each kind for each side."""
    counts: Counter[tuple[str, str]] = Counter()
    for note in notes:
        if note.is_warning:
            counts[note.kind, note.side] += 1
            if counts[note.kind, note.side] <= _WARNINGS_MAX:
                yield note


def _select_explanations(notes: Sequence[Note]) -> Iterator[Note]:
    """Yield the explanations that fit the limit on prose; the causes of slow requests come last."""
    remaining = PROSE_CHARACTERS_MAX
    for note in sorted(notes, key=lambda note: note.kind == CAUSE):
        if note.is_warning:
            continue
        if note.kind == MODEL_COVERAGE:
            yield note
        elif len(note.text) <= remaining:
            remaining -= len(note.text)
            yield note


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


def _describe_uncovered_models(sides: Sequence[SideFindings]) -> Note:
    names = dict.fromkeys(
        side.backend for side in sides if side.conditions and not side.is_external
    )
    return Note(
        MODEL_COVERAGE,
        f"This scenario goes beyond what {join_names([*names], None)} "
        f"{'was' if len(names) == 1 else 'were'} compared with the product for; see the report.",
    )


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
    if uncounted := [*verdicts.describe_uncounted_timeouts(judged)]:
        yield Bullets(uncounted, marked=False)


def _is_inconclusive(side: SideFindings) -> bool:
    is_undecided = side.verdict is Verdict.UNKNOWN and not side.has_no_guarantees
    return bool(is_undecided or side.problems or side.inconclusive_reason)
