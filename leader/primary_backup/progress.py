"""The primary's view of one standby's progress, and the full resync that it may need."""

from collections import deque
from collections.abc import Iterator

from leader.primary_backup.replica import Replica
from leader.raft.log import Index
from leader.v1 import primary_backup_pb2
from replication.protocol import NodeId
from replication.v1 import event_pb2


class ResyncTransfer:
    """A full resync: a snapshot of all keys, sent to a standby one chunk at a time."""

    def __init__(self, replica: Replica, number: int) -> None:
        self.number = number
        self.index = replica.database.applied_index
        self._chunks = _resync_chunks(replica, number)
        self.chunk = next(self._chunks)

    def acknowledge_chunk(self, number: int) -> bool:
        """Record that the standby has received chunk ``number``; return whether it was the last."""
        if number != self.chunk.number:
            return False
        if self.chunk.last:
            return True
        self.chunk = next(self._chunks)
        return False


def _resync_chunks(replica: Replica, transfer: int) -> Iterator[primary_backup_pb2.ResyncChunk]:
    """Yield a snapshot of all keys in chunks, for the full resync numbered ``transfer``.

    Records that are applied after the first chunk was produced do not affect the snapshot.
    """
    index, log = replica.database.applied_index, replica.log
    history, last_index = log.epoch_history(), log.last_index
    keys = list(replica.database.items())
    number = position = 0
    while True:
        chunk = primary_backup_pb2.ResyncChunk(transfer=transfer, number=number, index=index)
        size = 0
        while position < len(keys) and size < replica.settings.replicate_bytes_max:
            key, version = keys[position]
            stored = primary_backup_pb2.StoredKey(key=key, version=version)
            data = stored.SerializeToString()
            chunk.keys.append(data)
            size += len(data)
            position += 1
        chunk.last = position == len(keys)
        if chunk.last:
            chunk.history.extend(history)
            chunk.last_index = last_index
        yield chunk
        number += 1


INFLIGHT_MESSAGES_MAX = 16  # maximum in-flight messages with records per standby


class Standby:
    """The replication progress of one standby. ``match_index < next_index`` always holds.

    Records are pipelined: no message waits for the response to the previous one, or a distant
    standby would get each write one round trip later. Once ``INFLIGHT_MESSAGES_MAX`` messages are
    in flight, new records are batched into the next message. Heartbeats detect lost records: a
    standby that lacks them rejects the heartbeat, and they are resent.

    ``match_index`` decreases only if the standby has lost records that it acknowledged, because its
    disk was emptied or restored from a backup.
    """

    def __init__(self, node: NodeId, next_index: Index, now_ns: int, lease_ns: int) -> None:
        self.node = node
        self.match_index: Index = 0
        self.next_index = next_index
        self.heard_ns = now_ns  # time of its last response
        # When the newest message it has answered was sent. The start value gives no lease.
        self.confirmed_ns = now_ns - lease_ns
        self.caught_up_ns = now_ns  # when it last had the whole log
        self.required = True  # sync: writes wait for it
        self.inflight: deque[Index] = deque()  # last index of each in-flight message
        self.chunk_sent_ns: int | None = None  # when the in-flight chunk was sent
        self._resent_ns = now_ns  # when records were last sent again
        self.transfer: ResyncTransfer | None = None
        self._catch_up_target: tuple[int, Index] | None = None  # (sent at, last index then)
        self.matched_ns = now_ns  # when the newest message it accepted was sent
        self._acknowledged_ns = now_ns  # when ``match_index`` last increased
        self._loss_detected_ns = now_ns  # responses to earlier messages may describe a lost log
        self._reported_state = event_pb2.REPLICATION_STATE_STREAMING

    def record_sent(self, now_ns: int, last_index: Index, batch_last_index: Index) -> None:
        self.inflight.append(batch_last_index)
        self.next_index = batch_last_index + 1
        if self._catch_up_target is None or self._catch_up_target[1] <= self.match_index:
            self._catch_up_target = (now_ns, last_index)

    def on_response(self, now_ns: int, result: primary_backup_pb2.Replicated, hint: Index) -> bool:
        """Update the standby's progress from its response; return whether ``match_index`` grew.

        If the response is a rejection, ``hint`` is the highest index at which the two logs can
        still match.
        """
        self.record_contact(now_ns, result.sent_ns)
        if result.sent_ns < self._loss_detected_ns:
            return False
        if result.success:
            self.matched_ns = max(self.matched_ns, result.sent_ns)
            while self.inflight and self.inflight[0] <= result.match_index:
                self.inflight.popleft()
            self.next_index = max(self.next_index, result.match_index + 1)
            if result.match_index <= self.match_index:
                return False
            self.match_index, self._acknowledged_ns = result.match_index, now_ns
            if self._catch_up_target is not None and self.match_index >= self._catch_up_target[1]:
                self.caught_up_ns = max(self.caught_up_ns, self._catch_up_target[0])
            return True
        self.detect_lost_records(now_ns, result.sent_ns, hint)
        outdated = result.sent_ns < self._resent_ns  # predates the last retransmission
        if not outdated and (self.inflight or result.prev_index == self.next_index - 1):
            self.inflight.clear()
            self._resent_ns = now_ns
            self.next_index = max(min(result.prev_index, hint + 1), self.match_index + 1)
        return False

    def detect_lost_records(self, now_ns: int, sent_ns: int, hint: Index) -> None:
        """Forget the standby's acknowledgements if its rejection proves that it has lost records.

        Only the rejection of a message that was sent after the acknowledgement had arrived does.
        """
        if hint < self.match_index and sent_ns > self._acknowledged_ns:
            self.match_index, self._loss_detected_ns = 0, now_ns

    def end_resync(self, now_ns: int, index: Index) -> None:
        """Record that the standby has installed the snapshot at ``index``."""
        self.transfer = None
        self.matched_ns = self._acknowledged_ns = now_ns
        self.match_index, self.next_index = index, index + 1

    def record_contact(self, now_ns: int, sent_ns: int) -> None:
        self.heard_ns = now_ns
        self.confirmed_ns = max(self.confirmed_ns, sent_ns)

    def retry_overdue_chunk(self, now_ns: int, after_ns: int) -> None:
        if self.chunk_sent_ns is not None and now_ns - self.chunk_sent_ns >= after_ns:
            self.chunk_sent_ns = None

    def lag_ns(self, now_ns: int, last_index: Index) -> int:
        """Return the replication lag: the time since the standby last had the whole log."""
        return 0 if self.match_index >= last_index else now_ns - self.caught_up_ns

    def report_state(self, replica: Replica, now_ns: int) -> None:
        """Emit an event if the standby has changed between streaming, lagging and resyncing.

        It counts as lagging once its lag reaches the detection timeout.
        """
        last_index = replica.log.last_index
        lag_ns = self.lag_ns(now_ns, last_index)
        if self.match_index >= last_index:
            self.caught_up_ns = now_ns
        state = event_pb2.REPLICATION_STATE_STREAMING
        if self.transfer is not None:
            state = event_pb2.REPLICATION_STATE_RESYNCING
        elif lag_ns >= replica.settings.detection_timeout_ns:
            state = event_pb2.REPLICATION_STATE_LAGGING
        if state != self._reported_state:
            self._reported_state = state
            changed = event_pb2.ReplicationChanged(
                standby=self.node,
                state=state,
                lag_entries=last_index - self.match_index,
                lag_ns=lag_ns,
            )
            replica.emit_event(changed)
