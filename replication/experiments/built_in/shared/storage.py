"""The files of a report: ``page.json``, the list of its runs, and its pages."""

from dataclasses import replace
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from replication.analysis.findings import indented_json
from replication.errors import ConfigError
from replication.experiments.batch.options import RunOptions
from replication.experiments.built_in.shared.records import Report
from replication.protocol import Family
from replication.report.storage import run_directory
from replication.report.storage.run_directory import PAGE, PAGE_FILE, RUNS, SUITE_FILE

_Options = TypeVar("_Options", bound=RunOptions)
_RESUMABLE = (
    *("command", "scenarios", "sides", "leader", "leaderless", "overrides", "nodes"),
    *("seed", "faults", "sections", "keep_runs", "hosts", "serial"),
)


def resumable_options(options: RunOptions) -> dict[str, Any]:
    """Return the options that decide the runs, and the directory of their paths, as JSON."""
    stored = {name: getattr(options, name) for name in _RESUMABLE}
    stored |= {"seeds": [*(options.seeds or ())], "directory": str(Path.cwd())}
    return dict(msgspec.to_builtins(stored))


def start_directory(report: Report) -> str:
    """Return the working directory of the command that made ``report``."""
    return str(report.options["directory"])


def with_stored_options(options: _Options, report: Report) -> _Options:
    """Return ``options`` with the choices with which ``report`` began."""
    stored = dict(report.options)
    del stored["directory"]
    seeds, sides = stored["seeds"], stored["sides"]
    stored["seeds"] = range(seeds[0], seeds[-1] + 1) if seeds else None
    stored["sides"] = tuple(map(Family, sides))
    stored["keep_runs"] |= options.keep_runs
    return replace(options, **stored)


def read_report(folder: Path) -> Report:
    """Return the report that this release stored in a folder.

    Raises ConfigError if it is unreadable. ``StoredReport`` reads that of any release.
    """
    path = folder / PAGE_FILE
    try:
        return msgspec.json.decode(path.read_bytes(), type=Report)
    except (OSError, msgspec.DecodeError) as error:
        raise ConfigError([f"{path} cannot be read: {error}"]) from None


def write_report_file(folder: Path, report: Report, title: str) -> None:
    """Write ``page.json``, and without sections also the ``suite.json`` that lists the runs."""
    run_directory.write_atomically(folder / PAGE_FILE, msgspec.json.encode(report).decode())
    if not report.has_sections:
        index = {
            "format": run_directory.SUITE_FORMAT,
            "version": report.version,
            "command": report.command,
            "finished": {name: name for name in run_names(report)},
            "missing": report.missing,
            "warnings": report.warnings,
            "suite": {"title": title},
            "cases": list_cases(report),
        }
        run_directory.write_atomically(folder / SUITE_FILE, indented_json(index))


def run_names(report: Report) -> list[str]:
    return [run.folder for case in report.cases for run in case.runs]


def run_pages(folder: Path, report: Report) -> dict[str, str]:
    """Return the relative path of each run's own report, if it has one."""
    paths = {name: f"{RUNS}/{name}/{PAGE}" for name in run_names(report)}
    return {name: path for name, path in paths.items() if (folder / path).is_file()}


def list_cases(report: Report) -> dict[str, dict[str, Any]]:
    """Return the cases as ``suite.json`` lists them for scripts."""
    cases: dict[str, dict[str, Any]] = {}
    for case in report.cases:
        runs: dict[str, list[str]] = {}
        for run in case.runs:
            role = "simulated" if run.is_simulated else "measured"
            role = "controls" if case.is_control else role
            runs.setdefault(role, []).append(run.folder)
        column = report.columns[case.column]
        cases[case.id] = {"family": column.family, "system": column.system}
        cases[case.id] |= {"label": case.label, "runs": runs, "unavailable": case.refusal}
    return cases
