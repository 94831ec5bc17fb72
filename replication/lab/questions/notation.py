"""Compares a student's answer with a printed figure, by value and in any usual notation.

An answer is the figure itself, or a more exact value that is printed the same way. It may leave out
a bound ("at least") and a remark in parentheses, but it may not add a bound.

A figure other than a count may also be rounded to two or more digits. One digit is too few, because
it tells no two seeds apart: in lab 1, "4 ms" would be the right p99 for almost every student.
"""

import re
from dataclasses import dataclass
from decimal import Decimal

from replication.analysis.metrics.lookup import (
    AT_LEAST,
    NO_OUTAGE,
    NONE_SEEN,
    UP_TO,
    format_metric,
)
from replication.lab.definition.typed_numbers import (
    NUMBER,
    PERCENT,
    ROUNDED_DIGITS_MIN,
    is_rounded,
    parse_typed_duration_ns,
    parse_typed_number,
    significant_digits,
    squeeze,
)
from replication.plan.metrics import Unit, find_metric, metric_label, metric_unit, unit_ns
from replication.plan.units import (
    BYTES_PER_UNIT,
    format_for_message,
)
from replication.wording.amounts import DASH

_CHARACTERS_MAX = 100
# The ways in which tables print a missing value.
_NO_VALUE = ("-", "n/a", "unknown", "notmeasured", "doesnotapply")
_BOUNDS = {
    **dict.fromkeys(("atleast", "≥", ">="), AT_LEAST),
    **dict.fromkeys(("upto", "atmost", "below", "≤", "<=", "<"), UP_TO),
    ">": "above",
    **dict.fromkeys(("about", "approx.", "ca.", "~", "≈", "=", ""), ""),
}
_FIGURE = re.compile(
    rf"(?P<bound>{'|'.join(map(re.escape, _BOUNDS))})(?P<number>{NUMBER})"
    rf"(?:(?:of|outof|/)(?P<total>{NUMBER}))?(?P<unit>[^0-9(]*?)\.?(?:\(.*\))?"
)
_MINUTES_AND_SECONDS = re.compile(r"([0-9]{1,6})min([0-9]{1,2})s")
_RATE_UNIT = re.compile(r"(k?)(?:ops|operations|requests)?(?:/s|/sec|persecond)?")
_BYTES = {
    **dict.fromkeys(("", "byte", "bytes"), 1),
    **{name.lower(): factor for name, factor in BYTES_PER_UNIT.items()},
    **{f"{prefix}ib": 1024**power for power, prefix in enumerate("kmgt", 1)},
}
_EXAMPLES = {
    Unit.COUNT: "a whole number, such as 12",
    Unit.DURATION: 'a duration, such as "345 ms"',
    Unit.SHARE: 'a percentage, such as "84.4 %"',
    Unit.RATE: 'a rate, such as "1,200/s"',
    Unit.BYTES: 'a size, such as "1.5 KiB"',
    Unit.NUMBER: "a number, such as 1.5",
}


@dataclass(frozen=True, slots=True)
class Figure:
    """A number as it was written."""

    # In the metric's unit. There are two for a percentage such as "0.78", which may be a fraction.
    readings: tuple[float, ...]
    bound: str = ""
    number: str = ""  # as it was typed; "" if the value is exact, as that of "3 of 52" is


def matches_figure(answer: object, printed: str, metric: str) -> bool:
    """Return whether ``answer`` has the value that a report ``printed`` for ``metric``.

    Raises ValueError with advice if the answer is no value of this metric.
    """
    if squeeze(answer) in _NO_VALUE:
        return printed == DASH
    if squeeze(answer) == squeeze(printed):
        return True
    if metric_unit(metric) is Unit.LEVEL:
        return False
    given = parse_figure(answer, metric)
    if printed == DASH:
        return False
    shown = parse_figure(printed, metric)
    if given.bound not in ("", shown.bound):
        return False
    for value in given.readings:
        rounded = parse_figure(format_metric(metric, value), metric)
        if value == shown.readings[0]:
            return True
        if rounded.readings[0] == shown.readings[0] and rounded.bound in ("", shown.bound):
            return True
        exact = Decimal(str(shown.readings[0]))
        if _may_be_rounded(value, metric) and is_rounded(Decimal(str(value)), given.number, exact):
            return True
    return False


