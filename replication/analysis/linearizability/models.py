"""Sequential specifications for the linearizability search: effects and preconditions.

This framework's own histories are modelled as one register per key (``registers``). Some reads are
impossible for any register, and are reported separately.

A state is a tuple, so that it is hashable and never None. A read with an unknown result has no
precondition. Values are compared without conversion: 1 is not "1".
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from replication.analysis import phrases
from replication.analysis.findings import Witness
from replication.analysis.linearizability.search import Action, Step
from replication.analysis.view import View
from replication.history import Operation, OperationKind, Outcome, SeenVersion

State: TypeAlias = tuple[Any, ...]
UNREAD = object()  # marks a read without a result to check


@dataclass(frozen=True, slots=True)
class Register:
    """A single value. Actions: read, write, cas, and refused (a cas whose comparison failed)."""

    start: Any = None

    @property
    def initial(self) -> State:
        return (self.start,)

    def apply(self, state: State, action: Action) -> State | None:
        match action.name:
            case "write":
                return (action.argument,)
            case "read":
                return state if action.result is UNREAD or state[0] == action.result else None
            case "cas":
                expected, new = action.argument
                return (new,) if state[0] == expected else None
            case _:  # refused
                return state if state[0] != action.argument[0] else None

    def changes(self, action: Action) -> bool:
        return action.name in ("write", "cas")

    def needs(self, action: Action) -> Hashable | None:
        """Return the required value, wrapped in a tuple because None is a valid value."""
        if action.name == "read" and action.result is not UNREAD:
            return (action.result,)
        return (action.argument[0],) if action.name == "cas" else None

    def gives(self, action: Action | None) -> tuple[Hashable, ...]:
        if action is None:
            return ((self.start,),)
        return ((action.argument if action.name == "write" else action.argument[1],),)


@dataclass(frozen=True, slots=True)
class Accumulator:
    """An object whose operations update only part of the state, so ``needs`` gives no hints."""

    initial: State
    apply: Callable[[State, Action], State | None]
    changes: Callable[[Action], bool] = lambda action: action.name != "read"
    holds_nothing: bool = True  # whether a read may return nothing

    def needs(self, action: Action) -> Hashable | None:
        return None

    def gives(self, action: Action | None) -> tuple[Hashable, ...]:
        return ()


def _count(state: State, action: Action) -> State | None:
    if action.name == "add":
        return (state[0] + action.argument,)
    return state if action.result is UNREAD or state[0] == action.result else None


def _append(state: State, action: Action) -> State | None:
    """Apply a list action. The state is the appended parts; a string read shows them joined."""
    if action.name == "append":
        return (*state, action.argument)
    if action.name == "write":
        return (action.argument,)
    result = action.result
    if result is UNREAD:
        return state
    if isinstance(result, str):
        return state if "".join(map(str, state)) == result else None
    return state if state == tuple(result or ()) else None


def _collect(state: State, action: Action) -> State | None:
    """Apply a set action. The state is the elements, sorted by their string form."""
    if action.name == "add":
        return state if action.argument in state else _ordered((*state, action.argument))
    return state if action.result is UNREAD or state == _ordered(action.result or ()) else None


def _ordered(elements: Any) -> State:
    return tuple(sorted(set(elements), key=lambda element: (str(type(element)), str(element))))


def _queue(state: State, action: Action) -> State | None:
    """Apply an unordered queue action: a dequeue may return any element, unlike in ``_fifo``."""
    if action.name == "enqueue":
        return _ordered((*state, action.argument))
    if action.result is None:
        return None if state else state
    return (
        tuple(element for element in state if element != action.result)
        if action.result in state
        else None
    )


def _fifo(state: State, action: Action) -> State | None:
    if action.name == "enqueue":
        return (*state, action.argument)
    if action.result is None:
        return None if state else state
    return state[1:] if state[:1] == (action.result,) else None


def _lock(state: State, action: Action) -> State | None:
    wanted = action.name == "acquire"
    return (wanted,) if state[0] is not wanted else None


def _transact(state: State, action: Action) -> State | None:
    """Read and write several registers at once: ``[[f, register, value]]``.

    With append, a register is a list. The search also enforces real-time order, so this checks
    strict serializability. The state is the sorted (register, value) pairs.
    """
    stored = dict(state)
    for name, register, value in action.argument:
        if name in ("w", "write"):
            stored[register] = value
        elif name == "append":
            stored[register] = (*(stored.get(register) or ()), value)
        elif value is not UNREAD and _or_none(stored.get(register)) != _or_none(value):
            return None
    return _pairs(stored)


def _or_none(value: Any) -> Any:
    """Normalise an empty list to None, so that it equals a list that was never written."""
    return None if value == () else value


def _pairs(held: Any) -> State:
    return tuple(sorted(dict(held).items(), key=lambda pair: str(pair[0])))


def _writes(action: Action) -> bool:
    return any(name in ("w", "write", "append") for name, _, _ in action.argument)


@dataclass(frozen=True, slots=True)
class Kind:
    """A model that can be selected on the command line: its operations and its factory."""

    operations: tuple[str, ...]
    make: Callable[[Any], Register | Accumulator]  # from the initial value, None if none was given


def _parts(start: Any) -> State:
    return (start,) if isinstance(start, str) and start else tuple(start or ())


MODELS: dict[str, Kind] = {
    "register": Kind(("read", "write"), Register),
    "cas-register": Kind(("read", "write", "cas"), Register),
    "counter": Kind(
        ("read", "add"), lambda start: Accumulator((start or 0,), _count, holds_nothing=False)
    ),
    "append": Kind(("read", "append", "write"), lambda start: Accumulator(_parts(start), _append)),
    "set": Kind(("read", "add"), lambda start: Accumulator(_ordered(start or ()), _collect)),
    "queue": Kind(("enqueue", "dequeue"), lambda start: Accumulator(_ordered(start or ()), _queue)),
    "fifo-queue": Kind(
        ("enqueue", "dequeue"), lambda start: Accumulator(tuple(start or ()), _fifo)
    ),
    "mutex": Kind(("acquire", "release"), lambda start: Accumulator((bool(start),), _lock)),
    "multi-register": Kind(
        ("txn", "read", "write"), lambda start: Accumulator(_pairs(start or ()), _transact, _writes)
    ),
}


INITIAL = -1  # the state of a key that was never written


@dataclass(frozen=True, slots=True)
class Versions:
    """The register model for one key of this framework's histories; a state identifies a write.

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

    def changes(self, action: Action) -> bool:
        return action.name in ("write", "cas")

    def needs(self, action: Action) -> Hashable | None:
        """See ``Model.needs``: a number if a write is required, a tuple if a value is."""
        if action.name == "read":
            number: int = action.result
            return number
        return (action.argument[0],) if action.name == "cas" else None

    def gives(self, action: Action | None) -> tuple[Hashable, ...]:
        if action is None:
            number = INITIAL
        else:
            number = action.argument if action.name == "write" else action.argument[1]
        return (number, (self._value(number),))

    def _value(self, state: int) -> str | None:
        return None if state == INITIAL else self.values[state]


