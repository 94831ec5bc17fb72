"""Reads the stored runs that ``report`` shows, and analyses them again where that is needed."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from replication import api
from replication.analysis.findings import METRIC_DEFINITIONS, RunFindings, SideFindings
from replication.analysis.migration import lacks_request_counts
from replication.cli.printing import echo
from replication.errors import ConfigError
from replication.history.files import has_history
from replication.report.storage.run_directory import (
    RUNS,
    SUITE_FILE,
    compared_run_names,
    find_run,
    read_findings,
)
from replication.wording.phrases import pluralize

if TYPE_CHECKING:
    from replication.experiments.suite.stored_report import StoredReport


def read_comparable_runs(
    runs: Path, names: Sequence[str], *, fresh: bool
) -> list[list[RunFindings]]:
    """Return the findings for each of ``names``: those of one run, or of all runs of a sweep.

    All have the same metric definitions. If the stored ones differ, the older runs are analysed
    again, which changes no file. With ``fresh``, all are analysed and their reports rewritten.

    Raises ConfigError for runs that cannot be compared.
    """
    folders = _find_folders(runs, names)
    read = api.analyse if fresh else read_findings
    # A run may have been moved since its findings were written.
    found = {path: replace(read(path), folder=str(path)) for own in folders for path in own}
    if len({run.metric_definitions for run in found.values()}) > 1:
        for path, run in found.items():
            if run.metric_definitions != METRIC_DEFINITIONS:
                found[path] = _analyse_again(path, run)
    return [[found[path] for path in own] for own in folders]


def _find_folders(runs: Path, names: Sequence[str]) -> list[list[Path]]:
    """Return the run folders that each name refers to."""
    folders = []
    named_by: dict[Path, str] = {}
    for name in names:
        folder = find_run(runs, name)
        if (folder / SUITE_FILE).is_file():
            raise ConfigError([f"{name!r} is a suite; choose one of its runs in {folder / RUNS}"])
        own = [folder.parent / run for run in compared_run_names(folder)] or [folder]
        for path in own:
            if (earlier := named_by.get(path.resolve())) is not None:
                problem = f"{earlier!r} and {name!r} both refer to {path}"
                raise ConfigError([f"{problem}; `replication runs` lists the other runs"])
            named_by[path.resolve()] = name
        folders.append(own)
    return folders


def _analyse_again(folder: Path, run: RunFindings) -> RunFindings:
    difference = (
        f"{folder} was stored with version {run.metric_definitions} of the metric definitions"
    )
    if not all(has_history(folder / family) for family in run.sides):
        problem = f"{difference}, and has no history from which to compute those of this release"
        raise ConfigError([f"{problem}; run it again: {run.again}"])
    echo(f"{difference}; its figures here are computed again from its history", err=True)
    return replace(api.check_run(folder), folder=str(folder))


def analyse_runs(report: "StoredReport") -> None:
    """Replace the findings of each run of a report that has a history."""
    from replication.experiments.batch.report_folder import locked, replace_findings

    runs = report.run_families()
    with_history = [run for run, family in runs.items() if has_history(run / family)]
    with locked(report.folder):
        for run in with_history:
            replace_findings(run, api.check_run(run))
    if unchanged := len(runs) - len(with_history):
        note = f"{unchanged} of {pluralize(len(runs), 'run')} kept no history"
        note += ", so their findings are unchanged"
        echo(f"{note}; to repeat them: {report.index.command}", err=True)


def explain_unknown_counts(folder: Path, sides: Iterable[SideFindings]) -> None:
    """Say why figures may be unknown, if the findings were stored before they counted requests."""
    if any(map(lacks_request_counts, sides)):
        note = f"an earlier release analysed {folder}, so some figures may be unknown"
        echo(f"{note}; --fresh computes them for each run that kept its history", err=True)
