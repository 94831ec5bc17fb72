"""Infers the model (the data type) of a history from operation names and values.

A model that does not match would accept any history, so it is rejected.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from decimal import MAX_PREC, Context, Decimal
from typing import Any

from replication.checker.objects.calls import Call, describe_call
from replication.checker.objects.values import format_value, is_collection, is_number, to_comparable
from replication.errors import ConfigError
from replication.wording.phrases import join_names

_MODELS_BY_OPERATIONS = {  # the operations of each data type, and its models, simplest first
    ("read", "write"): ("register", "cas-register"),
    ("read", "write", "cas"): ("cas-register",),
    ("acquire", "release"): ("mutex",),
    ("txn",): ("multi-register",),
    ("enqueue", "dequeue"): ("queue", "fifo-queue"),
    ("read", "append", "write"): ("append",),
}
_EXPECTED_VALUES = {
    "counter": "a number",
    "append": "a list or a string",
    "set": "a list",
    "queue": "a list",
    "fifo-queue": "a list",
    "mutex": "true (locked) or false",
    "multi-register": "a map of keys to values",
}


def matching_models(calls: Sequence[Call]) -> tuple[str, ...]:
    """Return every model that supports these operations, simplest first.

    Raises ConfigError if there is none.
    """
    names = {"cas" if call.name == "refused" else call.name for call in calls}
    if names == {"read"}:
        return tuple(_models_for_read_only_history(calls))
    if "add" in names and names <= {"read", "add"}:
        return _infer_counter_or_set_model(calls)
    matching = next(
        (models for known, models in _MODELS_BY_OPERATIONS.items() if names <= {*known}), None
    )
    if matching is None:
        first = {call.name: call.line for call in reversed(calls)}
        labels = [f"{name} (line {first[name]})" for name in sorted(first)]
        raise ConfigError([f"no model supports all of these operations: {join_names(labels)}"])
    if matching == ("append",):
        _require_read_type(
            calls, "append", lambda result: is_collection(result) or isinstance(result, str)
        )
    return matching


def _non_nil_reads(calls: Iterable[Call]) -> Iterator[Call]:
    return (call for call in calls if call.is_completed_read and call.result is not None)


def _models_for_read_only_history(calls: Sequence[Call]) -> Iterator[str]:
    yield from ("register", "cas-register")
    results = [call.result for call in _non_nil_reads(calls)]
    if all(map(is_number, results)):
        yield "counter"
    if all(map(is_collection, results)):
        yield from ("set", "append")


def _infer_counter_or_set_model(calls: Sequence[Call]) -> tuple[str, ...]:
    read = next(_non_nil_reads(calls), None)
    numeric = all(is_number(call.argument) for call in calls if call.name == "add")
    if read is None:
        return ("counter", "set") if numeric else ("set",)
    if is_collection(read.result):
        _require_read_type(calls, "set", is_collection)
        return ("set",)
    if numeric and isinstance(read.result, str):
        raise ConfigError(
            [f"{describe_call(read)}: expected a number, or a list such as [1, 2] for a set"]
        )
    if not numeric:
        other = next(call for call in calls if call.name == "add" and not is_number(call.argument))
        problem = (
            f"{describe_call(read)} and {describe_call(other)}: the object is neither a "
            "counter (which adds only numbers) nor a set (which is read as a list)"
        )
        raise ConfigError([problem])
    _require_read_type(calls, "counter", is_number)
    return ("counter",)


def _require_read_type(calls: Iterable[Call], model: str, fits: Any) -> None:
    for call in _non_nil_reads(calls):
        if not fits(call.result):
            expected = _EXPECTED_VALUES[model]
            problem = f"a read returned {format_value(call.result)}, expected {expected}"
            raise ConfigError([f"line {call.end_line or call.line}: {problem}"])


def require_matching_model(calls: Sequence[Call], model: str) -> None:
    """Raise ConfigError, naming a matching model, if ``model`` does not match the operations."""
    fitting = matching_models(calls)
    if model not in fitting:
        display_names = {"refused": "cas", "txn": "transactions"}
        names = sorted({display_names.get(call.name, call.name) for call in calls})
        problem = f"the operations are {join_names(names)}: --model {model} does not support them"
        raise ConfigError([f"{problem}; use --model {fitting[0]}"])


def initial_values(
    model: str, initial: Any, calls: Sequence[Call], default: Any = None
) -> dict[Hashable, Any]:
    """Return the initial value of each key. ``initial`` may be a map with a value per key.

    Keys for which ``initial`` has no value get ``default``. Raises ConfigError if ``initial`` is
    not a valid value of the model.
    """
    keys = dict.fromkeys(call.key for call in calls)
    if initial is None or initial == {}:
        return dict.fromkeys(keys, default)
    if isinstance(initial, dict) and None not in keys and not _is_value_read(initial, calls):
        named = {key_name(name): value for name, value in initial.items()}
        return {key: _parse_initial_value(model, named.get(key_name(key), default)) for key in keys}
    start = _parse_initial_value(model, initial)
    if model == "multi-register" and start:
        registers = {key_name(key): key for call in calls for _, key, _ in call.argument}
        start = {
            registers.get(key_name(name), name): to_comparable(value)
            for name, value in start.items()
        }
    return dict.fromkeys(keys, start)


def _is_value_read(initial: dict[str, Any], calls: Sequence[Call]) -> bool:
    """Return whether a read returned the map ``initial``, which is then a value of the objects."""
    value = to_comparable(initial)
    return any(call.result == value for call in calls)


def key_name(key: Hashable) -> str:
    """Return the name by which ``--initial`` refers to a key, such as "x" for the keyword :x."""
    return str(key).removeprefix(":")


def _parse_initial_value(model: str, initial: Any) -> Any:
    value = to_comparable(initial)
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
        expected = f"{_EXPECTED_VALUES[model]} for --model {model}"
        raise ConfigError([f"--initial is {format_value(value)}, expected {expected}"])
    return initial if model in ("mutex", "multi-register") else value


def to_exact_decimals(
    calls: list[Call], starts: dict[Hashable, Any]
) -> tuple[list[Call], dict[Hashable, Any]]:
    """Convert a counter's calls and initial values to decimals, so that 0.1 + 0.2 is 0.3.

    The database may have summed in binary floating point, so a read's result is rounded to the
    precision of the amounts if it differs only by a rounding error.
    """
    starts = {key: start or 0 for key, start in starts.items()}
    amounts = [*(call.argument for call in calls if call.name == "add"), *starts.values()]
    if not any(type(number) is float for number in (*amounts, *(call.result for call in calls))):
        return calls, starts
    digits = min(_decimal_exponent(amount) for amount in amounts)
    step = Decimal(1).scaleb(digits)

    def rounded(result: Any) -> Any:
        if not is_number(result):
            return result
        value = Decimal(repr(result))
        near = value.quantize(step, context=Context(prec=MAX_PREC))  # the default is 28 digits
        return near if abs(value - near) < abs(near) * Decimal("1e-9") + step / 1_000_000 else value

    changed = [
        replace(call, argument=Decimal(repr(call.argument)), result=rounded(call.result))
        if call.name == "add"
        else replace(call, result=rounded(call.result))
        for call in calls
    ]
    return changed, {key: Decimal(repr(start)) for key, start in starts.items()}


def _decimal_exponent(amount: float) -> int:
    exponent = Decimal(repr(amount)).as_tuple().exponent
    assert isinstance(exponent, int), "counter amounts must be finite numbers"
    return min(exponent, 0)
