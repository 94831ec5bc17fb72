"""The ``Call`` type for operations in external history files, and phrases that describe calls."""

import re
from collections import defaultdict
from collections.abc import Callable, Container, Hashable, Iterable, Mapping
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any, ClassVar, TypeAlias

from replication.checker.findings import Witness
from replication.checker.linearizability.models import NO_RESULT
from replication.checker.linearizability.search import Action
from replication.checker.objects.values import format_value
from replication.checker.view import NEVER
from replication.history import Outcome

DRAIN = "drain"  # the argument of a dequeue that may have removed any number of elements


@dataclass(slots=True)
class Call:
    """One operation of a history recorded by an external tool.

    If the file has no timestamps, the times are positions in the file, and only their order
    matters.
    """

    position_name: ClassVar[str] = "line"  # what ``line`` counts, for witnesses

    process: str | None  # None: the file names no process
    name: str  # action name in the model; "refused": a compare-and-set whose comparison failed
    argument: Any
    result: Any  # of a read; of an addition to a counter, the new sum; of an append, the old value
    key: Hashable
    invoke_ns: int
    complete_ns: int | None  # None: it may take effect at any time after, or never
    outcome: Outcome
    line: int  # of its invocation
    end_line: int | None = None

    @property
    def end_ns(self) -> int:
        return NEVER if self.complete_ns is None else self.complete_ns

    @property
    def action(self) -> Action:
        return Action(self.name, self.argument, self.result)

    @property
    def is_write(self) -> bool:
        """Whether this call tried to change a register, a counter, a set or a list."""
        return self.name in ("write", "cas", "add", "append")

    @property
    def written_value(self) -> Any:
        """The value or element that a write stores; for a compare-and-set, the new value."""
        return self.argument[1] if self.name == "cas" else self.argument

    @property
    def is_completed_read(self) -> bool:
        """Whether this is a completed read with a result to check."""
        return self.name == "read" and self.result is not NO_RESULT and self.complete_ns is not None

    @property
    def reads_value(self) -> bool:
        """Whether this is a completed read, or a successful update that reads too."""
        is_swap = self.name == "cas" and self.outcome is Outcome.OK
        return is_swap or self.is_completed_read or self.has_old_value

    @property
    def has_old_value(self) -> bool:
        """Whether this is an append that returned the string to which it appended."""
        return self.name == "append" and isinstance(self.result, str)

    @property
    def value_read(self) -> Any:
        return self.argument[0] if self.name == "cas" else self.result

    @property
    def has_sum(self) -> bool:
        """Whether this is an addition to a counter that returned the new sum."""
        return self.name == "add" and self.result is not NO_RESULT and self.result is not None

    @property
    def is_completed_dequeue(self) -> bool:
        """Whether this is a successful dequeue; a result of None means an empty queue."""
        return self.name == "dequeue" and self.outcome is Outcome.OK


@dataclass(frozen=True, slots=True)
class ProvenKeys:
    """Keys that were proven linearizable in bulk, so that most of their calls can be omitted."""

    keys: Container[Hashable] = frozenset()
    # By the line of a call: the number of omitted calls with the same name and outcome.
    omitted: Mapping[int, int] = field(default_factory=dict)
    operations: int = 0  # acknowledged operations on these keys
    elements: int = 0  # total size of the lists or sets that were read from these keys


NONE_PROVEN = ProvenKeys()


class IncompleteHistoryError(Exception):
    """A check needs the calls that were omitted because their keys were proven linearizable."""


@dataclass(slots=True)
class CallHistory:
    calls: list[Call] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)  # skipped records, with the reason
    initial_value: Any = None  # what a read of an object that was never written returns
    proven: ProvenKeys = NONE_PROVEN
    has_defined_start: bool = False  # whether the file's format defines the initial state
    has_completions: bool = False  # whether each result is the value of a completion event

    def weight(self, call: Call) -> int:
        """Return how many calls of the file ``call`` stands for, including itself."""
        return 1 + self.proven.omitted.get(call.line, 0)


