"""A suite can extend another one, and ``compare`` simulates a measured variant only if it must."""

import pytest

from replication.errors import ConfigError
from replication.suite.definition.load import load_suite
from replication.suite.planner.resume_inputs import changed_inputs, digest_inputs
from replication.suite.planner.suite_plan import plan_cases
from replication.suite.user_setup.request import Request
from tests.support.harness.small_suite import SUITE
from tests.support.harness.suites import plan_suite

FIGURE = '[figure]\nmetric = "write-outage"\nof = ["crash.leader"]\n'
EXTENDED = """
suite = 1
include = "mine.toml"
[[experiment]]
name = "other"
scenario = "crash.toml"
[[experiment]]
name = "crash"
seeds = 1
variant = [{ name = "w3", side = "leaderless", needs = { w = 3 } }, { name = "w2", label = "two" }]
[figure]
kind = "grid"
column = [{}]
row = [
  { metric = "write-p50", of = ["crash.w3"] },
  { label = "Lost", metric = "lost-writes", draw = "total" },
]
"""


@pytest.fixture
def extended(suite_file):
    suite_file.write_text(SUITE + FIGURE)
    path = suite_file.with_name("extended.toml")
    path.write_text(EXTENDED)
    return path


def test_included_experiments_come_first_and_keep_the_keys_that_are_not_given(extended):
    suite = load_suite(extended)
    crash = suite.experiment[0]
    assert (crash.control, crash.seeds) == (True, 1)
    assert (crash.variant[1].label, crash.variant[1].requires) == ("two", "dynamo")
    assert [(case.id, case.priority) for case in plan_suite(suite)] == [
        ("crash.leader", 0),
        ("crash.w2", 2),
        ("crash.w3", 1),
        ("other.leader", 2),
        ("other.leaderless", 2),
    ]


def test_the_included_file_is_an_input_of_the_suite(extended, suite_file):
    request = Request("", False, {}, sources=[str(extended)])
    before = digest_inputs(request, [])
    suite_file.write_text(SUITE)
    assert changed_inputs(before, digest_inputs(request, [])) == ["the suite mine.toml"]


@pytest.mark.parametrize(
    ("old", "new", "place"),
    [
        ("mine.toml", "quik", 'did you mean "quick"'),
        ("mine.toml", "crash.toml", "include"),
        ("mine.toml", "extended.toml", "include"),
        ('name = "other"', 'name = "crash"', "experiment[2].name"),
        ('name = "w2"', 'name = "w4"', "experiment[2].variant[2].side"),
        ('"lost-writes"', '"write-p50"', "row[2].metric"),
        ('"total"', '"check"', "row[2].metric"),
        ('label = "Lost", ', "", "row[2].label"),
        ('"total"', '"total", of = ["crash.w3"]', "row[2].of"),
        ('metric = "write-p50", ', "", "column[1].metric"),
    ],
)
def test_an_error_names_its_place(extended, old, new, place):
    extended.write_text(EXTENDED.replace(old, new))
    with pytest.raises(ConfigError) as raised:
        load_suite(extended)
    assert place in raised.value.problems[0]


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("after", "addition", "condition", "baselines"),
    [
        ('"other"', "\nreal = false", "other.leader.write-p50 > 0", []),
        ('"other"', "\nreal = false", "other.leader.write-p50 > crash.w3.write-p50", ["crash.w3"]),
        ('"two"', ", real = false", "crash.w3.write-p50 > 0", ["crash.leader", "crash.w3"]),
    ],
)
def test_a_measured_variant_is_simulated_only_for_comparison_with_a_simulated_one(
    extended, after, addition, condition, baselines
):
    conclusion = f'[[conclusion]]\nwhen = ["{condition}"]'
    extended.write_text(EXTENDED.replace(after, after + addition) + conclusion)
    cases = plan_cases(load_suite(extended), Request("", True, {}))
    assert [case.id for case in cases if case.is_simulated_baseline] == baselines


def load_extension(suite_file, include, text):
    suite_file.write_text(f'suite = 1\ninclude = "{include}"\n[[experiment]]\n{text}')
    suite = load_suite(suite_file)
    return suite, {experiment.name: experiment for experiment in suite.experiment}


@pytest.mark.parametrize(
    ("include", "name"),
    [
        ("failover", "isolation"),
        ("failover", "region"),
        ("failover", "region-loss"),
        ("conflicts", "yours"),
    ],
)
def test_a_newer_built_in_experiment_runs_next_to_the_users_of_that_name(suite_file, include, name):
    text = f'name = "{name}"\nscenario = "crash.toml"'
    suite, experiments = load_extension(suite_file, include, text)
    own = experiments[name]
    assert (own.set, own.variant, own.control, own.adapt) == ([], [], False, [])
    assert experiments[f"built-in-{name}"].control
    assert name not in suite.summary.selectors
    assert (f"built-in-{name}" in suite.summary.selectors) == (include == "failover")


def test_a_newer_built_in_variant_runs_next_to_the_users_of_that_name(suite_file):
    text = 'name = "crash"\nvariant = [{ name = "leaderless-follower", side = "leaderless" }]'
    suite, _ = load_extension(suite_file, "failover", text)
    assert suite.variant("crash.leaderless-follower").set == []
    assert suite.variant("crash.built-in-leaderless-follower").same_node_as == "follower"
    assert "crash.leaderless-follower" not in suite.summary.selectors


@pytest.mark.parametrize(
    ("name", "keys"),
    [
        ("pause", 'scenario = "crash.toml"'),
        ("isolation", "seeds = 2"),
        ("isolation", 'scenario = "crash.toml"\nvariant = [{ name = "follower", label = "mine" }]'),
    ],
)
def test_a_suite_can_adjust_a_built_in_experiment(suite_file, name, keys):
    _, experiments = load_extension(suite_file, "failover", f'name = "{name}"\n{keys}')
    assert f"built-in-{name}" not in experiments
    assert (len(experiments[name].variants), experiments[name].control) == (4, True)
