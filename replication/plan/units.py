"""Parses and formats the durations, rates and TOML tables of a scenario."""

import json
import re
from collections.abc import Iterator, Mapping
from decimal import Decimal
from itertools import chain
from typing import Any

NANOSECONDS = {
    "ns": 1,
    "us": 1_000,
    "ms": 1_000_000,
    "s": 1_000_000_000,
    "m": 60_000_000_000,
    "h": 3_600_000_000_000,
    "d": 86_400_000_000_000,
}
# Accepted spellings of the units. The micro sign and the Greek mu look the same.
_UNITS = {
    **{unit: unit for unit in NANOSECONDS},
    **dict.fromkeys(("µs", "μs"), "us"),
    **dict.fromkeys(("millisecond", "milliseconds"), "ms"),
    **dict.fromkeys(("sec", "secs", "second", "seconds"), "s"),
    **dict.fromkeys(("min", "mins", "minute", "minutes"), "m"),
    **dict.fromkeys(("hour", "hours"), "h"),
    **dict.fromkeys(("day", "days"), "d"),
}
# 1000, 1,000, 1_000 or 1.5
_NUMBER = r"(-?(?:[0-9]{1,3}(?:[,_][0-9]{3})+|[0-9]+)(?:\.[0-9]+)?)"
_DURATION = re.compile(rf"{_NUMBER} ?([a-zµμ]+)")
_RATE = re.compile(rf"{_NUMBER} ?/ ?([a-z]+)")
_THOUSANDS = re.compile(r"[1-9][0-9]{0,2}\.[0-9]{3}")  # "1.000" is 1 or 1000, depending on locale
_BANDWIDTH = re.compile(r"([0-9]+(?:\.[0-9]+)?) ?(B|KB|MB|GB) ?/ ?s", re.ASCII)
_PERCENTAGE = re.compile(r"([-+]?(?:[0-9]+(?:\.[0-9]+)?|\.[0-9]+))\s*%")
BYTES = {"B": 1, "KB": 1_000, "MB": 1_000_000, "GB": 1_000_000_000}
BANDWIDTH_MIN = BYTES["KB"]
BANDWIDTH_MAX = 10 * BYTES["GB"]
DURATION_NS_MAX = 365 * NANOSECONDS["d"]
RATE_PER_S_MAX = 1_000_000.0


