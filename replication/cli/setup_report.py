"""The reports that have a built-in first page, on the command line."""

import json
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from threading import Event, Thread
from typing import NoReturn

from rich.console import Console

from replication.backends.registry import load_addon
from replication.cli import suites
from replication.cli.arguments import CommandOptions, refuse_databases, require_installed
from replication.cli.browser import open_if_requested
from replication.cli.exit_codes import exit_code
from replication.cli.options import CSV, JSON, MARKDOWN, TEXT
from replication.cli.printing import echo
from replication.cli.progress import StatusArea, cluster_lines
from replication.cli.resuming import is_resumable, naming_directory, with_current_hash_seed
from replication.cli.suite_progress import SuiteDisplay
from replication.errors import ConfigError
from replication.experiments.batch.estimate import format_estimate
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.report_folder import locked
from replication.experiments.built_in.first_pages import PAGES, page_of
from replication.experiments.built_in.shared import outputs, storage
from replication.experiments.built_in.shared.execute import Status
from replication.experiments.built_in.shared.setup import chosen_systems
from replication.experiments.suite import pipeline
from replication.experiments.suite.report.compose import compose
from replication.experiments.suite.report.terminal import AnswerPrinter
from replication.experiments.suite.setup_report import SetupReport
from replication.history.files import has_history, read_history
from replication.report.documents.markdown import compose_markdown
from replication.report.documents.model import Block, Command, Paragraph, Span
from replication.report.documents.terminal import print_blocks
from replication.report.pages.spreadsheet import rows_as_csv
from replication.report.storage.run_directory import PAGE, RUNS, find_run, read_findings

_PIPE_INTERVAL_S = 15


def run_setup_report(options: CommandOptions) -> NoReturn:
    """Run or resume the report, write it, print it, and exit."""
    suites.refuse_invalid_seeds(options)
    if options.control:
        raise ConfigError(
            ["--control is for scenarios; this report has its own runs without a fault"]
        )
    if options.resume:
        report = SetupReport.read(find_run(options.runs, options.resume))
        options = _resumed_options(options, report)
        with naming_directory(report.folder, storage.start_directory(report.page)):
            _require_systems(options)
            report.resume(options, partial(suites.check_cases, options))
    else:
        _require_systems(options)
        report = SetupReport.start(options, partial(suites.check_cases, options))
    open_if_requested(report.folder / PAGE)
    notify = partial(echo, err=True)
    report.execute_first_page(options, _progress(options.quiet), notify)
    is_page_printed = False
    if report.sections and not report.interrupted:
        if is_page_printed := options.output == TEXT:
            print_blocks(_first_page(report, full=options.full))
        if not options.quiet:
            notify(f"The first page is ready, and the sections are running: {report.folder / PAGE}")
        display = SuiteDisplay(report.sections, prints_rows=False, quiet=options.quiet)
        report.execute_sections(options, display, notify)
    _print(report, options.output, full=options.full, is_page_printed=is_page_printed)


def _require_systems(options: CommandOptions) -> None:
    """Raise ConfigError if the command cannot run one of the chosen systems."""
    systems = chosen_systems(options)
    if options.hosts:
        load_addon("hosts.discovery:require_built_in")(systems.values())
    chosen = replace(options, leader=systems.get("leader"), leaderless=systems.get("leaderless"))
    (require_installed if options.real else refuse_databases)(chosen, options.sides)


def _resumed_options(options: CommandOptions, report: SetupReport) -> CommandOptions:
    """Return the options with which a report began, or print it if it is complete."""
    page, sections = report.page, report.sections
    stored = storage.with_stored_options(options, page)
    if (
        options.has_choices
        and replace(options, command=stored.command).command_line != page.command
    ):
        problem = f"{report.folder} was started with other arguments: {page.command}"
        raise ConfigError([problem, f"Now they are: {options.command_line}"])
    is_whole = sections is not None and not stored.sections
    if not (page.missing or (sections and sections.missing) or (options.full and not is_whole)):
        open_if_requested(report.folder / PAGE)
        _print_stored(report, options.output, full=options.full)
    return replace(stored, sections=()) if options.full else stored


