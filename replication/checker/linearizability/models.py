"""Sequential specifications for the linearizability search: effects and preconditions.

This framework's own histories are modelled as one register per key (``register_histories``). Some
reads are impossible for any register, and are reported separately.

A state is a tuple, so that it is hashable and never None. A read with an unknown result has no
precondition. Values are compared without conversion: 1 is not "1".
"""

from bisect import bisect_left
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, TypeAlias

from replication.checker import phrases
from replication.checker.findings import Witness
from replication.checker.linearizability.search import Action, Step
from replication.checker.view import View
from replication.history import Operation, OperationKind, Outcome, SeenVersion

State: TypeAlias = tuple[Any, ...]
NO_RESULT = object()  # marks a read without a result to check
ANY_STATE = object()  # the initial state of several registers, if it is unknown
_UNREAD = (object(),)  # the state of a string that no read can return


@dataclass(frozen=True, slots=True)
class Register:
    """The model of a register that holds a single value.

    Its actions are "read", "write", "cas" and "refused" (a "cas" whose comparison failed).
    """

    initial_value: Any = None

    @property
    def initial(self) -> State:
        return (self.initial_value,)

    def apply(self, state: State, action: Action) -> State | None:
        match action.name:
            case "write":
                return (action.argument,)
            case "read":
                return state if action.result is NO_RESULT or state[0] == action.result else None
            case "cas":
                expected, new = action.argument
                return (new,) if state[0] == expected else None
            case _:  # refused
                return state if state[0] != action.argument[0] else None

    def changes_state(self, action: Action) -> bool:
        return action.name in ("write", "cas")

    def required_value(self, action: Action) -> Hashable | None:
        """Return the value that the register must hold for ``action``; None if there is none.

        The value is wrapped in a 1-tuple, because None is also a valid register value.
        """
        if action.name == "read" and action.result is not NO_RESULT:
            return (action.result,)
        return (action.argument[0],) if action.name == "cas" else None

    def provided_values(self, action: Action | None) -> tuple[Hashable, ...]:
        if action is None:
            return ((self.initial_value,),)
        return ((action.argument if action.name == "write" else action.argument[1],),)


@dataclass(frozen=True, slots=True)
class PartialUpdateModel:
    """An object whose updates are partial, such as a set. It gives the search no pruning hints."""

    initial: State
    apply: Callable[[State, Action], State | None]
    changes_state: Callable[[Action], bool] = lambda action: action.name != "read"

    def required_value(self, action: Action) -> Hashable | None:
        return None

    def provided_values(self, action: Action | None) -> tuple[Hashable, ...]:
        return ()


def _apply_counter_action(state: State, action: Action) -> State | None:
    if action.name == "add":
        total = state[0] + action.argument
        return (total,) if action.result in (NO_RESULT, None, total) else None
    return state if action.result is NO_RESULT or state[0] == action.result else None


def _apply_list_action(state: State, action: Action) -> State | None:
    """The state is the appended parts. A result that is a string must be their concatenation."""
    if action.name == "write":
        return (action.argument,)
    result = action.result
    if isinstance(result, str):
        if "".join(map(str, state)) != result:
            return None
    elif action.name == "read" and result is not NO_RESULT and state != tuple(result or ()):
        return None
    return (*state, action.argument) if action.name == "append" else state


def merge_unread_strings(model: PartialUpdateModel, results: Iterable[str]) -> PartialUpdateModel:
    """Return the append ``model`` with one state for all strings that begin none of ``results``.

    No append can make such a string readable, so the search need not tell apart the orders of the
    appends that led to it. ``results`` must have everything that was read from the object.
    """
    ordered = sorted(results)

    def apply(state: State, action: Action) -> State | None:
        if state is _UNREAD and action.name != "write":
            return state if action.result is NO_RESULT else None
        after = model.apply(state, action)
        if after is None:
            return None
        text = "".join(map(str, after))
        at = bisect_left(ordered, text)
        return (text,) if at < len(ordered) and ordered[at].startswith(text) else _UNREAD

    return PartialUpdateModel(model.initial, apply)


def _apply_set_action(state: State, action: Action) -> State | None:
    if action.name == "add":
        return state if action.argument in state else _sorted_elements((*state, action.argument))
    is_possible = action.result is NO_RESULT or state == _sorted_elements(action.result or ())
    return state if is_possible else None


def _sorted_elements(elements: Any) -> State:
    return _sorted_multiset(set(elements))


