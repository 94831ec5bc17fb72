"""Checks an external history against the model of its data type, such as a register or a set."""

from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Any

from replication.checker.findings import Coverage, Finding, Verdict
from replication.checker.linearizability.models import MODELS, NO_RESULT
from replication.checker.linearizability.search import Budget
from replication.checker.objects import counters, lists, queues, registers, search, sets
from replication.checker.objects.calls import (
    Call,
    CallHistory,
    IncompleteHistoryError,
    LazyWitness,
    first_sentence,
    group_by_key,
)
from replication.checker.objects.convergence import check_final_reads
from replication.checker.objects.initial_values import QUEUE_MODELS, REGISTER_MODELS
from replication.checker.objects.levels import (
    CONVERGENCE,
    EVENTUAL,
    LEVELS,
    LINEARIZABLE,
    LevelVerdicts,
    check_weaker_levels,
)
from replication.checker.objects.model_inference import (
    matching_models,
    require_matching_model,
    to_exact_decimals,
)
from replication.checker.objects.values import format_value
from replication.checker.verdicts import WITNESSES_MAX, finalize_external_history_finding
from replication.history import Outcome
from replication.wording.phrases import join_names, pluralize

_NO_EVIDENCE = "no read completed, so the effects of the writes cannot be checked"
_LEVEL_SUMMARIES = {
    Verdict.VALID: "every read satisfies this level, though not real-time order",
    Verdict.VIOLATED: "some reads violate this consistency level",
    Verdict.UNKNOWN: "the check could not decide whether this consistency level holds",
}
_FINAL_READ_SUMMARIES = {
    CONVERGENCE: "the final reads agree",
    EVENTUAL: "the final reads show every acknowledged update, and nothing else",
}
_LEVEL_TITLES = {EVENTUAL: "Eventually consistent"}


@dataclass(slots=True)
class ObjectFinding(Finding):
    levels: dict[str, Verdict] = field(default_factory=dict)  # if it is not linearizable


def choose_model(calls: Sequence[Call], model: str | None) -> str:
    """Return ``model``, or the simplest model that supports the calls if it is None.

    Raises ConfigError if the model does not support the calls.
    """
    if model is None:
        return matching_models(calls)[0]
    require_matching_model(calls, model)
    return model


def is_eventually_consistent(calls: list[Call], model: str, start: Any) -> Verdict:
    """Return whether the calls on one object are eventually consistent from the value ``start``."""
    calls, starts, _ = _normalize(calls, model, {calls[0].key: start})
    return check_final_reads(calls, model, starts)[1].verdict


def is_linearizable(calls: list[Call], model: str, start: Any, budget: Budget) -> Verdict:
    """Return whether the calls on one object are linearizable from the initial value ``start``."""
    key = calls[0].key
    calls, starts, _ = _normalize(calls, model, {key: start})
    violations, undecided = _check_objects({key: calls}, model, starts, budget)
    return Verdict.VIOLATED if violations else Verdict.UNKNOWN if undecided else Verdict.VALID


def check_objects(
    history: CallHistory,
    model: str,
    starts: dict[Hashable, Any],
    budget: Budget,
    level: str = LINEARIZABLE,
) -> tuple[ObjectFinding, list[Hashable]]:
    """Check the history against ``level``, given its model and the initial value of each key.

    Returns the finding, whose ``violations`` counts keys, and the keys that were not shown to be
    linearizable.
    """
    calls, starts, notes = _normalize(history.calls, model, starts)
    by_key = group_by_key(calls)
    proven = history.proven
    unproven = {key: of_key for key, of_key in by_key.items() if key not in proven.keys}
    violations, undecided = _check_objects(unproven, model, starts, budget)
    finding = _build_finding(calls, history.weight, model, len(by_key), violations, undecided)
    if finding.verdict is not Verdict.VALID:
        if proven.keys and level != LINEARIZABLE:
            raise IncompleteHistoryError
        whole = [call for call in calls if call.key in unproven]
        weaker = check_weaker_levels(whole, model, starts, proven)
        weaker.verdicts[LINEARIZABLE] = finding.verdict
        finding.levels = {name: weaker.verdicts[name] for name in LEVELS if name in weaker.verdicts}
        if weaker.note:
            finding.coverage.notes.append(f"weaker levels cannot be checked: {weaker.note}")
        if level != LINEARIZABLE:
            _report_weaker_level(finding, weaker, level, model)
    finding.coverage.notes += [*history.notes, *notes]
    caveats = [] if any(map(_observes_state, calls)) else [_NO_EVIDENCE]
    finalize_external_history_finding(finding, caveats)
    finding.summary = finding.reason or finding.summary
    return finding, [*violations, *undecided]


def _report_weaker_level(
    finding: ObjectFinding, weaker: LevelVerdicts, level: str, model: str
) -> None:
    """Rewrite the finding to report on ``level``, which is weaker than linearizability."""
    finding.title = f"{_LEVEL_TITLES.get(level) or level.replace('-', ' ').capitalize()} as {model}"
    finding.verdict = weaker.verdicts.get(level, Verdict.UNKNOWN)
    finding.summary = _LEVEL_SUMMARIES[finding.verdict]
    if finding.verdict is Verdict.VALID:
        finding.summary = _FINAL_READ_SUMMARIES.get(level, finding.summary)
    elif finding.verdict is Verdict.UNKNOWN:
        finding.summary = weaker.reasons.get(level) or finding.summary
    if finding.verdict is not Verdict.VIOLATED:
        finding.witnesses, finding.violations = [], 0
    elif level in weaker.witnesses:
        finding.witnesses, finding.violations = [weaker.witnesses[level]], 1
    if finding.witnesses:
        finding.summary = first_sentence(finding.witnesses[0])


