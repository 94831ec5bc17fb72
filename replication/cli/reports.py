"""``runs`` and ``report``: list past runs and print their reports again."""

import json
import time
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import NoReturn

import click

from replication.cli.browser import is_open_requested, open_if_requested, open_option
from replication.cli.durations import announce_analysis
from replication.cli.exit_codes import ExitCode, exit_with_error
from replication.cli.help_sections import CommandWithSections
from replication.cli.options import (
    CSV,
    JSON,
    MARKDOWN,
    TEXT,
    format_option,
    full_option,
    runs_option,
)
from replication.cli.printing import echo, echo_data
from replication.cli.run_files_help import REPORT_HELP, RUNS_HELP


@click.command("runs", cls=CommandWithSections, sections=RUNS_HELP)
@runs_option
@format_option("text", "json")
@click.option(
    "--delete-older-than",
    "age",
    metavar="AGE",
    help="First delete the runs that began more than AGE ago, such as 12h, 7d or 2w.",
)
@click.option("--dry-run", is_flag=True, help="Only show what --delete-older-than would do.")
def runs_command(runs: Path, output: str, age: str | None, dry_run: bool) -> None:
    """List the runs, newest first.

    --delete-older-than deletes only the files and rows that this tool wrote, and says what it kept.

    \b
    $ replication runs
    2026-11-23 21:55:03 UTC  leader-crash  seed 1  valid  runs/20261123T215503Z-leader-crash-1
    $ replication runs --delete-older-than 2w --dry-run
    $ replication runs --delete-older-than 7d
    """
    from replication.report.storage.run_directory import list_runs

    if age is not None:
        _delete_old_runs(runs, age, dry_run)
    elif dry_run:
        raise click.UsageError("--dry-run needs --delete-older-than.")
    listed = list_runs(runs)
    if output == "json":
        echo(json.dumps([asdict(run) for run in listed], indent=2, default=str))
        return
    if not listed:
        echo(f"no runs in {runs}", err=True)
    elif age is not None:
        echo(f"all runs in {runs}:", err=True)
    width = max((len(run.scenario) for run in listed), default=0)
    for run in listed:
        columns = (run.started, f"{run.scenario:{width}}", f"seed {run.seed}", run.verdict)
        echo("  ".join([*columns, str(run.folder)]))


def _delete_old_runs(runs: Path, age: str, dry_run: bool) -> None:
    """Delete the runs older than ``age``, and print what was deleted and what was kept."""
    from replication.report.storage.deletion import delete, parse_age_ns, plan_deletions

    try:
        age_ns = parse_age_ns(age)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--delete-older-than") from None
    deletions = plan_deletions(runs, time.time_ns() - age_ns)
    errors = {} if dry_run else delete(runs, deletions)
    deleted, kept = ("would delete", "would keep") if dry_run else ("deleted", "kept")
    for deletion in deletions:
        if deletion.contents and deletion.path not in errors:
            part = "the run's own files in " if deletion.contents.foreign else ""
            echo(f"{deleted} {part}{deletion.path}", err=True)
        for path, reason in deletion.kept():
            echo(f"{kept} {path}: {reason}", err=True)
    if errors:
        lines = (f"cannot delete {error.filename}: {error.strerror}" for error in errors.values())
        exit_with_error("\n".join(lines), ExitCode.BROKEN)


