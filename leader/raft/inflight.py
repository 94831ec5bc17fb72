"""Flow control for the log entries that a leader sends to one follower."""

from collections import deque

from leader.raft.log import Index
from replication.node.flow_control import SendWindow
from replication.protocol import MILLISECOND_NS

# What a follower lacks is no backlog while its replication lag is shorter than this. Writes may be
# waiting for it, so a lost message is resent without delay.
BACKLOG_LAG_NS = 500 * MILLISECOND_NS


class InflightAppends:
    """The unanswered messages with entries, limited in number and bytes as in etcd's raft.

    New entries are sent at once, at the pace of the clients. A backlog would fill the link's queue
    and delay the heartbeats, so while the follower catches up, ``window`` limits the messages too.
    """

    def __init__(self, messages_max: int, bytes_max: int, window: SendWindow) -> None:
        self._messages_max = messages_max
        self._bytes_max = bytes_max
        self._window = window
        # The last index, the size, and the time of sending if it reached the end of the log.
        self._messages: deque[tuple[Index, int, int | None]] = deque()
        self._bytes = 0
        self._up_to_date_ns: int | None = None  # the follower has all entries from before this
        self._was_rejected = False  # since the end of the log was last sent
        self.has_backlog = False  # until the end of the log is sent

    def __len__(self) -> int:
        return len(self._messages)

    @property
    def is_catching_up(self) -> bool:
        """Whether a part of a backlog is unsent or unanswered."""
        return self.has_backlog or self._window.inflight_bytes > 0

    def has_room(self) -> bool:
        if len(self._messages) >= self._messages_max or self._bytes >= self._bytes_max:
            return False
        return not self.has_backlog or self._window.has_room

    def begin_message(
        self, now_ns: int, first_index: Index, commit_index: Index, bytes_max: int
    ) -> int:
        """Return the size for the next message, after checking whether it begins a backlog."""
        if self._was_rejected or first_index <= commit_index:
            self._window.narrow_if_idle(now_ns)
            since_ns = self._up_to_date_ns
            self.has_backlog |= since_ns is None or now_ns - since_ns >= BACKLOG_LAG_NS
        return min(bytes_max, self._window.message_bytes) if self.has_backlog else bytes_max

    def on_sent(self, now_ns: int, last_index: Index, size: int, is_log_end: bool) -> None:
        self._messages.append((last_index, size, now_ns if is_log_end else None))
        self._bytes += size
        if self.has_backlog:
            self._window.on_sent(now_ns, last_index, size)
        if is_log_end:
            self.has_backlog = self._was_rejected = False

    def on_acknowledged(self, now_ns: int, match_index: Index) -> None:
        if self._messages and self._window.inflight_bytes:
            self._window.on_acknowledged(now_ns, match_index)
        while self._messages and self._messages[0][0] <= match_index:
            _, size, sent_ns = self._messages.popleft()
            self._bytes -= size
            if sent_ns is not None:
                self._up_to_date_ns = sent_ns

    def confirm_gap(self, now_ns: int, prev_index: Index) -> bool:
        """Return whether to resend entries, because the message after ``prev_index`` was rejected.

        If it directly follows the oldest message in flight, it may be a heartbeat that overtook it.
        """
        if self._messages and self._messages[0][0] == prev_index:
            return self._window.confirm_gap(now_ns)
        return True

    def on_rejected(self) -> None:
        """Forget the messages in flight, whose entries will be resent."""
        self.forget_messages()
        self._was_rejected = True

    def on_entries_lost(self) -> None:
        """Record that the follower has lost entries that it acknowledged."""
        self._up_to_date_ns = None

    def reset(self) -> None:
        """Begin again after the follower has installed a snapshot."""
        self.clear()
        self._up_to_date_ns = None
        self.has_backlog = self._was_rejected = False

    def forget_messages(self) -> None:
        self._messages.clear()
        self._bytes = 0
        self._window.on_lost()

    def clear(self) -> None:
        """Forget the messages in flight, because the window changes between entries and chunks."""
        self._messages.clear()
        self._bytes = 0
        self._window.restart()
