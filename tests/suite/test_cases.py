"""Which variants of a suite run with which systems, and why the others don't."""

import pytest

from replication.errors import ConfigError
from replication.plan.load import find_suite
from replication.suite.cases import Request, plan_cases
from replication.suite.load import load_suite
from tests.support.harness.small_suite import invoke


def cases_of(path, real=False, overrides=(), **systems):
    cases = plan_cases(load_suite(path), Request("", real, systems, overrides))
    return {case.id: case for case in cases}


def test_a_database_is_not_simulated_and_says_so(suite_file):
    case = cases_of(suite_file, leader="etcd")["crash.leader"]
    assert (case.simulate, case.measure) == (False, False)
    assert case.unavailable == "etcd cannot be simulated: it is a real database"


@pytest.mark.long
def test_another_system_runs_only_the_first_variant_that_needs_dynamo():
    cases = cases_of(find_suite("conflicts"), leaderless="tests.support.abd:backend")
    assert cases["cart.siblings"].generic
    assert cases["cart.siblings"].label == ""
    assert cases["cart.lww"].unavailable == "this setting exists only in dynamo"


def test_an_override_does_not_change_what_a_label_promises(suite_file):
    case = cases_of(suite_file, overrides=["w=1", "r=3"])["crash.w2"]
    settings = case.scenario.plan.backends[case.family].settings
    assert (settings.w, settings.r) == (2, 3)


@pytest.mark.parametrize("choice", [{"leader": "rafft"}, {"overrides": ["rat=1/s"]}])
def test_a_choice_that_fits_no_experiment_is_an_error(suite_file, choice):
    with pytest.raises(ConfigError, match=r"rafft|rat"):
        cases_of(suite_file, **choice)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--set", "w=1,2"], "needs a single scenario"),
        (["--leader", "raft,etcd"], "needs a single scenario"),
        (["--seeds", "1-500"], "at most 20 seeds"),
        (["--workers", "tcp://127.0.0.1:1"], "give --workers a number"),
    ],
)
def test_options_for_one_scenario_are_refused_before_anything_runs(suite_file, options, message):
    result = invoke("simulate", suite_file, "--out", suite_file.parent / "runs", *options)
    assert result.exit_code == 2
    assert message in result.stderr
    assert not (suite_file.parent / "runs").exists()


def test_an_override_that_fits_only_some_variants_skips_the_others(suite_file):
    closed = """
[[experiment.variant]]
name = "closed"
side = "leader"
scenario = "write-throughput:3-nodes"
[[conclusion]]"""
    suite_file.write_text(suite_file.read_text().replace("[[conclusion]]", closed, 1))
    cases = cases_of(suite_file, overrides=["rate=50/s"])
    assert [case.id for case in cases.values() if not case.simulate] == ["crash.closed"]
