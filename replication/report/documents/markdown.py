"""Renders a document as GitHub-flavoured Markdown, with a table of its data for each chart."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from urllib.parse import quote

from rich.cells import cell_len

from replication.report.documents.cells import align_left, align_right
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Chart,
    Command,
    Details,
    Document,
    Drawing,
    Facts,
    Heading,
    Paragraph,
    Span,
    Table,
    Text,
    lines_of,
    plain_text,
    spans_of,
)
from replication.wording.phrases import pluralize
from replication.wording.printable import NO_BREAK_SPACE, escape_unprintable

RECORDS_MAX = 20  # per table, to keep pull requests short
_ALIGNED_WIDTH_MAX = 160
# Backslash escapes work for every ASCII punctuation sign (CommonMark §2.4).
_ESCAPES = str.maketrans({char: f"\\{char}" for char in "\\`*_{}[]<>#|~$@!&"})
# The place of the backslash that keeps the start of a line from becoming a list or a rule.
_BLOCK_MARKER = re.compile(r"^(\d+(?=[.)](?: |$))|(?=[-+=](?:[ =-]|$)))")


def to_markdown(document: Document) -> str:
    question = [Paragraph(document.question)] if document.question else []
    return blocks_to_markdown([Heading(document.title, 1), *question, *document.blocks])


def blocks_to_markdown(blocks: Iterable[Block]) -> str:
    return "\n\n".join(part for block in blocks for part in _parts(block) if part) + "\n"


def _parts(block: Block) -> Iterator[str]:
    match block:
        case Heading():
            topic = [Span(f"{block.topic}: ")] if block.topic else []
            yield f"{'#' * block.level} {_line([*topic, *spans_of(block.text)])}"
        case Paragraph():
            yield ("> " if block.role == "warning" else "") + _line_of_block(block.line)
        case Bullets():
            yield "\n".join(f"- {_line_of_block(line)}" for line in block.lines)
        case Facts():
            yield "\n".join(_fact(label, text) for label, text in block.entries)
        case Command(label=""):
            fence = _fence(block.text, "```")
            yield f"{fence}\n{escape_unprintable(block.text)}\n{fence}"
        case Command():
            yield _line([Span(f"{block.label}: "), Span(block.text, "code")])
        case Table() if block.is_shown:
            yield from _table_parts(block)
        case Chart() if table := block.as_table():
            yield from _parts(table)
        case Drawing():
            text = "\n".join(escape_unprintable(plain_text(line)) for line in block.lines)
            fence = _fence(text, "```")
            yield f"{fence}\n{text}\n{fence}"
            yield from map(_line_of_block, block.captions)
        case Details() if block.blocks:
            yield blocks_to_markdown([Heading(block.title), *block.blocks]).rstrip()


def _fact(label: Span, text: str) -> str:
    line = [Span(label.text, "strong"), Span(f": {text}" if text else "")]
    return f"{'  ' * label.indent}- {_line(line)}"


def _table_parts(table: Table) -> Iterator[str]:
    shown = table.rows[: RECORDS_MAX if table.content == "records" else None]
    alignment = "---:" if table.content == "numbers" else "---"
    rows = [[*map(_cell, table.columns)], ["---", *[alignment] * (len(table.columns) - 1)]]
    for position, name in enumerate(table.groups, 1):
        rows[0][position] = ": ".join(filter(None, [_cell(name), rows[0][position]]))
    rows += ([*map(_cell, row)] for row in shown)
    yield _line(Span(table.title, "strong"))
    if shown:
        yield "\n".join(f"| {' | '.join(row)} |" for row in _aligned(rows, table))
    if hidden := len(table.rows) - len(shown):
        yield f"report.html has {pluralize(hidden, 'more row')}."
    yield _line_of_block(table.note)


def _aligned(rows: list[list[str]], table: Table) -> list[list[str]]:
    """Pad the cells of a table of numbers, so that it also reads as plain text."""
    widths = [max(map(cell_len, column)) for column in zip(*rows, strict=False)]
    if table.content != "numbers" or sum(widths) > _ALIGNED_WIDTH_MAX:
        return rows
    rows[1] = [rule.rjust(width, "-") for rule, width in zip(rows[1], widths, strict=True)]
    return [
        [align_left(label, widths[0]), *map(align_right, cells, widths[1:])]
        for label, *cells in rows
    ]


def _cell(cell: Cell) -> str:
    # In a table, GitHub ends the cell at a bar even inside a code span.
    return "<br>".join(_line(line, code_bar="\\|") for line in lines_of(cell))


def _line_of_block(text: Text) -> str:
    is_own_prose = any(span.style == "markdown" for span in spans_of(text))
    return _line(text) if is_own_prose else _BLOCK_MARKER.sub(r"\1\\", _line(text))


def _line(text: Text, code_bar: str = "|") -> str:
    return "".join(_span(span, code_bar) for span in spans_of(text) if span.text)


def _span(span: Span, code_bar: str) -> str:
    if span.style == "markdown":
        return span.text
    text = escape_unprintable(span.text).replace(NO_BREAK_SPACE, " ")
    if span.style == "code":
        fence, padding = _fence(text, "`"), " " * ("`" in text)
        return f"{fence}{padding}{text}{padding}{fence}".replace("|", code_bar)
    text = text.translate(_ESCAPES)
    if span.indent:
        return "… " * span.indent + _span(replace(span, indent=0), code_bar)
    # Anchors within the page differ between the sites that show Markdown.
    if span.href.startswith("#"):
        return text
    if span.href:
        text = f"[{text}]({quote(span.href, safe='/#:%')})"
    return f"**{text}**" if span.style in ("strong", "failed") else text


def _fence(code: str, shortest: str) -> str:
    """Return backticks that can enclose ``code``, even if it has some (CommonMark §6.1)."""
    return _fence(code, shortest + "`") if shortest in code else shortest


def without_details(document: Document) -> Document:
    """Return what a report shows before anything is expanded."""
    shown = [block for block in document.blocks if not isinstance(block, Details)]
    return replace(document, blocks=shown)


def compose_markdown(document: Document, *, full: bool) -> str:
    """Return a report as Markdown; its collapsed parts only with ``full``."""
    return to_markdown(document if full else without_details(document))
