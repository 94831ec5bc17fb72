"""Infers the semantics of operations from their values, since names differ between tools."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from replication.analysis.linearizability.models import UNREAD
from replication.analysis.objects.calls import Call, Calls
from replication.analysis.objects.values import comparable, in_words, is_collection
from replication.errors import ConfigError
from replication.history import Outcome

_WITHOUT_ARGUMENT = ("read", "dequeue", "drain", "acquire", "release")
_READS = {"r": "r", "read": "r", "get": "r"}
_WRITES = {"w": "w", "write": "w", "put": "w", "append": "append"}
_MICRO = {text: name for word, name in (_READS | _WRITES).items() for text in (word, f":{word}")}
_PROBLEMS_MAX = 10


def is_transaction(value: Any) -> bool:
    """Return whether ``value`` is a list of [f key value]; a read may lack its value."""
    return isinstance(value, list | tuple) and all(
        isinstance(op, list | tuple)
        and len(op) in (2, 3)
        and isinstance(op[0], str)
        and op[0] in _MICRO
        and (len(op) == 3 or _MICRO[op[0]] == "r")
        for op in value
    )


def question(name: str, value: Any) -> Hashable:
    """Return a key for the request that an operation's invocation and completion share."""
    if name != "txn" and not (value and is_transaction(value)):
        return name, None if name == "read" else comparable(value)
    return name, tuple(
        (op[0], comparable(op[1]), None if _MICRO[op[0]] == "r" else comparable(op[2]))
        for op in value or ()
    )


def understand(found: Calls, place: str, *, refusals: bool = False) -> Calls:
    """Convert the raw values of a file into keys, arguments and results.

    With ``refusals``, a failed compare-and-set observed another value, as in Porcupine's logs.
    Otherwise a failed operation had no effect and observed nothing, as in Jepsen's.
    """
    calls = found.calls
    if _are_maps(calls):
        for call in calls:
            call.argument = _micro(call.name, call.argument)
            call.result = _micro(call.name, call.result)
    if _are_transactions(calls):
        for call in calls:
            call.name = "txn"
            call.argument = call.argument or []
    elif _is_key_value_log(calls):
        found.start = ""
    elif _are_pairs(calls):
        if all(_is_argument(call.name, call.argument) for call in calls):
            found.notes.append(
                "every value is a pair and no read disambiguates them, so they are treated as "
                "[key value] (jepsen.independent)"
            )
        alone = not all(call.outcome is not Outcome.OK or _has_key(call) for call in calls)
        for call in calls:
            _divide(call, alone)
    _name_by_values(calls)
    found.calls = calls = [*_each_drained(calls)]
    problems = []
    for call in calls:
        problem = _understand(call, refusals)
        if problem is not None:
            problems.append(f"{place}:{call.line}: {problem}")
            if len(problems) >= _PROBLEMS_MAX:
                break
    if problems:
        raise ConfigError(problems)
    return found


def _are_maps(calls: Sequence[Call]) -> bool:
    """Return whether reads and writes are maps, each of a subset of the keys."""
    written = [call.argument for call in calls if call.name == "write"]
    read = [call.result for call in calls if call.name == "read" and call.outcome is Outcome.OK]
    maps = [value for value in (*written, *read) if isinstance(value, dict)]
    written_key_sets = {frozenset(value) for value in written if isinstance(value, dict)}
    return (
        bool(written)
        and len(maps) == len(written) + len(read)
        and any(frozenset(value) not in written_key_sets for value in read)
        and all(call.name in ("read", "write") and call.key is None for call in calls)
    )


def _micro(name: str, value: Any) -> Any:
    return [[name, key, item] for key, item in value.items()] if isinstance(value, dict) else value


def _are_transactions(calls: Sequence[Call]) -> bool:
    """Return whether the operations are multi-key transactions, whatever their names."""
    return all(
        call.name in ("read", "write", "txn")
        and call.key is None
        and (is_transaction(call.argument) or (call.argument is None and call.name == "read"))
        and (call.outcome is not Outcome.OK or is_transaction(call.result))
        for call in calls
    ) and any(call.argument or call.result for call in calls)


def _is_key_value_log(calls: Sequence[Call]) -> bool:
    """Return whether these are gets and puts of strings, as in Porcupine's key-value logs.

    A key that was never written reads as "" there.
    """
    return all(
        call.key is not None
        and call.name in ("read", "write", "append")
        and (call.name != "read" or call.outcome is not Outcome.OK or isinstance(call.result, str))
        for call in calls
    )


