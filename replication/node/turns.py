"""A node's turn as the auxiliary invariants of a protocol see it, and their quorum arithmetic.

The arithmetic repeats that of the protocols on purpose: a check must not share their bugs.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias, TypeVar

from google.protobuf.message import Message

from replication.protocol import Effect, NodeId, RequestBody, RequestId, Send

M = TypeVar("M", bound=Message)

# The name of a part of a node's state, its value in memory, and its value after a restart.
RecoveredPart: TypeAlias = tuple[str, object, object]


@dataclass(slots=True)
class Turn:
    """The inputs and the effects of a node between two flushes."""

    now_ns: int  # on the node's monotonic clock
    messages: Sequence[tuple[NodeId, Message]]  # with their senders
    requests: Sequence[tuple[RequestId, RequestBody]]
    effects: Sequence[Effect]

    def received(self, message_type: type[M]) -> Sequence[tuple[NodeId, M]]:
        """Return the messages that arrived, all of which have the protocol's ``message_type``."""
        return self.messages  # type: ignore[return-value]

    def sent(self, message_type: type[M]) -> Iterator[tuple[NodeId, M]]:
        """Yield the receiver and the message of each ``Send``."""
        for effect in self.effects:
            if type(effect) is Send:
                yield effect.to, effect.message  # type: ignore[misc]


def is_majority(nodes: Collection[NodeId], voters: Collection[NodeId]) -> bool:
    """Return whether ``nodes`` include more than half of ``voters``."""
    return 2 * sum(voter in nodes for voter in voters) > len(voters)


def nodes_reaching(levels: Mapping[NodeId, int], level: int) -> set[NodeId]:
    """Return the nodes whose value in ``levels`` is at least ``level``."""
    return {node for node, reached in levels.items() if reached >= level}
