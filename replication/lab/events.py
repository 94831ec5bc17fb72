"""What a lab's invariants see of a random schedule: the steps of all replicas, in order.

An invariant is a function in one of the files that a part's ``schedules`` name. Its docstring is
the hint for students who violate it::

    def followers_send_no_heartbeats(run, lab):
        "Where is the heartbeat timer stopped?"
        for event in run.events:
            if event.role != "leader" and event.sent_of(lab.Heartbeat):
                raise Violation(event, f"{event.node} sent a heartbeat as a {event.role}")

Every message in a run was sent by the student's own code, so no input is impossible.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cache
from types import ModuleType
from typing import Any, TypeVar

import msgspec

from replication.lab.scheduling.scheduler import ScheduleOutput
from replication.lab.scheduling.stepped_cluster import RawEvent, RequestKind
from replication.lab.scripted import message_decoder
from replication.lab.student_code.sandbox import SubmissionError
from replication.lab.system_model import REACTION_MS
from replication.replica import MS, Record, Value
from replication.wording import phrases

R = TypeVar("R", bound=Record)
_VALUES_DECODER = msgspec.msgpack.Decoder(dict[str, Value | list[Value] | None])


@dataclass(slots=True, eq=False)
class Operation:
    """A client request, and its result if it got one in the run."""

    kind: RequestKind
    key: str
    node: str  # that received the request
    index: int  # of the event in which it arrived
    value: Value | None  # of a write or a delete; a retry has the value of the first attempt
    after: "Operation | None"  # the read whose causal context a write carries
    returned: list[Value] = field(default_factory=list)  # by a read


@dataclass(slots=True, eq=False)
class Event:
    """One step of one replica: its input, its output, and its state afterwards."""

    index: int
    node: str
    kind: str  # "start", "receive", "timer" or "request"
    at_ns: int  # true time, which no replica knows
    now_ns: int  # on the monotonic clock of ``node``
    is_late: bool  # a timer of the replica was overdue
    role: str
    leader: str
    values: Mapping[str, list[Value]]  # the same object as before if they did not change
    cause: "Event | None" = None  # the event that sent ``message``
    message: Any = None  # None also for a type that the starter does not define
    request: Operation | None = None
    sent: list[tuple[str, Any]] = field(default_factory=list)  # (to, message)
    answered: list[Operation] = field(default_factory=list)  # successfully
    refused: list[Operation] = field(default_factory=list)
    # If the replica crashed within the step, this says where. The output then ends at that point,
    # whereas ``role`` and ``values`` are those that the whole step would have left in memory.
    crash: str = ""
    restart: "Event | None" = None  # the event that follows such a crash

    @property
    def sender(self) -> str:
        """The replica that sent ``message``, or "" if there is none."""
        return "" if self.cause is None else self.cause.node

    def sent_of(self, kind: type[R]) -> list[tuple[str, R]]:
        """Return (to, message) for each message of type ``kind`` that this step sent."""
        return [(to, message) for to, message in self.sent if isinstance(message, kind)]

    def stored(self, key: str) -> Value | None:
        """Return the value of ``key`` in ``self.values``; the first one if there are siblings."""
        return next(iter(self.values.get(key, ())), None)

    def kept(self, key: str) -> Value | None:
        """Like ``stored``, but after the restart if the replica crashed within this step."""
        return (self.restart or self).stored(key)


@dataclass(frozen=True, slots=True)
class Run:
    """The events of one schedule."""

    members: tuple[str, ...]
    events: list[Event]
    healed: list[Event]  # the last events, after all faults ended; empty if the run did not heal
    has_healed: bool = False  # also true if nothing was left to do then

    @property
    def majority(self) -> int:
        """The smallest number of replicas that are a majority."""
        return len(self.members) // 2 + 1

    @property
    def last(self) -> dict[str, Event]:
        """The last event of each replica."""
        return {event.node: event for event in self.events}

    def missed_deadline(self, since: Event, is_done: Callable[[Event], bool]) -> Event | None:
        """Return the event that shows that a replica took too long to react to ``since``, or None.

        ``is_done`` gets the replica's steps in order, beginning with ``since``. The replica has
        ``REACTION_MS``, unless it crashes or pauses in that time.
        """
        for index in range(since.index, len(self.events)):
            if (event := self.events[index]).node != since.node:
                continue
            if event.crash or event.kind == "start" or is_done(event) or event.is_late:
                return None
            if event.now_ns > since.now_ns + REACTION_MS * MS:
                return event
        return self.events[-1] if self.has_healed else None


class Violation(Exception):
    """An invariant does not hold after ``event``. ``hint`` replaces the invariant's docstring."""

    def __init__(self, event: Event, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.event, self.hint = event, hint


def describe(values: Value | Iterable[Value] | None) -> str:
    """Return values as a message shows them, such as "'on' (c2:1)" or "nothing".

    Different writes may have the same data, so each is followed by its writer and its number.
    """
    listed = [values] if isinstance(values, Value) else [*(values or ())]
    texts = [describe_write(value.data, value.writer, value.number) for value in listed]
    return join_names(texts) if texts else "nothing"


def describe_write(data: bytes | None, writer: str, number: int) -> str:
    return f"{'a delete' if data is None else repr(data)[1:]} ({writer}:{number})"


def write_id(value: Value | None) -> tuple[str, int] | None:
    """Return what identifies a write. Its data does not, and a retry has another timestamp."""
    return None if value is None else (value.writer, value.number)


def join_names(names: Iterable[str]) -> str:
    """Return names in natural order, such as "n1, n2 and n4"."""
    ordered = sorted(names, key=lambda name: (len(name), name))
    return phrases.join_names(ordered, None) or "no replica"


def is_older(value: Value | None, other: Value | None) -> bool:
    """Return whether ``other`` wins over ``value`` by last-write-wins. Any value wins over None."""
    return other is not None and (value is None or value.time_ns < other.time_ns)


def read_run(output: ScheduleOutput, size: int, starter: ModuleType) -> Run:
    """Decode what the sandbox reported, up to the step in which a replica raised an exception.

    Raises SubmissionError if a replica stores something other than values.
    """
    reader = _Reader(starter)
    for raw in output.events[:-1] if output.error else output.events:
        reader.add(raw)
    has_healed = output.healed_from is not None and not output.error
    members = tuple(f"n{number}" for number in range(1, size + 1))
    healed = reader.events[output.healed_from :] if has_healed else []
    return Run(members, reader.events, healed, has_healed)


class _Reader:
    def __init__(self, starter: ModuleType) -> None:
        self.events: list[Event] = []
        self._decoder = message_decoder(starter)
        self._decode = cache(self._decode_message)
        self._operations: dict[int, Operation] = {}
        self._writes: dict[tuple[str, int], Value] = {}  # by writer and number
        self._values: dict[str, dict[str, list[Value]]] = {}  # by node

    def add(self, raw: RawEvent) -> None:
        if raw.values is not None:
            self._values[raw.node] = _decode_values(raw.values)
        event = Event(
            len(self.events),
            raw.node,
            raw.kind,
            raw.at_ns,
            raw.now_ns,
            raw.is_late,
            raw.role,
            raw.leader,
            self._values[raw.node],
            sent=[(to, self._decode(packed)) for to, packed in raw.sent],
            crash=raw.crash,
        )
        if self.events and self.events[-1].crash:
            self.events[-1].restart = event
        if raw.received is not None:
            event.cause, event.message = self.events[raw.received[0]], self._decode(raw.received[1])
        if (request := raw.request) is not None:
            value = None
            if request.kind != "read":
                value = Value(request.data, request.writer, request.number, raw.wall_ns)
                value = self._writes.setdefault((request.writer, request.number), value)
            after = self._operations.get(request.after)
            event.request = Operation(
                request.kind, request.key, raw.node, event.index, value, after
            )
            self._operations[request.id] = event.request
        for request_id, error, write_ids in raw.responses:
            operation = self._operations[request_id]
            if not error:
                operation.returned = [*map(self._find_write, write_ids)]
                event.answered.append(operation)
            elif error == "NotLeader":
                event.refused.append(operation)
        self.events.append(event)

    def _find_write(self, identity: tuple[str, int]) -> Value:
        if identity not in self._writes:
            raise SubmissionError(
                "a read returned a value that no client wrote: store request.value unchanged"
            )
        return self._writes[identity]

    def _decode_message(self, packed: bytes) -> Record | None:
        try:
            return self._decoder.decode(packed)
        except msgspec.ValidationError:
            return None


def _decode_values(packed: bytes) -> dict[str, list[Value]]:
    try:
        values = _VALUES_DECODER.decode(packed)
    except msgspec.ValidationError as error:
        raise SubmissionError(f"self.values must map each key to its Value: {error}") from None
    return {
        key: stored if isinstance(stored, list) else [stored]
        for key, stored in values.items()
        if stored
    }
