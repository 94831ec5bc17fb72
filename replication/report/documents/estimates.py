"""Formats a median and its confidence interval with the digits that the interval supports."""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import floor, inf, log10

from replication.analysis.intervals import median_interval
from replication.plan.quantity import LowerBound, bounded_median, upper_limit
from replication.report.documents.formats import TIMES_SIGN
from replication.wording.amounts import format_significant

_AMOUNT = re.compile(r"(-?[\d,.]+)(\D*)")


@dataclass(frozen=True, slots=True)
class Estimate:
    """A median and its interval, as text."""

    median: str
    interval: str = ""  # "1.5 to 1.7"; empty if there are too few values, or if they agree

    def __str__(self) -> str:
        return f"{self.median} ({self.interval})" if self.interval else self.median


def format_factor(ratio: float) -> str:
    return format_significant(ratio) + TIMES_SIGN


def estimate(
    values: Sequence[float], format_value: Callable[[float], str], *, is_exact: bool = False
) -> Estimate:
    """Return the median with two digits, or with three if the ends of its interval share two.

    A value that ``is_exact``, such as a count, keeps all its digits. A median that is only a lower
    bound has no interval.
    """
    median = bounded_median(values)
    interval = (
        [] if isinstance(median, LowerBound) else [*map(float, median_interval(values) or ())]
    )
    if interval and inf in (median_interval([*map(upper_limit, values)]) or ()):
        interval[1] = LowerBound(interval[1])
    texts = [format_value(value) for value in (median, *interval)]
    rounded = [*map(_with_two_digits, texts)]
    is_narrow = len(texts) > 1 and rounded[1] == rounded[2]
    middle, *ends = texts if is_exact or is_narrow else rounded
    if len({*ends}) < 2:
        return Estimate(middle)
    amounts = [_AMOUNT.fullmatch(text) for text in (middle, *ends)]
    if len({amount and amount[2] for amount in amounts}) == 1:
        ends = [_AMOUNT.sub(r"\1", end) if all(amounts) else end for end in ends]
    return Estimate(middle, " to ".join(ends))


def _with_two_digits(text: str) -> str:
    """Round an amount such as "3.21 ms". A percentage is never rounded up to 100."""
    amount = _AMOUNT.fullmatch(text)
    if amount is None:
        return text
    value, unit = float(f"{float(amount[1].replace(',', '')):.2g}"), amount[2]
    if not value or (value == 100 and "%" in unit):
        return text
    return f"{value:,.{max(1 - floor(log10(abs(value))), 0)}f}{unit}"
