"""The standby: appends the primary's records, rewinds conflicting ones, or does a full resync.

A response is queued after the disk write that it confirms, so success means durable.
"""

from dataclasses import dataclass, field
from functools import partial

from leader.primary_backup.log import Epoch, Log
from leader.primary_backup.replica import Replica
from leader.raft.early_appends import EarlyAppends
from leader.raft.log import Index
from leader.v1 import primary_backup_pb2
from replication.protocol import NodeId


def handle_replicate(
    replica: Replica,
    primary: NodeId,
    message: primary_backup_pb2.Replicate,
    early: EarlyAppends[primary_backup_pb2.Replicate],
) -> None:
    """Append the primary's records if the logs match before them, and respond.

    A rejection has a hint of where the logs may match. It asks for a resync if they diverge before
    the checkpoint, because the standby cannot rewind that far. A message that begins after the end
    of the log is rejected, but kept in ``early``.
    """
    answer = replica.new_message()
    result = answer.replicated
    result.sent_ns = message.sent_ns
    result.prev_index = message.prev_index
    log = replica.log
    matches = log.matches(message.prev_index, message.prev_epoch)
    if matches and not _diverges_before_checkpoint(replica, message):
        match_index = _accept(replica, message)
        # Before the checkpoint, records are not compared when they are appended.
        if early.term and match_index >= log.start_index:
            match_index = early.append_following(
                replica.state.config_epoch, match_index, log.last_index, partial(_accept, replica)
            )
        result.success = True
        result.match_index = match_index
    else:
        result.hint_index = log.last_index_with_term_at_most(message.prev_index, message.prev_epoch)
        result.hint_epoch = log.epoch_at(result.hint_index)
        result.resync = matches or result.hint_index < log.start_index
        is_early = message.prev_index > log.last_index and len(message.records) > 0
        if is_early and early.keep(replica.state.config_epoch, message.prev_index, message):
            result.early_index = message.prev_index + len(message.records)
    replica.send(primary, answer)


def lacks_records(replica: Replica, message: primary_backup_pb2.Replicate) -> bool:
    """Return whether this node, having handled ``message``, lacks earlier or committed records."""
    has_gap = replica.log.last_index < message.prev_index
    return has_gap or replica.commit_index < message.commit_index


def _diverges_before_checkpoint(replica: Replica, message: primary_backup_pb2.Replicate) -> bool:
    """Return whether the logs diverge before the checkpoint, where rewinding is impossible."""
    log = replica.log
    for index, data in enumerate(message.records, message.prev_index + 1):
        if index > log.start_index:
            return False
        if log.epoch_at(index) != primary_backup_pb2.LogRecord.FromString(data).epoch:
            return True
    return False


def _accept(replica: Replica, message: primary_backup_pb2.Replicate) -> Index:
    """Store and commit the records of a matching message; return the index of its last record."""
    match_index = _append(replica, message)
    # Not the end of our log: records after the primary's may differ from its log.
    commit_index = max(replica.commit_index, min(message.commit_index, match_index))
    replica.persist_log(commit_index)
    replica.commit(commit_index)
    return match_index


def _append(replica: Replica, message: primary_backup_pb2.Replicate) -> Index:
    """Append the records of ``message`` that the log lacks; return the index of its last record.

    The log is truncated only where an existing record has a different epoch than the message's
    record at that index. Otherwise a delayed message could remove the records that a later, longer
    message had already appended.
    """
    log = replica.log
    index = message.prev_index
    for data in message.records:
        index += 1
        if index <= log.start_index:
            continue  # already in the checkpoint
        epoch = primary_backup_pb2.LogRecord.FromString(data).epoch
        if index <= log.last_index:
            if log.epoch_at(index) == epoch:
                continue
            replica.rewind(index)
        replica.append(epoch, data)
    return index


@dataclass(slots=True)
class IncomingResync:
    """The newest full resync that this node has begun to receive since it started.

    The node's state does not change before the last chunk.
    """

    transfer_id: tuple[Epoch, int] = (0, 0)  # the epoch, and the number of the transfer in it
    keys: list[primary_backup_pb2.StoredKey] = field(default_factory=list)
    next_number: int = 0
    # By number: the chunks that arrived before an earlier one. The primary's window bounds them.
    early_chunks: dict[int, primary_backup_pb2.ResyncChunk] = field(default_factory=dict)

    def on_chunk(
        self, replica: Replica, primary: NodeId, chunk: primary_backup_pb2.ResyncChunk
    ) -> None:
        """Accept a chunk and respond. The last chunk replaces this node's state.

        A duplicate chunk is acknowledged again, because the first response may have been lost.
        """
        copy = (replica.state.config_epoch, chunk.transfer)
        if copy < self.transfer_id:
            return  # a delayed chunk of an older transfer
        acknowledged = chunk.number - chunk.unacknowledged
        if copy > self.transfer_id and acknowledged == 0:
            self.transfer_id, self.keys, self.next_number = copy, [], 0
            self.early_chunks.clear()
        answer = replica.new_message()
        if copy != self.transfer_id or acknowledged > self.next_number:
            answer.resync_lost.transfer = chunk.transfer
        else:
            if chunk.number > self.next_number:
                self.early_chunks[chunk.number] = chunk
                answer.resync_taken.early_number = chunk.number
            if not self.next_number and chunk.number:
                return  # an answer would acknowledge the first chunk
            if chunk.number == self.next_number:
                self._add_chunk(replica, chunk)
            while self.next_number in self.early_chunks:
                self._add_chunk(replica, self.early_chunks.pop(self.next_number))
            answer.resync_taken.transfer = chunk.transfer
            answer.resync_taken.number = self.next_number - 1
        replica.send(primary, answer)

    def _add_chunk(self, replica: Replica, chunk: primary_backup_pb2.ResyncChunk) -> None:
        self.next_number += 1
        self.keys += [primary_backup_pb2.StoredKey.FromString(data) for data in chunk.keys]
        if not chunk.last:
            return
        history = Log()
        history.restart_at_checkpoint(chunk.last_index, chunk.history)
        # Skip the resync if the log has caught up in the meantime. A checkpoint that is newer than
        # the snapshot must match too, because it cannot be rewound.
        index = max(chunk.index, replica.log.start_index)
        if not replica.log.matches(index, history.epoch_at(index)):
            replica.counters.resyncs += 1
            replica.install_resync(chunk.index, history, self.keys)
        self.keys = []
