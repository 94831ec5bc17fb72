"""Suites on the command line: ``compare`` and ``simulate`` with a suite or several scenarios.

The output ends with the table and then the conclusions. If both don't fit on a terminal's screen
together, the table comes last.
"""

import json
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NoReturn

import click
from rich.console import Console

from replication.analysis.withheld import NOT_MODELLED
from replication.backends.registry import load_addon
from replication.cli.arguments import CommandOptions, refuse_databases, require_installed
from replication.cli.browser import open_if_requested
from replication.cli.exit_codes import exit_code
from replication.cli.options import CSV, JSON, MARKDOWN, TEXT
from replication.cli.overrides import warn_of_unused_systems
from replication.cli.printing import echo
from replication.cli.refusals import alternative_lines
from replication.cli.resuming import is_resumable, naming_directory, with_current_hash_seed
from replication.cli.suite_progress import SuiteDisplay
from replication.errors import ConfigError
from replication.experiments.batch.dask_cluster import dask_client
from replication.experiments.batch.digests import changed_inputs
from replication.experiments.batch.options import FAILOVER
from replication.experiments.batch.runs import split_values
from replication.experiments.suite.definition.schema import SEEDS_MAX, SIDES, Suite
from replication.experiments.suite.pipeline import (
    execute_suite,
    make_request,
    metric_rows,
    start_suite,
)
from replication.experiments.suite.planner.cases import REPEATS, Case, refusing_models
from replication.experiments.suite.planner.resume_inputs import digest_inputs
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.report.compose import compose
from replication.experiments.suite.report.notes import suite_notes
from replication.experiments.suite.report.setup_text import setup_paragraphs
from replication.experiments.suite.report.terminal import AnswerPrinter
from replication.experiments.suite.results import Results, read_results
from replication.experiments.suite.scope import Scope
from replication.experiments.suite.user_setup.request import NODES, Request
from replication.plan.units import parse_rate, rate_text
from replication.report.documents.formats import sanitize_prose
from replication.report.documents.markdown import compose_markdown
from replication.report.documents.model import plain_text
from replication.report.notes.collect import printable_text
from replication.report.pages.spreadsheet import rows_as_csv
from replication.report.storage import run_directory
from replication.wording.phrases import join_names, pluralize


def run_suite(options: CommandOptions) -> NoReturn:
    """Run the suite or the scenarios that ``options`` names, write the report, print it, exit."""
    _refuse_scenario_options(options)
    request = make_request(options)
    prepare = _resume if options.resume else _start
    folder, results, cases = prepare(request, options)
    open_if_requested(folder / run_directory.PAGE)
    output, full = options.output, options.full
    display = SuiteDisplay(results, prints_rows=output == TEXT and not full, quiet=options.quiet)
    notify = partial(echo, err=True)
    errors, interrupted = execute_suite(options, folder, results, cases, display, notify)
    print_results(results, folder, output, errors, interrupted, full=full, printer=display.printer)


def _start(request: Request, options: CommandOptions) -> tuple[Path, Results, list[Case]]:
    """Validate a suite, create its folder, and warn of what will not run."""
    if options.control and len(request.sources) < 2:
        raise ConfigError(["--control is for scenarios; a suite defines its own control runs"])
    if request.hosts:
        load_addon("hosts.discovery:require_built_in")(request.systems.values())
    request = _with_workers(request)
    leader, leaderless = (request.systems.get(side) for side in SIDES)
    chosen = replace(options, leader=leader, leaderless=leaderless)
    (require_installed if request.real else refuse_databases)(chosen, request.sides)

    folder, results, cases = start_suite(options, request, partial(check_cases, options))
    warn_of_unused_systems(options.systems, {case.family for case in cases if case.scenario})
    if request.changes_settings:
        skipped: dict[str, list[str]] = {}  # the labels, by the reason
        for case in cases:
            is_missed = case.family in request.sides and case.unavailable != REPEATS
            if case.scenario is None and is_missed:
                skipped.setdefault(case.unavailable, []).append(case.label)
        for reason, labels in skipped.items():
            subject = f'"{labels[0]}" is'
            if len(labels) > 1:
                subject = f'{len(labels)} variants, such as "{labels[0]}", are'
            echo(f"warning: {subject} skipped: {reason}", err=True)
    _offer_protocols(options, cases)
    _offer_rates(options, request)
    return folder, results, cases


