"""Makes the text of users safe for a terminal or a page."""

import re

NO_BREAK_SPACE = "\N{NO-BREAK SPACE}"
_SPACE_BEFORE_UNIT = re.compile(r"(?<=\d) (?=%|(?:[nµum]?s|min|h|[KMG]i?B|B)\b)")


def escape_unprintable(text: str) -> str:
    r"""Replace unprintable characters with backslash escapes, such as "\x1b" or "\u202e".

    Such characters could move the cursor, hide or reorder text, or corrupt a file.

    Keys and values come from the scenario's author. XML 1.0 cannot represent most control
    characters, a terminal interprets them, and a lone surrogate cannot be encoded.
    """
    if text.isprintable():
        return text
    # The no-break spaces that ``join_units`` inserts are kept.
    joined = join_units(text.replace(NO_BREAK_SPACE, " "))
    return "".join(
        char
        if char.isprintable() or char == joined[index] == NO_BREAK_SPACE
        else char.encode("unicode_escape", "backslashreplace").decode("ascii")
        for index, char in enumerate(text)
    )


def join_units(text: str) -> str:
    """Return ``text`` with a no-break space between each number and its unit."""
    return _SPACE_BEFORE_UNIT.sub(NO_BREAK_SPACE, text)