def _are_pairs(calls: Sequence[Call]) -> bool:
    """Return whether every value can be a [key value] pair, as in jepsen.independent.

    A compare-and-set may be [key from to], a delete [key].
    """
    return all(
        call.key is None
        and _is_pair(call.name, call.argument)
        and (call.outcome is not Outcome.OK or _answers(call))
        and (len(call.argument) != 2 or _is_argument(call.name, call.argument[1]))
        for call in calls
    )


def _answers(call: Call) -> bool:
    """Return whether the result repeats the key, or is a read's collection without the key."""
    return _has_key(call) or (call.name == "read" and is_collection(call.result))


def _has_key(call: Call) -> bool:
    return _is_pair(call.name, call.result) and bool(call.result[0] == call.argument[0])


def _is_pair(name: str, value: Any) -> bool:
    lengths = {"cas": (2, 3), "refused": (2, 3), "delete": (1, 2)}.get(name, (2,))
    return isinstance(value, list | tuple) and len(value) in lengths


def _divide(call: Call, alone: bool) -> None:
    """Split the key off argument and result. With ``alone``, read results have no key."""
    key, *rest = call.argument
    call.key = comparable(key)
    call.argument = rest if len(rest) == 2 else rest[0] if rest else None
    if call.outcome is Outcome.OK and not (alone and call.name == "read"):
        call.result = call.result[-1]


def _is_argument(name: str, value: Any) -> bool:
    """Return whether ``value`` is a valid argument of the operation ``name``."""
    if name in _WITHOUT_ARGUMENT:
        return value is None
    if name == "txn":
        return is_transaction(value)
    return name not in ("cas", "refused") or (isinstance(value, list | tuple) and len(value) == 2)


def _name_by_values(calls: Sequence[Call]) -> None:
    """Rename writes to additions if reads return collections of the written values."""
    if {call.name for call in calls} != {"read", "write"}:
        return
    results = [call.result for call in calls if call.name == "read" and call.outcome is Outcome.OK]
    non_null = [result for result in results if result is not None]
    if (
        non_null
        and all(map(is_collection, non_null))
        and not any(is_collection(call.argument) for call in calls if call.name == "write")
    ):
        for call in calls:
            call.name = "add" if call.name == "write" else call.name


def _each_drained(calls: Sequence[Call]) -> Iterator[Call]:
    """Yield a dequeue for each element that a drain returned."""
    for call in calls:
        if call.name != "drain":
            yield call
        elif call.outcome is Outcome.OK and is_collection(call.result):
            yield from (replace(call, name="dequeue", result=element) for element in call.result)
        else:
            yield replace(call, name="dequeue")


def _understand(call: Call, refusals: bool) -> str | None:
    """Normalize argument and result for the models; return an error message, or None."""
    argument, result = call.argument, call.result
    if not _is_argument(call.name, argument) and call.name not in _WITHOUT_ARGUMENT:
        expected = "[from to]" if call.name == "cas" else "a list of [f key value]"
        return f"the value of {call.name} is {in_words(comparable(argument))}, expected {expected}"
    succeeded = call.outcome is Outcome.OK
    if call.name == "add" and argument is None:
        argument = 1
    elif call.name == "delete":
        call.name, argument = "write", None
    elif call.name == "txn":
        known = succeeded and is_transaction(result)
        call.argument = _micro_operations(result if known else argument, known)
        call.result = UNREAD
        return None
    elif (
        call.name == "cas"
        and refusals
        and call.outcome is Outcome.FAIL
        and isinstance(result, list | tuple)
    ):
        call.name = "refused"  # after a timeout the value would not be the pair
    call.argument = comparable(argument)
    has_result = call.name in ("read", "dequeue") and succeeded
    call.result = comparable(result) if has_result else UNREAD
    return None


def _micro_operations(value: Any, known: bool) -> tuple[Any, ...]:
    """Return (f, key, value) per micro-operation. Read values are UNREAD unless ``known``."""
    return tuple(
        (
            _MICRO[name],
            comparable(key),
            comparable(given[0]) if given and (known or _MICRO[name] != "r") else UNREAD,
        )
        for name, key, *given in value or ()
    )
