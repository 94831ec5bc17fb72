"""Decides whether the runs of a suite meet a condition.

A condition is tested once for each pair of runs with the same seed. A run without the metric is
skipped, and measured runs are never pooled with simulated ones. ``Quantifier`` says how these
outcomes add up. ``docs/reference/method.md`` states the method for users.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from replication.analysis.intervals import sign_test
from replication.analysis.metrics.lookup import is_request_latency
from replication.analysis.withheld import NOT_MODELLED
from replication.experiments.suite.definition.references import (
    Condition,
    Reference,
    parse_condition,
)
from replication.experiments.suite.results import Results
from replication.plan.metrics import PreferredDirection, Unit, find_metric, metric_unit
from replication.plan.quantity import Quantity
from replication.report.documents.series import RATIO, Series, base_metric, pair_runs, sample_noun
from replication.report.notes.hosts import is_driver_saturated

_ENDED_EARLY = "the runs ended before the duration did; raise run.duration or run.settle"
_TIMED_OUT = "requests timed out, so the latency is a lower bound; raise run.operation_timeout"
_ONLY_PROVEN = "the count is a lower bound, because it includes only what reads prove"


class Quantifier(Enum):
    """The runs that a condition is about."""

    EVERY = auto()  # a safety property, which one counterexample refutes
    SOME = auto()  # something can happen, which one example proves
    MEDIAN = auto()  # a comparison of quantities, which needs a confidence interval


_DECIDERS: dict[Quantifier, Callable[[Sequence[bool]], bool | None]] = {
    Quantifier.EVERY: all,
    Quantifier.SOME: any,
    Quantifier.MEDIAN: sign_test,
}


class Truth(Enum):
    """What the runs say. Several conditions together get the first value that any of them has."""

    FALSE = auto()
    UNTESTED = auto()
    INCONCLUSIVE = auto()
    TRUE = auto()


@dataclass(frozen=True, slots=True)
class Evaluation:
    """The outcome of a condition in each run, or pair of runs, that has its metrics."""

    condition: Condition
    outcomes: Sequence[bool] = ()
    untested_reason: str = ""  # why there is no outcome
    cut_off: int = 0  # further runs, whose lower bounds don't decide the condition
    noun: str = "run"  # what each outcome is of: a run, or a slice of its load

    @property
    def truth(self) -> Truth:
        if not self.outcomes:
            return Truth.UNTESTED
        decide = _DECIDERS[quantifier(self.condition)]
        is_true, *others = {decide([*self.outcomes, *[x] * self.cut_off]) for x in (False, True)}
        if is_true is None or others:
            return Truth.INCONCLUSIVE
        return Truth.TRUE if is_true else Truth.FALSE


@dataclass(frozen=True, slots=True)
class Trial:
    """The evaluations of conditions that must all be true."""

    evaluations: Sequence[Evaluation]

    @property
    def truth(self) -> Truth:
        truths = {evaluation.truth for evaluation in self.evaluations}
        return next((truth for truth in Truth if truth in truths), Truth.TRUE)

    @property
    def deciding(self) -> list[Evaluation]:
        """The evaluations that have the trial's result."""
        truth = self.truth
        return [evaluation for evaluation in self.evaluations if evaluation.truth is truth]


def quantifier(condition: Condition) -> Quantifier:
    """Return the runs that a condition is about. Its negation gets the opposite verdict."""
    if condition.comparison == "=":
        return Quantifier.EVERY
    if isinstance(condition.right, Reference):
        return Quantifier.MEDIAN
    metric = find_metric(condition.left.metric)
    counts_harm = metric and metric.is_data_count and metric.better is PreferredDirection.LESS
    if condition.right.amount and not counts_harm:
        return Quantifier.MEDIAN
    return Quantifier.EVERY if "<" in condition.comparison else Quantifier.SOME


def evaluate(conditions: Sequence[str], results: Results, *, needs_settings: bool = True) -> Trial:
    """Evaluate conditions. With ``needs_settings``, a variant that lacked them is no evidence."""
    return Trial([_evaluate(parse_condition(text), results, needs_settings) for text in conditions])


def _evaluate(condition: Condition, results: Results, needs_settings: bool) -> Evaluation:
    simulated = results.needs_simulated_runs(condition.references)
    operands = []
    for reference in condition.references:
        series = results.series[reference.case_id]
        series = replace(series, measured=[]) if simulated else series
        if not series.runs or (needs_settings and results.cases[reference.case_id].generic):
            return Evaluation(condition, (), series.unavailable.rstrip(".") or "it did not run")
        series = series.control_series() if reference.control else series
        if reason := _unusable_reason(series, reference.metric):
            return Evaluation(condition, (), reason)
        operands.append(series)
    outcomes = [
        left.satisfies(condition.comparison, right, condition.factor)
        for left, right in _quantities(condition, operands)
        if left is not None and right is not None
    ]
    if decided := [outcome for outcome in outcomes if outcome is not None]:
        runs = operands[0].runs_for(condition.left.metric)
        noun = sample_noun(runs)
        return Evaluation(condition, decided, cut_off=len(outcomes) - len(decided), noun=noun)
    if outcomes:
        left, side = base_metric(condition.left.metric), operands[0].runs[0].side
        reason = _TIMED_OUT if is_request_latency(side, left) else _ENDED_EARLY
        if metric_unit(left) is Unit.COUNT:
            reason = _ONLY_PROVEN
    else:
        reason = "no two runs have the same seed, and are both measured or both simulated"
    return Evaluation(condition, (), reason)


def _unusable_reason(series: Series, metric: str) -> str:
    if reason := series.not_modelled(metric):
        return f"{metric} of {series.name} is {NOT_MODELLED}, because {reason}"
    if series.figure(metric) is None:
        if any(series.withholds(run, metric) for run in series.runs):
            return f"the throughput of {series.name} was not measured on an idle machine"
        return f"the runs of {series.name} have no {metric}"
    baseline = series.relative_to if metric.startswith(RATIO) else None
    is_rate = metric_unit(base_metric(metric)) is Unit.RATE
    for each in filter(None, (series, baseline)):
        if is_rate and any(is_driver_saturated(run.side) for run in each.measured):
            return f"the load generator limited the throughput of {each.name}"
    return ""


def _quantities(
    condition: Condition, operands: Sequence[Series]
) -> Iterator[tuple[Quantity | None, Quantity | None]]:
    """Yield the two sides of a condition for each run, or for each pair of runs."""
    left, right = condition.left, condition.right
    ours, theirs = operands[0], operands[-1]
    runs = ours.runs_for(left.metric)
    if isinstance(right, Quantity):
        yield from ((ours.quantity(run, left.metric), right) for run in runs)
        return
    for run, partner in pair_runs(runs, theirs.runs_for(right.metric)):
        yield ours.quantity(run, left.metric), theirs.quantity(partner, right.metric)
