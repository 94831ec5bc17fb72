"""Pairs Jepsen-style invocation and completion events into calls.

An event has a type (invoke, ok, fail, info), a function, a value and a process. A process has at
most one pending operation. ``info`` means that the outcome is unknown; its process is not reused.
"""

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple, TypeAlias

from replication.analysis.linearizability.models import UNREAD
from replication.analysis.objects.calls import Call, Calls
from replication.analysis.objects.values import comparable, in_words
from replication.analysis.phrases import plural
from replication.errors import ConfigError
from replication.formats.names import NAMES, OPERATIONS, operation
from replication.formats.semantics import is_transaction, question
from replication.formats.times import Clock, ranks
from replication.history import Outcome

# Yields (line, record), from the start on each call.
Records: TypeAlias = Callable[[], Iterable[tuple[int, Any]]]

PROBLEMS_MAX = 10
_KINDS = ("invoke", "ok", "fail", "info")
_TYPES = {text: kind for kind in _KINDS for text in (kind, f":{kind}")}
_NEMESIS = (":nemesis", "nemesis")
# The error with which our exports mark a compare-and-set whose comparison failed. In other
# histories a failed compare-and-set implies nothing about the value.
ANOTHER_VALUE = "another-value"
_REFUSED = (ANOTHER_VALUE, f":{ANOTHER_VALUE}")


class Fields(NamedTuple):
    """The field names of an event in one format."""

    type: str = "type"
    f: str = "f"
    value: str = "value"
    process: str = "process"
    key: str = "key"
    error: str = "error"
    time: str = "time"


JSON = Fields()
EDN = Fields(*(f":{name}" for name in JSON))


def is_event(record: Any, fields: Fields) -> bool:
    """Return whether a record is an event, rather than a whole operation."""
    return (
        isinstance(record, dict)
        and record.get(fields.type) in _TYPES
        and (fields.f in record or fields.process in record)
    )


def paired(records: Records, place: str, fields: Fields, *, recorders: int | None = None) -> Calls:
    """Pair events into operations, with their raw values as arguments and results.

    A file usually has one recorder, so line order is time order. If timestamps decrease, the file
    was merged from several recorders, and the timestamps define the order. Missing timestamps are
    reported in a note, unless ``recorders`` is known to be 1.
    """
    pairing = _Pairing(place, fields)
    pairing.take(records())
    clock = pairing.clock
    if clock.backwards and clock.missing is not None:
        cause = f"the timestamp decreases, and line {clock.missing} has no timestamp to sort by"
        raise ConfigError([f"{place}:{clock.backwards}: {cause}"])
    if clock.backwards:
        if pairing.problems or pairing.runs_back:
            clock = Clock()

            def at(event: tuple[int, Any]) -> float:
                return clock.read(event[1].get(fields.time), event[0], place) or 0

            pairing = _Pairing(place, fields)
            pairing.take(sorted(records(), key=at))
        pairing.go_by_time()
    return pairing.result(untimed=recorders != 1)


