"""Decides whose expectations count for the verdict of a suite."""

from replication.experiments.suite.definition.schema import Suite
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.user_setup.request import Request
from replication.plan.load import (
    find_scenario,
    find_suite,
    is_shipped,
    overrides_any,
    scenario_tables,
    split_variant,
)


def has_own_expectations(case: Case, suite: Suite, request: Request) -> bool:
    """Return whether the user has written or chosen expectations for ``case``.

    A scenario that the command line names keeps its expectations. A suite file changes the built-in
    scenarios that it uses, so only the expectations of the user's own files count there.
    """
    is_suite_file = len(request.sources) == 1 and find_suite(request.sources[0]) is not None
    if case.scenario is not None:
        plan = case.scenario.plan
        has_any = any(expectation.side is case.family for expectation in plan.expectations)
        return has_any and not (is_suite_file and plan.has_built_in_expectations)
    if case.family not in request.sides:
        return False
    # The case could not be planned, so only its file shows what it would have evaluated.
    experiment = next(each for each in suite.experiment if each.name == case.experiment)
    variant = suite.variant(case.id)
    source = variant.scenario or experiment.scenario
    if overrides_any([*experiment.set, *variant.set, *request.overrides], ["expect"]):
        return False
    is_built_in = is_shipped(find_scenario(split_variant(source)[0]))
    return not is_built_in and bool(scenario_tables(source).get("expect"))
