"""Runs the cases of a suite: first on real processes, then the simulations on all cores."""

from collections.abc import Callable, Hashable, Sequence, Set
from dataclasses import dataclass, replace
from pathlib import Path

from replication.analysis.findings import RunFindings, SideFindings
from replication.checker.findings import Verdict
from replication.experiments.batch.estimate import format_estimate
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.report_execution import ReportExecution
from replication.experiments.batch.report_folder import (
    delete_cluster_data,
    save_findings,
)
from replication.experiments.batch.runs import (
    PlannedRun,
)
from replication.experiments.batch.workers import WorkerSpec
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.results import RUNS, Results, Role, write_results
from replication.experiments.suite.schedule import Schedule
from replication.report.storage import run_directory
from replication.running.runner.execute import Progress, Stage
from replication.wording.notes import Note

TOO_BUSY = "too-busy"  # the kind of a note
SIMULATIONS_WITH_FILES_MAX = 20  # in a larger suite, simulated runs keep only their findings


@dataclass(frozen=True, slots=True)
class SuiteProgress:
    """The state of a suite's execution after a run has finished, or a real one has progressed."""

    activity: str  # what is running, or runs next
    done: int  # number of finished runs, since the suite was started or resumed
    total: int
    simulated_seconds_left: float
    real_seconds_left: float
    pending: Set[str] = frozenset()  # the cases that wait for a run other than a control run
    running: Sequence[tuple[str, Progress]] = ()  # the case id and the progress of each cluster

    def seconds_left(self) -> float:
        """Estimate the remaining time."""
        return self.simulated_seconds_left + self.real_seconds_left

    @property
    def time_left(self) -> str:
        """The estimate as text: "45 s" or "12 min"."""
        return format_estimate(self.seconds_left())


