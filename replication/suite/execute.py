"""Runs the cases of a suite: first the simulations on all cores, then real processes one by one.

Every run has one side. The faults of an experiment's leaderless runs target the same nodes as in
its first leader-based run of that seed.

The two runs of a ratio are measured at the same time if their nodes have CPU shares. The speed of a
shared machine varies from second to second, and that then affects both alike. Such saturated
clusters are slow to simulate, so they are simulated only if they cannot be measured.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path
from typing import NamedTuple

from replication.analysis.findings import RunFindings
from replication.batch.execute import Batch, Outcome
from replication.batch.runs import PlannedRun, format_reproduce_command, place_on_hosts
from replication.batch.workers import Workers, WorkerSpec, open_workers
from replication.checker.findings import Verdict
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.report import run_directory
from replication.suite.cases import Case
from replication.suite.folder import compress_run, delete_node_data, save_findings
from replication.suite.results import RUNS, Results, Role, write_results
from replication.suite.schema import ExperimentTable
from replication.suite.turns import group_turns

BUSY_WARNING = "This machine was too busy for valid measurements, so simulations replace them."
SIMULATIONS_WITH_FILES_MAX = 20  # in a larger suite, simulated runs keep only their findings
CLUSTERS = "clusters"  # the subfolder with the logs of database clusters that runs have shared
_SIMULATION_S = 0.5  # a first estimate of one simulated run's share of the elapsed time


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
    """The state of a suite's execution after a run has finished."""

    activity: str  # what runs next
    done: int  # number of finished runs, since the suite was started or resumed
    total: int
    simulations_left: int
    real_seconds_left: float

    def seconds_left(self, elapsed_s: float) -> float:
        """Estimate the remaining time, given the time since the first run began."""
        per_simulation_s = elapsed_s / self.done if self.done > 8 else _SIMULATION_S
        return self.simulations_left * per_simulation_s + self.real_seconds_left


