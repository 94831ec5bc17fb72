"""Looks up the cells of a table row by role, and combines those that describe its outcome."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, TypeAlias

from replication.checker.formats.columns import ColumnRoles
from replication.checker.formats.mapping import OPERATION, NameMapping
from replication.checker.formats.names import canonical_operation
from replication.checker.formats.outcomes import Status, parse_error, parse_flag, parse_status

Rows: TypeAlias = Iterable[tuple[int, Sequence[Any]]]  # each with its line number
_STATUS_ROLES = ("outcome", "code", "error", "unknown", "found")


class CellReader:
    """Reads the cells of a history table. ``parse`` converts a raw cell to a value."""

    def __init__(
        self, columns: ColumnRoles, mapping: NameMapping, parse: Callable[[Any], Any]
    ) -> None:
        self.columns = columns
        self.mapping = mapping
        self._parse = parse
        self._has_status = any(role in columns for role in _STATUS_ROLES)

    def raw(self, role: str, row: Sequence[Any]) -> Any:
        """Return the cell with this role as it is in the file, or None if there is none."""
        index = self.columns.indexes.get(role)
        return row[index] if index is not None and index < len(row) else None

    def value(self, role: str, row: Sequence[Any]) -> Any:
        raw = self.raw(role, row)
        return None if raw is None else self._parse(raw)

    def operation(self, row: Sequence[Any]) -> str | None:
        """Return the canonical name of the row's operation, IGNORE, or None if it is unknown."""
        name = self.raw("operation", row)
        return self.mapping.lookup(OPERATION, name) or canonical_operation(name)

    def status(self, row: Sequence[Any], *, is_read: bool) -> Status | None:
        """Return what the row's status columns say together, or None if they are all empty.

        An error overrides a successful outcome, but not a definite failure. Raises ValueError for
        an unknown outcome word.
        """
        if not self._has_status:
            return None
        outcome, code, error, unknown, found = (self.raw(role, row) for role in _STATUS_ROLES)
        if parse_flag(unknown):
            return Status.UNKNOWN
        status = None
        if outcome not in (None, ""):
            status = self.mapping.status(outcome) or parse_status(outcome)
        elif code not in (None, ""):
            status = self.mapping.status(code) or parse_status(code, is_code=True)
        if error not in (None, "") and status is not Status.FAIL:
            implied = self.mapping.status(error) or parse_error(error)
            if status is None or (implied is not Status.OK and status is not Status.NOT_FOUND):
                status = implied
        # Go leaves the flag false in the response to a write, so it counts only for reads.
        is_missing = is_read and parse_flag(found) is False
        return Status.NOT_FOUND if is_missing and status in (None, Status.OK) else status
