"""Compares and formats the values in external histories.

Comparison is strict about types: ``true`` differs from 1, and the keyword ``:a`` from "a".
"""

import json
import math
from collections.abc import Hashable
from decimal import Decimal
from typing import Any

_CHARACTERS_MAX = 60
_ELEMENTS_MAX = 40


class StrictBool:
    """A boolean that does not compare equal to 1 or 0, unlike Python's ``bool``."""

    __slots__ = ("text",)

    def __init__(self, word: str) -> None:
        self.text = word


TRUE, FALSE = StrictBool("true"), StrictBool("false")


def to_comparable(value: Any) -> Hashable:
    """Convert ``value`` to a hashable form for strict comparison, in which True differs from 1."""
    kind = type(value)
    unchanged: Hashable = value
    if kind is int or kind is str or value is None:
        return unchanged
    if kind is bool:
        return TRUE if value else FALSE
    if kind is tuple or kind is list:
        return tuple(map(to_comparable, value))
    if kind is dict:
        return tuple(sorted(map(to_comparable, value.items()), key=str))
    if kind is float and math.isnan(value):
        return "##NaN"
    return frozenset(map(to_comparable, value)) if kind is frozenset else unchanged


def is_number(value: Any) -> bool:
    return type(value) is int or (type(value) is float and math.isfinite(value))


def is_collection(value: Any) -> bool:
    return isinstance(value, list | tuple | frozenset)


def format_value(value: Any) -> str:
    """Format a value for display, truncated. Strings are quoted, so 1 differs from "1"."""
    text = _format_untruncated(value)
    return text if len(text) <= _CHARACTERS_MAX else text[:_CHARACTERS_MAX] + "..."


def _format_untruncated(value: Any) -> str:
    if value is None:
        return "nothing"
    if isinstance(value, str):
        is_keyword = value[:1] == ":" and " " not in value
        return value if is_keyword else json.dumps(value, ensure_ascii=False)
    if isinstance(value, StrictBool):
        return value.text
    if isinstance(value, tuple | list):
        return f"[{', '.join(map(_format_untruncated, value[:_ELEMENTS_MAX]))}]"
    if isinstance(value, frozenset):
        shown = sorted(
            value, key=lambda element: (str(type(element)), len(str(element)), str(element))
        )
        return f"{{{', '.join(map(_format_untruncated, shown[:_ELEMENTS_MAX]))}}}"
    return str(value) if is_number(value) or isinstance(value, Decimal) else "?"