@click.command("report", cls=CommandWithSections, sections=REPORT_HELP)
@click.argument("names", nargs=-1, metavar="[RUN...]")
@click.option("--fresh", is_flag=True, help="Analyse the histories again and rewrite all reports.")
@click.option(
    "--svg",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="Also write the run's main chart to FILE.",
)
@runs_option
@format_option(TEXT, JSON, MARKDOWN, CSV)
@full_option
@open_option
def report_command(
    names: tuple[str, ...], fresh: bool, svg: Path | None, runs: Path, output: str, full: bool
) -> None:
    """Print the report of RUN again, with the same exit code.

    RUN is "latest", a run folder or a prefix of its name, or a scenario name (its newest run).
    The folder may also be that of a suite or a sweep, or of a run inside a suite.

    Several runs are shown side by side, below the settings in which they differ. Each has its own
    columns, the exit code is that of the worst run, and no file is written.

    \b
    $ replication report
    $ replication report --open
    $ replication report leader-crash --format md --svg crash.svg
    $ replication report runs/20261123T215503Z-leader-crash-1 --fresh
    $ replication report leader-crash leader-partition
    """
    from replication.cli.compare import print_findings
    from replication.cli.stored_runs import explain_unknown_counts
    from replication.report.charts.run_timelines import outcomes_svg
    from replication.report.pages.run_report import for_display
    from replication.report.storage.run_directory import (
        PAGE,
        SUITE_FILE,
        find_run,
        find_single_run,
        read_all_findings,
        read_findings,
    )

    if len(names) > 1:
        if svg is not None:
            raise click.UsageError("--svg needs a single run.")
        _report_side_by_side(runs, names, output, fresh, full)
    run = names[0] if names else "latest"
    folder = find_run(runs, run)
    open_if_requested(folder / PAGE)
    if (folder / SUITE_FILE).is_file():
        _report_suite(folder, output, fresh, svg, full)
    if not fresh:
        findings = read_all_findings(folder)
        explain_unknown_counts(folder, [side for own in findings for side in own.sides.values()])
    else:
        from replication import api

        single = find_single_run(runs, run)
        announce_analysis(single)
        findings = [api.analyse(single)]
    if svg is not None:
        one = read_findings(find_single_run(runs, run))
        svg.write_text(outcomes_svg(for_display(one)), encoding="utf-8")
    print_findings(findings, output, full)


def _report_side_by_side(
    runs: Path, names: Sequence[str], output: str, fresh: bool, full: bool
) -> NoReturn:
    """Print what differs between the runs called ``names``, then their results, and exit."""
    from replication.analysis.shared_sides import fold_shared_sides
    from replication.cli.compare import print_findings
    from replication.cli.stored_runs import read_comparable_runs
    from replication.report.documents.markdown import blocks_to_markdown
    from replication.report.documents.terminal import print_blocks
    from replication.report.pages import side_by_side

    if is_open_requested():
        raise click.UsageError("--open needs a single run.")
    stored = read_comparable_runs(runs, names, fresh=fresh)
    if output in (TEXT, MARKDOWN):
        stored = [fold_shared_sides(own) for own in stored]
    comparison = side_by_side.SideBySide(
        [variant for own in stored for variant in side_by_side.stored_variants(own)]
    )
    findings = comparison.runs()
    if output == TEXT:
        print_blocks(comparison.blocks())
    elif output == MARKDOWN:
        echo_data(blocks_to_markdown(comparison.blocks()))
    if output in (TEXT, MARKDOWN) and not full:
        findings = side_by_side.without_repeated_sides(findings)
    print_findings(findings, output, full)


def _report_suite(folder: Path, output: str, fresh: bool, svg: Path | None, full: bool) -> NoReturn:
    """Print a suite's results again and exit. A suite that was killed gets its report first."""
    from replication.cli.earlier_reports import print_earlier_report
    from replication.cli.setup_report import print_stored_report
    from replication.cli.stored_runs import analyse_runs
    from replication.cli.suites import print_stored_results
    from replication.experiments.batch.report_folder import locked
    from replication.experiments.suite.folder import write_reports
    from replication.experiments.suite.results import read_results
    from replication.experiments.suite.stored_report import StoredReport
    from replication.report.storage.run_directory import PAGE, RUNS

    if svg is not None:
        raise click.UsageError(f"--svg needs a single run, such as one in {folder / RUNS}")
    stored = StoredReport.read(folder)
    if stored.is_earlier:
        print_earlier_report(stored, output, fresh=fresh)
    if fresh:
        analyse_runs(stored)
    if stored.page:
        print_stored_report(folder, output, fresh=fresh, full=full)
    results = read_results(folder)
    if fresh or not (folder / PAGE).is_file():
        results.full_markdown |= full
        with locked(folder):
            write_reports(folder, results)
    print_stored_results(results, folder, output, full=full)
