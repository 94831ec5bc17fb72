"""Runs the cases of a suite: first on real processes, then the simulations on all cores.

Every run has one side. The faults of an experiment's leaderless runs target the same nodes as in
its first leader-based run of that seed, or in the run of their ``same_node_as``.

The variants of an experiment are measured at the same time, as far as they fit (``batch.rounds``).
Of those with CPU shares or slices, only the two runs of a ratio are. A measured case is simulated
only if it is compared with a simulated one, or if a measurement is missing.
"""

import time
from collections.abc import Callable, Hashable, Iterator, Sequence, Set
from contextlib import closing
from dataclasses import dataclass, replace
from itertools import chain, product
from pathlib import Path
from typing import NamedTuple

from replication.analysis.findings import RunFindings
from replication.batch.capacity import Resources, machine_capacity
from replication.batch.execute import Batch
from replication.batch.rounds import group_by_database, plan_rounds, seconds_left
from replication.batch.runs import (
    PlannedRun,
    format_reproduce_command,
    place_on_hosts,
    target_sources,
)
from replication.batch.saving import Outcome, is_evidence
from replication.batch.sides import is_leaderless_first
from replication.batch.workers import WorkerSpec
from replication.checker.findings import Verdict
from replication.protocol import SECOND_NS, Family
from replication.report.storage import run_directory
from replication.runner.execute import Progress, Stage
from replication.suite.definition.references import parse_condition
from replication.suite.definition.schema import ExperimentTable
from replication.suite.folder import (
    CLUSTERS,
    compress_run,
    delete_cluster_data,
    delete_node_data,
    save_findings,
)
from replication.suite.planner.cases import Case
from replication.suite.planner.seeds import choose_seeds
from replication.suite.results import RUNS, Results, Role, control_id, write_results
from replication.util.portability import interrupts_postponed, usable_cores
from replication.wording.notes import Note

BUSY_WARNING = Note(
    "simulated-instead",
    "This machine was too busy for valid measurements, so simulations replace them.",
)
SIMULATIONS_WITH_FILES_MAX = 20  # in a larger suite, simulated runs keep only their findings
_CONTROL_PRIORITY = 3  # after that of every case
_WORK_S = 0.0008  # a first estimate of the CPU time for each unit of ``_simulation_work``
_WORK_PER_RUN = 300  # starting the nodes, the final reads and the analysis
_WORK_PER_NODE_SECOND = 5  # heartbeats
_SIMULATIONS_FOR_ESTIMATE = 4
_SECONDS_SHOWN_MAX = 180


class _Key(NamedTuple):
    """The identity of a run within its suite."""

    case_id: str
    real: bool
    control: bool
    seed: int
    choice: int  # the position in the experiment's choices, if it has any

    def __str__(self) -> str:
        kind = ("measured" if self.real else "simulated") + " control" * self.control
        return f"{self.case_id} {kind} seed {self.seed} choice {self.choice + 1}"


@dataclass(frozen=True, slots=True)
class SuiteProgress:
    """The state of a suite's execution after a run has finished, or a real one has progressed."""

    activity: str  # what runs next
    done: int  # number of finished runs, since the suite was started or resumed
    total: int
    simulated_seconds_left: float
    real_seconds_left: float
    pending: Set[str] = frozenset()  # the id or the ``control_id`` of each case with a run to come
    running: Sequence[tuple[str, Progress]] = ()  # the case id and the progress of each cluster

    def seconds_left(self) -> float:
        """Estimate the remaining time."""
        return self.simulated_seconds_left + self.real_seconds_left

    @property
    def time_left(self) -> str:
        """The estimate as text: "45 s" or "12 min"."""
        seconds = self.seconds_left()
        if seconds < _SECONDS_SHOWN_MAX:
            return f"{5 * round(seconds / 5) or 5} s"
        return f"{seconds / 60:,.0f} min"