def require_figure(answer: object, metric: str) -> None:
    """Raise ValueError with advice unless a report could print ``answer`` for ``metric``."""
    if squeeze(answer) not in _NO_VALUE and metric_unit(metric) is not Unit.LEVEL:
        parse_figure(answer, metric)


def _may_be_rounded(value: float, metric: str) -> bool:
    """Return whether ``value`` is neither a count nor 100 %, which claims that nothing failed."""
    unit = Unit.DURATION if unit_ns(metric) else metric_unit(metric)
    return unit is not Unit.COUNT and not (unit is Unit.SHARE and value == 1)


def with_all_digits(answer: object, metric: str) -> str:
    """Return ``answer`` as a report would print it if it has too few digits, or else "".

    "4ms" gives "4.00 ms". The result does not depend on the correct answer.
    """
    given = _FIGURE.fullmatch(squeeze(answer))
    if given is None or given["total"] or metric_unit(metric) is Unit.LEVEL:
        return ""
    value = parse_figure(answer, metric).readings[0]
    printed = format_metric(metric, value)
    full = _FIGURE.fullmatch(squeeze(printed))
    if not value or full is None or parse_figure(printed, metric).readings[0] != value:
        return ""
    digits, all_digits = (len(significant_digits(each["number"])) for each in (given, full))
    return printed if digits < min(all_digits, ROUNDED_DIGITS_MIN) else ""


def parse_figure(answer: object, metric: str) -> Figure:
    """Parse a value of ``metric``; raise ValueError with advice if it is none."""
    text, unit = squeeze(answer), metric_unit(metric)
    if unit_ns(metric):
        unit = Unit.DURATION
    if text in _words_for_zero(metric):
        return Figure((0.0,))
    text = _MINUTES_AND_SECONDS.sub(lambda found: f"{60 * int(found[1]) + int(found[2])}s", text)
    match = _FIGURE.fullmatch(text) if len(text) <= _CHARACTERS_MAX else None
    if match is None or not (amounts := _amounts(match, unit, metric)):
        expected = _EXAMPLES.get(unit, "one value")
        raise ValueError(f"expected {expected}, not {format_for_message(answer)}")
    number = "" if match["total"] else match["number"]
    return Figure(tuple(map(float, amounts)), _BOUNDS[match["bound"]], number)


def _words_for_zero(metric: str) -> list[str]:
    words = ["none", "zero", NONE_SEEN]
    if (found := find_metric(metric)) and found.is_outage:
        words.append(NO_OUTAGE)
    return [*map(squeeze, words)]


def _amounts(match: re.Match[str], unit: Unit, metric: str) -> list[Decimal]:
    """Return what the figure may mean in the metric's unit; nothing if its unit is another."""
    suffix, total = match["unit"], match["total"]
    if total and unit not in (Unit.COUNT, Unit.SHARE):
        return []
    if unit is Unit.DURATION:
        return [parse_typed_duration_ns(match["number"], suffix) / Decimal(unit_ns(metric))]
    # A path outside the catalogue counts as a count, but may lead to any number.
    is_whole = unit is Unit.COUNT and find_metric(metric) is not None
    is_small_unit = unit is not Unit.SHARE and not suffix.startswith(("k", "mb", "mib", "g"))
    number = parse_typed_number(match["number"], is_small_unit or is_whole, is_whole)
    if unit is Unit.SHARE and total:
        whole = parse_typed_number(total, is_small_unit=True, is_whole=True)
        return [number / whole] if whole and _is_noun(suffix, metric) else []
    if unit is Unit.SHARE and not suffix and number <= 1:
        return [number, number / 100]
    if unit is Unit.SHARE:
        return [number / 100] if suffix in ("", *PERCENT) else []
    if unit is Unit.RATE:
        rate = _RATE_UNIT.fullmatch(suffix)
        return [number * (1000 if rate[1] else 1)] if rate else []
    if unit is Unit.BYTES:
        return [number * _BYTES[suffix]] if suffix in _BYTES else []
    if is_whole and number != number.to_integral_value():
        return []
    return [number] if _is_noun(suffix, metric) else []


def _is_noun(suffix: str, metric: str) -> bool:
    """Return whether ``suffix`` is empty or consists of words of the metric's label."""
    words = {word.removesuffix("s") for word in re.findall(r"[a-z]{3,}", metric_label(metric))}
    return re.fullmatch(rf"(?:(?:{'|'.join(words)})s?)*", suffix) is not None
