"""The two leaderless columns of ``quick`` differ, also for a model that defaults to W = R = 1."""

import pytest

from tests.support.harness.suites import part_of_suite, plan_suite

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    ("system", "overrides", "expected"),
    [("like:cassandra", [], (2, 2)), ("like:scylladb", ["leaderless.like:scylladb.w=3"], (3, 2))],
)
def test_a_model_gets_majorities_unless_the_user_sets_a_quorum(system, overrides, expected):
    quorums = {}
    for case in plan_suite(part_of_suite("quick", ["steady"]), overrides, leaderless=system):
        settings = case.scenario.plan.backends["leaderless"].settings
        quorums[case.id] = settings.w, settings.r
    assert (quorums["steady.leaderless"], quorums["steady.one"]) == (expected, (1, 1))
