"""Every strategy for numbering values agrees with ``numpy.unique``."""

import numpy as np
import pytest

from replication.checker.bulk.arrays import number_distinct, number_pairs
from replication.checker.bulk.operations import times_by_key
from replication.checker.view import NEVER


@pytest.mark.parametrize("distinct", [1, 20, 2_000])
@pytest.mark.parametrize(("low", "high"), [(0, 9), (-500, 500), (0, 10**9), (-(2**62), 2**62)])
def test_values_and_pairs_are_numbered_by_rank(low: int, high: int, distinct: int) -> None:
    rng = np.random.default_rng(1)
    values = rng.choice(rng.integers(low, high, distinct), 1_000)
    unique, ranks = np.unique(values, return_inverse=True)
    numbers, count = number_distinct(values)
    assert (numbers.tolist(), count) == (ranks.tolist(), len(unique))

    major = rng.integers(0, 5, len(values))
    unique, ranks = np.unique(major * len(values) + ranks, return_inverse=True)
    numbers, count = number_pairs(major, values)
    assert (numbers.tolist(), count) == (ranks.tolist(), len(unique))


@pytest.mark.parametrize("scale", [1, 10**18])
def test_each_key_gets_its_own_range_of_times_without_overflow(scale: int) -> None:
    key, invoke = np.array([0, 0, 1]), np.array([1, 3, 0]) * scale
    invoke, complete, span = times_by_key(key, 2, invoke, np.array([3 * scale, NEVER, scale]))
    assert 0 < invoke[0] < complete[0] == invoke[1] < complete[1] < span < invoke[2] < complete[2]
    assert complete[2] < 2 * span
