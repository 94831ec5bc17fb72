"""Extracts operations from text logs: Jepsen's jepsen.log and history.txt, and Porcupine's."""

import re
from collections.abc import Iterator
from typing import Any

from replication.checker.formats.edn import EdnError, EdnReader
from replication.errors import ConfigError

_OPERATION = (
    r"(?P<process>:?[^\s:]+)\s+:(?P<type>invoke|ok|fail|info)\s+:(?P<f>[\w-]+)"
    r"(?:\s+(?P<value>.*))?$"
)
_LINE = re.compile(rf"^(?:.*?\bjepsen\.util(?:\s+-|:)?\s+)?{_OPERATION}", re.MULTILINE)
_PORCUPINE_PREFIX = re.compile(r"^\w+\s+jepsen\.util\s+-\s", re.MULTILINE)


def is_jepsen_log(text: str) -> bool:
    return ":invoke" in text and _LINE.search(text) is not None


def is_porcupine_log(text: str) -> bool:
    """Return whether ``text`` looks like Porcupine's test logs, whose lines have "jepsen.util -".

    In those logs, a failed compare-and-set means that the register had another value.
    """
    return _PORCUPINE_PREFIX.search(text) is not None


def parse_log_records(text: str, place: str) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield (line number, event) for each line of a Jepsen log that records an operation."""
    for number, line in enumerate(text.splitlines(), 1):
        match = _LINE.match(line)
        if match is not None:
            value = _parse_value(match["value"] or "", f"{place}:{number}", match.start("value"))
            yield number, match.groupdict() | {"value": value}


def _parse_value(text: str, place: str, column: int) -> Any:
    if not text.strip():
        return None
    try:
        return EdnReader(text, place).first_form()
    except EdnError as error:
        raise ConfigError([f"{place}: column {column + 1}: {error.reason}"]) from None
