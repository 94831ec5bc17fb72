"""Runs the cases of a suite: first the simulations on all cores, then real processes one by one.

Every run has one side. The leaderless runs of an experiment come last, so that their faults can
target the same nodes as in its first leader-based run of that seed.

The two runs of a ratio are measured at the same time if their nodes have CPU shares. The speed of a
shared machine varies from second to second, and that then affects both alike. Such saturated
clusters are slow to simulate, so they are simulated only if they cannot be measured.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import product
from pathlib import Path

from replication import api
from replication.analysis.findings import RunFindings
from replication.batch import sweeps
from replication.batch.workers import Workers, open_workers, submit_in_order
from replication.errors import ReplicationError
from replication.plan.plan import Plan
from replication.plan.scenario import Scenario
from replication.protocol import Family
from replication.suite.cases import Case, Request
from replication.suite.results import RUNS, Results, Role
from replication.suite.schema import Suite

BUSY_WARNING = (
    "This machine was too busy for valid measurements, so the cells labelled "
    '"simulated" come from the simulator.'
)
_REAL_OVERHEAD_S = 2.5  # of a run on real processes: startup, final reads and analysis
_SIMULATION_S = 0.5  # a first estimate of one simulated run's share of the elapsed time


@dataclass(frozen=True, slots=True)
class _Job:
    """The runs of one experiment with one seed."""

    cases: Sequence[Case]
    seed: int
    real: bool
    control: bool = False
    choice: int = 0  # the position in the experiment's choices, if it has any
    is_pair: bool = False  # its two cases run at the same time

    def scenario(self, case: Case) -> Scenario:
        """Return the scenario that this job runs for one of its cases."""
        chosen = case.choices[self.choice] if case.choices else case.scenario
        scenario = case.control if self.control else chosen
        assert scenario is not None, "only cases with a scenario are in a job"
        return scenario

    @property
    def role(self) -> Role:
        return "controls" if self.control else "measured" if self.real else "simulated"


@dataclass(frozen=True, slots=True)
class SuiteProgress:
    """The state of a suite's execution after a run has finished."""

    activity: str  # what runs next
    done: int  # number of finished runs
    total: int
    simulations_left: int
    real_seconds_left: float
    pending: frozenset[str]  # the ids of the cases that still wait for a run

    def seconds_left(self, elapsed_s: float) -> float:
        """Estimate the remaining time, given the time since the first run began."""
        per_simulation_s = elapsed_s / self.done if self.done > 8 else _SIMULATION_S
        return self.simulations_left * per_simulation_s + self.real_seconds_left


def execute(
    results: Results,
    cases: Sequence[Case],
    request: Request,
    folder: Path,
    workers: int | None,
    on_progress: Callable[[SuiteProgress], None],
) -> list[str]:
    """Run all cases, add their runs to ``results``, and return the errors of runs that failed.

    If the machine is too busy for a valid measurement, the remaining cases that have a simulation
    are not measured. After KeyboardInterrupt, ``results`` has the runs that had finished.
    """
    jobs = list(_jobs(cases, request, results.suite))
    paired = {case.id for job in jobs if job.is_pair for case in job.cases}
    fallbacks = [job for job in jobs if not job.real and {c.id for c in job.cases} <= paired]
    jobs = [job for job in jobs if job.real or not {c.id for c in job.cases} <= paired]
    tracker = _Tracker([*jobs, *fallbacks], on_progress)
    errors: list[str] = []

    def record(job: _Job, case: Case, outcome: RunFindings | str) -> None:
        if isinstance(outcome, str):
            errors.append(f"{case.id}: {outcome}")
            results.warnings.append(f"A run of {case.system} failed: {outcome}")
            results.set_unavailable(case.id, f"the run failed: {outcome}")
        elif job.real and case.simulate and outcome.sides[case.family].machine.too_busy:
            results.warnings.append(BUSY_WARNING)
            tracker.skip_measurements()
        else:
            for served in _sharing_control(case, cases) if job.control else [case]:
                if served.measure or not job.real:
                    results.add_run(served.id, job.role, Path(outcome.folder or "").name, outcome)
        tracker.finish(job, case)

    def simulate(simulations: Sequence[_Job]) -> None:
        with open_workers(workers, len(simulations)) as pool:
            work = partial(_run_job, runs=folder / RUNS)
            for job, outcomes in submit_in_order(pool, work, simulations):
                for case, outcome in zip(job.cases, outcomes.result(), strict=True):
                    record(job, case, outcome)

    simulate([job for job in jobs if not job.real])
    with open_workers(2, len(paired)) as pool:
        for job in (job for job in jobs if job.real):
            wanted = (case for case in job.cases if tracker.is_waiting(job, case))
            run = partial(_run_at_once, pool) if job.is_pair else _run_cases
            for case, outcome in run(job, wanted, folder / RUNS):
                record(job, case, outcome)
    if all(results.series[case_id].measured for case_id in paired):
        tracker.skip(fallbacks)
    else:
        simulate(fallbacks)
    return errors


