"""The entry points that turn a scenario into a report, for the command line and for Python."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from replication.analysis.findings import Finding, RunFindings
from replication.analysis.metrics.lookup import metrics_row
from replication.batch import sweeps
from replication.batch.execute import Batch, analyse_histories
from replication.batch.runs import PlannedRun
from replication.batch.runs import load_scenario as load_scenario
from replication.batch.workers import WorkerSpec
from replication.compat import old_names
from replication.errors import ConfigError, ReplicationError
from replication.history.files import has_history, read_history
from replication.plan.load import list_scenarios as list_scenarios
from replication.plan.scenario import Scenario
from replication.portability import require_linux
from replication.protocol import Family
from replication.report import run_directory
from replication.report.run_file import RUN_FORMAT as RUN_FORMAT
from replication.report.run_file import read_header
from replication.runner.execute import ProgressCallback

SimulationRequest = PlannedRun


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

    The other options are passed to ``check_file``, except for ``timeout_s`` and ``all_objects``.
    These have no effect, and are accepted for compatibility with the first release.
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
    planned = PlannedRun(scenario, seed, families, again, real=True)
    return Batch(runs, on_progress=tell).execute_one(planned)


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
    return Batch(runs).execute_one(PlannedRun(scenario, seed, families, again))


def simulate_each(
    requests: Sequence[PlannedRun], runs: Path | None = Path("runs"), workers: WorkerSpec = None
) -> list[RunFindings]:
    """Execute many runs as a ``Batch`` does; return their findings in the order of ``requests``."""
    finished = dict(Batch(runs, workers).execute(requests))
    return [finished[request] for request in requests]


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
    variants = sweeps.expand_variants(source, overrides, tried, families)
    numbers = None if seeds is None else [int(seed) for seed in seeds]
    planned = sweeps.plan_runs("simulate", families, variants, numbers)
    rows = {}
    for each, findings in Batch(runs, workers).execute(planned):
        for family, side in findings.sides.items():
            if side.problems:
                problem = side.problems[0]
                raise ReplicationError(f"the run failed: {problem}; reproduce: {findings.again}")
            rows[each.key, family] = metrics_row(side)
    return [
        {**variant.values, **rows[(number, seed), family]}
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
    sides = [family for family in Family if has_history(folder / family.value)]
    if not sides and run_directory.is_compressed(folder):
        again = run_directory.read_findings(folder).again
        raise ConfigError([f"{folder} has only the findings of a suite's run; reproduce: {again}"])
    header = read_header(folder)
    if not sides:
        raise ConfigError([f"{folder} contains no history: the run failed before it started"])
    return analyse_histories(header, {side: read_history(folder / side.value) for side in sides})


__getattr__ = old_names(__name__)
