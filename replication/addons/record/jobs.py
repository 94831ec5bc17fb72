"""Finds the runs that the database results lack, and executes each in a process of its own."""

import os
import signal
from collections import deque
from collections.abc import Generator, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from multiprocessing import get_context
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from pathlib import Path
from time import monotonic

from replication.addons.record.databases import Row
from replication.addons.record.experiments import LOST, OUTAGE, POWER_LOSS, Experiment
from replication.addons.record.recount import recount
from replication.addons.record.runs import Run, RunKey, parse_release
from replication.analysis.findings import METRIC_DEFINITIONS, SideFindings, Verdict
from replication.analysis.metrics.lookup import metric_value
from replication.api import load_scenario, run
from replication.errors import ReplicationError
from replication.plan.plan import Plan
from replication.portability import die_with_launcher

ATTEMPTS_MAX = 2  # attempts at a run with incomplete results, for example on an overloaded machine
STOP_TIMEOUT_S = 5.0  # for an interrupted run to stop its nodes, before it is killed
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
        timed = not (self.experiment.measures_time and result.busy)
        return timed and not result.doubt and result.release == parse_release(self.components)

    def empty_result(self, doubt: str = "") -> Run:
        """Return a result without metrics; ``doubt`` says why the run failed."""
        version, date = next(iter(self.components.values())), datetime.now(UTC).date().isoformat()
        return Run(*self.key, version, date, doubt=doubt, components=dict(self.components))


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
    seeds: Sequence[int],
    installed: Mapping[str, str],
) -> list[Job]:
    """Return a job for each run of one database that is missing, inconclusive or outdated.

    ``installed`` has the version of each of the database's programs.
    """
    existing = {stored.key: stored for stored in runs}
    jobs = (
        Job(row, experiment, seed, installed)
        for row in rows
        for experiment in experiments
        if experiment.name in row.experiments
        for seed in seeds
    )
    return [job for job in jobs if job.key not in existing or not job.is_done_by(existing[job.key])]


def execute_job(job: Job) -> Run:
    """Run one job's scenario, and return its results.

    If the run fails on this machine, the result has no metrics and its ``doubt`` field gives the
    reason. The run's folder is kept in ``runs/``, because only the node logs can explain a rare
    anomaly.
    """
    row, experiment = job.row, job.experiment
    overrides = [f"cluster.{row.side}={row.system}", *row.overrides(experiment)]
    command = f"{row.command(experiment)} --seed {job.seed}"
    try:
        scenario = load_scenario(experiment.scenario, overrides, [row.side])
        findings = run(scenario, [row.side], job.seed, again=command)
    except (ReplicationError, OSError) as error:
        return job.empty_result(str(error))
    side, engine = findings.sides[row.side], row.engine(experiment)
    doubt = _inconclusive_reason(side) or _missing_failover(side, experiment, scenario.plan)
    if experiment == POWER_LOSS and side.machine.too_busy and not metric_value(side, LOST):
        # The nodes then stop one after another, and the last one has time to sync.
        doubt = doubt or "the machine was too busy for all nodes to lose power at once"
    if doubt:
        return job.empty_result(doubt)
    violations = [found for found in side.findings.values() if found.verdict is Verdict.VIOLATED]
    return replace(
        job.empty_result(),
        figures={name: metric_value(side, name) for name in experiment.metrics},
        violated=[finding.check for finding in violations],
        evidence=[fault.words for fault in side.faults],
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
    """Return why a run is inconclusive, or "" if it is conclusive.

    One possible reason is an injected fault that had no confirmed effect.
    """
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


def _execute_in_child(job: Job, results: Connection) -> None:
    die_with_launcher()
    os.setsid()  # the parent handles Ctrl-C, and sends SIGTERM
    result = execute_job(job)
    with suppress(BrokenPipeError):  # the parent was killed
        results.send(result)


def execute_jobs(jobs: Iterable[Job], workers: int) -> Generator[tuple[Job, Run], None, None]:
    """Execute up to ``workers`` jobs at a time, and yield each with its result as it ends.

    Each run has its own process, so that leftover state cannot affect the next one. A job without a
    valid result gets ``ATTEMPTS_MAX`` attempts. If the caller stops early, as after Ctrl-C, the
    running jobs are stopped and no further job starts.
    """
    context, waiting = get_context("spawn"), deque(jobs)
    running: dict[Connection, tuple[Job, BaseProcess]] = {}
    try:
        while waiting or running:
            while waiting and len(running) < workers:
                job, (receiver, sender) = waiting.popleft(), context.Pipe(duplex=False)
                child = context.Process(target=_execute_in_child, args=(job, sender))
                with sender:
                    child.start()
                running[receiver] = job, child
            ready = wait(running)
            for receiver in [receiver for receiver in running if receiver in ready]:
                job, result = running[receiver][0], _receive(receiver, *running[receiver])
                del running[receiver]
                if not job.is_done_by(result) and job.attempt < ATTEMPTS_MAX:
                    waiting.append(replace(job, attempt=job.attempt + 1))
                yield job, result
    finally:
        _stop([process for _, process in running.values()])


def _receive(receiver: Connection, job: Job, process: BaseProcess) -> Run:
    """Return the result of a job whose process has sent it or has died."""
    with receiver:
        try:
            result: Run | None = receiver.recv()
        except EOFError:
            result = None
    process.join()
    return result or job.empty_result(f"the run's process exited with code {process.exitcode}")


def _stop(processes: Sequence[BaseProcess]) -> None:
    """Interrupt the runs in ``processes``, and kill those that do not end in time."""
    previous = signal.signal(signal.SIGINT, signal.SIG_IGN) if processes else None
    for process in processes:
        process.terminate()
    deadline_s = monotonic() + STOP_TIMEOUT_S
    for process in processes:
        process.join(max(0.0, deadline_s - monotonic()))
        process.kill()
        process.join()
    if previous is not None:
        signal.signal(signal.SIGINT, previous)
