"""Layout of a side's configuration (``SideFindings.configuration``) in table headings."""

from textwrap import wrap

from rich.text import Text

_SEPARATOR = ", "


def fold(configuration: str, width: int) -> list[str]:
    """Return lines of at most ``width`` characters, broken between phrases where possible."""
    lines: list[str] = []
    for phrase in configuration.split(_SEPARATOR):
        if lines and len(lines[-1] + _SEPARATOR + phrase) <= width:
            lines[-1] += _SEPARATOR + phrase
        else:
            lines += wrap(phrase, width, break_on_hyphens=False, break_long_words=False)
    return lines


def terminal_head(title: str, configuration: str, width: int, height: int = 0) -> Text:
    """Return ``title`` above its configuration, padded to ``height`` lines of configuration.

    Rich aligns headings at the bottom, so equal heights keep the titles on one line.
    """
    lines = fold(configuration, width)
    lines += [""] * (height - len(lines))
    return Text.assemble(title, *((f"\n{line}", "not bold dim") for line in lines))


def terminal_heads(titles: list[str], configurations: list[str], width: int) -> list[Text]:
    """Return the headings of adjacent columns, all with equally many configuration lines."""
    height = max((len(fold(text, width)) for text in configurations), default=0)
    pairs = zip(titles, configurations, strict=True)
    return [terminal_head(title, text, width, height) for title, text in pairs]
