"""Executes the runs of a report, until no case needs another one.

The runs of one row are measured at the same time, as far as they fit. If the machine is too busy,
the remaining measurements are left for ``--resume``, and the whole page is simulated instead.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

from replication.analysis.findings import RunFindings
from replication.backends.registry import load_addon
from replication.batch.capacity import Resources, machine_capacity
from replication.batch.estimate import START_S, Pace, simulation_seconds
from replication.batch.execute import Batch, Simulation
from replication.batch.options import RunOptions
from replication.batch.report_folder import (
    CLUSTERS,
    compress_run,
    delete_cluster_data,
    delete_node_data,
    save_findings,
)
from replication.batch.rounds import plan_rounds, seconds_left
from replication.batch.runs import PlannedRun, format_reproduce_command, place_on_hosts
from replication.batch.saving import Outcome, has_failed, is_evidence
from replication.checker.findings import Verdict
from replication.history import History
from replication.history.files import read_history
from replication.report.storage.run_directory import RUNS
from replication.runner.execute import Progress
from replication.setup_report import storage
from replication.setup_report.examples import find_examples
from replication.setup_report.frame import Page
from replication.setup_report.limits import describe_limit
from replication.setup_report.planning import is_simulatable
from replication.setup_report.records import Case, Job, Limit, Report
from replication.setup_report.timing import Experiment
from replication.util.portability import interrupts_postponed, usable_cores

_EARLY_PAGE_S = 60  # if the remaining runs take longer, a preliminary page is written first


class Status(NamedTuple):
    """The progress of an execution."""

    done: int
    total: int
    seconds_left: float
    activity: str
    clusters: Sequence[tuple[str, Progress]] = ()  # those that run, with their titles
    is_finding: bool = False  # it has only a sentence as its ``activity``, which stays on screen


class _Task(NamedTuple):
    experiment: Experiment
    job: Job


def planned_run(experiment: Experiment, job: Job, title: str = "", *, real: bool) -> PlannedRun:
    scenario, sides = experiment.scenario_of(job, real=real), [experiment.setup.family]
    scenario = replace(scenario, plan=replace(scenario.plan, title=title))
    command = format_reproduce_command(
        "run" if real else "simulate", scenario, sides, str(job.seed)
    )
    is_whole = real or job.steady_ns > 0 or experiment.reads_back_every_seed
    return PlannedRun(
        scenario,
        job.seed,
        sides,
        command,
        real,
        load_only=not is_whole,
        detailed=is_whole,
        key=object(),
        turn=experiment.turn(job),
        needs_idle_machine=experiment.needs_idle_machine,
        needs_steady_disk=True,
        wanted=[limit.name for limit in experiment.setup.limits],
    )


@dataclass
class Execution:
    """Executes the runs that a report lacks, and stores the report after each."""

    page_type: type[Page]
    report: Report
    experiments: Sequence[Experiment]
    options: RunOptions
    folder: Path
    errors: list[str] = field(default_factory=list)
    on_preliminary: Callable[[], None] | None = None  # called once, if the rest takes long
    _announced: set[tuple[int, Limit]] = field(default_factory=set)
    _failed: set[str] = field(default_factory=set)  # the ids of the cases with a failed run
    _done: int = 0
    _is_measuring: bool = False  # also after a busy machine has made the page a simulated one

    def run(self, on_status: Callable[[Status], None]) -> None:
        """Execute all runs. After any exception, the report has those that had finished."""
        report, real = self.report, not self.report.is_simulated
        self._is_measuring = real
        try:
            self._store()
            self._run_all(on_status, real=real)
            if report.was_too_busy:
                report.is_simulated = all(is_simulatable(each.setup) for each in self.experiments)
                report.warnings.append(self._describe_busy_machine())
                if report.is_simulated:
                    self._run_all(on_status, real=False)
            self._find_examples(on_status)
        finally:
            self._store()
        if not (self.errors or self.options.keep_runs):
            delete_cluster_data(self.folder)

    def _store(self) -> None:
        """Store the report with its number of missing runs, so that a killed one can be resumed."""
        self.report.missing = len([*self._missing_runs(real=self._is_measuring)])
        storage.write_report_file(self.folder, self.report, self.page_type.TITLE)

    def _missing_runs(self, *, real: bool) -> Iterator[_Task]:
        page = self.page_type(self.report)
        for each in self.experiments:
            results = page.verdicts_with(each.case).results.values()
            missed = [result.limit for result in results if result.verdict is Verdict.VIOLATED]
            yield from (_Task(each, job) for job in each.missing_runs(real=real, missed=missed))

    def find_help(self, on_status: Callable[[Status], None]) -> None:
        """Try the remedies for the limits that a complete report has missed."""

        def on_trial(activity: str) -> None:
            on_status(Status(self._done, self._done, 0, activity))

        self.report.help = []
        if not (self.errors or self.report.missing):
            for each in self.page_type.find_help(
                self.report, self.experiments, self.options, on_trial
            ):
                self.report.help.append(each)

    def _find_examples(self, on_status: Callable[[Status], None]) -> None:
        examples = self.report.examples = []
        for column, verdicts in enumerate(self.page_type(self.report).column_verdicts):
            # A column's first case has the setup without a change.
            setup = next(each.setup for each in self.experiments if each.case.column == column)
            results = [each for each in verdicts.results.values() if each.unshown_causes]
            if results and is_simulatable(setup):
                on_status(Status(self._done, self._done, 0, "an example of a missed limit"))
                examples += find_examples(column, setup, results)

    def _describe_busy_machine(self) -> str:
        result = "the whole page is simulated" if self.report.is_simulated else "some are missing"
        return f"This machine was too busy for valid measurements, so {result}."

    def _run_all(self, on_status: Callable[[Status], None], *, real: bool) -> None:
        pace = Pace()
        while not (real and self.report.was_too_busy) and (tasks := self._plan_runs(real=real)):
            self._execute(tasks, on_status, pace)

    def _plan_runs(self, *, real: bool) -> dict[PlannedRun, _Task]:
        """Return the missing runs, first those with a steady state, and row by row."""
        tasks = {}
        for experiment, job in self._missing_runs(real=real):
            if experiment.case.id not in self._failed:
                title = f"{self.page_type.TITLE}: {self._name(experiment.case)}"
                tasks[planned_run(experiment, job, title, real=real)] = _Task(experiment, job)
        if real and tasks and (scheduler := self.options.hosts):
            plans = [(run.scenario.plan, run.families) for run in tasks]
            workers = load_addon("hosts.discovery:find_hosts")(scheduler, plans)
            tasks = {place_on_hosts(run, scheduler, workers): task for run, task in tasks.items()}
        return dict(sorted(tasks.items(), key=lambda each: each[0].turn))  # type: ignore[arg-type, return-value]

    def _name(self, case: Case) -> str:
        return f"{self.report.columns[case.column].title}, {case.label}"

    def _execute(
        self, tasks: dict[PlannedRun, _Task], on_status: Callable[[Status], None], pace: Pace
    ) -> None:
        options, waiting = self.options, dict(tasks)
        batch = Batch(self.folder / RUNS, options.workers, serial=options.serial)
        batch.clusters, batch.is_wanted = self.folder / CLUSTERS, waiting.__contains__
        if not options.keep_runs:
            batch.save, batch.writes_all_pages = save_findings, False
        simulated: list[Simulation] = []
        batch.on_simulation = simulated.append
        capacity = Resources() if options.serial else machine_capacity()
        rounds = plan_rounds([run for run in tasks if run.real], {}, capacity)
        cores = usable_cores()
        cores = min(options.workers or cores, cores) if isinstance(options.workers, int) else cores
        running: dict[PlannedRun, Progress] = {}

        def planned_s() -> float:
            return seconds_left(rounds, waiting) + simulation_seconds(waiting, cores)

        def show() -> None:
            name = self._name(next(iter(waiting.values())).experiment.case) if waiting else ""
            columns = self.report.columns
            clusters = [
                (columns[tasks[r].experiment.case.column].title, p) for r, p in running.items()
            ]
            left_s = pace.corrected(planned_s()) + START_S * (not self._done)
            on_status(Status(self._done, self._done + len(waiting), left_s, name, clusters))

        def on_run_progress(run: PlannedRun, progress: Progress) -> None:
            running[run] = progress
            show()

        batch.on_run_progress = on_run_progress
        show()
        since_s, left_s = time.monotonic(), planned_s()
        with closing(batch.attempt([*tasks])) as outcomes:
            for run, outcome in outcomes:
                with interrupts_postponed():
                    running.pop(run, None)
                    waiting.pop(run, None)
                    history = (
                        simulated.pop().histories[tasks[run].experiment.setup.family]
                        if simulated
                        else None
                    )
                    self._record(tasks[run], outcome, history)
                    if run.real and self.report.was_too_busy:
                        waiting.clear()
                    self._store()
                for text in self._new_misses(tasks[run].experiment.case):
                    on_status(Status(0, 0, 0, text, is_finding=True))
                before_s, left_s = left_s, planned_s()
                if left_s < before_s:
                    pace.record(before_s - left_s, time.monotonic() - since_s)
                    since_s = time.monotonic()
                self._publish_early(pace.corrected(left_s))
                show()
        # A lost machine ends the batch, and its remaining runs must not be tried again.
        self._failed.update(task.experiment.case.id for task in waiting.values())

    def _publish_early(self, left_s: float) -> None:
        if self.on_preliminary and left_s > _EARLY_PAGE_S and self.report.is_preliminary:
            publish, self.on_preliminary = self.on_preliminary, None
            publish()

    def _record(self, task: _Task, outcome: Outcome, history: History | None) -> None:
        case = task.experiment.case
        self._done += 1
        if not isinstance(outcome, RunFindings):
            self._fail(case, str(outcome))
            return
        [side], folder = outcome.sides.values(), Path(outcome.folder or "")
        if side.interrupted:
            return
        if problem := side.machine.failure or next(iter(side.problems), ""):
            self._fail(case, f"{problem} ({outcome.again})")
            return
        if side.machine.too_busy and not is_evidence(outcome):
            self.report.was_too_busy = True
            return
        history = history or read_history(folder / side.family)
        limits = self.report.columns[case.column].limits
        run = self.page_type.observe(case, limits, outcome, history, task.job)
        case.add(run)
        if not self.options.keep_runs:
            if not has_failed(outcome):
                delete_node_data(folder)
            compress_run(folder)

    def _new_misses(self, case: Case) -> Iterator[str]:
        """Yield a sentence for each limit that a run of this case was the first to miss."""
        verdicts = self.page_type(self.report).column_verdicts[case.column]
        for limit, result in verdicts.results.items():
            if result.verdict is Verdict.VIOLATED and (case.column, limit) not in self._announced:
                self._announced.add((case.column, limit))
                worst = result.deciding[0]
                name = f'{verdicts.column.title} misses "{describe_limit(limit)}"'
                yield f"{name}: {worst.judgement.figure} {worst.circumstance}."

    def _fail(self, case: Case, error: str) -> None:
        self._failed.add(case.id)
        self.errors.append(f"{case.id}: {error}")
        cause = error.partition("\n")[0]  # the other lines quote a node's log
        self.report.warnings.append(f"A run failed ({self._name(case)}): {cause}")
