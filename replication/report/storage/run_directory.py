"""Creates, finds, reads and writes the directories that hold the results of runs.

Each is named ``runs/<UTC time>-<scenario>-<seed>/``. ``runs/latest`` links to the newest one.
"""

import json
import logging
import os
import re
import sqlite3
import zlib
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

import msgspec

from replication.analysis.findings import RunFindings, findings_to_json
from replication.checker.findings import Verdict, worst_verdict
from replication.errors import ConfigError, UnknownName
from replication.history.files import open_stored
from replication.history.steps import Trace
from replication.report.storage.jobs import TIME_FORMAT, using_run
from replication.util.ownership import MANIFEST, contains, is_real_folder, require_own
from replication.util.ownership import write_atomically as write_atomically
from replication.util.portability import LATEST as LATEST
from replication.util.portability import link_folder, link_target, linked_folder, reserve_space
from replication.wording.amounts import SECOND_NS
from replication.wording.phrases import join_names
from replication.wording.suggestions import closest_name

log = logging.getLogger("replication")

DATABASE = "results.db"
FINDINGS = "findings.json"
UNFINISHED = "unfinished"
PAGE = "report.html"
SUITE_FILE = "suite.json"  # only in the folder of a suite, whose runs are in its subfolder "runs"
SUITE_FORMAT = 9  # of that file
PAGE_FILE = "page.json"  # next to it: the first page of a failover or conflict report
LOCK_FILE = ".lock"  # locked while a command writes to the folder of a suite
RUN_FILE = "run.json"
TRACE = "trace.json"
RUNS = "runs"
CAMPAIGNS = "campaigns"  # the subfolder with the journals of ``fuzz``
RUN_NAME = re.compile(r"(\d{8}T\d{6}Z)-(.+?)-(-?\d+)(?:\.(\d+))?")
SCENARIO_CHARACTERS_MAX = 60
_LINK_BYTES_MAX = 256
_SAME_SECOND_MAX = 1000
RUN_BYTES = 10_000_000  # free disk space required for one run
_SUGGESTIONS_MAX = 5
_END_BYTES = 16_384
_VERDICT = re.compile(rb'^ "verdict": "(\w+)"', re.MULTILINE)  # top level only: the run's

# The HTML reports of every release have this line.
is_report_page = contains(
    """<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-"""
)
# Only some runs have these reports, so a file with such a name may well be the user's.
_OPTIONAL_REPORTS = {
    "failover.html": is_report_page,
    "conflicts.html": is_report_page,
    "failover.md": contains("# Failover report: "),
    "conflicts.md": contains("# Conflict report: "),
}


@dataclass(frozen=True, slots=True)
class RunEntry:
    """One entry in the list of stored runs: start time, scenario, seed, verdict and directory."""

    started: str  # "2026-11-23 21:55:03 UTC"
    scenario: str
    seed: int
    verdict: str  # "valid", "violated", "unknown", or "unfinished": it has no findings
    folder: Path


def require_disk_space(runs: Path) -> None:
    """Raise OSError if the directory ``runs`` is not writable or lacks the space for one run.

    Call this before the run starts, so that no work is wasted.
    """
    try:
        runs.mkdir(parents=True, exist_ok=True)
        with TemporaryFile(dir=runs) as probe:
            reserve_space(probe, RUN_BYTES)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(runs)) from None


