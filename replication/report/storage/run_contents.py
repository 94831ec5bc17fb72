"""Recognises the folder of a run by its contents, and tells its own files from the user's.

This covers single runs, comparisons of several runs, suites and ``decide``, of every release.
"""

import re
import zlib
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path, PurePosixPath
from typing import Any, TypeVar

import msgspec

from replication.history.files import open_stored
from replication.report.storage import run_directory
from replication.report.storage.jobs import JOB_FILE
from replication.report.storage.run_directory import (
    DATABASE,
    FINDINGS,
    LATEST,
    PAGE,
    RUN_FILE,
    RUN_NAME,
    RUNS,
    SUITE_FILE,
    is_report_page,
)
from replication.util.ownership import MANIFEST, OutputFolder, is_real_file, is_real_folder, walk

_T = TypeVar("_T")
_PLAN_FILE = "plan.json"
_DECIDE = "decide"
_COMPARED = "-compared"


class Kind(Enum):
    """What a folder with the name of a run contains."""

    RUN = auto()
    COMPARISON = auto()
    SUITE = auto()
    DECISION = auto()
    COPY = auto()  # one of the above, which the user has copied or renamed
    FOREIGN = auto()


# The paths of files and folders within a run. A folder's path ends with a slash.
_PAGES = r"findings\.json|report\.(html|md)"
_SIDE = "leader(less)?/"
_NODE_FILES = (
    r"config\.json|store\.(log|made|new)|(events|progress)\.jsonl|node\.log"
    r"|raftos/(n\d+([:_]\d+)?\.(log|storage|state_machine))?"
)
_SHARED_CLUSTERS = rf"clusters/([^/]+-\w{{8}}/(n\d+/({_NODE_FILES})?)?)?"
_LAYOUTS = {
    Kind.RUN: (
        rf"{_PAGES}|(run|plan|trace)\.json|junit\.xml|printed\.txt|(failover|conflicts)\.(html|md)"
        rf"|{_SIDE}((history|events)\.jsonl|n\d+/({_NODE_FILES})?)?"
    ),
    Kind.COMPARISON: _PAGES,
    Kind.SUITE: rf"{_PAGES}|(suite|page)\.json|junit\.xml|\.lock|runs/|{_SHARED_CLUSTERS}",
    Kind.DECISION: _PAGES,
}
_DECIDE_SCENARIO = re.compile(r"(well|crash|partition|slow|traffic)-.+\.toml")
_TEMPORARY = re.compile(r"\.(.+)\.(\d+|part)")  # of an atomic write that was killed
# They are deleted last, so that a deletion that was interrupted can be repeated.
_IDENTIFYING_FILES = (FINDINGS, f"{FINDINGS}.gz", _PLAN_FILE, RUN_FILE, SUITE_FILE, MANIFEST)


class _Header(msgspec.Struct):
    """The fields of ``run.json`` and of a run's ``findings.json`` that identify the run."""

    started_unix_ns: int
    versions: dict[str, str]
    name: str | None = None  # the first release has the name and the seed in plan.json
    seed: int | None = None
    folder: str | None = None


class _Plan(msgspec.Struct):
    name: str
    seed: int


class _Comparison(msgspec.Struct, forbid_unknown_fields=True):
    verdict: str
    runs: list[str]


class _Suite(msgspec.Struct):
    format: int
    command: str
    cases: dict[str, Any]
    suite: dict[str, Any]
    request: dict[str, Any] | None = None  # not in format 1


def _read(path: Path, shape: type[_T]) -> _T | None:
    """Return a JSON file, which may be compressed, or None unless it has that ``shape``."""
    if not (is_real_file(path) or is_real_file(path.with_name(f"{path.name}.gz"))):
        return None
    try:
        with open_stored(path) as stream:
            return msgspec.json.decode(stream.read(), type=shape)
    except (OSError, EOFError, zlib.error, msgspec.DecodeError, ValueError, RecursionError):
        return None


def _read_header(folder: Path) -> _Header | None:
    for name in (RUN_FILE, FINDINGS):
        if (header := _read(folder / name, _Header)) and "replication" in header.versions:
            if name == RUN_FILE and header.folder:
                return header
            # The folder in the findings changes when a copy is analysed again, so it is derived.
            if named := (header if header.name else _read(folder / _PLAN_FILE, _Plan)):
                stem = run_directory.folder_name(
                    named.name or "", named.seed or 0, header.started_unix_ns
                )
                is_original = re.fullmatch(rf"{re.escape(stem)}(\.\d+)?", folder.name)
                parent = PurePosixPath(header.folder or "").parent
                header.folder = str(parent / (folder.name if is_original else stem))
                return header
    return None


def _original_path(folder: Path) -> PurePosixPath | None:
    """Return the path at which the single run in ``folder`` was created; None if it is no run."""
    header = _read_header(folder)
    return PurePosixPath(header.folder or "") if header else None


def identify(folder: Path) -> Kind:
    """Return what ``folder`` contains. A link is foreign, whatever its target."""
    name = RUN_NAME.fullmatch(folder.name)
    if name is None or not is_real_folder(folder):
        return Kind.FOREIGN
    if original := _original_path(folder):
        return Kind.RUN if original.name == folder.name else Kind.COPY
    if suite := _read(folder / SUITE_FILE, _Suite):
        return Kind.SUITE if _is_original_suite(folder, suite, int(name[3])) else Kind.COPY
    comparison = _read(folder / FINDINGS, _Comparison)
    if comparison and comparison.runs and (first := RUN_NAME.fullmatch(comparison.runs[0])):
        is_cut = len(name[2]) >= run_directory.SCENARIO_CHARACTERS_MAX - 1
        is_original = name.group(1, 3) == first.group(1, 3) and (
            name[2].endswith(_COMPARED) or is_cut
        )
        return Kind.COMPARISON if is_original else Kind.COPY
    if name[2].startswith(_DECIDE) and (
        is_real_file(folder / MANIFEST) or is_report_page(folder / PAGE)
    ):
        return Kind.DECISION if name[2] == _DECIDE else Kind.COPY
    return Kind.FOREIGN


