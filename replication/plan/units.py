"""Parses and formats the durations, rates and TOML tables of a scenario."""

import json
import re
from collections.abc import Mapping
from decimal import Decimal
from itertools import chain
from typing import Any

import tomli_w

NANOSECONDS_PER_UNIT = {
    "ns": 1,
    "us": 1_000,
    "ms": 1_000_000,
    "s": 1_000_000_000,
    "m": 60_000_000_000,
    "h": 3_600_000_000_000,
    "d": 86_400_000_000_000,
}
# Accepted spellings of the units. The micro sign and the Greek mu look the same.
_UNIT_SPELLINGS = {
    **{unit: unit for unit in NANOSECONDS_PER_UNIT},
    **dict.fromkeys(("µs", "μs"), "us"),
    **dict.fromkeys(("millisecond", "milliseconds"), "ms"),
    **dict.fromkeys(("sec", "secs", "second", "seconds"), "s"),
    **dict.fromkeys(("min", "mins", "minute", "minutes"), "m"),
    **dict.fromkeys(("hour", "hours"), "h"),
    **dict.fromkeys(("day", "days"), "d"),
}
# 1000, 1,000, 1_000, 1.5 or 1,5
NUMBER = r"(?:(?:[0-9]{1,3}(?:[,_][0-9]{3})+|[0-9]+)(?:\.[0-9]+)?|[0-9]+,[0-9]+)"
_THOUSANDS = re.compile(r"[-+]?[1-9][0-9]{0,2}(?:[,_][0-9]{3})+(?:\.[0-9]+)?")
_ONE_COMMA = re.compile(r"[-+]?[0-9]+,[0-9]+")
_DURATION = re.compile(rf"(-?{NUMBER}) ?([a-zµμ]+)")
_RATE = re.compile(rf"(-?{NUMBER}) ?([kKM]?) ?/ ?([a-zA-Z]+)")
_RATE_PREFIXES = {"": 1, "k": 1_000, "K": 1_000, "M": 1_000_000}
# "1.000" is 1 or 1000, depending on the locale.
_AMBIGUOUS_THOUSANDS = re.compile(r"[1-9][0-9]{0,2}\.[0-9]{3}")
_BANDWIDTH = re.compile(rf"({NUMBER}) ?(B|KB|MB|GB) ?/ ?s", re.ASCII)
_PERCENTAGE = re.compile(rf"([-+]?(?:{NUMBER}|\.[0-9]+))\s*%")
BYTES_PER_UNIT = {"B": 1, "KB": 1_000, "MB": 1_000_000, "GB": 1_000_000_000}
BANDWIDTH_MIN = BYTES_PER_UNIT["KB"]
BANDWIDTH_MAX = 10 * BYTES_PER_UNIT["GB"]
DURATION_NS_MAX = 365 * NANOSECONDS_PER_UNIT["d"]
RATE_PER_S_MAX = 1_000_000.0
INTEGER_DIGITS_MAX = 30  # larger integers could overflow a float in later arithmetic
_RATE_PER_S_ZERO = 1e-30  # counts as 0, since dividing by less could overflow


