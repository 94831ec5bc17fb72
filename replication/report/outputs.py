"""The results of one or more runs in a terminal, and as Markdown."""

from collections.abc import Sequence
from pathlib import Path

from rich.console import Console

from replication.analysis.findings import RunFindings
from replication.report import summary
from replication.report.documents.markdown import blocks_to_markdown, to_markdown
from replication.report.documents.model import Block, Command, Heading
from replication.report.documents.terminal import WIDTH_MAX, print_blocks
from replication.report.run_directory import PAGE
from replication.report.run_report import all_results, for_display, run_report


def print_runs(
    runs: Sequence[RunFindings], console: Console, page: Path | None = None, *, full: bool = False
) -> None:
    """Print the summary of ``runs``, whose report is ``page`` if there are several.

    With ``full``, print every metric and verdict of each run.
    """
    runs, width = _displayed(runs), min(console.width, WIDTH_MAX)
    blocks: list[Block] = []
    for run in runs if full or len(runs) == 1 else ():
        blocks += [Heading(run.name)] if len(runs) > 1 else []
        blocks += all_results(for_display(run)) if full else summary.terminal_summary(runs, width)
        blocks += summary.advice_blocks([run])
        blocks += [Command(f"{run.folder}/{PAGE}", "Report")] if run.folder else []
        blocks += summary.command_blocks([run])
    if len(runs) > 1:
        blocks += [*summary.terminal_summary(runs, width), *summary.advice_blocks(runs)]
        blocks += [Command(str(page), "Report")] if page else []
    print_blocks(blocks, console)


def markdown(runs: Sequence[RunFindings], *, full: bool = False) -> str:
    """Return the summary of ``runs``, or with ``full`` the whole report of each."""
    if full:
        return "\n".join(to_markdown(run_report(for_display(run))) for run in runs)
    return blocks_to_markdown(summary.shared_summary(_displayed(runs)))


def _displayed(runs: Sequence[RunFindings]) -> Sequence[RunFindings]:
    """The summary of several runs makes only the text that it shows printable, which is faster."""
    return [for_display(runs[0])] if len(runs) == 1 else runs