class Execution:
    """Executes the runs that ``results`` lacks, and updates ``suite.json`` after each.

    If the machine is too busy for a valid measurement of even one cluster, the remaining cases that
    have a simulation are not measured. A run that fails adds to ``errors``, and the others
    continue. The loss of a machine ends the execution.
    """

    def __init__(self, results: Results, cases: Sequence[Case], folder: Path) -> None:
        self.errors: list[str] = []
        self._results, self._folder = results, folder
        self._cases = {case.id: case for case in cases}
        self._keys: dict[PlannedRun, _Key] = {}
        self._rounds: dict[str, tuple[bool, int, int]] = {}  # by the name of the run's folder
        self._sharing_control = _group_by_control(cases)
        self._simulations = [*self._plan(real=False)]
        self._measurements = self._order_by_priority([*self._plan(real=True)])
        self._fallbacks = set(filter(self._is_fallback, self._simulations))
        self._waiting = dict.fromkeys([*self._measurements, *self._simulations])
        self._running: dict[PlannedRun, Progress] = {}
        self._work_s = _WORK_S / usable_cores()
        sources = target_sources(self._measurements)
        capacity = Resources() if results.request.serial else machine_capacity()
        rounds = plan_rounds(self._measurements, sources, capacity)
        self._expected_rounds = group_by_database(rounds, sources)
        self._done = 0
        self._has_lost_machine = False
        self._needs_fallbacks = False  # the machine was too busy, so simulations replace runs
        self._finished: dict[Hashable, RunFindings] = {}  # before the suite was resumed
        for run, key in self._keys.items():
            if name := results.finished.get(str(key)):
                self._finished[key] = run_directory.read_findings(folder / RUNS / name)
                self._add(run, name, self._finished[key])
                self._skip([run])
        self._store()

    def run(self, workers: WorkerSpec, on_progress: Callable[[SuiteProgress], None]) -> None:
        """Execute all runs. After any exception, the results have those that had finished."""
        is_small = sum(not run.real for run in self._keys) <= SIMULATIONS_WITH_FILES_MAX
        batch = Batch(self._folder / RUNS, workers, finished=self._finished)
        if not (is_small or self._results.request.keep_runs):
            batch.save, batch.saves_all_histories = save_findings, False
            batch.writes_all_pages = False

        batch.serial, batch.clusters = self._results.request.serial, self._folder / CLUSTERS
        if isinstance(workers, int) and workers:
            self._work_s = _WORK_S / min(workers, usable_cores())
        batch.is_wanted = self._waiting.__contains__
        latest = self.progress()

        def on_run_progress(run: PlannedRun, progress: Progress) -> None:
            if progress.stage is Stage.STARTING:  # a round that is repeated has not been recorded
                self._running = {
                    r: p for r, p in self._running.items() if p.stage is not Stage.DONE
                }
            self._running[run] = progress
            on_progress(replace(latest, running=self._running_cases()))

        def execute(runs: Sequence[PlannedRun]) -> None:
            nonlocal latest
            wanted = [run for run in runs if run in self._waiting or run.key in self._finished]
            began_s, work = time.monotonic(), 0.0
            with closing(batch.attempt(wanted)) as outcomes:
                for count, (run, outcome) in enumerate(outcomes, 1):
                    work += _simulation_work(run)
                    if not run.real and count > _SIMULATIONS_FOR_ESTIMATE:
                        self._work_s = (time.monotonic() - began_s) / work
                    self._running.pop(run, None)
                    with interrupts_postponed():
                        self._record(run, outcome)
                    on_progress(latest := self.progress())

        batch.on_run_progress = on_run_progress
        on_progress(latest)
        execute(self._measurements)
        self._running = {}
        needs_evidence = self.errors or self._results.verdict is Verdict.VIOLATED
        if not (needs_evidence or self._results.request.keep_runs):
            delete_cluster_data(self._folder)
        if self._has_lost_machine:
            return
        self._skip(self._needless_fallbacks())
        self._fallbacks = set()
        self._store()
        on_progress(self.progress())
        execute(self._simulations)

    def _needless_fallbacks(self) -> list[PlannedRun]:
        """Return the fallbacks that neither replace a measurement nor share a chart with one.

        A load in slices is compared only within its experiment, and takes minutes to simulate.
        """
        incomplete = {
            self._case(run).experiment
            for run in self._measurements
            if self._case(run).simulate and str(run.key) not in self._results.finished
        }
        if not incomplete:
            return [*self._fallbacks]
        in_slices = (run for run in self._fallbacks if run.scenario.plan.slices)
        return [run for run in in_slices if self._case(run).experiment not in incomplete]

    def _served_cases(self, run: PlannedRun) -> list[Case]:
        case = self._case(run)
        return self._sharing_control[case.id] if self._keys[run].control else [case]

    def _is_fallback(self, run: PlannedRun) -> bool:
        """Return whether a simulation is needed only if a measurement is missing."""
        return all(c.measure and not c.is_simulated_baseline for c in self._served_cases(run))

    def _order_by_priority(self, runs: Sequence[PlannedRun]) -> list[PlannedRun]:
        """Put the runs of the main results first. The two runs of a ratio stay together.

        The summary is printed after its first seed. Runs of one seed can share their clusters.
        """
        first_seed = min((self._keys[run].seed for run in runs), default=0)

        def priority(run: PlannedRun) -> tuple[int, int]:
            key, level = self._keys[run], self._case(run).priority
            if key.control and not any(case.shows_control for case in self._served_cases(run)):
                level = _CONTROL_PRIORITY
            elif not key.control and _runs_only_in_pairs(self._case(run)):
                level = min(self._case(other).priority for other in runs if other.turn == run.turn)
            return level if key.seed == first_seed else max(level, 1), key.seed

        return sorted(runs, key=priority)

    def _case(self, run: PlannedRun) -> Case:
        return self._cases[self._keys[run].case_id]

    def _plan(self, *, real: bool) -> Iterator[PlannedRun]:
        """Yield the simulations or the measurements, in the order of the experiments."""
        suite, request = self._results.suite, self._results.request
        references = (r for text in suite.conditions for r in parse_condition(text).references)
        tested_controls = {reference.case_id for reference in references if reference.control}
        tested_controls |= {case.id for case in self._cases.values() if case.shows_control}
        controlled: set[tuple[str, int]] = set()
        for experiment in suite.experiment:
            cases = [self._cases[case_id] for case_id in suite.case_ids([experiment.name])]
            chosen = [case for case in cases if (case.measure if real else case.simulate)]
            chosen.sort(key=lambda case: case.family is Family.LEADERLESS)
            pairs = _pairs(chosen) if real else []
            unpaired = [case for case in chosen if not any(case in pair for pair in pairs)]
            limited = [case for case in unpaired if real and _runs_only_in_pairs(case)]
            others = [case for case in unpaired if case not in limited]
            turns = [*pairs, *([case] for case in limited), others]
            seeds = {
                case.id: choose_seeds(
                    suite,
                    experiment,
                    case.repetitions,
                    request,
                    real=real,
                    choice_count=len(case.choices),
                )
                for case in chosen
            }
            for (seed, choice), turn in product(sorted({*chain(*seeds.values())}), turns):
                due = [case for case in turn if (seed, choice) in seeds[case.id]]
                if all(c.scenario and is_leaderless_first(c.scenario.plan, seed) for c in due):
                    due.reverse()
                keys = tuple(_Key(case.id, real, False, seed, choice) for case in due)
                yield from (self._plan_run(experiment, key, turn=keys) for key in keys)
            # A control run is obtained in the same way as the runs that it is compared with.
            for case in chosen:
                for seed, _ in seeds[case.id] if case.id in tested_controls else seeds[case.id][:1]:
                    if case.control and (case.id, seed) not in controlled:
                        controlled.update((c.id, seed) for c in self._sharing_control[case.id])
                        key = _Key(case.id, real, True, seed, 0)
                        yield self._plan_run(experiment, key, turn=key)

    def _plan_run(self, experiment: ExperimentTable, key: _Key, turn: Hashable) -> PlannedRun:
        case = self._cases[key.case_id]
        chosen = case.choices[key.choice] if case.choices else case.scenario
        scenario, sides = case.control if key.control else chosen, (case.family,)
        assert scenario is not None, "only cases with a scenario run"
        verb = "run" if key.real else "simulate"
        command = format_reproduce_command(verb, scenario, sides, str(key.seed))
        group = experiment.name, case.target_source, key._replace(case_id="")
        run = PlannedRun(
            scenario, key.seed, sides, command, key.real, key=key, group=group, turn=turn
        )
        run = place_on_hosts(run, self._results.request.hosts, self._results.request.workers)
        self._keys[run] = key
        return run

    def _record(self, run: PlannedRun, outcome: Outcome) -> None:
        case, results = self._case(run), self._results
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
        elif run.real and case.simulate and side.machine.too_busy and not is_evidence(outcome):
            self._needs_fallbacks = True
            results.notes.append(BUSY_WARNING)
            self._skip([r for r in self._waiting if r.real and self._case(r).simulate])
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

    def _fail(self, case: Case, error: str) -> None:
        self.errors.append(f"{case.id}: {error}")
        cause = error.partition("\n")[0]  # the other lines quote a node's log
        self._results.notes.append(Note("problem", f"A run of {case.system} failed: {cause}"))
        self._results.set_unavailable(case.id, f"the run failed: {cause}")

    def _add(self, run: PlannedRun, name: str, findings: RunFindings) -> None:
        """Add a run to its cases, in the order of the seeds and the choices."""
        key = self._keys[run]
        role: Role = "controls" if key.control else "measured" if key.real else "simulated"
        self._rounds[name] = key.real, key.seed, key.choice
        for served in self._served_cases(run):
            if served.measure if key.real else served.simulate:
                others = self._results.cases[served.id].runs.get(role, ())
                position = sum(self._rounds[other] < self._rounds[name] for other in others)
                self._results.add_run(served.id, role, name, findings, position)
        self._results.finished[str(key)] = name

    def _skip(self, runs: Sequence[PlannedRun]) -> None:
        for run in runs:
            self._waiting.pop(run, None)

    def _runs_left(self) -> list[PlannedRun]:
        return [run for run in self._waiting if self._needs_fallbacks or run not in self._fallbacks]

    def _store(self) -> None:
        self._results.missing = len(self._runs_left()) + len(self.errors)
        write_results(self._folder, self._results)

    def progress(self) -> SuiteProgress:
        """Return the current state, with an estimate of the remaining time."""
        left = self._runs_left()
        activity = "writing the report"
        for run in left[:1]:
            case = self._case(run)
            name = case.id.partition(".")[0]
            activity = f"measuring {name} on {case.system}" if run.real else f"simulating {name}"
        work = sum(_simulation_work(run) for run in left if not run.real)
        pending = set()
        for run in left:
            for case in self._served_cases(run):
                pending.add(control_id(case.id) if self._keys[run].control else case.id)
        return SuiteProgress(
            activity,
            self._done,
            total=self._done + len(left),
            simulated_seconds_left=self._work_s * work,
            real_seconds_left=seconds_left(self._expected_rounds, self._waiting),
            pending=pending,
            running=self._running_cases(),
        )

    def _running_cases(self) -> list[tuple[str, Progress]]:
        runs = (run for run in self._measurements if run in self._running)
        return [(self._case(run).id, self._running[run]) for run in runs]