def _offer_rates(options: CommandOptions, request: Request) -> None:
    """Print the command that finds the load within a file's limits, which ``capacity`` ignores."""
    setup = request.setup
    if not (setup and "expectations" in setup.unused and "capacity" in options.scenarios):
        return
    rate_per_s = parse_rate(setup.settings.get("workload.arrival.rate", "250/s"))
    rates = ",".join(rate_text(factor * rate_per_s) for factor in (1, 2, 4))
    overrides = [*options.overrides, f"workload.arrival.rate={rates}"]
    failover = replace(
        options, scenarios=[FAILOVER, setup.source], overrides=overrides, sections=()
    )
    echo(
        f"capacity does not test the limits of {setup.source}. To see at which rate they hold:",
        err=True,
    )
    echo(f"  {failover.command_line}", err=True)


def _offer_protocols(options: CommandOptions, cases: Sequence[Case]) -> None:
    """Print the commands that run the cases which a model refuses."""
    models = refusing_models(cases)
    if models and (lines := alternative_lines(options, models)):
        count = pluralize(sum(bool(case.refusal) for case in cases), "run")
        echo("\n".join([f'The report says "{NOT_MODELLED}" for {count}.', *lines]), err=True)


def check_cases(
    options: CommandOptions, suite: Suite, request: Request, cases: Sequence[Case]
) -> None:
    """Raise ConfigError if the planned cases don't fit --nodes, --hosts or --workers."""
    if options.nodes:
        _require_resizable(suite, request, cases)
    _check_dask_clusters(request, cases, options)


def _with_workers(request: Request) -> Request:
    """Return ``request`` with the current workers of its Dask scheduler, if it has one."""
    if not request.hosts:
        return request
    return replace(request, workers=load_addon("hosts.discovery:find_hosts")(request.hosts, ()))


def _check_dask_clusters(request: Request, cases: Sequence[Case], options: CommandOptions) -> None:
    """Raise ConfigError if the machines of --hosts or --workers cannot run the cases."""
    plans = [(case, case.scenario.plan) for case in cases if case.scenario and case.runs]
    if request.hosts:
        measured = [(plan, [case.family]) for case, plan in plans if case.measure]
        load_addon("hosts.discovery:find_hosts")(request.hosts, measured)
    if isinstance(scheduler := options.workers, str):
        with dask_client(scheduler, {plan.backends[case.family].path for case, plan in plans}):
            pass


def _require_resizable(suite: Suite, request: Request, cases: Sequence[Case]) -> None:
    """Raise ConfigError if an experiment cannot honour --nodes, which is the last override."""

    def sizes(cases: Sequence[Case]) -> dict[str, int]:
        return {case.id: len(case.scenario.plan.nodes) for case in cases if case.scenario}

    *overrides, resizing = request.overrides
    wanted, resized = int(resizing.removeprefix(NODES)), sizes(cases)
    try:
        written = sizes(plan_cases(suite, replace(request, overrides=overrides)))
    except ConfigError:  # an override or a system needs the new size, as n=5 and Redis Cluster do
        written = sizes(plan_cases(suite, replace(request, overrides=(), setup=None, systems={})))
    first_sizes: dict[str, int] = {}
    fixed = [experiment.name for experiment in suite.experiment if experiment.fixed_settings]
    for case in (case for case in cases if case.id in written and case.experiment not in fixed):
        experiment, size = case.id.partition(".")[0], written[case.id]
        if case.unavailable == REPEATS:
            continue
        if case.id not in resized:
            problem = f"needs another size: {case.unavailable}"
        elif resized[case.id] != wanted or first_sizes.setdefault(experiment, size) != size:
            problem = "chooses its own cluster sizes"
        else:
            continue
        refusal = f'--nodes {wanted}: the experiment "{experiment}" {problem}'
        raise ConfigError([refusal, "Use --nodes with one --section, or with a scenario."])


def _resume(request: Request, options: CommandOptions) -> tuple[Path, Results, list[Case]]:
    """Plan a stored suite again; raise ConfigError if its runs would not match the stored ones."""
    assert options.resume, "--resume names a run"
    folder = run_directory.find_run(options.runs, options.resume)
    if not (folder / run_directory.SUITE_FILE).is_file():
        raise ConfigError([f"{folder} is not a suite, so it cannot be resumed"])
    stored = read_results(folder)
    if options.has_choices and request.command != stored.command:
        problem = f"{folder} was started with other arguments: {stored.command}"
        raise ConfigError([problem, f"Now they are: {request.command}"])
    if not stored.missing:
        _warn_of_changes(folder, stored)
        open_if_requested(folder / run_directory.PAGE)
        print_stored_results(stored, folder, options.output, full=options.full)
    keep_runs = stored.request.keep_runs or request.keep_runs
    request = _with_workers(replace(stored.request, keep_runs=keep_runs))
    if len(request.workers) != len(stored.request.workers):
        counts = f"began on {len(stored.request.workers)} machines, but {request.hosts} now has"
        advice = "start the same Dask workers again"
        raise ConfigError([f"{folder} {counts} {len(request.workers)}; {advice}"])
    with naming_directory(folder, stored.directory):
        scope = _plan_unchanged(folder, stored, request)
    _check_dask_clusters(request, scope.cases, options)
    results = scope.start_results()
    results.finished, results.full_markdown = stored.finished, stored.full_markdown
    return folder, results, scope.cases


