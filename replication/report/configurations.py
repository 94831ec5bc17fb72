"""Formats the description of a system's configuration for the headings of terminal tables."""

from textwrap import wrap

from rich.text import Text

_SEPARATOR = ", "


def wrap_configuration(configuration: str, width: int) -> list[str]:
    """Wrap a configuration text to ``width`` characters, breaking at commas where possible."""
    lines: list[str] = []
    for phrase in configuration.split(_SEPARATOR):
        if lines and len(lines[-1] + _SEPARATOR + phrase) <= width:
            lines[-1] += _SEPARATOR + phrase
        else:
            lines += wrap(phrase, width, break_on_hyphens=False, break_long_words=False)
    return lines


def terminal_heading(title: str, configuration: str, width: int, height: int = 0) -> Text:
    """Return a column heading that shows ``title`` with the configuration text below it.

    The configuration is padded to ``height`` lines. Rich aligns headings at the bottom, so equal
    heights keep the titles of adjacent columns on one line.
    """
    lines = wrap_configuration(configuration, width)
    lines += [""] * (height - len(lines))
    return Text.assemble(title, *((f"\n{line}", "not bold dim") for line in lines))


def terminal_headings(titles: list[str], configurations: list[str], width: int) -> list[Text]:
    """Return a heading (title and configuration) per column, all padded to the same height."""
    height = max((len(wrap_configuration(text, width)) for text in configurations), default=0)
    pairs = zip(titles, configurations, strict=True)
    return [terminal_heading(title, text, width, height) for title, text in pairs]
