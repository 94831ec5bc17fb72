"""Text logs with operations among other lines: jepsen.log, history.txt, Porcupine's logs."""

import re
from collections.abc import Iterator
from typing import Any

from replication.errors import ConfigError
from replication.formats.edn import EdnError, Reader

_OPERATION = (
    r"(?P<process>:?[^\s:]+)\s+:(?P<type>invoke|ok|fail|info)\s+:(?P<f>[\w-]+)"
    r"(?:\s+(?P<value>.*))?$"
)
_LINE = re.compile(rf"^(?:.*?\bjepsen\.util(?:\s+-|:)?\s+)?{_OPERATION}")
_ANYWHERE = re.compile(rf"^(?:.*?\bjepsen\.util(?:\s+-|:)?\s+)?{_OPERATION}", re.MULTILINE)
_OLD = re.compile(r"^\w+\s+jepsen\.util\s+-\s", re.MULTILINE)


def is_log(text: str) -> bool:
    """Return whether lines of ``text`` are operations as Jepsen prints them."""
    return ":invoke" in text and _ANYWHERE.search(text) is not None


def is_porcupines(text: str) -> bool:
    """Return whether the log has the format of those shipped with Porcupine (``jepsen.util - ``).

    In those logs, a failed compare-and-set means that the register had another value.
    """
    return _OLD.search(text) is not None


def records(text: str, place: str) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield the operations of a log, and skip its other lines."""
    for number, line in enumerate(text.splitlines(), 1):
        match = _LINE.match(line)
        if match is not None:
            value = _value(match["value"] or "", f"{place}:{number}", match.start("value"))
            yield (
                number,
                {
                    "process": match["process"],
                    "type": match["type"],
                    "f": match["f"],
                    "value": value,
                },
            )


def _value(text: str, place: str, column: int) -> Any:
    if not text.strip():
        return None
    try:
        return Reader(text, place).first()
    except EdnError as error:
        raise ConfigError([f"{place}: column {column + 1}: {error.reason}"]) from None
