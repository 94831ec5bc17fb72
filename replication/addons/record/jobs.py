"""Finds the runs that the database results lack, and executes each in a process of its own."""

from collections.abc import Generator, Iterable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

from replication.addons.record.cells import ON_SIMULATED_DISKS, is_self_reported, is_unsampled
from replication.addons.record.databases import Row
from replication.addons.record.experiments import OUTAGE, POWER_LOSS, Experiment
from replication.addons.record.recount import recount
from replication.addons.record.runs import Run, RunKey, parse_release
from replication.analysis.findings import METRIC_DEFINITIONS, RunFindings, SideFindings, Verdict
from replication.analysis.metrics.lookup import metric_value
from replication.errors import ReplicationError
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun, load_scenario
from replication.plan.plan import Plan
from replication.version import describe_version

ATTEMPTS_MAX = 2  # attempts at a run with incomplete results, for example on an overloaded machine
FAILOVER_MARGIN_NS = 500_000_000  # an outage that ends this close to the end of the load is cut off
WITNESS_CHECKS = "durability", "linearizability"


@dataclass(frozen=True, slots=True)
class Job:
    """A planned run: one configuration of a database, one experiment and one seed."""

    row: Row
    experiment: Experiment
    seed: int
    components: Mapping[str, str]  # the installed version of each program
    attempt: int = 1

    @property
    def key(self) -> RunKey:
        """The unique identifier of the run."""
        return self.row.name, self.experiment.scenario, self.seed

    def is_done_by(self, result: Run) -> bool:
        """Return whether ``result`` is valid for this job, so that it need not be repeated."""
        is_current = result.release == parse_release(self.components) and not is_unsampled(result)
        is_observed = not is_self_reported(self.row, result)
        return is_current and is_observed and not result.busy and not result.doubt

    def empty_result(self, doubt: str = "") -> Run:
        """Return a result without metrics; ``doubt`` says why the run failed."""
        version, date = next(iter(self.components.values())), datetime.now(UTC).date().isoformat()
        return Run(
            *self.key,
            version,
            date,
            doubt=doubt,
            components=dict(self.components),
            measured_with=describe_version(),
        )


def newer_result(
    rows: Iterable[Row], runs: Iterable[Run], installed: Mapping[str, str]
) -> Run | None:
    """Return a valid run of ``rows`` that used a newer release than the ``installed`` one."""
    names, release = {row.name for row in rows}, parse_release(installed)
    newer = (run for run in runs if run.row in names and not run.doubt and run.release > release)
    return next(newer, None)


def missing_jobs(
    rows: Iterable[Row],
    experiments: Sequence[Experiment],
    runs: Iterable[Run],
    count: int,
    installed: Mapping[str, str],
) -> list[Job]:
    """Return a job for each run of one database that is missing, inconclusive or outdated.

    ``count`` is the number of runs for a cell. ``installed`` has the version of each of the
    database's programs.
    """
    existing = {stored.key: stored for stored in runs}
    jobs = (
        Job(row, experiment, seed, installed)
        for row in rows
        for experiment in experiments
        if experiment.name in row.experiments
        for seed in row.seeds(experiment, count)
    )
    return [job for job in jobs if job.key not in existing or not job.is_done_by(existing[job.key])]


def _plan_run(job: Job) -> PlannedRun:
    row, experiment = job.row, job.experiment
    overrides = [f"cluster.{row.side}={row.system}", *row.overrides(experiment, job.seed)]
    scenario = load_scenario(experiment.scenario, overrides, [row.side])
    command = f"{row.command(experiment, job.seed)} --seed {job.seed}"
    return PlannedRun(scenario, job.seed, [row.side], command, real=True)


def _result(job: Job, plan: Plan, findings: RunFindings) -> Run:
    row, experiment = job.row, job.experiment
    side, engine = findings.sides[row.side], row.engine(experiment)
    doubt = _inconclusive_reason(side) or _missing_failover(side, experiment, plan)
    if not doubt and experiment.name == POWER_LOSS.name and not side.simulated_disks:
        doubt = "a power loss needs simulated disks, which need user namespaces and /dev/fuse"
    if doubt:
        return job.empty_result(doubt)
    disks = [ON_SIMULATED_DISKS] if side.simulated_disks else []
    violations = [found for found in side.findings.values() if found.verdict is Verdict.VIOLATED]
    return replace(
        job.empty_result(),
        figures={name: metric_value(side, name) for name in experiment.metrics},
        violated=[finding.check for finding in violations],
        evidence=[*(fault.words for fault in side.faults), *disks],
        busy=side.machine.too_busy,
        witnesses={
            finding.check: finding.witnesses[0].words
            for finding in violations
            if finding.check in WITNESS_CHECKS and finding.witnesses
        },
        metric_definitions=METRIC_DEFINITIONS,
        settings=engine.non_default_settings() if engine else [],
        recount=recount(Path(findings.folder or "", row.side, "history.jsonl")),
    )


def _inconclusive_reason(side: SideFindings) -> str:
    ineffective = [
        f"fault {fault.number} had no effect" for fault in side.faults if not fault.effective
    ]
    reasons = [*side.problems, "the run was interrupted" if side.interrupted else "", side.unserved]
    return next(filter(None, [*reasons, *ineffective]), "")


def _missing_failover(side: SideFindings, experiment: Experiment, plan: Plan) -> str:
    """Return a reason if writes failed until the fault ended, so that no failover was measured."""
    if not experiment.measures_time:
        return ""
    fault_ns = plan.timing.duration_ns - max(fault.at_ns for fault in plan.faults)
    is_unfinished = (metric_value(side, OUTAGE) or 0) > fault_ns - FAILOVER_MARGIN_NS
    return "no failover happened before the fault ended" if is_unfinished else ""


def execute_jobs(jobs: Sequence[Job], workers: int) -> Generator[tuple[Job, Run], None, None]:
    """Execute up to ``workers`` jobs at a time, and yield each with its result as it ends.

    If a run fails on this machine, its result has no metrics and ``doubt`` gives the reason. A job
    without a valid result gets ``ATTEMPTS_MAX`` attempts. Each run's folder is kept in ``runs/``,
    because only the node logs can explain a rare anomaly.
    """
    while jobs:
        repeats = []
        with closing(_attempt(jobs, workers)) as results:
            for job, result in results:
                if not job.is_done_by(result) and job.attempt < ATTEMPTS_MAX:
                    repeats.append(replace(job, attempt=job.attempt + 1))
                yield job, result
        jobs = repeats


def _attempt(jobs: Sequence[Job], workers: int) -> Generator[tuple[Job, Run], None, None]:
    planned: dict[PlannedRun, Job] = {}
    for job in jobs:
        try:
            planned[_plan_run(job)] = job
        except ReplicationError as error:
            yield job, job.empty_result(str(error))
    with closing(Batch(Path("runs")).attempt([*planned], isolated=workers)) as outcomes:
        for run, outcome in outcomes:
            job = planned[run]
            if isinstance(outcome, Exception):
                yield job, job.empty_result(str(outcome))
            else:
                yield job, _result(job, run.scenario.plan, outcome)
