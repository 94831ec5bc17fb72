"""Combines the runs behind a table cell, and decides what they allow the cell to claim.

A cell reports lost writes only if the second count agrees (``recount``). It says "none seen" only
if it has a positive control: a configuration in which the same experiment found the anomaly.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from replication.addons.record.databases import Database, Row
from replication.addons.record.experiments import (
    EXPERIMENTS,
    FAILURE,
    LOST,
    OUTAGE,
    POWER_LOSS,
    READS,
    TOTAL,
    Column,
    Experiment,
)
from replication.addons.record.recount import EXPOSED, MISSING
from replication.addons.record.runs import Run
from replication.backends.registry import load_backend
from replication.wording.amounts import DASH, format_count, format_duration_ns

RUNS_MIN = 3  # a cell with fewer runs shows no result
ON_SIMULATED_DISKS = "the nodes ran on simulated disks"  # an entry of ``Run.evidence``


class Result(Enum):
    """What the runs of a cell show."""

    NOT_TESTED = auto()
    TOO_FEW_RUNS = auto()
    DISPUTED = auto()  # the two counts of lost writes differ
    FOUND = auto()
    NO_CONTROL = auto()  # nothing was found, but the experiment may be unable to find anything
    NONE_SEEN = auto()


@dataclass(frozen=True, slots=True)
class Cell:
    """The valid runs of one configuration for one column."""

    row: Row
    column: Column
    runs: Sequence[Run]

    @property
    def values(self) -> list[int]:
        """The column's metric in each run."""
        return [count(run, self.column.metric) for run in self.runs]

    @property
    def attempts(self) -> int:
        """The number of operations, in all runs, that could have shown the anomaly."""
        name = self.column.attempts_metric
        return sum(run.recount.get(EXPOSED + name, count(run, name)) for run in self.runs)

    @property
    def anomalous_runs(self) -> int:
        """The number of runs that found the anomaly."""
        return sum(value != self.column.expected_value for value in self.values)

    @property
    def is_disputed(self) -> bool:
        """Whether the checker and the nodes' final contents disagree about lost writes."""
        return self.column.metric == LOST and any(
            run.recount.get(MISSING) != run.figures[LOST] for run in self.runs
        )

    @property
    def finding(self) -> str:
        """The anomaly in figures: "12 of 340", or for lost updates "total 961 to 1,026"."""
        if self.column.metric == TOTAL:
            return f"total {format_range([format_count(value) for value in sorted(self.values)])}"
        return f"{sum(self.values):,} of {self.attempts:,}"


def count(run: Run, name: str) -> int:
    """Return a run's count with this name, which is a metric or comes from ``recount``."""
    return round(run.figures.get(name) or run.recount.get(name, 0))


def is_unsampled(run: Run) -> bool:
    """Return whether a failover run is from a release that always injected its fault at 3 s.

    Such a run also has no count of the operations that the fault could affect.
    """
    awaits_failover = any(e.scenario == run.scenario and e.awaits_failover for e in EXPERIMENTS)
    return awaits_failover and EXPOSED + READS not in run.recount


def is_self_reported(row: Row, run: Run) -> bool:
    """Return whether built-in nodes discarded their own unsynced writes in this run's power loss.

    Such a run could not have found a missing sync. Real databases always had simulated disks.
    """
    is_observed = ON_SIMULATED_DISKS in run.evidence or load_backend(row.system).engine is not None
    return run.scenario == POWER_LOSS.scenario and not is_observed


def format_range(texts: Sequence[str]) -> str:
    """Format amounts in ascending order as a range, such as "1.2 to 1.5 s"."""
    least, most = texts[0], texts[-1]
    unit = most.partition(" ")[2]
    return most if least == most else f"{least.removesuffix(f' {unit}')} to {most}"


class Results:
    """The stored runs, arranged by configuration and experiment."""

    def __init__(self, databases: Sequence[Database], runs: Iterable[Run]) -> None:
        """Keep the valid ``runs`` of the newest release of each of ``databases``."""
        conclusive = [run for run in runs if not run.doubt]
        stored = [run for run in conclusive if not run.busy]
        self.overloaded_runs = len(conclusive) - len(stored)
        self._runs: dict[tuple[str, str], list[Run]] = defaultdict(list)
        for database in databases:
            rows = {row.name: row for row in database.rows}
            own = [run for run in stored if run.row in rows and run.components]
            newest = max((run.release for run in own), default=())
            for run in sorted(own, key=lambda run: run.seed):
                if run.release == newest and not is_self_reported(rows[run.row], run):
                    self._runs[run.row, run.scenario].append(run)
        self.databases = [database for database in databases if self.database_runs(database)]
        self.hidden_runs = len(stored) - sum(map(len, self._runs.values()))

    def runs(self, row: Row, experiment: Experiment) -> Sequence[Run]:
        """Return the runs of one configuration in one experiment."""
        return self._runs.get((row.name, experiment.scenario), [])

    def database_runs(self, database: Database) -> list[Run]:
        """Return all runs of ``database``."""
        names = {row.name for row in database.rows}
        return [run for (row, _), runs in self._runs.items() if row in names for run in runs]

    def cell(self, row: Row, column: Column) -> Cell:
        """Return the cell at ``row`` and ``column``."""
        runs = self.runs(row, column.experiment)
        measured = [run for run in runs if run.figures.get(column.metric) is not None]
        return Cell(row, column, measured)

    def control(self, cell: Cell) -> Cell | None:
        """Return a cell in which every run found ``cell``'s anomaly; prefer its database."""
        rows = [row for database in self.databases for row in database.rows]
        rows.sort(key=lambda row: row.system != cell.row.system)
        for row in rows:
            other = self.cell(row, cell.column.control or cell.column)
            if other.anomalous_runs == len(other.runs) >= RUNS_MIN and not other.is_disputed:
                return other
        return None

    def result(self, cell: Cell) -> Result:
        """Return what the runs of ``cell`` show."""
        if cell.column.experiment.name not in cell.row.experiments:
            return Result.NOT_TESTED
        if len(cell.runs) < RUNS_MIN:
            return Result.TOO_FEW_RUNS
        if cell.is_disputed:
            return Result.DISPUTED
        if cell.anomalous_runs:
            return Result.FOUND
        return Result.NONE_SEEN if cell.attempts and self.control(cell) else Result.NO_CONTROL

    def text(self, cell: Cell) -> str:
        """Return the content of a table cell in Markdown."""
        match self.result(cell):
            case Result.NOT_TESTED:
                return ""
            case Result.TOO_FEW_RUNS:
                return DASH
            case Result.DISPUTED:
                return "not confirmed"
            case Result.FOUND:
                if cell.anomalous_runs == len(cell.runs):
                    return f"**{cell.finding}**"
                return f"**{cell.finding}** ({cell.anomalous_runs} of {len(cell.runs)} runs)"
            case Result.NO_CONTROL:
                return "inconclusive"
            case Result.NONE_SEEN:
                return f"none seen in {cell.attempts:,}"

    def downtime(self, row: Row) -> str:
        """Return the range of write outages after a machine failure."""
        if FAILURE.name not in row.experiments:
            return ""
        runs = [run for run in self.runs(row, FAILURE) if run.figures.get(OUTAGE) is not None]
        if len(runs) < RUNS_MIN:
            return DASH
        outages_ns = sorted(count(run, OUTAGE) for run in runs)
        if not outages_ns[-1]:
            return "no outage"
        texts = [format_duration_ns(outage_ns) if outage_ns else "0" for outage_ns in outages_ns]
        return format_range(texts)
