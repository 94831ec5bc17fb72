"""The content of a report, independent of its output format."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, TypeAlias

from markupsafe import Markup

Style: TypeAlias = Literal["", "strong", "note", "code", "held", "failed", "unclear"]


@dataclass(frozen=True, slots=True)
class Span:
    """A piece of text with one style. It is escaped on output, so it may hold users' text."""

    text: str
    style: Style = ""
    href: str = ""
    tooltip: str = ""


Line: TypeAlias = Sequence[Span]
Cell: TypeAlias = Sequence[Line]


def text_cell(text: str, style: Style = "") -> Cell:
    """Return a table cell with one line of text."""
    return [[Span(text, style)]]


def plain_text(line: Line) -> str:
    """Return the text of a line without styles and links."""
    return "".join(span.text for span in line)


@dataclass(frozen=True, slots=True)
class Heading:
    """The heading of a section (level 2) or a subsection (level 3)."""

    text: str
    level: int = 2
    anchor: str = ""


@dataclass(frozen=True, slots=True)
class Paragraph:
    """Running text, or with ``role`` a warning or a small note."""

    line: Line
    role: Literal["", "warning", "small"] = ""


@dataclass(frozen=True, slots=True)
class Bullets:
    """A bulleted list."""

    lines: Sequence[Line]


@dataclass(frozen=True, slots=True)
class Table:
    """A table whose first column names the rows."""

    columns: Sequence[str]
    rows: Sequence[Sequence[Cell]]
    summary: str = ""  # if set, the HTML page shows only this text until the table is expanded


@dataclass(frozen=True, slots=True)
class Chart:
    """A chart as HTML, and its data as a table for formats that cannot show the chart."""

    title: str
    html: Markup
    data: Table
    caption: str = ""


Block: TypeAlias = Heading | Paragraph | Bullets | Table | Chart


@dataclass(frozen=True, slots=True)
class Document:
    """A whole report."""

    title: str
    blocks: Sequence[Block]
