"""Linearizability search, key by key, for objects whose reads do not identify their writes.

The history is pruned first, which is sound for values that only one operation writes: an
indeterminate operation is dropped if no read observed it, and otherwise completes with the first
read that did.
"""

from collections import Counter
from collections.abc import Hashable, Iterator
from functools import partial
from typing import Any

from replication.analysis.findings import Verdict, Witness
from replication.analysis.linearizability.models import Accumulator, Register
from replication.analysis.linearizability.search import (
    Budget,
    Model,
    Step,
    first_inexplicable,
    search_each,
)
from replication.analysis.objects.calls import Call, Told, begun, ended_before, told, witness
from replication.analysis.objects.values import in_words
from replication.analysis.phrases import listed

_UNDER_WAY_MAX = 4
_SETTERS = ("write", "append", "add", "cas")


def judge(
    by_key: dict[Hashable, list[Call]],
    models: dict[Hashable, Register | Accumulator],
    budget: Budget,
) -> tuple[dict[Hashable, Told], list[Hashable]]:
    """Return the violations by key, and the keys for which the search budget ran out."""
    ordered = {
        key: sorted(_without_unseen(calls, models[key]), key=begun) for key, calls in by_key.items()
    }
    orders = search_each(
        by_key, lambda key: (_steps(ordered[key], models[key]), models[key]), budget
    )
    violations: dict[Hashable, Told] = {
        key: partial(_no_order, ordered[key], models[key])
        for key, order in orders.items()
        if order.verdict is Verdict.VIOLATED
    }
    return violations, [key for key, order in orders.items() if order.verdict is Verdict.UNKNOWN]


def _without_unseen(calls: list[Call], model: Model) -> Iterator[Call]:
    """Yield the calls, except indeterminate ones that no operation can have observed."""
    # A failed compare-and-set may have observed any other value. Overwriting a whole string or list
    # hides its earlier content.
    unprunable = any(call.name == "refused" for call in calls) or (
        not isinstance(model, Register) and any(call.name == "write" for call in calls)
    )
    seen = None if unprunable else _seen(calls)
    for call in calls:
        observed = seen is None or call.name not in _SETTERS or _sets(call) in seen
        if call.complete_ns is not None or (observed and model.changes(call.action)):
            yield call


def _seen(calls: list[Call]) -> set[Hashable] | None:
    """Return every value or element that was read or compared with, or None if that is unknown."""
    values: set[Hashable] = set()
    for call in calls:
        if call.name == "cas":
            values.add(call.argument[0])
        elif call.name == "add" and isinstance(call.argument, int | float):
            if not all(isinstance(other.result, list | tuple) for other in calls if other.reads):
                return None  # a counter: additions are indistinguishable
        elif call.reads:
            if isinstance(call.result, list | tuple | frozenset):
                values.update(call.result)
            elif isinstance(call.result, str) and any(other.name == "append" for other in calls):
                return None  # a string may contain the appended value anywhere
            values.add(call.result)
    return values


def _sets(call: Call) -> Hashable:
    value: Hashable = call.argument[1] if call.name == "cas" else call.argument
    return value


def _steps(calls: list[Call], model: Model) -> list[Step]:
    """Return the calls as search steps. An indeterminate one ends with its first observing read.

    This applies only if its value is neither written by another operation nor initial, so that the
    read cannot have observed anything else.
    """
    setters = Counter(_sets(call) for call in calls if call.name in _SETTERS)
    has_other_operations = any(call.name not in ("read", "write", "append") for call in calls)
    shows = _is if isinstance(model, Register) else _has

    def alone(call: Call) -> bool:
        once = not has_other_operations and setters[_sets(call)] == 1
        return once and not _has(model.initial, _sets(call))

    steps = []
    for call in calls:
        end_ns = call.complete_ns
        if end_ns is None and alone(call):
            ends = [
                read.complete_ns
                for read in calls
                if read.reads
                and read.complete_ns is not None
                and read.complete_ns >= call.invoke_ns
                and shows(read.result, _sets(call))
            ]
            end_ns = min(ends, default=None)
        steps.append(Step(call.invoke_ns, end_ns, call.action))
    return steps


def _is(result: Any, value: Hashable) -> bool:
    return bool(result == value)


def _has(result: Any, value: Hashable) -> bool:
    return value in result if isinstance(result, tuple | frozenset) else _is(result, value)


def _no_order(ordered: list[Call], model: Model) -> Witness:
    """Explain the first result that no linearization allows, and the state expected instead."""
    steps = _steps(ordered, model)
    culprit, at_ns, order = first_inexplicable(steps, model)
    call = ordered[culprit]
    concurrent = [
        other
        for other, step in zip(ordered, steps, strict=True)
        if other is not call
        and step.invoke_ns <= at_ns
        and (step.complete_ns is None or step.complete_ns >= call.invoke_ns)
    ][:_UNDER_WAY_MAX]
    text, evidence = (
        f"{told(call)}, which no order of the operations up to that point explains",
        [call],
    )
    if order is not None:
        state: Any = model.initial
        for index in order:
            state = model.apply(state, steps[index].action)
        done = [ordered[index] for index in order]
        state_may_vary = any(model.changes(other.action) for other in concurrent)
        reason, proof = _instead(call, state, done, state_may_vary)
        text, evidence = f"{told(call)}{reason}", [call, *proof]
    if concurrent:
        text += f". Concurrent operations: {listed([told(other) for other in concurrent])}"
    return witness(f"{text}.", [*evidence, *concurrent])


def _instead(call: Call, state: Any, done: list[Call], open_: bool) -> tuple[str, list[Call]]:
    """Describe the state after the linearized calls ``done``; return the text and its evidence."""
    if call.name in ("acquire", "release"):
        last = next((earlier for earlier in reversed(done) if earlier.name == "acquire"), None)
        if call.name == "release" or last is None:
            return ", when it was not held" if call.name == "release" else ", when it was held", []
        return f", although {told(last, had=True)} and it had not been released", [last]
    if isinstance(call.result, str) and call.name == "read":
        for part in state:
            if str(part) not in call.result:
                added = next((earlier for earlier in done if earlier.argument == part), None)
                if added is not None:
                    return f" without {in_words(part)}, although {told(added, had=True)}", [added]
    changes = [earlier for earlier in done if earlier.name in ("write", "cas")]
    if changes and ended_before(changes[-1], call):
        return f", although {told(changes[-1], had=True)} before that", [changes[-1]]
    value = in_words(state[0] if len(state) == 1 else state)
    if open_:
        return f", when it must have held another value, such as {value}", []
    return f", when it held {value}", []