def _simulation_work(run: PlannedRun) -> float:
    """Return a number that is about proportional to the CPU time for simulating a run."""
    plan = run.scenario.plan
    node_seconds = len(plan.nodes) * plan.timing.duration_ns / SECOND_NS
    return _WORK_PER_RUN + plan.estimated_operations + _WORK_PER_NODE_SECOND * node_seconds


def _runs_only_in_pairs(case: Case) -> bool:
    plan = case.scenario.plan if case.scenario else None
    return plan is not None and (plan.cpu_share < 1 or plan.slices is not None)


def _pairs(cases: Sequence[Case]) -> list[list[Case]]:
    """Return disjoint pairs of a case and one relative to it.

    Both run in slices, or have CPU shares and no faults.
    """
    limited = {}
    for case in cases:
        plan = case.scenario.plan if case.scenario else None
        if plan and _runs_only_in_pairs(case) and (plan.slices or not plan.faults):
            limited[case.id] = case
    return [
        [limited.pop(case.relative_to), limited.pop(case.id)]
        for case in cases
        if case.id in limited and case.relative_to in limited
    ]


def _group_by_control(cases: Sequence[Case]) -> dict[str, list[Case]]:
    """Return, for each case with a control run, the cases that differ only in their faults."""
    controls = []
    for case in cases:
        if case.control is not None:
            plan = case.control.plan
            bare = replace(plan, name="", title="", scenario={}, omitted_faults=())
            # A control run gets the same kind of disks as the run with the faults.
            disks = [fault.disk for fault in plan.omitted_faults or () if fault.disk]
            controls.append((case, (case.family, plan.control_windows(case.family), disks, bare)))
    return {case.id: [c for c, other in controls if other == own] for case, own in controls}
