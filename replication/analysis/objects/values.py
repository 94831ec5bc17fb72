"""Comparison and display of values in external histories: ``true`` is not 1, ``:a`` is not "a"."""

import json
import math
from collections.abc import Hashable
from typing import Any

_CHARACTERS_MAX = 60
_ELEMENTS_MAX = 40


class Truth:
    """``true`` or ``false``, distinct from 1 and 0, unlike Python's booleans."""

    __slots__ = ("word",)

    def __init__(self, word: str) -> None:
        self.word = word


TRUE, FALSE = Truth("true"), Truth("false")


def comparable(value: Any) -> Hashable:
    """Return a hashable form of ``value`` that equals only the forms of equal values."""
    kind = type(value)
    unchanged: Hashable = value
    if kind is int or kind is str or value is None:
        return unchanged
    if kind is bool:
        return TRUE if value else FALSE
    if kind is tuple or kind is list:
        return tuple(map(comparable, value))
    if kind is dict:
        return tuple(sorted(map(comparable, value.items()), key=str))
    if kind is float and math.isnan(value):
        return "##NaN"
    return frozenset(map(comparable, value)) if kind is frozenset else unchanged


def is_number(value: Any) -> bool:
    return type(value) is int or (type(value) is float and math.isfinite(value))


def is_collection(value: Any) -> bool:
    return isinstance(value, list | tuple | frozenset)


def in_words(value: Any) -> str:
    """Format a value for display, truncated. Strings are quoted, so 1 differs from "1"."""
    text = _written(value)
    return text if len(text) <= _CHARACTERS_MAX else text[:_CHARACTERS_MAX] + "..."


def _written(value: Any) -> str:
    if value is None:
        return "nothing"
    if isinstance(value, str):
        return (
            value
            if value[:1] == ":" and " " not in value
            else json.dumps(value, ensure_ascii=False)
        )
    if isinstance(value, Truth):
        return value.word
    if isinstance(value, tuple | list):
        return f"[{', '.join(map(_written, value[:_ELEMENTS_MAX]))}]"
    if isinstance(value, frozenset):
        shown = sorted(
            value, key=lambda element: (str(type(element)), len(str(element)), str(element))
        )
        return f"{{{', '.join(map(_written, shown[:_ELEMENTS_MAX]))}}}"
    return str(value) if is_number(value) else "?"
