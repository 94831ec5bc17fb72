"""The entry points that turn a scenario into a report, for the command line and for Python."""

import asyncio
import signal
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import uvloop

from replication.analysis.analyse import RunHeader, analyse_run, known_checks
from replication.analysis.findings import Finding, RunFindings
from replication.analysis.metrics.lookup import measure_problem, row
from replication.batch import sweeps
from replication.batch.workers import Where, in_order, open_workers
from replication.engines import run_process
from replication.engines.install import preflight
from replication.errors import ConfigError, ReplicationError
from replication.formats.loader import judge_file
from replication.history import History
from replication.history.files import read_history, write_history
from replication.maelstrom.simulate import execute_beside, refuse, take_part
from replication.plan.load import list_scenarios as list_scenarios
from replication.plan.load import load_scenario as load_any_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import Scenario, make_plan
from replication.protocol import Family
from replication.report import run_directory
from replication.report.run_file import RUN_FORMAT as RUN_FORMAT
from replication.report.run_file import (
    header_of,
    make_folder,
    read_header,
    versions_here,
)
from replication.runner.execute import Tell, execute_both
from replication.simulation.execute import simulate_both
from replication.trace.rerun import retrace


def check(
    path: Path,
    *,
    model: str | None = None,
    initial: str | None = None,
    steps: int | None = None,
    timeout_s: float | None = None,
    all_objects: bool = False,
) -> Finding:
    """Return whether a history recorded by any tool is linearizable; see ``judge_file``.

    ``timeout_s`` and ``all_objects`` have no effect: they are accepted for compatibility with the
    first release.
    """
    return judge_file(path, model=model, initial=initial, steps=steps)


def load_scenario(
    name_or_path: str | Path,
    overrides: Sequence[str] = (),
    families: Sequence[str] = tuple(Family),
) -> Scenario:
    """Return a scenario by name or from a file, with ``path=value`` overrides applied.

    If ``families`` names only one family, the other's requirements are not checked. Raises
    ConfigError with every problem, including unknown checks and metrics in expectations.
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
    tell: Tell | None = None,
    again: str | None = None,
) -> RunFindings:
    """Run both sides on real processes, write every report below ``runs``, return the findings.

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
    tell: Tell | None = None,
    again: str | None = None,
) -> RunFindings:
    """Run one side, or both in the order of ``families``; otherwise as ``compare``."""
    plan = make_plan(scenario, seed)
    families = plan.sides(families)
    preflight.refuse(plan, families)
    run_directory.want_room(runs)
    header = header_of(plan.on_real_nodes(), versions_here(), again, "compare")
    folder = make_folder(plan, header, runs)
    histories = uvloop.run(_until_told_to_stop(plan, families, folder, tell))
    findings = _findings(replace(header, folder=str(folder)), histories)
    run_directory.write_reports(folder, findings)
    return findings


def simulate(
    scenario: Scenario,
    seed: int | None = None,
    runs: Path = Path("runs"),
    again: str | None = None,
    families: Sequence[str] = tuple(Family),
) -> RunFindings:
    """Run both sides in virtual time, or one; otherwise as ``compare``.

    Equal seeds give equal histories. A core that raises, or violates an invariant of its family,
    ends its side, and ``problems`` reports it.
    """
    [findings] = simulate_each([Virtual(scenario, seed, tuple(families), again)], runs)
    return findings


@dataclass(frozen=True, slots=True)
class Virtual:
    """The arguments of one run in virtual time, as for ``simulate``."""

    scenario: Scenario
    seed: int | None = None
    families: Sequence[str] = tuple(Family)
    again: str | None = None
    load_only: bool = False  # stop after the workload: no final reads, so no loss is detected


def simulate_each(
    wanted: Sequence[Virtual], runs: Path | None = Path("runs"), workers: Where = None
) -> Iterator[RunFindings]:
    """Execute many runs in virtual time on ``workers``; yield their findings in order.

    ``workers`` is a process count (default: one per core) or the address of a Dask scheduler. If
    ``runs`` is None, nothing is written.
    """
    if runs is not None:
        run_directory.want_room(runs)
    jobs, versions = [], versions_here()
    for virtual in wanted:
        plan = make_plan(virtual.scenario, virtual.seed)
        families = plan.sides(virtual.families)
        refuse(plan, families)
        header = header_of(plan, versions, virtual.again, "simulate")
        jobs.append((plan, families, header, virtual.load_only))
    if any(take_part(plan, families) for plan, families, *_ in jobs):
        yield from (_beside_programs(job, runs) for job in jobs)
        return
    backends = {choice.path for plan, *_ in jobs for choice in plan.backends.values()}
    with open_workers(workers, len(jobs), backends) as pool:
        work = partial(_simulate, keep=runs is not None)
        for (plan, _, header, _), result in in_order(pool, work, jobs):
            histories, findings = result.result()
            if runs is not None:
                folder = make_folder(plan, header, runs)
                _keep(folder, histories, findings)
                if len(jobs) == 1:  # in a batch, retracing would triple the cost of each run
                    retrace(folder, findings)
            yield findings


