"""The primary's side of a full resync: a snapshot of all keys, sent to a standby in chunks."""

from collections import deque

from leader.primary_backup.replica import Replica
from leader.v1 import primary_backup_pb2
from replication.node.flow_control import SendWindow


class ResyncTransfer:
    """One full resync. Records that are applied after it began do not affect it.

    The chunks are as large, and as many are in flight, as ``window`` allows.
    """

    def __init__(self, replica: Replica, number: int, window: SendWindow) -> None:
        self.number = number
        self.index = replica.database.applied_index
        self.acknowledged_bytes = 0
        self._window = window
        self._chunk_bytes_max = replica.settings.replicate_bytes_max
        self._initial_chunks = replica.settings.initial_chunks_inflight
        self._history, self._last_index = replica.log.epoch_history(), replica.log.last_index
        self._keys = deque(replica.database.items())  # those that are in no chunk yet
        self._unacknowledged: deque[primary_backup_pb2.ResyncChunk] = deque()
        self._chunks_made = 0
        self._chunks_inflight = 0  # the first ones of ``_unacknowledged``
        # A lost chunk is resent alone, because the standby may have the following ones.
        self._is_repairing = False

    def next_chunk(self, now_ns: int) -> primary_backup_pb2.ResyncChunk | None:
        """Take the next chunk to send; None if all are sent or a response must come first."""
        self._window.narrow_if_idle(now_ns)
        if not self._window.has_room or (self._is_repairing and self._chunks_inflight):
            return None
        if not self._window.is_measured and self._chunks_inflight >= self._initial_chunks:
            return None
        if self._chunks_inflight == len(self._unacknowledged):
            if self._chunks_made and not self._keys:
                return None
            self._unacknowledged.append(self._make_chunk())
        chunk = self._unacknowledged[self._chunks_inflight]
        chunk.unacknowledged = self._chunks_inflight
        self._chunks_inflight += 1
        self._window.on_sent(now_ns, chunk.number, chunk.ByteSize())
        return chunk

    def acknowledge_chunks(self, now_ns: int, number: int) -> bool:
        """Record that the standby has the chunks up to ``number``; return whether that is all."""
        self._window.on_acknowledged(now_ns, number)
        while self._unacknowledged and self._unacknowledged[0].number <= number:
            chunk = self._unacknowledged.popleft()
            self._chunks_inflight = max(0, self._chunks_inflight - 1)
            self._is_repairing = False
            self.acknowledged_bytes += chunk.ByteSize()
            if chunk.last:
                return True
        return False

    def go_back_if_lost(self, now_ns: int, confirmed_ns: int) -> bool:
        """Return whether the oldest chunk in flight is lost. If so, sending resumes from it.

        It is lost if it is overdue, and the standby has answered a later heartbeat, which was sent
        at ``confirmed_ns``. So a slow or silent standby gets no chunk twice.
        """
        sent_ns = self._window.oldest_sent_ns
        if sent_ns is None or confirmed_ns <= sent_ns or not self._window.expire(now_ns):
            return False
        # The first copies will not be acknowledged any more, so the second ones measure the link.
        self._window.restart()
        self._chunks_inflight, self._is_repairing = 0, True
        return True

    def _make_chunk(self) -> primary_backup_pb2.ResyncChunk:
        chunk = primary_backup_pb2.ResyncChunk(
            transfer=self.number, number=self._chunks_made, index=self.index
        )
        self._chunks_made += 1
        room_bytes = min(self._chunk_bytes_max, self._window.message_bytes)
        while self._keys and room_bytes > 0:
            key, version = self._keys.popleft()
            data = primary_backup_pb2.StoredKey(key=key, version=version).SerializeToString()
            chunk.keys.append(data)
            room_bytes -= len(data)
        if not self._keys:
            chunk.last = True
            chunk.history.extend(self._history)
            chunk.last_index = self._last_index
        return chunk
