"""Grading of experiments: a student runs the two built-in clusters and reports the results.

Each student has their own seed, so students get different numbers. Answers are compared as the
reports format them, so a number copied from a report needs no rounding rule.
"""

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from math import isfinite
from pathlib import Path
from typing import Any

import msgspec

from replication.analysis.analyse import analyse, judge, known_checks
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.metrics.lookup import (
    NO_OUTAGE,
    measure,
    measure_problem,
    spelled,
    written,
)
from replication.errors import ConfigError
from replication.history import History
from replication.lab.catalogue import FORMAT, Question
from replication.lab.legacy_answers import earlier_range
from replication.plan.load import load_scenario
from replication.plan.metrics import find_measure, is_fraction, measure_words, unit_ns
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan
from replication.plan.units import duration_ns, shown, toml_value
from replication.protocol import Family
from replication.simulation.execute import Simulated, simulate_both

_NO_OUTAGE = ("nooutage", "none", "0", "0.0", "0ms", "0s")  # as ``_bare`` returns them


def wrong(
    question: Question,
    answers: Mapping[str, Any],
    folder: Path,
    seed: int,
    lock_format: int = FORMAT,
) -> str | None:
    """Return what is wrong with the answer to a question, or None if the run confirms it.

    ``folder`` is the lab's directory, which may have its own scenarios. Labs of format 1 ask for
    predictions, so an answer may also be a table with a range or a verdict. Before format 3, an
    answer may also be a value that an earlier release could have shown.
    """
    may_guess = lock_format == 1
    if (folder / question.scenario.partition(":")[0]).is_file():
        question = msgspec.structs.replace(question, scenario=str(folder / question.scenario))
    answer = answers.get(question.name)
    if not answer and not isinstance(answer, int | float):
        return f"{question.name} has no answer yet{_meant(question.name, answers)}"
    if question.needs:
        return _wrong_choice(question, answer, seed)
    if question.write:
        return _wrong_proof(question, answer, seed, 1 if may_guess else 2)
    if isinstance(answer, dict) and may_guess:
        return _wrong_guess(question, answer, seed)
    problem = _misread(question, answer, seed)
    if problem and lock_format < FORMAT and _fits_earlier_run(question, answer, seed):
        return None
    return problem


def _metric(question: Question) -> str:
    return question.measure or f"findings.{question.check}.violations"


def _fits_earlier_run(question: Question, answer: object, seed: int) -> bool:
    """Return whether an earlier release could have shown ``answer``."""
    name, text = _metric(question), _bare(answer)
    bounds = earlier_range(name, *observe(question.scenario, question.side, seed))
    try:
        if unit := unit_ns(name):
            value = duration_ns(answer) / unit
        elif is_fraction(name):
            value = float(text.removesuffix("%")) / 100
        else:
            value = int(text)
    except (ValueError, OverflowError):
        return False
    if bounds is None or not isfinite(value):
        return False
    return bounds[0] <= value <= bounds[1] or written(name, value) == written(name, bounds[0])


def _misread(question: Question, answer: object, seed: int) -> str | None:
    """Return an error message unless the answer matches the value that the run reports."""
    name = _metric(question)
    side, _ = observe(question.scenario, question.side, seed)
    reported = written(name, measure(side, name))
    if _bare(answer) == _bare(reported):
        return None
    metric = find_measure(name)
    if metric is not None and metric.is_outage and _bare(answer) in _NO_OUTAGE:
        if reported == NO_OUTAGE:
            return None
    elif unit := unit_ns(name):
        try:
            if written(name, duration_ns(answer) / unit) == reported:
                return None
        except ValueError as error:
            return f"{question.name}: {error}"
    elif not isinstance(answer, int | float | str):
        return f'{question.name} is {shown(answer)}, expected one value, such as "{reported}"'
    row, variant = measure_words(name), question.scenario.partition(":")[2]
    where = ", ".join(filter(None, (f'"{row[:1].upper()}{row[1:]}"', variant, side.title)))
    mismatch = f"Your run with seed {seed} shows another value: {where}"
    return f"{question.name} is {shown(answer)}. {mismatch}"


