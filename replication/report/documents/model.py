"""The content of a report, independent of its output format.

All text is escaped on output, so it may hold users' text. The exceptions are the ``html`` of a
chart, and spans with the style "markdown", which is for this project's own prose.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from typing import Literal, TypeAlias

from markupsafe import Markup

Style: TypeAlias = Literal[
    "",
    "strong",
    "note",
    "code",
    "held",
    "failed",
    "unclear",
    "informational",
    "lost",
    "overwritten",
    "given-up",
    "markdown",
]


@dataclass(frozen=True, slots=True)
class Span:
    """A piece of text with one style."""

    text: str
    style: Style = ""
    href: str = ""
    tooltip: str = ""
    indent: int = 0  # the level of a label in the first column of a table


Line: TypeAlias = Sequence[Span]
Text: TypeAlias = str | Span | Line
Cell: TypeAlias = str | Span | Sequence[Text]  # a sequence has one item for each line


def spans_of(text: Text) -> Line:
    if isinstance(text, str):
        return [Span(text)]
    return [text] if isinstance(text, Span) else text


def lines_of(cell: Cell) -> list[Line]:
    """Return the lines of a cell that are not empty."""
    texts = [cell] if isinstance(cell, str | Span) else cell
    return [spans_of(text) for text in texts if plain_text(text)]


def plain_text(text: Text) -> str:
    return "".join(span.text for span in spans_of(text))


def indent_of(label: Cell) -> int:
    return label.indent if isinstance(label, Span) else 0


def is_heading(row: Sequence[Cell]) -> bool:
    """Return whether a row of a table has no values, and so names the rows below it."""
    return not any(map(lines_of, row[1:]))


def join_lines(lines: Iterable[Text], separator: str) -> Line:
    return [span for line in lines for span in (Span(separator), *spans_of(line))][1:]


@dataclass(frozen=True, slots=True)
class Heading:
    """The heading of a section (level 2) or a subsection (level 3)."""

    text: Text
    level: int = 2
    anchor: str = ""
    topic: str = ""  # what the section is about, if its heading is a finding


@dataclass(frozen=True, slots=True)
class Paragraph:
    """Running text, or with ``role`` a conclusion, a warning or a small note."""

    line: Text
    role: Literal["", "conclusion", "warning", "small"] = ""
    anchor: str = ""


@dataclass(frozen=True, slots=True)
class Bullets:
    """A bulleted list; without ``marked``, each line begins with a symbol of its own."""

    lines: Sequence[Text]
    marked: bool = True


@dataclass(frozen=True, slots=True)
class Facts:
    """Short texts, each after its label."""

    entries: Sequence[tuple[Span, str]]


@dataclass(frozen=True, slots=True)
class Command:
    """A command or a path after its label. Readers copy it, so it is never wrapped."""

    text: str
    label: str = ""


@dataclass(frozen=True, slots=True)
class Table:
    """A table. If it has no rows, it is left out, unless it has a ``note`` on numbers.

    Its first column names the rows, and the others hold prose or numbers. A table of "records"
    lists many similar items instead, so a long one is collapsed or cut short. A table of "cells"
    has a column for each system, and each of its cells has a line for each fact.
    """

    columns: Sequence[Cell]
    rows: Sequence[Sequence[Cell]]
    title: str = ""
    note: Text = ""
    content: Literal["prose", "numbers", "records", "verdicts", "cells"] = "prose"
    # For each column after the first: a heading that it shares with its neighbours, or "".
    groups: Sequence[str] = ()
    is_spaced: bool = False  # a terminal leaves a line empty above each outermost heading
    is_left_aligned: bool = False  # a terminal prints these numbers like a table of cells

    @property
    def column_groups(self) -> list[tuple[str, int]]:
        """The heading of each group of adjacent columns, and their number."""
        return [(name, len([*members])) for name, members in groupby(self.groups)]

    @property
    def is_shown(self) -> bool:
        return bool(self.rows or (self.note and self.content == "numbers"))


@dataclass(frozen=True, slots=True)
class Chart:
    """A chart or diagram as HTML. Other formats show its ``data``, or else leave it out."""

    title: str
    html: Markup
    data: Table | None = None
    caption: str = ""
    is_aside: bool = False  # it is small, and stands next to the text that follows it

    def as_table(self) -> Table | None:
        """Return the data with the chart's title and caption."""
        if self.data is None:
            return None
        note = " ".join(filter(None, [plain_text(self.data.note), self.caption]))
        content: Literal["cells", "numbers"] = (
            "cells" if self.data.content == "cells" else "numbers"
        )
        return replace(self.data, title=self.title, note=note, content=content)


@dataclass(frozen=True, slots=True)
class Drawing:
    """Lines in a fixed-width font, which are never wrapped, and the captions below them."""

    lines: Sequence[Line]
    captions: Sequence[Text] = ()


@dataclass(frozen=True, slots=True)
class Details:
    """A section that the HTML page shows only on request; left out if it has no blocks."""

    title: str
    blocks: Sequence["Block"]
    anchor: str = ""


Block: TypeAlias = (
    Heading | Paragraph | Bullets | Facts | Command | Table | Chart | Drawing | Details
)


@dataclass(frozen=True, slots=True)
class Document:
    """A whole report, and the question that it answers, if that is stated."""

    title: str
    blocks: Sequence[Block]
    question: str = ""
