"""Fast parser for histories with one event per line, as all of Jepsen's tools write them.

Most of EDN is JSON with different punctuation. So a block of simple lines is converted to JSON by
string replacement, and ``json`` parses that in a quarter of the time that ``edn`` takes
(tests/benchmarks/transactions.py). A line with a string or a nested map goes to the full EDN
parser.
"""

import json
import re
from collections.abc import Iterable, Iterator
from itertools import compress
from typing import Any

from replication.checker.formats.edn import EdnReader
from replication.errors import ConfigError
from replication.util.nesting import is_too_deep, may_be_too_deep

_BLOCK_CHARACTERS = 1 << 20
_KEYWORD = re.compile(r":[A-Za-z][\w-]*")
_MARK = "~"  # replaces the colon of a keyword that is already converted
_BOOLEANS = ("true", "false")  # Python's booleans compare equal to 1 and 0
_EDN_TO_JSON = (
    ("{", "["),
    ("}", "]"),
    (", ", " "),
    (" ", ","),
    (",nil", ",null"),
    ("[nil", "[null"),
    ("\n", ","),
    (f'"{_MARK}', '":'),
)


class NeedsFullParserError(Exception):
    """The text has something that only the general parser handles, such as a multi-line event."""


def parse_event_lines(text: str, place: str) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield (line number, event) for each line of an EDN or JSON history.

    Keywords keep their colons. Raises NeedsFullParserError unless each line is one event.
    """
    keywords: dict[str, str] = {}
    for first, block in _split_blocks(text):
        if any(word in block for word in _BOOLEANS):
            raise NeedsFullParserError
        lines = block.replace("#jepsen.history.Op{", "{").splitlines()
        if text[:100].lstrip("[ \t\r\n")[:2] == '{"':
            yield from _parse_json_lines(lines, first)
        else:
            yield from _parse_edn_lines(lines, first, place, keywords)


def _split_blocks(text: str) -> Iterator[tuple[int, str]]:
    """Split ``text`` into blocks of whole lines; yield (number of its first line, block)."""
    begin, line = 0, 1
    while begin < len(text):
        end = text.find("\n", begin + _BLOCK_CHARACTERS)
        end = len(text) if end < 0 else end + 1
        yield line, text[begin:end]
        line += text.count("\n", begin, end)
        begin = end


def _parse_json_lines(lines: list[str], first: int) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield (line number, event) from JSON Lines, or from a JSON array with one event per line."""
    stripped = {number: line.strip(" \t[,]") for number, line in enumerate(lines, first)}
    numbers = [number for number, line in stripped.items() if line]
    try:
        records = json.loads(f"[{','.join(stripped[number] for number in numbers)}]")
    except (ValueError, RecursionError):
        raise NeedsFullParserError from None
    if len(records) != len(numbers) or not all(isinstance(record, dict) for record in records):
        raise NeedsFullParserError
    if _has_too_deep_record(map(stripped.__getitem__, numbers), records):
        raise NeedsFullParserError
    yield from zip(numbers, records, strict=True)


def _has_too_deep_record(lines: Iterable[str], records: list[dict[str, Any]]) -> bool:
    return any(map(is_too_deep, compress(records, map(may_be_too_deep, lines))))


def _parse_edn_lines(
    lines: list[str], first: int, place: str, keywords: dict[str, str]
) -> Iterator[tuple[int, dict[str, Any]]]:
    plain: list[str] = []
    numbers: list[int] = []
    others: dict[int, dict[str, Any]] = {}
    for number, line in enumerate(lines, first):
        has_string_or_nested_map = '"' in line or line.count("{") > 1
        if line.startswith("{:") and line.endswith("}") and not has_string_or_nested_map:
            plain.append(line)
            numbers.append(number)
        elif line.strip() and not line.lstrip().startswith(";"):
            others[number] = _parse_single_line(line, number, place)
    decoded = _decode_as_json("\n".join(plain), keywords) if plain else []
    if decoded is None or len(decoded) != len(plain) or _has_too_deep_record(plain, decoded):
        decoded = [
            _parse_single_line(line, number, place)
            for line, number in zip(plain, numbers, strict=True)
        ]
    events = zip(numbers, decoded, strict=True)
    yield from sorted([*events, *others.items()], key=lambda pair: pair[0]) if others else events


def _decode_as_json(block: str, keywords: dict[str, str]) -> list[dict[str, Any]] | None:
    """Parse EDN events quickly by rewriting them as JSON; return None if that fails.

    ``keywords`` caches the JSON replacement of each EDN keyword, and is updated in place.
    """
    if _MARK in block:
        return None
    for retry in (False, True):
        if retry:  # the block may have a new keyword
            keywords.update({word: f'"{_MARK}{word[1:]}"' for word in set(_KEYWORD.findall(block))})
        text = block
        # Longest first: one keyword may be a prefix of another.
        for keyword in sorted(keywords, key=len, reverse=True):
            text = text.replace(keyword, keywords[keyword])
        for edn_text, json_text in _EDN_TO_JSON:
            text = text.replace(edn_text, json_text)
        try:
            records = json.loads(f"[{text}]")
            return [dict(zip(record[::2], record[1::2], strict=True)) for record in records]
        except (TypeError, ValueError, RecursionError):
            continue
    return None


def _parse_single_line(line: str, number: int, place: str) -> dict[str, Any]:
    try:
        forms = [form for _, form in EdnReader(line, place).records()]
    except ConfigError:
        raise NeedsFullParserError from None
    if len(forms) != 1 or not isinstance(forms[0], dict):
        raise NeedsFullParserError
    return forms[0]
