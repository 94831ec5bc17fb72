"""Executes planned runs: simulations on workers, and real clusters side by side."""

from collections.abc import Callable, Generator, Hashable, Mapping, Sequence
from concurrent.futures import Future
from contextlib import AbstractContextManager, closing, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NoReturn

from replication.analysis.analyse import RunHeader, combine_sides
from replication.analysis.findings import RunFindings, SideFindings
from replication.errors import ReplicationError
from replication.experiments.batch.forked_sides import can_fork_sides, simulate_forked
from replication.experiments.batch.runs import (
    FaultTargets,
    PlannedRun,
    pin_fault_targets,
    target_sources,
)
from replication.experiments.batch.saving import (
    Outcome,
    analyse_histories,
    as_outcome,
    has_failed,
    write_reports,
)
from replication.experiments.batch.sharing import Sweep
from replication.experiments.batch.workers import Workers, WorkerSpec, first_finished, open_workers
from replication.experiments.replay.rerun import add_trace_to_report
from replication.history import History
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.report.storage import run_directory
from replication.report.storage.jobs import creating_runs
from replication.report.storage.run_contents import record_node_files
from replication.report.storage.run_file import installed_versions, make_folder, make_header
from replication.running.runner.disk_space import save_histories
from replication.running.runner.execute import Progress, ProgressCallback
from replication.running.simulation.execute import simulate, simulate_both
from replication.running.simulation.sides import (
    check_plan_supported,
    execute_sides,
    uses_external_program,
)
from replication.util.portability import require_linux

_JOBS_PER_WORKER = 2  # one waits, so that the worker is busy while this process saves a run


@dataclass(frozen=True, slots=True)
class Simulation:
    """A finished simulation that has no folder yet."""

    plan: Plan
    header: RunHeader
    histories: Mapping[Family, History]
    findings: RunFindings

    @property
    def has_failed(self) -> bool:
        """Whether a side had an error or violated a guarantee."""
        return has_failed(self.findings)

    def save(self, runs: Path, *, pages: bool = True) -> None:
        """Write the histories and the reports into a new folder below ``runs``."""
        folder = make_folder(self.plan, self.header, runs)
        save_histories(self.histories.values(), folder)
        write_reports(folder, self.findings, pages=pages)


