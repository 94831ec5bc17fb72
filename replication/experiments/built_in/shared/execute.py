"""Executes the runs of a report, until no case needs another one.

The runs of one row are measured at the same time, as far as they fit. If the machine is too busy,
the remaining measurements are left for ``--resume``, and the whole page is simulated instead.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from replication.analysis.findings import RunFindings
from replication.backends.registry import load_addon
from replication.checker.findings import Verdict
from replication.experiments.batch.execute import Simulation
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.report_execution import ReportExecution
from replication.experiments.batch.report_folder import (
    delete_cluster_data,
    save_findings,
)
from replication.experiments.batch.rounds import plan_rounds
from replication.experiments.batch.runs import PlannedRun, format_reproduce_command, place_on_hosts
from replication.experiments.built_in.shared import storage
from replication.experiments.built_in.shared.examples import find_examples
from replication.experiments.built_in.shared.frame import Page
from replication.experiments.built_in.shared.limits import describe_limit
from replication.experiments.built_in.shared.planning import is_simulatable
from replication.experiments.built_in.shared.records import Case, Job, Limit, Report
from replication.experiments.built_in.shared.timing import Experiment
from replication.history.files import read_history
from replication.running.runner.execute import Progress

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
    is_whole = real or experiment.reads_back(job)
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


class Execution(ReportExecution):
    """Executes the runs that a first page lacks."""

    def __init__(
        self,
        page_type: type[Page],
        report: Report,
        experiments: Sequence[Experiment],
        options: RunOptions,
        folder: Path,
    ) -> None:
        super().__init__(folder, serial=options.serial, keep_runs=options.keep_runs)
        self.page_type, self.report = page_type, report
        self.experiments, self.options = experiments, options
        self.on_preliminary: Callable[[], None] | None = None  # called once, if the rest takes long
        self._on_status: Callable[[Status], None] = lambda _: None
        self._tasks: dict[PlannedRun, _Task] = {}
        self._simulated: list[Simulation] = []  # the latest one, which has its history
        self._announced: set[tuple[int, Limit]] = set()
        self._failed: set[str] = set()  # the ids of the cases with a failed run
        # This stays true after a busy machine has made the page a simulated one.
        self._is_measuring = not report.is_simulated

    def run(self, on_status: Callable[[Status], None]) -> None:
        """Execute all runs. After any exception, the report has those that had finished."""
        report, self._on_status = self.report, on_status
        try:
            self._store()
            self._run_all(real=self._is_measuring)
            if report.was_too_busy:
                report.is_simulated = all(is_simulatable(each.setup) for each in self.experiments)
                report.warnings.append(self._describe_busy_machine())
                if report.is_simulated:
                    self._run_all(real=False)
            self._find_examples(on_status)
        finally:
            self._store()
        if not (self.errors or self.options.keep_runs):
            delete_cluster_data(self._folder)

    def _store(self) -> None:
        self.report.missing = len([*self._missing_runs(real=self._is_measuring)])
        storage.write_report_file(self._folder, self.report, self.page_type.TITLE)

    def _missing_runs(self, *, real: bool) -> Iterator[_Task]:
        page = self.page_type(self.report)
        for each in self.experiments:
            missed = page.missed_limits(each.case)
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

    def _run_all(self, *, real: bool) -> None:
        while not (self._has_lost_machine or (real and self.report.was_too_busy)):
            self._tasks = self._plan_runs(real=real)
            if not self._tasks:
                return
            self._waiting.update(dict.fromkeys(self._tasks))
            self._rounds = plan_rounds([r for r in self._tasks if r.real], {}, self._capacity)
            batch = self._open_batch(self.options.workers)
            batch.on_simulation = self._simulated.append
            if not self._keep_runs:
                batch.save, batch.writes_all_pages = save_findings, False
            self._show(has_news=False)
            self._execute(batch, [*self._tasks])
            # The batch has given up any run that still waits, so that is not planned again.
            self._failed.update(self._tasks[run].experiment.case.id for run in self._waiting)
            self._waiting.clear()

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

    def _show(self, *, has_news: bool) -> None:
        left_s = sum(self._seconds_left([*self._waiting]))
        if has_news:
            for text in self._new_misses():
                self._on_status(Status(0, 0, 0, text, is_finding=True))
            if self.on_preliminary and left_s > _EARLY_PAGE_S and self.report.is_preliminary:
                publish, self.on_preliminary = self.on_preliminary, None
                publish()
        cases = {run: self._tasks[run].experiment.case for run in (*self._waiting, *self._running)}
        name = self._name(next(iter(cases.values()))) if self._waiting else ""
        clusters = [
            (self.report.columns[cases[r].column].title, p) for r, p in self._running.items()
        ]
        self._on_status(Status(self._done, self._done + len(self._waiting), left_s, name, clusters))

    def _add(self, run: PlannedRun, findings: RunFindings) -> None:
        experiment, job = self._tasks[run]
        case, family = experiment.case, experiment.setup.family
        if self._simulated:
            history = self._simulated[-1].histories[family]
            self._simulated.clear()
        else:
            history = read_history(Path(findings.folder or "", family))
        limits = self.report.columns[case.column].limits
        case.add(self.page_type.observe(case, limits, findings, history, job))

    def _postpone(self, run: PlannedRun) -> bool:
        self.report.was_too_busy = True
        self._waiting.clear()
        return True

    def _warn(self, text: str) -> None:
        self.report.warnings.append(text)

    def _new_misses(self) -> Iterator[str]:
        """Yield a sentence for each limit that the latest run was the first to miss."""
        for column, verdicts in enumerate(self.page_type(self.report).column_verdicts):
            for limit, result in verdicts.results.items():
                if result.verdict is Verdict.VIOLATED and (column, limit) not in self._announced:
                    self._announced.add((column, limit))
                    worst = result.deciding[0]
                    name = f'{verdicts.column.title} misses "{describe_limit(limit)}"'
                    yield f"{name}: {worst.judgement.figure} {worst.circumstance}."

    def _fail(self, run: PlannedRun, error: str) -> None:
        case = self._tasks[run].experiment.case
        self._failed.add(case.id)
        self.errors.append(f"{case.id}: {error}")
        cause = error.partition("\n")[0]  # the other lines quote a node's log
        self._warn(f"A run failed ({self._name(case)}): {cause}")