def _sorted_multiset(elements: Any) -> State:
    return tuple(sorted(elements, key=lambda element: (str(type(element)), str(element))))


def _apply_queue_action(state: State, action: Action) -> State | None:
    """Return the state of an unordered queue after ``action``, or None if it is impossible.

    A dequeue may return any element of the queue. One with an unknown outcome leaves NO_RESULT in
    the state, and removes an element only when a later dequeue finds the queue empty.
    """
    if action.name == "enqueue":
        return _sorted_multiset((*state, action.argument))
    if action.result is NO_RESULT:
        return _sorted_multiset((*state, NO_RESULT))
    if action.result is None:
        unused = 2 * state.count(NO_RESULT) - len(state)
        return (NO_RESULT,) * unused if unused >= 0 else None
    if action.result not in state:
        return None
    at = state.index(action.result)
    return state[:at] + state[at + 1 :]


def _apply_fifo_queue_action(state: State, action: Action) -> State | None:
    if action.name == "enqueue":
        return (*state, action.argument)
    if action.result is None:
        return None if state else state
    return state[1:] if action.result is NO_RESULT or state[:1] == (action.result,) else None


def _apply_mutex_action(state: State, action: Action) -> State | None:
    wanted = action.name == "acquire"
    return (wanted,) if state[0] is not wanted else None


@dataclass(frozen=True, slots=True)
class _Appended:
    """A list that was neither read nor written: unknown initial elements, then ``elements``."""

    elements: tuple[Any, ...] = ()


def _apply_transaction(state: State, action: Action, unset: Any = None) -> State | None:
    """Apply ``[operation, register, value]`` steps to the sorted (register, value) pairs ``state``.

    The search also enforces real-time order, so this model checks strict serializability. ``unset``
    is the value of a register that is not in ``state``. If that is ``_Appended()``, the first read
    of a register that was not overwritten determines its initial value.
    """
    stored = dict(state)
    for name, register, value in action.argument:
        current = stored.get(register, unset)
        if name in ("w", "write"):
            stored[register] = value
        elif name == "append":
            stored[register] = (
                _Appended((*current.elements, value))
                if isinstance(current, _Appended)
                else _append(current, value)
            )
        elif value is NO_RESULT:
            continue
        elif isinstance(current, _Appended):
            suffix = current.elements
            if suffix and not (isinstance(value, tuple) and value[-len(suffix) :] == suffix):
                return None
            stored[register] = value
        elif _empty_to_none(current) != _empty_to_none(value):
            return None
    return _sorted_items(stored)


def _append(current: Any, element: Any) -> State:
    """Return a register's value after an append; a scalar becomes the first element."""
    if current is None:
        return (element,)
    return (*current, element) if isinstance(current, tuple) else (current, element)


def _multi_register(start: Any) -> PartialUpdateModel:
    if start is ANY_STATE:
        apply = partial(_apply_transaction, unset=_Appended())
        return PartialUpdateModel((), apply, lambda action: True)
    return PartialUpdateModel(_sorted_items(start or ()), _apply_transaction, _has_writes)


def _empty_to_none(value: Any) -> Any:
    """Normalise an empty list to None, so that it equals a list that was never written."""
    return None if value == () else value


def _sorted_items(registers: Any) -> State:
    return tuple(sorted(dict(registers).items(), key=lambda pair: str(pair[0])))


def _has_writes(action: Action) -> bool:
    return any(name in ("w", "write", "append") for name, _, _ in action.argument)


def _initial_list_state(start: Any) -> State:
    return (start,) if isinstance(start, str) and start else tuple(start or ())


# By the name that ``--model`` selects: creates the model from an initial value, or from None.
MODELS: dict[str, Callable[[Any], Register | PartialUpdateModel]] = {
    "register": Register,
    "cas-register": Register,
    "counter": lambda start: PartialUpdateModel((start or 0,), _apply_counter_action),
    "append": lambda start: PartialUpdateModel(_initial_list_state(start), _apply_list_action),
    "set": lambda start: PartialUpdateModel(_sorted_elements(start or ()), _apply_set_action),
    "queue": lambda start: PartialUpdateModel(_sorted_multiset(start or ()), _apply_queue_action),
    "fifo-queue": lambda start: PartialUpdateModel(tuple(start or ()), _apply_fifo_queue_action),
    "mutex": lambda start: PartialUpdateModel((bool(start),), _apply_mutex_action),
    "multi-register": _multi_register,
}


