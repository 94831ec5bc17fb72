"""Collects the validation errors of a scenario, so that all are reported together."""

from collections.abc import Iterable, Sequence
from copy import copy
from typing import TypeAlias

from replication.errors import ConfigError
from replication.wording.phrases import join_names, pluralize
from replication.wording.suggestions import closest_name

# Keys and positions from the top of the file; positions count from 0, in messages from 1.
Path: TypeAlias = tuple[str | int, ...]

_SECTIONS = (
    *("title", "question", "answer", "measures", "trace", "run", "cluster", "leader"),
    *("leaderless", "workload", "fault", "expect", "simulation", "swarm"),
)


def format_path(path: Path) -> str:
    """Format a path for an error message, such as "fault[2].at". List indexes start at 1."""
    text = ""
    for part in path:
        if isinstance(part, int):
            text += f"[{part + 1}]"
        else:
            text += f".{part}" if text else part
    return text


SUGGESTED_KEYS_MAX = 10  # most keys that a message lists when none resembles the unknown key
MESSAGES_MAX = 50  # of one file; further errors are only counted


class Problems:
    """Collects the validation errors of a scenario file, each with its path in the file.

    A check that depends on several values first tests whether they are ``is_valid``: a value that
    already has an error was replaced by its default, and would only cause a follow-on error.
    """

    def __init__(self, source: str) -> None:
        self.source = source
        self._table: Path = ()  # paths are relative to this table
        self._errors: list[tuple[Path, str]] = []
        self._invalid_paths: set[Path] = set()
        self._tables_with_errors: set[Path] = set()  # every prefix of an invalid path

    def at(self, *table: str | int) -> "Problems":
        """Return a view of the same errors with paths relative to ``table``."""
        view = copy(self)
        view._table = (*self._table, *table)
        return view

    @property
    def at_root(self) -> "Problems":
        """A view of the same errors with paths relative to the top of the file."""
        view = copy(self)
        view._table = ()
        return view

    def _absolute_path(self, path: Path | str | int) -> Path:
        return (*self._table, *(path if isinstance(path, tuple) else (path,)))

    def add(self, path: Path | str | int, message: str) -> None:
        """Report an error for the value at ``path``."""
        place = format_path(self._absolute_path(path))
        self.add_full_message(path, f"{place}: {message}" if place else message)

    def add_missing(self, path: Path | str, expected: str = "") -> None:
        """Report that the value at ``path`` is missing, unless that path already has an error."""
        if self.is_valid(path):
            self.add(path, f"missing, expected {expected}" if expected else "missing")

    def add_full_message(self, path: Path | str | int, sentence: str) -> None:
        """Report an error whose message already names the location."""
        self._errors.append((self._absolute_path(path), sentence))
        self.mark_invalid(path)

    def mark_invalid(self, path: Path | str | int) -> None:
        """Mark the value at ``path`` as invalid without a message: another error explains it."""
        path = self._absolute_path(path)
        self._invalid_paths.add(path)
        self._tables_with_errors.update(_prefixes(path))

    def is_valid(self, *paths: Path | str) -> bool:
        """Return whether no error was reported at, inside or above any of these ``paths``.

        Without arguments, the current table is tested.
        """
        return not any(
            path in self._tables_with_errors or not self._invalid_paths.isdisjoint(_prefixes(path))
            for path in map(self._absolute_path, paths or ((),))
        )

    def lines(self) -> list[str]:
        """Return up to MESSAGES_MAX error messages, in the order of a scenario file's sections."""
        ordered = sorted(self._errors, key=lambda problem: _sort_key(problem[0]))
        lines = list(dict.fromkeys(line for _, line in ordered))
        if len(lines) > MESSAGES_MAX:
            lines[MESSAGES_MAX:] = [f"and {pluralize(len(lines) - MESSAGES_MAX, 'more error')}"]
        return [f"{self.source}: {line}" for line in lines]

    def raise_if_any(self) -> None:
        """Raise a ConfigError with all errors, if there are any."""
        if self._errors:
            raise ConfigError(self.lines())


def _prefixes(path: Path) -> Iterable[Path]:
    return (path[:length] for length in range(len(path) + 1))


def _sort_key(path: Path) -> tuple[int, int]:
    if not path or path[0] not in _SECTIONS:
        return len(_SECTIONS), 0
    index = path[1] if len(path) > 1 and isinstance(path[1], int) else 0
    return _SECTIONS.index(str(path[0])), index


def format_alternatives(choices: Iterable[object]) -> str:
    """Format ``choices`` as a quoted list for a message: ``"a", "b" or "c"``."""
    return join_names([f'"{word}"' for word in choices], None, "or")


def unknown_key_error(key: str, known: Sequence[str], keys_command: str = "") -> str:
    """Return the error message for an unknown ``key``, with a suggestion from ``known``.

    If there are many known keys, the message refers to ``keys_command`` instead of listing them.
    """
    meant = closest_name(key, known)
    if meant is not None:
        return f'unknown key; did you mean "{meant}"?'
    if keys_command and len(known) > SUGGESTED_KEYS_MAX:
        return f"unknown key; run `{keys_command}` to list all keys"
    return f"unknown key, expected {format_alternatives(known)}" if known else "unknown key"


def find_key_path(name: str, keys: Iterable[str]) -> str | None:
    """Return the least deeply nested path among ``keys`` that ends in ``name``, or None."""
    matches = [key for key in keys if key.rpartition(".")[2] == name]
    return min(matches, key=lambda key: key.count("."), default=None)


def did_you_mean(word: str, known: Iterable[str]) -> str:
    """Return a "; did you mean ...?" hint if ``word`` resembles a ``known`` name, or else ""."""
    meant = closest_name(word, known)
    return f'; did you mean "{meant}"?' if meant else ""
