"""The interface through which the simulator checks a protocol, and what such checks share.

A protocol has up to two sets of checks, both ``Invariants``:

- Its *invariants* state what every implementation of the protocol guarantees.
- Its *auxiliary invariants* are the rules that the safety proof of one implementation rests on. A
  node that breaks such a rule, for instance by counting a vote twice, violates a guarantee only in
  rare schedules. The rule itself is broken far more often, so a fuzzer finds the bug much sooner.
  They run only if ``[simulation.checks]`` asks for them, and assume that no durable write is lost.

The quorum arithmetic repeats that of the protocols on purpose: a check must not share their bugs.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeAlias, TypeVar

from google.protobuf.message import Message

from replication.errors import OperationError
from replication.protocol import Core, Effect, NodeId, RequestBody, RequestId, Response, Send

C = TypeVar("C", bound=Core)
M = TypeVar("M", bound=Message)

Frame: TypeAlias = tuple[NodeId, Sequence[Message]]  # a sender and its messages
Result: TypeAlias = Response | OperationError
# The name of a part of a node's state, its value in memory, and its value after a restart.
RecoveredPart: TypeAlias = tuple[str, object, object]


@dataclass(slots=True)
class Turn(Sequence[Effect]):
    """The sequence of a node's effects between two flushes, with the inputs that caused them."""

    now_ns: int  # on the node's monotonic clock
    frames: Sequence[Frame]
    requests: Sequence[tuple[RequestId, RequestBody]]
    effects: Sequence[Effect]

    def __len__(self) -> int:
        return len(self.effects)

    def __getitem__(self, index: Any) -> Any:
        return self.effects[index]

    def __iter__(self) -> Iterator[Effect]:
        return iter(self.effects)

    def received(self, message_type: type[M]) -> Iterator[tuple[NodeId, M]]:
        """Yield each message that arrived with its sender. All have the protocol's one type."""
        for sender, messages in self.frames:
            for message in messages:
                yield sender, message  # type: ignore[misc]

    def sent(self, message_type: type[M]) -> Iterator[tuple[NodeId, M]]:
        """Yield the receiver and the message of each ``Send``."""
        for effect in self.effects:
            if type(effect) is Send:
                yield effect.to, effect.message  # type: ignore[misc]


class Invariants(Generic[C]):
    """Observes all nodes of one cluster, whose cores have the type ``C``.

    Each method does nothing by default. A violation raises an AssertionError that names the
    invariant and the node.
    """

    def clock_runs(self, node: NodeId, ppm: int) -> None:
        """Observe a clock's drift in parts per million, before each start and when it changes."""

    def started(self, node: NodeId, core: C) -> None:
        """Observe a core that has restored its state from the disk."""

    def submitted(self, node: NodeId, body: RequestBody) -> None:
        """Observe a request before the core gets it."""

    def stepped(self, node: NodeId, core: C, turn: Turn, /) -> object | None:
        """Observe a turn before its effects are performed, so a crash may still discard them.

        The core's state may not be durable or visible to other nodes yet. A result other than None
        is a token for ``released``.
        """
        return None

    def released(self, node: NodeId, core: C, token: Any) -> None:
        """Receive a turn's token once its writes are durable, before the effects that follow them.

        A crash before then discards the token with those effects.
        """

    def replied(self, node: NodeId, body: RequestBody, result: Result) -> None:
        """Observe a reply as it leaves the node."""

    def stopped(self, node: NodeId, wiped: bool) -> None:
        """Observe the end of a process. It is called a second time if the disk is wiped."""

    def recovered_state(self, core: C, restarted: C) -> Iterable[RecoveredPart]:
        """Return the parts of the state of ``core`` that a restart must restore.

        All writes of ``core`` are durable. ``restarted`` was started from the same disk for this
        comparison only, and may be modified. Only auxiliary invariants are asked, as it is slow.
        """
        return ()


def recovered_parts(
    state: Mapping[str, object], recovered: Mapping[str, object]
) -> Iterator[RecoveredPart]:
    """Pair the named parts of a node's state with those after a restart."""
    return ((name, value, recovered[name]) for name, value in state.items())


class ReadFloors:
    """The log index that each pending read must observe: that of the last acknowledged write."""

    def __init__(self) -> None:
        self._acknowledged_index = 0
        # By node and ``id()`` of the request, which is kept so that its id stays unique.
        self._floors: dict[tuple[NodeId, int], tuple[int, RequestBody]] = {}

    def write_acknowledged(self, index: int) -> None:
        self._acknowledged_index = max(self._acknowledged_index, index)

    def read_submitted(self, node: NodeId, body: RequestBody) -> None:
        # The same request may be sent again, and the answer may be to the first copy.
        self._floors.setdefault((node, id(body)), (self._acknowledged_index, body))

    def pop(self, node: NodeId, body: RequestBody) -> int:
        """Return the floor of a read that has been answered, or 0 if it has none."""
        return self._floors.pop((node, id(body)), (0, body))[0]


def is_majority(nodes: Collection[NodeId], voters: Collection[NodeId]) -> bool:
    return 2 * sum(voter in nodes for voter in voters) > len(voters)


def nodes_reaching(levels: Mapping[NodeId, int], level: int) -> set[NodeId]:
    return {node for node, reached in levels.items() if reached >= level}
