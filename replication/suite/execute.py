"""Runs the cases of a suite: first on real processes, then the simulations on all cores.

Only the simulations that a first page needs run before the measurements.
"""

import time
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

from replication.analysis.findings import RunFindings
from replication.batch.capacity import Resources, machine_capacity
from replication.batch.estimate import START_S, Pace, format_estimate, simulation_seconds
from replication.batch.execute import Batch
from replication.batch.report_folder import (
    CLUSTERS,
    compress_run,
    delete_cluster_data,
    delete_node_data,
    save_findings,
)
from replication.batch.rounds import seconds_left
from replication.batch.runs import (
    PlannedRun,
)
from replication.batch.saving import Outcome, is_evidence
from replication.batch.workers import WorkerSpec
from replication.checker.findings import Verdict
from replication.report.storage import run_directory
from replication.runner.execute import Progress, Stage
from replication.suite.folder import write_first_page
from replication.suite.planner.cases import Case
from replication.suite.results import RUNS, Results, Role, write_results
from replication.suite.schedule import Schedule
from replication.util.portability import interrupts_postponed, usable_cores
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
    first_page: Path | None = None  # the report, if it has been written before the last run

    def seconds_left(self) -> float:
        """Estimate the remaining time."""
        return self.simulated_seconds_left + self.real_seconds_left

    @property
    def time_left(self) -> str:
        """The estimate as text: "45 s" or "12 min"."""
        return format_estimate(self.seconds_left())


