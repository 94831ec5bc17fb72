"""Parsing of timestamps: numbers of any unit, dates, or times of day.

A number may have separators, as in "1,110.5" or "1.110,5". A date has a year of four digits, and
its month follows the year or has an English name. Ambiguous times are rejected: "1,234", "1.234"
in a file with decimal commas, a zone such as "CST" without its offset, and times of day that are
over 12 hours apart.
"""

import re
from collections.abc import Iterable
from datetime import UTC, date, datetime
from functools import lru_cache
from typing import Any, TypeAlias

from replication.checker.objects.values import is_number
from replication.errors import ConfigError

Time: TypeAlias = int | float

_WEEKDAY = r"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]{0,6}[.,]? )?"
_CLOCK = (
    r"(?P<hour>\d\d?):(?P<minute>\d\d):(?P<second>\d\d)(?:[.,](?P<fraction>\d{1,9})\d*)?"
    r"(?: ?(?P<half>[AP])M)?"
)
# Go's Time.String adds the zone's name to the offset, and a reading of the monotonic clock.
_ZONE = (
    r"(?: ?(?:(?P<utc>Z|UTC|GMT)|(?:UTC|GMT)?(?P<offset>[+-]\d\d(?::?\d\d)?)"
    r"(?: (?:[A-Z]{2,6}|[+-]\d{2,4})| \([A-Z ]+\))?))?(?: m=[+-][\d.]+)?"
)
# dateutil reads only the day. It would drop nanoseconds, and reverse the sign of "GMT+0100".
# The year follows the zone in the output of date(1).
_DATE_AND_TIME = re.compile(
    rf"{_WEEKDAY}(?P<day>.{{5,40}}?)(?:T|:|,? | at ){_CLOCK}{_ZONE}(?P<year> \d{{4}})?",
    re.ASCII | re.IGNORECASE,
)
_TIME_OF_DAY = re.compile(r"([01]?\d|2[0-3]):([0-5]\d):([0-5]\d)(?:[.,](\d{1,9})\d*)?", re.ASCII)
_DEFAULT_DAYS = datetime(2000, 1, 1), datetime(2004, 3, 15)
_HALF_DAY_NS = 12 * 3_600 * 1_000_000_000
_NUMBER = re.compile(r"[+-]?\d+(\.\d+)?([eE][+-]?\d+)?", re.ASCII)
_THOUSANDS = re.compile(
    r"([1-9]\d{0,2}([,. '\u2019\u00a0\u202f])\d{3}(?:\2\d{3})*)(?:(?!\2)[.,](\d+))?", re.ASCII
)
_ONE_SEPARATOR = re.compile(r"[1-9]\d{0,2}[.,]\d{3}", re.ASCII)  # a decimal mark, or thousands?
_POINT_IS_NOT_DECIMAL = re.compile(r"[^,]*,\d+|[^.]*\.\d{3}\.[\d.]+", re.ASCII)
_DECIMAL_COMMA = re.compile(r"(0|\d{4,}),(\d+)|(\d{1,3}),(\d{1,2}|\d{4,})", re.ASCII)
EXPECTED = "expected a number, or a date like 2026-01-31T12:00:00.000001Z"


def parse_timestamp(text: str) -> tuple[Time, str]:
    """Return a timestamp and its kind: "number", "date", "date with a zone" or "time of day".

    A date becomes nanoseconds since the epoch, and a time of day nanoseconds since midnight. Raises
    ValueError if ``text`` is none of these, or is ambiguous.
    """
    text = _normalize_number(text.strip())
    if _NUMBER.fullmatch(text):
        # Float rounding may make two timestamps equal, but never reorders them.
        return (int(text) if text.isdecimal() else float(text)), "number"
    match = _TIME_OF_DAY.fullmatch(text)
    if match is not None:
        seconds = int(match[1]) * 3_600 + int(match[2]) * 60 + int(match[3])
        return _to_nanoseconds(seconds, match[4]), "time of day"
    match = _DATE_AND_TIME.fullmatch(" ".join(text.split()))
    try:
        moment = match and _to_datetime(match)
    except (ValueError, OverflowError) as error:
        raise ValueError(f"{text[:40]!r} is an invalid date: {error}") from None
    if not match or not moment:
        raise ValueError(f"{text[:40]!r} is an invalid or ambiguous timestamp, {EXPECTED}")
    since_epoch = moment - datetime(1970, 1, 1, tzinfo=UTC)
    seconds = since_epoch.days * 86_400 + since_epoch.seconds
    kind = "date with a zone" if match["utc"] or match["offset"] else "date"
    return _to_nanoseconds(seconds, match["fraction"]), kind


