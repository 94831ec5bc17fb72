"""Infers the model (the data type) of a history from operation names and values.

A model that does not match would accept any history, so it is rejected.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from decimal import Decimal
from typing import Any

from replication.analysis.objects.calls import Call, told
from replication.analysis.objects.values import comparable, in_words, is_collection, is_number
from replication.analysis.phrases import listed
from replication.errors import ConfigError

_OBJECTS = {  # the operations of each data type, and its models, simplest first
    ("read", "write"): ("register", "cas-register"),
    ("read", "write", "cas"): ("cas-register",),
    ("acquire", "release"): ("mutex",),
    ("txn",): ("multi-register",),
    ("enqueue", "dequeue"): ("queue", "fifo-queue"),
    ("read", "append", "write"): ("append",),
}
_EXPECTED = {
    "counter": "a number",
    "append": "a list or a string",
    "set": "a list",
    "queue": "a list",
    "fifo-queue": "a list",
    "mutex": "true (locked) or false",
    "multi-register": "a map of keys to values",
}


def models_for(calls: Sequence[Call]) -> tuple[str, ...]:
    """Return every model that supports these operations, simplest first.

    Raises ConfigError if there is none.
    """
    names = {"cas" if call.name == "refused" else call.name for call in calls}
    if names == {"read"}:
        return tuple(_read_alike(calls))
    if "add" in names and names <= {"read", "add"}:
        return _counter_or_set(calls)
    matching = next((models for known, models in _OBJECTS.items() if names <= {*known}), None)
    if matching is None:
        first = {call.name: call.line for call in reversed(calls)}
        labels = [f"{name} (line {first[name]})" for name in sorted(first)]
        raise ConfigError([f"no model supports all of these operations: {listed(labels)}"])
    if matching == ("append",):
        _expect(calls, "append", lambda result: is_collection(result) or isinstance(result, str))
    return matching


def _read_alike(calls: Sequence[Call]) -> Iterator[str]:
    """Yield the models that match a read-only history."""
    yield from ("register", "cas-register")
    results = [call.result for call in calls if call.reads and call.result is not None]
    if all(map(is_number, results)):
        yield "counter"
    if all(map(is_collection, results)):
        yield from ("set", "append")


def _counter_or_set(calls: Sequence[Call]) -> tuple[str, ...]:
    read = next((call for call in calls if call.reads and call.result is not None), None)
    numeric = all(is_number(call.argument) for call in calls if call.name == "add")
    if read is None:
        return ("counter", "set") if numeric else ("set",)
    if is_collection(read.result):
        _expect(calls, "set", is_collection)
        return ("set",)
    if numeric and isinstance(read.result, str):
        raise ConfigError([f"{told(read)}: expected a number, or a list such as [1, 2] for a set"])
    if not numeric:
        other = next(call for call in calls if call.name == "add" and not is_number(call.argument))
        raise ConfigError(
            [f"{told(read)} and {told(other)}: a counter adds numbers, and a set is read as a list"]
        )
    _expect(calls, "counter", is_number)
    return ("counter",)


def _expect(calls: Iterable[Call], model: str, fits: Any) -> None:
    for call in calls:
        if call.reads and call.result is not None and not fits(call.result):
            expected = _EXPECTED[model]
            raise ConfigError([f"line {call.end_line or call.line}: a read returned "
                               f"{in_words(call.result)}, expected {expected}"])  # fmt: skip


def refuse_misfit(calls: Sequence[Call], model: str) -> None:
    """Raise ConfigError, naming a matching model, if ``model`` does not match the operations."""
    fitting = models_for(calls)
    if model not in fitting:
        display_names = {"refused": "cas", "txn": "transactions"}
        names = sorted({display_names.get(call.name, call.name) for call in calls})
        raise ConfigError(
            [
                f"the operations are {listed(names)}: --model {model} does not support them; "
                f"use --model {fitting[0]}"
            ]
        )


def starts_of(model: str, initial: Any, calls: Sequence[Call]) -> dict[Hashable, Any]:
    """Return the initial value of each key. ``initial`` may be a map with a value per key.

    Raises ConfigError if ``initial`` is not a valid value of the model.
    """
    keys = dict.fromkeys(call.key for call in calls)
    by_name = {_name(key): key for key in keys}
    if isinstance(initial, dict) and model != "multi-register" and None not in keys:
        named = {
            by_name[_name(name)]: value for name, value in initial.items() if _name(name) in by_name
        }
        if len(named) == len(initial):
            return {key: _start(model, named.get(key)) for key in keys}
    start = _start(model, initial)
    if model == "multi-register" and start:
        registers = {_name(key): key for call in calls for _, key, _ in call.argument}
        start = {registers.get(str(name), name): comparable(value) for name, value in start.items()}
    return dict.fromkeys(keys, start)


def _name(key: Hashable) -> str:
    return str(key).removeprefix(":")


def _start(model: str, initial: Any) -> Any:
    value = comparable(initial)
    fits = {
        "counter": is_number(initial),
        "append": isinstance(initial, str) or is_collection(initial),
        "set": is_collection(initial),
        "queue": is_collection(initial),
        "fifo-queue": is_collection(initial),
        "mutex": isinstance(initial, bool),
        "multi-register": isinstance(initial, dict),
    }
    if initial is not None and not fits.get(model, True):
        raise ConfigError(
            [f"--initial is {in_words(value)}, expected {_EXPECTED[model]} for --model {model}"]
        )
    return initial if model in ("mutex", "multi-register") else value


def exact(calls: list[Call], starts: dict[Hashable, Any]) -> tuple[list[Call], dict[Hashable, Any]]:
    """Convert a counter's calls and initial values to decimals, so that 0.1 + 0.2 is 0.3.

    The database may have summed in binary floating point, so a read's result is rounded to the
    precision of the amounts if it differs only by a rounding error.
    """
    starts = {key: start or 0 for key, start in starts.items()}
    amounts = [*(call.argument for call in calls if call.name == "add"), *starts.values()]
    if not any(type(number) is float for number in (*amounts, *(call.result for call in calls))):
        return calls, starts
    digits = min(_digits(amount) for amount in amounts)
    step = Decimal(1).scaleb(digits)

    def rounded(result: Any) -> Any:
        if not is_number(result):
            return result
        value = Decimal(repr(result))
        near = value.quantize(step)
        return near if abs(value - near) < abs(near) * Decimal("1e-9") + step / 1_000_000 else value

    changed = [
        replace(call, argument=Decimal(repr(call.argument)))
        if call.name == "add"
        else replace(call, result=rounded(call.result))
        for call in calls
    ]
    return changed, {key: Decimal(repr(start)) for key, start in starts.items()}


def _digits(amount: float) -> int:
    exponent = Decimal(repr(amount)).as_tuple().exponent
    assert isinstance(exponent, int), "numbers are finite"
    return min(exponent, 0)