INITIAL = -1  # the state of a key that was never written


@dataclass(frozen=True, slots=True)
class VersionedRegister:
    """The register model for one key of this framework's histories, whose writes have ids.

    Write ids are unique, so a read identifies the write that it saw, while a compare-and-set
    expects a value that several writes may have set. A state is a write's number, or INITIAL.

    Actions: ``write`` (argument: the number), ``read`` (result: the number), ``cas`` (argument:
    the expected value and the number), ``refused`` (argument: the expected value and nothing).
    """

    values: Sequence[str | None]  # by number; None after a delete

    @property
    def initial(self) -> int:
        return INITIAL

    def apply(self, state: int, action: Action) -> int | None:
        if action.name == "write":
            number: int = action.argument
            return number
        if action.name == "read":
            return state if state == action.result else None
        expected, number = action.argument
        holds = self._value(state) == expected
        if action.name == "cas":
            return number if holds else None
        return None if holds else state

    def changes_state(self, action: Action) -> bool:
        return action.name in ("write", "cas")

    def required_value(self, action: Action) -> Hashable | None:
        """Return the number of the write that a read saw, or a 1-tuple of the expected value."""
        if action.name == "read":
            number: int = action.result
            return number
        return (action.argument[0],) if action.name == "cas" else None

    def provided_values(self, action: Action | None) -> tuple[Hashable, ...]:
        if action is None:
            number = INITIAL
        else:
            number = action.argument if action.name == "write" else action.argument[1]
        return (number, (self._value(number),))

    def _value(self, state: int) -> str | None:
        return None if state == INITIAL else self.values[state]


def build_search_steps(
    view: View, ordered: Sequence[Operation]
) -> tuple[list[Step], VersionedRegister]:
    """Convert the operations of one key to steps and a model for the linearizability search.

    ``ordered`` must be in order of invocation. A write with an unknown outcome that was read is
    taken to complete when its first read ends.
    """
    writes = [op for op in ordered if op.kind.is_write]
    numbers = {None: INITIAL, **{write.write_id: number for number, write in enumerate(writes)}}
    steps = []
    for op in ordered:
        end_ns = op.complete_ns
        if op.outcome is Outcome.UNKNOWN:
            end_ns = view.first_seen_ns.get(op.write_id or "")
        if op.kind is OperationKind.GET:
            action = Action("read", result=numbers[returned_write_id(op)])
        elif is_refused_cas(op):
            action = Action("refused", (op.expected, None))
        elif op.kind is OperationKind.COMPARE_AND_SET:
            action = Action("cas", (op.expected, numbers[op.write_id]))
        else:
            action = Action("write", numbers[op.write_id])
        steps.append(Step(op.invoke_ns, end_ns, action))
    return steps, VersionedRegister([write.value for write in writes])


IMPOSSIBLE_EXAMPLES_MAX = 5  # for one key


@dataclass(slots=True)
class RegisterHistories:
    """The input of the register checks: each key's operations, and any impossible reads.

    A read is impossible if no register could have returned its result, in any order of operations.
    """

    operations: dict[str, list[Operation]] = field(default_factory=dict)  # by key, in order of time
    # By key, the first few impossible reads, each with the version that proves it; None: it
    # returned several values.
    impossible: dict[str, list[tuple[Operation, SeenVersion | None]]] = field(default_factory=dict)
    impossible_count: int = 0
    ambiguous_reads: int = 0  # reads of several tombstones only: the version read is ambiguous

    def record_impossible_read(self, read: Operation, version: SeenVersion | None) -> None:
        self.impossible_count += 1
        examples = self.impossible.setdefault(read.key, [])
        if len(examples) < IMPOSSIBLE_EXAMPLES_MAX:
            examples.append((read, version))


def register_histories(view: View, *, skip: frozenset[int] = frozenset()) -> RegisterHistories:
    """Select the operations of each key that the register checks have to order.

    These are the acknowledged reads and all writes that may have taken effect. Left out are failed
    operations, writes with an unknown outcome that were never observed, and reads whose index is in
    ``skip``. Reads that no register could have returned are recorded separately.
    """
    result = RegisterHistories()
    for key, operations in view.by_key.items():
        compared = _cas_expected_values(operations)
        kept = [
            op
            for op in operations
            if (
                _may_affect_order(view, op, compared)
                if op.kind.is_write
                else op.outcome is Outcome.OK
                and op.index not in skip
                and _validate_register_read(view, result, op)
            )
        ]
        if kept:
            result.operations[key] = kept
    return result


