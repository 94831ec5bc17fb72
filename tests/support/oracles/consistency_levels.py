"""The slow and obvious judges of a few calls on objects: every order, and every dependency."""

from collections.abc import Callable, Iterator, Sequence
from random import Random
from typing import Any

from replication.analysis.linearizability.models import MODELS, UNREAD
from replication.analysis.objects.calls import Call
from replication.history import Outcome

Before = Callable[[Call, Call], bool]


def in_time(one: Call, other: Call) -> bool:
    return one.complete_ns is not None and one.complete_ns < other.invoke_ns


def in_session(one: Call, other: Call) -> bool:
    return one.process == other.process and in_time(one, other)


def some_order(calls: Sequence[Call], model: str, before: Before) -> bool:
    """Return whether an order keeps ``before`` and explains every answer of all keys."""
    done = [each for each in calls if each.outcome is not Outcome.FAIL]
    start = {each.key: MODELS[model].make(None).initial for each in done}
    return _some_order(done, start, model, before)


def _some_order(left: list[Call], held: dict[Any, Any], model: str, before: Before) -> bool:
    if all(each.complete_ns is None for each in left):
        return True
    for call in left:
        if any(before(other, call) for other in left if other is not call):
            continue
        state = MODELS[model].make(None).apply(held[call.key], call.action)
        if state is not None:
            rest = [each for each in left if each is not call]
            if _some_order(rest, {**held, call.key: state}, model, before):
                return True
    return False


def seen(calls: Sequence[Call], read: Call, many: bool) -> set[int]:
    """Return the writes that a read shows, by their places in ``calls``."""
    values = read.result if many else (read.result,)
    return {
        place
        for place, each in enumerate(calls)
        if each.name != "read" and each.key == read.key and each.argument in values
    }


def missing(calls: Sequence[Call], model: str) -> Iterator[str]:
    """Yield "session" or "causal" for each write that a read misses, as the definitions have it."""
    many = model in ("append", "set")
    shown = [seen(calls, each, many) if each.reads else set[int]() for each in calls]
    read = {write for mine in shown for write in mine}
    there = [at for at, each in enumerate(calls) if each.complete_ns is not None or at in read]
    before = {
        one: {other for other in there if in_session(calls[other], calls[one])} for one in there
    }
    past = {one: before[one] | shown[one] for one in there}
    for _ in there:
        past = {one: mine.union(*(past[each] for each in mine)) for one, mine in past.items()}
    if any(one in mine for one, mine in past.items()):
        yield "causal"  # in a circle

    def had(one: int) -> set[int]:
        """Return what the process of ``one`` had written or read before."""
        writes = {each for each in before[one] if calls[each].name != "read"}
        return writes.union(*(shown[each] for each in before[one]))

    for one in (each for each in there if calls[each].reads):
        through = shown[one].union(*(shown[each] for each in before[one]))
        session = (had(one) | shown[one]).union(*(had(each) for each in through))
        for write in past[one] | session:
            if calls[write].name == "read" or calls[write].key != calls[one].key:
                continue
            if write not in shown[one] and (many or shown[one] <= past[write]):
                yield "session" if write in session else "causal"
        if model == "append" and _is_reversed(calls, one, past):
            yield "causal"


def _is_reversed(calls: Sequence[Call], read: int, past: dict[int, set[int]]) -> bool:
    """Return whether a list has an element behind one that depends on it."""
    places = {each.argument: at for at, each in enumerate(calls) if each.name != "read"}
    order = [places[element] for element in calls[read].result]
    return any(two in past[one] for at, one in enumerate(order) for two in order[at:])


def random_calls(rng: Random, model: str) -> list[Call]:
    """Return a few operations of three processes on two keys, right or wrong."""
    added = {"append": "append", "set": "add"}.get(model, "write")
    calls: list[Call] = []
    free = [0, 0, 0]
    for number in range(rng.randint(3, 7)):
        process, key = rng.randrange(3), rng.choice("xy")
        start = free[process] + rng.randrange(1, 3)
        end = free[process] = start + rng.randrange(4)
        call = Call(str(process), "read", None, UNREAD, key, start, end, Outcome.OK, number)
        if rng.random() < 0.5:
            call.name, call.argument = added, number
            if rng.random() < 0.15:
                call.complete_ns, call.outcome = None, Outcome.UNKNOWN
        calls.append(call)
    for call in calls:
        if call.name == "read":
            there = [
                each.argument for each in calls if each.name != "read" and each.key == call.key
            ]
            some = rng.sample(there, rng.randint(0, len(there)))
            if rng.random() < 0.6:
                some.sort()
            call.result = tuple(some) if added != "write" else some[0] if some else None
    return calls
