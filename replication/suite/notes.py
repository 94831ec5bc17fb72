"""Collects the notes on a suite into the list that its report and its summary filter."""

from collections.abc import Iterable, Sequence

from replication.plan.plan import NOT_APPLICABLE
from replication.plan.validation.notes import plan_notes
from replication.report.pages.capacity import capacity_notes
from replication.report.pages.caveats import queueing_warning, self_reported_power_loss_warning
from replication.report.pages.notes import figure_notes, system_notes, variant_notes
from replication.suite.cases import Case, Request, unused_override_notes
from replication.suite.charts import metrics_shown
from replication.suite.results import Results
from replication.wording.notes import Note, distinct_notes, merge_notes


def planned_notes(request: Request, cases: Sequence[Case]) -> list[Note]:
    """Return the notes that are known before a suite runs."""
    by_case = {}
    for case in cases:
        if case.scenario and case.runs:
            by_case[case.id] = _applicable(plan_notes(case.scenario.plan), case.family)
    return [*unused_override_notes(request, cases), *merge_notes(by_case)]


def suite_notes(results: Results) -> list[Note]:
    """Return the notes on the execution of a suite and on its runs, the most important first."""
    notes = [*results.notes, *(Note("inconclusive", text) for text in results.doubts())]
    if warning := self_reported_power_loss_warning(results.measured_sides()):
        notes.append(Note("self-reported-power-loss", warning))
    if figure := results.suite.figure:
        shown = (series for series, _ in metrics_shown(figure, results))
        if warning := queueing_warning((s.name, run.side) for s in shown for run in s.runs):
            notes.append(Note("busy-clients", warning))
    by_case = {}
    for case_id, case in results.cases.items():
        # Runs finish in any order.
        runs = sorted(results.findings.get(case_id, ()), key=lambda run: run.again)
        if runs:
            sides = (side for run in runs for side in run.sides.values())
            own = [*variant_notes(runs), *system_notes(sides), *figure_notes(runs)]
            by_case[case_id] = _applicable(own, case.family)
    sides_by_case = {}
    for case_id, series in results.series.items():
        sides_by_case[case_id] = [run.side for run in series.runs]
    return distinct_notes([*notes, *merge_notes(by_case), *capacity_notes(sides_by_case)])


def _applicable(notes: Iterable[Note], side: str) -> list[Note]:
    """Return the notes that apply to a case, which runs one side and evaluates no expectation."""
    return [note for note in notes if note.kind != NOT_APPLICABLE and note.side in ("", side)]
