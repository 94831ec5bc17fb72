"""The failover report and the conflict report of one run."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.plan.stretch import stretch_notice
from replication.report.documents.model import Block, Command, Document, Paragraph, Span
from replication.report.pages.conflict_report import conflict_blocks, key_history_blocks
from replication.report.pages.failover_report import failover_blocks, timeout_note
from replication.report.pages.notes import collect_notes, note_paragraphs
from replication.report.pages.variants import series_of, split_controls
from replication.wording.notes import Priority


def reports_of_run(run: RunFindings, run_page: str) -> Iterator[tuple[str, Document]]:
    """Yield the file stem and content of each report that the run has material for.

    Every number in them links to ``run_page``.
    """
    all_series = [series_of([run], family, href=run_page) for family in run.sides]
    sides = run.sides.values()
    if any(map(had_failover, sides)):
        notes = (block for series in all_series for block in timeout_note(series))
        blocks = [*_introduction(run), *failover_blocks(all_series), *notes]
        yield "failover", Document(f"Failover report: {run.title}", blocks)
    if any(map(had_conflict, sides)):
        keys = (block for series in all_series for block in key_history_blocks(series))
        blocks = [*_introduction(run), *conflict_blocks(all_series), *keys]
        yield "conflicts", Document(f"Conflict report: {run.title}", blocks)


def topic_report_paths(runs: Sequence[RunFindings]) -> Iterator[Command]:
    """Yield the paths of the failover and conflict reports, each of the first run that has one."""
    stored = [run for run in split_controls(runs)[0] if run.folder]
    for label, stem, has_material in (
        ("Failover report", "failover", had_failover),
        ("Conflict report", "conflicts", had_conflict),
    ):
        for run in stored:
            if any(map(has_material, run.sides.values())):
                yield Command(f"{run.folder}/{stem}.html", label)
                break


def had_failover(side: SideFindings) -> bool:
    """Return whether a fault affected the leader of this side."""
    return any(failover.old_leader for failover in side.failovers)


def had_conflict(side: SideFindings) -> bool:
    """Return whether concurrent writes became siblings or replaced each other."""
    conflicts = side.conflicts
    return bool(
        conflicts.sibling_sets or conflicts.lww_discarded_count or conflicts.lost_update_count
    )


def _introduction(run: RunFindings) -> Iterator[Block]:
    if notice := stretch_notice([run.stretch]):
        yield Paragraph(notice)
    first = next(iter(run.sides.values()))
    source = "Simulated" if first.simulated else "Measured on real processes"
    yield Command(run.again, f"{source}, one run. Reproduce")
    yield Paragraph([Span(run.answer)])
    yield from note_paragraphs(collect_notes([run]), Priority.WARNING)
    if first.faults:
        yield Paragraph(
            [Span(f"Faults: {'; '.join(fault.words for fault in first.faults)}.")], "small"
        )
