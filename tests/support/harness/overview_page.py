"""Simulates the first page of `quick` or of the comparison, or some of its topics."""

from dataclasses import replace

from replication.experiments.batch.options import RunOptions
from replication.experiments.built_in.overview.page import QuickPage
from replication.experiments.built_in.shared.execute import Execution
from replication.report.documents.terminal import blocks_to_text


def plan(folder, text="", *, page_type=QuickPage, command="simulate", **choices):
    """Return the options, the report before its first run, and its experiments."""
    names = [page_type.NAME]
    if text:
        (folder / "mine.toml").write_text(text, encoding="utf-8")
        names.append(str(folder / "mine.toml"))
    options = RunOptions(command=command, scenarios=names, runs=folder, workers=1, **choices)
    return options, *page_type.plan(options)


def simulate(folder, text="", only=None, *, page_type=QuickPage, **choices):
    """Return the page. ``only`` has the topics to run, such as "crash"."""
    options, report, experiments = plan(folder, text, page_type=page_type, **choices)
    kept = [each for each in experiments if not only or each.case.id.partition(".")[0] in only]
    report = replace(report, cases=[each.case for each in kept])
    execution = Execution(page_type, report, kept, options, folder)
    execution.run(lambda status: None)
    assert not execution.errors
    return page_type(report)


def texts(page, row):
    return [cell.text for cell in page.cells(row)]


def printed(page):
    """Return the page as a terminal of 80 columns shows it, as one line."""
    return " ".join(blocks_to_text(page.blocks(), 80).split())
