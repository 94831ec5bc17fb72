"""The entry points that turn a scenario into a report, for the command line and for Python."""

import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from replication.analysis.analyse import RunHeader, analyse_run, known_checks
from replication.analysis.findings import Finding, RunFindings
from replication.analysis.metrics.lookup import measure_problem, metrics_row
from replication.batch import sweeps
from replication.batch.workers import WorkerSpec, open_workers, submit_in_order
from replication.compat import old_names
from replication.errors import ConfigError, ReplicationError
from replication.history import History
from replication.history.files import read_history
from replication.plan.load import list_scenarios as list_scenarios
from replication.plan.load import load_scenario as load_any_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import Scenario, make_plan
from replication.portability import require_linux
from replication.protocol import Family
from replication.report import run_directory
from replication.report.run_file import RUN_FORMAT as RUN_FORMAT
from replication.report.run_file import (
    installed_versions,
    make_folder,
    make_header,
    read_header,
)
from replication.runner.disk_space import save_histories, writing_reports
from replication.runner.execute import ProgressCallback
from replication.simulation.execute import simulate_both
from replication.simulation.sides import (
    check_plan_supported,
    execute_sides,
    uses_external_program,
)
from replication.trace.rerun import add_trace_to_report


def check(
    path: Path,
    *,
    model: str | None = None,
    initial: str | None = None,
    steps: int | None = None,
    operations: Mapping[str, str] | None = None,
    columns: Mapping[str, str] | None = None,
    outcomes: Mapping[str, str] | None = None,
    timeout_s: float | None = None,
    all_objects: bool = False,
) -> Finding:
    """Check whether the history file at ``path``, recorded by any tool, is linearizable.

    The returned finding holds the verdict. The other options are passed to ``check_file``.

    ``timeout_s`` and ``all_objects`` have no effect: they are accepted for compatibility with the
    first release.
    """
    from replication.checker.formats.loader import check_file

    return check_file(
        path,
        model=model,
        initial=initial,
        steps=steps,
        operations=operations,
        columns=columns,
        outcomes=outcomes,
    )


def load_scenario(
    name_or_path: str | Path,
    overrides: Sequence[str] = (),
    families: Sequence[str] = tuple(Family),
) -> Scenario:
    """Load a scenario by name or from a file, and apply the ``path=value`` overrides.

    ``families`` are the sides that will run: leader, leaderless or both. The requirements of a side
    that will not run are not checked. Raises ConfigError listing every problem, including unknown
    checks and metrics in expectations.
    """
    return load_any_scenario(
        name_or_path,
        overrides,
        families,
        known_checks=known_checks(),
        measure_problem=measure_problem,
    )


def compare(
    scenario: Scenario,
    seed: int | None = None,
    runs: Path = Path("runs"),
    tell: ProgressCallback | None = None,
    again: str | None = None,
) -> RunFindings:
    """Run a scenario on a leader-based and a leaderless cluster, and return the findings.

    The nodes are real processes. All reports are written to a new folder below ``runs``.

    ``tell`` is the progress callback; ``again`` is the command that reports give for reproducing
    the run. Ctrl-C and SIGTERM end the run early: the partial history is kept and analysed, and the
    findings of the side are marked as interrupted.
    """
    return run(scenario, tuple(Family), seed, runs, tell, again)


def run(
    scenario: Scenario,
    families: Sequence[str],
    seed: int | None = None,
    runs: Path = Path("runs"),
    tell: ProgressCallback | None = None,
    again: str | None = None,
) -> RunFindings:
    """Run a scenario on real processes for each side in ``families``, and return the findings.

    The sides (leader, leaderless or both) run in the given order. The other arguments and the
    reports are the same as for ``compare``.
    """
    require_linux()
    from replication.cluster.execute import check_prerequisites, execute_plan

    plan = make_plan(scenario, seed)
    families = plan.sides(families)
    check_prerequisites(plan, families)
    run_directory.require_disk_space(runs)
    header = make_header(plan.for_real_processes(), installed_versions(), again, "compare")
    folder = make_folder(plan, header, runs)
    histories = execute_plan(plan, families, folder, tell)
    findings = _analyse_histories(replace(header, folder=folder.as_posix()), histories)
    with writing_reports(folder):
        run_directory.write_reports(folder, findings)
    return findings


def simulate(
    scenario: Scenario,
    seed: int | None = None,
    runs: Path = Path("runs"),
    again: str | None = None,
    families: Sequence[str] = tuple(Family),
) -> RunFindings:
    """Simulate a scenario in virtual time for each side in ``families``; return the findings.

    The other arguments and the reports are the same as for ``compare``. The same seed always gives
    the same history. If a protocol raises an exception or violates an invariant, its side ends
    early and reports the error in ``problems``.
    """
    [findings] = simulate_each([SimulationRequest(scenario, seed, tuple(families), again)], runs)
    return findings


@dataclass(frozen=True, slots=True)
class SimulationRequest:
    """The arguments of one simulated run. The fields correspond to those of ``simulate``."""

    scenario: Scenario
    seed: int | None = None
    families: Sequence[str] = tuple(Family)
    reproduce_command: str | None = None
    load_only: bool = False  # stop after the workload: no final reads, so no loss is detected
    trace: bool = True  # if it is the only run and fails, replay it to add a trace to its report