def shown(value: object) -> str:
    """Return a value in TOML syntax, truncated for use in a message."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, dict):
        return "a table"
    if isinstance(value, list):
        text = f"[{', '.join(shown(item) for item in value)}]"
    else:
        text = f'"{value}"' if isinstance(value, str) else str(value)
    return text if len(text) <= 60 else text[:57] + "..."


def _amount(number: str) -> Decimal:
    return Decimal(number.replace(",", ""))


def duration_ns(value: object) -> int:
    """Parse "200ms", "1.5s" or "2m" to nanoseconds; raise ValueError with a hint."""
    if isinstance(value, int | float) and not isinstance(value, bool):
        raise ValueError(f'{shown(value)} has no unit, write "{value}s" or "{value}ms"')
    if not isinstance(value, str):
        raise ValueError(f'{shown(value)} is not a duration, expected text such as "200ms"')
    match = _DURATION.fullmatch(value.strip().lower())
    if match is None or match[2] not in _UNITS:
        units = ", ".join(NANOSECONDS)
        raise ValueError(
            f"{shown(value)} is not a duration, "
            f'expected a number and a unit ({units}) such as "200ms"'
        )
    amount, unit = _amount(match[1]), _UNITS[match[2]]
    if amount < 0:
        raise ValueError(f"{shown(value)} is negative, expected 0s or more")
    parsed_ns = amount * NANOSECONDS[unit]
    if parsed_ns > DURATION_NS_MAX:
        raise ValueError(
            f"{shown(value)} is too long, expected at most {duration_text(DURATION_NS_MAX)}"
        )
    return int(parsed_ns)


def signed_duration_ns(value: object) -> int:
    """Parse "2s" or "-500ms" to nanoseconds; raise ValueError with a hint."""
    if isinstance(value, str) and value.strip().startswith("-"):
        return -duration_ns(value.strip()[1:])
    return duration_ns(value)


def duration_text(duration_ns: int) -> str:
    """Return a duration as a scenario would write it, such as "2.5s" or "200ms"."""
    if duration_ns == 0:
        return "0s"
    whole = (name for name in ("d", "h", "m") if duration_ns % NANOSECONDS[name] == 0)
    largest = (name for name in ("s", "ms", "us", "ns") if duration_ns >= NANOSECONDS[name])
    unit = next(chain(whole, largest))
    amount = Decimal(duration_ns) / NANOSECONDS[unit]
    return f"{amount.normalize():f}{unit}"


def bandwidth_bytes_per_s(value: object) -> int:
    """Parse "64KB/s" to bytes per second; raise ValueError with a hint."""
    match = _BANDWIDTH.fullmatch(value.strip()) if isinstance(value, str) else None
    if match is None:
        raise ValueError(f'{shown(value)} is not a bandwidth, expected text such as "64KB/s"')
    bytes_per_s = int(Decimal(match[1]) * BYTES[match[2]])
    if not BANDWIDTH_MIN <= bytes_per_s <= BANDWIDTH_MAX:
        raise ValueError(f'{shown(value)} is out of range, expected "1KB/s" to "10GB/s"')
    return bytes_per_s


def bandwidth_text(bytes_per_s: int) -> str:
    """Return a bandwidth as a scenario would write it, such as "64KB/s"."""
    unit = next((name for name in ("GB", "MB", "KB") if bytes_per_s >= BYTES[name]), "B")
    return f"{(Decimal(bytes_per_s) / BYTES[unit]).normalize():f}{unit}/s"


def rate_per_s(value: object) -> float:
    """Parse "400/s" to operations per second; raise ValueError with a hint."""
    if isinstance(value, int | float) and not isinstance(value, bool):
        raise ValueError(f'{shown(value)} has no unit, write "{value}/s"')
    match = _RATE.fullmatch(value.strip().lower()) if isinstance(value, str) else None
    if match is None or _UNITS.get(match[2]) not in ("s", "m"):
        raise ValueError(f'{shown(value)} is not a rate, expected text such as "400/s"')
    if _THOUSANDS.fullmatch(match[1]):
        one, many = f"{float(match[1]):g}/{match[2]}", f"{match[1].replace('.', '')}/{match[2]}"
        raise ValueError(f'{shown(value)} is ambiguous, write "{one}" or "{many}"')
    rate = float(_amount(match[1])) / (60 if _UNITS[match[2]] == "m" else 1)
    if not 0 < rate <= RATE_PER_S_MAX:
        raise ValueError(
            f'{shown(value)} is out of range, expected more than 0 and at most "1000000/s"'
        )
    return rate


def percentage(text: str) -> float:
    """Return "10%" as 0.1. Raises ValueError for other text and outside of 0% to 100%."""
    return float(_percent(text) / 100)


def fraction(value: object) -> object:
    """Return "10%" as 0.1, and anything but text as it is. Raises ValueError for other text."""
    return percentage(value) if isinstance(value, str) else value


def percentile(value: object) -> object:
    """Return "95%" as 95.0, and anything but text as it is. Raises ValueError for other text."""
    return float(_percent(value)) if isinstance(value, str) else value


def _percent(text: str) -> Decimal:
    match = _PERCENTAGE.fullmatch(text.strip())
    if match is None:
        raise ValueError(
            f'{shown(text)} is not a percentage, expected text such as "2.5%" or a number '
            "without quotes"
        )
    percent = Decimal(match[1])
    if not 0 <= percent <= 100:
        raise ValueError(f'{shown(text)} is out of range, expected "0%" to "100%"')
    return percent


def rate_text(per_s: float) -> str:
    """Return a rate as a scenario would write it, such as "400/s"."""
    return f"{per_s:g}/s"


_BARE_KEY = re.compile(r"[A-Za-z0-9_-]+")
INLINE_CHARACTERS_MAX = 80


def to_toml(tables: Mapping[str, Any], comment: str = "") -> str:
    """Return ``tables`` as TOML, with ``comment`` as comment lines at the top.

    Values are text, numbers, booleans, lists of these, and tables. A table without tables inside
    that fits on a line is written inline.
    """
    lines = [f"# {line}".rstrip() for line in comment.splitlines()]
    lines += [""] if lines else []
    lines += _table((), tables)
    return "\n".join(lines).strip("\n") + "\n"


def _table(path: tuple[str, ...], table: Mapping[str, Any]) -> Iterator[str]:
    values = {key: value for key, value in table.items() if not _is_section(path, value)}
    sections = {key: value for key, value in table.items() if _is_section(path, value)}
    for key, value in values.items():
        yield f"{_key(key)} = {toml_value(value)}"
    for key, value in sections.items():
        inner = (*path, key)
        name = ".".join(map(_key, inner))
        if isinstance(value, list):
            for item in value:
                yield f"\n[[{name}]]"
                yield from _table(inner, item)
        else:
            body = list(_table(inner, value))
            if not body or not body[0].startswith("\n["):
                yield f"\n[{name}]"
            yield from body


def _is_section(path: tuple[str, ...], value: Any) -> bool:
    if isinstance(value, Mapping):
        if not path:
            return True
        nested = any(isinstance(item, Mapping | list) and item for item in value.values())
        return nested or len(toml_value(value)) > INLINE_CHARACTERS_MAX
    return isinstance(value, list) and bool(value) and isinstance(value[0], Mapping)


def _key(key: str) -> str:
    return key if _BARE_KEY.fullmatch(key) else _text(key)


def toml_value(value: Any) -> str:
    """Return a value as one line of TOML."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str):
        return _text(value)
    if isinstance(value, list | tuple):
        return f"[{', '.join(toml_value(item) for item in value)}]"
    if isinstance(value, Mapping):
        inner = ", ".join(f"{_key(key)} = {toml_value(item)}" for key, item in value.items())
        return f"{{ {inner} }}" if inner else "{}"
    assert isinstance(value, int | float), f"a scenario cannot contain a {type(value).__name__}"
    return f"{value:_}" if isinstance(value, int) else repr(value)


def _text(text: str) -> str:
    # JSON escapes are valid TOML, but TOML also requires escaping DEL.
    return json.dumps(text, ensure_ascii=False).replace("\x7f", "\\u007f")
