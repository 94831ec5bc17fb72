"""The beginning of every page of one run: its answer, its setup and links to the other pages."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings
from replication.report.documents.model import Block, Paragraph, Span, join_lines
from replication.report.labels.run_setup import setup_facts
from replication.wording.printable import join_units


def header_blocks(
    run: RunFindings, answer: Sequence[str], links: Sequence[Span]
) -> Iterator[Block]:
    """Yield a paragraph for each part of the ``answer``, and then what it is true of."""
    for text in filter(None, answer):
        yield Paragraph(Span(join_units(text), "strong"), "conclusion")
    yield setup_facts([run], with_faults=True)
    if links:
        yield Paragraph(join_lines(links, " \N{MIDDLE DOT} "), "small")
