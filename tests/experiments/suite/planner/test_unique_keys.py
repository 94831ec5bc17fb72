"""With a database, the failover experiments give each write its own key on both sides."""

import pytest

from tests.support.harness.suites import part_of_suite, plan_suite

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    ("systems", "overrides", "pick"),
    [
        ({}, [], "uniform"),
        ({"leader": "etcd"}, [], "unique"),
        ({"leader": "etcd"}, ["workload.keys.count=7"], "uniform"),
    ],
)
def test_both_sides_get_unique_keys_unless_the_user_chooses_others(systems, overrides, pick):
    cases = plan_suite(part_of_suite("quick", ["crash"]), overrides, **systems)
    picks = {
        (case.family, case.scenario.plan.workload.keys.pick) for case in cases if case.scenario
    }
    assert picks == {("leader", pick), ("leaderless", pick)}
