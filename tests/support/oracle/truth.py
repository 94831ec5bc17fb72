"""What a figure may be, and the comparison of a figure with it."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from math import ceil, inf

MS = 1_000_000
# A node's step and the sync of its writes lie between the times that the two sides record.
TIME_TOLERANCE_NS = 5 * MS
# No outage or wait under this length has to be reported.
NOTICEABLE_NS = 50 * MS


class Grade(StrEnum):
    RIGHT = "right"
    BOUND = "bound"
    ABSENT = "absent"
    WRONG = "wrong"


@dataclass(frozen=True)
class Truth:
    """The true value of a figure. Durations are in nanoseconds.

    It is a range where the label leaves a choice, such as whether a request at the edge of a fault
    belongs to it. ``low > high`` means that no exact value is right.
    """

    low: float
    high: float
    tolerance: float = 1e-9
    may_be_absent: bool = False
    # The greatest true lower bound. None: nothing cut the figure off, so it must be exact.
    bound_max: float | None = None

    def grade(self, value: float | None, is_lower_bound: bool) -> Grade:
        if value is None:
            return Grade.ABSENT if self.may_be_absent else Grade.WRONG
        if is_lower_bound:
            is_true = self.bound_max is not None and value <= self.bound_max + self.tolerance
            return Grade.BOUND if is_true else Grade.WRONG
        is_right = self.low - self.tolerance <= value <= self.high + self.tolerance
        return Grade.RIGHT if is_right else Grade.WRONG


Truths = dict[str, Truth]  # by the name of the metric

ABSENT = Truth(inf, -inf, may_be_absent=True)


def exactly(value: float | None) -> Truth:
    return ABSENT if value is None else Truth(value, value)


def fraction(part: int, total: int) -> Truth:
    return exactly(part / total if total else None)


def duration(low_ns: float, high_ns: float, cut_off_ns: float = inf) -> Truth:
    """Return the truth of a duration that can be observed only up to ``cut_off_ns``."""
    bound_max = high_ns if high_ns >= cut_off_ns - TIME_TOLERANCE_NS else None
    return Truth(low_ns, high_ns, TIME_TOLERANCE_NS, bound_max=bound_max)


def greatest(truths: Sequence[Truth]) -> Truth:
    """Return the truth of the maximum of several figures, of which the absent ones don't count."""
    present = [truth for truth in truths if truth is not ABSENT]
    if not present:
        return ABSENT
    required = [truth for truth in present if not truth.may_be_absent]
    lows = [truth.low for truth in required] or [min(truth.low for truth in present)]
    high = max(truth.high for truth in present)
    bounds = [truth.bound_max for truth in present if truth.bound_max is not None]
    tolerance = max(truth.tolerance for truth in present)
    return Truth(max(lows), high, tolerance, not required, max([*bounds, high]) if bounds else None)


def percentile(values: Iterable[float], share: float) -> float | None:
    """Return the smallest value that at least ``share`` of the values do not exceed."""
    ordered = sorted(values)
    return ordered[max(0, ceil(round(share * len(ordered), 9)) - 1)] if ordered else None
