"""With spare capacity, every protocol catches up about as fast as its link allows."""

import pytest

from tests.support.harness.catch_up import MECHANISMS, draw_case, simulate_case

pytestmark = pytest.mark.long

SEEDS = [1, 2, *(pytest.param(seed, marks=pytest.mark.extended) for seed in range(3, 11))]


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_a_node_catches_up_within_the_limits_of_its_link(mechanism, seed):
    case = draw_case(mechanism, seed)
    outcome = simulate_case(case, invariants=True)
    assert outcome.is_within_limits, (case, outcome)
