"""Writes the report of a suite into its folder."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from replication.experiments.batch.report_folder import label_runs, write_document
from replication.experiments.built_in.first_pages import page_of
from replication.experiments.built_in.shared import outputs
from replication.experiments.suite.planner.cases import NO_FAULT_LABEL
from replication.experiments.suite.report.compose import compose
from replication.experiments.suite.results import Results, write_results


def write_reports(folder: Path, results: Results) -> None:
    """Write the suite's report as HTML and as Markdown."""
    for case_id, series in results.series.items():
        if results.missing and not (series.runs or series.unavailable):
            results.set_unavailable(case_id, "the suite ended early")
    results.find_pages(folder)
    document = compose(results)
    if results.first_page:
        page = page_of(results.first_page)
        outputs.write_data(folder, page)
        document = outputs.compose(folder, page, document)
    write_results(folder, results)
    label_runs(folder, _database_rows(results))
    write_document(folder, document, results.verdict, full_markdown=results.full_markdown)


def _database_rows(results: Results) -> list[Sequence[Any]]:
    """Return the case of each run. A shared control run belongs to its first case."""
    rows: dict[str, Sequence[Any]] = {}
    for case_id, case in results.cases.items():
        experiment, _, variant = case_id.partition(".")
        facts = (case.setup.get(name) for name in ("nodes", "n", "w", "r"))
        sizes = [int(fact) if fact else None for fact in facts]
        for role, names in case.runs.items():
            label = NO_FAULT_LABEL if role == "controls" else case.label
            for name in names:
                rows.setdefault(name, (name, experiment, variant, label, *sizes))
    return [*rows.values()]