def _jobs(cases: Sequence[Case], request: Request, suite: Suite) -> Iterator[_Job]:
    """Yield all simulations in the order of the experiments, then all runs on real processes."""
    for real in (False, True):
        for experiment in suite.experiment:
            seed_count = (
                1 if real else experiment.seeds or (1 if experiment.choices else suite.seeds)
            )
            seeds = request.seeds or range(1, seed_count + 1)
            choices = range(1 if real else len(experiment.choices) or 1)
            ids = suite.case_ids([experiment.name])
            chosen = [c for c in cases if c.id in ids and (c.measure if real else c.simulate)]
            chosen.sort(key=lambda case: case.family is Family.LEADERLESS)
            pairs = _pairs(chosen) if real else []
            single = [case for case in chosen if not any(case in pair for pair in pairs)]
            # Only runs with faults depend on each other, through the nodes that they target.
            has_faults = any(case.scenario and case.scenario.plan.faults for case in single)
            groups = [single] if has_faults else [[case] for case in single]
            for seed, choice in product(seeds, choices):
                yield from (_Job(pair, seed, real, choice=choice, is_pair=True) for pair in pairs)
                yield from (_Job(group, seed, real, choice=choice) for group in groups if group)
            # A control run is obtained in the same way as the runs that it is compared with.
            controls = [c for c in chosen if c.control and _sharing_control(c, chosen)[0] is c]
            yield from (_Job(controls, seeds[0], real, control=True) for _ in controls[:1])


def _pairs(cases: Sequence[Case]) -> list[tuple[Case, Case]]:
    """Return disjoint pairs of a case and one relative to it, with CPU shares and no faults."""
    limited = {
        case.id: case
        for case in cases
        if case.scenario and case.scenario.plan.cpu_share < 1 and not case.scenario.plan.faults
    }
    return [
        (limited.pop(case.relative_to), limited.pop(case.id))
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


def _run_job(job: _Job, runs: Path) -> list[RunFindings | str]:
    return [outcome for _, outcome in _run_cases(job, iter(job.cases), runs)]


def _run_at_once(
    pool: Workers, job: _Job, cases: Iterator[Case], runs: Path
) -> list[tuple[Case, RunFindings | str]]:
    """Run each case in a worker of its own; return it with its findings or its error message."""
    started = [(c, pool.executor.submit(_run_job, replace(job, cases=[c]), runs)) for c in cases]
    return [(case, future.result()[0]) for case, future in started]


def _run_cases(
    job: _Job, cases: Iterator[Case], runs: Path
) -> Iterator[tuple[Case, RunFindings | str]]:
    """Yield each case with its findings, or with the error message if its run failed."""
    affected_nodes: sweeps.FaultTargets = {}
    for case in cases:
        scenario, sides = job.scenario(case), (case.family,)
        verb = "run" if job.real else "simulate"
        command = sweeps.format_reproduce_command(verb, scenario, sides, str(job.seed))
        planned = sweeps.PlannedRun(scenario, job.seed, sides, command, 0)
        try:
            planned = sweeps.pin_fault_targets(api.load_scenario, planned, affected_nodes)
            findings = _run(planned, runs, job.real)
        except ReplicationError as error:
            yield case, str(error)
            continue
        side = findings.sides[case.family]
        if side.interrupted:
            raise KeyboardInterrupt
        if case.family is Family.LEADER and not affected_nodes:
            affected_nodes = {fault.number: fault.nodes for fault in side.faults}
        yield case, f"{side.problems[0]} ({findings.again})" if side.problems else findings


def _run(planned: sweeps.PlannedRun, runs: Path, real: bool) -> RunFindings:
    scenario, seed, command = planned.scenario, planned.seed, planned.reproduce_command
    if real:
        return api.run(scenario, planned.families, seed, runs, again=command)
    request = api.SimulationRequest(scenario, seed, planned.families, command, trace=False)
    [findings] = api.simulate_each([request], runs)
    return findings


class _Tracker:
    """Keeps the list of runs that have not finished, and reports progress."""

    def __init__(self, jobs: Sequence[_Job], on_progress: Callable[[SuiteProgress], None]) -> None:
        self._waiting = [(job, case) for job in jobs for case in job.cases]
        self._done = 0
        self._on_progress = on_progress
        self._report()

    def is_waiting(self, job: _Job, case: Case) -> bool:
        """Return whether this run has neither finished nor been skipped."""
        return any(job is other and case is waiting for other, waiting in self._waiting)

    def skip_measurements(self) -> None:
        """Drop the runs on real processes of all cases that have a simulation."""
        self._waiting = [(j, case) for j, case in self._waiting if not (j.real and case.simulate)]

    def skip(self, jobs: Sequence[_Job]) -> None:
        """Drop the runs of ``jobs``."""
        self._waiting = [(j, case) for j, case in self._waiting if not any(j is k for k in jobs)]
        self._report()

    def finish(self, job: _Job, case: Case) -> None:
        """Count one run as finished."""
        self._waiting = [(j, c) for j, c in self._waiting if not (j is job and c is case)]
        self._done += 1
        self._report()

    def _report(self) -> None:
        activity = "writing the report"
        for job, case in self._waiting[:1]:
            name = case.id.partition(".")[0]
            activity = f"measuring {name} on {case.system}" if job.real else f"simulating {name}"
        real_s = sum(
            (case.scenario.plan.timing.duration_ns / 1e9 + _REAL_OVERHEAD_S) / (1 + job.is_pair)
            for job, case in self._waiting
            if job.real and case.scenario
        )
        left = Counter(job.real for job, _ in self._waiting)
        pending = frozenset(case.id for _, case in self._waiting)
        total = self._done + len(self._waiting)
        self._on_progress(SuiteProgress(activity, self._done, total, left[False], real_s, pending))
