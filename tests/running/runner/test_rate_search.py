"""The choice of rates, against clusters whose capacity is known."""

from random import Random

import pytest

from replication.running.runner.rate_search import StepOutcome, round_rate, search_rates


def search(is_met, lowest=100, highest=10**6, miss=StepOutcome.MISSED):
    """Return the result and the rates that were tried."""
    rates, steps = [], search_rates(lowest, highest)
    try:
        rates.append(next(steps))
        while True:
            outcome = StepOutcome.MET if is_met(rates[-1], len(rates)) else miss
            rates.append(steps.send(outcome))
    except StopIteration as end:
        return end.value, rates


def test_the_last_step_is_just_below_the_capacity():
    rng = Random(1)
    for _ in range(500):
        lowest = rng.choice([0.5, 7, 100, 1234])
        capacity = lowest * 2 ** rng.uniform(0, 8)
        found, rates = search(lambda rate, _, capacity=capacity: rate <= capacity, lowest)
        # With two digits, the rate after 1,000 is 1,100.
        assert capacity / 1.1 <= found <= capacity
        assert rates[-1] == found
        assert max(rates) <= 2 * capacity
        assert len(rates) <= 18


@pytest.mark.parametrize("miss", [StepOutcome.MISSED, StepOutcome.OVERLOADED])
@pytest.mark.parametrize("stalled", range(1, 15))
def test_one_stall_costs_at_most_a_fifth(stalled, miss):
    found, _ = search(lambda rate, number: rate <= 3_000 and number != stalled, miss=miss)
    assert 2_400 <= found <= 3_000


@pytest.mark.parametrize("lucky", range(1, 15))
def test_one_lucky_step_does_not_raise_the_result(lucky):
    found, _ = search(lambda rate, number: rate <= 2_700 or number == lucky)
    assert 2_200 <= found <= 2_700


def test_an_overload_is_repeated_only_if_it_bounds_the_result():
    _, rates = search(lambda rate, _: rate <= 3_000, miss=StepOutcome.OVERLOADED)
    assert len(set(rates)) == len(rates) - 2  # the two ends are confirmed


def test_the_highest_rate_is_never_exceeded():
    assert search(lambda *_: True, highest=500) == (500, [200, 400, 500])


@pytest.mark.parametrize("length", range(1, 11))
def test_a_slow_period_at_the_end_does_not_lower_the_result_by_much(length):
    _, usual = search(lambda rate, _: rate <= 7_100, 125)
    slow = range(len(usual), len(usual) + length)
    found, rates = search(lambda rate, number: rate <= 7_100 and number not in slow, 125)
    assert 0.85 * 7_100 <= found == rates[-1] <= 7_100


def test_a_cluster_that_lost_a_tenth_after_a_slow_period_is_not_given_the_rate_of_that_period():
    def is_met(rate, number):
        return rate <= (7_100 if number <= 12 else 0 if number <= 18 else 6_400)

    found, rates = search(is_met, 125)
    assert 0.85 * 7_100 <= found == rates[-1] <= 6_400


def test_a_search_on_a_cluster_that_became_slower_ends_with_a_rate_that_it_serves():
    found, rates = search(lambda rate, number: rate <= (3_000 if number < 12 else 1_000))
    assert 600 <= found == rates[-1] <= 1_000


def test_a_cluster_that_stopped_serving_has_no_capacity():
    found, rates = search(lambda _, number: number < 4)
    assert (found, rates[-1]) == (0, 100)


@pytest.mark.parametrize(
    ("rate", "rounded"),
    [(5_657, 5_700), (1_414, 1_400), (1_040, 1_000), (0.707, 0.71), (99.6, 100)],
)
def test_rates_are_round(rate, rounded):
    assert round_rate(rate) == rounded
