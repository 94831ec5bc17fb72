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
from replication.analysis.metrics.lookup import measure
from replication.api import load_scenario, run
from replication.errors import ConfigError, ReplicationError, check_format
from replication.host.parent_watch import die_with_launcher
from replication.record.columns import QUESTIONS, Question
from replication.record.rows import Row, command

FORMAT = 2
FILE = "record.json"
TRIES = 2  # attempts at a run with incomplete results, for example on an overloaded machine
ACKNOWLEDGED = "acknowledged-writes"


@dataclass(frozen=True, slots=True)
class Job:
    """One run to execute."""

    row: Row
    scenario: str
    settings: Sequence[str]
    seed: int

    @property
    def key(self) -> tuple[str, str, int]:
        """The unique identifier of the run: row name, scenario and seed."""
        return self.row.name, self.scenario, self.seed

    @property
    def questions(self) -> list[Question]:
        """The columns that this run provides results for."""
        row_questions = (question for question in QUESTIONS if question.name in self.row.asks)
        return [question for question in row_questions if question.scenario == self.scenario]


@dataclass(frozen=True, slots=True)
class Run:
    """The results of one run."""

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
        """See ``Job.key``."""
        return self.row, self.scenario, self.seed

    def answers(self, question: Question) -> bool:
        """Return whether the run has a valid result for a question of its scenario."""
        return not self.doubt and not (self.busy and question.timed)


def read(folder: Path) -> list[Run]:
    """Return the runs stored in a folder; none if it has no ``record.json`` yet."""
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


def write(folder: Path, runs: Iterable[Run]) -> None:
    """Store the runs atomically."""
    path = folder / FILE
    records = [asdict(run) for run in sorted(runs, key=lambda run: run.key)]
    temporary = path.with_suffix(".part")
    temporary.write_text(json.dumps({"format": FORMAT, "runs": records}, indent=1) + "\n")
    os.replace(temporary, path)


def missing(rows: Iterable[Row], runs: Iterable[Run], seeds: Sequence[int]) -> list[Job]:
    """Return the runs that are missing, inconclusive or from another version of the system.

    Runs whose outages were measured under an earlier metric definition are repeated too.
    """
    existing = {stored.key: stored for stored in runs}
    jobs: dict[tuple[str, str, int], Job] = {}
    for row in rows:
        version = row.version()
        for question in (column for column in QUESTIONS if column.name in row.asks):
            for seed in seeds:
                job = Job(row, question.scenario, question.settings, seed)
                run = existing.get(job.key)
                if (
                    run is None
                    or run.version != version
                    or not run.answers(question)
                    or (question.timed and run.metric_definitions < METRIC_DEFINITIONS)
                ):
                    jobs.setdefault(job.key, job)
    return [*jobs.values()]


def perform(job: Job) -> Run:
    """Execute a run. If it fails on this machine, ``doubt`` says why and there are no metrics.

    The run is kept in ``runs/`` like any other: only the node logs can explain a rare finding.
    """
    row, version = job.row, job.row.version()
    date = datetime.now(UTC).date().isoformat()
    changes = [f"cluster.{row.side}={row.system}", *row.set, *job.settings]
    scenario = load_scenario(job.scenario, changes, [row.side])
    rerun_command = command(job.questions[0], row.options, f"--seed {job.seed}")
    try:
        side = run(scenario, [row.side], job.seed, again=rerun_command).sides[row.side]
    except ReplicationError as error:
        return Run(*job.key, version, date, doubt=str(error))
    return Run(
        *job.key,
        version,
        date,
        {name: measure(side, name) for name in (ACKNOWLEDGED, *_measures(job.scenario))},
        [
            finding.check
            for finding in side.findings.values()
            if finding.verdict is Verdict.VIOLATED
        ],
        [fault.words for fault in side.faults if fault.words],
        _doubt(side),
        side.machine.too_busy,
        {
            finding.check: finding.witnesses[0].words
            for finding in side.findings.values()
            if finding.witnesses
        },
        METRIC_DEFINITIONS,
    )


def _measures(scenario: str) -> Iterator[str]:
    return (question.measure for question in QUESTIONS if question.scenario == scenario)


def _doubt(side: SideFindings) -> str:
    """Return why a run is inconclusive, or "". A fault without a confirmed effect is a reason."""
    ineffective = [
        f"fault {fault.number} had no effect" for fault in side.faults if not fault.effective
    ]
    reasons = [*side.problems, "the run was interrupted" if side.interrupted else "", side.unserved]
    return next(filter(None, [*reasons, *ineffective]), "")


def done(jobs: Sequence[Job], workers: int) -> Iterator[Run]:
    """Execute jobs on ``workers`` processes; yield each run as it ends.

    A run that has metrics but does not answer all its questions is retried, up to ``TRIES``
    attempts in total.
    """
    # One process per run, so that leftover state cannot affect the next run.
    pool = ProcessPoolExecutor(
        workers, get_context("spawn"), die_with_launcher, max_tasks_per_child=1
    )
    with pool:
        pending = [*jobs]
        for _ in range(TRIES):
            futures = {pool.submit(perform, job): job for job in pending}
            pending = []
            try:
                for future in as_completed(futures):
                    result = future.result()
                    job = futures[future]
                    if result.figures and not all(map(result.answers, job.questions)):
                        pending.append(job)
                    yield result
            except BaseException:
                pool.shutdown(cancel_futures=True)
                raise


def counted(runs: Iterable[Run], row: Row, question: Question, *, busy: bool = False) -> list[Run]:
    """Return the valid runs for a cell; with ``busy`` also those on an overloaded machine."""
    return [
        stored
        for stored in runs
        if (stored.row, stored.scenario) == (row.name, question.scenario)
        and (stored.answers(question) or (busy and not stored.doubt))
        and stored.figures.get(question.measure) is not None
    ]
