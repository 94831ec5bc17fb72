"""Values with units, and the comparison that ``[[expect]]`` and the conditions of suites share."""

import operator
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from replication.plan.metrics import Unit, metric_unit, unit_ns
from replication.plan.units import parse_duration_ns, parse_percentage

COMPARISONS: Mapping[str, Callable[[float, float], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    "=": operator.eq,
    ">=": operator.ge,
    ">": operator.gt,
}


@dataclass(frozen=True, slots=True)
class Quantity:
    """An amount with its unit. A duration is in nanoseconds, and a percentage is a fraction."""

    amount: float
    unit: Unit

    @classmethod
    def of(cls, metric: str, value: float) -> "Quantity":
        """Convert a metric's value as the findings store it, such as a latency in milliseconds."""
        return cls(value * (unit_ns(metric) or 1), metric_unit(metric))

    @classmethod
    def parse(cls, text: str, unit: Unit) -> "Quantity":
        """Parse "100ms" or "99%"; raise ValueError if the text does not fit ``unit``."""
        if unit is Unit.SHARE:
            return cls(parse_percentage(text), unit)
        if unit is Unit.DURATION:
            return cls(parse_duration_ns(text), unit)
        raise ValueError(f'"{text}" is text, expected a number')

    def satisfies(self, comparison: str, other: "Quantity", factor: float = 1) -> bool:
        """Return whether ``self comparison factor * other`` is true."""
        return COMPARISONS[comparison](self.amount, factor * other.amount)