def _observes_state(call: Call) -> bool:
    if call.name in ("read", "write", "add", "append", "enqueue"):
        return call.reads_value or call.has_sum
    if call.name == "txn":
        return any(name == "r" and value is not NO_RESULT for name, _, value in call.argument)
    return call.outcome is not Outcome.UNKNOWN


def _normalize(
    calls: list[Call], model: str, starts: dict[Hashable, Any]
) -> tuple[list[Call], dict[Hashable, Any], list[str]]:
    """Convert calls and initial values to the form that the checker of ``model`` expects.

    For lists and sets, a read of nil returned an empty collection. For counters it has no result,
    and the third value returned has a note about such reads.
    """
    if model in ("append", "set"):
        calls = [replace(call, result=()) if call.result is None else call for call in calls]
    if model != "counter":
        return calls, starts, []
    nil_reads = sum(call.is_completed_read and call.result is None for call in calls)
    calls = [replace(call, result=NO_RESULT) if call.result is None else call for call in calls]
    note = (
        f"{pluralize(nil_reads, 'read')} returned nil, which is not a valid value here, so the "
        "result is treated as unknown"
    )
    return *to_exact_decimals(calls, starts), [note] if nil_reads else []


def _check_objects(
    by_key: dict[Hashable, list[Call]], model: str, starts: dict[Hashable, Any], budget: Budget
) -> tuple[dict[Hashable, LazyWitness], list[Hashable]]:
    """Return the linearizability violation of each key that has one, and the undecided keys."""
    violations: dict[Hashable, LazyWitness] = {}
    to_search: dict[Hashable, list[Call]] = {}
    if model in REGISTER_MODELS:
        unique: dict[Hashable, list[Call]] = {}
        for key, calls in by_key.items():
            (unique if registers.has_unique_writes(calls, starts[key]) else to_search)[key] = calls
        violations = registers.check_registers(unique, starts)
        for key, calls in to_search.items():
            violation = registers.find_read_of_unwritten_value(calls, starts[key])
            if violation is not None:
                violations[key] = violation
    else:
        for key, calls in by_key.items():
            decided, violation = _check_without_search(calls, model, starts[key])
            if violation is not None:
                violations[key] = violation
            elif not decided and model in QUEUE_MODELS:
                to_search[key] = queues.expand_drains(calls, starts[key] or ())
            elif not decided:
                to_search[key] = calls
    searched = {
        key: [call for call in calls if call.outcome is not Outcome.FAIL or call.name == "refused"]
        for key, calls in to_search.items()
        if key not in violations
    }
    models = {key: MODELS[model](starts[key]) for key in searched}
    more, undecided = search.check_by_search(searched, models, budget)
    return violations | more, undecided


def _check_without_search(
    calls: list[Call], model: str, start: Any
) -> tuple[bool, LazyWitness | None]:
    """Return whether a linear-time algorithm decides one object, and the violation or None."""
    if model == "counter":
        possible = [call for call in calls if call.outcome is not Outcome.FAIL]
        return counters.check_counter(possible, start)
    if model == "set":
        return True, sets.check_set(calls, start or ())
    if model in QUEUE_MODELS:
        return queues.check_queue(calls, start or (), in_order=model == "fifo-queue")
    is_string = isinstance(start, str) or any(isinstance(call.result, str) for call in calls)
    if model == "append" and not is_string and all(call.name != "write" for call in calls):
        return lists.check_list(calls, start or ())
    return False, None


def _build_finding(
    calls: Sequence[Call],
    weight: Callable[[Call], int],
    model: str,
    objects: int,
    violations: dict[Hashable, LazyWitness],
    undecided: Sequence[Hashable],
) -> ObjectFinding:
    names, outcomes = Counter[str](), Counter[str]()
    for call in calls:
        count = weight(call)
        outcomes[call.outcome.value] += count
        if (call.name != "read" or call.is_completed_read) and (
            call.outcome is not Outcome.FAIL or call.name == "refused"
        ):
            names[call.name] += count
    operations = pluralize(names.total(), "operation")
    witnesses = [explain() for explain in islice(violations.values(), WITNESSES_MAX)]
    coverage = Coverage(names.total(), dict(outcomes), dict(names), objects)
    if violations:
        verdict = Verdict.VIOLATED
        summary = first_sentence(witnesses[0])
        if objects > 1:
            keys = join_names([format_value(key) for key in violations])
            verb = "is" if len(violations) == 1 else "are"
            coverage.notes.append(
                f"{len(violations):,} of {objects:,} keys {verb} not linearizable: {keys}"
                + (f"; {len(undecided):,} undecided" if undecided else "")
            )
    elif undecided:
        verdict = Verdict.UNKNOWN
        on = f" on {len(undecided):,} of {objects:,} keys" if objects > 1 else ""
        summary = f"the search gave up{on} at its step or memory limit"
    else:
        verdict = Verdict.VALID
        summary = f"{operations} {'fits' if names.total() == 1 else 'fit'} one order"
        if objects > 1:
            summary = f"{operations} on {objects:,} keys fit one order per key"
    return ObjectFinding(
        "linearizability",
        f"Linearizable as {model}",
        verdict,
        summary,
        coverage,
        witnesses,
        len(violations),
        counts={"objects": objects, "undecided": len(undecided)},
    )
