"""Columnar zones, the general search and its models, against brute-force oracles."""

import os
from collections.abc import Sequence
from itertools import permutations
from random import Random
from typing import Any

import pytest

from replication.checker.findings import Verdict
from replication.checker.linearizability.models import MODELS, NO_RESULT
from replication.checker.linearizability.search import Budget, Step, search
from replication.checker.linearizability.zones import (
    INITIAL_VALUE,
    RegisterColumns,
    find_zone_violations,
)
from replication.checker.objects.calls import Call, CallHistory
from replication.checker.objects.model_inference import matching_models
from replication.checker.view import NEVER
from replication.history import History, Outcome
from tests.support.call_checks import check_calls
from tests.support.histories import (
    FAIL,
    GET,
    OK,
    UNKNOWN,
    is_linearizable_by_brute_force,
    random_register,
    seen,
)
from tests.support.levels import quick_and_long
from tests.support.oracles import zones
from tests.support.random_calls import cas_history

OK_, UNKNOWN_ = Outcome.OK, Outcome.UNKNOWN
# The full comparison takes minutes: CHECKER_SAMPLES=50000 (and a thirtieth of it for long ones).
SAMPLES = int(os.environ.get("CHECKER_SAMPLES", "1500"))
FIRST_SEED = int(os.environ.get("CHECKER_SEED", "1"))


def columns_of(history: History) -> RegisterColumns:
    """Return the operations to check, numbered as the loader numbers them."""
    keys: dict[str, int] = {}
    values: dict[str, int] = {}

    def numbered(op: Any) -> tuple[int, int, bool, int, int]:
        write = op.kind is not GET
        write_id = op.write_id if write else op.seen[0].write_id if op.seen else None
        value = INITIAL_VALUE if write_id is None else values.setdefault(write_id, len(values))
        ended = NEVER if op.outcome is UNKNOWN or op.complete_ns is None else op.complete_ns
        return keys.setdefault(op.key, len(keys)), value, write, op.invoke_ns, ended

    return RegisterColumns.from_rows(
        numbered(op)
        for op in history.operations
        if op.outcome is OK or (op.kind is not GET and op.outcome is not FAIL)
    )


def calls_of(history: History) -> CallHistory:
    return CallHistory(
        [
            Call(
                op.client,
                "read" if op.kind is GET else "write",
                None if op.kind is GET else op.write_id,
                (op.seen[0].write_id if op.seen else None) if op.kind is GET else NO_RESULT,
                op.key,
                op.invoke_ns,
                None if op.outcome is UNKNOWN else op.complete_ns,
                op.outcome,
                op.index + 1,
            )
            for op in history.operations
        ]
    )


def by_search(history: History) -> bool:
    """Check with the general search, bypassing the zone algorithm."""
    calls = calls_of(history)
    extra = Call("x", "refused", ("never", "never"), NO_RESULT, "other", 0, 1, FAIL, 0)
    calls.calls.append(extra)
    finding = check_calls(calls, "cas-register", None, Budget())
    assert finding.verdict is not Verdict.UNKNOWN
    return finding.verdict is Verdict.VALID


def needs_more_cases(verdicts: dict[bool, int], total: int, each: int) -> bool:
    """Return true until there are ``total`` cases, and more than ``each`` of either verdict.

    With some seeds, the first ``total`` cases have too few of one verdict.
    """
    cases = sum(verdicts.values())
    assert cases < 2 * total + 100, f"one verdict is too rare: {verdicts}"
    return cases < total or min(verdicts.values()) <= each


