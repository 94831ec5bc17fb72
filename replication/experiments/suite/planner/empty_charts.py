"""Explains the charts that a report omits because all of their variants are skipped."""

from collections.abc import Sequence

from replication.experiments.suite.definition.schema import ChartTable, Suite
from replication.experiments.suite.planner.cases import REPEATS, Case
from replication.experiments.suite.planner.section_filter import cases_named_by
from replication.wording.notes import Note
from replication.wording.phrases import join_names


def empty_chart_notes(suite: Suite, cases: Sequence[Case], *, with_sections: bool) -> list[Note]:
    """Return a warning if the main figure is empty, and ``with_sections`` for each empty chart.

    A section without any run needs no warning, because the report lists such sections.
    """
    running = {case.id for case in cases if case.runs}
    charts: list[tuple[str, ChartTable]] = [("The figure", suite.figure)] if suite.figure else []
    for section in suite.section if with_sections else ():
        if not running.isdisjoint(cases_named_by(section, suite)):
            charts += ((f'A chart of "{section.title}"', chart) for chart in section.chart)
    notes = []
    for name, chart in charts:
        shown = suite.case_ids(chart.selectors)
        if not running.isdisjoint(shown):
            continue
        ids_by_reason: dict[str, list[str]] = {}
        for case in cases:
            if case.id in shown:
                reason = case.unavailable or REPEATS
                ids_by_reason.setdefault(reason, []).append(case.id)
        reasons = [f"{join_names(ids)}: {reason}" for reason, ids in ids_by_reason.items()]
        if reasons:
            text = f"{name} is empty, because its variants are skipped ({'; '.join(reasons)})."
            notes.append(Note("empty-chart", text))
    return notes
