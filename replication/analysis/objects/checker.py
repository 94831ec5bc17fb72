"""Checks a history from any tool against the model of its objects."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Any

from replication.analysis.findings import Coverage, Finding, Verdict
from replication.analysis.linearizability.models import MODELS, UNREAD
from replication.analysis.linearizability.search import Budget
from replication.analysis.objects import counters, lists, queues, registers, search, sets
from replication.analysis.objects.calls import Call, Calls, Told, first_sentence
from replication.analysis.objects.levels import LEVELS, LINEARIZABLE, Levels, levels_of
from replication.analysis.objects.model_inference import exact, models_for, refuse_misfit, starts_of
from replication.analysis.objects.values import in_words
from replication.analysis.phrases import listed, plural
from replication.analysis.verdicts import WITNESSES_MAX, conclude_file
from replication.history import Outcome

_NO_EVIDENCE = "no read completed, so the effects of the writes cannot be checked"
_FOUND = {
    Verdict.VALID: "every read satisfies this level, though not real-time order",
    Verdict.VIOLATED: "some reads violate this level",
    Verdict.UNKNOWN: "the history is inconclusive for this level",
}


@dataclass(slots=True)
class ObjectFinding(Finding):
    levels: dict[str, Verdict] = field(default_factory=dict)  # if it is not linearizable


def judge_calls(
    history: Calls,
    model: str | None,
    initial: Any,
    budget: Budget | None = None,
    *,
    level: str = LINEARIZABLE,
) -> Finding:
    """Check whether the history is linearizable, or satisfies the weaker ``level``.

    The finding's ``violations`` counts objects. ``model`` defaults to the simplest that matches the
    operations. Raises ConfigError if it does not match them.
    """
    if model is None:
        model = models_for(history.calls)[0]
    else:
        refuse_misfit(history.calls, model)
    starts = starts_of(model, initial, history.calls)
    calls, notes = _known(history.calls, model, starts)
    if model == "counter":
        calls, starts = exact(calls, starts)
    by_key: defaultdict[Hashable, list[Call]] = defaultdict(list)
    for call in calls:
        by_key[call.key].append(call)
    violations, undecided = _judge(by_key, model, starts, budget or Budget())
    finding = _finding(calls, model, len(by_key), violations, undecided)
    if finding.verdict is not Verdict.VALID:
        weaker = levels_of(calls, model, starts)
        weaker.verdicts[LINEARIZABLE] = finding.verdict
        finding.levels = {name: weaker.verdicts[name] for name in LEVELS if name in weaker.verdicts}
        if weaker.note:
            finding.coverage.notes.append(f"weaker levels cannot be checked: {weaker.note}")
        if level != LINEARIZABLE:
            _go_by(finding, weaker, level, model)
    finding.coverage.notes += [*history.notes, *notes]
    caveats = [] if any(map(_shows_something, calls)) else [_NO_EVIDENCE]
    concluded = conclude_file(finding, caveats)
    if concluded.reason:
        concluded.summary = concluded.reason
    return concluded


def _go_by(finding: ObjectFinding, weaker: Levels, level: str, model: str) -> None:
    """Rewrite the finding to report on ``level``, which is weaker than linearizability."""
    finding.title = f"{level.replace('-', ' ').capitalize()} as {model}"
    finding.verdict = weaker.verdicts.get(level, Verdict.UNKNOWN)
    finding.summary = _FOUND[finding.verdict]
    if finding.verdict is not Verdict.VIOLATED:
        finding.witnesses, finding.violations = [], 0
    elif level in weaker.witnesses:
        finding.witnesses, finding.violations = [weaker.witnesses[level]], 1
    if finding.witnesses:
        finding.summary = first_sentence(finding.witnesses[0])


def _shows_something(call: Call) -> bool:
    return call.reads or (
        call.name not in ("read", "write", "add", "append", "enqueue")
        and call.outcome is not Outcome.UNKNOWN
    )


def _known(
    calls: list[Call], model: str, starts: dict[Hashable, Any]
) -> tuple[list[Call], list[str]]:
    """Return the calls with impossible nil results marked UNREAD, and a note if there were any.

    If no object can be nil, a read that returned nil carries no information.
    """
    if model in ("append", "set"):
        return [replace(call, result=()) if call.result is None else call for call in calls], []
    if model == "counter":
        nullable = False
    elif model in ("register", "cas-register"):
        nullable = None in starts.values() or any(
            call.argument is None if call.name == "write" else None in call.argument
            for call in calls
            if call.name in ("write", "cas", "refused")
        )
    else:
        nullable = True
    unknown = 0 if nullable else sum(call.reads and call.result is None for call in calls)
    if not unknown:
        return calls, []
    known = [replace(call, result=UNREAD) if call.result is None else call for call in calls]
    return known, [
        f"{plural(unknown, 'read')} returned nil, which is not a valid value here, so the result "
        "is treated as unknown"
    ]


def _judge(
    by_key: dict[Hashable, list[Call]], model: str, starts: dict[Hashable, Any], budget: Budget
) -> tuple[dict[Hashable, Told], list[Hashable]]:
    """Return the linearizability violations by key, and the undecided keys."""
    violations: dict[Hashable, Told] = {}
    to_search: dict[Hashable, list[Call]] = {}
    if model in ("register", "cas-register"):
        unique: dict[Hashable, list[Call]] = {}
        for key, calls in by_key.items():
            (unique if registers.is_told_by_reads(calls, starts[key]) else to_search)[key] = calls
        violations = registers.judge(unique, starts)
        for key, calls in to_search.items():
            violation = registers.from_nowhere(calls, starts[key])
            if violation is not None:
                violations[key] = violation
    else:
        for key, calls in by_key.items():
            decided, violation = _in_line(calls, model, starts[key])
            if violation is not None:
                violations[key] = violation
            elif not decided:
                to_search[key] = calls
    searched = {
        key: [call for call in calls if call.outcome is not Outcome.FAIL or call.name == "refused"]
        for key, calls in to_search.items()
        if key not in violations
    }
    models = {key: MODELS[model].make(starts[key]) for key in searched}
    more, undecided = search.judge(searched, models, budget)
    return violations | more, undecided


def _in_line(calls: list[Call], model: str, start: Any) -> tuple[bool, Told | None]:
    """Check one object in linear time; return whether that was conclusive, and any violation."""
    if model == "counter":
        return counters.judge([call for call in calls if call.outcome is not Outcome.FAIL], start)
    if model == "set":
        return sets.judge(calls, start or ())
    if model in ("queue", "fifo-queue"):
        return queues.judge(calls, start or (), in_order=model == "fifo-queue")
    is_string = isinstance(start, str) or any(isinstance(call.result, str) for call in calls)
    if model == "append" and not is_string and all(call.name != "write" for call in calls):
        return lists.judge(calls, start or ())
    return False, None


def _finding(
    calls: Sequence[Call],
    model: str,
    objects: int,
    bad: dict[Hashable, Told],
    undecided: Sequence[Hashable],
) -> ObjectFinding:
    names = Counter(
        call.name
        for call in calls
        if (call.name != "read" or call.reads)
        and (call.outcome is not Outcome.FAIL or call.name == "refused")
    )
    outcomes = Counter(call.outcome.value for call in calls)
    operations = plural(names.total(), "operation")
    witnesses = [explain() for explain in islice(bad.values(), WITNESSES_MAX)]
    coverage = Coverage(names.total(), dict(outcomes), dict(names), objects)
    if bad:
        verdict = Verdict.VIOLATED
        summary = first_sentence(witnesses[0])
        if objects > 1:
            keys = listed([in_words(key) for key in bad])
            coverage.notes.append(
                f"{len(bad):,} of {objects:,} keys are not linearizable: {keys}"
                + (f"; {len(undecided):,} undecided" if undecided else "")
            )
    elif undecided:
        verdict = Verdict.UNKNOWN
        on = f" on {len(undecided):,} of {objects:,} keys" if objects > 1 else ""
        summary = f"the search gave up{on} at its step or memory limit"
    else:
        verdict = Verdict.VALID
        summary = f"{operations} fit one order"
        if objects > 1:
            summary = f"{operations} on {objects:,} keys fit one order per key"
    return ObjectFinding(
        "linearizability",
        f"Linearizable as {model}",
        verdict,
        summary,
        coverage,
        witnesses,
        len(bad),
        counts={"objects": objects, "undecided": len(undecided)},
    )
