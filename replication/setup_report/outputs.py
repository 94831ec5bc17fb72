"""Puts a page into documents, and writes them into the report's folder."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from replication.analysis.metrics.lookup import metrics_row
from replication.batch.report_folder import label_runs, write_document
from replication.report.documents.model import Block, Command, Document, Heading
from replication.report.storage import run_directory
from replication.report.storage.run_directory import RUNS, read_findings
from replication.setup_report import storage
from replication.setup_report.frame import Page
from replication.setup_report.records import Report
from replication.util.portability import shell_join

_FURTHER = "Further experiments"


def compose(folder: Path, page: Page, sections: Document | None = None) -> Document:
    """Return the first page with its collapsed parts, and then any ``sections``."""
    blocks = [*page.blocks(), *page.details(storage.run_pages(folder, page.report))]
    if sections:
        return Document(page.title, [*blocks, Heading(_FURTHER), *sections.blocks])
    return Document(page.title, [*blocks, *commands(folder, page.report)])


def commands(folder: Path, report: Report) -> Iterator[Block]:
    """Yield the commands that repeat, finish and extend a report without sections."""
    yield Command(report.command, "Reproduce")
    yield from resume_commands(folder, report)


def resume_commands(folder: Path, report: Report) -> Iterator[Block]:
    resume = ["replication", str(report.options["command"]), "--resume", str(folder)]
    if report.missing:
        yield Command(shell_join(resume), "Finish")
    if report.has_one_setup:
        yield Command(shell_join([*resume, "--full"]), "Full report")


def write_page(folder: Path, page: Page) -> None:
    """Write all files of a report that has no sections."""
    write_data(folder, page)
    write_document(folder, compose(folder, page), page.verdict, full_markdown=False)


def write_data(folder: Path, page: Page) -> None:
    """Write ``page.json`` and ``junit.xml``, and label the runs in ``results.db``."""
    report = page.report
    storage.write_report_file(folder, report, page.TITLE)
    run_directory.write_atomically(folder / "junit.xml", page.as_junit())
    rows: list[tuple[object, ...]] = []
    for case in report.cases:
        experiment, _, variant = case.id.partition(".")
        sizes = report.columns[case.column].sizes
        rows += ((run.folder, experiment, variant, case.label, *sizes) for run in case.runs)
    label_runs(folder, rows)


def metric_rows(folder: Path, report: Report) -> Iterator[dict[str, Any]]:
    """Yield the identity and all metrics of each run."""
    for case in report.cases:
        experiment, _, variant = case.id.partition(".")
        for run in case.runs:
            [side] = read_findings(folder / RUNS / run.folder).sides.values()
            provenance = "simulated" if run.is_simulated else "measured"
            identity = {"experiment": experiment, "variant": variant, "provenance": provenance}
            yield {**identity, "control": case.is_control, **metrics_row(side)}
