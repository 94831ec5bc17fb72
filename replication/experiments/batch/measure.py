"""Executes runs on real processes round by round, and repeats a round that was too busy."""

from collections.abc import Callable, Generator, Hashable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from pathlib import Path

from replication.analysis.analyse import RunHeader
from replication.analysis.findings import RunFindings
from replication.backends.registry import database_versions
from replication.errors import ReplicationError
from replication.experiments.batch.capacity import Resources
from replication.experiments.batch.drivers import Drivers
from replication.experiments.batch.rounds import (
    Round,
    Sources,
    group_by_database,
    plan_rounds,
    total_demand,
)
from replication.experiments.batch.runs import FaultTargets, PlannedRun, pin_fault_targets
from replication.experiments.batch.saving import (
    Outcome,
    analyse_histories,
    as_outcome,
    is_evidence,
    write_reports,
)
from replication.experiments.batch.sides import Side
from replication.history import History
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.report.storage import run_directory
from replication.report.storage.deletion import Deletion, delete
from replication.report.storage.run_contents import read_contents, record_node_files
from replication.report.storage.run_file import (
    installed_versions,
    make_folder,
    make_header,
    write_header,
)
from replication.running.cluster.execute import check_open_files, check_prerequisites
from replication.running.runner.execute import Progress

# After this many rounds had to be divided, later rounds get smaller too.
BUSY_ROUNDS_MAX = 2
# A run that needs an idle machine is repeated until this many attempts in a row were disturbed.
DISTURBED_ATTEMPTS_MAX = 3
BACKOFF = 0.75  # of the cores that a busy round was estimated to need


@dataclass(slots=True)
class _Attempt:
    """One execution of a run."""

    plan: Plan
    header: RunHeader
    folder: Path
    had_targets: bool  # the nodes for its faults were known when it began
    histories: dict[Family, History] = field(default_factory=dict)
    error: ReplicationError | OSError | None = None


