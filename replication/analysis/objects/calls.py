"""Operations recorded by external tools, and their descriptions for witnesses."""

import re
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any, TypeAlias

from replication.analysis.findings import Witness
from replication.analysis.linearizability.models import UNREAD
from replication.analysis.linearizability.search import Action
from replication.analysis.objects.values import in_words
from replication.history import Outcome


@dataclass(slots=True)
class Call:
    """One operation. In a file without timestamps, times are positions: only order counts."""

    process: str | None  # None: the file names no process
    name: str  # action name in the model; "refused": a compare-and-set whose comparison failed
    argument: Any
    result: Any  # of a read
    key: Hashable
    invoke_ns: int
    complete_ns: int | None  # None: it may take effect at any time after, or never
    outcome: Outcome
    line: int  # of its invocation
    end_line: int | None = None

    @property
    def action(self) -> Action:
        return Action(self.name, self.argument, self.result)

    @property
    def reads(self) -> bool:
        """Whether this is a completed read with a result to check."""
        return self.name == "read" and self.result is not UNREAD and self.complete_ns is not None

    @property
    def dequeues(self) -> bool:
        """Whether this is a successful dequeue; a result of None means an empty queue."""
        return self.name == "dequeue" and self.outcome is Outcome.OK


@dataclass(slots=True)
class Calls:
    calls: list[Call] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)  # skipped records, with the reason
    start: Any = None  # initial value of an object, if the format defines one


begun: Callable[[Call], tuple[int, int]] = attrgetter("invoke_ns", "line")  # sort key
Told: TypeAlias = Callable[[], Witness]  # builds the witness of a violation on demand


def witness(text: str, shown: Iterable[Call]) -> Witness:
    """Return a witness of the calls in ``shown``, which begins with the violating call."""
    first, *others = {id(call): call for call in shown}.values()
    return Witness(
        text,
        None if first.key is None else str(first.key),
        [call.line for call in (first, *others)],
        first.invoke_ns,
    )


def first_sentence(found: Witness) -> str:
    """Return the first sentence of a witness: the violation without its explanation."""
    return re.split(r"\. (?=[A-Z0-9\"\[{:])", found.words, maxsplit=1)[0].rstrip(".")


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


def told(call: Call, *, had: bool = False, what: str | None = None) -> str:
    """Describe a call: 'process 3 read 5 from "x" (lines 17, 20)'; with ``had``, "had read".

    ``what`` replaces the value in the text, for values that are too long to show.
    """
    verb = _VERBS.get(call.name, ("ran", "run"))[had]
    if call.name in ("acquire", "release"):
        action = f"{verb}{on('', call) or ' the lock'}"
    elif call.name in ("cas", "refused"):
        expected, new = map(in_words, call.argument)
        action = f"{verb}{on('', call) or ' the value'} from {expected} to {new}"
    else:
        returns_value = call.name in ("read", "dequeue")
        value = what or in_words(call.result if returns_value else call.argument)
        action = f"{verb} {value}{on(' from' if returns_value else ' to', call)}"
        if call.name == "write" and call.argument is None:
            action = f"deleted{on('', call) or ' the value'}"
    unknown = "" if call.complete_ns is not None else ", outcome unknown"
    return f"{who(call)} {'had ' if had else ''}{action} ({lines(call)}{unknown})"


def who(call: Call) -> str:
    return "a client" if call.process is None else f"process {call.process}"


def lines(call: Call) -> str:
    """Return "lines 17, 20"; an operation with one record has one line."""
    if call.end_line is None or call.end_line == call.line:
        return f"line {call.line}"
    return f"lines {call.line}, {call.end_line}"


def on(words: str, call: Call) -> str:
    """Return ' from "x"' for " from", or "" if the history has only one object."""
    return "" if call.key is None else f"{words} {in_words(call.key)}"


def ended_before(one: Call | None, other: Call) -> bool:
    """Return whether ``one`` definitely completed before ``other`` was invoked."""
    return one is not None and one.complete_ns is not None and one.complete_ns < other.invoke_ns
