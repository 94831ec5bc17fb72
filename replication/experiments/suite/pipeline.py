"""The steps from a suite's name to its report, for the command line and for Python."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import Any

from replication.analysis.metrics.lookup import metrics_row
from replication.errors import ConfigError
from replication.experiments.batch.options import COMPARISON, MAIN, RunOptions
from replication.experiments.batch.report_folder import (
    create_folder,
    delete_unfinished_runs,
    execute_and_write,
    locked,
)
from replication.experiments.suite.definition.load import suite_of_scenarios
from replication.experiments.suite.definition.schema import Suite
from replication.experiments.suite.execute import Execution, SuiteProgress
from replication.experiments.suite.folder import write_reports
from replication.experiments.suite.planner.cases import REPEATS, Case, refusing_models
from replication.experiments.suite.planner.unused_overrides import refuse_ineffective_overrides
from replication.experiments.suite.results import Results
from replication.experiments.suite.schedule import Schedule
from replication.experiments.suite.scope import Scope, plan_scope, plan_sections
from replication.experiments.suite.user_setup.request import NODES, Request
from replication.experiments.suite.user_setup.setup_file import read_setup_file
from replication.plan.load import find_suite
from replication.plan.metrics import METRICS
from replication.plan.resolution.stretch import stretch_notice
from replication.plan.setup_tables import split_sources
from replication.plan.validation.model_limits import NotModelled
from replication.protocol import Family
from replication.report.documents.series import Run, Series
from replication.util.portability import is_linux, sigterm_interrupts
from replication.wording.notes import Note

HAS_REAL_PROCESSES = is_linux()
_LONG_MEASUREMENT_S = 120
NOT_LINUX_WARNING = "Real processes need Linux, so all results come from the simulator."


def make_request(options: RunOptions) -> Request:
    """Return what a suite stores of ``options``, with the command line that repeats it.

    Raises ConfigError if they name an invalid setup file.
    """
    sides, systems = options.sides, options.systems
    overrides = tuple(options.overrides)
    if options.nodes:
        overrides += (NODES + options.nodes,)
    sources, setup_source = split_sources(options.scenarios)
    setup = None
    if setup_source:
        setup = read_setup_file(setup_source, [*options.system_overrides, *overrides], sides)
        # A system on the command line asks for its side.
        if setup.side and len(sides) > 1 and systems.keys() <= {setup.side}:
            sides = (Family(setup.side),)
        systems = {side: name for side, name in setup.systems.items() if side in sides} | systems
    return Request(
        options.command_line,
        real=options.real and HAS_REAL_PROCESSES,
        systems=systems,
        overrides=overrides,
        seeds=list(options.seed_numbers or ()),
        sides=sides,
        keep_runs=options.keep_runs,
        hosts=options.hosts or "",
        serial=options.serial,
        sources=sources or [COMPARISON],
        setup=setup,
    )


def plan_suite(
    options: RunOptions, request: Request, check: Callable[[Suite, Request, Sequence[Case]], None]
) -> Scope:
    """Plan and validate a suite, or several scenarios as one.

    ``check`` may refuse the planned cases, by raising ConfigError.
    """
    names = request.sources
    if path := find_suite(names[0]) if len(names) == 1 else None:
        scope = plan_scope(path, request, options.sections)
    else:
        scope = plan_sections(suite_of_scenarios(names, options.control), request, options.sections)
    cases = scope.cases
    if cases and not any(case.simulate or case.measure for case in cases):
        reason = next((case for case in cases if case.refusal), cases[0]).unavailable
        raise NotModelled([f"no experiment can run: {reason}"], refusing_models(cases))
    check(scope.suite, request, cases)
    refuse_ineffective_overrides(request, cases)
    return scope


def start_suite(
    options: RunOptions, request: Request, check: Callable[[Suite, Request, Sequence[Case]], None]
) -> tuple[Path, Results, list[Case]]:
    """Plan a suite as ``plan_suite`` does, and create its folder in ``options.runs``."""
    scope, names = plan_suite(options, request, check), request.sources
    path = find_suite(names[0]) if len(names) == 1 else None
    first_seed = request.seeds[0] if request.seeds else 1
    folder = create_folder(options.runs, path.stem if path else "scenarios", first_seed)
    return folder, scope.start_results(), scope.cases


def require_chosen_systems(suite: Suite, request: Request, cases: Sequence[Case]) -> None:
    """Raise ConfigError, with the reasons, if a system of the request can run no experiment."""
    for side in request.systems:
        own = [case for case in cases if case.family == side and not case.fixed_system]
        if own and not any(case.runs or case.refusal for case in own):
            reasons = [case.unavailable for case in own]
            reasons = [reason for reason in reasons if reason != REPEATS] or reasons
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
    with locked(folder), sigterm_interrupts():
        if options.resume and not results.first_page:  # that page has deleted them
            delete_unfinished_runs(folder, {*results.finished.values()})
        execution = Execution(Schedule(results.suite, results.request, cases), results, folder)
        execution.resume()
        if notice := _duration_notice(results, cases, execution.progress()):
            notify(notice)

        def execute() -> None:
            with progress as on_progress:
                execution.run(options.workers, on_progress)

        def warn(text: str) -> None:
            results.notes.append(Note("ended-early", text))

        write = partial(write_reports, folder, results)
        interrupted = execute_and_write(folder, execute, write, execution.errors, warn, notify)
        if results.missing:
            notify(f"To finish the suite: {results.resume_command()}")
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
        for run in (*series.measured, *series.simulated, *series.controls):
            yield metric_row(case_id, series, run)


def metric_row(case_id: str, series: Series, run: Run) -> dict[str, Any]:
    experiment, _, variant = case_id.partition(".")
    identity = {"experiment": experiment, "variant": variant, "provenance": run.provenance}
    withheld = {each.name: None for each in METRICS if series.withholds(run, each.name)}
    return {**identity, "control": run.side.control, **metrics_row(run.side), **withheld}
