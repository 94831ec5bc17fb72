"""The runs behind the record: which are missing, doing them, and ``record.json``."""

import json
import os
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from multiprocessing import get_context
from pathlib import Path

from replication.analysis.findings import METRIC_DEFINITIONS, SideFindings, Verdict
from replication.analysis.measures import measure
from replication.api import load_scenario, run
from replication.errors import ConfigError, ReplicationError, check_format
from replication.host.lifeline import die_with_launcher
from replication.record.questions import QUESTIONS, Question
from replication.record.rows import Row, command

FORMAT = 2
FILE = "record.json"
TRIES = 2  # of a run that does not answer everything, say because the machine was busy
ACKNOWLEDGED = "acknowledged-writes"


@dataclass(frozen=True, slots=True)
class Job:
    """One run to do."""

    row: Row
    scenario: str
    settings: Sequence[str]
    seed: int

    @property
    def key(self) -> tuple[str, str, int]:
        """Return what no other run of the record has."""
        return self.row.name, self.scenario, self.seed

    @property
    def questions(self) -> list[Question]:
        """Return what is asked of it."""
        asked = (each for each in QUESTIONS if each.name in self.row.asks)
        return [each for each in asked if each.scenario == self.scenario]


@dataclass(frozen=True, slots=True)
class Run:
    """What one run has shown."""

    row: str
    scenario: str
    seed: int
    version: str
    date: str
    figures: dict[str, float | None] = field(default_factory=dict)  # by measure
    violated: list[str] = field(default_factory=list)  # checks, promised or not
    evidence: list[str] = field(default_factory=list)  # what the faults did, in words
    doubt: str = ""  # why it shows nothing
    busy: bool = False  # the machine was: its times show nothing
    witnesses: dict[str, str] = field(default_factory=dict)  # by check: the first one, in words
    metric_definitions: int = 1  # see ``RunFindings``

    @property
    def key(self) -> tuple[str, str, int]:
        """See ``Job.key``."""
        return self.row, self.scenario, self.seed

    def answers(self, question: Question) -> bool:
        """Return whether it shows something about a question of its scenario."""
        return not self.doubt and not (self.busy and question.timed)


def read(folder: Path) -> list[Run]:
    """Return the runs that a folder has; none if there is no record yet."""
    place = folder / FILE
    try:
        record = json.loads(place.read_text(encoding="utf-8"))
        check_format(place, record["format"], FORMAT)
        return [Run(**each) for each in record["runs"]]
    except FileNotFoundError:
        return []
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise ConfigError([f"{place}: this is no record ({error}); move it away"]) from None


def write(folder: Path, runs: Iterable[Run]) -> None:
    """Store the runs, whole or not at all."""
    place = folder / FILE
    found = [asdict(each) for each in sorted(runs, key=lambda each: each.key)]
    part = place.with_suffix(".part")
    part.write_text(json.dumps({"format": FORMAT, "runs": found}, indent=1) + "\n")
    os.replace(part, place)


def missing(rows: Iterable[Row], runs: Iterable[Run], seeds: Sequence[int]) -> list[Job]:
    """Return the runs that are not there, or that were done with another version.

    Outages of an earlier definition are measured again too.
    """
    there = {each.key: each for each in runs}
    found: dict[tuple[str, str, int], Job] = {}
    for row in rows:
        version = row.version()
        for question in (each for each in QUESTIONS if each.name in row.asks):
            for seed in seeds:
                job = Job(row, question.scenario, question.settings, seed)
                run = there.get(job.key)
                if (
                    run is None
                    or run.version != version
                    or not run.answers(question)
                    or (question.timed and run.metric_definitions < METRIC_DEFINITIONS)
                ):
                    found.setdefault(job.key, job)
    return [*found.values()]


def perform(job: Job) -> Run:
    """Do a run. One that this machine refuses says why in its doubt, and has no figures.

    It stays in ``runs/`` as any other: only the logs of its nodes can explain a rare finding.
    """
    row, version = job.row, job.row.version()
    date = datetime.now(UTC).date().isoformat()
    changes = [f"cluster.{row.side}={row.system}", *row.set, *job.settings]
    scenario = load_scenario(job.scenario, changes, [row.side])
    again = command(job.questions[0], row.options, f"--seed {job.seed}")
    try:
        side = run(scenario, [row.side], job.seed, again=again).sides[row.side]
    except ReplicationError as error:
        return Run(*job.key, version, date, doubt=str(error))
    return Run(
        *job.key,
        version,
        date,
        {each: measure(side, each) for each in (ACKNOWLEDGED, *_measures(job.scenario))},
        [each.check for each in side.findings.values() if each.verdict is Verdict.VIOLATED],
        [each.words for each in side.faults if each.words],
        _doubt(side),
        side.machine.too_busy,
        {each.check: each.witnesses[0].words for each in side.findings.values() if each.witnesses},
        METRIC_DEFINITIONS,
    )


def _measures(scenario: str) -> Iterator[str]:
    return (each.measure for each in QUESTIONS if each.scenario == scenario)


def _doubt(side: SideFindings) -> str:
    """Return why a run shows nothing: also where nobody knows whether its fault struck."""
    idle = [f"fault {each.number} did nothing" for each in side.faults if not each.effective]
    reasons = [*side.problems, "it was interrupted" if side.interrupted else "", side.unserved]
    return next(filter(None, [*reasons, *idle]), "")


def done(jobs: Sequence[Job], workers: int) -> Iterator[Run]:
    """Do many runs, so many at once; yield each as it ends, and again one that showed nothing."""
    # A new process for each: what one leaves behind is not in the way of the next.
    pool = ProcessPoolExecutor(
        workers, get_context("spawn"), die_with_launcher, max_tasks_per_child=1
    )
    with pool:
        left = [*jobs]
        for _ in range(TRIES):
            works = {pool.submit(perform, job): job for job in left}
            left = []
            try:
                for work in as_completed(works):
                    found = work.result()
                    job = works[work]
                    if found.figures and not all(map(found.answers, job.questions)):
                        left.append(job)
                    yield found
            except BaseException:
                pool.shutdown(cancel_futures=True)
                raise


def counted(runs: Iterable[Run], row: Row, question: Question, *, busy: bool = False) -> list[Run]:
    """Return the runs that a cell is made of; with ``busy`` those of a busy machine too."""
    return [
        each
        for each in runs
        if (each.row, each.scenario) == (row.name, question.scenario)
        and (each.answers(question) or (busy and not each.doubt))
        and each.figures.get(question.measure) is not None
    ]