def steps_of(view: View, ordered: Sequence[Operation]) -> tuple[list[Step], Versions]:
    """Return the operations of one key, in order of invocation, as steps, and their model.

    A write with an unknown outcome that was read has taken effect by the end of its first read.
    """
    writes = [op for op in ordered if op.kind.is_write]
    numbers = {None: INITIAL, **{write.write_id: number for number, write in enumerate(writes)}}
    steps = []
    for op in ordered:
        end_ns = op.complete_ns
        if op.outcome is Outcome.UNKNOWN:
            end_ns = view.first_seen_ns.get(op.write_id or "")
        if op.kind is OperationKind.GET:
            action = Action("read", result=numbers[version_read(op)])
        elif refused(op):
            action = Action("refused", (op.expected, None))
        elif op.kind is OperationKind.COMPARE_AND_SET:
            action = Action("cas", (op.expected, numbers[op.write_id]))
        else:
            action = Action("write", numbers[op.write_id])
        steps.append(Step(op.invoke_ns, end_ns, action))
    return steps, Versions([write.value for write in writes])


IMPOSSIBLE_TOLD_MAX = 5  # for one key


@dataclass(slots=True)
class Registers:
    """The operations to check by key, and the reads that are impossible for any register."""

    operations: dict[str, list[Operation]] = field(default_factory=dict)  # by key, in order of time
    # By key, the first few impossible reads, each with the version that proves it; None: it
    # returned several values.
    impossible: dict[str, list[tuple[Operation, SeenVersion | None]]] = field(default_factory=dict)
    impossible_count: int = 0
    unclear_reads: int = 0  # reads of several tombstones only: the version read is ambiguous

    def refuse(self, read: Operation, version: SeenVersion | None) -> None:
        """Record a read that is impossible regardless of the order of operations."""
        self.impossible_count += 1
        examples = self.impossible.setdefault(read.key, [])
        if len(examples) < IMPOSSIBLE_TOLD_MAX:
            examples.append((read, version))