def simulate_each(
    requests: Sequence[SimulationRequest],
    runs: Path | None = Path("runs"),
    workers: WorkerSpec = None,
) -> Iterator[RunFindings]:
    """Execute many runs in virtual time on ``workers``; yield their findings in order.

    ``workers`` is a process count (default: one per core) or the address of a Dask scheduler. If
    ``runs`` is None, nothing is written.
    """
    if runs is not None:
        run_directory.require_disk_space(runs)
    jobs, versions = [], installed_versions()
    for virtual in requests:
        plan = make_plan(virtual.scenario, virtual.seed)
        families = plan.sides(virtual.families)
        check_plan_supported(plan, families)
        header = make_header(plan, versions, virtual.reproduce_command, "simulate")
        jobs.append((plan, families, header, virtual.load_only))
    if any(uses_external_program(plan, families) for plan, families, *_ in jobs):
        yield from (_run_with_external_programs(job, runs) for job in jobs)
        return
    backends = {choice.path for plan, *_ in jobs for choice in plan.backends.values()}
    with open_workers(workers, len(jobs), backends) as pool:
        work = partial(_simulate_job, keep_histories=runs is not None)
        for (plan, _, header, _), result in submit_in_order(pool, work, jobs):
            histories, findings = result.result()
            if runs is not None:
                folder = make_folder(plan, header, runs)
                _save_run(folder, histories, findings)
                # In a batch, retracing would triple the cost of each run.
                if len(jobs) == 1 and requests[0].trace:
                    add_trace_to_report(folder, findings)
            yield findings


_SimulationJob = tuple[Plan, Sequence[Family], RunHeader, bool]


def _run_with_external_programs(job: _SimulationJob, runs: Path | None) -> RunFindings:
    """Execute a run with external programs, which need real time and the whole machine."""
    plan, families, header, load_only = job
    with TemporaryDirectory() as scratch:
        folder = Path(scratch) if runs is None else make_folder(plan, header, runs)
        histories = execute_sides(plan, families, folder, load_only=load_only)
        findings = _analyse_histories(header, histories)
        if runs is not None:
            _save_run(folder, histories, findings)
    return findings


def _save_run(folder: Path, histories: Mapping[Family, History], findings: RunFindings) -> None:
    save_histories(histories.values(), folder)
    findings.folder = folder.as_posix()
    with writing_reports(folder):
        run_directory.write_reports(folder, findings)


def _simulate_job(
    job: _SimulationJob, keep_histories: bool
) -> tuple[Mapping[Family, History], RunFindings]:
    """Simulate and analyse one run; return the history of each side and the findings.

    If ``keep_histories`` is False, the returned mapping of histories is empty.
    """
    plan, families, header, load_only = job
    sides = simulate_both(plan, families=families, load_only=load_only)
    histories = {family: side.history for family, side in sides.items()}
    return histories if keep_histories else {}, _analyse_histories(header, histories)


def sweep(
    scenario: Scenario,
    values: Mapping[str, object] | None = None,
    *,
    seeds: Iterable[int] | None = None,
    families: Sequence[str] = tuple(Family),
    runs: Path | None = None,
    workers: WorkerSpec = None,
) -> list[dict[str, Any]]:
    """Simulate every combination of ``values`` with every seed; return one row per run and side.

    ``values`` has a list for each setting, named as in overrides: ``{"w": [1, 2, 3]}``. The systems
    are called ``leader`` and ``leaderless``. A row has these values, ``seed``, ``side``,
    ``system``, ``verdict``, and all metrics by name, with durations in milliseconds. A metric that
    a side lacks is None.

    Reports are written only if ``runs`` is given. Raises ReplicationError if a run fails.
    """
    tried = {path: sweeps.as_value_list(setting) for path, setting in (values or {}).items()}
    source, overrides = scenario.source, scenario.overrides
    variants = sweeps.expand_variants(load_scenario, source, overrides, tried, families)
    numbers = None if seeds is None else [int(seed) for seed in seeds]
    chosen = sweeps.plan_runs("simulate", families, variants, numbers)

    def run(wave: Sequence[sweeps.PlannedRun]) -> Iterator[RunFindings]:
        """Simulate ``wave``, a batch of planned runs, and yield each run's analysis results."""
        wanted = [
            SimulationRequest(
                choice.scenario, choice.seed, choice.families, choice.reproduce_command
            )
            for choice in wave
        ]
        return simulate_each(wanted, runs, workers)

    rows = {}
    for choice, findings in sweeps.run_sweep(load_scenario, chosen, run):
        for family, side in findings.sides.items():
            if side.problems:
                raise ReplicationError(
                    f"the run failed: {side.problems[0]}; reproduce: {findings.again}"
                )
            rows[choice.variant, side.seed, family] = metrics_row(side)
    return [
        {**variant.values, **rows[number, seed, family]}
        for variant in variants
        for seed in numbers or [variant.scenario.plan.seed]
        for family, number in variant.run_by.items()
    ]


def analyse(folder: Path) -> RunFindings:
    """Analyse a stored run again from its histories, and rewrite its reports.

    Raises ConfigError when the folder holds no run, or its files cannot be read.
    """
    findings = check_run(folder)
    run_directory.write_reports(folder, findings)
    return findings


def check_run(folder: Path) -> RunFindings:
    """Analyse a stored run again from its histories, and write nothing.

    Raises ConfigError when the folder holds no run, or its files cannot be read.
    """
    header = read_header(folder)
    sides = [family for family in Family if (folder / family.value / "history.jsonl").exists()]
    if not sides:
        raise ConfigError([f"{folder} contains no history: the run failed before it started"])
    histories = {family: read_history(folder / family.value) for family in sides}
    return _analyse_histories(header, histories)


def _analyse_histories(header: RunHeader, histories: Mapping[Family, History]) -> RunFindings:
    by_side = {family.value: history for family, history in histories.items()}
    return analyse_run(header, by_side, time.perf_counter)


__getattr__ = old_names(__name__)
