"""Values with units, and the comparison that ``[[expect]]`` and the conditions of suites share."""

import operator
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from math import inf
from typing import Any, TypeVar

from replication.plan.metrics import Unit, metric_path, metric_unit, unit_ns
from replication.plan.units import parse_duration_ns, parse_percentage, parse_rate

T = TypeVar("T")

COMPARISONS: Mapping[str, Callable[[float, float], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    "=": operator.eq,
    ">=": operator.ge,
    ">": operator.gt,
}


class Qualified(float):
    """A value of a metric that must not be shown without a remark.

    Arithmetic returns a plain float, so a derived value has to be marked again.
    """

    refused_share: float = 0  # for a latency: the fraction of the requests that were refused


class LowerBound(Qualified):
    """A duration that was cut off (a right-censored value), or a count that may be incomplete."""


class BelowRange(Qualified):
    """A value that counts as 0, but is shown with the limit below which the run cannot resolve it.

    It is a rate below the lowest that the run tried, or an outage that the run does not prove.
    """

    limit: float = 0

    @classmethod
    def of(cls, limit: float) -> "BelowRange":
        result = cls(0)
        result.limit = limit
        return result


def refused_share(value: float) -> float:
    """Return the fraction of a latency's requests that were refused; 0 for other values."""
    return value.refused_share if isinstance(value, Qualified) else 0


def with_refused_share(value: float, share: float) -> float:
    """Return a latency with this fraction of refused requests. A lower bound stays one."""
    if share == refused_share(value):
        return value
    result = LowerBound(value) if isinstance(value, LowerBound) else Qualified(value)
    result.refused_share = share
    return result


_ANOMALY_PATHS = (
    "conflicts.", "split_brains.", "staleness.", "findings.counter.", "updates.lost_increments",
)  # fmt: skip


def is_none_seen(metric: str, value: float | None) -> bool:
    """Return whether a value counts the anomalies that reads prove, and they proved none."""
    is_anomaly = metric_path(metric).startswith(_ANOMALY_PATHS)
    return is_anomaly and value == 0 and isinstance(value, LowerBound)


def upper_limit(value: float) -> float:
    """Return the most that the true value may be."""
    return inf if isinstance(value, LowerBound) else value


def median_of_runs(values: Iterable[T], key: Callable[[T], Any] = lambda value: value) -> T:
    """Return the median; of an even number of values, the higher of the two in the middle.

    Every report sums up several runs with this rule, so that its figures are those of real runs.
    """
    ascending = sorted(values, key=key)
    return ascending[len(ascending) // 2]


def bounded_median(values: Iterable[float]) -> float:
    """Return ``median_of_runs``, as a ``LowerBound`` if the true values could be higher."""
    known = [*values]
    middle = float(median_of_runs(known))
    if not middle and (unresolved := _highest_unresolved(known)) is not None:
        return unresolved
    if median_of_runs(map(upper_limit, known)) != middle:
        middle = LowerBound(middle)
    return with_refused_share(middle, median_of_runs(map(refused_share, known)))


def bounded_max(values: Iterable[float]) -> float:
    """Return the maximum, as a ``LowerBound`` if any value is one."""
    known = [*values]
    if max(map(upper_limit, known)) == 0 and (unresolved := _highest_unresolved(known)) is not None:
        return unresolved
    highest = LowerBound(max(known)) if max(map(upper_limit, known)) == inf else max(known)
    return with_refused_share(highest, max(map(refused_share, known)))


def _highest_unresolved(values: Iterable[float]) -> BelowRange | None:
    unresolved = [value for value in values if isinstance(value, BelowRange)]
    return max(unresolved, key=lambda value: value.limit, default=None)


@dataclass(frozen=True, slots=True)
class Quantity:
    """An amount with its unit. A duration is in nanoseconds, and a percentage is a fraction."""

    amount: float
    unit: Unit

    @classmethod
    def of(cls, metric: str, value: float) -> "Quantity":
        """Convert a metric's value as the findings store it, such as a latency in milliseconds."""
        amount = value * (unit_ns(metric) or 1)
        # Like a check, a limit on losses passes if the history shows none.
        is_cut_off = isinstance(value, LowerBound) and not is_none_seen(metric, value)
        return cls(LowerBound(amount) if is_cut_off else amount, metric_unit(metric))

    @classmethod
    def parse(cls, text: str, unit: Unit) -> "Quantity":
        """Parse "100ms", "99%" or "500/s"; raise ValueError if the text does not fit ``unit``."""
        if unit is Unit.SHARE:
            return cls(parse_percentage(text), unit)
        if unit is Unit.DURATION:
            return cls(parse_duration_ns(text), unit)
        if unit is Unit.RATE:
            return cls(parse_rate(text), unit)
        raise ValueError(f'"{text}" is text, expected a number')

    def satisfies(self, comparison: str, other: "Quantity", factor: float = 1) -> bool | None:
        """Return whether ``self comparison factor * other`` is true.

        Returns None if that depends on the true value of a ``LowerBound``.
        """
        low, high = self.amount, upper_limit(self.amount)
        other_low, other_high = factor * other.amount, factor * upper_limit(other.amount)
        if comparison == "=" and inf in (high, other_high):
            return False if high < other_low or other_high < low else None
        compare = COMPARISONS[comparison]
        outcome = compare(low, other_high)
        return outcome if outcome == compare(high, other_low) else None