def registers(view: View, *, skip: frozenset[int] = frozenset()) -> Registers:
    """Return acknowledged reads, and all writes that may have happened, by key.

    Failed operations, unknown writes without a trace, impossible reads, and those in ``skip`` are
    left out.
    """
    result = Registers()
    for key, operations in view.by_key.items():
        compared = _compared(operations)
        kept = [
            op
            for op in operations
            if (
                _may_have_happened(view, op, compared)
                if op.kind.is_write
                else op.outcome is Outcome.OK and op.index not in skip and _fits(view, result, op)
            )
        ]
        if kept:
            result.operations[key] = kept
    return result


def _compared(operations: Sequence[Operation]) -> frozenset[str | None] | None:
    """Return the values that a compare-and-set of the key may have found; None: any value."""
    swaps = [op for op in operations if op.kind is OperationKind.COMPARE_AND_SET]
    if any(refused(swap) for swap in swaps):
        return None  # any other value explains a refusal
    return frozenset(swap.expected for swap in swaps if swap.outcome is not Outcome.FAIL)


def _may_have_happened(
    view: View, write: Operation, compared: frozenset[str | None] | None
) -> bool:
    """Return whether ``write`` matters to the order: whether it can have left a trace.

    An unknown write that no read returned, and whose value no compare-and-set can have found, is
    dropped: any order that explains the others with it also explains them without it.
    """
    if write.write_id is None or view.writes.get(write.write_id) is not write:
        return False  # its write id is missing or used twice: see View.problems
    if write.outcome is Outcome.UNKNOWN:
        return write.write_id in view.first_seen_ns or compared is None or write.value in compared
    # A refused compare-and-set shows which value the register did not have.
    return write.outcome is Outcome.OK or refused(write)


def refused(write: Operation) -> bool:
    """Return whether this is a compare-and-set that was refused at its first attempt.

    After several attempts an earlier one may have succeeded without a response. A transaction may
    have been refused for another key.
    """
    return (
        write.kind is OperationKind.COMPARE_AND_SET
        and write.transaction is None
        and write.outcome is Outcome.FAIL
        and write.error == "Conflict"
        and write.attempts <= 1
        and write.complete_ns is not None
    )


def _fits(view: View, found: Registers, read: Operation) -> bool:
    """Return whether ``read`` can be checked as a read of one version; if not, record why."""
    for version in read.seen:
        write = view.writes.get(version.write_id)
        known = write is not None and write.key == read.key and write.outcome is not Outcome.FAIL
        if write is None or not known or _altered(version, write):
            found.refuse(read, version)
            return False
    if len(read.seen) < 2:
        return True
    if len(read.live) > 1:
        found.refuse(read, None)
    elif not read.live:
        found.unclear_reads += 1
    return len(read.live) == 1


def _altered(version: SeenVersion, write: Operation) -> bool:
    return version.value != write.value and None not in (version.value, write.value)


def version_read(read: Operation) -> str | None:
    """Return the write that a read of one version returned; None: the key was never written.

    If there are a value and tombstones, a client reads the value.
    """
    shown = (len(read.seen) > 1 and read.live) or read.seen
    return shown[0].write_id if shown else None


def impossible(view: View, read: Operation, version: SeenVersion | None) -> Witness:
    """Return the witness for a read that no register could have returned."""
    at = f"{phrases.served(read)} at {phrases.end(view, read)}"
    if version is None:
        text = (
            f"{read.client} got {len(read.live)} values of {read.key} at once{at}: "
            f"{phrases.versions(view, read.live)}. A register holds one value; these are siblings "
            "from concurrent writes."
        )
        return phrases.witness(text, [*view.sources(read.live), read], read)
    write = view.writes.get(version.write_id)
    subject, shown = f"{version.write_id} ({phrases.quoted(version.value)})", [read]
    if write is None:
        reason = "no client ever wrote that"
    else:
        shown.append(write)
        if write.key != read.key:
            reason = f"{version.write_id} was written to {write.key}"
        elif write.outcome is Outcome.FAIL:
            subject = phrases.write(view, version.write_id)
            reason = (
                f"that write had failed at {phrases.end(view, write)} with "
                f"{write.error or 'an error'}, so it must never take effect"
            )
        else:
            subject = f"{phrases.quoted(version.value)} as {version.write_id}"
            reason = f"{write.client} had written {phrases.quoted(write.value)} under that id"
    text = f"{read.client} read {subject} of {read.key}{at}, although {reason}."
    return phrases.witness(text, shown, read)
