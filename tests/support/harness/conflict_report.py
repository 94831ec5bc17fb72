"""Plans and simulates the conflict report, or some of its cases, for a user's setup file."""

from dataclasses import replace

from replication.experiments.batch.options import RunOptions
from replication.experiments.built_in.conflicts.page import ConflictPage, heading_lines
from replication.experiments.built_in.shared.execute import Execution
from replication.report.documents.model import plain_text


def plan(folder, text="", *, command="simulate", **choices):
    """Return the options, the report before its first run, and its experiments."""
    names = ["conflicts"]
    if text:
        (folder / "mine.toml").write_text(text, encoding="utf-8")
        names.append(str(folder / "mine.toml"))
    options = RunOptions(command=command, scenarios=names, runs=folder, workers=1, **choices)
    return options, *ConflictPage.plan(options)


def simulate(folder, text="", only=("",), **choices):
    """Return the page. It has only the cases whose ids contain one of the texts in ``only``."""
    options, report, experiments = plan(folder, text, **choices)
    kept = [each for each in experiments if any(part in each.case.id for part in only)]
    report = replace(report, cases=[each.case for each in kept])
    execution = Execution(ConflictPage, report, kept, options, folder)
    execution.run(lambda status: None)
    assert not execution.errors
    return ConflictPage(report)


def result(page, label, column=0):
    """Return the way of writing with this label, such as "Overwrite"."""
    [found] = (each for way, each in page.columns[column].items() if way.label == label)
    return found


def heading(page, label, column=0):
    return [*map(plain_text, heading_lines(result(page, label, column)))]


def cells(page):
    for results in page.columns:
        for each in results.values():
            yield from each.cells.values()
