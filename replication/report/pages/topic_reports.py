"""The failover report and the conflict report of one run: which it has, and their common frame.

Each is a page of its own. What it adds to the run's report is also a section there, so that a
forwarded ``report.html`` is complete.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from replication.analysis.findings import RunFindings
from replication.plan.resolution.stretch import stretch_notice
from replication.report.documents.model import (
    Block,
    Details,
    Document,
    Heading,
    Paragraph,
    Span,
)
from replication.report.labels.shown_seed import runs_of_shown_seed
from replication.report.labels.variants import report_link, split_controls
from replication.report.labels.verdicts import describe_verdict, variant_name
from replication.report.notes.collect import collect_notes, note_paragraphs
from replication.report.pages import run_conflicts, run_failovers, summary
from replication.report.pages.page_header import header_blocks
from replication.wording.notes import Priority


@dataclass(frozen=True, slots=True)
class _Topic:
    stem: str  # of its files
    label: str
    question: str
    # What happened in a run, the most serious first. A run with only zeros has no such report.
    severity: Callable[[RunFindings], tuple[float, ...]]
    # Its second argument is false for the section, which omits what the run's report has.
    blocks: Callable[[RunFindings, bool], Iterable[Block]]
    answer: Callable[[RunFindings], Iterable[str]]  # the sentences above the setup


_TOPICS = (
    _Topic(
        "failover",
        "Failover report",
        "What did each fault cost?",
        run_failovers.severity,
        run_failovers.blocks,
        run_failovers.answer,
    ),
    _Topic(
        "conflicts",
        "Conflict report",
        "What became of concurrent updates?",
        run_conflicts.severity,
        run_conflicts.blocks,
        run_conflicts.answer,
    ),
)


def reports_of_run(run: RunFindings, run_page: str) -> Iterator[tuple[str, Document]]:
    """Yield the file stem and content of each report that the run has material for."""
    for topic in _TOPICS:
        if not any(topic.severity(run)):
            continue
        answer = [stretch_notice([run.stretch]), *topic.answer(run)]
        has_failed = any(side.problems or side.interrupted for side in run.sides.values())
        blocks = [
            *header_blocks(run, answer, [Span("Full report", "note", run_page)]),
            *note_paragraphs(collect_notes([run]), Priority.WARNING),
            *([Paragraph(describe_verdict(run), "warning")] if has_failed else []),
            *topic.blocks(run, True),
            *summary.command_blocks([run]),
        ]
        yield topic.stem, Document(f"{topic.label}: {run.title}", blocks, topic.question)


def topic_links(run: RunFindings) -> list[Span]:
    """Return a link to each section that ``topic_sections`` yields."""
    topics = [topic for topic in _TOPICS if any(topic.severity(run))]
    return [Span(topic.label, href=f"#{topic.stem}") for topic in topics]


def topic_sections(run: RunFindings) -> Iterator[Details]:
    """Yield a section of the run's report for each of these reports that the run has."""
    for topic in _TOPICS:
        if any(topic.severity(run)):
            blocks = topic.blocks(run, False)
            below = [replace(b, level=3) if isinstance(b, Heading) else b for b in blocks]
            page = Span(
                f"This section is also a page: {topic.stem}.html", "note", f"{topic.stem}.html"
            )
            yield Details(topic.label, [*below, Paragraph(page, "small")], topic.stem)


def topic_page_links(runs: Sequence[RunFindings]) -> Iterator[Span]:
    """Yield a link to each report with the shown seed, of the variant that did worst."""
    stored = [run for run in split_controls(runs_of_shown_seed(runs))[0] if run.folder]
    has_variants = len({run.name for run in stored}) > 1
    for topic in _TOPICS:
        worst = max(stored, key=topic.severity, default=None)
        if worst is not None and any(topic.severity(worst)):
            label = topic.label + (f" of variant {variant_name(worst)}" if has_variants else "")
            yield Span(label, "note", report_link(worst, topic.stem))
