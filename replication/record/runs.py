"""Finds and executes the runs for the database results, and stores them in ``record.json``."""

import json
import os
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from multiprocessing import get_context
from pathlib import Path

from replication.analysis.findings import METRIC_DEFINITIONS, SideFindings, Verdict
from replication.analysis.metrics.lookup import metric_value
from replication.api import load_scenario, run
from replication.errors import ConfigError, ReplicationError, check_format
from replication.host.parent_watch import die_with_launcher
from replication.record.columns import COLUMNS, Column
from replication.record.rows import Row, reproduce_command

FORMAT = 2
FILE = "record.json"
ATTEMPTS_MAX = 2  # attempts at a run with incomplete results, for example on an overloaded machine
ACKNOWLEDGED = "acknowledged-writes"


@dataclass(frozen=True, slots=True)
class Job:
    """A planned run for the database results: one system, one scenario and one seed."""

    row: Row
    scenario: str
    settings: Sequence[str]
    seed: int

    @property
    def key(self) -> tuple[str, str, int]:
        """The unique identifier of the run: row name, scenario and seed."""
        return self.row.name, self.scenario, self.seed

    @property
    def columns(self) -> list[Column]:
        """The columns of the results table that this run provides values for."""
        row_questions = (question for question in COLUMNS if question.name in self.row.asks)
        return [question for question in row_questions if question.scenario == self.scenario]


@dataclass(frozen=True, slots=True)
class Run:
    """The stored results of running one scenario on one system with one seed."""

    row: str
    scenario: str
    seed: int
    version: str
    date: str
    figures: dict[str, float | None] = field(default_factory=dict)  # by metric name
    violated: list[str] = field(default_factory=list)  # violated checks, guaranteed or not
    evidence: list[str] = field(default_factory=list)  # descriptions of the faults' effects
    doubt: str = ""  # why the run is inconclusive; "" if it is valid
    busy: bool = False  # the machine was overloaded, so timings are invalid
    witnesses: dict[str, str] = field(default_factory=dict)  # by check: its first example, as text
    metric_definitions: int = 1  # see ``RunFindings``

    @property
    def key(self) -> tuple[str, str, int]:
        """The unique identifier of the run: row name, scenario and seed."""
        return self.row, self.scenario, self.seed

    def has_valid_result(self, question: Column) -> bool:
        """Return whether this run is valid for the table column ``question``.

        A run on an overloaded machine is not valid for columns that measure time.
        """
        return not self.doubt and not (self.busy and question.measures_time)


def read_runs(folder: Path) -> list[Run]:
    """Return the runs stored in ``folder``'s ``record.json``, or [] if that file does not exist."""
    path = folder / FILE
    try:
        record = json.loads(path.read_text(encoding="utf-8"))
        check_format(path, record["format"], FORMAT)
        return [Run(**fields) for fields in record["runs"]]
    except FileNotFoundError:
        return []
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise ConfigError(
            [f"{path}: not a valid database results file ({error}); move or delete it"]
        ) from None


def write_runs(folder: Path, runs: Iterable[Run]) -> None:
    """Write the runs to ``record.json`` in ``folder``, replacing the file atomically."""
    path = folder / FILE
    records = [asdict(run) for run in sorted(runs, key=lambda run: run.key)]
    temporary = path.with_suffix(".part")
    temporary.write_text(json.dumps({"format": FORMAT, "runs": records}, indent=1) + "\n")
    os.replace(temporary, path)


def missing_jobs(rows: Iterable[Row], runs: Iterable[Run], seeds: Sequence[int]) -> list[Job]:
    """Return a job for each run that is missing, inconclusive or from another system version.

    Runs whose outages were measured under an earlier metric definition are repeated too.
    """
    existing = {stored.key: stored for stored in runs}
    jobs: dict[tuple[str, str, int], Job] = {}
    for row in rows:
        version = row.version()
        for question in (column for column in COLUMNS if column.name in row.asks):
            for seed in seeds:
                job = Job(row, question.scenario, question.settings, seed)
                run = existing.get(job.key)
                if (
                    run is None
                    or run.version != version
                    or not run.has_valid_result(question)
                    or (question.measures_time and run.metric_definitions < METRIC_DEFINITIONS)
                ):
                    jobs.setdefault(job.key, job)
    return [*jobs.values()]


