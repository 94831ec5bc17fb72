"""Substitutes for the distributions of YCSB that a scenario does not offer."""

from math import expm1, log1p
from statistics import fmean

from replication.plan.workloads.keys import zipfian_rank

ZIPFIAN_THETA = 0.99  # YCSB's ZipfianGenerator.ZIPFIAN_CONSTANT
_QUANTILES = 10_000


def zipfian_mean(least: int, most: int) -> float:
    """Return the mean of YCSB's ``ZipfianGenerator(least, most)``, whose mode is ``least``."""
    draws = ((number + 0.5) / _QUANTILES for number in range(_QUANTILES))
    return least + fmean(zipfian_rank(draw, most - least + 1, ZIPFIAN_THETA) for draw in draws)


def hotspot_for_exponential(percentile: float, key_fraction: float) -> tuple[float, float]:
    """Return (hot keys, hot operations) of the least-squares fit to an exponential distribution.

    In YCSB's ``ExponentialGenerator``, ``percentile`` percent of the draws are within the newest
    ``key_fraction`` of the keys. ``CoreWorkload`` repeats a draw that is beyond the oldest key.
    """
    decay = -log1p(-percentile / 100) / key_fraction

    def hot_operations(hot_keys: float) -> float:
        return expm1(-decay * hot_keys) / expm1(-decay)

    def mean_square_density(hot_keys: float) -> float:
        hot = hot_operations(hot_keys)
        return hot**2 / hot_keys + (1 - hot) ** 2 / (1 - hot_keys)

    # Each step has the mean density of its keys, so the best fit has the greatest mean square.
    # Its hot keys are never more than 1.3 times the distribution's mean.
    widest = min(1, 2 / decay)
    hot_keys = max((widest * step / 100 for step in range(1, 100)), key=mean_square_density)
    return hot_keys, hot_operations(hot_keys)
