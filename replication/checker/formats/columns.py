"""Infers from its name what each column of an imported table holds, such as key or start time."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from replication.checker.formats.names import normalize_name

ROLES: dict[str, tuple[str, ...]] = {
    role: tuple(names.split())
    for role, names in (
        ("client", "client process thread worker session pid connection goroutine user host node"),
        ("start", "start begin began begun started call called invoke invoked invocation time "
                  "timestamp ts t at date datetime when"),
        ("end", "end ended finish finished return returned complete completed completion stop "
                "stopped done response ack ret"),
        ("operation", "op f operation action method command verb function kind type call"),
        ("key", "key k object register item resource account path url table row topic"),
        ("value", "value v val arg args argument input written new to data payload amount element "
                  "request"),
        ("expected", "expected expect from old compare previous prev"),
        ("result", "result output out ret read got observed answer reply response return returned "
                   "balance"),
        ("duration", "duration elapsed latency took"),
        ("outcome", "ok status outcome success succeeded state result type"),
        ("code", "code rc errno"),
        ("error", "error err exception reason"),
        ("unknown", "unknown indeterminate timeout timed-out"),
        ("found", "found exists"),
        ("swapped", "swapped applied"),
    )
}  # fmt: skip
IGNORE = "ignore"  # in place of a role: the column is left out
_FLAG_ROLES = ("unknown", "found", "swapped")
_UNITS_NS = {"ns": 1, "us": 1_000, "µs": 1_000, "ms": 1_000_000, "s": 1_000_000_000}
_UNIT_ALIASES = {"nanos": "ns", "nanoseconds": "ns", "micros": "us", "microseconds": "us",
                 "μs": "us", "usec": "us", "millis": "ms", "milliseconds": "ms", "msec": "ms",
                 "sec": "s", "secs": "s", "seconds": "s"}  # fmt: skip
_TIME_WORDS = ("time", "at", "timestamp", "ts", "date")
_FILLER_WORDS = (*_TIME_WORDS, "id", "value", "name", "number")
EXPECTED_COLUMNS = "expected columns like client, op, key, value, result, start, end"
COLUMN_HINT = "say what another column holds with --column NAME=ROLE"


@dataclass(slots=True)
class ColumnRoles:
    """Which column of a history table has which role, such as "key", "value" or "start"."""

    indexes: dict[str, int]
    units_ns: dict[str, int]  # by role, if the column name has a time unit, as in ``start_ms``
    unused: list[str]  # names of the other columns

    def __contains__(self, role: str) -> bool:
        return role in self.indexes


@dataclass(slots=True)
class _ColumnCandidate:
    """A table column, with the roles that its name could mean, the most likely first."""

    position: int
    roles: list[str]
    rank: int  # position among the names of its first role: "start" comes before "ts"
    unit_ns: int | None


def infer_column_roles(names: Sequence[str], given: Mapping[str, str] | None = None) -> ColumnRoles:
    """Infer from the header ``names`` which column holds the key, value, start time and so on.

    Each role is assigned to at most one column. The remaining columns are listed as unused.
    ``given`` maps names to roles, or to IGNORE, and takes precedence.
    """
    columns = ColumnRoles({}, {}, [])
    candidates = [_parse_column_name(place, name) for place, name in enumerate(names)]
    for column in candidates:
        role = (given or {}).get(names[column.position])
        if role is not None:
            column.roles, column.rank = [] if role == IGNORE else [role], -1
    # Unambiguous columns are assigned first: "return" is a time, unless there is an "end".
    candidates.sort(key=lambda column: (len(column.roles), column.rank, column.position))
    for column in candidates:
        role = next((role for role in column.roles if role not in columns.indexes), None)
        if role is None:
            columns.unused.append(names[column.position].strip())
            continue
        columns.indexes[role] = column.position
        if column.unit_ns is not None:
            columns.units_ns[role] = column.unit_ns
    columns.unused = [name for name in columns.unused if name]
    return columns


def describe_missing_columns(columns: ColumnRoles) -> str | None:
    missing = []
    if "operation" not in columns:
        missing.append("the operation (op)")
    if "start" not in columns:
        missing.append("the start time (start)")
    if "end" not in columns and "duration" not in columns:
        missing.append("the end time (end)")
    return f"no column for {' and '.join(missing)}" if missing else None


def _parse_column_name(place: int, name: str) -> _ColumnCandidate:
    words = [part for part in re.split(r"[-()\[\]]+", normalize_name(name)) if part]
    unit_ns = None
    if len(words) > 1:
        unit_ns = _UNITS_NS.get(_UNIT_ALIASES.get(words[-1], words[-1]))
        if unit_ns is not None:
            words.pop()
    significant = [part for part in words if part not in _FILLER_WORDS] or words[:1]
    # "Request method" is a method, "start of call" a start. But "not found" is not "found", so a
    # flag must match the whole name.
    whole = "-".join(significant).removeprefix("is-")
    if unit_ns is None and len(words) == len(significant):
        flags = [role for role in _FLAG_ROLES if whole in ROLES[role]]
        if flags:
            return _ColumnCandidate(place, flags, 0, None)
    candidates = "-".join(significant), *significant[::-1]
    word = next(filter(_roles_for_word, candidates), "")
    roles = _roles_for_word(word)
    if len(words) > 1 and not {*words}.isdisjoint(_TIME_WORDS):
        roles = [role for role in roles if role in ("start", "end", "duration")] or roles
    return _ColumnCandidate(place, roles, ROLES[roles[0]].index(word) if roles else 0, unit_ns)


def _roles_for_word(word: str) -> list[str]:
    return [role for role, names in ROLES.items() if word in names and role not in _FLAG_ROLES]