def execute_job(job: Job) -> Run:
    """Run one job's scenario, and return its results.

    If the run fails on this machine, the result has no metrics and its ``doubt`` field gives the
    reason. The run's folder is kept in ``runs/``, because only the node logs can explain a rare
    anomaly.
    """
    row, version = job.row, job.row.version()
    date = datetime.now(UTC).date().isoformat()
    changes = [f"cluster.{row.side}={row.system}", *row.set, *job.settings]
    scenario = load_scenario(job.scenario, changes, [row.side])
    rerun_command = reproduce_command(job.columns[0], row.options, f"--seed {job.seed}")
    try:
        side = run(scenario, [row.side], job.seed, again=rerun_command).sides[row.side]
    except ReplicationError as error:
        return Run(*job.key, version, date, doubt=str(error))
    return Run(
        *job.key,
        version,
        date,
        {
            name: metric_value(side, name)
            for name in (ACKNOWLEDGED, *_scenario_metrics(job.scenario))
        },
        [
            finding.check
            for finding in side.findings.values()
            if finding.verdict is Verdict.VIOLATED
        ],
        [fault.words for fault in side.faults if fault.words],
        _inconclusive_reason(side),
        side.machine.too_busy,
        {
            finding.check: finding.witnesses[0].words
            for finding in side.findings.values()
            if finding.witnesses
        },
        METRIC_DEFINITIONS,
    )


def _scenario_metrics(scenario: str) -> Iterator[str]:
    return (question.measure for question in COLUMNS if question.scenario == scenario)


def _inconclusive_reason(side: SideFindings) -> str:
    """Return why a run is inconclusive, or "" if it is conclusive.

    One possible reason is an injected fault that had no confirmed effect.
    """
    ineffective = [
        f"fault {fault.number} had no effect" for fault in side.faults if not fault.effective
    ]
    reasons = [*side.problems, "the run was interrupted" if side.interrupted else "", side.unserved]
    return next(filter(None, [*reasons, *ineffective]), "")


def execute_jobs(jobs: Sequence[Job], workers: int) -> Iterator[Run]:
    """Execute the jobs on ``workers`` processes, and yield each result as its run ends.

    A run is retried if it produced metrics but is not valid for all of its table columns, for
    example because the machine was overloaded. Each job gets at most ``ATTEMPTS_MAX`` attempts.
    """
    # One process per run, so that leftover state cannot affect the next run.
    pool = ProcessPoolExecutor(
        workers, get_context("spawn"), die_with_launcher, max_tasks_per_child=1
    )
    with pool:
        pending = [*jobs]
        for _ in range(ATTEMPTS_MAX):
            futures = {pool.submit(execute_job, job): job for job in pending}
            pending = []
            try:
                for future in as_completed(futures):
                    result = future.result()
                    job = futures[future]
                    if result.figures and not all(map(result.has_valid_result, job.columns)):
                        pending.append(job)
                    yield result
            except BaseException:
                pool.shutdown(cancel_futures=True)
                raise


def valid_runs(runs: Iterable[Run], row: Row, question: Column, *, busy: bool = False) -> list[Run]:
    """Return the runs that have a valid result for the table cell at ``row`` and ``question``.

    With ``busy``, runs made on an overloaded machine are included too.
    """
    return [
        stored
        for stored in runs
        if (stored.row, stored.scenario) == (row.name, question.scenario)
        and (stored.has_valid_result(question) or (busy and not stored.doubt))
        and stored.figures.get(question.measure) is not None
    ]
