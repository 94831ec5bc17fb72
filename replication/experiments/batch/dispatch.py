"""The steps from a scenario's name to its reports, for the command line and for Python.

``replication.experiments.suite.pipeline`` has the steps for options that ask for a suite.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from pathlib import Path

from replication.analysis.findings import RunFindings
from replication.analysis.shared_sides import fold_shared_sides
from replication.errors import ConfigError
from replication.experiments.batch import sweeps
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import PlannedRun, with_serial_option
from replication.running.runner.execute import ProgressCallback


def plan_scenario(options: RunOptions, values: Mapping[str, Sequence[str]]) -> list[PlannedRun]:
    """Return a run for each variant, combination of ``values`` and seed, and their control runs.

    ``values`` has the values to try for each setting, including the systems. Raises ConfigError if
    the scenario is invalid.
    """
    variants = sweeps.expand_variants(options.scenarios[0], (), values, options.sides)
    planned = sweeps.plan_runs(options.command, options.sides, variants, options.seed_numbers)
    if options.control:
        controls = sweeps.plan_control_runs(planned)
        if not controls:
            problem = f"{options.scenarios[0]} injects none"
            raise ConfigError([f"--control repeats a run without its faults, but {problem}"])
        planned += controls
    if options.serial:
        planned = [with_serial_option(run) for run in planned]
    return planned


def execute_scenario(
    options: RunOptions,
    planned: Sequence[PlannedRun],
    progress: AbstractContextManager[tuple[ProgressCallback | None, Callable[[], None]]],
    on_start: Callable[[], None] = lambda: None,
) -> tuple[list[RunFindings], Path | None, bool]:
    """Execute the runs and write their reports.

    Return the findings, the page that compares them if there are several, and whether Ctrl-C ended
    a sweep. ``progress`` is entered while the runs execute. It yields the callbacks for the
    progress of a real cluster, and for a finished run. ``on_start`` is as in ``Batch``.
    """
    from replication.experiments.batch.execute import Batch
    from replication.report.storage.run_directory import link_latest, write_comparison

    with progress as (on_progress, on_finished):
        batch = Batch(options.runs, options.workers, on_progress, serial=options.serial)
        batch.on_start = on_start
        finished, interrupted = batch.execute_sweep(planned, on_finished)
    page = None
    if len(finished) > 1 and options.runs is not None:
        if fold_shared_sides(finished) == finished[:1]:
            # The other variants only repeat the first, so there is nothing to compare.
            link_latest(Path(finished[0].folder or ""))
        else:
            page = write_comparison(options.runs, finished)
    return finished, page, interrupted
