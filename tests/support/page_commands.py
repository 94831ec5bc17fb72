"""Finds the calls of ``replication`` in the text of a page."""

import re
import shlex
from collections.abc import Iterator
from itertools import groupby

FENCED = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.DOTALL | re.MULTILINE)
INDENTED = re.compile(r"^ {4,}(\S.*)$", re.MULTILINE)
INLINE = re.compile(r"`([^`]+)`")
SHELL_LANGUAGES = {"", "sh", "bash", "shell", "console", "yaml"}
# The program's name, where a shell would take it for a command.
CALL = re.compile(r"(?:^\s*|\$ |&& |; |\| |run: |uv run (?:--\S+ \S+ )*)(replication [a-z-].*)")
PLACEHOLDER = re.compile(r"\b[A-Z]+\b|\.\.\.|…")


def calls(line: str) -> Iterator[list[str]]:
    """Yield the arguments of each call of ``replication`` in a line of a shell."""
    if found := CALL.search(line):
        # Some help texts set a remark apart by spaces alone.
        words = shlex.split(re.split(" {3,}(?=[a-z(])", found[1])[0], comments=True)
        for _, group in groupby(words, key=lambda word: word in ("&&", "||", "|", ";", ">")):
            command = list(group)
            command = command[2:] if command[:2] == ["uv", "run"] else command
            if command[:1] == ["replication"]:
                yield command[1:]


def block_commands(text: str) -> list[list[str]]:
    """Return the commands in the fenced and the indented blocks of a page."""
    blocks = [block for language, block in FENCED.findall(text) if language in SHELL_LANGUAGES]
    blocks += INDENTED.findall(FENCED.sub("", text))
    lines = "\n".join(blocks).replace("\\\n", " ").replace("SEED", "1").splitlines()
    return [command for line in lines for command in calls(line)]


def inline_commands(text: str) -> list[list[str]]:
    """Return the commands within the sentences and tables of a page, unless they are patterns."""
    spans = [" ".join(span.split()) for span in INLINE.findall(FENCED.sub("", text))]
    return [command for span in spans if not PLACEHOLDER.search(span) for command in calls(span)]
