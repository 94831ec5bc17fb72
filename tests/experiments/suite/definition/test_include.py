"""A suite can extend another one, and ``compare`` simulates a measured variant only if it must."""

import pytest

from replication.errors import ConfigError
from replication.experiments.batch.digests import changed_inputs
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.planner.resume_inputs import digest_inputs
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.user_setup.request import Request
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
        ('name = "other"\nscenario = "crash.toml"', 'name = "crash"', "experiment[2].name"),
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


OWN_EXPERIMENT = 'name = "crash"\nscenario = "steady"'
OWN_VARIANT = 'name = "crash"\nvariant = [{ name = "w2", side = "leaderless" }]'


def load_extension(extended, experiment, merge=None, include="mine.toml"):
    top = "" if merge is None else f"merge = {merge}"
    extended.write_text(f'suite = 1\ninclude = "{include}"\n{top}\n[[experiment]]\n{experiment}')
    return load_suite(extended)


@pytest.mark.parametrize("include", ["mine.toml", "quick"])
def test_an_experiment_with_a_scenario_replaces_the_included_one(extended, include):
    suite = load_extension(extended, OWN_EXPERIMENT, "false", include)
    [crash] = (each for each in suite.experiment if "crash" in each.name)
    assert crash.model_dump(exclude_defaults=True) == {"name": "crash", "scenario": "steady"}
    assert suite.summary is None, "the included figure describes the replaced experiment"


def test_a_variant_with_a_side_replaces_the_included_one(extended):
    suite = load_extension(extended, OWN_VARIANT, "false")
    [crash] = suite.experiment
    assert (crash.control, [variant.name for variant in crash.variants]) == (True, ["leader", "w2"])
    assert (crash.variants[1].label, crash.variants[1].set) == ("", [])
    assert suite.summary.of == ["crash.leader"]


@pytest.mark.parametrize("merge", [None, "true"])
@pytest.mark.parametrize(
    ("experiment", "place"),
    [(OWN_EXPERIMENT, "experiment[1].scenario"), (OWN_VARIANT, "experiment[1].variant[1].side")],
)
def test_nothing_is_replaced_by_accident(extended, experiment, place, merge):
    with pytest.raises(ConfigError) as raised:
        load_extension(extended, experiment, merge)
    [problem] = raised.value.problems
    assert (place in problem, "merge = false" in problem) == (True, True)


@pytest.mark.parametrize("merge", [None, "true", "false"])
def test_other_keys_change_the_included_table_whatever_merge_says(extended, merge):
    experiment = 'name = "crash"\nvariant = [{ name = "w2", scenario = "steady" }]'
    variant = load_extension(extended, experiment, merge).variant("crash.w2")
    assert (variant.scenario, variant.side, variant.label) == ("steady", "leaderless", "W=2")


def test_merge_needs_an_included_suite(suite_file):
    suite_file.write_text(f"merge = false\n{SUITE}")
    with pytest.raises(ConfigError, match="merge"):
        load_suite(suite_file)