class Execution(ReportExecution):
    """Executes the runs that ``results`` lacks, and updates ``suite.json`` after each.

    If the machine is too busy for a valid measurement of even one cluster, the remaining
    measurements are left for ``--resume``. Simulations stand in for them, except for throughputs.
    Only the other experiments of a system that cannot be simulated are still measured.
    """

    def __init__(self, schedule: Schedule, results: Results, folder: Path) -> None:
        request = results.request
        super().__init__(folder, serial=request.serial, keep_runs=request.keep_runs)
        self._schedule, self._results = schedule, results
        self._waiting.update(dict.fromkeys([*schedule.measurements, *schedule.simulations]))
        self._rounds = schedule.rounds(self._capacity)
        self._finished: dict[Hashable, RunFindings] = {}  # before the suite was resumed
        self._positions: dict[str, tuple[bool, int, int]] = {}  # by the name of the run's folder
        self._fallbacks = set(filter(schedule.is_fallback, schedule.simulations))
        self._postponed: set[PlannedRun] = set()  # measurements for which the machine was too busy
        self._on_progress: Callable[[SuiteProgress], None] = lambda _: None
        self._latest: SuiteProgress | None = None

    def resume(self) -> None:
        """Read the findings of the runs that have already finished, and write ``suite.json``."""
        for run, key in self._schedule.keys.items():
            # The first page may have stored a shared control run under another of its cases.
            keys = (key._replace(case_id=case.id) for case in self._schedule.served_cases(run))
            if name := next(filter(None, (self._results.finished.get(str(k)) for k in keys)), ""):
                self._finished[key] = run_directory.read_findings(self._folder / RUNS / name)
                self._add_named(run, name, self._finished[key])
                self._skip([run])
        self._store()

    def run(self, workers: WorkerSpec, on_progress: Callable[[SuiteProgress], None]) -> None:
        """Execute all runs. After any exception, the results have those that had finished."""
        self._results.is_running, self._on_progress = True, on_progress
        try:
            self._run(self._open_batch(workers))
        finally:
            self._results.is_running = False

    def _run(self, batch: Batch) -> None:
        batch.finished = self._finished
        is_small = sum(not run.real for run in self._schedule.keys) <= SIMULATIONS_WITH_FILES_MAX
        if not (is_small or self._keep_runs):
            batch.save, batch.saves_all_histories = save_findings, False
            batch.writes_all_pages = False
        self._show(has_news=True)
        self._execute(batch, self._wanted(self._schedule.measurements))
        if not (self.errors or self._results.verdict is Verdict.VIOLATED or self._keep_runs):
            delete_cluster_data(self._folder)
        if self._has_lost_machine:
            return
        if not self._needs_fallbacks():
            self._skip([*self._fallbacks])
        self._fallbacks = set()
        self._store()
        self._show(has_news=True)
        self._execute(batch, self._wanted(self._schedule.simulations))

    def _wanted(self, runs: Sequence[PlannedRun]) -> list[PlannedRun]:
        """Return the runs that wait, and the finished ones whose targets the others may need."""
        return [run for run in runs if run in self._waiting or run.key in self._finished]

    def _show(self, *, has_news: bool) -> None:
        if has_news or self._latest is None:
            self._latest = self.progress()
        running = self._running_cases()
        self._on_progress(replace(self._latest, activity=self._activity(), running=running))

    def _needs_fallbacks(self) -> bool:
        """Return whether a measurement is missing for which a simulation can stand in.

        All cases are then simulated, because a table does not mix measured and simulated runs.
        """
        return any(
            self._schedule.case(run).simulate and str(run.key) not in self._results.finished
            for run in self._schedule.measurements
        )

    def _may_postpone(self, run: PlannedRun) -> bool:
        """Return whether a run is a measurement that is dropped if the machine is too busy."""
        case = self._schedule.case(run)
        return run.real and (case.simulate or case.saturates)

    def _is_too_busy(self, run: PlannedRun, side: SideFindings) -> bool:
        return side.machine.is_disturbed if run.needs_idle_machine else side.machine.too_busy

    def _postpone(self, run: PlannedRun) -> bool:
        """Leave a run, and all later measurements that need an idle machine, for a resume."""
        if not self._may_postpone(run):
            return False
        runs = [run, *filter(self._may_postpone, self._waiting)]
        cases = [self._schedule.case(each) for each in runs]
        if not self._postponed:
            self._results.notes.append(_busy_note(cases))
        self._postponed.update(runs)
        self._skip(runs)
        for case in cases:
            if case.saturates:
                self._results.set_unavailable(case.id, "the machine was too busy")
        return True

    def _warn(self, text: str) -> None:
        self._results.notes.append(Note("ended-early", text))

    def _fail(self, run: PlannedRun, error: str) -> None:
        case = self._schedule.case(run)
        self.errors.append(f"{case.id}: {error}")
        cause = error.partition("\n")[0]  # the other lines quote a node's log
        self._results.notes.append(Note("problem", f"A run of {case.system} failed: {cause}"))
        self._results.set_unavailable(case.id, f"the run failed: {cause}")

    def _add(self, run: PlannedRun, findings: RunFindings) -> None:
        self._add_named(run, Path(findings.folder or "").name, findings)

    def _add_named(self, run: PlannedRun, name: str, findings: RunFindings) -> None:
        """Add a run to its cases, in the order of the seeds and the choices."""
        key = self._schedule.keys[run]
        role: Role = "controls" if key.control else "measured" if key.real else "simulated"
        self._positions[name] = key.real, key.seed, key.choice
        for served in self._schedule.served_cases(run):
            if served.measure if key.real else served.simulate:
                others = self._results.cases[served.id].runs.get(role, ())
                position = sum(self._positions[other] < self._positions[name] for other in others)
                self._results.add_run(served.id, role, name, findings, position)
        self._results.finished[str(key)] = name
        self._postponed.discard(run)  # it had already run, next to the one that was too busy

    def _skip(self, runs: Sequence[PlannedRun]) -> None:
        for run in runs:
            self._waiting.pop(run, None)

    def _runs_left(self) -> list[PlannedRun]:
        return [run for run in self._waiting if self._postponed or run not in self._fallbacks]

    def _store(self) -> None:
        self._results.missing = len(self._runs_left()) + len(self._postponed) + len(self.errors)
        write_results(self._folder, self._results)

    def progress(self) -> SuiteProgress:
        """Return the current state, with an estimate of the remaining time."""
        left = self._runs_left()
        simulations_s, measurements_s = self._seconds_left(left)
        keys = (self._schedule.keys[run] for run in left)
        pending = {key.case_id for key in keys if not key.control}
        return SuiteProgress(
            self._activity(),
            self._done,
            total=self._done + len(left),
            simulated_seconds_left=simulations_s,
            real_seconds_left=measurements_s,
            pending=pending,
            running=self._running_cases(),
        )

    def _activity(self) -> str:
        """Name the experiments that are running, or else those that run next."""
        systems: dict[str, dict[str, None]] = {}
        for run in self._current_measurements():
            systems.setdefault(self._name(run), {})[self._schedule.case(run).system] = None
        if systems:
            parts = (f"{name} on {' and '.join(titles)}" for name, titles in systems.items())
            return f"measuring {', '.join(parts)}"
        # Simulations begin in the order of the schedule, so the first unfinished one is running.
        run_left = next((run for run in self._runs_left() if not run.real), None)
        return f"simulating {self._name(run_left)}" if run_left else "writing the report"

    def _current_measurements(self) -> list[PlannedRun]:
        """Return the runs on real processes that are under way, or else those of the next round.

        The rounds are not in the order of the schedule if they share database clusters.
        """
        if running := [run for run, each in self._running.items() if each.stage is not Stage.DONE]:
            return [run for run in self._schedule.measurements if run in running]
        for each in self._rounds:
            if runs := [r for r in each.runs if r in self._waiting and r not in self._running]:
                return runs
        return []

    def _name(self, run: PlannedRun) -> str:
        experiment = self._schedule.case(run).experiment
        return (
            f"the control run of {experiment}" if self._schedule.keys[run].control else experiment
        )

    def _running_cases(self) -> list[tuple[str, Progress]]:
        runs = (run for run in self._schedule.measurements if run in self._running)
        return [(self._schedule.case(run).id, self._running[run]) for run in runs]


def _busy_note(postponed: Sequence[Case]) -> Note:
    """Return the warning for a suite whose ``postponed`` cases could not be measured."""
    sentences = ["This machine was too busy for valid measurements."]
    if any(case.simulate for case in postponed):
        sentences.append("A table that lacks a measurement is wholly simulated, or has gaps.")
    if any(case.saturates for case in postponed):
        sentences.append("A throughput that was not measured is left out.")
    sentences.append(
        "Finish the report when the machine is idle, or use replication simulate, which does not "
        "depend on its load."
    )
    return Note(TOO_BUSY, " ".join(sentences))
