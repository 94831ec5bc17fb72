"""The outgoing messages of anti-entropy, limited in bytes per second.

A reply is an iterator over its parts, which runs only when the throttle allows a message. So a step
builds a bounded amount however much data differs, and a key's versions are read when they are sent.

Peers take turns. A peer's latest reply comes first, so the versions that it has asked for are sent
before more differences are listed.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import islice
from typing import Final, TypeAlias

from leaderless.dynamo.knobs import DynamoKnobs
from leaderless.dynamo.node import Node
from leaderless.v1 import dynamo_pb2
from replication.protocol import SECOND_NS, NodeId

# A node that was idle may send at once what the rate allows in this time.
BURST_NS: Final = SECOND_NS // 10

# An ``AntiEntropy`` stands for the fields that it has.
Part: TypeAlias = (
    dynamo_pb2.AntiEntropy
    | dynamo_pb2.MerkleRange
    | dynamo_pb2.MerkleKeys
    | dynamo_pb2.KeyDoubt
    | dynamo_pb2.KeySync
)


@dataclass(slots=True)
class _Backlog:
    """The unfinished replies to one peer."""

    replies: list[Iterator[Part]] = field(default_factory=list)
    # Two exchanges with the peer may overlap, and find the same keys.
    sent_keys: set[str] = field(default_factory=set)
    has_filled_message: bool = False

    def take_message(self, knobs: DynamoKnobs) -> dynamo_pb2.AntiEntropy:
        """Return the next message of the latest reply, which is empty if that has no more parts."""
        message, size, count = dynamo_pb2.AntiEntropy(), 0, 0
        for part in islice(self.replies[-1], knobs.repair_message_parts):
            count += 1
            if isinstance(part, dynamo_pb2.KeySync) and part.siblings:
                if part.key in self.sent_keys:
                    continue
                self.sent_keys.add(part.key)
            _add_part(message, part)
            size += part.ByteSize()
            if size >= knobs.repair_message_bytes:
                break
        if size >= knobs.repair_message_bytes or count == knobs.repair_message_parts:
            message.full = self.has_filled_message = True
        else:
            self.replies.pop()
        return message


def _add_part(message: dynamo_pb2.AntiEntropy, part: Part) -> None:
    match part:
        case dynamo_pb2.KeySync():
            message.syncs.append(part)
        case dynamo_pb2.MerkleRange():
            message.ranges.append(part)
        case dynamo_pb2.MerkleKeys():
            message.keys.append(part)
        case dynamo_pb2.KeyDoubt():
            message.doubts.append(part)
        case _:
            message.MergeFrom(part)


class RepairQueue:
    """Builds and sends the anti-entropy messages of one node."""

    def __init__(self, node: Node, on_sent: Callable[[NodeId, int], None]) -> None:
        self._node = node
        self._on_sent = on_sent  # (peer, bytes)
        self._backlogs: dict[NodeId, _Backlog] = {}  # in the order of their turns
        self._next_send_ns = 0

    def __contains__(self, peer: NodeId) -> bool:
        return peer in self._backlogs

    def is_idle(self, now_ns: int) -> bool:
        """Return whether a message would be sent at once."""
        return not self._backlogs and self._next_send_ns <= now_ns

    def send(self, now_ns: int, peer: NodeId, parts: Iterator[Part]) -> None:
        replies = self._backlogs.setdefault(peer, _Backlog()).replies
        if len(replies) < self._node.settings.repair_replies_max:
            replies.append(parts)
        self.wake(now_ns)

    def cancel(self, peer: NodeId) -> None:
        self._backlogs.pop(peer, None)

    def cancel_all(self) -> None:
        self._backlogs.clear()

    def wake_at(self) -> int | None:
        return self._next_send_ns if self._backlogs else None

    def wake(self, now_ns: int) -> None:
        """Send the messages that the throttle allows, up to the first full one."""
        for _ in range(self._node.settings.repair_messages_per_step):
            if not self._backlogs or now_ns < self._next_send_ns:
                return
            peer = next(iter(self._backlogs))
            backlog = self._backlogs.pop(peer)
            if backlog.has_filled_message and not self._node.is_alive(peer):
                continue
            message = backlog.take_message(self._node.settings)
            if backlog.replies:
                self._backlogs[peer] = backlog
            self._send_message(now_ns, peer, message)
            if message.full:
                return

    def _send_message(self, now_ns: int, peer: NodeId, message: dynamo_pb2.AntiEntropy) -> None:
        size = message.ByteSize()
        if not size:
            return
        rate = self._node.settings.anti_entropy_bytes_per_s
        begin_ns = max(self._next_send_ns, now_ns - BURST_NS)
        self._next_send_ns = begin_ns + size * SECOND_NS // rate
        self._on_sent(peer, size)
        self._node.outbox.send(peer, dynamo_pb2.DynamoMessage(anti_entropy=message))
