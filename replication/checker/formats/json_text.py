"""Parses JSON records and their line numbers from an array, JSON Lines or the output of jq."""

import json
import re
from collections.abc import Iterator
from typing import Any

from replication.errors import ConfigError
from replication.util.nesting import (
    DEPTH_MAX,
    TOO_DEEP,
    is_too_deep,
    is_too_deep_before,
    may_be_too_deep,
)

_SEPARATORS = re.compile(r"[\s,]*")
_DIGITS_MAX = 4_000  # Python limits int(); longer numbers stay strings, and remain distinct


def parse_json_records(text: str, place: str) -> Iterator[tuple[int, Any]]:
    """Yield (line, record) for each object at the top level or in a top-level array.

    If the text is a single line (``is_one_line``), the record number replaces the line number.

    Raises ConfigError with line and column.
    """
    decoder = json.JSONDecoder()
    at, line, counted, inside = 0, 1, 0, False
    number, one_line = 0, is_one_line(text)
    end = len(text)
    while True:
        at = _SEPARATORS.match(text, at).end()  # type: ignore[union-attr]
        if at == end:
            if inside:
                raise _syntax_error(text, at, place, "the file ends inside an array")
            return
        if text[at] == ("]" if inside else "["):
            inside = not inside
            at += 1
            continue
        line += text.count("\n", counted, at)
        counted = at
        try:
            try:
                record, at = decoder.raw_decode(text, at)
            except json.JSONDecodeError:
                raise
            except ValueError:  # more digits than int() accepts
                record, at = json.JSONDecoder(parse_int=_parse_integer).raw_decode(text, at)
        except json.JSONDecodeError as error:
            if is_too_deep_before(error, at):
                raise _error_at(text, at, place, TOO_DEEP) from None
            raise _syntax_error(text, error.pos, place, error.msg) from None
        except RecursionError:
            raise _error_at(text, at, place, TOO_DEEP) from None
        if at - counted > DEPTH_MAX and may_be_too_deep(text[counted:at]) and is_too_deep(record):
            raise _error_at(text, counted, place, TOO_DEEP)
        number += 1
        yield number if one_line else line, record


def is_one_line(text: str) -> bool:
    return "\n" not in text.strip()


def _parse_integer(digits: str) -> int | str:
    return int(digits) if len(digits) <= _DIGITS_MAX else digits


def _syntax_error(text: str, at: int, place: str, message: str) -> ConfigError:
    return _error_at(text, at, place, f"{message}, expected JSON")


def _error_at(text: str, at: int, place: str, message: str) -> ConfigError:
    line = text.count("\n", 0, at) + 1
    column = at - text.rfind("\n", 0, at)
    return ConfigError([f"{place}:{line}: column {column}: {message}"])
