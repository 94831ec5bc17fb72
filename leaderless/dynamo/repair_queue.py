"""The outgoing messages of anti-entropy, limited in bytes per second.

A reply is an iterator over its parts, which runs only when the throttle allows a message. So a step
builds a bounded amount however much data differs, and a key's versions are read when they are sent.

Peers take turns. A peer's latest reply comes first, so the versions that it has asked for are sent
before more differences are listed.

From its first full message on, a repair also has flow control, because the link may be slower than
the throttle. The keys of a message that a later one has overtaken are sent again, with their
current versions. So that the last message has a later one too, empty ones follow it. What else is
lost, the next exchange finds.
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
# An empty message follows unacknowledged versions after this long.
PROBE_INTERVAL_NS: Final = SECOND_NS // 20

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


@dataclass(slots=True)
class _LargeRepair:
    """The messages in flight to one peer."""

    window: SendWindow
    # By number: the keys whose versions a message has, and whether each asks for the peer's.
    keys: dict[int, dict[str, bool]] = field(default_factory=dict)
    probe_ns: int = 0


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
        self._repairs: dict[NodeId, _LargeRepair] = {}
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
        if repair := self._repairs.get(peer):
            repair.keys.clear()

    def cancel_all(self) -> None:
        self._backlogs.clear()
        for repair in self._repairs.values():
            repair.keys.clear()

    def acknowledge(self, peer: NodeId, number: int) -> None:
        self._transmit(peer, dynamo_pb2.AntiEntropy(acknowledged=number))

    def _transmit(self, peer: NodeId, message: dynamo_pb2.AntiEntropy) -> None:
        self._on_sent(peer, message.ByteSize())
        self._node.outbox.send(peer, dynamo_pb2.DynamoMessage(anti_entropy=message))

    def on_acknowledged(self, now_ns: int, peer: NodeId, number: int) -> None:
        repair = self._repairs.get(peer)
        if repair is None:
            return
        repair.window.on_answered(now_ns, number)
        repair.keys.pop(number, None)
        for lost in repair.window.drop_lost(now_ns):
            if keys := repair.keys.pop(lost, None):
                backlog = self._backlogs.setdefault(peer, _Backlog(has_filled_message=True))
                backlog.sent_keys.difference_update(keys)
                backlog.replies.append(self._current_versions(keys))
        if not repair.window.inflight_bytes and peer not in self._backlogs:
            del self._repairs[peer]
            self._transmit(peer, dynamo_pb2.AntiEntropy(finished=True))

    def _current_versions(self, keys: dict[str, bool]) -> Iterator[Part]:
        for key, reply in keys.items():
            if key in self._node.replica:
                siblings = self._node.replica.encoded_versions(key)
                yield dynamo_pb2.KeySync(key=key, siblings=siblings, reply=reply)

    def wake_at(self) -> int | None:
        if not self._backlogs and not self._repairs:
            return None
        probes_ns = [repair.probe_ns for repair in self._repairs.values() if repair.keys]
        return min([*map(self._ready_ns, self._backlogs), *probes_ns], default=None)

    def _window(self, peer: NodeId) -> SendWindow | None:
        repair = self._repairs.get(peer)
        return None if repair is None else repair.window

    def _ready_ns(self, peer: NodeId) -> int:
        """Return when ``peer`` may get a message, unless an acknowledgement comes first."""
        window = self._window(peer)
        if window is None or window.has_room:
            return self._next_send_ns
        return max(self._next_send_ns, window.due_ns or 0)

    def wake(self, now_ns: int) -> None:
        """Send what the throttle and the windows allow, up to about one message of full size."""
        for receiver, repair in self._repairs.items():
            self._probe_or_give_up(now_ns, receiver, repair)
        settings, step_bytes = self._node.settings, 0
        for _ in range(settings.repair_messages_per_step):
            peer = next((each for each in self._backlogs if self._ready_ns(each) <= now_ns), None)
            if peer is None:
                return
            backlog = self._backlogs.pop(peer)
            if backlog.has_filled_message and not self._node.is_alive(peer):
                continue
            message = backlog.take_message(settings, self._window(peer))
            if backlog.replies:
                self._backlogs[peer] = backlog
            self._send_message(now_ns, peer, message)
            step_bytes += message.ByteSize()
            # Only versions are cheap enough for several full messages in one step.
            if message.full and (not message.syncs or step_bytes >= settings.repair_message_bytes):
                return

    def _probe_or_give_up(self, now_ns: int, peer: NodeId, repair: _LargeRepair) -> None:
        if repair.window.expire(now_ns):
            repair.keys.clear()
        if repair.keys and now_ns >= repair.probe_ns:
            probe = dynamo_pb2.AntiEntropy(number=next(self._numbers))
            repair.window.on_sent(now_ns, probe.number, 0)
            repair.probe_ns = now_ns + PROBE_INTERVAL_NS
            self._transmit(peer, probe)

    def _send_message(self, now_ns: int, peer: NodeId, message: dynamo_pb2.AntiEntropy) -> None:
        size = message.ByteSize()
        if not size:
            return
        if message.full and peer not in self._repairs:
            self._repairs[peer] = _LargeRepair(self._node.create_window())
        if repair := self._repairs.get(peer):
            message.number = next(self._numbers)
            size = message.ByteSize()
            repair.window.on_sent(now_ns, message.number, size)
            repair.probe_ns = now_ns + PROBE_INTERVAL_NS
            if keys := {sync.key: sync.reply for sync in message.syncs if sync.siblings}:
                repair.keys[message.number] = keys
        rate = self._node.settings.anti_entropy_bytes_per_s
        begin_ns = max(self._next_send_ns, now_ns - BURST_NS)
        self._next_send_ns = begin_ns + size * SECOND_NS // rate
        self._transmit(peer, message)
