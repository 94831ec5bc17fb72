"""Results of a built-in suite with chosen values, to test its sentences without simulating."""

from copy import copy
from dataclasses import dataclass, field, fields, replace
from functools import cache

from replication.analysis.intervals import SAMPLES_MIN
from replication.experiments.suite.definition.references import (
    Reference,
    parse_condition,
    parse_reference,
)
from replication.experiments.suite.report.statements import conclusion_lines, true_statement
from replication.experiments.suite.results import start_results
from replication.experiments.suite.user_setup.request import Request
from replication.plan.quantity import Quantity
from replication.report.documents.model import plain_text
from replication.report.documents.series import RATIO, Series, base_metric
from tests.support.harness.made_results import made_runs
from tests.support.harness.suites import plan_suite, shipped_suite

DEFAULT_AMOUNT = 0.1
CONTROL = "control"


@dataclass(slots=True)
class ChosenSeries(Series):
    """A series whose runs all have the chosen amounts, in the units of conditions."""

    case_id: str = ""
    amounts: dict = field(default_factory=dict)  # by ``Reference``
    default: float = 0

    def value(self, run, metric):
        reference = Reference(self.case_id, metric, run.href == CONTROL)
        amount = self.amounts.get(reference, self.default)
        if metric.startswith(RATIO):
            return amount
        return amount / Quantity.of(base_metric(metric), 1).amount


@cache
def _planned_results(name, overrides, systems):
    suite, systems = shipped_suite(name), dict(systems)
    cases = plan_suite(suite, overrides, **systems)
    return start_results(suite, Request("", False, systems, overrides), cases), cases


@cache
def _runs(backend, href):
    runs = made_runs([1] * SAMPLES_MIN, simulated=True)
    for run in runs:
        run.side.backend = backend
    return [replace(run, href=href) for run in runs]


def chosen_results(name, amounts=(), overrides=(), *, default=0, backend="", **systems):
    """Return a built-in suite, planned with these options, with five equal runs of each variant.

    ``amounts`` maps references such as "crash.leader.write-outage" to values, with durations in
    nanoseconds. All other metrics are ``default``. With ``backend``, the runs claim to be of that
    system, for statements that require one.
    """
    planned, cases = _planned_results(name, tuple(overrides), tuple(systems.items()))
    chosen = {
        parse_reference(key) if isinstance(key, str) else key: amount
        for key, amount in dict(amounts).items()
    }
    results = copy(planned)
    results.series = dict(planned.series)
    for case in cases:
        if case.scenario:
            own = {f.name: getattr(planned.series[case.id], f.name) for f in fields(Series)}
            series = ChosenSeries(**own, case_id=case.id, amounts=chosen, default=default)
            system = backend or case.scenario.plan.backends[case.family].name
            series.simulated, series.controls = _runs(system, ""), _runs(system, CONTROL)
            results.series[case.id] = series
    return results


def printed_sentences(results):
    """Return the conclusions, and the findings and paragraphs that are true, as plain texts."""
    suite = results.suite
    statements = [*suite.note, *(each for section in suite.section for each in section.statements)]
    lines = [*conclusion_lines(results), *(true_statement(each, results) for each in statements)]
    return [plain_text(line) for line in lines if line]


def conditions_of(statement, suite):
    """Return the conditions of a statement, with those of the claims that it rests on."""
    claims = [claim for claim in suite.claims if claim.name in statement.claims]
    texts = [*statement.when, *(text for claim in claims for text in claim.holds)]
    return [parse_condition(text) for text in texts]


def satisfying_amounts(conditions):
    """Return amounts that meet all conditions; fail if they contradict each other."""
    amounts = {r: DEFAULT_AMOUNT for condition in conditions for r in condition.references}
    for _ in range(100):
        unmet = [condition for condition in conditions if not _is_met(condition, amounts)]
        if not unmet:
            return amounts
        for condition in unmet:
            factor = {"<": 0.95, ">": 1.05}.get(condition.comparison, 1)
            limit = _limit(condition, amounts)
            is_above_zero = condition.comparison == ">" and not limit
            amounts[condition.left] = DEFAULT_AMOUNT if is_above_zero else factor * limit
    raise AssertionError(f"no values meet {unmet}")


def violating_amounts(condition, amounts):
    """Return ``amounts``, with the smallest change that makes one condition false."""
    limit = _limit(condition, amounts)
    step = 0.01 * (limit or DEFAULT_AMOUNT)
    offset = {"<": 0, ">": 0, "<=": step, "=": step, ">=": -step}[condition.comparison]
    return {**amounts, condition.left: limit + offset}


def _limit(condition, amounts):
    right = condition.right
    return condition.factor * (right.amount if isinstance(right, Quantity) else amounts[right])


def _is_met(condition, amounts):
    left = Quantity(amounts[condition.left], condition.left.unit)
    return left.satisfies(condition.comparison, Quantity(_limit(condition, amounts), left.unit))
