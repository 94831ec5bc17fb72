"""Executes the runs of a report that has many: those of a first page, or those of a suite."""

import time
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from pathlib import Path

from replication.analysis.findings import RunFindings, SideFindings
from replication.experiments.batch.capacity import Resources, machine_capacity
from replication.experiments.batch.estimate import START_S, Pace, simulation_seconds
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.report_folder import CLUSTERS, compress_run, delete_node_data
from replication.experiments.batch.rounds import Round, seconds_left
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.batch.saving import Outcome, has_failed, is_evidence
from replication.experiments.batch.workers import WorkerSpec
from replication.report.storage.run_directory import RUNS
from replication.running.runner.execute import Progress, Stage
from replication.util.portability import interrupts_postponed, usable_cores


class ReportExecution(ABC):
    """Executes runs, stores the report after each, and estimates the time that is left.

    A subclass decides which runs are needed, and what becomes of their findings. A run that fails
    adds to ``errors``, and the others continue. The loss of a machine ends the execution.
    """

    def __init__(self, folder: Path, *, serial: bool, keep_runs: bool) -> None:
        self.errors: list[str] = []
        self._folder, self._serial, self._keep_runs = folder, serial, keep_runs
        self._waiting: dict[PlannedRun, None] = {}  # also those that are running
        self._running: dict[PlannedRun, Progress] = {}  # on real processes
        self._done = 0
        self._has_lost_machine = False

        # For the estimate of the remaining time.
        self._cores = usable_cores()  # that simulate
        self._capacity = Resources() if serial else machine_capacity()
        self._rounds: Sequence[Round] = ()
        self._simulation_pace, self._measurement_pace = Pace(), Pace()

    @abstractmethod
    def _add(self, run: PlannedRun, findings: RunFindings) -> None:
        """Add a run that has ended well to the report."""

    @abstractmethod
    def _fail(self, run: PlannedRun, error: str) -> None:
        """Add the error of a run to ``errors`` and to the report."""

    @abstractmethod
    def _postpone(self, run: PlannedRun) -> bool:
        """Leave a run that found the machine too busy for a resume; return False to keep it."""

    @abstractmethod
    def _warn(self, text: str) -> None:
        """Add a sentence about the execution to the report."""

    @abstractmethod
    def _store(self) -> None:
        """Write the state of the report, so that a killed one can be resumed."""

    @abstractmethod
    def _show(self, *, has_news: bool) -> None:
        """Report the progress. Without ``has_news``, only a real cluster has progressed."""

    def _is_too_busy(self, run: PlannedRun, side: SideFindings) -> bool:
        return side.machine.too_busy

    def _open_batch(self, workers: WorkerSpec) -> Batch:
        if isinstance(workers, int) and workers:
            self._cores = min(workers, self._cores)
        batch = Batch(self._folder / RUNS, workers, serial=self._serial)
        batch.clusters, batch.is_wanted = self._folder / CLUSTERS, self._waiting.__contains__
        batch.on_run_progress = self._on_run_progress
        return batch

    def _on_run_progress(self, run: PlannedRun, progress: Progress) -> None:
        if progress.stage is Stage.STARTING:  # a round that is repeated has not been recorded
            self._running = {r: p for r, p in self._running.items() if p.stage is not Stage.DONE}
        self._running[run] = progress
        self._show(has_news=False)

    def _execute(self, batch: Batch, runs: Sequence[PlannedRun]) -> None:
        """Execute runs that are all measured, or all simulated."""
        is_real = any(run.real for run in runs)
        pace = self._measurement_pace if is_real else self._simulation_pace
        since_s, left_s = time.monotonic(), sum(self._planned_seconds(runs))
        with closing(batch.attempt(runs)) as outcomes:
            for group in self._group_pairs(outcomes):
                was_busy = any(self._was_too_busy(*each) for each in group.items())
                with interrupts_postponed():
                    for run, outcome in group.items():
                        self._running.pop(run, None)
                        self._record(run, outcome, was_busy=was_busy)
                # The estimate falls when a round has ended, but also when runs are postponed.
                before_s, left_s = left_s, sum(self._planned_seconds(runs))
                if left_s < before_s and not was_busy:
                    pace.record(before_s - left_s, time.monotonic() - since_s)
                    since_s = time.monotonic()
                self._show(has_news=True)
        self._running = {}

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

    def _was_too_busy(self, run: PlannedRun, outcome: Outcome) -> bool:
        sides = () if isinstance(outcome, Exception) else outcome.sides.values()
        return any(self._is_too_busy(run, side) for side in sides)

    def _record(self, run: PlannedRun, outcome: Outcome, *, was_busy: bool) -> None:
        finished = None
        if isinstance(outcome, Exception):
            self._fail(run, str(outcome))
        else:
            [side] = outcome.sides.values()
            if side.interrupted:
                return
            if side.machine.failure:
                self._has_lost_machine = True
                self._warn(f"The suite ended early: {side.machine.failure}.")
                return
            if side.problems:
                self._fail(run, f"{side.problems[0]} ({outcome.again})")
            else:
                finished = outcome
                if not (was_busy and not is_evidence(outcome) and self._postpone(run)):
                    self._add(run, outcome)
        self._waiting.pop(run, None)
        self._done += 1
        self._store()
        if finished and not self._keep_runs:
            folder = Path(finished.folder or "")
            if not has_failed(finished):
                delete_node_data(folder)
            compress_run(folder)

    def _planned_seconds(self, runs: Iterable[PlannedRun]) -> tuple[float, float]:
        """Return the first estimate for the simulations and the measurements that still wait."""
        waiting = {run for run in runs if run in self._waiting}
        return simulation_seconds(waiting, self._cores), seconds_left(self._rounds, waiting)

    def _seconds_left(self, runs: Sequence[PlannedRun]) -> tuple[float, float]:
        """Return those two times, corrected by the pace of the runs so far."""
        simulations_s, measurements_s = self._planned_seconds(runs)
        if runs and not self._done:
            simulations_s += START_S
        return (
            self._simulation_pace.corrected(simulations_s),
            self._measurement_pace.corrected(measurements_s),
        )