class _Pairing:
    """Collects calls in invocation order, with the timestamps of their events."""

    def __init__(self, place: str, fields: Fields) -> None:
        self.clock = Clock()
        self.problems: list[str] = []
        self.runs_back = False  # whether timestamps decrease within one process
        self._place = place
        self._fields = fields
        self._calls: list[Call] = []
        self._begins: list[float | None] = []
        self._ends: list[float | None] = []
        self._under_way: dict[Any, int] = {}
        self._last: dict[Any, float] = {}  # time of each process's last event
        self._notes: list[str] = []
        self._nemesis = 0

    def take(self, records: Iterable[tuple[int, Any]]) -> None:
        fields, read = self._fields, self.clock.read
        types: dict[Any, str] = {**_TYPES}
        names: dict[Any, str] = {**OPERATIONS}
        for position, (line, record) in enumerate(records):
            if not isinstance(record, dict):
                actual = in_words(comparable(record))
                self._problem(line, f"expected a map with {', '.join(fields[:4])}, found {actual}")
                continue
            process = record.get(fields.process)
            if process in _NEMESIS:
                self._nemesis += 1
                continue
            kind, name = types.get(record.get(fields.type)), names.get(record.get(fields.f))
            if kind is None or name is None:
                kind, name = self._rarely(line, record)
                if kind is None or name is None:
                    continue
            at = read(record.get(fields.time), line, self._place)
            caller = (
                question(name, record.get(fields.value))
                if process is None
                else str(process).removeprefix(":")
            )
            if at is not None:
                self.runs_back |= self._last.get(caller, at) > at
                self._last[caller] = at
            if kind == "invoke":
                self._begin(position, line, process, caller, name, record, at)
            else:
                self._end(position, line, caller, name, kind, record, at)

    def _rarely(self, line: int, record: dict[Any, Any]) -> tuple[str | None, str | None]:
        """Return type and operation of an event with unusual names; report invalid ones."""
        fields = self._fields
        kind, name = record.get(fields.type), record.get(fields.f)
        if name is None and is_transaction(record.get(fields.value)):
            name = "txn"  # Elle's histories of transactions leave it out
        if kind is None or name is None:
            wanted = {"type": kind, "f": name}
            missing = " and ".join(field for field, value in wanted.items() if value is None)
            self._problem(line, f"an event without {missing}, expected {', '.join(fields[:4])}")
        elif kind not in _TYPES:
            self._problem(line, f"the type is {in_words(kind)}, expected {', '.join(_KINDS)}")
        elif operation(name) is None:
            expected = ", ".join(NAMES)
            self._problem(line, f"the operation is {in_words(name)}, expected one of {expected}")
        else:
            return _TYPES[kind], operation(name)
        return None, None

    def _begin(
        self,
        position: int,
        line: int,
        process: Any,
        whose: Any,
        name: str,
        record: Any,
        at: float | None,
    ) -> None:
        fields = self._fields
        pending = self._under_way.get(whose)
        if pending is not None:
            subject = "a client" if process is None else f"process {process}"
            self._problem(
                line,
                f"{subject} invokes an operation, expected the completion of its invocation in "
                f"line {self._calls[pending].line}",
            )
        self._under_way[whose] = len(self._calls)
        self._begins.append(at)
        self._ends.append(None)
        key = comparable(record[fields.key]) if fields.key in record else None
        caller = None if process is None else whose
        argument = record.get(fields.value)
        call = Call(caller, name, argument, UNREAD, key, position, None, Outcome.UNKNOWN, line)
        self._calls.append(call)

    def _end(
        self,
        position: int,
        line: int,
        whose: Any,
        name: str,
        kind: str,
        record: Any,
        at: float | None,
    ) -> None:
        index = self._under_way.pop(whose, None)
        if index is None:
            subject = f"process {whose}" if isinstance(whose, str) else "a client"
            self._problem(line, f"{subject} completes {name}, expected an invocation first")
            return
        call = self._calls[index]
        call.end_line, self._ends[index] = line, at
        if kind == "info":
            return
        call.complete_ns, call.result = position, record.get(self._fields.value)
        call.outcome = Outcome.OK if kind == "ok" else Outcome.FAIL
        if kind == "fail" and name == "cas" and record.get(self._fields.error) in _REFUSED:
            call.name = "refused"

    def _problem(self, line: int, words: str) -> None:
        self.problems.append(f"{self._place}:{line}: {words}")
        if len(self.problems) >= PROBLEMS_MAX:
            raise ConfigError(self.problems)

    def go_by_time(self) -> None:
        """Order the calls by their timestamps instead of their positions in the file."""
        rank = ranks([*self._begins, *self._ends])
        for call, begin, end in zip(self._calls, self._begins, self._ends, strict=True):
            assert begin is not None, "every event has a time"
            call.invoke_ns = rank[begin]
            if call.complete_ns is not None and end is not None:
                call.complete_ns = rank[end]
        self._notes.append(
            f"timestamps decrease at line {self.clock.backwards}, so events are ordered by "
            "timestamp"
        )

    def result(self, *, untimed: bool) -> Calls:
        if self.problems:
            raise ConfigError(self.problems)
        if not self._calls:
            raise ConfigError([f"{self._place}: no client operations found, expected events"])
        if self._nemesis:
            self._notes.append(f"{plural(self._nemesis, 'nemesis event')} ignored")
        if untimed and self.clock.missing is not None:
            subject = f"line {self.clock.missing} has" if self.clock.known else "the events have"
            self._notes.append(f"{subject} no timestamp, so events are ordered by line")
        return Calls(self._calls, self._notes)