@dataclass(slots=True)
class Batch:
    """Executes runs, and gives each a folder below ``runs``; if that is None, nothing is written.

    ``workers`` is a process count (default: one per core), the address of a Dask scheduler, or a
    pool that is already open.
    """

    runs: Path | None
    workers: WorkerSpec | Workers = None
    on_progress: ProgressCallback | None = None  # within a run on real processes
    save: Callable[[Simulation, Path], None] = Simulation.save
    finished: Mapping[Hashable, RunFindings] = field(default_factory=dict)  # skipped, by their key
    # If false, ``save`` gets histories only if the run has failed: a worker is slow to send them.
    saves_all_histories: bool = True
    # If false, a measured run gets pages only if it has failed: the next round waits for them.
    writes_all_pages: bool = True
    serial: bool = False  # real clusters run one at a time, and none is reused
    clusters: Path | None = None  # the folder for clusters that runs share; None: they share none
    on_run_progress: Callable[[PlannedRun, Progress], None] | None = None  # like ``on_progress``
    is_wanted: Callable[[PlannedRun], bool] = lambda run: True  # asked before a real run begins
    on_simulation: Callable[[Simulation], None] | None = None  # gets each with its histories
    on_start: Callable[[], None] = lambda: None  # once the runs are known to be possible
    _fault_targets: dict[Hashable, FaultTargets] = field(default_factory=dict, init=False)

    def execute_one(self, run: PlannedRun) -> RunFindings:
        """Return the findings of one run, even if it was interrupted.

        A simulation that fails is replayed, to add a trace to its report. For many runs that would
        triple the cost.
        """
        with closing(self.execute([run])) as outcomes:
            _, findings = next(outcomes)
            if findings.folder and not run.real:
                add_trace_to_report(Path(findings.folder), findings)
        return findings

    def execute_sweep(
        self, planned: Sequence[PlannedRun], on_finished: Callable[[], None] = lambda: None
    ) -> tuple[list[RunFindings], bool]:
        """Return the findings of the runs of a sweep in its order, and whether Ctrl-C ended it.

        Every variant has all of its sides, also those that it shares. Raises KeyboardInterrupt only
        if no run had finished.
        """
        sweep, interrupted = Sweep(planned, self.runs), False
        with nullcontext() if self.runs is None else creating_runs(self.runs):
            if len(planned) == 1:
                sweep.add(planned[0], self.execute_one(planned[0]))
                return sweep.finish(), False
            try:
                with closing(replace(self, save=_save_in_sweep).execute(planned)) as outcomes:
                    for run, findings in outcomes:
                        sweep.add(run, findings)
                        on_finished()
            except KeyboardInterrupt:
                interrupted = True
            if not (finished := sweep.finish()) and interrupted:
                raise KeyboardInterrupt
        return finished, interrupted

    def execute(
        self, planned: Sequence[PlannedRun]
    ) -> Generator[tuple[PlannedRun, RunFindings], None, None]:
        """Yield what ``attempt`` does, but raise the error of the first run that fails."""
        with closing(self.attempt(planned)) as outcomes:
            for run, outcome in outcomes:
                if isinstance(outcome, Exception):
                    raise outcome
                yield run, outcome

    def attempt(
        self, planned: Sequence[PlannedRun], *, isolated: int = 0
    ) -> Generator[tuple[PlannedRun, Outcome], None, None]:
        """Yield each run with its findings or its error, as soon as it has ended and is saved.

        Real clusters run at the same time as far as the machine has room, and before the
        simulations. With ``isolated``, that many runs execute at once instead, each in a new
        process and independently of the others.

        Raises KeyboardInterrupt after yielding the runs that were interrupted. A full disk is
        raised too. A run that lost a machine is the last. Any early end stops the runs in progress.
        """
        sources = target_sources(planned)
        for run in [run for run in sources.values() if run.key in self.finished]:
            self._note_fault_targets(sources.pop(run.group), self.finished[run.key])
        waiting = [run for run in planned if run.key not in self.finished]
        real = [run for run in waiting if run.real and not isolated]
        others = [run for run in waiting if isolated or not run.real]
        workers = self._open_workers(others, isolated)
        with nullcontext() if self.runs is None else creating_runs(self.runs), workers as pool:
            self.on_start()
            for outcomes in self._measure(real, sources), self._distribute(others, sources, pool):
                with closing(outcomes):
                    for run, outcome in outcomes:
                        if sources.get(run.group) is run:
                            self._note_fault_targets(sources.pop(run.group), outcome)
                        yield run, outcome
                        if any(side.machine.failure for side in _sides(outcome)):
                            return

    def _measure(
        self, planned: Sequence[PlannedRun], sources: Mapping[Hashable, PlannedRun]
    ) -> Generator[tuple[PlannedRun, Outcome], None, None]:
        if not planned:
            return
        require_linux()
        from replication.experiments.batch.capacity import Resources, machine_capacity
        from replication.experiments.batch.measure import Measurement

        assert self.runs is not None, "real nodes need a folder"
        yield from Measurement(
            self.runs,
            Resources() if self.serial else machine_capacity(),
            None if self.serial else self.clusters,
            sources,
            self._fault_targets,
            self._report_progress,
            self.is_wanted,
            self.writes_all_pages,
        ).attempt(planned)

    def _report_progress(self, run: PlannedRun, progress: Progress) -> None:
        if self.on_progress is not None:
            self.on_progress(progress)
        if self.on_run_progress is not None:
            self.on_run_progress(run, progress)

    def _distribute(
        self, waiting: list[PlannedRun], sources: Mapping[Hashable, PlannedRun], pool: Workers
    ) -> Generator[tuple[PlannedRun, Outcome], None, None]:
        """Execute runs on workers. A leaderless run waits while its group is in ``sources``."""
        running: dict[Future[Simulation | RunFindings], PlannedRun] = {}
        while waiting or running:
            ready = [r for r in waiting if Family.LEADER in r.families or r.group not in sources]
            for run in ready[: max(0, _JOBS_PER_WORKER * max(pool.count(), 1) - len(running))]:
                waiting.remove(run)
                running[self._submit(pool, run)] = run
            future = first_finished(running)
            outcome = self._collect(future)
            yield running.pop(future), outcome
            if any(side.interrupted for side in _sides(outcome)):
                raise KeyboardInterrupt

    def _open_workers(
        self, planned: Sequence[PlannedRun], isolated: int
    ) -> AbstractContextManager[Workers]:
        """Check that the runs can begin, and return the workers for them."""
        plans = [(run.scenario.plan, run.families) for run in planned if not run.real]
        simulated = [(plan, plan.sides(families)) for plan, families in plans]
        for plan, families in simulated:
            check_plan_supported(plan, families)
        if self.runs is not None:
            run_directory.require_disk_space(self.runs)
        if isolated:
            return open_workers(isolated, len(planned), isolated=True)
        if not planned or any(uses_external_program(*run) for run in simulated):
            return open_workers(1, 1)
        if isinstance(self.workers, Workers):
            return nullcontext(self.workers)
        backends = {choice.path for plan, _ in simulated for choice in plan.backends.values()}
        return open_workers(self.workers, len(planned), backends)

    def _submit(self, pool: Workers, run: PlannedRun) -> "Future[Simulation | RunFindings]":
        try:
            run = pin_fault_targets(run, self._fault_targets.get(run.group, {}))
        except ReplicationError as error:
            return pool.executor.submit(_raise, error)
        if run.real:
            assert self.runs is not None, "real nodes need a folder"
            require_linux()
            from replication.experiments.batch.measure import measure_alone

            return pool.executor.submit(measure_alone, run, self.runs)
        plan = make_plan(run.scenario, run.seed)
        header = make_header(plan, installed_versions(), run.reproduce_command, "simulate")
        if uses_external_program(plan, plan.sides(run.families)):
            return pool.executor.submit(_run_external_programs, run, plan, header, self.runs)
        saves = self.runs is not None
        if saves and self.workers is None and pool.count() == 1 and _has_two_full_sides(run, plan):
            return pool.executor.submit(_simulate_on_two_cores, run, plan, header)
        needs_histories = saves or self.on_simulation is not None
        return pool.executor.submit(
            _simulate, run, plan, header, needs_histories, self.saves_all_histories
        )

    def _collect(self, future: "Future[Simulation | RunFindings]") -> Outcome:
        try:
            result = future.result()
        except (ReplicationError, OSError) as error:
            return as_outcome(error)
        if isinstance(result, RunFindings):
            return result
        if self.on_simulation is not None:
            self.on_simulation(result)
        if self.runs is not None:
            self.save(result, self.runs)
        return result.findings

    def _note_fault_targets(self, run: PlannedRun, outcome: Outcome) -> None:
        if isinstance(outcome, RunFindings):
            side = outcome.sides.get(Family.LEADERLESS) or outcome.sides[Family.LEADER]
            targets = {fault.number: fault.nodes for fault in side.faults}
            self._fault_targets.setdefault(run.group, targets)


