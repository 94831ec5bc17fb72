"""The folder of a report that has many runs, and what is kept of each run.

A simulated run can be reproduced from its seed, so in a large report it keeps only its findings and
its plan.
"""

import gzip
import json
import logging
import shutil
import sqlite3
import time
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

from replication.analysis.findings import RunFindings
from replication.checker.findings import Verdict
from replication.errors import ConfigError, DiskFull, is_disk_full
from replication.experiments.batch.dask_cluster import DaskClusterLost
from replication.experiments.batch.execute import Simulation
from replication.plan.load import PLAN_FILE
from replication.report.documents.html import to_html
from replication.report.documents.markdown import compose_markdown
from replication.report.documents.model import Document
from replication.report.storage import run_directory
from replication.report.storage.deletion import Deletion, delete
from replication.report.storage.run_contents import is_inner_run, read_contents
from replication.report.storage.run_directory import FINDINGS, LOCK_FILE, PAGE, RUNS
from replication.report.storage.run_file import write_json
from replication.util.portability import replace_file, reserve_space, try_lock

log = logging.getLogger(__name__)

_REPORT_BYTES = 3_000_000  # reserved for the report while the runs fill the disk
CLUSTERS = "clusters"  # the subfolder with the nodes' files of clusters that runs have shared
_COMPRESSED_FILES = (FINDINGS, "*/history.jsonl", "*/events.jsonl", "*/*/*.jsonl", "*/*/*.log")
# These list every single conflict, and would be half of results.db.
_DETAIL_TABLES = ("conflicts_conflicts", "conflicts_pairs")


@contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Keep other commands from changing a suite's folder; raise ConfigError if one is using it."""
    with (folder / LOCK_FILE).open("ab") as lock:
        if not try_lock(lock):
            raise ConfigError([f"{folder}: the suite is still running"])
        yield


def create_folder(runs: Path | None, name: str, first_seed: int) -> Path:
    """Create the folder of a new report in ``runs``."""
    if runs is None:
        raise ConfigError(["a suite needs a folder for its runs, but runs is None"])
    run_directory.require_disk_space(runs)
    return run_directory.create(runs, name, first_seed, time.time_ns())


def execute_and_write(
    folder: Path,
    execute: Callable[[], None],
    write: Callable[[], None],
    errors: list[str],
    warn: Callable[[str], None],
    notify: Callable[[str], None],
) -> bool:
    """Execute a report's runs, and write it even if they end early. Return whether Ctrl-C did that.

    A full disk adds to ``errors``. ``warn`` gets sentences for the report, and ``notify`` notices.
    """
    interrupted = False
    try:
        with TemporaryFile(dir=folder) as reserved:
            with suppress(OSError):  # the report may still fit
                reserve_space(reserved, _REPORT_BYTES)
            execute()
    except KeyboardInterrupt:
        interrupted = True
        notify("interrupted; writing the report of the finished runs")
    except DaskClusterLost as error:
        warn(f"The suite ended early: {error}.")
    except (DiskFull, OSError) as error:
        if isinstance(error, OSError) and not is_disk_full(error):
            raise
        errors.append(f"the disk of {folder} is full; the finished runs are kept")
    try:
        write()
    except KeyboardInterrupt:
        if interrupted:  # a second Ctrl-C ends the command at once
            raise
        interrupted = True
        write()
    return interrupted


def write_document(
    folder: Path, document: Document, verdict: Verdict, *, full_markdown: bool
) -> None:
    """Write a report's verdict, its Markdown, and last its HTML page."""
    text = json.dumps({"verdict": verdict}, indent=1)
    run_directory.write_atomically(folder / FINDINGS, text + "\n")
    markdown = compose_markdown(document, full=full_markdown)
    run_directory.write_atomically(folder / "report.md", markdown)
    run_directory.write_page(folder, to_html(document))


def label_runs(
    folder: Path, rows: Iterable[Sequence[Any]], figures: Iterable[Sequence[Any]] = ()
) -> None:
    """Add rows with the fields of ``SuiteRun``, and of ``PageFigure``, to ``results.db``."""
    from replication.report.storage import results_db  # slow to import

    path = folder / RUNS / run_directory.DATABASE
    try:
        runs = [results_db.SuiteRun(*row) for row in rows]
        results_db.import_suite_runs(path, runs, [results_db.PageFigure(*row) for row in figures])
    except (ConfigError, sqlite3.Error) as error:
        log.warning("could not add the suite's labels to %s: %s", path, error)


def save_findings(simulation: Simulation, runs: Path) -> None:
    """Save only the findings and the plan of a run, unless it failed."""
    if simulation.has_failed:
        simulation.save(runs)
        return
    findings = simulation.findings
    folder = run_directory.create(runs, findings.name, findings.seed, findings.started_unix_ns)
    findings.folder = folder.as_posix()
    try:
        write_json(folder / PLAN_FILE, simulation.plan.to_json(findings.versions))
        run_directory.write_findings(folder, findings, without_tables=_DETAIL_TABLES)
    except BaseException:
        shutil.rmtree(folder)
        raise


def compress_run(folder: Path) -> None:
    """Replace the findings, histories and logs of a run with gzip files."""
    for path in _own_files(folder, _COMPRESSED_FILES):
        partial = path.with_name(f".{path.name}.part")
        with path.open("rb") as source, gzip.open(partial, "wb", compresslevel=4) as target:
            shutil.copyfileobj(source, target)
        replace_file(partial, path.with_name(f"{path.name}.gz"))
        path.unlink()


def delete_node_data(folder: Path) -> None:
    """Delete the largest files of a run's real nodes. Its analysis needs only the history."""
    for path in _own_files(folder, ("*/*/store.log", "*/*/progress.jsonl", "*/*/arrivals.jsonl")):
        path.unlink()


def delete_cluster_data(folder: Path) -> None:
    """Delete the same files of the clusters that the suite in ``folder`` has reused."""
    for name in ("store.log", "progress.jsonl", "arrivals.jsonl"):
        for path in folder.glob(f"{CLUSTERS}/*-????????/n[0-9]*/{name}"):
            path.unlink()


def _own_files(folder: Path, patterns: Sequence[str]) -> list[Path]:
    """Return the files of a run that match a pattern, except for those of the user."""
    own = set(read_contents(folder).own)
    return [path for pattern in patterns for path in folder.glob(pattern) if path in own]


def replace_findings(folder: Path, findings: RunFindings) -> None:
    """Store a run's new findings in the form of its old ones, and rewrite the pages that it has."""
    was_compressed = run_directory.is_compressed(folder)
    if was_compressed and not (folder / PAGE).is_file():
        run_directory.write_findings(folder, findings)
    else:
        run_directory.write_reports(folder, findings)
    if was_compressed:
        compress_run(folder)


def delete_unfinished_runs(folder: Path, finished: Container[str]) -> None:
    """Delete a report that is outdated, and its runs whose names are not among ``finished``."""
    for name in (PAGE, "report.md", FINDINGS):
        (folder / name).unlink(missing_ok=True)
    stored = run_directory.start_times(folder / RUNS)
    cut_off = (run for run in stored if run.name not in finished and is_inner_run(folder, run))
    errors = delete(folder / RUNS, [Deletion(run, read_contents(run)) for run in cut_off])
    if errors:
        raise errors.popitem()[1]
