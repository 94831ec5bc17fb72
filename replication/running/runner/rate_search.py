"""Chooses the rates with which a run looks for its capacity. No I/O.

The rate doubles until it misses the objective, and bisection then narrows it down, as in k6's
breakpoint tests. No single step decides: the lowest rate that missed is tried again, and
one more step has to confirm the result. So a run ends at its capacity.

If only a much lower rate can be confirmed, the machine may have been slow for a while. The search
then tries again the highest rate that it has met.
"""

from collections.abc import Generator
from decimal import ROUND_DOWN, ROUND_UP, Context
from enum import Enum, auto
from math import sqrt
from typing import TypeAlias

from replication.history.load_steps import CONFIRMED_FRACTION_MIN

GROWTH = 2
RESOLUTION = 1.05  # the ratio of the lowest missed rate to the highest met one, at the end
# One stall of the machine can make a step miss. While the two ends are further apart than this,
# that would cost much, so a rate has to miss twice.
REPEATED_RATIO_MIN = 1.5
_ROUNDED_DOWN = Context(prec=2, rounding=ROUND_DOWN)
_ROUNDED_UP = Context(prec=2, rounding=ROUND_UP)


class StepOutcome(Enum):
    MET = auto()
    MISSED = auto()
    OVERLOADED = auto()  # missed throughout the step, which is no mere stall


Search: TypeAlias = Generator[float, StepOutcome, float]


def search_rates(lowest: float, highest: float) -> Search:
    """Yield the rate of each step, and receive its outcome.

    ``lowest`` must have met it. Returns the confirmed rate, which is that of the last step, or 0
    if even ``lowest`` misses the objective in the end.
    """
    met = lowest
    missed: list[float] = []  # in descending order, all above ``met``
    while True:
        if not missed:
            if met >= highest:
                return met
            rate = min(float(_ROUNDED_DOWN.create_decimal(str(GROWTH * met))), highest)
            is_repeated = True
        else:
            rate = round_rate(sqrt(met * missed[-1]))
            is_repeated = missed[-1] / met > REPEATED_RATIO_MIN
            if missed[-1] / met <= RESOLUTION or not met < rate < missed[-1]:
                # This miss bounds the result, but its cause may have passed.
                if not (yield from _is_met(missed[-1], is_repeated=False)):
                    break
                met = missed.pop()
                continue
        if (yield from _is_met(rate, is_repeated=is_repeated)):
            met = rate
        else:
            missed.append(rate)
    confirmed = yield from _descend(met, lowest)
    if confirmed >= CONFIRMED_FRACTION_MIN * met:
        return confirmed
    nearly_met = float(_ROUNDED_UP.create_decimal(str(CONFIRMED_FRACTION_MIN * met)))
    for rate in (met, max(nearly_met, lowest)):
        if (yield from _is_met(rate, is_repeated=True)):
            return rate
    # The run's other metrics and its checks need a last step that does not overload the cluster.
    yield max(confirmed, lowest)
    return confirmed


def _descend(met: float, lowest: float) -> Search:
    """Lower the rate from ``met`` until a step meets the objective, and return that rate or 0."""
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
    """Return ``rate`` with two significant digits, which is all that short steps resolve."""
    return float(f"{rate:.2g}")
