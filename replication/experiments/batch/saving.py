"""The last steps of every run: its analysis and its reports."""

import time
from collections.abc import Iterable, Mapping
from pathlib import Path

from replication.analysis.analyse import RunHeader, analyse_run
from replication.analysis.findings import RunFindings
from replication.checker.findings import Verdict
from replication.errors import DiskFull, ReplicationError, is_disk_full
from replication.history import History
from replication.protocol import Family
from replication.report.storage import run_directory
from replication.running.runner.disk_space import writing_reports

Outcome = RunFindings | ReplicationError | OSError


def analyse_histories(
    header: RunHeader, histories: Mapping[Family, History], wanted: Iterable[str] | None = None
) -> RunFindings:
    """Return the findings of a run, with the time that each check took; see ``analyse_run``."""
    by_side = {family.value: history for family, history in histories.items()}
    return analyse_run(header, by_side, time.perf_counter, wanted)


def has_failed(findings: RunFindings) -> bool:
    """Return whether a side had an error or violated a guarantee."""
    sides = findings.sides.values()
    return any(side.problems or side.verdict is Verdict.VIOLATED for side in sides)


def is_evidence(findings: RunFindings) -> bool:
    """Return whether a run has a failure that counts even if the machine was too busy.

    A lack of convergence does not, because that check has a time limit.
    """
    sides = findings.sides.values()
    return any(side.problems for side in sides) or any(
        finding.promised and finding.verdict is Verdict.VIOLATED and name != "convergence"
        for side in sides
        for name, finding in side.findings.items()
    )


def write_reports(folder: Path, findings: RunFindings, *, pages: bool = True) -> RunFindings:
    """Store the findings. Without ``pages``, only a run that has failed also gets its pages."""
    findings.folder = folder.as_posix()
    with writing_reports(folder):
        if pages or has_failed(findings):
            run_directory.write_reports(folder, findings)
        else:
            run_directory.write_findings(folder, findings)
    return findings


def as_outcome(error: ReplicationError | OSError) -> Outcome:
    """Return the error of one run, or raise it if it is a full disk, which concerns all runs."""
    if isinstance(error, DiskFull) or (isinstance(error, OSError) and is_disk_full(error)):
        raise error
    return error