def format_for_message(value: object) -> str:
    """Return a value in TOML syntax, truncated for use in a message."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, dict):
        return "a table"
    if isinstance(value, list):
        text = f"[{', '.join(format_for_message(item) for item in value)}]"
    else:
        text = f'"{value}"' if isinstance(value, str) else str(value)
    return text if len(text) <= 60 else text[:57] + "..."


class NotADuration(ValueError):
    """The text is not a number with a known unit."""


def _invalid(value: object, problem: str) -> ValueError:
    return ValueError(f"{format_for_message(value)} {problem}")


def parse_number(number: str, *, is_small_unit: bool) -> Decimal:
    """Parse a match of ``NUMBER``, in which a comma separates either thousands or decimals.

    A comma that cannot separate thousands is a decimal comma: "0,250" and "1,5". "1,250" is 1250 of
    a small unit, such as operations, bytes or milliseconds, whose thousandths nobody writes. With
    any other unit it is ambiguous, and raises ValueError. So does a number with more than
    ``INTEGER_DIGITS_MAX`` digits before its decimal separator.
    """
    amount = _parse_separators(number, is_small_unit)
    if amount.adjusted() >= INTEGER_DIGITS_MAX:
        raise _invalid(number, f"has more than {INTEGER_DIGITS_MAX} digits")
    return amount


def _parse_separators(number: str, is_small_unit: bool) -> Decimal:
    if "," not in number:
        return Decimal(number)
    decimal, whole = number.replace(",", "."), number.replace(",", "")
    has_one_comma = _ONE_COMMA.fullmatch(number) is not None
    if _THOUSANDS.fullmatch(number):
        if has_one_comma and not is_small_unit:
            raise _invalid(number, f"is ambiguous, write {decimal} or {whole}")
        return Decimal(whole)
    if not has_one_comma:
        raise _invalid(number, "is not a number, expected one such as 1250 or 0.25")
    return Decimal(decimal)


def parse_duration_ns(value: object) -> int:
    """Parse "200ms", "1.5s" or "2m" to nanoseconds; raise ValueError with a hint."""
    if isinstance(value, int | float) and not isinstance(value, bool):
        raise _invalid(value, f'has no unit, write "{value}s" or "{value}ms"')
    if not isinstance(value, str):
        raise _invalid(value, 'is not a duration, expected text such as "200ms"')
    match = _DURATION.fullmatch(value.strip().lower())
    if match is None or match[2] not in _UNIT_SPELLINGS:
        expected = f"a number and a unit ({', '.join(NANOSECONDS_PER_UNIT)})"
        problem = f'is not a duration, expected {expected} such as "200ms"'
        raise NotADuration(f"{format_for_message(value)} {problem}")
    unit = _UNIT_SPELLINGS[match[2]]
    amount = parse_number(match[1], is_small_unit=unit in ("ns", "us", "ms"))
    if amount < 0:
        raise _invalid(value, "is negative, expected 0s or more")
    parsed_ns = amount * NANOSECONDS_PER_UNIT[unit]
    if parsed_ns > DURATION_NS_MAX:
        raise _invalid(value, f"is too long, expected at most {duration_text(DURATION_NS_MAX)}")
    return int(parsed_ns)


def parse_signed_duration_ns(value: object) -> int:
    """Parse "2s" or "-500ms" to nanoseconds; raise ValueError with a hint."""
    if isinstance(value, str) and value.strip().startswith("-"):
        return -parse_duration_ns(value.strip()[1:])
    return parse_duration_ns(value)


def duration_text(duration_ns: int) -> str:
    """Return a duration as a scenario would write it, such as "2.5s" or "200ms"."""
    if duration_ns == 0:
        return "0s"
    whole = (name for name in ("d", "h", "m") if duration_ns % NANOSECONDS_PER_UNIT[name] == 0)
    largest = (
        name for name in ("s", "ms", "us", "ns") if duration_ns >= NANOSECONDS_PER_UNIT[name]
    )
    unit = next(chain(whole, largest))
    amount = Decimal(duration_ns) / NANOSECONDS_PER_UNIT[unit]
    return f"{amount.normalize():f}{unit}"


def parse_bandwidth(value: object) -> int:
    """Parse "64KB/s" to bytes per second; raise ValueError with a hint."""
    match = _BANDWIDTH.fullmatch(value.strip()) if isinstance(value, str) else None
    if match is None:
        raise _invalid(value, 'is not a bandwidth, expected text such as "64KB/s"')
    amount = parse_number(match[1], is_small_unit=match[2] == "B")
    bytes_per_s = int(amount * BYTES_PER_UNIT[match[2]])
    if not BANDWIDTH_MIN <= bytes_per_s <= BANDWIDTH_MAX:
        raise _invalid(value, 'is out of range, expected "1KB/s" to "10GB/s"')
    return bytes_per_s


def bandwidth_text(bytes_per_s: int) -> str:
    """Return a bandwidth as a scenario would write it, such as "64KB/s"."""
    unit = next((name for name in ("GB", "MB", "KB") if bytes_per_s >= BYTES_PER_UNIT[name]), "B")
    return f"{(Decimal(bytes_per_s) / BYTES_PER_UNIT[unit]).normalize():f}{unit}/s"


def parse_rate(value: object) -> float:
    """Parse "400/s" or "5.8k/s" to operations per second; raise ValueError with a hint."""
    if isinstance(value, int | float) and not isinstance(value, bool):
        raise _invalid(value, f'has no unit, write "{value}/s"')
    match = _RATE.fullmatch(value.strip()) if isinstance(value, str) else None
    if match is None or _UNIT_SPELLINGS.get(match[3].lower()) not in ("s", "m"):
        raise _invalid(value, 'is not a rate, expected text such as "400/s"')
    number, prefix, unit = match[1], match[2], match[3].lower()
    if not prefix and _AMBIGUOUS_THOUSANDS.fullmatch(number):
        one, many = f"{float(number):g}/{unit}", f"{number.replace('.', '')}/{unit}"
        raise _invalid(value, f'is ambiguous, write "{one}" or "{many}"')
    amount = parse_number(number, is_small_unit=not prefix) * _RATE_PREFIXES[prefix]
    rate = float(amount) / (60 if _UNIT_SPELLINGS[unit] == "m" else 1)
    if not _RATE_PER_S_ZERO < rate <= RATE_PER_S_MAX:
        raise _invalid(value, 'is out of range, expected more than 0 and at most "1000000/s"')
    return rate


def parse_percentage(text: str) -> float:
    """Parse "10%" into 0.1; raise ValueError unless it is a percentage from 0% to 100%."""
    return float(_parse_percent(text) / 100)


def parse_fraction(value: object) -> object:
    """Parse text as ``parse_percentage`` does, and return any other value unchanged."""
    return parse_percentage(value) if isinstance(value, str) else value


def parse_percentile(value: object) -> object:
    """Parse "95%" into 95.0, or raise ValueError; return a value other than text unchanged."""
    return float(_parse_percent(value)) if isinstance(value, str) else value


def _parse_percent(text: str) -> Decimal:
    match = _PERCENTAGE.fullmatch(text.strip())
    if match is None:
        expected = 'text such as "2.5%" or a number without quotes'
        raise _invalid(text, f"is not a percentage, expected {expected}")
    percent = parse_number(match[1], is_small_unit=False)
    if not 0 <= percent <= 100:
        raise _invalid(text, 'is out of range, expected "0%" to "100%"')
    return percent


def rate_text(per_s: float) -> str:
    """Return a rate as a scenario would write it, such as "400/s"."""
    return f"{per_s:g}/s"


_BARE_KEY = re.compile(r"[A-Za-z0-9_-]+")


def to_toml(tables: Mapping[str, Any], comment: str = "") -> str:
    """Return ``tables`` as a TOML file, with ``comment`` as comment lines at the top."""
    heading = "".join(f"# {line}".rstrip() + "\n" for line in comment.splitlines())
    return f"{heading}\n{tomli_w.dumps(tables)}".lstrip("\n")


def _toml_key(key: str) -> str:
    return key if _BARE_KEY.fullmatch(key) else _toml_string(key)


def toml_value(value: Any) -> str:
    """Return a value as one line of TOML, as ``--set`` needs it and tomli-w cannot write it."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str):
        return _toml_string(value)
    if isinstance(value, list | tuple):
        return f"[{', '.join(toml_value(item) for item in value)}]"
    if isinstance(value, Mapping):
        inner = ", ".join(f"{_toml_key(key)} = {toml_value(item)}" for key, item in value.items())
        return f"{{ {inner} }}" if inner else "{}"
    assert isinstance(value, int | float), f"a scenario cannot contain a {type(value).__name__}"
    return f"{value:_}" if isinstance(value, int) else repr(value)


def _toml_string(text: str) -> str:
    # JSON escapes are valid TOML, but TOML also requires escaping DEL.
    return json.dumps(text, ensure_ascii=False).replace("\x7f", "\\u007f")