@lru_cache
def _parse_day(text: str) -> date | None:
    """Return the day that ``text`` names, or None if it is incomplete or ambiguous."""
    from dateutil import parser  # slow to import

    # dateutil guesses the order of the numbers, and takes missing parts from the default.
    day, other = (parser.parse(text, default=each, ignoretz=True) for each in _DEFAULT_DAYS)
    numbers = [int(digits) for digits in re.findall(r"\d+", text)]
    orders = [day.year, day.month, day.day], [day.year, day.day], [day.day, day.year]
    return day.date() if day == other and numbers in orders else None


def _to_datetime(time: re.Match[str]) -> datetime | None:
    """Return a match of ``_DATE_AND_TIME`` without its fraction of a second.

    Returns None if its day is ambiguous, and raises ValueError if it does not exist.
    """
    day = _parse_day(time["day"] + (time["year"] or ""))
    if day is None:
        return None
    hour = int(time["hour"])
    if time["half"]:
        if not 1 <= hour <= 12:
            raise ValueError("with AM or PM, the hour must be in 1..12")
        hour = hour % 12 + (12 if time["half"].upper() == "P" else 0)
    clock = f"{hour:02}:{time['minute']}:{time['second']}"
    return datetime.fromisoformat(f"{day}T{clock}{time['offset'] or '+00:00'}")


def _to_nanoseconds(seconds: int, fraction: str | None) -> int:
    return seconds * 1_000_000_000 + int((fraction or "0").ljust(9, "0"))


def _normalize_number(text: str) -> str:
    """Remove thousands separators from a number, and replace a decimal comma with a point.

    "1,234" is ambiguous, so it is returned unchanged.
    """
    match = _THOUSANDS.fullmatch(text)
    if match is not None and not _ONE_SEPARATOR.fullmatch(text):
        return re.sub(r"\D", "", match[1]) + (f".{match[3]}" if match[3] else "")
    return text.replace(",", ".") if _DECIMAL_COMMA.fullmatch(text) else text


class TimestampReader:
    """Parses the timestamps of one file, and rejects those that contradict its other timestamps."""

    def __init__(self) -> None:
        self.kind = ""  # see ``parse_timestamp``
        self._earliest: Time = float("inf")  # of the times of day
        self._latest: Time = float("-inf")
        self._ambiguous_point = ""  # a number such as 1.234
        self._decimal_comma = ""  # a number such as 1.234,5

    def read(self, raw: Any) -> Time:
        """Return a non-empty timestamp as a number. Raises ValueError if it is invalid."""
        at: Time
        at, kind = (raw, "number") if is_number(raw) else parse_timestamp(str(raw))
        if self.kind not in ("", kind):
            raise ValueError(f"the time is a {kind}, but others are a {self.kind}; use one format")
        self.kind = kind
        if kind == "time of day":
            self._earliest, self._latest = min(self._earliest, at), max(self._latest, at)
            if self._latest - self._earliest > _HALF_DAY_NS:
                raise ValueError(
                    "the times of day are more than 12 hours apart, so the history may run past "
                    "midnight; add the date"
                )
        elif kind == "number" and isinstance(raw, str) and not raw.isdecimal():
            self._check_decimal_mark(raw.strip())
        return at

    def _check_decimal_mark(self, text: str) -> None:
        if _ONE_SEPARATOR.fullmatch(text):
            self._ambiguous_point = text
        elif _POINT_IS_NOT_DECIMAL.fullmatch(text):
            self._decimal_comma = text
        if self._ambiguous_point and self._decimal_comma:
            raise ValueError(
                f"the time {self._ambiguous_point} is ambiguous in a file that also has "
                f"{self._decimal_comma}; write times without thousands separators"
            )


class TimestampParser:
    """Parses the timestamps of a file in line order, and notes missing or decreasing ones."""

    def __init__(self) -> None:
        self.first_decreasing_line: int | None = None  # the first line whose timestamp decreases
        self.first_untimed_line: int | None = None  # the first line without a timestamp
        self.has_timestamps = False
        self._last: Time = float("-inf")
        self._reader = TimestampReader()

    def parse(self, raw: Any, line: int, place: str) -> Time | None:
        """Return the timestamp ``raw`` as a number, or None if it is empty.

        Raises ConfigError if the timestamp is invalid, or if the file mixes formats such as numbers
        and dates.
        """
        if raw is None or raw == "":
            self.first_untimed_line = self.first_untimed_line or line
            return None
        try:
            at = self._reader.read(raw)
        except ValueError as error:
            raise ConfigError([f"{place}:{line}: {error}"]) from None
        if at < self._last:
            self.first_decreasing_line = self.first_decreasing_line or line
        self._last, self.has_timestamps = at, True
        return at


def timestamp_ranks(times: Iterable[Time | None]) -> dict[Time, int]:
    """Map each distinct timestamp to its position in sorted order, ignoring None."""
    distinct = sorted({time for time in times if time is not None})
    return {time: rank for rank, time in enumerate(distinct)}
