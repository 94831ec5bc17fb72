"""The interval of a median has its confidence, and agrees with the sign test."""

from itertools import product
from random import Random

import pytest

from replication.analysis.intervals import excluded_per_end, median_interval, sign_test


@pytest.mark.parametrize("count", range(1, 14))
def test_the_interval_is_the_narrowest_that_misses_in_at_most_one_of_16_cases(count):
    above = [sum(signs) for signs in product((0, 1), repeat=count)]
    valid = [
        excluded
        for excluded in range(count)
        if 16 * sum(min(n, count - n) <= excluded for n in above) <= len(above)
    ]
    assert excluded_per_end(count) == max(valid, default=None)


def test_the_interval_consists_of_order_statistics():
    assert median_interval([1, 2, 3, 4]) is None
    assert median_interval([3, 5, 1, 2, 4]) == (1, 5)
    assert median_interval(range(20, 0, -1)) == (6, 15)


def test_the_sign_test_decides_if_and_only_if_the_interval_excludes_the_threshold():
    rng = Random(1)
    for _ in range(300):
        values, threshold = [rng.random() for _ in range(rng.randint(5, 20))], rng.random()
        low, high = median_interval(values)
        expected = None if low < threshold < high else high < threshold
        assert sign_test([value < threshold for value in values]) is expected
