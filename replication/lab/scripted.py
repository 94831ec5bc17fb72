"""Scripted tests of one replica: feed it events and observe its messages and responses."""

from collections.abc import Iterable, Iterator, Sequence
from functools import reduce
from itertools import islice, product
from operator import or_
from types import ModuleType
from typing import NamedTuple

import msgspec

from replication.compat import with_old_members
from replication.lab.sandbox import Failed, Sandbox
from replication.lab.submission import Answer, Command, Did, Refused
from replication.replica import Record, Value

MEMBERS = ("n1", "n2", "n3", "n4", "n5")
Sent = list[tuple[str, Record]]  # (to, message)
SEQUENCES_PER_BATCH = 50
TRACE_PREFIX = "Steps: "  # starts the list of steps in a failure message


class Step(NamedTuple):
    """An input event for replica n1."""

    words: str
    command: Command
    message: Record | None = None


RESTARTS = Step("n1 restarts", ("start",))


def tells(sender: str, message: Record) -> Step:
    """Return the step in which a peer sends n1 a message."""
    packed = msgspec.msgpack.encode(message)
    return Step(f"{sender} sends {message}", ("receive", sender, packed), message)


def writes(number: int, data: bytes, key: str = "k") -> Step:
    """Return the step in which a client writes; ``number`` is the request id in ``answers``."""
    return Step(f"a client writes {data.decode()!r}", ("submit", number, key, data, 0))


def reads(number: int, key: str = "k") -> Step:
    """Return the step in which a client reads ``key``."""
    return Step("a client reads", ("submit", number, key, None, 0))


def passes(ms: int) -> Step:
    """Return the step in which ``ms`` milliseconds pass and due timers fire."""
    return Step(f"{ms} ms pass", ("wait", ms))


@with_old_members
class StepResult(NamedTuple):
    """The output and state of n1 after one step of a sequence."""

    description: str  # of all steps up to and including this one
    step: Step
    sent: Sent
    answers: dict[int, Answer]  # by request, without those that were refused
    values: dict[str, Value | list[Value]]
    role: str

    @property
    def trace(self) -> str:
        """The steps so far, to end a failure message with. A report replaces them by a diagram."""
        return f"{TRACE_PREFIX}{self.description}"


def orders(steps: Sequence[Step], most: int) -> Iterator[tuple[Step, ...]]:
    """Yield all sequences of up to ``most`` steps, shortest first; steps may repeat."""
    for length in range(1, most + 1):
        yield from product(steps, repeat=length)


@with_old_members
class ScriptedNode:
    """Replica n1 of five. Its clock advances by 1 ms per message, and in ``advance_time``.

    Used by scripts, which are files of functions that raise AssertionError with an explanation::

        def vote_survives_restart(node, lab):
            node.deliver("n2", lab.Ask(2))
            node.restart()
            sent = node.deliver("n3", lab.Ask(2))
            assert not sent, "n1 voted for n2 in term 2, restarted, and voted for n3 in term 2"

    ``lab`` is the starter module, which defines the message types. Names that begin with _ are
    helpers. ``orders`` tries a few steps in every order.
    """

    def __init__(self, sandbox: Sandbox, lab: ModuleType) -> None:
        self._sandbox = sandbox
        classes = [value for value in vars(lab).values() if isinstance(value, type)]
        records = [cls for cls in classes if issubclass(cls, Record) and cls is not Record]
        self._decoder = msgspec.msgpack.Decoder(reduce(or_, records))
        self._asked = 0
        self._before: list[Command] = []  # all steps since ``reset``
        self._sequence: list[Command] = []  # the latest sequence of ``run_sequences``
        self.answers: dict[int, Answer] = {}  # by request
        self.values: dict[str, Value | list[Value]] = {}
        self.role = ""
        self.printed = ""  # output of the submission since ``reset``

    def reset(self) -> None:
        """Reset all state, including the disk."""
        self.answers, self.printed = {}, ""
        self._do("begin")

    def deliver(self, sender: str, message: Record) -> Sent:
        """Deliver a peer's message; return the messages that the replica sends in response."""
        return self._do("receive", sender, msgspec.msgpack.encode(message))

    def put(self, key: str, data: bytes, after: int = 0) -> tuple[int, Sent]:
        """Submit a write; return its request id in ``answers`` and the messages that n1 sends.

        ``after`` is the read that the write is based on.
        """
        self._asked += 1
        return self._asked, self._do("submit", self._asked, key, data, after)

    def get(self, key: str) -> tuple[int, Sent]:
        """Submit a read; return its request id in ``answers`` and the messages that n1 sends."""
        self._asked += 1
        return self._asked, self._do("submit", self._asked, key, None, 0)

    def has_succeeded(self, request: int) -> bool:
        """Return whether a request succeeded; an error response does not count."""
        return request in self.answers and not isinstance(self.answers[request], Refused)

    def advance_time(self, after_ms: int) -> Sent:
        """Advance the clock, firing timers as they become due."""
        return self._do("wait", after_ms)

    def restart(self) -> Sent:
        """Crash and restart the replica; only its disk survives."""
        return self._do("start")

    def run_sequences(self, sequences: Iterable[Sequence[Step]]) -> Iterator[list[StepResult]]:
        """Yield the step results for each sequence of steps, each run from the current state."""
        remaining = iter(sequences)
        while batch := [*islice(remaining, SEQUENCES_PER_BATCH)]:
            commands = [[step.command for step in steps] for steps in batch]
            for steps, outputs in zip(
                batch, self._ask("run_sequences", self._before, commands), strict=True
            ):
                labels = [step.words for step in steps]
                self._sequence = [step.command for step in steps]
                self.printed = "".join(output.printed for output in outputs)
                yield [
                    StepResult("; ".join(labels[:i]), step, self._sent(output), *_shown(output))
                    for i, (step, output) in enumerate(zip(steps, outputs, strict=True), 1)
                ]

    @property
    def applied_steps(self) -> list[Command]:
        """All steps applied to the replica since ``reset``."""
        return [*self._before, *self._sequence]

    def _ask(self, *command: object) -> list[list[Did]]:
        self._sandbox.tell(command)
        return self._hear().stories

    def _hear(self) -> Did:
        output = self._sandbox.hear(Did)
        self.printed += output.printed
        if output.error:
            raise Failed(output.error)
        return output

    def _do(self, *command: object) -> Sent:
        self._before = [] if command[0] == "begin" else [*self._before, command]
        self._sequence = []
        self._sandbox.tell(command)
        output = self._hear()
        self.answers |= output.answered
        self.values, self.role = output.values, output.role
        return self._sent(output)

    def _sent(self, did: Did) -> Sent:
        try:
            return [(to, self._decoder.decode(message)) for to, message in did.sent]
        except msgspec.ValidationError as error:
            raise Failed(
                f"your code sent a message that the starter does not define: {error}"
            ) from None


def _shown(did: Did) -> tuple[dict[int, Answer], dict[str, Value | list[Value]], str]:
    answered = did.answered.items()
    answers: dict[int, Answer] = {
        n: reply for n, reply in answered if not isinstance(reply, Refused)
    }
    return answers, did.values, did.role
