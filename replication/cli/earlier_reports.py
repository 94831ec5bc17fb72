"""``report`` and ``--resume`` for a report of an earlier release, whose pages never change."""

import json
import shlex
import sys
from typing import NoReturn

from replication.cli.arguments import CommandOptions
from replication.cli.browser import open_if_requested
from replication.cli.exit_codes import exit_code
from replication.cli.options import CSV, JSON, TEXT
from replication.cli.printing import echo
from replication.cli.stored_runs import analyse_runs, explain_unknown_counts
from replication.errors import ConfigError
from replication.experiments.suite.stored_report import StoredReport
from replication.report.pages.spreadsheet import rows_as_csv
from replication.report.storage.run_directory import PAGE, SUITE_FILE, find_run
from replication.util.portability import shell_join
from replication.wording.phrases import pluralize


def print_earlier_report(report: StoredReport, output: str, *, fresh: bool = False) -> NoReturn:
    """Print the stored Markdown or the figures of the runs, and exit with the stored verdict."""
    if fresh:
        analyse_runs(report)
        note = "the report's own pages and its verdict are unchanged"
        echo(f"{note}; --format csv and --format json have the figures of its runs", err=True)
    if output in (JSON, CSV):
        _export(report, output)
    elif (markdown := report.markdown()) is None:
        echo(_explain_missing_page(report), err=True)
    else:
        echo(f"{report.caveat}\n\n{markdown.rstrip()}")
        if output == TEXT and (report.folder / PAGE).is_file():
            echo(f"\nReport: {report.folder / PAGE}")
    raise SystemExit(int(exit_code(report.verdict, (), interrupted=False)))


def _export(report: StoredReport, output: str) -> None:
    rows = [*report.metric_rows()]
    if output == CSV:
        sys.stdout.write(rows_as_csv(rows))
    elif report.page:
        echo(json.dumps({"verdict": report.verdict, "page": report.page, "runs": rows}, indent=1))
    else:
        echo(json.dumps(rows, indent=1))
    echo(report.caveat, err=True)
    sides = (side for run in report.findings() for side in run.sides.values())
    explain_unknown_counts(report.folder, sides)


def _explain_missing_page(report: StoredReport) -> str:
    problem = f"{report.origin} began {report.folder}, but left no report.md"
    lines = [f"{problem}, and this release cannot write one for it."]
    if count := len(report.run_families()):
        export = shell_join(["replication", "report", str(report.folder), "--format", CSV])
        lines.append(f"Export the figures of its {pluralize(count, 'finished run')}: {export}")
    return "\n".join([*lines, f"Start it again: {report.index.command}"])


def exit_if_earlier(options: CommandOptions) -> None:
    """Handle ``--resume`` if it names a report of an earlier release.

    A complete report is printed. For any other, this raises ConfigError.
    """
    assert options.resume, "--resume names a run"
    folder = find_run(options.runs, options.resume)
    if not (folder / SUITE_FILE).is_file() or not (report := StoredReport.read(folder)).is_earlier:
        return
    command = report.index.command
    words = [word for word in shlex.split(command) if word != "--full"]
    if options.has_choices and shlex.split(options.command_line)[2:] != words[2:]:
        problem = f"{folder} was started with other arguments: {command}"
        raise ConfigError([problem, f"Now they are: {options.command_line}"])
    adds_sections = options.full and report.lacks_sections
    if adds_sections or report.index.missing or report.markdown() is None:
        problem = f"{report.origin} began {folder}, so this release cannot add runs to it."
        again = shell_join([*words, "--full"]) if adds_sections else command
        raise ConfigError([problem, f"Start it again: {again}"])
    open_if_requested(folder / PAGE)
    print_earlier_report(report, options.output)
