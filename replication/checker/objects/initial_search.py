"""Searches for initial values with which a history of single objects has no violation."""

from collections.abc import Collection, Hashable, Mapping
from dataclasses import dataclass
from typing import Any

from replication.checker.findings import Verdict
from replication.checker.linearizability.search import Budget
from replication.checker.objects.calls import Call
from replication.checker.objects.checker import is_eventually_consistent, is_linearizable
from replication.checker.objects.convergence import FinalState
from replication.checker.objects.initial_values import (
    QUEUE_MODELS,
    REGISTER_MODELS,
    Candidates,
    candidate_initial_values,
    unwritten_initial_value,
)
from replication.checker.objects.levels import CAUSAL, EVENTUAL, LINEARIZABLE, SEQUENTIAL, SESSIONS


@dataclass(slots=True)
class InitialFit:
    """The initial values that suit a history best."""

    starts: dict[Hashable, Any]  # by key
    is_plausible: bool = False  # whether a changed value was read early enough to be initial
    is_conclusive: bool = True  # whether a violation from ``starts`` rules out all other values
    assumes_distinct_values: bool = False  # whether initial values had to differ from written ones


def fit_initial_values(
    by_key: Mapping[Hashable, list[Call]],
    failed: Collection[Hashable],
    model: str,
    starts: Mapping[Hashable, Any],
    budget: Budget,
    level: str,
) -> InitialFit:
    """Return the initial values with which the objects in ``by_key`` best satisfy ``level``.

    ``failed`` has the keys that were not shown to be linearizable from the values in ``starts``.
    Keys of ``starts`` that are missing from ``by_key`` keep their values.
    """
    fit = InitialFit(dict(starts))
    verdicts = {
        key: _fit_object(fit, key, by_key[key], model, budget) for key in failed if key in by_key
    }
    unfit = [key for key, verdict in verdicts.items() if verdict is not Verdict.VALID]
    if level == LINEARIZABLE:
        fit.is_conclusive = Verdict.VIOLATED in verdicts.values()
    elif level == EVENTUAL:
        results = [_fit_final_reads(fit, key, by_key[key], model) for key in unfit]
        fit.is_conclusive = Verdict.VIOLATED in results
    elif level in (SESSIONS, CAUSAL, SEQUENTIAL) and unfit:
        # Without real-time order, any read may return the initial value.
        fit.assumes_distinct_values = True
        for key in unfit:
            fit.starts[key] = unwritten_initial_value(by_key[key], model)
    return fit


def _fit_object(
    fit: InitialFit, key: Hashable, calls: list[Call], model: str, budget: Budget
) -> Verdict:
    """Set the initial value of ``key`` in ``fit``; return whether any makes it linearizable."""
    candidates = candidate_initial_values(calls, model)
    is_decided = candidates.is_exhaustive or model in QUEUE_MODELS
    fit.assumes_distinct_values |= is_decided and not candidates.is_exhaustive
    for value in candidates.values or (fit.starts[key],):
        verdict = is_linearizable(calls, model, value, budget)
        if verdict is Verdict.VALID:
            fit.is_plausible |= value != fit.starts[key]
            fit.starts[key] = value
            return verdict
        is_decided &= verdict is Verdict.VIOLATED
    # The violation to report is the one that remains once the first reads are explained.
    unwritten = unwritten_initial_value(calls, model)
    if unwritten is not None and unwritten != fit.starts[key] and unwritten in candidates.values:
        fit.starts[key], fit.is_plausible = unwritten, True
    return Verdict.VIOLATED if is_decided else Verdict.UNKNOWN


def _fit_final_reads(fit: InitialFit, key: Hashable, calls: list[Call], model: str) -> Verdict:
    """Set the initial value of ``key`` in ``fit``; return whether any explains its final reads."""
    answered = [call for call in calls if model != "counter" or call.result is not None]
    final = FinalState(answered, model)
    candidates = Candidates([read.result for read in final.reads])
    if model not in REGISTER_MODELS:
        relevant = [*final.acknowledged, *final.indeterminate, *final.reads]
        candidates = candidate_initial_values(relevant, model)
    is_decided = candidates.is_exhaustive
    for value in (fit.starts[key], *candidates.values):
        verdict = is_eventually_consistent(calls, model, value)
        if verdict is not Verdict.VIOLATED:
            fit.starts[key] = value
        if verdict is Verdict.VALID:
            return verdict
        is_decided &= verdict is Verdict.VIOLATED
    return Verdict.VIOLATED if is_decided else Verdict.UNKNOWN
