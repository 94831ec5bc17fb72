"""Runs a part of a built-in suite."""

from dataclasses import replace
from functools import cache

from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.execute import Execution
from replication.experiments.suite.planner.cases import REPEATS
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.results import start_results
from replication.experiments.suite.schedule import Schedule
from replication.experiments.suite.user_setup.request import Request
from replication.plan.load import find_suite
from tests.support.harness.small_suite import findings_only


@cache
def shipped_suite(name):
    """Return a built-in suite. Tests share it, because loading validates all its scenarios."""
    return load_suite(find_suite(name))


def part_of_suite(name, selectors):
    """Return a suite with only the selected variants, those that they are relative to, no text."""
    suite = shipped_suite(name)
    wanted, experiments = suite.case_ids(selectors), []
    for experiment in suite.experiment:
        chosen = [v for v in experiment.variants if f"{experiment.name}.{v.name}" in wanted]
        names = {name for variant in chosen for name in (variant.name, variant.relative_to)}
        if variants := [variant for variant in experiment.variants if variant.name in names]:
            experiments.append(experiment.model_copy(update={"variant": variants}))
    no_report = {"section": [], "conclusion": [], "summary": None, "figure": None}
    return suite.model_copy(update={"experiment": experiments, **no_report})


def plan_suite(suite, overrides=(), **systems):
    """Return the cases of a suite as ``simulate`` plans them."""
    return plan_cases(suite, Request("", False, systems, overrides))


def needed(cases):
    """Return the cases without those that have nothing to show for their setup."""
    return [case for case in cases if case.unavailable != REPEATS]


def run_suite(suite, folder, overrides=(), seeds=(), measure_only=False, **systems):
    """Simulate a suite in this process, or only measure it; store and return its results."""
    request = Request("", measure_only, systems, overrides, seeds, keep_runs=measure_only)
    cases = [
        replace(case, simulate=case.simulate and not measure_only)
        for case in plan_cases(suite, request)
    ]
    results = start_results(suite, request, cases)
    folder.mkdir(parents=True, exist_ok=True)
    execution = Execution(Schedule(results.suite, results.request, cases), results, folder)
    with findings_only():
        execution.run(1, lambda progress: None)
    assert execution.errors == []
    return results