def _is_original_suite(folder: Path, suite: _Suite, seed: int) -> bool:
    """Return whether a suite's runs were created in ``folder``, or without runs, its seed fits."""
    listed = msgspec.json.encode(suite.cases).decode()
    runs = [run for run in (folder / RUNS).glob("*") if f'"{run.name}"' in listed]
    if originals := [path for path in map(_original_path, runs) if path]:
        return all(folder.name in path.parts for path in originals)
    return suite.request is None or seed == (suite.request.get("seeds") or [1])[0]


@dataclass(slots=True)
class Contents:
    """What is in the folder of a run."""

    # In the order of deletion: a folder follows its contents, and stays unless it is then empty.
    own: list[Path] = field(default_factory=list)
    foreign: list[Path] = field(default_factory=list)  # a folder stands for all that is in it
    inner_runs: list[Path] = field(default_factory=list)  # of a suite or of ``decide``


def read_contents(folder: Path, kind: Kind = Kind.RUN) -> Contents:
    """Sort everything in the ``folder`` of a run into the tool's and the user's."""
    contents = Contents()
    output, has_manifest = OutputFolder(folder), is_real_file(folder / MANIFEST)
    inner = {Kind.SUITE: folder / RUNS, Kind.DECISION: folder}.get(kind)

    def is_own(path: Path) -> bool:
        if output.owns(path) or _fits_layout(folder, path, kind):
            return True
        if path.suffix == ".gz" and output.has_adopted(path.with_suffix("")):  # by a suite
            return True
        if path.parent == inner and _is_own_in_folder_of_runs(path):
            return True
        return kind is Kind.DECISION and not has_manifest and _is_scenario_of_earlier_decision(path)

    def visit(parent: Path) -> None:
        for path in sorted(parent.iterdir(), key=lambda p: (p.name in _IDENTIFYING_FILES, p)):
            if parent == inner and is_inner_run(folder, path):
                nested = read_contents(path)
                contents.own += nested.own
                contents.foreign += nested.foreign
                contents.inner_runs.append(path)
            elif not is_own(path):
                contents.foreign.append(path)
            elif is_real_folder(path):
                visit(path)
            else:
                contents.own.append(path)
        contents.own.append(parent)

    visit(folder)
    return contents


def is_inner_run(outer: Path, path: Path) -> bool:
    """Return whether the suite or ``decide`` in the folder ``outer`` has created ``path``."""
    if not (RUN_NAME.fullmatch(path.name) and is_real_folder(path)):
        return False
    if original := _original_path(path):
        return original.name == path.name and outer.resolve().name in original.parts
    # The command was killed before the run had a file that identifies it.
    return all(
        file.name == _PLAN_FILE or _TEMPORARY.fullmatch(file.name) for file in path.iterdir()
    )


def _relative_name(folder: Path, path: Path) -> str:
    """Return the path to look up in a layout: that of the complete, uncompressed file."""
    if is_real_folder(path):
        return f"{path.relative_to(folder).as_posix()}/"
    temporary = _TEMPORARY.fullmatch(path.name)
    name = temporary[1] if temporary else path.name
    if name.endswith((".json.gz", ".jsonl.gz", ".log.gz")):
        name = name.removesuffix(".gz")
        # Next to its original, a compressed file is the user's copy.
        if path.with_name(name).exists():
            name = path.name
    return (path.parent / name).relative_to(folder).as_posix()


def _fits_layout(folder: Path, path: Path, kind: Kind) -> bool:
    if not (is_real_file(path) or is_real_folder(path)):
        return False
    name = _relative_name(folder, path)
    if name != MANIFEST and not re.fullmatch(_LAYOUTS[kind], name):
        return False
    return run_directory.is_own_report(path)


def _is_own_in_folder_of_runs(path: Path) -> bool:
    from replication.report.storage import results_db

    if path.name == LATEST:
        return run_directory.is_own_latest(path)
    if path.name in (DATABASE, f"{DATABASE}-wal", f"{DATABASE}-shm"):
        database = path.with_name(DATABASE)
        return is_real_file(database) and results_db.has_only_own_tables(database)
    return JOB_FILE.fullmatch(path.name) is not None and is_real_file(path)


def _is_scenario_of_earlier_decision(path: Path) -> bool:
    """Return whether a file is a test scenario of ``decide``, which precede its report."""
    return (
        _DECIDE_SCENARIO.fullmatch(path.name) is not None
        and is_real_file(path)
        and path.stat().st_mtime_ns <= path.with_name(PAGE).stat().st_mtime_ns
    )


def record_node_files(folder: Path, sides: Iterable[str]) -> None:
    """Add the files that the nodes of ``sides`` have left to the manifest of the run ``folder``.

    An external program, or a core with files of its own, chooses their names itself.
    """
    paths = (path for side in sides for path in walk(folder / side))
    with suppress(OSError):  # they are then kept when the run is deleted
        OutputFolder(folder).adopt(p for p in paths if not _fits_layout(folder, p, Kind.RUN))
