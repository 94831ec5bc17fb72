"""Collects the notes on a suite into the list that its report and its summary filter."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from replication.analysis.findings import SideFindings, Verdict
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.report.charts import metrics_shown
from replication.experiments.suite.results import Results
from replication.plan.plan import NOT_APPLICABLE
from replication.plan.validation.notes import plan_notes
from replication.report.notes.caveats import queueing_warning, self_reported_power_loss_warning
from replication.report.notes.collect import figure_notes, system_notes, variant_notes
from replication.report.sections.capacity import capacity_notes
from replication.report.sections.throughput import slice_notes
from replication.wording.notes import Note, distinct_notes, merge_notes

INCONCLUSIVE = "inconclusive"  # the kind of a note


def planned_notes(cases: Sequence[Case]) -> list[Note]:
    """Return the notes that are known before a suite runs."""
    by_case = {}
    for case in cases:
        if case.scenario and case.runs:
            by_case[case.id] = _applicable(plan_notes(case.scenario.plan), case.family)
    return merge_notes(by_case)


def suite_notes(results: Results) -> list[Note]:
    """Return the notes on the execution of a suite and on its runs, the most important first."""
    limits = capacity_notes(_capacity_runs_by_label(results))
    limits += slice_notes(run.side for series in results.series.values() for run in series.runs)
    return distinct_notes([*general_notes(results), *merge_notes(notes_by_case(results)), *limits])


def general_notes(results: Results) -> list[Note]:
    """Return the notes on the execution of a suite, and on its main figure."""
    notes = [*results.notes, *_missed_expectations(results)]
    notes += [Note(INCONCLUSIVE, text) for text in results.doubts()]
    if warning := self_reported_power_loss_warning(results.measured_sides()):
        notes.append(Note("self-reported-power-loss", warning))
    if figure := results.suite.figure:
        shown = (series for series, _ in metrics_shown(figure, results))
        if warning := queueing_warning((s.name, run.side) for s in shown for run in s.runs):
            notes.append(Note("busy-clients", warning))
    return notes


def _missed_expectations(results: Results) -> Iterator[Note]:
    """Yield each of the user's expectations that a case missed, with the first run that did."""
    seen = set()
    for case_id, run, result in results.expectations(Verdict.VIOLATED):
        if (case_id, result.place) not in seen:
            seen.add((case_id, result.place))
            yield Note(
                "missed-expectation",
                f'{results.cases[case_id].system} missed the expectation "{result.words}" in '
                f"{run.name}, seed {run.seed} (observed: {result.observed}).",
            )


def notes_by_case(results: Results) -> dict[str, list[Note]]:
    """Return the notes on the runs of each case that has any runs."""
    by_case = {}
    for case_id, case in results.cases.items():
        # Runs finish in any order.
        runs = sorted(results.findings.get(case_id, ()), key=lambda run: run.again)
        if runs:
            sides = (side for run in runs for side in run.sides.values())
            own = [*variant_notes(runs), *system_notes(sides), *figure_notes(runs, in_suite=True)]
            by_case[case_id] = _applicable(own, case.family)
    return by_case


def _capacity_runs_by_label(results: Results) -> dict[str, list[SideFindings]]:
    """Return the runs of the variants that have a capacity, by their labels in the tables.

    A variant whose label does not identify it names its experiment. Labels are quoted, since a
    note lists them with commas and they may contain some.
    """
    with_capacity = {
        case_id: series
        for case_id, series in results.series.items()
        if any(run.side.capacity for run in series.runs)
    }
    name_counts = Counter(series.name for series in with_capacity.values())
    by_label: dict[str, list[SideFindings]] = {}
    for case_id, series in with_capacity.items():
        experiment = case_id.partition(".")[0]
        label = series.label or experiment
        if series.label and name_counts[series.name] > 1:
            label += f", experiment {experiment}"
        by_label.setdefault(f'"{label}"', []).extend(run.side for run in series.runs)
    return by_label


def _applicable(notes: Iterable[Note], side: str) -> list[Note]:
    """Return the notes that apply to a case, which runs only one side."""
    return [note for note in notes if note.kind != NOT_APPLICABLE and note.side in ("", side)]
