"""Key distributions follow their formulas, for key spaces of any size."""

from bisect import bisect_right
from collections import Counter
from itertools import accumulate

import pytest

from replication.plan.workloads.keys import SUMMED_RANKS, KeyDistribution, KeySpace, zipfian_rank

LARGE = 100_000_000
DRAWS = [(step + 0.5) / 10_000 for step in range(10_000)]
LAST_DRAW = 1 - 2**-53


def ranks(keys: KeySpace) -> Counter[int]:
    return Counter(keys.choose_rank(draw, 0) for draw in DRAWS)


def fraction_below(found: Counter[int], limit: int) -> float:
    return sum(count for rank, count in found.items() if rank < limit) / found.total()


@pytest.mark.long
@pytest.mark.parametrize("theta", [0.0, 0.5, 0.99, 1.0, 1 + 1e-12, 1.3])
@pytest.mark.parametrize("count", [1, 7, SUMMED_RANKS, SUMMED_RANKS + 1, 3 * SUMMED_RANKS])
def test_zipfian_ranks_equal_those_of_a_full_table(count: int, theta: float) -> None:
    sums = list(accumulate((rank + 1) ** -theta for rank in range(count)))
    draws = [draw + 1e-5 / 3 for draw in DRAWS[::7]]  # none is on the border of two ranks
    expected = [bisect_right(sums, draw * sums[-1]) for draw in draws]
    assert [zipfian_rank(draw, count, theta) for draw in draws] == expected


def test_the_sum_of_ten_billion_weights_is_the_one_that_ycsb_uses() -> None:
    first = 1 / 26.46902820178302  # ScrambledZipfianGenerator.ZETAN
    assert zipfian_rank(first * (1 - 1e-9), 10**10, 0.99) == 0
    assert zipfian_rank(first * (1 + 1e-9), 10**10, 0.99) == 1


@pytest.mark.parametrize(("count", "hottest"), [(1_000, 0.0387), (LARGE, 0.0378)])
def test_the_skew_of_scrambled_zipfian_hardly_depends_on_the_count(count, hottest) -> None:
    found = ranks(KeySpace(count, KeyDistribution.SCRAMBLED_ZIPFIAN))
    (first, first_count), (second, second_count) = found.most_common(2)
    assert (first, first_count / len(DRAWS)) == (0, pytest.approx(hottest, abs=0.001))
    assert second_count / first_count == pytest.approx(2**-0.99, abs=0.04)
    assert second != 1
    assert fraction_below(found, count // 2) == pytest.approx(0.5, abs=0.06)


def test_large_uniform_and_hotspot_key_spaces_have_their_fractions() -> None:
    assert fraction_below(ranks(KeySpace(LARGE)), LARGE // 4) == 0.25
    found = ranks(KeySpace(LARGE, KeyDistribution.HOTSPOT))
    below = [fraction_below(found, LARGE * tenths // 10) for tenths in (1, 2, 6)]
    assert below == [0.4, 0.8, 0.9]


@pytest.mark.parametrize("pick", KeyDistribution)
@pytest.mark.parametrize("count", [1, 2, SUMMED_RANKS + 1, 10 * LARGE])
def test_extreme_draws_and_settings_select_a_key(pick: KeyDistribution, count: int) -> None:
    for settings in ((0, 0, 0), (1, 1, 0), (4, 0, 1), (10, 1, 1), (0.99, 0.2, 0.8)):
        for draw in (0.0, 0.5, LAST_DRAW):
            assert 0 <= KeySpace(count, pick, *settings).choose_rank(draw, 3) < count


def test_keys_are_named_by_rank() -> None:
    assert list(KeySpace(3).names()) == ["k0001", "k0002", "k0003"]
    names = KeySpace(LARGE).names()
    assert (len(names), names[-1], names[2:4]) == (LARGE, "k100000000", ("k0003", "k0004"))
    assert all(name in names for name in ("k0001", "k10000", "k100000000"))
    others = ("", "k", "k1", "k0000", "k00001", "x0001", "k100000001", "k" + "9" * 5000)
    assert not any(name in names for name in others)
