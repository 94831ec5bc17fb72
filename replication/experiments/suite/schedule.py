"""Lists the runs of a suite, and orders them so that the main results come first.

Every run has one side. The faults of an experiment's leaderless runs target the same nodes as in
its first leader-based run of that seed. The two are measured at the same time only if their faults
have the same ``at``, ``target`` and ``shape``.

The variants of an experiment are measured at the same time, as far as they fit (``batch.rounds``).
Of those with CPU shares or slices, only the two runs of a ratio are, so that changes in the speed
of the machine affect both. A section with a failover or conflict report has the latencies of many
runs, which cannot all have the same neighbours, so each run of its experiments is measured alone.

Consecutive experiments with the same cluster settings reuse their clusters. A measured case is
simulated only if it is compared with a simulated one, or if a measurement is missing.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, product
from typing import NamedTuple

from replication.experiments.batch.capacity import Resources
from replication.experiments.batch.rounds import Round, group_by_database, plan_rounds
from replication.experiments.batch.runs import (
    PlannedRun,
    format_reproduce_command,
    place_on_hosts,
    target_sources,
)
from replication.experiments.batch.sides import is_leaderless_first
from replication.experiments.suite.definition.references import parse_condition
from replication.experiments.suite.definition.schema import ExperimentTable, Suite
from replication.experiments.suite.planner.cases import NO_FAULT_LABEL, Case
from replication.experiments.suite.planner.seeds import choose_seeds
from replication.experiments.suite.user_setup.request import Request
from replication.plan.scenario import Scenario
from replication.protocol import Family

_FIGURE_PRIORITY = 1  # see ``Case.priority``
_CONTROL_PRIORITY = 3  # after that of every case


class RunKey(NamedTuple):
    """The identity of a run within its suite."""

    case_id: str
    real: bool
    control: bool
    seed: int
    choice: int  # the position in the experiment's choices, if it has any

    def __str__(self) -> str:
        kind = ("measured" if self.real else "simulated") + " control" * self.control
        return f"{self.case_id} {kind} seed {self.seed} choice {self.choice + 1}"


class Schedule:
    """All runs of a suite, in the order of their execution. Making it reads and writes no file."""

    def __init__(self, suite: Suite, request: Request, cases: Sequence[Case]) -> None:
        self._suite, self._request = suite, request
        self._cases = {case.id: case for case in cases}
        self._sharing_control = _group_by_control(cases)
        self._measured_alone = _experiments_of_reports(suite)
        self.keys: dict[PlannedRun, RunKey] = {}
        self.simulations = self._main_charts_first([*self._plan(real=False)])
        self.measurements = self._order_by_priority([*self._plan(real=True)])

    def rounds(self, capacity: Resources) -> list[Round]:
        """Return the groups of measurements that run together on a machine with ``capacity``."""
        sources = target_sources(self.measurements)
        return group_by_database(plan_rounds(self.measurements, sources, capacity), sources)

    def served_cases(self, run: PlannedRun) -> list[Case]:
        """Return the cases that get the result of ``run``. Several may share a control run."""
        case = self.case(run)
        return self._sharing_control[case.id] if self.keys[run].control else [case]

    def is_fallback(self, run: PlannedRun) -> bool:
        """Return whether a simulation is needed only if a measurement is missing."""
        return all(c.measure and not c.is_simulated_baseline for c in self.served_cases(run))

    def is_for_main_chart(self, run: PlannedRun) -> bool:
        """Return whether the suite's summary or its figure shows the result of a run."""
        return not self.keys[run].control and self.case(run).priority <= _FIGURE_PRIORITY

    def _for_main_charts(self, runs: Sequence[PlannedRun]) -> set[PlannedRun]:
        """Return the simulations of the main results, with those that choose their targets."""
        sources = target_sources(runs)
        main = {run for run in runs if self.is_for_main_chart(run)}
        return main | {sources[run.group] for run in main if run.group in sources}

    def _main_charts_first(self, runs: Sequence[PlannedRun]) -> list[PlannedRun]:
        first = self._for_main_charts(runs)
        return sorted(runs, key=lambda run: run not in first)

    def _order_by_priority(self, runs: Sequence[PlannedRun]) -> list[PlannedRun]:
        """Put the runs of the main results first. The two runs of a ratio stay together.

        The summary is printed after its first seed. Runs of one seed can share their clusters.
        """
        first_seed = min((self.keys[run].seed for run in runs), default=0)

        def priority(run: PlannedRun) -> tuple[int, int]:
            key, level = self.keys[run], self.case(run).priority
            if key.control:
                level = _CONTROL_PRIORITY
            elif _runs_only_in_pairs(self.case(run)):
                level = min(self.case(other).priority for other in runs if other.turn == run.turn)
            return level if key.seed == first_seed else max(level, 1), key.seed

        return sorted(runs, key=priority)

    def case(self, run: PlannedRun) -> Case:
        """Return the case for which ``run`` was planned."""
        return self._cases[self.keys[run].case_id]

    def _plan(self, *, real: bool) -> Iterator[PlannedRun]:
        """Yield the simulations or the measurements, in the order of the experiments."""
        suite = self._suite
        references = (r for text in suite.conditions for r in parse_condition(text).references)
        tested_controls = {reference.case_id for reference in references if reference.control}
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
            seeds = {case.id: self._seeds(experiment, case, real=real) for case in chosen}
            for (seed, choice), turn in product(sorted({*chain(*seeds.values())}), turns):
                due = [case for case in turn if (seed, choice) in seeds[case.id]]
                if all(c.scenario and is_leaderless_first(c.scenario.plan, seed) for c in due):
                    due.reverse()
                keys = tuple(RunKey(case.id, real, False, seed, choice) for case in due)
                yield from (self._plan_run(experiment, key, turn=keys) for key in keys)
            # A control run is obtained in the same way as the runs that it is compared with. The
            # order of the file keeps the two designs adjacent, so that little drift lies between.
            for case in (case for case in cases if case.id in seeds):
                own = self._seeds(experiment, case, real=real)
                for seed, _ in own if case.id in tested_controls else own[:1]:
                    if case.control and (case.id, seed) not in controlled:
                        controlled.update((c.id, seed) for c in self._sharing_control[case.id])
                        key = RunKey(case.id, real, True, seed, 0)
                        yield self._plan_run(experiment, key, turn=key)

    def _seeds(
        self, experiment: ExperimentTable, case: Case, *, real: bool
    ) -> list[tuple[int, int]]:
        return choose_seeds(
            self._suite,
            experiment,
            case.repetitions,
            self._request,
            real=real,
            choice_count=len(case.choices),
        )

    def _plan_run(self, experiment: ExperimentTable, key: RunKey, turn: Hashable) -> PlannedRun:
        case = self._cases[key.case_id]
        chosen = case.choices[key.choice] if case.choices else case.scenario
        scenario, sides = case.control if key.control else chosen, (case.family,)
        assert scenario is not None, "only cases with a scenario run"
        if experiment.set or self._suite.variant(case.id).set:
            scenario = self._retitled(scenario, case, is_control=key.control)
        verb = "run" if key.real else "simulate"
        command = format_reproduce_command(verb, scenario, sides, str(key.seed))
        group = experiment.name, key._replace(case_id="")
        run = PlannedRun(
            scenario, key.seed, sides, command, key.real, key=key, group=group, turn=turn
        )
        if key.real and experiment.name in self._measured_alone and not _runs_only_in_pairs(case):
            run = replace(run, needs_idle_machine=True)
        run = place_on_hosts(run, self._request.hosts, self._request.workers)
        self.keys[run] = key
        return run

    def _retitled(self, scenario: Scenario, case: Case, *, is_control: bool) -> Scenario:
        """Name a run after its case, because the suite's changes can make its own title false."""
        detail = NO_FAULT_LABEL if is_control else case.label
        name = ", ".join(filter(None, [case.system, detail]))
        title = f"{self._suite.title or case.experiment}: {name}"
        return replace(scenario, plan=replace(scenario.plan, title=title, question=""))


def _experiments_of_reports(suite: Suite) -> set[str]:
    """Return the experiments of the sections that have a failover or conflict report."""
    sections = (each for each in suite.section if each.report in ("failover", "conflicts"))
    return {selector.partition(".")[0] for section in sections for selector in section.of}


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
    """Return, for each case with a control run, the cases that differ only in faults and timers."""
    controls = []
    for case in cases:
        if case.control is not None:
            plan = case.control.plan
            bare = replace(plan, name="", title="", scenario={}, omitted_faults=(), timer_seed=0)
            # A control run gets the same kind of disks as the run with the faults.
            disks = [fault.disk for fault in plan.omitted_faults or () if fault.disk]
            controls.append((case, (case.family, plan.control_windows(case.family), disks, bare)))
    return {case.id: [c for c, other in controls if other == own] for case, own in controls}
