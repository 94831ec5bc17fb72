"""The confidence interval of a median, and the sign test that is equivalent to it.

The interval runs from the k-th lowest to the k-th highest value. It misses the true median only if
fewer than k values fall on one side of it, which has a binomial probability whatever their
distribution is. Five values give a confidence of 1 - 2/32, and more values give at least that.
"""

from collections.abc import Sequence
from math import comb

SAMPLES_MIN = 5


def excluded_per_end(count: int) -> int | None:
    """Return how many of ``count`` values lie beyond each end; None if they are too few."""
    if count < SAMPLES_MIN:
        return None
    excluded, tail = 0, 1 + count
    while tail << SAMPLES_MIN <= 1 << count:
        excluded += 1
        tail += comb(count, excluded + 1)
    return excluded


def median_interval(values: Sequence[float]) -> tuple[float, float] | None:
    """Return the confidence interval of the median; None if there are too few values."""
    excluded = excluded_per_end(len(values))
    if excluded is None:
        return None
    ordered = sorted(values)
    return ordered[excluded], ordered[-1 - excluded]


def sign_test(outcomes: Sequence[bool]) -> bool | None:
    """Return whether a comparison is true of the median, given its outcome for each value.

    Return None if there is no interval, or if it includes the comparison's threshold.
    """
    interval = median_interval(outcomes)
    return bool(interval[0]) if interval and interval[0] == interval[1] else None