def folder_name(scenario: str, seed: int, started_unix_ns: int) -> str:
    """Return the name of a run's directory, without the suffix for runs of the same second."""
    started = datetime.fromtimestamp(started_unix_ns // SECOND_NS, UTC)
    slug = re.sub(r"[^A-Za-z0-9_-]+", "-", scenario)[:SCENARIO_CHARACTERS_MAX].strip("-")
    return f"{started.strftime(TIME_FORMAT)}-{slug or 'run'}-{seed}"


def create(runs: Path, scenario: str, seed: int, started_unix_ns: int) -> Path:
    """Create the directory of a new run and point ``latest`` to it; never reuse a directory.

    Runs that start in the same second get the suffixes ``.2``, ``.3`` and so on.
    """
    runs.mkdir(parents=True, exist_ok=True)
    base = folder_name(scenario, seed, started_unix_ns)
    for number in range(1, _SAME_SECOND_MAX):
        folder = runs / (base if number == 1 else f"{base}.{number}")
        try:
            folder.mkdir()
        except FileExistsError:
            continue
        try:
            link_latest(folder)
        except ConfigError:
            folder.rmdir()
            raise
        return folder
    problem = f"{_SAME_SECOND_MAX - 1} runs already have this name"
    raise ConfigError([f"cannot create {runs / base}: {problem}"])


def link_latest(folder: Path) -> None:
    """Point the link ``latest`` in the parent directory at ``folder``."""
    link = folder.parent / LATEST
    if not is_own_latest(link):
        problem = "it exists, and is not a link to a run; move it, or choose another --out"
        raise ConfigError([f"cannot create the symlink {link}: {problem}"])
    try:
        link_folder(link, folder.name)
    except OSError as error:
        raise ConfigError([f"cannot create the symlink {link}: {error.strerror}"]) from None


def is_own_latest(link: Path) -> bool:
    """Return whether ``link`` is missing, or is what ``link_latest`` makes: a link to a run."""
    # This comes first, because a concurrent run may create the link between two later calls.
    if not os.path.lexists(link):
        return True
    if target := link_target(link):
        # A junction's target is absolute, so it is elsewhere after the folder of runs was moved.
        is_sibling = target.parent == Path() or linked_folder(link) is not None
        is_own = is_sibling or not link.exists()
        return is_own and RUN_NAME.fullmatch(target.name) is not None
    try:
        with link.open("rb") as file:  # on a file system without links
            return RUN_NAME.fullmatch(file.read(_LINK_BYTES_MAX).decode()) is not None
    except (OSError, ValueError):
        return not os.path.lexists(link)


def list_runs(runs: Path) -> list[RunEntry]:
    """Return the runs in ``runs``, newest first; other directories are ignored."""
    from replication.report.storage import results_db

    folders = _list_run_directories(runs)
    known = results_db.read_verdicts(runs / DATABASE) if folders else {}
    entries = []
    for folder, match in folders:
        if folder.name in known or not _has_only_other_files(folder):
            started = datetime.strptime(match[1], TIME_FORMAT).strftime("%Y-%m-%d %H:%M:%S UTC")
            verdict = known.get(folder.name) or _read_verdict(folder)
            entries.append(RunEntry(started, match[2], int(match[3]), verdict, folder))
    return entries


def _has_only_other_files(folder: Path) -> bool:
    """Return whether ``folder`` has files but none of a run, like the notes of a deleted run."""
    try:
        names = os.listdir(folder)
    except OSError:
        return False
    own = (RUN_FILE, SUITE_FILE, FINDINGS, f"{FINDINGS}.gz", PAGE, LOCK_FILE, MANIFEST)
    return bool(names) and set(names).isdisjoint(own)


def start_times(runs: Path) -> dict[Path, int]:
    """Return the Unix time, in ns, in the name of each directory that is named like a run."""
    return {folder: _parse_time_ns(match[1]) or 0 for folder, match in _list_run_directories(runs)}


def _parse_time_ns(text: str) -> int | None:
    try:
        return int(datetime.strptime(text, TIME_FORMAT).replace(tzinfo=UTC).timestamp()) * SECOND_NS
    except ValueError:
        return None


def _list_run_directories(runs: Path) -> list[tuple[Path, re.Match[str]]]:
    if not runs.is_dir():
        return []
    entries = [
        (path, match)
        for path in runs.iterdir()
        if (match := RUN_NAME.fullmatch(path.name))
        and _parse_time_ns(match[1]) is not None
        and is_real_folder(path)
    ]
    # Within one second, the run with the higher suffix is newer.
    return sorted(entries, key=lambda entry: (entry[1][1], int(entry[1][4] or 1)), reverse=True)


def _read_verdict(folder: Path) -> str:
    """Read a run's verdict from its directory; used for runs that are missing in results.db."""
    try:
        with open_stored(folder / FINDINGS) as stream:
            # Findings are up to megabytes, with the verdict near their end.
            stream.seek(max(0, stream.seek(0, os.SEEK_END) - _END_BYTES))
            if match := _VERDICT.search(stream.read()):
                return match[1].decode()
    except FileNotFoundError:
        # ``decide`` of an earlier release wrote no findings, and wrote its report last.
        return str(Verdict.VALID) if (folder / PAGE).is_file() else UNFINISHED
    except (OSError, EOFError, zlib.error):
        return UNFINISHED
    return str(_read_raw_findings(folder).get("verdict", UNFINISHED))


def _read_raw_findings(folder: Path) -> dict[str, Any]:
    """Return the raw JSON of a directory's findings, or {} if there is none."""
    try:
        record = json.loads((folder / FINDINGS).read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {}
    return record if isinstance(record, dict) else {}


def find_run(runs: Path, name: str) -> Path:
    """Return the run directory that ``name`` refers to.

    ``name`` is a path, a directory name or an unambiguous prefix of one, "latest", or a scenario
    (meaning its newest run). Raises ConfigError with a suggestion.
    """
    folders = _list_run_directories(runs)
    names = [path.name for path, _ in folders]
    if name == LATEST:
        # Resolve the link: reports contain their own path, and "latest" will point elsewhere.
        if folder := linked_folder(runs / LATEST):
            return folder
        raise ConfigError([f"{runs / LATEST}: {_suggest_runs(runs, names)}"])
    if name in names:
        return runs / name
    if Path(name).name == LATEST and (folder := linked_folder(Path(name))):
        return folder.resolve()
    if (os.sep in name or "/" in name) and Path(name).is_dir():
        return Path(name).resolve()
    prefixed = [candidate for candidate in names if name and candidate.startswith(name)]
    if len(prefixed) == 1:
        return runs / prefixed[0]
    if prefixed:
        matches = join_names(prefixed, _SUGGESTIONS_MAX)
        raise ConfigError([f"{name!r} is ambiguous; it matches the runs {matches}"])
    of_scenario = [path for path, match in folders if match[2] == name]
    if of_scenario:
        return of_scenario[0]
    if name and Path(name).is_dir():
        return Path(name).resolve()
    raise UnknownName(name, f"no run {name!r}", f"; {_suggest_runs(runs, names, name)}")


def _suggest_runs(runs: Path, names: list[str], wanted: str = "") -> str:
    if not names:
        return f"there are no runs in {runs}"
    if not wanted:
        return "not found; `replication runs` lists the runs"
    meant = next((name for name in names if wanted in name), closest_name(wanted, names, 0.4))
    return f"did you mean {meant}?" if meant else "`replication runs` lists them"


def write_reports(folder: Path, run: RunFindings) -> Path:
    """Write every report of ``run`` into ``folder``, and its rows into ``results.db`` next to it.

    Returns the path of the HTML report. Idempotent: files and rows are replaced atomically. The
    findings are written first, so they survive a failure to write a report.
    """
    write_findings(folder, run)
    return write_pages(folder, run)


def load_report_writers() -> None:
    """Load the modules and the template of ``write_reports``, for a caller with time to spare."""
    from replication.report.documents.html import template_environment

    for name in ("storage.results_db", "pages.junit", "pages.topic_reports", "outputs"):
        import_module(f"replication.report.{name}")
    template_environment().get_template("document.html")


def write_findings(folder: Path, run: RunFindings, without_tables: Collection[str] = ()) -> None:
    """Write ``findings.json``, and import it into ``results.db``; a failed import is logged."""
    # Lazy imports: listing and finding runs must not wait for a database toolkit and templates.
    from replication.report.storage import results_db

    write_atomically(folder / FINDINGS, findings_to_json(run))
    try:
        results_db.import_run(folder.parent / DATABASE, folder.name, run, without_tables)
    except (ConfigError, sqlite3.Error) as error:
        log.warning("could not add this run to %s: %s", folder.parent / DATABASE, error)


def write_pages(folder: Path, run: RunFindings) -> Path:
    """Write the reports of a run. The HTML report comes last, because it links to the others."""
    from replication.report.documents.html import to_html
    from replication.report.documents.markdown import to_markdown
    from replication.report.pages import junit
    from replication.report.pages.run_report import for_display, run_report
    from replication.report.pages.topic_reports import reports_of_run

    shown = for_display(run)
    documents = dict(reports_of_run(shown, PAGE), report=run_report(shown, read_trace(folder)))
    names = [f"{stem}.{suffix}" for stem in documents for suffix in ("md", "html")]
    require_own(folder, names, is_own_report)
    write_atomically(folder / "junit.xml", junit.junit_xml(shown))
    for stem, document in documents.items():
        write_atomically(folder / f"{stem}.md", to_markdown(document))
        write_atomically(folder / f"{stem}.html", to_html(document))
    return folder / PAGE


def is_own_report(path: Path) -> bool:
    """Return whether the tool wrote a file that has the name of one of a run's files."""
    return path.name not in _OPTIONAL_REPORTS or _OPTIONAL_REPORTS[path.name](path)


def write_trace(folder: Path, trace: Trace) -> None:
    """Save a failure trace in a run's directory, to be shown at the top of its HTML report."""
    text = msgspec.json.format(msgspec.json.encode(trace), indent=1).decode()
    write_atomically(folder / TRACE, text)


def read_trace(folder: Path) -> Trace | None:
    """Return the trace stored by ``write_trace``, or None if it is missing or unreadable."""
    try:
        return msgspec.json.decode((folder / TRACE).read_bytes(), type=Trace)
    except (OSError, msgspec.MsgspecError):
        return None


def write_comparison(runs: Path, compared_runs: Sequence[RunFindings]) -> Path:
    """Write an HTML report that compares several runs into a new directory; return its path.

    Its findings.json lists the directories of those runs, for ``read_all_findings``.
    """
    from replication.analysis.shared_sides import fold_shared_sides
    from replication.report.documents.html import to_html
    from replication.report.labels.variants import split_controls
    from replication.report.pages.sweep_report import sweep_report

    first = compared_runs[0]
    scenario, _, _ = first.name.partition(":")
    folder = create(runs, f"{scenario}-compared", first.seed, first.started_unix_ns)
    names = [Path(run.folder).name for run in compared_runs if run.folder]
    verdict = worst_verdict(run.verdict for run in split_controls(compared_runs)[0])
    record = {"verdict": str(verdict), RUNS: names}
    with using_run(folder):
        write_atomically(folder / FINDINGS, json.dumps(record, indent=2) + "\n")
        return write_page(folder, to_html(sweep_report(fold_shared_sides(compared_runs))))


def write_page(folder: Path, text: str) -> Path:
    page = folder / PAGE
    write_atomically(page, text)
    return page


def read_all_findings(folder: Path) -> list[RunFindings]:
    """Return the findings of the run in ``folder``, or of all its runs if it is a comparison."""
    folders = [folder.parent / name for name in compared_run_names(folder)] or [folder]
    return [read_findings(run) for run in folders]


def compared_run_names(folder: Path) -> list[str]:
    """Return the names of the runs that a directory compares; empty for a single run."""
    names = _read_raw_findings(folder).get(RUNS)
    return [str(name) for name in names] if isinstance(names, list) else []


def stored_sides(folder: Path) -> set[str]:
    """Return the names of the sides in a run's findings; none if those are missing or damaged."""
    sides = _read_raw_findings(folder).get("sides")
    return {*sides} if isinstance(sides, dict) else set()


def find_single_run(runs: Path, name: str) -> Path:
    """Like ``find_run``, but raise ConfigError for a suite or a comparison of several runs."""
    folder = find_run(runs, name)
    if (folder / SUITE_FILE).is_file():
        raise ConfigError([f"{name!r} is a suite; choose one of its runs in {folder / RUNS}"])
    if several := ", ".join(compared_run_names(folder)):
        raise ConfigError([f"{name!r} is a comparison of several runs; choose one of {several}"])
    return folder


def is_compressed(folder: Path) -> bool:
    """Return whether a run's files are compressed, as in a suite."""
    return (folder / f"{FINDINGS}.gz").is_file()


def read_findings(folder: Path) -> RunFindings:
    """Return the findings that ``write_reports`` left in ``folder``.

    Raises ConfigError when there are none, or they cannot be read.
    """
    from replication.analysis.migration import findings_from_json  # slow to import

    path = folder / FINDINGS
    try:
        with open_stored(path) as stream:
            text = stream.read().decode()
    except FileNotFoundError:
        raise ConfigError([f"{path} does not exist: the run did not finish"]) from None
    except (OSError, UnicodeDecodeError, EOFError, zlib.error) as error:
        raise ConfigError([f"{path}: {error}"]) from None
    return findings_from_json(text, str(path))
