"""Renders a document as one self-contained HTML file, and as Markdown with the same content."""

from collections.abc import Iterator
from urllib.parse import quote

from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Chart,
    Document,
    Heading,
    Line,
    Paragraph,
    Span,
    Table,
)
from replication.report.formats import escape_unprintable
from replication.report.page import code_span, escape_markdown, template_environment


def to_html(document: Document) -> str:
    """Return a page that needs no network and no script."""
    template = template_environment().get_template("document.html")
    return template.render(
        document=document, kind=lambda block: type(block).__name__, printable=escape_unprintable
    )


def to_markdown(document: Document) -> str:
    """Return GitHub-flavoured Markdown, in which each chart appears as a table of its data."""
    parts = [f"# {_escape(document.title)}"]
    parts += (part for block in document.blocks for part in _markdown_parts(block))
    return "\n\n".join(parts) + "\n"


def markdown_table(table: Table) -> str:
    """Return one table as Markdown."""
    rows = [[*map(_escape, table.columns)], ["---"] * len(table.columns)]
    rows += ([*map(_markdown_cell, row)] for row in table.rows)
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def _markdown_parts(block: Block) -> Iterator[str]:
    match block:
        case Heading():
            yield f"{'#' * block.level} {_escape(block.text)}"
        case Paragraph():
            yield ("> " if block.role == "warning" else "") + _markdown_line(block.line)
        case Bullets():
            yield "\n".join(f"- {_markdown_line(line)}" for line in block.lines)
        case Table():
            yield markdown_table(block)
        case Chart():
            yield f"**{_escape(block.title)}**"
            yield markdown_table(block.data)


def _markdown_cell(cell: Cell) -> str:
    # In a table, GitHub ends the cell at a bar even inside a code span.
    return "<br>".join(_markdown_line(line, code_bar="\\|") for line in cell)


def _markdown_line(line: Line, code_bar: str = "|") -> str:
    return "".join(_markdown_span(span, code_bar) for span in line if span.text)


def _markdown_span(span: Span, code_bar: str) -> str:
    if span.style == "code":
        return str(code_span(escape_unprintable(span.text))).replace("|", code_bar)
    text = _escape(span.text)
    if span.href:
        text = f"[{text}]({quote(span.href, safe='/#')})"
    return f"**{text}**" if span.style in ("strong", "failed") else text


def _escape(text: str) -> str:
    return str(escape_markdown(escape_unprintable(text)))
