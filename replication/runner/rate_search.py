"""Chooses the rates with which a run looks for its capacity. No I/O.

The rate doubles until it misses the objective, and bisection then narrows it down, as in k6's
breakpoint tests. One more step has to confirm the result, so a run ends at its capacity.
"""

from collections.abc import Generator
from enum import Enum, auto
from math import floor, log10, sqrt
from typing import TypeAlias

GROWTH = 2
RESOLUTION = 1.05  # the ratio of the lowest missed rate to the highest met one, at the end
# One stall of the machine can make a step miss. While the two ends are further apart than this,
# that would cost much, so a rate has to miss twice.
REPEATED_RATIO_MIN = 1.5


class StepOutcome(Enum):
    MET = auto()
    MISSED = auto()
    OVERLOADED = auto()  # missed throughout the step, which is no mere stall


Search: TypeAlias = Generator[float, StepOutcome, float]


def search_rates(lowest: float, highest: float) -> Search:
    """Yield the rate of each step, and receive its outcome.

    ``lowest`` must have met it. Returns the capacity, which is the rate of the last step, or 0 if
    even ``lowest`` no longer meets the objective.
    """
    met, missed = lowest, None
    while missed is None:
        if met >= highest:
            return met
        rate = min(GROWTH * met, highest)
        if (yield from _is_met(rate, is_repeated=True)):
            met = rate
        else:
            missed = rate
    while missed / met > RESOLUTION:
        rate = round_rate(sqrt(met * missed))
        if not met < rate < missed:
            break
        if (yield from _is_met(rate, is_repeated=missed / met > REPEATED_RATIO_MIN)):
            met = rate
        else:
            missed = rate
    # A cluster may become slower as its data grows, so the decrements grow too.
    decrement = RESOLUTION
    while met > lowest:
        if (yield from _is_met(met, is_repeated=False)):
            return met
        met = round_rate(met / decrement)
        decrement *= RESOLUTION
    return lowest if (yield from _is_met(lowest, is_repeated=True)) else 0


def _is_met(rate: float, *, is_repeated: bool) -> Generator[float, StepOutcome, bool]:
    outcome = yield rate
    if outcome is StepOutcome.MISSED and is_repeated:
        outcome = yield rate
    return outcome is StepOutcome.MET


def round_rate(rate: float) -> float:
    """Return ``rate`` with two significant digits, or below 2 * 10**n with two and a half."""
    exponent = floor(log10(rate))
    unit = 10.0 ** (exponent - 1)
    if rate < 20 * unit:
        unit /= 2
    return round(round(rate / unit) * unit, 2 - exponent)
