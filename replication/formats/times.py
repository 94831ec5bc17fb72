"""Parsing of timestamps: numbers of any unit, or ISO 8601 dates."""

import re
from datetime import UTC, datetime
from typing import Any, TypeAlias

from replication.analysis.objects.values import is_number
from replication.errors import ConfigError

Time: TypeAlias = int | float

_ISO = re.compile(
    r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d{1,9})\d*)?"
    r"\s*(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?",
    re.ASCII | re.IGNORECASE,
)
_NUMBER = re.compile(r"[+-]?\d+(\.\d+)?([eE][+-]?\d+)?", re.ASCII)
_THOUSANDS = re.compile(
    r"(\d{1,3}(?:([,. '\u00a0\u202f])\d{3})(?:\2\d{3})+)(?:[.,](\d+))?", re.ASCII
)
_DECIMAL_COMMA = re.compile(r"(\d{4,}),(\d+)|(\d{1,3}),(\d{1,2}|\d{4,})", re.ASCII)
EXPECTED = "expected a number, or a date like 2026-01-31T12:00:00.000001Z"


def parse_timestamp(text: str) -> tuple[Time, str]:
    """Return a timestamp and its kind: "number", "date" or "date with a zone".

    A date becomes nanoseconds since the epoch. Raises ValueError if ``text`` is neither a number
    nor an unambiguous date.
    """
    text = _normalize_number(text.strip())
    if _NUMBER.fullmatch(text):
        # Float rounding may make two timestamps equal, but never reorders them.
        return (int(text) if text.isdecimal() else float(text)), "number"
    match = _ISO.fullmatch(text)
    if match is None:
        raise ValueError(f"{text[:40]!r} is an invalid or ambiguous timestamp, {EXPECTED}")
    day, clock, fraction, zone = match.groups()
    offset = "+00:00" if zone is None or zone.isalpha() else zone
    since_epoch = datetime.fromisoformat(f"{day}T{clock}{offset}") - datetime(
        1970, 1, 1, tzinfo=UTC
    )
    seconds = since_epoch.days * 86_400 + since_epoch.seconds
    kind = "date" if zone is None else "date with a zone"
    return seconds * 1_000_000_000 + int((fraction or "0").ljust(9, "0")), kind


def _normalize_number(text: str) -> str:
    """Remove thousands separators from a number, and replace a decimal comma with a point.

    "1,234" is ambiguous, so it is returned unchanged.
    """
    match = _THOUSANDS.fullmatch(text)
    if match is not None:
        return re.sub(r"\D", "", match[1]) + (f".{match[3]}" if match[3] else "")
    return text.replace(",", ".") if _DECIMAL_COMMA.fullmatch(text) else text


class TimestampParser:
    """Parses the timestamps of a file in line order, and notes missing or decreasing ones."""

    def __init__(self) -> None:
        self.first_decreasing_line: int | None = None  # the first line whose timestamp decreases
        self.first_untimed_line: int | None = None  # the first line without a timestamp
        self.has_timestamps = False
        self._last: Time = float("-inf")
        self._kind = ""

    def parse(self, raw: Any, line: int, place: str) -> Time | None:
        """Return the timestamp ``raw`` as a number, or None if it is empty.

        Raises ConfigError if the timestamp is invalid, or if the file mixes formats such as numbers
        and dates.
        """
        if raw is None or raw == "":
            self.first_untimed_line = self.first_untimed_line or line
            return None
        at: Time
        if is_number(raw):
            at, kind = raw, "number"
        else:
            try:
                at, kind = parse_timestamp(str(raw))
            except ValueError as error:
                raise ConfigError([f"{place}:{line}: {error}"]) from None
        if kind != self._kind:
            if self._kind:
                message = f"the time is a {kind}, but others are a {self._kind}; use one format"
                raise ConfigError([f"{place}:{line}: {message}"])
            self._kind = kind
        if at < self._last:
            self.first_decreasing_line = self.first_decreasing_line or line
        self._last, self.has_timestamps = at, True
        return at


def timestamp_ranks(times: list[Time | None]) -> dict[Time, int]:
    """Map each distinct timestamp to its position in sorted order, ignoring None."""
    return {
        time: rank for rank, time in enumerate(sorted({time for time in times if time is not None}))
    }