@quick_and_long(40, SAMPLES)
def test_zones_in_columns_agree_with_brute_force(size: int) -> None:
    rng, verdicts = Random(FIRST_SEED), {True: 0, False: 0}
    while needs_more_cases(verdicts, size, each=size // 8):
        history = random_register(
            rng, operations=rng.randint(1, 12), span=rng.choice((6, 12, 24)), keys=3
        )
        expected = is_linearizable_by_brute_force(history.operations)
        verdicts[expected] += 1
        columns = columns_of(history)
        assert (not find_zone_violations(columns).rows) is expected, history.operations
        assert zones.is_linearizable(columns) is expected


@pytest.mark.long
def test_zones_in_columns_agree_with_the_general_search() -> None:
    rng, verdicts = Random(FIRST_SEED), {True: 0, False: 0}
    while needs_more_cases(verdicts, SAMPLES // 10, each=SAMPLES // 80):
        history = random_register(rng, operations=64, span=300, keys=rng.randint(1, 4))
        make_reads_plausible(rng, history)
        expected = by_search(history)
        verdicts[expected] += 1
        assert (not find_zone_violations(columns_of(history)).rows) is expected


def make_reads_plausible(rng: Random, history: History) -> None:
    """Make most reads return the latest write; otherwise a long history is never valid."""
    keep = rng.random() < 0.5
    for read in history.operations:
        if read.kind is not GET or (keep and rng.random() < 0.05):
            continue
        ended = [
            op
            for op in history.operations
            if op.key == read.key
            and op.write_id
            and op.outcome is OK
            and (op.complete_ns or 0) < read.invoke_ns
        ]
        newest = max(ended, key=lambda op: op.invoke_ns, default=None)
        read.seen = seen(newest.write_id or "") if newest else []


OPERATIONS = {
    "register": ("read", "write"),
    "cas-register": ("read", "write", "cas"),
    "counter": ("read", "add"),
    "append": ("read", "append", "write"),
    "set": ("read", "add"),
    "queue": ("enqueue", "dequeue"),
    "fifo-queue": ("enqueue", "dequeue"),
    "mutex": ("acquire", "release"),
    "multi-register": ("txn", "read", "write"),
}


@quick_and_long(15, max(60, SAMPLES // 10))
@pytest.mark.parametrize("model", sorted(MODELS))
def test_the_search_agrees_with_brute_force_for_every_model(model: str, size: int) -> None:
    rng, verdicts = Random(FIRST_SEED), {True: 0, False: 0}
    while needs_more_cases(verdicts, size, each=min(10, size // 6)):
        calls = random_calls(rng, model, rng.randint(2, 6))
        expected = some_order(calls, model)
        verdicts[expected] += 1
        finding = check_calls(CallHistory(calls), model, None, Budget())
        assert "gave up" not in finding.summary
        assert (finding.verdict is not Verdict.VIOLATED) is expected, calls
        assert bool(finding.witnesses) is not expected


def some_order(calls: Sequence[Call], model: str) -> bool:
    """Try every subset that has all completed operations, in every order that time allows."""
    specification = MODELS[model](None)
    ended = [call for call in calls if call.complete_ns is not None]
    open_calls = [call for call in calls if call.complete_ns is None]
    for chosen in range(1 << len(open_calls)):
        taken = [call for bit, call in enumerate(open_calls) if chosen >> bit & 1]
        for order in permutations([*ended, *taken]):
            if all(
                later.complete_ns is None or later.complete_ns >= earlier.invoke_ns
                for position, earlier in enumerate(order)
                for later in order[position + 1 :]
            ):
                state: Any = specification.initial
                for call in order:
                    state = specification.apply(state, call.action)
                    if state is None:
                        break
                if state is not None:
                    return True
    return False


def random_calls(rng: Random, model: str, amount: int) -> list[Call]:
    """Return valid or invalid operations of ``model``, some of which never complete."""
    calls = []
    for number in range(amount):
        start = rng.randrange(8)
        end = None if rng.random() < 0.2 else start + rng.randrange(5)
        name = rng.choice(OPERATIONS[model])
        if model == "multi-register":
            name = "txn"
        if model == "append" and name == "write":
            name = "append"
        argument: Any = None
        result: Any = NO_RESULT
        if name == "read":
            result = random_result(rng, model, amount)
        elif name == "dequeue":
            end = start + rng.randrange(5)
            result = rng.choice((None, *range(amount)))
        elif name == "cas":
            argument = (rng.choice((None, 0, 1)), rng.choice((0, 1)))
            if rng.random() < 0.2 and end is not None:
                name = "refused"
        elif name == "txn":
            argument = tuple(
                (rng.choice("rw"), rng.choice("xy"), rng.choice((None, 1, 2))) for _ in range(2)
            )
        elif name in ("write", "add", "append", "enqueue"):
            unique = model in ("set", "append", "queue", "fifo-queue")
            argument = number if unique else rng.choice((0, 1, 2))
        outcome = OK_ if end is not None else UNKNOWN_
        calls.append(Call(f"p{number}", name, argument, result, None, start, end, outcome, number))
    return calls


def random_result(rng: Random, model: str, amount: int) -> Any:
    if model in ("set", "append"):
        return tuple(rng.sample(range(amount), rng.randrange(min(3, amount))))
    return rng.choice((None, 0, 1, 2) if model != "counter" else (0, 1, 2, 3))


def test_valid_compare_and_sets_of_many_clients_are_decided() -> None:
    for seed in range(12):
        calls = cas_history(Random(seed), 90, 20, 0.05)
        finding = check_calls(CallHistory(calls), "cas-register", None, Budget())
        assert finding.verdict is Verdict.VALID, seed


@pytest.mark.long
def test_a_stale_read_is_found_among_compare_and_sets() -> None:
    for seed in range(12):
        calls = cas_history(Random(seed), 90, 5, 0.02)
        last = max(call.complete_ns or call.invoke_ns for call in calls)
        calls += [
            Call("w", "write", 7, NO_RESULT, None, last + 1, last + 2, OK_, 900),
            Call("w", "write", 6, NO_RESULT, None, last + 3, last + 4, OK_, 901),
            Call("r", "read", None, 7, None, last + 5, last + 6, OK_, 902),
        ]
        finding = check_calls(CallHistory(calls), "cas-register", None, Budget())
        assert finding.verdict is Verdict.VIOLATED, seed
        assert 902 in finding.witnesses[0].operations


def test_limits_apply_within_one_object_and_give_unknown() -> None:
    calls = [Call(f"p{n}", "add", 1 << n, NO_RESULT, None, 0, 1_000, OK_, n) for n in range(40)]
    calls.append(Call("r", "read", None, 3**20, None, 1, 999, OK_, 99))
    for budget in (
        Budget(steps=3_000),
        Budget(memory_bytes=100_000),
    ):
        finding = check_calls(CallHistory(calls), "counter", None, budget)
        assert finding.verdict is Verdict.UNKNOWN
        assert "gave up" in finding.summary


def test_every_violating_object_is_named() -> None:
    calls = []
    for key in ("a", "b", "c"):
        calls += [
            Call("p", "acquire", None, NO_RESULT, key, 0, 1, OK_, 1),
            Call("q", "acquire", None, NO_RESULT, key, 2, 3, OK_, 2),
        ]
    finding = check_calls(CallHistory(calls), "mutex", None, Budget())
    assert (finding.violations, finding.verdict) == (3, Verdict.VIOLATED)
    assert '3 of 3 keys are not linearizable: "a", "b" and "c"' in finding.coverage.notes
    assert [witness.key for witness in finding.witnesses] == ["a", "b", "c"]
    assert 'process q acquired "a" (line 2)' in finding.witnesses[0].words


@pytest.mark.parametrize(
    ("names", "result", "expected"),
    [
        (("read", "write"), 1, "register"),
        (("read", "write", "cas"), 1, "cas-register"),
        (("read", "add"), 1, "counter"),
        (("read", "add"), (1,), "set"),
        (("read", "append"), (1,), "append"),
        (("acquire", "release"), None, "mutex"),
        (("txn",), None, "multi-register"),
    ],
)
def test_the_model_is_inferred_from_the_operations(
    names: tuple[str, ...], result: Any, expected: str
) -> None:
    calls = [Call("p", name, 1, result, None, 0, 1, OK_, 1) for name in names]
    assert matching_models(calls)[0] == expected


def test_a_failed_search_returns_the_longest_valid_order() -> None:
    model = MODELS["register"](0)
    steps = [
        Step(call.invoke_ns, call.complete_ns, call.action)
        for call in (
            Call("p", "write", 1, NO_RESULT, None, 0, 1, OK_, 1),
            Call("q", "read", None, 5, None, 2, 3, OK_, 2),
        )
    ]
    order = search(steps, model, Budget())
    assert (order.verdict, order.placed) == (Verdict.VIOLATED, [0])