@contextmanager
def _progress(quiet: bool) -> Iterator[Callable[[Status], None]]:
    """Yield the callback that shows the progress. Outside of a terminal, it prints a few lines."""
    area, latest, has_ended = StatusArea(quiet), list[str](), Event()

    def repeat() -> None:
        while not has_ended.wait(_PIPE_INTERVAL_S):
            echo(latest[0], err=True)

    # One run can take a minute, so the lines of a pipe cannot wait for the next status.
    printer = Thread(target=repeat, daemon=True)

    def show(status: Status) -> None:
        if status.is_finding:
            area.erase()
            if not quiet:
                echo(status.activity, err=True)
            return
        left = f", about {format_estimate(status.seconds_left)} left" if status.seconds_left else ""
        is_first = not latest
        latest[:] = [f"{status.done} of {status.total} runs{left}: {status.activity}"]
        if area.is_due:
            area.show([[Span(latest[0], "note")], *cluster_lines(status.clusters)])
        elif is_first and not (area.is_visible or quiet):
            echo(latest[0], err=True)
            if sys.platform != "emscripten":  # a browser cannot start a thread
                printer.start()

    try:
        yield show
    finally:
        has_ended.set()
        area.erase()


def print_stored_report(folder: Path, output: str, *, fresh: bool, full: bool) -> NoReturn:
    """Print a stored report again, and exit. One that was killed gets its pages first.

    With ``fresh``, the caller has analysed the runs again, and the pages are written from that.
    """
    report = SetupReport.read(folder)
    if fresh:
        _count_again(report)
    if fresh or not (folder / PAGE).is_file():
        with locked(folder):
            report.write()
    _print_stored(report, output, full=full)


def _print_stored(report: SetupReport, output: str, *, full: bool) -> NoReturn:
    """Print a report that was read from its folder, without a command that would be refused."""
    page, sections = report.page, report.sections
    is_incomplete = bool(page.missing or (sections and sections.missing))
    has_offer = is_incomplete or (page.has_one_setup and not sections)
    offers_resume = True
    if output in (TEXT, MARKDOWN) and has_offer:
        options = storage.with_stored_options(RunOptions(command=""), page)
        page.inputs = with_current_hash_seed(page.inputs)
        if sections:
            sections.inputs = with_current_hash_seed(sections.inputs)
        plan_again = partial(replace(report).resume, options, lambda *_: None)
        directory = storage.start_directory(page)
        offers_resume = is_resumable(directory, plan_again, is_incomplete=is_incomplete)
    if sections:
        sections.is_resumable = offers_resume
    further = outputs.further_commands(report.folder, page_of(page))
    omitted = [] if offers_resume else [*further]
    _print(report, output, full=full, omitted=omitted)


def _count_again(report: SetupReport) -> None:
    """Count the figures of each run that has kept its history again."""
    page = report.page
    for case in page.cases:
        column = page.columns[case.column]
        for position, run in enumerate(case.runs):
            folder = report.folder / RUNS / run.folder
            if not has_history(folder / column.family):
                continue
            case.runs[position] = PAGES[page.name].observe(
                case,
                column.limits,
                read_findings(folder),
                read_history(folder / column.family),
                run.job,
            )
            case.runs[position].folder = run.folder


def _first_page(report: SetupReport, *, full: bool) -> list[Block]:
    page = page_of(report.page)
    return [
        Paragraph([Span(page.title, "strong")]),
        *(page.blocks() if full else page.short_blocks()),
    ]


def _print(
    report: SetupReport,
    output: str,
    *,
    full: bool,
    is_page_printed: bool = False,
    omitted: Sequence[Block] = (),
) -> NoReturn:
    folder, page = report.folder, report.page
    sections = report.sections if page.has_sections else None
    if output in (JSON, CSV):
        rows = [
            *outputs.metric_rows(folder, page_of(page)),
            *(pipeline.metric_rows(sections) if sections else ()),
        ]
        if output == JSON:
            echo(json.dumps(page_of(page).as_json(report.verdict, rows), indent=1))
        else:
            sys.stdout.write(rows_as_csv(rows))
        for warning in page_of(page).warnings():
            echo(f"warning: {warning}", err=True)
    elif output == MARKDOWN:
        document = outputs.compose(folder, page_of(page), compose(sections) if sections else None)
        blocks = [block for block in document.blocks if block not in omitted]
        sys.stdout.write(compose_markdown(replace(document, blocks=blocks), full=full))
    else:
        blocks = [] if is_page_printed else _first_page(report, full=full)
        blocks += page_of(page).details({})[:-1] if full else ()
        if sections:
            print_blocks(blocks)
            AnswerPrinter(sections, Console()).print_answer(folder / PAGE, full=full)
        else:
            ending = Command(str(folder / PAGE), "Report"), *outputs.commands(folder, page_of(page))
            print_blocks([*blocks, *(block for block in ending if block not in omitted)])
    for error in report.errors:
        echo(f"the run failed: {error}", err=True)
    raise SystemExit(int(exit_code(report.verdict, report.errors, report.interrupted)))