@dataclass(slots=True)
class Measurement:
    """Executes runs on real processes, each in a new folder below ``runs``."""

    runs: Path
    capacity: Resources = field(default_factory=Resources)  # by default one cluster at a time
    clusters: Path | None = None  # the folder for reused clusters; None: no reuse
    sources: Sources = field(default_factory=dict)
    # By group. The caller adds those of a source when it receives its outcome.
    fault_targets: Mapping[Hashable, FaultTargets] = field(default_factory=dict)
    on_progress: Callable[[PlannedRun, Progress], None] = lambda run, progress: None
    is_wanted: Callable[[PlannedRun], bool] = lambda run: True
    writes_all_pages: bool = True
    _busy_rounds: int = field(default=0, init=False)
    _repeated_unchanged: set[PlannedRun] = field(default_factory=set, init=False)
    _disturbed_attempts: int = field(default=0, init=False)  # in a row, of any runs
    _has_valid_round: bool = field(default=False, init=False)
    _is_disturbed: bool = field(default=False, init=False)  # the last round is worth another try

    def attempt(
        self, planned: Sequence[PlannedRun]
    ) -> Generator[tuple[PlannedRun, Outcome], None, None]:
        """Yield each run with its outcome; raise KeyboardInterrupt after an interrupted round."""
        rounds = self._plan(planned, self.capacity)
        with closing(Drivers(self.clusters, self.sources, self.on_progress)) as drivers:
            while rounds := [*self._still_wanted(rounds)]:
                current = rounds.pop(0)
                upcoming = rounds[0].sides if rounds else ()
                repeats = yield from self._execute_round(drivers, current, upcoming)
                if drivers.is_interrupted:
                    raise KeyboardInterrupt
                if repeats:
                    rounds = self._plan_again(current, repeats, rounds)

    def _plan(self, runs: Sequence[PlannedRun], capacity: Resources) -> list[Round]:
        rounds = plan_rounds(runs, self.sources, capacity)
        return group_by_database(rounds, self.sources) if self.clusters else rounds

    def _still_wanted(self, rounds: Sequence[Round]) -> Iterator[Round]:
        for each in rounds:
            if sides := [side for side in each.sides if self.is_wanted(side.run)]:
                yield replace(each, sides=sides)

    def _plan_again(
        self, busy: Round, repeats: Sequence[PlannedRun], later: Sequence[Round]
    ) -> list[Round]:
        if self._is_disturbed:
            self._repeated_unchanged.update(repeats)
            return [replace(busy, sides=[s for s in busy.sides if s.run in repeats]), *later]
        reduced = replace(self.capacity, cores=BACKOFF * total_demand(busy.sides).cores)
        self._busy_rounds += 1
        # The rest of its turn is compared with it, and so runs in the same way.
        turns, remaining = {run.turn for run in repeats}, [*later]
        while remaining and (
            self._busy_rounds >= BUSY_ROUNDS_MAX or remaining[0].runs[0].turn in turns
        ):
            repeats = [*repeats, *remaining.pop(0).runs]
        return [*self._plan(repeats, reduced), *remaining]

    def _execute_round(
        self, drivers: Drivers, current: Round, upcoming: Sequence[Side]
    ) -> Generator[tuple[PlannedRun, Outcome], None, list[PlannedRun]]:
        """Yield the outcomes of a round, and return the runs that have to be repeated."""
        has_cluster = {side.run for side in drivers.claim_clusters(current.sides)}
        attempts: dict[PlannedRun, _Attempt] = {}
        for run in current.runs:
            try:
                attempts[run] = self._prepare(run, has_cluster=run in has_cluster)
            except (ReplicationError, OSError) as error:
                drivers.discard_clusters(run)
                yield run, as_outcome(error)
        _execute_sides(drivers, current, attempts, upcoming)
        is_repeated = not drivers.is_interrupted and self._needs_repeat(current, attempts)
        repeats = []
        for run, attempt in attempts.items():
            try:
                findings = self._analyse(run, attempt)
                # A violation or a crash may never happen again, so it is kept in any case.
                is_kept = findings is None or is_evidence(findings)
                if is_kept:
                    drivers.discard_clusters(run)
                if is_repeated and not is_kept:
                    delete(self.runs, [Deletion(attempt.folder, read_contents(attempt.folder))])
                    repeats.append(run)
                    continue
                if findings is not None:
                    write_reports(attempt.folder, findings, pages=self.writes_all_pages)
            except (ReplicationError, OSError) as error:
                drivers.discard_clusters(run)
                attempt.error = attempt.error or error
            if attempt.error is not None:
                yield run, as_outcome(attempt.error)
            elif findings is not None:
                yield run, findings
        return repeats

    def _prepare(self, run: PlannedRun, *, has_cluster: bool) -> _Attempt:
        pinned = pin_fault_targets(run, self.fault_targets.get(run.group, {}))
        plan = make_plan(pinned.scenario, run.seed)
        families = plan.sides(run.families)
        if not has_cluster:  # otherwise its own memory would count as unavailable
            check_prerequisites(plan, families)
        check_open_files(plan, families)
        run_directory.require_disk_space(self.runs)
        versions, command = installed_versions(), pinned.reproduce_command
        for family in families:
            versions |= database_versions(plan.backends[family].path)
        header = make_header(plan.for_real_processes(), versions, command, "compare")
        folder = make_folder(plan, header, self.runs)
        return _Attempt(plan, header, folder, had_targets=run.group in self.fault_targets)

    def _needs_repeat(self, current: Round, attempts: Mapping[PlannedRun, _Attempt]) -> bool:
        machines = [each.machine for one in attempts.values() for each in one.histories.values()]
        if any(run.needs_idle_machine for run in current.runs):
            is_disturbed = any(machine.is_disturbed for machine in machines)
            if len(current.steps[0]) > 1:
                # Its own clusters may be the cause, so the round is repeated with fewer of them.
                self._is_disturbed = False
                return any(machine.has_waited_noticeably for machine in machines) or is_disturbed
            self._disturbed_attempts = self._disturbed_attempts + 1 if is_disturbed else 0
            is_spared = any(side.needs_this_process for side in current.sides)
            self._is_disturbed = 0 < self._disturbed_attempts < DISTURBED_ATTEMPTS_MAX
            return self._is_disturbed and not is_spared
        if not any(machine.too_busy for machine in machines):
            self._has_valid_round |= len(current.steps[0]) > 1
            self._is_disturbed = any(machine.has_slow_sync for machine in machines) and all(
                side.run.needs_steady_disk and self._may_repeat(side) for side in current.sides
            )
            return self._is_disturbed
        # A disk stall usually passes, and so does other load on a machine that had room before.
        may_pass = self._has_valid_round or any(machine.has_disk_stalled for machine in machines)
        self._is_disturbed = may_pass and all(map(self._may_repeat, current.sides))
        # Clusters that take turns already have the machine to themselves.
        return self._is_disturbed or (len(current.steps[0]) > 1 and not current.alternates)

    def _may_repeat(self, side: Side) -> bool:
        """Return whether a side has not been repeated yet. An attached cluster is spared."""
        return not (side.needs_this_process or side.run in self._repeated_unchanged)

    def _analyse(self, run: PlannedRun, attempt: _Attempt) -> RunFindings | None:
        if attempt.error or not attempt.histories:
            return None
        if not attempt.had_targets:
            # It followed a run of the same round, so the command that repeats it names the nodes.
            pinned = pin_fault_targets(run, self.fault_targets.get(run.group, {}))
            if pinned is not run:
                attempt.header = replace(attempt.header, again=pinned.reproduce_command or "")
                write_header(make_plan(pinned.scenario, run.seed), attempt.header, attempt.folder)
        return analyse_histories(attempt.header, attempt.histories, run.wanted)


def _execute_sides(
    drivers: Drivers,
    current: Round,
    attempts: Mapping[PlannedRun, _Attempt],
    upcoming: Sequence[Side],
) -> None:
    """Add the histories to ``attempts``. If sides take turns, one that fails is the last."""
    earlier: Mapping[int, ResolvedFault] = {}
    try:
        for step in current.steps if attempts else ():
            sides = {side: attempts[side.run] for side in step if side.run in attempts}
            places = {side: (attempt.plan, attempt.folder) for side, attempt in sides.items()}
            is_last = False
            outcomes = drivers.execute(places, earlier, upcoming, current.alternates)
            for side, outcome in outcomes.items():
                if isinstance(outcome, Exception):
                    sides[side].error, is_last = outcome, True
                else:
                    sides[side].histories[side.family] = outcome.history
                    earlier, is_last = outcome.resolved_faults, bool(outcome.history.problems)
            if is_last or drivers.is_interrupted:
                break
    finally:
        for run, attempt in attempts.items():
            record_node_files(attempt.folder, attempt.plan.sides(run.families))
    if drivers.is_interrupted and len(attempts) == 1:
        # The signal may have come between two sides, or just after the last.
        [attempt] = attempts.values()
        histories = [*attempt.histories.values()]
        if histories and not any(history.interrupted for history in histories):
            histories[-1].interrupted = True


def measure_alone(run: PlannedRun, runs: Path) -> RunFindings:
    """Execute one run with one cluster at a time, and raise its error if it has one."""
    with closing(Measurement(runs).attempt([run])) as outcomes:
        _, outcome = next(outcomes)
    if isinstance(outcome, Exception):
        raise outcome
    return outcome
