"""The follower's side of log replication (Raft §5.3, figure 2) and of snapshots (§5 and §7)."""

from functools import partial

from leader.raft.early_appends import EarlyAppends
from leader.raft.log import Index
from leader.raft.replica import Replica
from leader.v1 import raft_pb2
from replication.protocol import NodeId, Persist


def handle_append_entries(
    replica: Replica,
    leader: NodeId,
    append: raft_pb2.AppendEntries,
    early: EarlyAppends[raft_pb2.AppendEntries],
) -> None:
    """Handle an AppendEntries message from the leader of the current term, and respond.

    The response is queued after the disk write of the entries, so a successful response means that
    they are durable. If the message is a duplicate, its entries were already written for the first
    copy. A message that begins after the end of the log is rejected, but kept in ``early``.
    """
    message = raft_pb2.RaftMessage(term=replica.term)
    result = message.append_entries_result
    result.round = append.round
    result.prev_log_index = prev_log_index = append.prev_log_index
    result.clock_ns = replica.now_ns
    log = replica.log
    # What our snapshot covers is committed, so every later leader has it too.
    if prev_log_index < log.start_index or log.matches(prev_log_index, append.prev_log_term):
        match_index = _accept(replica, append)
        if early.term:
            match_index = early.append_following(
                replica.term, match_index, log.last_index, partial(_accept, replica)
            )
        result.success = True
        result.match_index = match_index
    else:
        result.hint_index = log.last_index_with_term_at_most(prev_log_index, append.prev_log_term)
        result.hint_term = log.term_at(result.hint_index)
        is_early = prev_log_index > log.last_index and len(append.entries) > 0
        if is_early and early.keep(replica.term, prev_log_index, append):
            result.early_index = prev_log_index + len(append.entries)
    replica.send(leader, message)


def lacks_entries(replica: Replica, append: raft_pb2.AppendEntries) -> bool:
    """Return whether this node, having handled ``append``, lacks earlier or committed entries."""
    has_gap = replica.log.last_index < append.prev_log_index
    return has_gap or replica.commit_index < append.commit_index


def reject_stale_leader(replica: Replica, sender: NodeId) -> None:
    """Send the current term to a stale leader, so that it steps down (Raft §5.1)."""
    result = raft_pb2.AppendEntriesResult()
    replica.send(sender, raft_pb2.RaftMessage(term=replica.term, append_entries_result=result))


def _accept(replica: Replica, append: raft_pb2.AppendEntries) -> Index:
    """Store and commit the entries of a matching message; return the index of its last entry."""
    match_index = _append(replica, append)
    # Not the end of our log: entries after the leader's may differ from its log.
    commit_index = max(replica.commit_index, min(append.commit_index, match_index))
    replica.persist_log(commit_index)
    if commit_index > replica.commit_index:
        for _ in replica.commit(commit_index):
            pass
    return match_index


def _append(replica: Replica, append: raft_pb2.AppendEntries) -> Index:
    """Append the missing entries and return the index of the message's last entry.

    Only a conflict truncates the log: a delayed short message must not drop entries from a longer
    one (Raft figure 2, receiver rule 3: "if an existing entry conflicts").
    """
    log = replica.log
    index = append.prev_log_index
    for data in append.entries[:]:
        index += 1
        if index <= log.start_index:
            continue  # in our snapshot
        entry = raft_pb2.Entry.FromString(data)
        if index <= log.last_index:
            if log.term_at(index) == entry.term:
                continue
            replica.truncate(index)
        replica.append(entry.term, entry, data)
    return index


def handle_install_snapshot(
    replica: Replica, leader: NodeId, request: raft_pb2.InstallSnapshot
) -> None:
    """Store a snapshot chunk, and install the snapshot after its last chunk (dissertation §5).

    The response says how many chunks this node has on disk. After a restart or an election, the
    leader asks for that number first and resumes the transfer from that chunk.
    """
    header, snapshots = request.snapshot, replica.snapshots
    heartbeat = not request.HasField("data")
    if header.index > replica.commit_index and replica.log.matches(header.index, header.term):
        # We have this entry, so all before it match the leader's: they are committed.
        for _ in replica.commit(header.index):
            pass
    if header.index > replica.commit_index and not heartbeat:
        number = request.position - 1
        writes = snapshots.receive(header, number, request.data, leader, replica.now_ns)
        if writes:
            replica.effects.append(Persist(writes))
        if snapshots.chunks_received(header) == header.chunks:
            replica.install_snapshot()
    behind = header.index > replica.commit_index
    if behind and request.position == 0:
        snapshots.record_offer(header, replica.now_ns)
    result = raft_pb2.InstallSnapshotResult(
        index=header.index,
        round=request.round,
        position=request.position,
        received=snapshots.chunks_received(header) if behind else header.chunks,
        heartbeat=heartbeat,
        clock_ns=replica.now_ns,
    )
    replica.send(leader, raft_pb2.RaftMessage(term=replica.term, install_snapshot_result=result))
