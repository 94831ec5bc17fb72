"""Each anomaly of a leader cluster appears with the weak setting, and not with its remedy.

One seed each. To run all variants with more seeds, use
``tests/support/harness/scenario_seeds.py``.
"""

import pytest

from replication.plan.scenario import make_plan
from replication.protocol import Family
from tests.support.harness.scenario_seeds import (
    leader_expectation_results,
    load_checked_scenario,
    simulated_metric,
)
from tests.support.harness.shipped_runs import TABLES

SCENARIOS = (
    "old-leader-returns",
    "one-way-leader",
    "leader-flapping",
    "reads-from-followers",
    "majority-lost",
    "election-timeouts",
    "lagging-follower",
)
VARIANTS = [
    f"{base}:{variant['name']}" for base in SCENARIOS for variant in TABLES[base]["variant"]
]


@pytest.mark.long
@pytest.mark.core_cases(
    "election-timeouts:short",
    "leader-flapping:without-pre-vote",
    "majority-lost:available",
    "old-leader-returns:raft",
    "one-way-leader:without-check-quorum",
    "reads-from-followers:local",
    "reads-from-followers:read-index",
)
@pytest.mark.parametrize("name", VARIANTS)
def test_the_variant_meets_its_expectations(name: str) -> None:
    results = leader_expectation_results(name, seed=3)
    assert results
    for result in results:
        assert result.verdict == "valid", f"{result.words}: {result.observed}"


@pytest.mark.extended
@pytest.mark.parametrize("seed", [1, 8])
def test_a_follower_that_received_a_snapshot_needs_no_second_one(seed: int) -> None:
    """With these seeds the leader finishes its next snapshot before the follower catches up."""
    found = simulated_metric("lagging-follower:compacted", seed, Family.LEADER, "snapshots.count")
    assert found == 1


@pytest.mark.quick_cases("one-way-leader")
@pytest.mark.parametrize("base", SCENARIOS)
def test_each_variant_has_its_own_expectations(base: str) -> None:
    variants = load_checked_scenario(base).variants
    plans = [make_plan(load_checked_scenario(f"{base}:{variant}"), 1) for variant in variants]
    sides = [
        [expectation for expectation in plan.expectations if expectation.side == "leader"]
        for plan in plans
    ]
    assert len({repr(side) for side in sides}) == len(variants)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "seed"),
    [("old-leader-returns:raft", 5_279_000), ("leader-flapping:without-pre-vote", 7_310_019)],
)
def test_the_anomaly_does_not_depend_on_a_few_random_messages(name: str, seed: int) -> None:
    """With fewer clients or less loss, these seeds show no anomaly."""
    assert {result.verdict for result in leader_expectation_results(name, seed)} == {"valid"}