_Job = tuple[Plan, Sequence[Family], RunHeader, bool]


def _beside_programs(job: _Job, runs: Path | None) -> RunFindings:
    """Execute a run with external programs, which need real time and the whole machine."""
    plan, families, header, load_only = job
    with TemporaryDirectory() as scratch:
        folder = Path(scratch) if runs is None else make_folder(plan, header, runs)
        histories = execute_beside(plan, families, folder, load_only=load_only)
        findings = _findings(header, histories)
        if runs is not None:
            _keep(folder, histories, findings)
    return findings


def _keep(folder: Path, histories: Mapping[Family, History], findings: RunFindings) -> None:
    for family, history in histories.items():
        (folder / family.value).mkdir(exist_ok=True)
        write_history(history, folder / family.value)
    findings.folder = str(folder)
    run_directory.write_reports(folder, findings)


def _simulate(job: _Job, keep: bool) -> tuple[Mapping[Family, History], RunFindings]:
    """Return the histories (empty unless ``keep`` is set) and the findings."""
    plan, families, header, load_only = job
    sides = simulate_both(plan, families=families, load_only=load_only)
    histories = {family: side.history for family, side in sides.items()}
    return histories if keep else {}, _findings(header, histories)


def sweep(
    scenario: Scenario,
    values: Mapping[str, object] | None = None,
    *,
    seeds: Iterable[int] | None = None,
    families: Sequence[str] = tuple(Family),
    runs: Path | None = None,
    workers: Where = None,
) -> list[dict[str, Any]]:
    """Simulate every combination of ``values`` with every seed; return a row for each side.

    ``values`` has a list for each setting, named as in overrides: ``{"w": [1, 2, 3]}``. The systems
    are called ``leader`` and ``leaderless``. A row has these values, ``seed``, ``side``,
    ``system``, ``verdict``, and all metrics by name, with durations in milliseconds. A metric that
    a side lacks is None.

    Reports are written only if ``runs`` is given. Raises ReplicationError if a run fails.
    """
    tried = {path: sweeps.listed(setting) for path, setting in (values or {}).items()}
    source, overrides = scenario.source, scenario.overrides
    variants = sweeps.variants(load_scenario, source, overrides, tried, families)
    numbers = None if seeds is None else [int(seed) for seed in seeds]
    chosen = sweeps.choices("simulate", families, variants, numbers)

    def run(wave: Sequence[sweeps.Choice]) -> Iterator[RunFindings]:
        wanted = [
            Virtual(choice.scenario, choice.seed, choice.families, choice.again) for choice in wave
        ]
        return simulate_each(wanted, runs, workers)

    rows = {}
    for choice, findings in sweeps.run_each(load_scenario, chosen, run):
        for family, side in findings.sides.items():
            if side.problems:
                raise ReplicationError(
                    f"the run failed: {side.problems[0]}; reproduce: {findings.again}"
                )
            rows[choice.variant, side.seed, family] = row(side)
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
    return _findings(header, histories)


async def _until_told_to_stop(
    plan: Plan, families: Sequence[Family], folder: Path, tell: Tell | None
) -> Mapping[Family, History]:
    task = asyncio.current_task()
    assert task is not None, "coroutines run in tasks"
    # asyncio's own SIGINT handler cancels the task. Do the same for these signals, unless they are
    # ignored, as under nohup.
    for signum in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(signum) is not signal.SIG_IGN:
            asyncio.get_running_loop().add_signal_handler(signum, task.cancel)
    if run_process.is_needed(plan, families):
        return await run_process.execute_apart(folder, families, tell)
    return await execute_both(
        plan,
        lambda family: run_process.system_of(plan, family, folder),
        lambda history: write_history(history, folder / history.family),
        tell,
        families,
    )


def _findings(header: RunHeader, histories: Mapping[Family, History]) -> RunFindings:
    by_side = {family.value: history for family, history in histories.items()}
    return analyse_run(header, by_side, time.perf_counter)
