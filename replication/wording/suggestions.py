"""Finds the name that a user meant."""

import re
from collections.abc import Iterable
from difflib import get_close_matches
from itertools import chain

_WORD_SEPARATOR = re.compile(r"[-_. ]")
# Other tools' names for operations (Redis, YCSB, Jepsen, SQL), and ours with the same meaning.
_OPERATION_SYNONYMS = {
    **dict.fromkeys(("read", "reads", "select", "find", "fetch", "lookup"), ("get",)),
    **dict.fromkeys(("set", "write", "writes", "update", "updates", "upsert"), ("put", "add")),
    **dict.fromkeys(("insert", "inserts", "create"), ("insert", "put", "add")),
    **dict.fromkeys(("del", "delete", "remove", "rem", "srem"), ("delete", "remove")),
    **dict.fromkeys(("cas", "compare-and-swap", "swap"), ("compare-and-set",)),
    **dict.fromkeys(("incr", "increment", "append", "sadd"), ("add",)),
}


def _fold(name: str) -> str:
    return name.lower().replace("_", "-")


def same_name(word: str, known: Iterable[str]) -> str | None:
    """Return the ``known`` name that equals ``word`` except for case, "-" and "_", or None."""
    matches = [name for name in known if _fold(name) == _fold(word)]
    return word if word in matches else next(iter(matches), None)


def _operation_with_same_meaning(word: str, operations: list[str]) -> str | None:
    return next((name for name in _OPERATION_SYNONYMS[_fold(word)] if name in operations), None)


def closest_name(word: str, known: Iterable[str], cutoff: float = 0.6) -> str | None:
    """Return the most similar ``known`` name, else the first with ``word`` in it, else None.

    ``cutoff`` is the least similarity, from 0 to 1, at which two names count as similar. Among
    operations, meaning counts instead of spelling: "set" leads to "put", never to "get".
    """
    names = list(known)
    if "get" in names and _fold(word) in _OPERATION_SYNONYMS:
        return same_name(word, names) or _operation_with_same_meaning(word, names)
    containing = (name for name in names if word.lower() in _WORD_SEPARATOR.split(name))
    similar = get_close_matches(word, names, 1, cutoff)
    return same_name(word, names) or next(chain(similar, containing), None)
