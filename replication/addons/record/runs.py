"""Stores the runs behind the database results in ``record.json``."""

import fcntl
import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from math import isnan
from pathlib import Path

import msgspec

from replication.errors import ConfigError, check_format
from replication.util.nesting import parse_json
from replication.util.ownership import write_atomically

FORMAT = 4
FILE = "record.json"

RunKey = tuple[str, str, int]  # row name, scenario and seed
Release = tuple[tuple[int, ...], ...]


@dataclass(frozen=True, slots=True)
class Run:
    """The stored results of running one scenario on one configuration with one seed."""

    row: str
    scenario: str
    seed: int
    version: str  # of the database's main program
    date: str
    figures: dict[str, float | None] = field(default_factory=dict)  # by metric name
    violated: list[str] = field(default_factory=list)  # violated checks, guaranteed or not
    evidence: list[str] = field(default_factory=list)  # descriptions of the faults and the disks
    doubt: str = ""  # why the run is inconclusive; "" if it is valid
    busy: bool = False  # the machine was overloaded, so timings are invalid
    witnesses: dict[str, str] = field(default_factory=dict)  # by check: its first example, as text
    metric_definitions: int = 1  # see ``RunFindings``
    components: dict[str, str] = field(default_factory=dict)  # version of each program
    settings: list[str] = field(default_factory=list)  # the non-default settings
    recount: dict[str, int] = field(default_factory=dict)  # see the module ``recount``
    measured_with: str = ""  # this tool's version and commit; empty before format 4

    @property
    def key(self) -> RunKey:
        """The unique identifier of the run."""
        return self.row, self.scenario, self.seed

    @property
    def release(self) -> Release:
        """The versions of the database's programs, in a form that orders them by age."""
        return parse_release(self.components or {"": self.version})

    def supersedes(self, stored: "Run") -> bool:
        """Return whether this run should replace the ``stored`` run with the same key.

        A valid run is replaced only by a valid one, and never by one of an older release.
        """
        mine = not self.doubt, self.release, not self.busy
        return mine >= (not stored.doubt, stored.release, not stored.busy)


@dataclass(frozen=True, slots=True)
class _Record:
    runs: list[Run]


def parse_release(components: Mapping[str, str]) -> Release:
    """Return the numbers of each program's version, main program first."""
    return tuple(tuple(map(int, re.findall(r"\d+", version))) for version in components.values())


def read_runs(folder: Path) -> list[Run]:
    """Return the runs stored in ``folder``'s ``record.json``, or [] if that file does not exist."""
    path = folder / FILE
    try:
        record = parse_json(path.read_text(encoding="utf-8-sig"))
        check_format(path, record["format"], FORMAT)
        msgspec.convert(record, _Record)  # checks the types, and names the place of an error
        runs = [Run(**fields) for fields in record["runs"]]
        for number, run in enumerate(runs):
            if any(isnan(figure) for figure in run.figures.values() if figure is not None):
                raise ValueError(f"NaN is not a figure - at `$.runs[{number}].figures`")
        return runs
    except FileNotFoundError:
        return []
    except (ValueError, KeyError, TypeError, msgspec.ValidationError) as error:
        problem = f"{path}: not a valid database results file ({error}); move or delete it"
        raise ConfigError([problem]) from None


def write_runs(folder: Path, runs: Iterable[Run]) -> None:
    """Write the runs to ``record.json`` in ``folder``, one per line, replacing it atomically."""
    path = folder / FILE
    lines = ",\n".join(json.dumps(asdict(run)) for run in sorted(runs, key=lambda run: run.key))
    write_atomically(path, f'{{"format": {FORMAT}, "runs": [\n{lines}\n]}}\n')


@contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Keep other processes from changing the results in ``folder`` during the ``with`` block."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def add_run(folder: Path, run: Run) -> None:
    """Add ``run`` to the results in ``folder``, keeping what other processes have added."""
    with locked(folder):
        runs = {stored.key: stored for stored in read_runs(folder)}
        if run.key not in runs or run.supersedes(runs[run.key]):
            write_runs(folder, (runs | {run.key: run}).values())
