"""Simulates the failover report, or some of its rows, for a user's setup file."""

from dataclasses import replace

from replication.experiments.batch.options import RunOptions
from replication.experiments.built_in.failover.cells import cell_lines
from replication.experiments.built_in.failover.page import FailoverPage
from replication.experiments.built_in.shared.execute import Execution
from replication.experiments.built_in.shared.limit_table import result_lines
from replication.report.documents.model import plain_text


def plan(folder, text="", *, command="simulate", **choices):
    """Return the options, the report before its first run, and its experiments."""
    names = ["failover"]
    if text:
        (folder / "mine.toml").write_text(text, encoding="utf-8")
        names.append(str(folder / "mine.toml"))
    options = RunOptions(command=command, scenarios=names, runs=folder, workers=1, **choices)
    return options, *FailoverPage.plan(options)


def simulate(folder, text="", only=None, **choices):
    """Return the page, by default of one seed. ``only`` has the faults to run, such as "crash"."""
    choices = choices if {"seed", "seeds"} & {*choices} else {"seeds": range(1, 2), **choices}
    options, report, experiments = plan(folder, text, **choices)
    kept = [each for each in experiments if not only or each.case.id.partition(".")[0] in only]
    # A case may share the runs of another one, as a zone with one node does.
    needed = {name for each in kept for name in (each.case.id, each.case.same_as)}
    kept = [each for each in experiments if each.case.id in needed]
    report = replace(report, cases=[each.case for each in kept])
    execution = Execution(FailoverPage, report, kept, options, folder)
    execution.run(lambda status: None)
    assert not execution.errors
    return FailoverPage(report)


def cell(page, label, column=0, clients="main"):
    """Return the cell in the row of a fault, such as "Node crashes"."""
    for row, cells in page.table.items():
        if (replace(row, clients=type(row.clients).MAIN).label, row.clients) == (label, clients):
            return cells[column]
    raise KeyError(label)


def lines(page, label, column=0, clients="main"):
    return [plain_text(line) for line in cell_lines(cell(page, label, column, clients))]


def limit_lines(page, column=0):
    """Return the cells of the table of the limits, each as one text."""
    results = page.column_verdicts[column].results.values()
    return [" ".join(filter(None, map(plain_text, result_lines(each)))) for each in results]


def limit(measure, side="both", **bound):
    """Return an expectation as TOML."""
    [(key, value)] = bound.items()
    return f'\n[[expect]]\nside = "{side}"\nmeasure = "{measure}"\n{key} = {value!r}\n'
