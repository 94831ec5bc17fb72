"""Reads text and TOML files, within limits on their size and nesting."""

import re
import tomllib
from pathlib import Path
from typing import Any

from replication.errors import ConfigError
from replication.plan.units import INTEGER_DIGITS_MAX
from replication.util.nesting import DEPTH_MAX, NestingError, is_too_deep
from replication.wording.amounts import format_bytes

FILE_BYTES_MAX = 16 * 1024**2
_TOO_MANY_DIGITS = f"an integer has more than {INTEGER_DIGITS_MAX} digits"
_KEY_PART = r"""(?:[\w-]++|"(?>(?:[^"\\\n]++|\\.)*)"|'[^'\n]*+')"""
# tomllib needs time and memory quadratic in the number of parts of a dotted key.
_DEEP_KEY = re.compile(
    rf"(?:^|[{{,])[ \t\[]*+(?:{_KEY_PART}[ \t]*+\.[ \t]*+){{{DEPTH_MAX}}}", re.MULTILINE
)
_PASTED_TEXT = {  # left by word processors, web pages and old editors
    "^```": "a Markdown code fence",
    "[\u00a0\u202f]": "a no-break space in place of a space",
    "[\u2018\u2019\u201c\u201d]": "typographic quotes in place of straight ones",
    "\r.": "a carriage return without a line feed",
}


def read_text(path: Path, bytes_max: int = FILE_BYTES_MAX) -> str:
    """Return the text of a UTF-8 file, without its byte order mark.

    Raises ConfigError if the file cannot be read, has more than ``bytes_max`` bytes or is not
    UTF-8.
    """
    try:
        with path.open("rb") as stream:
            data = stream.read(bytes_max + 1)
    except OSError as error:
        raise ConfigError([f"{path}: {error.strerror}"]) from None
    if len(data) > bytes_max:
        limit = format_bytes(bytes_max)
        raise ConfigError([f"{path.name}: the file is larger than the limit of {limit}"])
    try:
        return data.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise ConfigError(
            [f"{path.name}: line {line} is not UTF-8 text; save it as UTF-8"]
        ) from None


def read_toml(path: Path) -> dict[str, Any]:
    """Return the tables of a TOML file; raise ConfigError with the error and its location."""
    text = read_text(path)
    try:
        return parse_toml(text)
    except ValueError as error:
        line = re.search(r"\(at line (\d+),", str(error))
        hint = syntax_hint(text, int(line[1])) if line else ""
        raise ConfigError([f"{path.name}: {error}{hint}"]) from None


def syntax_hint(text: str, line: int) -> str:
    """Return a likely cause of a syntax error in ``line`` that is hard to see, or else "".

    A parser may notice the error only in the line after its cause.
    """
    nearby = text.split("\n", line)[:line]
    for number in range(len(nearby), max(0, len(nearby) - 2), -1):
        for pattern, cause in _PASTED_TEXT.items():
            if re.search(pattern, nearby[number - 1]):
                return f"; line {number} has {cause}"
    return ""


def parse_toml(text: str) -> dict[str, Any]:
    """Parse TOML. Raises TOMLDecodeError, or another ValueError if it exceeds a limit."""
    if _DEEP_KEY.search(text):
        raise NestingError
    try:
        tables = tomllib.loads(text)
    except RecursionError:
        raise NestingError from None
    except tomllib.TOMLDecodeError:
        raise
    except ValueError:  # more digits than int() accepts
        raise ValueError(_TOO_MANY_DIGITS) from None
    if is_too_deep(tables):
        raise NestingError
    if _has_huge_integer(tables):
        raise ValueError(_TOO_MANY_DIGITS)
    return tables


def _has_huge_integer(value: object) -> bool:
    if isinstance(value, dict | list):
        return any(map(_has_huge_integer, value.values() if isinstance(value, dict) else value))
    return isinstance(value, int) and abs(value) >= 10**INTEGER_DIGITS_MAX
