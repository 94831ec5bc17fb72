"""The steps from a suite's name to its report, for the command line and for Python."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

from replication.analysis.metrics.lookup import metrics_row
from replication.batch.dask_cluster import DaskClusterLost
from replication.batch.options import RunOptions
from replication.batch.report_folder import delete_unfinished_runs, locked, space_for_report
from replication.errors import ConfigError, DiskFull, is_disk_full
from replication.plan.load import find_suite
from replication.plan.metrics import METRICS
from replication.plan.resolution.stretch import stretch_notice
from replication.plan.setup_tables import split_sources
from replication.protocol import Family
from replication.report.storage import run_directory
from replication.suite.definition.load import DEFAULT_SUITE, suite_of_scenarios
from replication.suite.definition.schema import Suite
from replication.suite.execute import Execution, SuiteProgress
from replication.suite.folder import write_reports
from replication.suite.planner.cases import NEEDLESS, Case
from replication.suite.planner.section_filter import MAIN
from replication.suite.planner.unused_overrides import refuse_ineffective_overrides
from replication.suite.results import Results
from replication.suite.schedule import Schedule
from replication.suite.scope import plan_scope, plan_sections
from replication.suite.user_setup.request import NODES, Request
from replication.suite.user_setup.setup_file import read_setup_file
from replication.util.portability import is_linux, shell_join, sigterm_interrupts
from replication.wording.notes import Note

HAS_REAL_PROCESSES = is_linux()
_LONG_MEASUREMENT_S = 120
NOT_LINUX_WARNING = "Real processes need Linux, so all results come from the simulator."


def make_request(options: RunOptions) -> Request:
    """Return what a suite stores of ``options``, with the command line that repeats it.

    Raises ConfigError if they name an invalid setup file.
    """
    sides, systems, seeds = options.sides, options.systems, options.seeds
    overrides = tuple(options.overrides)
    if options.nodes:
        overrides += (NODES + options.nodes,)
    words = ["replication", options.command, *options.scenarios]
    words += ["--side", sides[0]] if len(sides) == 1 else []
    words += (word for side, name in systems.items() for word in (f"--{side}", name))
    words += (word for override in overrides for word in ("--set", override))
    words += ["--seeds", f"{seeds[0]}-{seeds[-1]}"] if seeds else []
    words += ["--seed", str(options.seed)] if options.seed is not None else []
    for title in options.sections:
        words += ["--section", title]
    words += ["--control"] if options.control else []
    words += ["--hosts", options.hosts] if options.hosts else []
    words += ["--serial"] if options.serial else []
    sources, setup_source = split_sources(options.scenarios)
    setup = None
    if setup_source:
        setup = read_setup_file(setup_source, [*options.system_overrides, *overrides], sides)
        # A system on the command line asks for its side.
        if setup.side and len(sides) > 1 and systems.keys() <= {setup.side}:
            sides = (Family(setup.side),)
        systems = {side: name for side, name in setup.systems.items() if side in sides} | systems
    return Request(
        shell_join(words),
        real=options.real and HAS_REAL_PROCESSES,
        systems=systems,
        overrides=overrides,
        seeds=list(options.seed_numbers or ()),
        sides=sides,
        keep_runs=options.keep_runs,
        hosts=options.hosts or "",
        serial=options.serial,
        sources=sources or [DEFAULT_SUITE],
        setup=setup,
    )


def start_suite(
    options: RunOptions, request: Request, check: Callable[[Suite, Request, Sequence[Case]], None]
) -> tuple[Path, Results, list[Case]]:
    """Validate a suite, or several scenarios as one, and create its folder in ``options.runs``.

    ``check`` may refuse the planned cases, by raising ConfigError.
    """
    names, runs = request.sources, options.runs
    if runs is None:
        raise ConfigError(["a suite needs a folder for its runs, but runs is None"])
    path = find_suite(names[0]) if len(names) == 1 else None
    if path:
        scope = plan_scope(path, request, options.sections, full=options.full)
    else:
        scope = plan_sections(suite_of_scenarios(names, options.control), request, options.sections)
    cases = scope.cases
    if cases and not any(case.simulate or case.measure for case in cases):
        raise ConfigError([f"no experiment can run: {cases[0].unavailable}"])
    check(scope.suite, request, cases)
    refuse_ineffective_overrides(request, cases)
    run_directory.require_disk_space(runs)
    first_seed = request.seeds[0] if request.seeds else 1
    folder = run_directory.create(
        runs, path.stem if path else "scenarios", first_seed, time.time_ns()
    )
    return folder, scope.start_results(), cases


def require_chosen_systems(suite: Suite, request: Request, cases: Sequence[Case]) -> None:
    """Raise ConfigError, with the reasons, if a system of the request can run no experiment."""
    for side in request.systems:
        own = [case for case in cases if case.family == side and not case.fixed_system]
        if own and not any(case.runs or case.refusal for case in own):
            reasons = [case.unavailable for case in own]
            reasons = [reason for reason in reasons if reason not in NEEDLESS] or reasons
            raise ConfigError([*dict.fromkeys(reasons)])


def execute_suite(
    options: RunOptions,
    folder: Path,
    results: Results,
    cases: Sequence[Case],
    progress: AbstractContextManager[Callable[[SuiteProgress], None]],
    notify: Callable[[str], None],
) -> tuple[list[str], bool]:
    """Execute the runs that ``results`` lacks, and write the report, even after Ctrl-C.

    Return the errors of the runs that failed, and whether the suite was interrupted. ``progress``
    is entered while the runs execute. ``notify`` receives notices, such as of an early end.
    """
    if options.real and not HAS_REAL_PROCESSES:
        results.notes.append(Note("simulated-instead", NOT_LINUX_WARNING))
    if notice := stretch_notice(case.scenario.plan.stretch for case in cases if case.scenario):
        notify(notice)
    results.full_markdown |= options.full
    interrupted = False
    with locked(folder), sigterm_interrupts():
        if options.resume:
            delete_unfinished_runs(folder, {*results.finished.values()})
        execution = Execution(Schedule(results.suite, results.request, cases), results, folder)
        execution.resume()
        if notice := _duration_notice(results, cases, execution.progress()):
            notify(notice)
        try:
            with space_for_report(folder), progress as on_progress:
                execution.run(options.workers, on_progress)
        except KeyboardInterrupt:
            interrupted = True
            notify("interrupted; writing the report of the finished runs")
        except DaskClusterLost as error:
            results.notes.append(Note("ended-early", f"The suite ended early: {error}."))
        except (DiskFull, OSError) as error:
            if isinstance(error, OSError) and not is_disk_full(error):
                raise
            execution.errors.append(f"the disk of {folder} is full; the finished runs are kept")
        if results.missing:
            words = ["replication", options.command, "--resume", str(folder)]
            notify(f"To finish the suite: {shell_join(words)}")
        try:
            write_reports(folder, results)
        except KeyboardInterrupt:
            if interrupted:  # a second Ctrl-C ends the command at once
                raise
            interrupted = True
            write_reports(folder, results)
    return execution.errors, interrupted


def _duration_notice(results: Results, cases: Sequence[Case], progress: SuiteProgress) -> str:
    """Return how to get a quicker answer if longer faults make the suite take minutes; else ""."""
    is_lengthened = any(case.is_lengthened and case.measure for case in cases)
    if not is_lengthened or progress.real_seconds_left < _LONG_MEASUREMENT_S:
        return ""
    text = f"On real processes this suite takes about {progress.time_left}."
    if results.suite.figure and results.suite.section and "--full" not in results.command.split():
        text += f" --section {MAIN} runs only the main table."
    if all(case.simulate or case.saturates for case in cases if case.measure):
        text += " `replication simulate` does not wait in real time."
    return text


def metric_rows(results: Results) -> Iterator[dict[str, Any]]:
    """Yield the identity and all metrics of each run."""
    for case_id, series in results.series.items():
        experiment, _, variant = case_id.partition(".")
        for run in (*series.measured, *series.simulated, *series.controls):
            identity = {"experiment": experiment, "variant": variant, "provenance": run.provenance}
            withheld = {each.name: None for each in METRICS if series.withholds(run, each.name)}
            yield {**identity, "control": run.side.control, **metrics_row(run.side), **withheld}
