"""Puts the page into documents, and writes them into the report's folder."""

from collections.abc import Iterator
from pathlib import Path

from replication.batch.report_folder import label_runs, write_document
from replication.failover_report import storage
from replication.failover_report.exports import as_junit
from replication.failover_report.page import Page
from replication.failover_report.records import Effect, Report
from replication.failover_report.verdicts import overall_verdict
from replication.report.documents.model import Block, Command, Document, Heading
from replication.report.storage import run_directory
from replication.util.portability import shell_join

_FURTHER = "Further experiments"


def compose(folder: Path, report: Report, sections: Document | None = None) -> Document:
    """Return the first page with its collapsed parts, and then any ``sections``."""
    page = Page(report)
    blocks = [*page.blocks(), *page.details(storage.run_pages(folder, report))]
    if sections:
        return Document(page.title, [*blocks, Heading(_FURTHER), *sections.blocks])
    return Document(page.title, [*blocks, *commands(folder, report)])


def commands(folder: Path, report: Report) -> Iterator[Block]:
    """Yield the commands that repeat, finish and extend a report without sections."""
    yield Command(report.command, "Reproduce")
    resume = ["replication", str(report.options["command"]), "--resume", str(folder)]
    if report.missing:
        yield Command(shell_join(resume), "Finish")
    if len(report.columns) == len({column.family for column in report.columns}):
        yield Command(shell_join([*resume, "--full"]), "Full report")


def write_page(folder: Path, report: Report, *, full_markdown: bool = False) -> None:
    """Write all files of a report that has no sections."""
    write_data(folder, report)
    document = compose(folder, report)
    write_document(folder, document, overall_verdict(report), full_markdown=full_markdown)


def write_data(folder: Path, report: Report) -> None:
    """Write ``failover.json`` and ``junit.xml``, and label the runs in ``results.db``."""
    storage.write_report_file(folder, report)
    run_directory.write_atomically(folder / "junit.xml", as_junit(Page(report)))
    rows: list[tuple[object, ...]] = []
    for case in report.cases:
        experiment, _, variant = case.id.partition(".")
        label = "no fault" if case.fault.effect is Effect.NONE else storage.case_label(case)
        sizes = report.columns[case.column].sizes
        rows += ((run.folder, experiment, variant, label, *sizes) for run in case.runs)
    label_runs(folder, rows)
