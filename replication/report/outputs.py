"""The results of one or more runs in a terminal, and as Markdown."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from rich.console import Console

from replication.analysis.findings import RunFindings
from replication.report.documents.markdown import blocks_to_markdown, to_markdown
from replication.report.documents.model import Block, Command, Heading
from replication.report.documents.terminal import WIDTH_MAX, print_blocks
from replication.report.notes.collect import collect_notes
from replication.report.pages import summary
from replication.report.pages.run_report import all_results, for_display, run_report
from replication.report.pages.terminal_summary import brief_summary, short_summary
from replication.report.pages.topic_reports import topic_report_paths
from replication.report.storage.run_directory import PAGE


def print_runs(
    runs: Sequence[RunFindings],
    console: Console,
    page: Path | None = None,
    *,
    full: bool = False,
    quiet: bool = False,
    brief: bool = False,
    abridged: bool = True,
) -> None:
    """Print the summary of ``runs``, whose report is ``page`` if there are several.

    With ``full``, print every metric, verdict and note of each run. With ``quiet``, print only the
    warnings among the notes.
    With ``brief``, the table has only the scenario's own metrics, and there is no timeline.
    Unless it is ``abridged``, the table has every row, as in the report.
    """
    blocks: list[Block] = []
    for run in map(for_display, runs if full else ()):
        blocks += [Heading(run.name)] if len(runs) > 1 else []
        blocks += [*all_results(run), *_next_steps([run], None)]
    if len(runs) > 1 or not full:
        width = min(console.width, WIDTH_MAX)
        blocks += summary_blocks(
            runs,
            page,
            width,
            quiet=quiet,
            brief=brief,
            abridged=abridged and not full,
        )
    print_blocks(blocks, console)


def summary_blocks(
    runs: Sequence[RunFindings],
    page: Path | None = None,
    width: int = WIDTH_MAX,
    *,
    quiet: bool = False,
    brief: bool = False,
    abridged: bool = True,
) -> list[Block]:
    """Return the short summary of ``runs``, which ends with the paths of their reports."""
    runs = _displayed(runs)
    notes = collect_notes(runs)
    if quiet:
        notes = [note for note in notes if note.is_warning]
    summarize = brief_summary if brief else short_summary
    return [*summarize(runs, notes, width, abridged=abridged), *_next_steps(runs, page)]


def _next_steps(runs: Sequence[RunFindings], page: Path | None) -> Iterator[Block]:
    yield from summary.advice_blocks(runs)
    if len(runs) == 1:
        yield from [Command(f"{runs[0].folder}/{PAGE}", "Report")] if runs[0].folder else []
        yield from topic_report_paths(runs)
        yield from summary.command_blocks(runs)
    elif page:
        yield Command(str(page), "Report")
        yield from topic_report_paths(runs)


def markdown(runs: Sequence[RunFindings], *, full: bool = False) -> str:
    """Return the summary of ``runs``, or with ``full`` the whole report of each."""
    if full:
        return "\n".join(to_markdown(run_report(for_display(run))) for run in runs)
    return blocks_to_markdown(summary.shared_summary(_displayed(runs)))


def _displayed(runs: Sequence[RunFindings]) -> Sequence[RunFindings]:
    """The summary of several runs makes only the text that it shows printable, which is faster."""
    return [for_display(runs[0])] if len(runs) == 1 else runs
