"""Writes the report of a suite into its folder."""

import json
import logging
import sqlite3
from pathlib import Path

from replication.errors import ConfigError
from replication.report.documents.html import to_html
from replication.report.storage import run_directory
from replication.report.storage.run_directory import FINDINGS
from replication.suite.planner.cases import NO_FAULT_LABEL
from replication.suite.report.compose import compose, compose_markdown
from replication.suite.results import RUNS, Results, write_results

log = logging.getLogger(__name__)


def write_first_page(folder: Path, results: Results) -> None:
    """Write the page of a suite that is still running, with the results that it has so far."""
    results.find_pages(folder)
    run_directory.write_page(folder, to_html(compose(results)))


def write_reports(folder: Path, results: Results) -> None:
    """Write the suite's report as HTML and as Markdown."""
    for case_id, series in results.series.items():
        if results.missing and not (series.runs or series.unavailable):
            results.set_unavailable(case_id, "the suite ended early")
    results.find_pages(folder)
    document = compose(results)
    verdict = json.dumps({"verdict": results.verdict}, indent=1)
    write_results(folder, results)
    _label_database_rows(folder, results)
    run_directory.write_atomically(folder / FINDINGS, verdict + "\n")
    markdown = compose_markdown(document, full=results.full_markdown)
    run_directory.write_atomically(folder / "report.md", markdown)
    run_directory.write_page(folder, to_html(document))


def _label_database_rows(folder: Path, results: Results) -> None:
    """Add each run's case to ``results.db``. A shared control run belongs to its first case."""
    from replication.report.storage import results_db  # slow to import

    rows: dict[str, results_db.SuiteRun] = {}
    for case_id, case in results.cases.items():
        experiment, _, variant = case_id.partition(".")
        facts = (case.setup.get(name) for name in ("nodes", "n", "w", "r"))
        sizes = [int(fact) if fact else None for fact in facts]
        for role, names in case.runs.items():
            label = NO_FAULT_LABEL if role == "controls" else case.label
            for name in names:
                rows.setdefault(name, results_db.SuiteRun(name, experiment, variant, label, *sizes))
    path = folder / RUNS / run_directory.DATABASE
    try:
        results_db.import_suite_runs(path, rows.values())
    except (ConfigError, sqlite3.Error) as error:
        log.warning("could not add the suite's labels to %s: %s", path, error)
