"""The results of one or more runs in a terminal, and as Markdown."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from rich.console import Console

from replication.analysis.findings import RunFindings
from replication.report.documents.markdown import blocks_to_markdown, to_markdown
from replication.report.documents.model import Block, Command, Heading, Paragraph
from replication.report.documents.terminal import WIDTH_MAX, print_blocks
from replication.report.notes.collect import collect_notes
from replication.report.pages import summary
from replication.report.pages.run_report import all_results, for_display, run_report
from replication.report.pages.terminal_summary import short_summary
from replication.report.storage.run_directory import PAGE


def print_runs(
    runs: Sequence[RunFindings],
    console: Console,
    page: Path | None = None,
    *,
    full: bool = False,
    quiet: bool = False,
    brief: bool = False,
) -> None:
    """Print the ``summary_blocks`` of ``runs``."""
    width = min(console.width, WIDTH_MAX)
    hint = "" if full else "Add --full for more."
    blocks = summary_blocks(runs, page, width, full=full, quiet=quiet, brief=brief, hint=hint)
    print_blocks(blocks, console)


def summary_blocks(
    runs: Sequence[RunFindings],
    page: Path | None = None,
    width: int = WIDTH_MAX,
    *,
    full: bool = False,
    quiet: bool = False,
    brief: bool = False,
    hint: str = "",
) -> list[Block]:
    """Return the short summary, and the path of the report, which is ``page`` for several runs.

    With ``full``, every metric, verdict and note follows the summary. With ``quiet``, the summary
    has only the warnings among the notes, and with ``brief`` nothing on single faults.
    """
    runs = _displayed(runs)
    notes = [note for note in collect_notes(runs) if note.is_warning or not quiet]
    blocks = short_summary(runs, notes, width, brief=brief, hint=hint)
    blocks += summary.advice_blocks(runs)
    if full:
        said = [block for block in blocks if isinstance(block, Paragraph)]
        blocks += (block for block in _everything(runs) if block not in said)
    path = str(page or "")
    if len(runs) == 1:
        path = f"{runs[0].folder}/{PAGE}" if runs[0].folder else ""
    return [*blocks, Command(path, "Report")] if path else blocks


def _everything(runs: Sequence[RunFindings]) -> Iterator[Block]:
    if len(runs) > 1:
        yield Heading("All runs")
        yield summary.main_table(runs)
        yield from summary.note_blocks(runs, collect_notes(runs))
    for run in map(for_display, runs):
        yield Heading(f"{run.name}, seed {run.seed}" if len(runs) > 1 else "All results")
        yield from all_results(run, with_answer=len(runs) > 1)
        yield from summary.command_blocks([run])


def markdown(runs: Sequence[RunFindings], *, full: bool = False) -> str:
    """Return the summary of ``runs``, or with ``full`` the whole report of each."""
    if full:
        return "\n".join(to_markdown(run_report(for_display(run))) for run in runs)
    return blocks_to_markdown(summary.shared_summary(_displayed(runs)))


def _displayed(runs: Sequence[RunFindings]) -> Sequence[RunFindings]:
    """The summary of several runs makes only the text that it shows printable, which is faster."""
    return [for_display(runs[0])] if len(runs) == 1 else runs
