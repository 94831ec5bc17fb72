"""Which seeds a suite runs, and what its texts say about the setup."""

import pytest

from replication.errors import ConfigError
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.definition.schema import ExperimentTable, Suite
from replication.experiments.suite.planner.cases import NEEDS_SEEDS
from replication.experiments.suite.planner.seeds import choose_seeds
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.report.statements import fill_text
from replication.experiments.suite.results import read_results, start_results
from replication.experiments.suite.user_setup.request import Request
from replication.report.documents.model import plain_text
from tests.support.harness.small_suite import SUITE


@pytest.mark.parametrize(
    ("repetitions", "seeds", "real", "expected"),
    [
        (None, [], True, [(1, 0)]),
        (None, [], False, [(1, 0), (1, 1)]),
        (None, [7], True, [(7, 0)]),
        (3, [], True, [(1, 0), (2, 1), (3, 0)]),
        (3, [6], False, [(6, 1), (7, 0), (8, 1)]),
        (0, [1, 2], True, [(1, 0), (2, 1)]),
    ],
)
def test_each_repetition_has_its_own_seed_and_the_next_choice(repetitions, seeds, real, expected):
    experiment, request = ExperimentTable(choices=["a", "b"]), Request("", real, {}, seeds=seeds)
    assert choose_seeds(Suite(), experiment, repetitions, request, real=real) == expected


@pytest.mark.parametrize(("seeds", "reason"), [([], NEEDS_SEEDS), ([4], NEEDS_SEEDS), ([1, 2], "")])
def test_a_variant_without_repetitions_runs_only_with_seeds(suite_file, seeds, reason):
    suite_file.write_text(SUITE.replace('name = "w2"', 'name = "w2"\nrepetitions = 0'))
    _, case = plan_cases(load_suite(suite_file), Request("", False, {}, seeds=seeds))
    assert (case.unavailable, case.runs) == (reason, not reason)


def test_a_control_run_is_repeated_only_if_a_condition_tests_it(finished):
    series = read_results(finished[1]).series.values()
    assert [[run.side.seed for run in each.controls] for each in series] == [[1, 2], [1]]


def test_numbers_about_the_setup_follow_the_users_settings(suite_file):
    suite = load_suite(suite_file)
    request = Request("", False, {}, ["rate=25/s", "fault[1].for=1s", "versions=lww"])
    results = start_results(suite, request, plan_cases(suite, request))
    names = "system", "copies", "rate", "fault-duration", "conflicts"
    text = "; ".join(f"{{crash.w2.setup.{name}}}" for name in names)
    assert plain_text(fill_text(text, results)) == "Dynamo; 3; 25; 1 s; last-write-wins"


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("{crash.leader.lost-writes}", "{crash.leader.setup.speed}", 'no "speed"'),
        ("crash.w2.elected", "crash.w2.setup.nodes", "tests a setup"),
        ("crash.w2.elected", "crash.w2.random-node.elected", "relative_to"),
    ],
)
def test_a_wrong_reference_is_refused(suite_file, old, new, problem):
    suite_file.write_text(SUITE.replace(old, new))
    with pytest.raises(ConfigError, match=problem):
        load_suite(suite_file)
