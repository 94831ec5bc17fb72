"""Every conclusion, clause and finding of a built-in suite depends on the results.

The cases are derived from the suite files, so a new sentence is tested without a change here.
"""

import pytest

from replication.experiments.suite.definition.references import references_in
from replication.experiments.suite.report.statements import true_statement
from replication.plan.load import shipped_suites
from tests.support.harness.sentences import (
    DEFAULT_AMOUNT,
    chosen_results,
    conditions_of,
    satisfying_amounts,
    violating_amounts,
)
from tests.support.harness.suites import shipped_suite

pytestmark = pytest.mark.long
SUITES = sorted(shipped_suites())


def headline_statements(suite):
    """Yield each conclusion, clause and finding, with the conditions that it inherits."""
    for conclusion in suite.conclusion:
        yield conclusion, []
        for clause in conclusion.clause:
            yield clause, conditions_of(conclusion, suite)
    for section in suite.section:
        for finding in section.finding:
            yield finding, []


@pytest.mark.parametrize("name", SUITES)
def test_a_sentence_has_conditions_that_test_every_number_in_it(name):
    suite, problems = shipped_suite(name), []
    for statement, inherited in headline_statements(suite):
        own = conditions_of(statement, suite)
        if not own:
            problems.append(f"no condition: {statement.text}")
        tested = {r for condition in (*own, *inherited) for r in condition.references}
        for reference in references_in(statement.text):
            if not reference.is_setup and reference not in tested:
                problems.append(f"{reference} is not tested: {statement.text}")
    assert problems == []


@pytest.mark.parametrize("name", SUITES)
def test_a_sentence_appears_if_its_conditions_hold_and_disappears_if_any_one_fails(name):
    suite = shipped_suite(name)

    def is_printed(statement, amounts):
        results = chosen_results(name, amounts, default=DEFAULT_AMOUNT, backend=statement.requires)
        return true_statement(statement, results) is not None

    for statement in suite.statements:
        if conditions := conditions_of(statement, suite):
            amounts = satisfying_amounts(conditions)
            assert is_printed(statement, amounts), statement.text
            for condition in conditions:
                violating = violating_amounts(condition, amounts)
                assert not is_printed(statement, violating), (statement.text, condition)
