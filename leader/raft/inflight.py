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
    It also finds the lost messages of a backlog, which are resent singly.
    """

    def __init__(self, messages_max: int, bytes_max: int, window: SendWindow) -> None:
        self._messages_max = messages_max
        self._bytes_max = bytes_max
        self._window = window
        # The first and last index, the size, and the time of sending if it reached the log's end.
        self._messages: deque[tuple[Index, Index, int, int | None]] = deque()
        self._bytes = 0
        self._up_to_date_ns: int | None = None  # the follower has all entries from before this
        self._was_rejected = False  # since the end of the log was last sent
        self.has_backlog = False  # until the end of the log is sent

    def __len__(self) -> int:
        return len(self._messages)

    @property
    def is_catching_up(self) -> bool:
        """Whether a part of a backlog is unsent or unanswered."""
        return self.has_backlog or self._window.unacknowledged_bytes > 0

    def is_lagging(self, now_ns: int) -> bool:
        """Return whether entries that are resent now count as a backlog."""
        return self._up_to_date_ns is None or now_ns - self._up_to_date_ns >= BACKLOG_LAG_NS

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
            self.has_backlog |= self.is_lagging(now_ns)
        return min(bytes_max, self._window.message_bytes) if self.has_backlog else bytes_max

    def on_sent(
        self,
        now_ns: int,
        round_number: int,
        first_index: Index,
        last_index: Index,
        size: int,
        is_log_end: bool,
    ) -> None:
        self._messages.append((first_index, last_index, size, now_ns if is_log_end else None))
        self._bytes += size
        if self.has_backlog:
            self._window.on_sent(now_ns, last_index, size, round_number)
        if is_log_end:
            self.has_backlog = self._was_rejected = False

    def on_acknowledged(self, now_ns: int, match_index: Index) -> None:
        # Without messages, the window may have the chunks of a snapshot.
        if self._messages and self._window.unacknowledged_bytes:
            self._window.on_acknowledged(now_ns, match_index)
        while self._messages and self._messages[0][1] <= match_index:
            _, _, size, sent_ns = self._messages.popleft()
            self._bytes -= size
            if sent_ns is not None:
                self._up_to_date_ns = sent_ns

    def on_gap(
        self, now_ns: int, round_number: int, match_index: Index, early_index: Index
    ) -> bool:
        """Record a rejection; return whether ``take_lost`` can close the gap after ``match_index``.

        Otherwise the caller goes back. The rejected message was of ``round_number``, and the
        follower keeps it if it ends at ``early_index``.
        """
        if not self._messages or self._bytes < self._window.window_bytes_min:
            return False  # there is little to resend
        first_index, last_index, _, _ = self._messages[0]
        if last_index not in self._window or first_index > match_index + 1:
            return False
        self._window.on_arrived_early(now_ns, early_index)
        self._window.on_round_answered(now_ns, round_number)
        return not self._window.is_stalled

    def take_lost(self, now_ns: int, round_number: int) -> list[range]:
        """Return the indexes of each lost message. The caller resends them now, in this round."""
        positions = self._window.take_lost(now_ns, round_number)
        return [range(first, last + 1) for first, last, _, _ in self._messages if last in positions]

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
        self._window.forget_messages()

    def clear(self) -> None:
        """Forget the messages in flight, because the window changes between entries and chunks."""
        self._messages.clear()
        self._bytes = 0
        self._window.restart()
