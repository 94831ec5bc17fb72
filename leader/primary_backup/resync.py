"""The primary's side of a full resync: a snapshot of all keys, sent to a standby in chunks."""

from collections import deque
from collections.abc import Iterator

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

    def take_new_chunks(self, now_ns: int) -> Iterator[primary_backup_pb2.ResyncChunk]:
        """Yield the chunks that the window allows."""
        self._window.narrow_if_idle(now_ns)
        while self._window.has_room:
            if not self._window.is_measured and self._chunks_inflight >= self._initial_chunks:
                return
            if self._chunks_inflight == len(self._unacknowledged):
                if self._chunks_made and not self._keys:
                    return
                self._unacknowledged.append(self._make_chunk())
            chunk = self._unacknowledged[self._chunks_inflight]
            chunk.unacknowledged = self._chunks_inflight
            self._chunks_inflight += 1
            self._window.on_sent(now_ns, chunk.number, chunk.ByteSize(), now_ns)
            yield chunk

    def acknowledge_chunks(self, now_ns: int, taken: primary_backup_pb2.ResyncTaken) -> bool:
        """Record which chunks the standby has; return whether that is all."""
        self._window.on_acknowledged(now_ns, taken.number)
        self._window.on_arrived_early(now_ns, taken.early_number)
        while self._unacknowledged and self._unacknowledged[0].number <= taken.number:
            chunk = self._unacknowledged.popleft()
            self._chunks_inflight = max(0, self._chunks_inflight - 1)
            self.acknowledged_bytes += chunk.ByteSize()
            if chunk.last:
                return True
        if self._window.is_stalled:
            self._window.forget_messages()
            self._chunks_inflight = 0
        return False

    def take_lost_chunks(
        self, now_ns: int, confirmed_ns: int
    ) -> list[primary_backup_pb2.ResyncChunk]:
        """Return the chunks to resend now.

        A chunk is lost only if the standby has answered a later one, or a later heartbeat, which
        was sent at ``confirmed_ns``. So a slow or silent standby gets no chunk twice.
        """
        self._window.on_round_answered(now_ns, confirmed_ns)
        chunks = []
        for number in self._window.take_lost(now_ns, now_ns):
            if number and not self.acknowledged_bytes:
                continue  # without the first chunk, the standby cannot report that it has others
            offset = number - self._unacknowledged[0].number
            chunks.append(self._unacknowledged[offset])
            chunks[-1].unacknowledged = offset
        return chunks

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
