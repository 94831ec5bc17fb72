"""The limit on how deeply the values of an input file may be nested.

Code that compares, hashes or prints a value is recursive, so every parser enforces this limit.
"""

import json
import re
from itertools import accumulate
from typing import Any

DEPTH_MAX = 100
TOO_DEEP = f"values are nested more than {DEPTH_MAX} levels deep"
_STRING_OR_BRACKET = re.compile(r'"(?>(?:[^"\\]++|\\.)*)"?|[\[\]{}]')
_DEPTH_CHANGES = {"[": 1, "{": 1, "]": -1, "}": -1}


class NestingError(ValueError):
    """A value is nested more than ``DEPTH_MAX`` levels deep."""

    def __init__(self) -> None:
        super().__init__(TOO_DEEP)


def is_too_deep(value: object) -> bool:
    """Return whether ``value`` has more than ``DEPTH_MAX`` levels of lists and dictionaries."""
    level = [value] if isinstance(value, list | dict) else []
    for _ in range(DEPTH_MAX):
        level = [
            child
            for parent in level
            for child in (parent.values() if isinstance(parent, dict) else parent)
            if isinstance(child, list | dict)
        ]
        if not level:
            return False
    return True


def may_be_too_deep(text: str) -> bool:
    """Return whether JSON or EDN ``text`` has enough brackets to exceed the limit. This is fast."""
    return len(text) > 2 * DEPTH_MAX and text.count("[") + text.count("{") > DEPTH_MAX


def is_too_deep_before(error: json.JSONDecodeError, start: int = 0) -> bool:
    """Return whether the value at ``start`` exceeds the limit before its syntax error.

    Whether ``json`` gets as far as that error depends on the version of Python.
    """
    tokens = _STRING_OR_BRACKET.finditer(error.doc, start, error.pos)
    depths = accumulate(_DEPTH_CHANGES.get(token[0], 0) for token in tokens)
    return any(depth > DEPTH_MAX for depth in depths)


def parse_json(text: str) -> Any:
    """Parse JSON like ``json.loads``, but raise NestingError if it is nested too deeply."""
    try:
        value = json.loads(text)
    except RecursionError:
        raise NestingError from None
    except json.JSONDecodeError as error:
        if is_too_deep_before(error):
            raise NestingError from None
        raise
    if may_be_too_deep(text) and is_too_deep(value):
        raise NestingError
    return value