def _plan_unchanged(folder: Path, stored: Results, request: Request) -> Scope:
    """Plan what a stored suite ran; raise ConfigError if its inputs have changed."""
    scope = _plan_again(stored, request)
    if changes := _describe_changes(stored, digest_inputs(request, scope.cases)):
        raise ConfigError([f"{folder}: {changes}.", f"Start it again: {stored.command}"])
    return scope


def _plan_again(stored: Results, request: Request) -> Scope:
    return Scope(stored.suite, request, plan_cases(stored.suite, request), stored.is_built_in)


def _describe_changes(stored: Results, inputs: Mapping[str, str]) -> str:
    """Return a clause that names the inputs that differ from a stored suite's; "" if none do."""
    changed = changed_inputs(stored.inputs, inputs)
    verb = "has" if len(changed) == 1 else "have"
    return f"{join_names(changed)} {verb} changed since the suite began" if changed else ""


def _warn_of_changes(folder: Path, stored: Results) -> None:
    """Warn if the results of a finished suite are not those of its inputs as they are now."""
    try:
        inputs = digest_inputs(stored.request, _plan_again(stored, stored.request).cases)
        changes = _describe_changes(stored, inputs)
    except ConfigError as error:
        changes = f"it could not run again: {error.problems[0]}"
    if changes and Path(stored.directory) != Path.cwd():
        changes = f"its inputs are not the same here as in {stored.directory}"
    if changes:
        echo(f"warning: {folder} had finished, and {changes}", err=True)


def _refuse_scenario_options(options: CommandOptions) -> None:
    """Raise UsageError for options that only one scenario accepts."""
    lists = [f"--{side} {name}" for side, name in options.systems.items() if "," in name]
    lists += [f"--set {text}" for text in options.overrides if len(split_values(text)) > 1]
    if options.nodes and "," in options.nodes:
        lists.append(f"--nodes {options.nodes}")
    if lists:
        problem = "a list of values needs a single scenario, or the first page of a built-in report"
        raise click.UsageError(f"{lists[0]}: {problem}")
    refuse_invalid_seeds(options)


def refuse_invalid_seeds(options: CommandOptions) -> None:
    seeds = options.seeds
    if seeds is not None and options.seed is not None:
        raise click.UsageError("--seed and --seeds are mutually exclusive")
    if seeds is not None and (isinstance(seeds, tuple) or len(seeds) > SEEDS_MAX):
        raise click.UsageError(f"a suite takes a range of at most {SEEDS_MAX} seeds, such as 1-5")


def print_stored_results(results: Results, folder: Path, output: str, *, full: bool) -> NoReturn:
    """Print a suite that was read from ``folder``, without a command that would be refused."""
    if output in (TEXT, MARKDOWN) and results.missing:
        results.inputs = with_current_hash_seed(results.inputs)
        plan_again = partial(_plan_unchanged, folder, results, results.request)
        results.is_resumable = is_resumable(
            results.directory, plan_again, is_incomplete=results.missing > 0
        )
    print_results(results, folder, output, full=full)


def print_results(
    results: Results,
    folder: Path,
    output: str,
    errors: Sequence[str] = (),
    interrupted: bool = False,
    *,
    full: bool = False,
    printer: AnswerPrinter | None = None,
) -> NoReturn:
    """Print a suite's results in one of the output formats, and exit with their code."""
    if output == JSON:
        echo(json.dumps([*metric_rows(results)], indent=1))
    elif output == CSV:
        sys.stdout.write(rows_as_csv([*metric_rows(results)]))
    elif output == MARKDOWN:
        sys.stdout.write(compose_markdown(compose(results), full=full))
    else:
        printer = printer or AnswerPrinter(results, Console())
        printer.print_answer(folder / run_directory.PAGE, full=full)
    if output in (JSON, CSV):
        for paragraph in setup_paragraphs(results):
            echo(sanitize_prose(plain_text(paragraph.line)), err=True)
        for note in suite_notes(results):
            if note.is_warning:
                echo(f"warning: {printable_text(note)}", err=True)
    for error in errors:
        echo(f"the run failed: {error}", err=True)
    raise SystemExit(int(exit_code(results.verdict, errors, interrupted)))
