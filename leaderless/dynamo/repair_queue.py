"""The outgoing messages of anti-entropy, limited in bytes per second.

A reply is an iterator over its parts, which runs only when the throttle allows a message. So a step
builds a bounded amount however much data differs, and a key's versions are read when they are sent.

Peers take turns. A peer's latest reply comes first, so the versions that it has asked for are sent
before more differences are listed.

From its first full message on, a repair also has flow control, because the link may be slower than
the throttle. Lost messages are not resent: the next exchange finds what they had.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import count, islice
from typing import Final, TypeAlias

from leaderless.dynamo.knobs import DynamoKnobs
from leaderless.dynamo.node import Node
from leaderless.v1 import dynamo_pb2
from replication.node.flow_control import SendWindow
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

    def take_message(self, knobs: DynamoKnobs, window: SendWindow | None) -> dynamo_pb2.AntiEntropy:
        """Return the next message of the latest reply, which is empty if that has no more parts."""
        message = dynamo_pb2.AntiEntropy()
        size = parts = versions_bytes = 0
        size_max = versions_bytes_max = knobs.repair_message_bytes
        if window is None:
            versions_bytes_max = knobs.initial_message_bytes
        else:
            size_max = min(size_max, window.message_bytes)
        for part in islice(self.replies[-1], knobs.repair_message_parts):
            parts += 1
            if isinstance(part, dynamo_pb2.KeySync) and part.siblings:
                if part.key in self.sent_keys:
                    continue
                self.sent_keys.add(part.key)
                versions_bytes += len(part.siblings)
            _add_part(message, part)
            size += part.ByteSize()
            if size >= size_max or versions_bytes >= versions_bytes_max:
                message.full = True
                break
        if message.full or parts == knobs.repair_message_parts:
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
        self._windows: dict[NodeId, SendWindow] = {}  # of the large repairs
        self._numbers = count(1)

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

    def acknowledge(self, peer: NodeId, number: int) -> None:
        answer = dynamo_pb2.AntiEntropy(acknowledged=number)
        self._on_sent(peer, answer.ByteSize())
        self._node.outbox.send(peer, dynamo_pb2.DynamoMessage(anti_entropy=answer))

    def on_acknowledged(self, now_ns: int, peer: NodeId, number: int) -> None:
        if window := self._windows.get(peer):
            window.on_acknowledged(now_ns, number)
            if not window.inflight_bytes and peer not in self._backlogs:
                del self._windows[peer]

    def wake_at(self) -> int | None:
        return min(map(self._ready_ns, self._backlogs)) if self._backlogs else None

    def _ready_ns(self, peer: NodeId) -> int:
        """Return when ``peer`` may get a message, unless an acknowledgement comes first."""
        window = self._windows.get(peer)
        if window is None or window.has_room:
            return self._next_send_ns
        return max(self._next_send_ns, window.due_ns or 0)

    def wake(self, now_ns: int) -> None:
        """Send what the throttle and the windows allow, up to about one message of full size."""
        settings, step_bytes = self._node.settings, 0
        for _ in range(settings.repair_messages_per_step):
            peer = next((each for each in self._backlogs if self._ready_ns(each) <= now_ns), None)
            if peer is None:
                return
            if window := self._windows.get(peer):
                window.expire(now_ns)
            backlog = self._backlogs.pop(peer)
            if backlog.has_filled_message and not self._node.is_alive(peer):
                continue
            message = backlog.take_message(settings, window)
            if backlog.replies:
                self._backlogs[peer] = backlog
            self._send_message(now_ns, peer, message)
            step_bytes += message.ByteSize()
            # Only versions are cheap enough for several full messages in one step.
            if message.full and (not message.syncs or step_bytes >= settings.repair_message_bytes):
                return

    def _send_message(self, now_ns: int, peer: NodeId, message: dynamo_pb2.AntiEntropy) -> None:
        size = message.ByteSize()
        if not size:
            return
        if message.full and peer not in self._windows:
            self._windows[peer] = self._node.create_window()
        if window := self._windows.get(peer):
            message.number = next(self._numbers)
            size = message.ByteSize()
            window.on_sent(now_ns, message.number, size)
        rate = self._node.settings.anti_entropy_bytes_per_s
        begin_ns = max(self._next_send_ns, now_ns - BURST_NS)
        self._next_send_ns = begin_ns + size * SECOND_NS // rate
        self._on_sent(peer, size)
        self._node.outbox.send(peer, dynamo_pb2.DynamoMessage(anti_entropy=message))
