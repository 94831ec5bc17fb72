"""Brute-force consistency oracles for short histories: every order and every dependency."""

from collections.abc import Callable, Iterator, Sequence
from itertools import combinations, permutations, product
from random import Random
from typing import Any

from replication.checker.linearizability.models import MODELS, NO_RESULT
from replication.checker.objects.calls import Call
from replication.history import Outcome

Before = Callable[[Call, Call], bool]


def precedes_in_real_time(one: Call, other: Call) -> bool:
    return one.complete_ns is not None and one.complete_ns < other.invoke_ns


def precedes_in_session(one: Call, other: Call) -> bool:
    return one.process == other.process and precedes_in_real_time(one, other)


def has_valid_order(calls: Sequence[Call], model: str, before: Before) -> bool:
    """Return whether an order keeps ``before`` and explains every answer of all keys."""
    done = [op for op in calls if op.outcome is not Outcome.FAIL]
    start = {op.key: MODELS[model](None).initial for op in done}
    return _search_orders(done, start, model, before)


def _search_orders(
    remaining: list[Call], states: dict[Any, Any], model: str, before: Before
) -> bool:
    if all(op.complete_ns is None for op in remaining):
        return True
    for call in remaining:
        if any(before(other, call) for other in remaining if other is not call):
            continue
        state = MODELS[model](None).apply(states[call.key], call.action)
        if state is not None:
            rest = [op for op in remaining if op is not call]
            if _search_orders(rest, {**states, call.key: state}, model, before):
                return True
    return False


def observed_writes(calls: Sequence[Call], read: Call, many: bool) -> set[int]:
    """Return the writes that a read shows, by their indexes in ``calls``."""
    values = read.result if many else (read.result,)
    return {
        place
        for place, op in enumerate(calls)
        if op.name != "read" and op.key == read.key and op.argument in values
    }


def violated_levels(calls: Sequence[Call], model: str) -> Iterator[str]:
    """Yield "session" or "causal" for each process whose reads fit no order of the writes."""
    many = model in ("append", "set")
    shown = [
        observed_writes(calls, op, many) if op.is_completed_read else set[int]() for op in calls
    ]
    read = {write for nodes in shown for write in nodes}
    effective = [at for at, op in enumerate(calls) if op.complete_ns is not None or at in read]
    before = {
        one: {other for other in effective if precedes_in_session(calls[other], calls[one])}
        for one in effective
    }
    past = {one: before[one] | shown[one] for one in effective}
    for _ in effective:
        past = {one: nodes.union(*(past[op] for op in nodes)) for one, nodes in past.items()}
    if any(one in nodes for one, nodes in past.items()):
        yield "session"  # a cycle: no order of the writes extends the causal order
        return

    def had(one: int) -> set[int]:
        """Return what the process of ``one`` had written or read before."""
        writes = {op for op in before[one] if calls[op].name != "read"}
        return writes.union(*(shown[op] for op in before[one]))

    def required(one: int, level: str) -> set[int]:
        """Return the writes to its key that the read ``one`` must see, or that it did see."""
        through = shown[one].union(*(shown[op] for op in before[one]))
        session = (had(one) | shown[one]).union(*(had(op) for op in through))
        known = session if level == "session" else past[one]
        return {op for op in known if calls[op].name != "read" and calls[op].key == calls[one].key}

    def explains(order: Sequence[int], one: int, level: str) -> bool:
        visible = required(one, level)
        values = tuple(calls[op].argument for op in order if op in visible)
        if model == "set":
            return {*values} == {*calls[one].result}
        return bool(calls[one].result == (values if many else values[-1] if values else None))

    reads = [op for op in effective if calls[op].is_completed_read]
    orders = [
        order
        for order in permutations(op for op in effective if calls[op].name != "read")
        if not any(later in past[earlier] for earlier, later in combinations(order, 2))
    ]
    for level, process in product(("session", "causal"), {calls[op].process for op in reads}):
        own = [op for op in reads if calls[op].process == process]
        if not any(all(explains(order, op, level) for op in own) for order in orders):
            yield level


def random_calls(rng: Random, model: str) -> list[Call]:
    """Return a few operations of three processes on two keys, valid or invalid."""
    added = {"append": "append", "set": "add"}.get(model, "write")
    calls: list[Call] = []
    free = [0, 0, 0]
    for number in range(rng.randint(3, 7)):
        process, key = rng.randrange(3), rng.choice("xy")
        start = free[process] + rng.randrange(1, 3)
        end = free[process] = start + rng.randrange(4)
        call = Call(str(process), "read", None, NO_RESULT, key, start, end, Outcome.OK, number)
        if rng.random() < 0.5:
            call.name, call.argument = added, number
            if rng.random() < 0.15:
                call.complete_ns, call.outcome = None, Outcome.UNKNOWN
        calls.append(call)
    for call in calls:
        if call.name == "read":
            written = [op.argument for op in calls if op.name != "read" and op.key == call.key]
            some = rng.sample(written, rng.randint(0, len(written)))
            if rng.random() < 0.6:
                some.sort()
            call.result = tuple(some) if added != "write" else some[0] if some else None
    return calls