def _save_in_sweep(simulation: Simulation, runs: Path) -> None:
    """Save a simulation. If it lacks a shared side, its pages are written once it has that side."""
    simulation.save(runs, pages=not simulation.plan.shared_sides)


def _sides(outcome: Outcome) -> list[SideFindings]:
    return [*outcome.sides.values()] if isinstance(outcome, RunFindings) else []


def _run_external_programs(
    run: PlannedRun, plan: Plan, header: RunHeader, runs: Path | None
) -> RunFindings:
    with TemporaryDirectory() as scratch:
        folder = Path(scratch) if runs is None else make_folder(plan, header, runs)
        families = plan.sides(run.families)
        try:
            histories = execute_sides(plan, families, folder, load_only=run.load_only)
        finally:
            record_node_files(folder, families)
        findings = analyse_histories(header, histories, run.wanted)
        if runs is not None:
            save_histories(histories.values(), folder)
            write_reports(folder, findings)
    return findings


def _simulate(
    run: PlannedRun, plan: Plan, header: RunHeader, saves: bool, saves_all: bool
) -> Simulation:
    families, load_only = plan.sides(run.families), run.load_only
    if run.detailed:
        sides = simulate_both(plan, families=families, load_only=load_only)
    else:
        sides = {f: simulate(plan, f, invariants=False, load_only=load_only) for f in families}
    histories = {family: side.history for family, side in sides.items()}
    findings = analyse_histories(header, histories, run.wanted)
    simulation = Simulation(plan, header, histories, findings)
    needs_histories = saves and (saves_all or simulation.has_failed)
    return simulation if needs_histories else replace(simulation, histories={})


def _has_two_full_sides(run: PlannedRun, plan: Plan) -> bool:
    is_full = run.detailed and not run.load_only and run.wanted is None
    return is_full and plan.sides(run.families) == tuple(Family)


def _simulate_on_two_cores(run: PlannedRun, plan: Plan, header: RunHeader) -> Simulation:
    sides = can_fork_sides(plan) and simulate_forked(plan, run_directory.load_report_writers)
    if not sides:
        return _simulate(run, plan, header, saves=True, saves_all=True)
    histories = {family: history for family, (history, _) in sides.items()}
    findings = combine_sides(header, {family.value: side for family, (_, side) in sides.items()})
    return Simulation(plan, header, histories, findings)


def _raise(error: Exception) -> NoReturn:
    raise error