class Execution:
    """Executes the runs that ``results`` lacks, and updates ``suite.json`` after each.

    If the machine is too busy for a valid measurement, the remaining cases that have a simulation
    are not measured. A run that fails adds to ``errors``, and the others continue. The loss of a
    machine ends the execution.
    """

    def __init__(self, results: Results, cases: Sequence[Case], folder: Path) -> None:
        self.errors: list[str] = []
        self._results, self._folder = results, folder
        self._cases = {case.id: case for case in cases}
        self._keys: dict[PlannedRun, _Key] = {}
        self._rounds: dict[str, tuple[bool, int, int]] = {}  # by the name of the run's folder
        simulations = [run for turn in self._plan(real=False) for run in turn]
        self._groups = [*group_turns([*self._plan(real=True)])]
        turns = [turn for group in self._groups for turn in group.turns]
        self._paired = {self._case(r).id for turn in turns if len(turn) > 1 for r in turn}
        self._fallbacks = [run for run in simulations if self._case(run).id in self._paired]
        self._simulations = [run for run in simulations if run not in self._fallbacks]
        measurements = [run for turn in turns for run in turn]
        self._waiting = dict.fromkeys([*self._simulations, *measurements, *self._fallbacks])
        self._done = 0
        self._has_lost_machine = False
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

        def execute(runs: Sequence[PlannedRun], isolated: int | Workers = 0) -> None:
            wanted = [run for run in runs if run in self._waiting or run.key in self._finished]
            if not wanted or self._has_lost_machine:
                return
            for run, outcome in batch.attempt(wanted, isolated=isolated):
                self._record(run, outcome)
                on_progress(self._progress())

        on_progress(self._progress())
        execute(self._simulations)
        # The pool starts its processes only when a pair needs them.
        with open_workers(2, 2, isolated=True, reused=True) as pool:
            for group in self._groups:
                with group.open_cluster(self._folder / CLUSTERS) as batch.running_cluster:
                    for turn in group.turns:
                        execute(turn, isolated=pool if len(turn) > 1 else 0)
        if all(self._results.series[case_id].measured for case_id in self._paired):
            self._skip(self._fallbacks)
            self._store()
            on_progress(self._progress())
        execute(self._fallbacks)

    def _case(self, run: PlannedRun) -> Case:
        return self._cases[self._keys[run].case_id]

    def _plan(self, *, real: bool) -> Iterator[list[PlannedRun]]:
        """Yield the simulations or the measurements, in the order of the experiments."""
        suite = self._results.suite
        for experiment in suite.experiment:
            cases = [self._cases[case_id] for case_id in suite.case_ids([experiment.name])]
            chosen = [case for case in cases if (case.measure if real else case.simulate)]
            chosen.sort(key=lambda case: case.family is Family.LEADERLESS)
            pairs = _pairs(chosen) if real else []
            turns = [*pairs, *([case] for case in chosen if not any(case in p for p in pairs))]
            seed_count = 1 if real else suite.seed_count(experiment)
            seeds = self._results.request.seeds or range(1, seed_count + 1)
            choices = range(1 if real else len(experiment.choices) or 1)
            for seed, choice, turn in product(seeds, choices, turns):
                keys = (_Key(case.id, real, False, seed, choice) for case in turn)
                yield [self._plan_run(experiment, key) for key in keys]
            # A control run is obtained in the same way as the runs that it is compared with.
            for case in chosen:
                if case.control and _sharing_control(case, chosen)[0] is case:
                    yield [self._plan_run(experiment, _Key(case.id, real, True, seeds[0], 0))]

    def _plan_run(self, experiment: ExperimentTable, key: _Key) -> PlannedRun:
        case = self._cases[key.case_id]
        chosen = case.choices[key.choice] if case.choices else case.scenario
        scenario, sides = case.control if key.control else chosen, (case.family,)
        assert scenario is not None, "only cases with a scenario run"
        verb = "run" if key.real else "simulate"
        command = format_reproduce_command(verb, scenario, sides, str(key.seed))
        group = experiment.name, key._replace(case_id="")
        run = PlannedRun(scenario, key.seed, sides, command, key.real, key=key, group=group)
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
            results.warnings.append(f"The suite ended early: {side.machine.failure}.")
            return
        elif side.problems:
            self._fail(case, f"{side.problems[0]} ({outcome.again})")
        elif run.real and case.simulate and side.machine.too_busy:
            results.warnings.append(BUSY_WARNING)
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
        self._results.warnings.append(f"A run of {case.system} failed: {error}")
        self._results.set_unavailable(case.id, f"the run failed: {error}")

    def _add(self, run: PlannedRun, name: str, findings: RunFindings) -> None:
        """Add a run to its cases, in the order of the seeds: conditions pair runs by position."""
        key, case = self._keys[run], self._case(run)
        role: Role = "controls" if key.control else "measured" if key.real else "simulated"
        self._rounds[name] = key.real, key.seed, key.choice
        for served in _sharing_control(case, [*self._cases.values()]) if key.control else [case]:
            if served.measure or not key.real:
                others = self._results.cases[served.id].runs.get(role, ())
                position = sum(self._rounds[other] < self._rounds[name] for other in others)
                self._results.add_run(served.id, role, name, findings, position)
        self._results.finished[str(key)] = name

    def _skip(self, runs: Sequence[PlannedRun]) -> None:
        for run in runs:
            self._waiting.pop(run, None)

    def _store(self) -> None:
        self._results.missing = len(self._waiting) + len(self.errors)
        write_results(self._folder, self._results)

    def _progress(self) -> SuiteProgress:
        activity = "writing the report"
        for run in [*self._waiting][:1]:
            case = self._case(run)
            name = case.id.partition(".")[0]
            activity = f"measuring {name} on {case.system}" if run.real else f"simulating {name}"
        real_s = sum(group.seconds_left(self._waiting) for group in self._groups)
        simulations = sum(not run.real for run in self._waiting)
        total = self._done + len(self._waiting)
        return SuiteProgress(activity, self._done, total, simulations, real_s)


def _pairs(cases: Sequence[Case]) -> list[list[Case]]:
    """Return disjoint pairs of a case and one relative to it, with CPU shares and no faults."""
    limited = {
        case.id: case
        for case in cases
        if case.scenario and case.scenario.plan.cpu_share < 1 and not case.scenario.plan.faults
    }
    return [
        [limited.pop(case.relative_to), limited.pop(case.id)]
        for case in cases
        if case.id in limited and case.relative_to in limited
    ]


def _sharing_control(case: Case, cases: Sequence[Case]) -> list[Case]:
    """Return the cases of the same experiment that differ from ``case`` only in their faults."""

    def without_faults(other: Case) -> tuple[object, Plan] | None:
        if other.control is None:
            return None
        plan = other.control.plan
        identity = other.id.partition(".")[0], other.family, plan.control_windows(other.family)
        return identity, replace(plan, name="", title="", scenario={}, omitted_faults=())

    return [other for other in cases if without_faults(other) == without_faults(case)]
