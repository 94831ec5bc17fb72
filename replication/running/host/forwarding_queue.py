"""Flow control for the forwarded operations and results on one link.

They share a connection with the protocol's messages. TCP alone would accept many megabytes of
them, and a heartbeat would wait behind all of these. So only a small window is unacknowledged.
"""

from collections import OrderedDict, deque

from replication.running.host.config import MESSAGE_BYTES_MAX
from replication.v1 import peer_pb2

WINDOW_BYTES = 1024 * 1024  # exceeded by at most one frame
ACK_BYTES = WINDOW_BYTES // 4  # sent between two requests for an acknowledgement
BACKLOG_BYTES_MAX = 2 * MESSAGE_BYTES_MAX
# Refusals join even a full backlog. This is several times as many as a peer can be waiting for.
FRAMES_MAX = 65_536

# Appending an encoded field to an encoded message sets that field.
_WANTS_ACK = peer_pb2.Batch(wants_ack=True).SerializeToString()


class ForwardingQueue:
    """The encoded frames that wait for the window, in order. Each has a ticket, unique to it."""

    def __init__(self) -> None:
        self.dropped = 0
        self._frames: OrderedDict[int, bytes] = OrderedDict()
        self._backlog_bytes = 0
        self._sent_bytes = 0  # on the current connection
        self._acknowledged_bytes = 0
        self._awaited_acks: deque[int] = deque()  # ``_sent_bytes`` at each request

    def __len__(self) -> int:
        return len(self._frames)

    @property
    def is_full(self) -> bool:
        """Whether further operations must be refused."""
        return self._backlog_bytes >= BACKLOG_BYTES_MAX

    def add(self, ticket: int, frame: bytes) -> None:
        if len(self._frames) >= FRAMES_MAX:
            self.dropped += self.withdraw(next(iter(self._frames)))
        self._frames[ticket] = frame
        self._backlog_bytes += len(frame)

    def withdraw(self, ticket: int) -> bool:
        """Remove a frame; return True if it was still waiting, and so is never sent."""
        frame = self._frames.pop(ticket, b"")
        self._backlog_bytes -= len(frame)
        return bool(frame)

    def take(self) -> bytes | None:
        """Return the next frame to send, or None if there is none or the window is full."""
        if not self._frames or self._sent_bytes - self._acknowledged_bytes >= WINDOW_BYTES:
            return None
        _, frame = self._frames.popitem(last=False)
        self._backlog_bytes -= len(frame)
        self._sent_bytes += len(frame)
        asked_bytes = self._awaited_acks[-1] if self._awaited_acks else self._acknowledged_bytes
        if self._sent_bytes - asked_bytes < ACK_BYTES:
            return frame
        self.expect_ack()
        return frame + _WANTS_ACK

    def expect_ack(self) -> None:
        """Record that a frame of any kind asks for an acknowledgement. These arrive in order."""
        self._awaited_acks.append(self._sent_bytes)

    def on_ack(self) -> None:
        if self._awaited_acks:  # otherwise it answers the handshake
            self._acknowledged_bytes = self._awaited_acks.popleft()

    def reset_window(self) -> None:
        """Start counting for a new connection."""
        self._sent_bytes = self._acknowledged_bytes = 0
        self._awaited_acks.clear()