def _cas_expected_values(operations: Sequence[Operation]) -> frozenset[str | None] | None:
    """Return the values that the compare-and-sets may have observed; None stands for any value."""
    swaps = [op for op in operations if op.kind is OperationKind.COMPARE_AND_SET]
    if any(is_refused_cas(swap) for swap in swaps):
        return None  # any other value explains a refusal
    return frozenset(swap.expected for swap in swaps if swap.outcome is not Outcome.FAIL)


def _may_affect_order(view: View, write: Operation, compared: frozenset[str | None] | None) -> bool:
    """Return whether ``write`` has to be included when searching for a valid order.

    A write with an unknown outcome is left out if no read returned it and no compare-and-set can
    have observed its value. Any order that is valid with such a write is also valid without it.
    """
    if write.write_id is None or view.writes.get(write.write_id) is not write:
        return False  # its write id is missing or used twice: see View.problems
    if write.outcome is Outcome.UNKNOWN:
        return write.write_id in view.first_seen_ns or compared is None or write.value in compared
    # A refused compare-and-set shows which value the register did not have.
    return write.outcome is Outcome.OK or is_refused_cas(write)


def is_refused_cas(write: Operation) -> bool:
    """Return whether ``write`` is a compare-and-set whose comparison certainly failed.

    A retried compare-and-set does not count, since an earlier attempt may have succeeded without a
    response. Nor does one in a transaction, which may have been refused because of another key.
    """
    return (
        write.kind is OperationKind.COMPARE_AND_SET
        and write.transaction is None
        and write.outcome is Outcome.FAIL
        and write.error == "Conflict"
        and write.attempts <= 1
        and write.complete_ns is not None
    )


def _validate_register_read(view: View, histories: RegisterHistories, read: Operation) -> bool:
    """Return whether a register could have returned ``read``; if not, record the reason."""
    for version in read.seen:
        write = view.writes.get(version.write_id)
        known = write is not None and write.key == read.key and write.outcome is not Outcome.FAIL
        if write is None or not known or _value_differs(version, write):
            histories.record_impossible_read(read, version)
            return False
    if len(read.seen) < 2:
        return True
    if len(read.live) > 1:
        histories.record_impossible_read(read, None)
    elif not read.live:
        histories.ambiguous_reads += 1
    return len(read.live) == 1


def _value_differs(version: SeenVersion, write: Operation) -> bool:
    return version.value != write.value and None not in (version.value, write.value)


def returned_write_id(read: Operation) -> str | None:
    """Return the id of the write that ``read`` returned, or None if it found no version.

    If the read returned both a value and tombstones, the id is that of the value.
    """
    shown = (len(read.seen) > 1 and read.live) or read.seen
    return shown[0].write_id if shown else None


def impossible_read_witness(view: View, read: Operation, version: SeenVersion | None) -> Witness:
    """Return the witness for a read that no register could have returned.

    ``version`` is the impossible version, or None if the read returned several siblings.
    """
    at = phrases.describe_completion(view, read)
    if version is None:
        text = (
            f"{read.client} got {len(read.live)} values of {read.key} at once{at}: "
            f"{phrases.describe_versions(view, read.live)}. A register holds one value; these are "
            "siblings from concurrent writes."
        )
        return phrases.build_witness(text, [*view.source_writes(read.live), read], read)
    write = view.writes.get(version.write_id)
    subject, shown = f"{version.write_id} ({phrases.quote_value(version.value)})", [read]
    if write is None:
        reason = "no client ever wrote that"
    else:
        shown.append(write)
        if write.key != read.key:
            reason = f"{version.write_id} was written to {write.key}"
        elif write.outcome is Outcome.FAIL:
            subject = phrases.describe_write(view, version.write_id)
            reason = (
                f"that write had failed at {phrases.format_end_time(view, write)} with "
                f"{write.error or 'an error'}, so it must never take effect"
            )
        else:
            subject = f"{phrases.quote_value(version.value)} as {version.write_id}"
            reason = f"{write.client} had written {phrases.quote_value(write.value)} under that id"
    text = f"{read.client} read {subject} of {read.key}{at}, although {reason}."
    return phrases.build_witness(text, shown, read)