class Execution:
    """Executes the runs that ``results`` lacks, and updates ``suite.json`` after each.

    If the machine is too busy for a valid measurement of even one cluster, the remaining
    measurements are left for ``--resume``. Simulations stand in for them, except for throughputs.
    Only the other experiments of a system that cannot be simulated are still measured.

    A run that fails adds to ``errors``, and the others continue. The loss of a machine ends the
    execution.
    """

    def __init__(self, schedule: Schedule, results: Results, folder: Path) -> None:
        self.errors: list[str] = []
        self._schedule, self._results, self._folder = schedule, results, folder
        self._waiting = dict.fromkeys([*schedule.measurements, *schedule.simulations])
        self._running: dict[PlannedRun, Progress] = {}
        self._finished: dict[Hashable, RunFindings] = {}  # before the suite was resumed
        self._positions: dict[str, tuple[bool, int, int]] = {}  # by the name of the run's folder
        self._fallbacks = set(filter(schedule.is_fallback, schedule.simulations))
        self._postponed: set[PlannedRun] = set()  # measurements for which the machine was too busy
        self._has_lost_machine = False
        self._first_page: Path | None = None
        self._early = (
            schedule.simulations_before_measurements() if results.suite.has_first_page else []
        )

        # The estimate of the remaining time.
        self._done = 0
        self._cores = usable_cores()  # that simulate
        capacity = Resources() if results.request.serial else machine_capacity()
        self._expected_rounds = schedule.rounds(capacity)
        self._simulation_pace, self._measurement_pace = Pace(), Pace()

    def resume(self) -> None:
        """Read the findings of the runs that have already finished, and write ``suite.json``."""
        for run, key in self._schedule.keys.items():
            # The first page may have stored a shared control run under another of its cases.
            keys = (key._replace(case_id=case.id) for case in self._schedule.served_cases(run))
            if name := next(filter(None, (self._results.finished.get(str(k)) for k in keys)), ""):
                self._finished[key] = run_directory.read_findings(self._folder / RUNS / name)
                self._add(run, name, self._finished[key])
                self._skip([run])
        self._store()

    def run(self, workers: WorkerSpec, on_progress: Callable[[SuiteProgress], None]) -> None:
        """Execute all runs. After any exception, the results have those that had finished."""
        self._results.is_running = True
        try:
            self._run(workers, on_progress)
        finally:
            self._results.is_running = False

    def _run(self, workers: WorkerSpec, on_progress: Callable[[SuiteProgress], None]) -> None:
        is_small = sum(not run.real for run in self._schedule.keys) <= SIMULATIONS_WITH_FILES_MAX
        is_first_page = self._results.remainder is not None  # of a large built-in report
        batch = Batch(self._folder / RUNS, workers, finished=self._finished)
        if (is_first_page or not is_small) and not self._results.request.keep_runs:
            batch.save, batch.saves_all_histories = save_findings, False
            batch.writes_all_pages = False

        batch.serial, batch.clusters = self._results.request.serial, self._folder / CLUSTERS
        if isinstance(workers, int) and workers:
            self._cores = min(workers, self._cores)
        batch.is_wanted = self._waiting.__contains__
        latest = self.progress()

        def on_run_progress(run: PlannedRun, progress: Progress) -> None:
            if progress.stage is Stage.STARTING:  # a round that is repeated has not been recorded
                self._running = {
                    r: p for r, p in self._running.items() if p.stage is not Stage.DONE
                }
            self._running[run] = progress
            on_progress(replace(latest, activity=self._activity(), running=self._running_cases()))

        def execute(runs: Sequence[PlannedRun], pace: Pace) -> None:
            nonlocal latest
            wanted = [run for run in runs if run in self._waiting or run.key in self._finished]
            since_s, left_s = time.monotonic(), self._planned_seconds(wanted)
            with closing(batch.attempt(wanted)) as outcomes:
                for group in self._group_pairs(outcomes):
                    with interrupts_postponed():
                        for run, outcome in group.items():
                            self._running.pop(run, None)
                            self._record(run, outcome, was_busy=_was_too_busy(group))
                        self._write_first_page_if_ready()
                    # The estimate falls when a round has ended, but also when runs are skipped.
                    before_s, left_s = left_s, self._planned_seconds(wanted)
                    is_given_up = bool(self._postponed) and pace is self._measurement_pace
                    if left_s < before_s and not is_given_up:
                        pace.record(before_s - left_s, time.monotonic() - since_s)
                        since_s = time.monotonic()
                    on_progress(latest := self.progress())

        batch.on_run_progress = on_run_progress
        on_progress(latest)
        if self._early:
            execute(self._early, self._simulation_pace)
        execute(self._schedule.measurements, self._measurement_pace)
        self._running = {}
        needs_evidence = self.errors or self._results.verdict is Verdict.VIOLATED
        if not (needs_evidence or self._results.request.keep_runs):
            delete_cluster_data(self._folder)
        if self._has_lost_machine:
            return
        if not self._needs_fallbacks():
            self._skip([*self._fallbacks])
        self._fallbacks = set()
        self._store()
        on_progress(self.progress())
        execute(self._schedule.simulations, self._simulation_pace)

    def _group_pairs(
        self, outcomes: Iterable[tuple[PlannedRun, Outcome]]
    ) -> Iterator[dict[PlannedRun, Outcome]]:
        """Yield each run by itself, but the two measurements of a pair in slices together.

        Those took turns on the same machine, so if it was too busy for one, neither is valid.
        """
        group: dict[PlannedRun, Outcome] = {}
        for run, outcome in outcomes:
            group[run] = outcome
            partners = (other for other in self._waiting if other.turn == run.turn)
            is_paired = run.real and run.scenario.plan.slices is not None
            if not is_paired or all(other in group for other in partners):
                yield group
                group = {}
        if group:
            yield group

    def _write_first_page_if_ready(self) -> None:
        """Write the page once, as soon as only other experiments remain to be run."""
        if self._first_page or not self._results.suite.has_first_page:
            return
        left = self._runs_left()
        if left and not any(map(self._schedule.is_for_main_chart, left)):
            write_first_page(self._folder, self._results)
            self._first_page = self._folder / run_directory.PAGE

    def _needs_fallbacks(self) -> bool:
        """Return whether a measurement is missing for which a simulation can stand in.

        All cases are then simulated, because a table does not mix measured and simulated runs.
        """
        return any(
            self._schedule.case(run).simulate and str(run.key) not in self._results.finished
            for run in self._schedule.measurements
        )

    def _record(self, run: PlannedRun, outcome: Outcome, *, was_busy: bool) -> None:
        case, results = self._schedule.case(run), self._results
        if isinstance(outcome, Exception):
            self._fail(case, str(outcome))
        elif (side := outcome.sides[case.family]).interrupted:
            return
        elif side.machine.failure:
            self._has_lost_machine = True
            text = f"The suite ended early: {side.machine.failure}."
            results.notes.append(Note("ended-early", text))
            return
        elif side.problems:
            self._fail(case, f"{side.problems[0]} ({outcome.again})")
        elif was_busy and self._may_postpone(run) and not is_evidence(outcome):
            self._postpone_measurements(run)
        else:
            self._add(run, Path(outcome.folder or "").name, outcome)
        self._skip([run])
        self._done += 1
        self._store()
        if not (isinstance(outcome, Exception) or side.problems or results.request.keep_runs):
            folder = Path(outcome.folder or "")
            if side.verdict is not Verdict.VIOLATED:
                delete_node_data(folder)
            compress_run(folder)

    def _may_postpone(self, run: PlannedRun) -> bool:
        """Return whether a run is a measurement that is dropped if the machine is too busy."""
        case = self._schedule.case(run)
        return run.real and (case.simulate or case.saturates)

    def _postpone_measurements(self, busy: PlannedRun) -> None:
        """Leave ``busy``, and all later measurements that need an idle machine, for a resume."""
        runs = [busy, *filter(self._may_postpone, self._waiting)]
        cases = [self._schedule.case(run) for run in runs]
        if not self._postponed:
            self._results.notes.append(_busy_note(cases))
        self._postponed.update(runs)
        self._skip(runs)
        for case in cases:
            if case.saturates:
                self._results.set_unavailable(case.id, "the machine was too busy")

    def _fail(self, case: Case, error: str) -> None:
        self.errors.append(f"{case.id}: {error}")
        cause = error.partition("\n")[0]  # the other lines quote a node's log
        self._results.notes.append(Note("problem", f"A run of {case.system} failed: {cause}"))
        self._results.set_unavailable(case.id, f"the run failed: {cause}")

    def _add(self, run: PlannedRun, name: str, findings: RunFindings) -> None:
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
        simulations_s = simulation_seconds(left, self._cores)
        measurements_s = seconds_left(self._expected_rounds, self._waiting)
        if left and not self._done:
            simulations_s += START_S
        keys = (self._schedule.keys[run] for run in left)
        pending = {key.case_id for key in keys if not key.control}
        return SuiteProgress(
            self._activity(),
            self._done,
            total=self._done + len(left),
            simulated_seconds_left=self._simulation_pace.corrected(simulations_s),
            real_seconds_left=self._measurement_pace.corrected(measurements_s),
            pending=pending,
            running=self._running_cases(),
            first_page=self._first_page,
        )

    def _planned_seconds(self, runs: Sequence[PlannedRun]) -> float:
        """Return the first estimate for those of ``runs`` that have not finished."""
        waiting = {run for run in runs if run in self._waiting}
        measurements_s = seconds_left(self._expected_rounds, waiting)
        return measurements_s + simulation_seconds(waiting, self._cores)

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
        if any(run in self._waiting for run in self._early):
            return []
        if running := [run for run, each in self._running.items() if each.stage is not Stage.DONE]:
            return [run for run in self._schedule.measurements if run in running]
        for each in self._expected_rounds:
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


def _was_too_busy(group: Mapping[PlannedRun, Outcome]) -> bool:
    for run, outcome in group.items():
        for side in () if isinstance(outcome, Exception) else outcome.sides.values():
            if side.machine.is_disturbed if run.needs_idle_machine else side.machine.too_busy:
                return True
    return False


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
