"""The user's own names for operations, columns and outcomes, and what they stand for."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from difflib import get_close_matches
from typing import Any

from replication.checker.formats.columns import IGNORE, ROLES, ColumnRoles, infer_column_roles
from replication.checker.formats.names import NAMES, canonical_operation, normalize_name
from replication.checker.formats.outcomes import Status
from replication.checker.objects.values import format_value
from replication.errors import ConfigError
from replication.wording.phrases import join_names, pluralize

OPERATION, COLUMN, OUTCOME = "--operation", "--column", "--outcome"
_MEANINGS = {
    OPERATION: (*NAMES, IGNORE),
    COLUMN: (*ROLES, IGNORE),
    OUTCOME: tuple(status.value for status in Status),
}


@dataclass(slots=True)
class NameMapping:
    """The names given with ``--operation``, ``--column`` and ``--outcome``, for one history.

    The mapping records which of its entries were used, so that ``notes`` can report the others.
    It is false if it has no entries.
    """

    # By option and normalized name: the name as the user wrote it, and its meaning.
    _entries: dict[tuple[str, str], tuple[str, str]] = field(default_factory=dict)
    _used: set[tuple[str, str]] = field(default_factory=set)
    _skipped: defaultdict[str, set[int]] = field(default_factory=lambda: defaultdict(set))

    @classmethod
    def parse(
        cls,
        operations: Mapping[str, str] | None = None,
        columns: Mapping[str, str] | None = None,
        outcomes: Mapping[str, str] | None = None,
    ) -> "NameMapping":
        """Build a mapping from the user's names. Raises ConfigError for each unknown meaning."""
        mapping, problems = cls(), []
        for option, names in ((OPERATION, operations), (COLUMN, columns), (OUTCOME, outcomes)):
            for name, given in (names or {}).items():
                alias = canonical_operation(given) if option == OPERATION else None
                meaning = alias or normalize_name(given)
                if meaning not in _MEANINGS[option]:
                    hint = suggest_name(meaning, _MEANINGS[option])
                    problems.append(f"{option} {name}={given}: {hint}")
                mapping._entries[option, normalize_name(name)] = str(name), meaning
        if problems:
            raise ConfigError(problems)
        return mapping

    def __bool__(self) -> bool:
        return bool(self._entries)

    def options(self) -> list[str]:
        """Return the options that have entries."""
        return [*dict.fromkeys(option for option, _ in self._entries)]

    def lookup(self, option: str, name: Any) -> str | None:
        """Return the meaning that ``option`` gives to ``name``, or None if it gives none."""
        key = option, normalize_name(name) if self._entries else ""
        if key not in self._entries:
            return None
        self._used.add(key)
        return self._entries[key][1]

    def column_roles(self, names: Collection[str]) -> dict[str, str]:
        """Return the role, or IGNORE, of each column in ``names`` that the user has mapped.

        Raises ConfigError if two columns have the same role.
        """
        roles = {name: role for name in names if (role := self.lookup(COLUMN, name)) is not None}
        first: dict[str, str] = {}
        for name, role in roles.items():
            if first.setdefault(role, name) != name and role != IGNORE:
                message = f"gives the role {role} to both {first[role]} and {name}"
                raise ConfigError([f"{COLUMN} {message}"])
        return roles

    def infer_columns(self, names: Sequence[str]) -> ColumnRoles:
        return infer_column_roles(names, self.column_roles(names))

    def status(self, cell: Any) -> Status | None:
        """Return the status that the user has given to the word in ``cell``, if any."""
        meaning = self.lookup(OUTCOME, cell)
        return None if meaning is None else Status(meaning)

    def record_skipped(self, name: Any, line: int) -> None:
        """Record that the operation in ``line`` was left out because it is mapped to IGNORE."""
        self._skipped[str(name)].add(line)

    def notes(self) -> list[str]:
        """Return notes about the skipped operations, and about the entries without an effect."""
        notes = [
            f"{pluralize(len(lines), 'operation')} named {name} ignored"
            for name, lines in self._skipped.items()
        ]
        unused = [
            f"{key[0]} {name}={meaning}"
            for key, (name, meaning) in self._entries.items()
            if key not in self._used
        ]
        if unused:
            notes.append(f"{join_names(unused)} had no effect: the history has no such name")
        return notes


def unknown_operation_message(name: Any, expected: Collection[str]) -> str:
    word = normalize_name(name)[:40] if isinstance(name, str | int) else "NAME"
    return (
        f"the operation is {format_value(name)}, expected one of {', '.join(expected)}; "
        f"say which it is with {OPERATION} {word}=OPERATION, or leave it out with "
        f"{OPERATION} {word}={IGNORE}"
    )


def suggest_name(name: str, known: Collection[str]) -> str:
    close = get_close_matches(name, known, 1)
    return f"did you mean {close[0]!r}?" if close else f"expected one of {', '.join(known)}"
