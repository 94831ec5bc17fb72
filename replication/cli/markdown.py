"""Prints Markdown in the terminal, so that its commands can be copied."""

from typing import ClassVar

from rich.console import Console, ConsoleOptions, RenderResult
from rich.markdown import CodeBlock, Markdown, MarkdownElement
from rich.segment import Segment
from rich.text import Text

from replication.cli.printing import escape_lines

WIDTH_MAX = 100
CODE_INDENT = "    "


class _UnwrappedCode(CodeBlock):
    """A code block whose lines stay whole, even if the terminal is narrower."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        for line in self.text.plain.rstrip().splitlines():
            yield Segment(CODE_INDENT + line, console.get_style("bold"))
            yield Segment.line()


class _TerminalMarkdown(Markdown):
    elements: ClassVar[dict[str, type[MarkdownElement]]] = {
        **Markdown.elements,
        "code_block": _UnwrappedCode,
        "fence": _UnwrappedCode,
    }


def print_markdown(text: str) -> None:
    """Print ``text`` with wrapped paragraphs, and without padding or repeated empty lines."""
    console = Console()
    options = console.options.update_width(min(console.width, WIDTH_MAX))
    markdown, was_empty = _TerminalMarkdown(escape_lines(text)), True
    for segments in Segment.split_lines(console.render(markdown, options)):
        line = Text.assemble(*((segment.text, segment.style or "") for segment in segments))
        line.rstrip()
        if line or not was_empty:
            console.print(line, soft_wrap=True)
        was_empty = not line
