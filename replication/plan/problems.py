"""Collects the validation errors of a scenario, so that all are reported together."""

import re
from collections.abc import Iterable, Sequence
from copy import copy
from difflib import get_close_matches
from typing import TypeAlias

from replication.errors import ConfigError

# Keys and positions from the top of the file; positions count from 0, in messages from 1.
Path: TypeAlias = tuple[str | int, ...]

_SECTIONS = (
    *("title", "question", "answer", "measures", "run", "cluster", "leader", "leaderless"),
    *("workload", "fault", "expect", "simulation", "swarm"),
)


def path_text(path: Path) -> str:
    """Return a path as messages show it: "fault[2].at"."""
    text = ""
    for part in path:
        if isinstance(part, int):
            text += f"[{part + 1}]"
        else:
            text += f".{part}" if text else part
    return text


_WORDS = re.compile(r"[-_. ]")  # separators between the words of a name
NAMED_MAX = 10  # most keys that a message lists when none resembles the unknown key


class Problems:
    """The errors found so far, each with its path in the file.

    A check that depends on several values first tests whether they are ``sound``: a value that
    already has an error was replaced by its default, and would only cause a follow-on error.
    """

    def __init__(self, source: str) -> None:
        self.source = source
        self._table: Path = ()  # paths are relative to this table
        self._found: list[tuple[Path, str]] = []
        self._unsound: list[Path] = []

    def at(self, *table: str | int) -> "Problems":
        """Return a view of the same errors with paths relative to ``table``."""
        view = copy(self)
        view._table = (*self._table, *table)
        return view

    @property
    def top(self) -> "Problems":
        """A view of the same errors with paths relative to the top of the file."""
        view = copy(self)
        view._table = ()
        return view

    def _whole(self, path: Path | str | int) -> Path:
        return (*self._table, *(path if isinstance(path, tuple) else (path,)))

    def add(self, path: Path | str | int, words: str) -> None:
        """Report an error for the value at ``path``."""
        place = path_text(self._whole(path))
        self.add_sentence(path, f"{place}: {words}" if place else words)

    def missing(self, path: Path | str, expected: str = "") -> None:
        """Report a missing value, unless it was dropped because of another error."""
        if self.sound(path):
            self.add(path, f"missing, expected {expected}" if expected else "missing")

    def add_sentence(self, path: Path | str | int, sentence: str) -> None:
        """Report an error whose message already names the location."""
        self._found.append((self._whole(path), sentence))
        self.excuse(path)

    def excuse(self, path: Path | str | int) -> None:
        """Mark the value at ``path`` as invalid without a message: another error explains it."""
        self._unsound.append(self._whole(path))

    def sound(self, *paths: Path | str) -> bool:
        """Return whether these values, their parts and their parents are free of errors."""
        return not any(
            path[: len(bad)] == bad or bad[: len(path)] == path
            for path in map(self._whole, paths or ((),))
            for bad in self._unsound
        )

    def lines(self) -> list[str]:
        """Return the error messages in the order of the sections of a scenario file."""
        ordered = sorted(self._found, key=lambda problem: _position(problem[0]))
        return [f"{self.source}: {line}" for line in dict.fromkeys(line for _, line in ordered)]

    def raise_if_any(self) -> None:
        """Raise a ConfigError with all errors, if there are any."""
        if self._found:
            raise ConfigError(self.lines())


def _position(path: Path) -> tuple[int, int]:
    if not path or path[0] not in _SECTIONS:
        return len(_SECTIONS), 0
    index = path[1] if len(path) > 1 and isinstance(path[1], int) else 0
    return _SECTIONS.index(str(path[0])), index


def one_of(words: Iterable[object]) -> str:
    """Return alternatives as a sentence lists them: ``"a", "b" or "c"``."""
    quoted = [f'"{word}"' for word in words]
    if len(quoted) < 2:
        return "".join(quoted)
    return f"{', '.join(quoted[:-1])} or {quoted[-1]}"


def closest(word: str, known: Iterable[str]) -> str | None:
    """Return the known name that resembles ``word`` or contains it as a word, if any."""
    names = list(known)
    similar = get_close_matches(word, names, n=1)
    return next(
        iter([*similar, *(name for name in names if word.lower() in _WORDS.split(name))]), None
    )


def unknown_key(key: str, known: Sequence[str]) -> str:
    """Return the error message for a key that a table does not have."""
    meant = closest(key, known)
    if meant is not None:
        return f'unknown key; did you mean "{meant}"?'
    if len(known) > NAMED_MAX:
        return "unknown key; replication settings lists them all"
    return f"unknown key, expected {one_of(known)}" if known else "unknown key"


def key_called(name: str, keys: Iterable[str]) -> str | None:
    """Return the path that ends in ``name``, the shortest if there are several."""
    matches = [key for key in keys if key.rpartition(".")[2] == name]
    return min(matches, key=lambda key: key.count("."), default=None)


def hint_at(word: str, known: Iterable[str]) -> str:
    """Return "; did you mean ...?" when ``word`` resembles something known, else nothing."""
    meant = closest(word, known)
    return f'; did you mean "{meant}"?' if meant else ""