def _bare(value: object) -> str:
    """Normalize a number for comparison: drop whitespace and digit separators, and fold case."""
    return re.sub(r"[\s,_]", "", str(value)).casefold()


def _wrong_guess(question: Question, answer: Mapping[str, Any], seed: int) -> str | None:
    """Return an error message unless the run confirms the predicted range or verdict."""
    subject = {"measure": question.measure} if question.measure else {"check": question.check}
    try:
        plan = _expecting(question.scenario, [{**answer, "side": question.side, **subject}])
    except ConfigError as error:
        return f"{question.name}: {error.problems[0].partition(': ')[2]}"
    [expected] = plan.expectations
    low, high = expected.above or 0, expected.below or 0
    if question.spread and not 0 < low < high <= question.spread * low:
        return f"{question.name}: give above and below, at most a factor of {question.spread} apart"
    side, history = observe(question.scenario, question.side, seed)
    [result] = judge(plan.expectations, {question.side: side})
    if result.verdict is Verdict.VALID:
        return None
    if question.measure and (bounds := earlier_range(question.measure, side, history)):
        least, greatest = bounds
        if (
            (expected.above is None or expected.above < greatest)
            and (expected.below is None or least < expected.below)
            and (expected.equals is None or least <= expected.equals <= greatest)
        ):
            return None
    return f"{question.name}: you predicted that {result.words}; observed: {result.observed}"


def _meant(name: str, answers: Mapping[str, Any]) -> str:
    """Return a hint about an answer whose name nearly matches ``name``, or "" if there is none."""
    similar = next((key for key in answers if spelled(key) == spelled(name) and key != name), "")
    return f'; is "{similar}" a typo?' if similar else ""


def _expecting(scenario: str, expect: Sequence[Mapping[str, Any]]) -> Plan:
    """Return the plan of a scenario with its expectations replaced by ``expect``."""
    return load_scenario(
        scenario,
        [f"expect={toml_value(expect)}"],
        known_checks=known_checks(),
        measure_problem=measure_problem,
    ).plan


def _wrong_choice(question: Question, answer: object, seed: int) -> str | None:
    """Return an error message unless the answer names a side that meets all requirements."""
    family = str(answer.get("side") if isinstance(answer, dict) else answer)
    if family not in [*Family]:
        return f'{question.name} is {shown(family)}, expected "leader" or "leaderless"'
    plan = _expecting(question.scenario, [{**need, "side": family} for need in question.needs])
    side, _ = observe(question.scenario, family, seed)
    for result in judge(plan.expectations, {family: side}):
        if result.verdict is not Verdict.VALID:
            requirement = f"the service requires that {result.words}"
            return f"{question.name}: {requirement}; observed: {result.observed}"
    return None


def _wrong_proof(question: Question, answer: object, seed: int, least: int) -> str | None:
    """Return an error message unless the named writes all belong to one violation of the check."""
    given = answer.get("write") if isinstance(answer, dict) else answer
    named = {str(write_id) for write_id in (given if isinstance(given, list) else [given])}
    if len(named) < least:
        return f"{question.name} is {shown(given)}, expected {least} writes of one violation"
    side, history = observe(question.scenario, question.side, seed)
    by_index = {operation.index: operation.write_id for operation in history.operations}
    for witness in side.findings[question.check].witnesses:
        if named <= {by_index[index] for index in witness.operations}:
            return None
    write_ids = " and ".join(sorted(named))
    return f"{question.name}: no violation in the run with seed {seed} involves {write_ids}"


@lru_cache(maxsize=32)
def observe(scenario: str, side: str, seed: int) -> tuple[SideFindings, History]:
    """Return one side's findings and history for a seed, as in the student's own run."""
    plan = make_plan(load_scenario(scenario), seed)
    # A fault on the leader targets the same node on the leaderless side, so both sides must run.
    both = any("leader" in fault.targets.values() for fault in plan.faults)
    history = _run(scenario, seed, "" if both else side)[Family(side)].history
    return analyse(history), history


@lru_cache(maxsize=4)
def _run(scenario: str, seed: int, side: str) -> dict[Family, Simulated]:
    plan = make_plan(load_scenario(scenario), seed)
    return simulate_both(plan, families=[Family(side)] if side else tuple(Family))
