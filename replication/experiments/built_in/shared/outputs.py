"""Puts a page into documents, and writes them into the report's folder."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from replication.analysis.metrics.lookup import metrics_row
from replication.experiments.batch.report_folder import label_runs, write_document
from replication.experiments.built_in.shared import storage
from replication.experiments.built_in.shared.exports import PageFigure
from replication.experiments.built_in.shared.frame import WHOLE_RUN, Page, describe_role
from replication.experiments.built_in.shared.records import Case, Clients, Run
from replication.report.documents.model import Block, Command, Document, Heading
from replication.report.storage import run_directory
from replication.report.storage.run_directory import RUNS, read_findings
from replication.util.portability import shell_join

_FURTHER = "Further experiments"


def compose(folder: Path, page: Page, sections: Document | None = None) -> Document:
    """Return the first page with its collapsed parts, and then any ``sections``."""
    blocks = [*page.blocks(), *page.details(storage.run_pages(folder, page.report))]
    if sections:
        return Document(page.title, [*blocks, Heading(_FURTHER), *sections.blocks])
    return Document(page.title, [*blocks, *commands(folder, page)])


def commands(folder: Path, page: Page) -> Iterator[Block]:
    """Yield the commands that repeat, finish and extend a report without sections."""
    yield Command(page.report.command, "Reproduce")
    yield from further_commands(folder, page)


def further_commands(folder: Path, page: Page) -> Iterator[Command]:
    resume = ["replication", str(page.report.options["command"]), "--resume", str(folder)]
    if page.report.missing:
        yield Command(shell_join(resume), "Finish")
    yield from page.next_commands(resume)


def write_page(folder: Path, page: Page) -> None:
    """Write all files of a report that has no sections."""
    write_data(folder, page)
    write_document(folder, compose(folder, page), page.verdict, full_markdown=False)


def write_data(folder: Path, page: Page) -> None:
    """Write ``page.json`` and ``junit.xml``, and label the runs in ``results.db``."""
    report = page.report
    storage.write_report_file(folder, report, page.TITLE)
    run_directory.write_atomically(folder / "junit.xml", page.as_junit())
    labels, figures = list[tuple[object, ...]](), list[tuple[object, ...]]()
    for case in report.cases:
        experiment, _, variant = case.id.partition(".")
        sizes = report.columns[case.column].sizes
        for run in case.runs:
            labels.append(
                (run.folder, experiment, variant, case.label, *sizes, *_kind(page, case, run))
            )
            figures += ((run.folder, *each) for each in _figures(page, case, run))
    label_runs(folder, labels, figures)


def _kind(page: Page, case: Case, run: Run) -> tuple[str, str, float | None]:
    """Return the title of a run's column, its kind, and its request rate."""
    rate_per_s = case.other_rate_per_s(run.job) or case.rate_per_s
    return page.report.columns[case.column].title, describe_role(case, run), rate_per_s


def _figures(page: Page, case: Case, run: Run) -> Iterator[PageFigure]:
    """Yield the page's figures of a case for only one of its runs, so that none counts twice."""
    whole = [
        each for each in page.report.shown_runs(case) if describe_role(case, each) == WHOLE_RUN
    ]
    if whole and run is whole[0]:
        yield from page.figures(case)


def metric_rows(folder: Path, page: Page) -> list[dict[str, Any]]:
    """Return the identity, all metrics and the page's figures of each run."""
    rows = []
    for case in page.report.cases:
        experiment, _, variant = case.id.partition(".")
        for run in case.runs:
            [side] = read_findings(folder / RUNS / run.folder).sides.values()
            provenance = "simulated" if run.is_simulated else "measured"
            row: dict[str, Any] = {
                "experiment": experiment,
                "variant": variant,
                "provenance": provenance,
            }
            row = {**row, "control": case.is_control, **metrics_row(side), "case": case.label}
            row |= zip(("column", "run-kind", "rate"), _kind(page, case, run), strict=True)
            rows.append(row | dict(_as_columns(_figures(page, case, run))))
    names = dict.fromkeys(name for row in rows for name in row)
    return [names | row for row in rows]


def _as_columns(figures: Iterable[PageFigure]) -> Iterator[tuple[str, object]]:
    for each in figures:
        prefix = "page" if each.clients == Clients.MAIN else f"page ({each.clients})"
        yield f"{prefix}: {each.name}", each.value
        if each.limit:
            yield f"{prefix}: {each.limit}", each.verdict
            yield f"column: {each.limit}", each.column_verdict