by_invocation: Callable[[Call], tuple[int, int]] = attrgetter("invoke_ns", "line")  # sort key
LazyWitness: TypeAlias = Callable[[], Witness]  # builds the witness of a violation on demand


def group_by_key(calls: Iterable[Call]) -> dict[Hashable, list[Call]]:
    """Return the calls on each object, in their original order."""
    by_key: defaultdict[Hashable, list[Call]] = defaultdict(list)
    for call in calls:
        by_key[call.key].append(call)
    return dict(by_key)


def build_witness(text: str, shown: Iterable[Call]) -> Witness:
    """Return a witness with the evidence ``shown``, whose first call exposes the violation."""
    first, *others = {id(call): call for call in shown}.values()
    key = None if first.key is None else str(first.key)
    return Witness(text, key, [call.line for call in (first, *others)], first.invoke_ns)


def lazy_witness(call: Call, clause: str, *evidence: Call) -> LazyWitness:
    """Return a violation whose text is the description of ``call``, followed by ``clause``."""
    return lambda: build_witness(f"{describe_call(call)}{clause}.", [call, *evidence])


def first_sentence(witness: Witness) -> str:
    """Return the first sentence of a witness: the violation without its explanation."""
    return re.split(r"\. (?=[A-Z0-9\"\[{:])", witness.words, maxsplit=1)[0].rstrip(".")


_VERBS = {
    "read": ("read", "read"),
    "write": ("wrote", "written"),
    "add": ("added", "added"),
    "append": ("appended", "appended"),
    "enqueue": ("enqueued", "enqueued"),
    "dequeue": ("dequeued", "dequeued"),
    "acquire": ("acquired", "acquired"),
    "release": ("released", "released"),
    "cas": ("changed", "changed"),
    "refused": ("failed to change", "failed to change"),
}


def describe_call(call: Call, *, past_perfect: bool = False, value_text: str | None = None) -> str:
    """Describe a call, as in 'process 3 read 5 from "x" (lines 17, 20)'.

    With ``past_perfect``, the verb is in the past perfect ("had read"). ``value_text`` replaces the
    value in the text, for values that are too long to show.
    """
    verb = _VERBS.get(call.name, ("ran", "run"))[past_perfect]
    if call.name in ("acquire", "release"):
        action = f"{verb}{key_phrase('', call) or ' the lock'}"
    elif call.name in ("cas", "refused"):
        expected, new = map(format_value, call.argument)
        action = f"{verb}{key_phrase('', call) or ' the value'} from {expected} to {new}"
    else:
        returns_value = call.name in ("read", "dequeue")
        value = value_text or format_value(call.result if returns_value else call.argument)
        action = f"{verb} {value}{key_phrase(' from' if returns_value else ' to', call)}"
        if call.has_sum or call.has_old_value:
            action += f" and got {format_value(call.result)}"
        if call.name == "write" and call.argument is None:
            action = f"deleted{key_phrase('', call) or ' the value'}"
    unknown = "" if call.complete_ns is not None else ", outcome unknown"
    had = "had " if past_perfect else ""
    return f"{describe_process(call)} {had}{action} ({format_line_numbers(call)}{unknown})"


def describe_process(call: Call) -> str:
    return "a client" if call.process is None else f"process {call.process}"


def format_line_numbers(call: Call) -> str:
    """Format the call's line numbers in the history file, as "lines 17, 20" or "line 17"."""
    if call.end_line is None or call.end_line == call.line:
        return f"{call.position_name} {call.line}"
    return f"lines {call.line}, {call.end_line}"


def key_phrase(preposition: str, call: Call) -> str:
    """Return ``preposition`` and the call's key, as in ' from "x"', or "" if it has no key."""
    return "" if call.key is None else f"{preposition} {format_value(call.key)}"


def ended_before(one: Call | None, other: Call) -> bool:
    """Return whether ``one`` definitely completed before ``other`` was invoked."""
    return one is not None and one.complete_ns is not None and one.complete_ns < other.invoke_ns
