"""The files in a suite's folder: its report, and what is kept of each run.

A simulated run can be reproduced from its seed, so most keep only their compressed findings. A
number from such a run links to its reproduce command instead of to its page.
"""

import gzip
import json
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryFile

from replication.analysis.findings import RunFindings
from replication.batch.execute import Simulation
from replication.checker.findings import Verdict
from replication.errors import ConfigError, is_disk_full
from replication.history.files import write_history
from replication.plan.load import PLAN_FILE
from replication.portability import replace_file, reserve_space, try_lock
from replication.protocol import Family
from replication.report import run_directory
from replication.report.documents.html import to_html
from replication.report.documents.markdown import to_markdown
from replication.report.documents.model import Block, Document, Heading, Paragraph, Span
from replication.report.run_directory import FINDINGS, LOCK_FILE, PAGE, RUN_FILE
from replication.report.run_file import make_folder
from replication.suite.compose import compose
from replication.suite.results import COMMANDS_PAGE, RUNS, Results, write_results

PAGES_MAX = 10  # simulated runs that keep their files: the first that the report links to
_REPORT_BYTES = 3_000_000  # reserved for the report while the runs fill the disk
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


@contextmanager
def space_for_report(folder: Path) -> Iterator[None]:
    """Reserve disk space during the ``with`` block, so that the report fits afterwards."""
    with TemporaryFile(dir=folder) as file:
        with suppress(OSError):  # the report may still fit
            reserve_space(file, _REPORT_BYTES)
        yield


def save_without_pages(simulation: Simulation, runs: Path) -> None:
    """Save a run's histories and findings. Only one that failed gets its pages at once."""
    findings = simulation.findings
    if any(side.problems or side.verdict is Verdict.VIOLATED for side in findings.sides.values()):
        simulation.save(runs)
        return
    folder = make_folder(simulation.plan, simulation.header, runs)
    findings.folder = folder.as_posix()
    try:
        for family, history in simulation.histories.items():
            (folder / family).mkdir()
            write_history(history, folder / family)
        run_directory.write_findings(folder, findings)
    except BaseException:
        shutil.rmtree(folder)
        raise


def compress_run(folder: Path) -> None:
    """Replace the findings, histories and logs of a run with gzip files."""
    for path in [path for pattern in _COMPRESSED_FILES for path in folder.glob(pattern)]:
        partial = path.with_name(f".{path.name}.part")
        with path.open("rb") as source, gzip.open(partial, "wb", compresslevel=6) as target:
            shutil.copyfileobj(source, target)
        replace_file(partial, path.with_name(f"{path.name}.gz"))
        path.unlink()


def delete_node_data(folder: Path) -> None:
    """Delete the largest files of a run's real nodes. Its analysis needs only the history."""
    for path in [*folder.glob("*/*/store.log"), *folder.glob("*/*/progress.jsonl")]:
        path.unlink()


def replace_findings(folder: Path, findings: RunFindings) -> None:
    """Store a run's new findings in the form of its old ones, and rewrite the pages that it has."""
    was_compressed = run_directory.is_compressed(folder)
    if was_compressed and not (folder / PAGE).is_file():
        run_directory.write_findings(folder, findings)
    else:
        run_directory.write_reports(folder, findings)
    if was_compressed:
        compress_run(folder)


def prepare_to_resume(folder: Path, results: Results) -> None:
    """Delete the outdated report, and the runs that failed or were cut off."""
    for name in (PAGE, "report.md", FINDINGS):
        (folder / name).unlink(missing_ok=True)
    finished = {*results.finished.values()}
    stored = (entry.folder for entry in run_directory.list_runs(folder / RUNS))
    run_directory.delete_runs(folder / RUNS, [run for run in stored if run.name not in finished])


def write_reports(folder: Path, results: Results) -> None:
    """Write the suite's report as HTML and Markdown, and the pages that it links to."""
    for case_id, series in results.series.items():
        if results.missing and not series.unavailable:
            results.set_unavailable(case_id, "the suite ended early")
    with space_for_report(folder):
        _write_linked_pages(folder, results)
    without_page = [name for name in results.runs() if not (folder / RUNS / name / PAGE).is_file()]
    results.link_runs(without_page)
    if without_page:
        commands = _commands_document(results, without_page)
        run_directory.write_atomically(folder / COMMANDS_PAGE, to_html(commands))
    document = compose(results)
    verdict = json.dumps({"verdict": results.verdict}, indent=1)
    write_results(folder, results)
    run_directory.write_atomically(folder / FINDINGS, verdict + "\n")
    run_directory.write_atomically(folder / "report.md", to_markdown(document))
    run_directory.write_page(folder, to_html(document))
    if not results.missing:  # after resuming, the report may link to other runs
        _keep_only_findings(folder / RUNS, without_page)


def _write_linked_pages(folder: Path, results: Results) -> None:
    results.link_runs(without_page=())
    runs = results.runs()
    linked = dict.fromkeys(re.findall(rf'href="{RUNS}/([^/"]+)/', to_html(compose(results))))
    simulated = [folder / RUNS / name for name in linked if runs[name].side.simulated]
    try:
        for run in simulated[:PAGES_MAX]:
            if not (run / PAGE).is_file():
                run_directory.write_pages(run, run_directory.read_findings(run))
    except OSError as error:
        if not is_disk_full(error):
            raise


def _commands_document(results: Results, names: list[str]) -> Document:
    runs = results.runs()
    text = "These runs have no page. Each command simulates one again, and writes its report."
    blocks: list[Block] = [Paragraph([Span(text)])]
    for name in names:
        blocks += [Heading(name, anchor=name), Paragraph([Span(runs[name].command, "code")])]
    return Document(f"Reproduce a run: {results.suite.title}", blocks)


def _keep_only_findings(runs: Path, names: list[str]) -> None:
    reducible = [name for name in names if run_directory.is_compressed(runs / name)]
    for path in [path for name in reducible for path in (runs / name).iterdir()]:
        if path.name in tuple(Family):
            shutil.rmtree(path)
        elif path.name in (RUN_FILE, PLAN_FILE):
            path.unlink()
    run_directory.delete_rows(runs, reducible, _DETAIL_TABLES)
