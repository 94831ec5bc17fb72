"""Log compaction: snapshots replace old entries, locally and on followers (dissertation §5, §7).

Everything is done in small steps some milliseconds apart, so that neither a large state nor a long
log delays clients and peers. ``snapshot_schedule`` decides when a snapshot begins.
"""

from collections.abc import Iterable

from leader.raft.log import Index
from leader.raft.progress import Progress, SnapshotTransfer
from leader.raft.replica import Replica
from leader.v1 import raft_pb2
from replication.protocol import NodeId, Persist
from replication.v1 import event_pb2


def send_snapshot_chunks(
    replica: Replica, follower: Progress, round_number: int, announce: bool
) -> None:
    """Send a follower as many snapshot chunks as flow control allows.

    A new transfer starts with a message without data, which asks how many chunks the follower
    already has. If ``announce`` is true and no chunk can be sent, such a message is sent as a
    heartbeat. If the snapshot has been released, the follower gets heartbeats until there is a new
    one.
    """
    newest = replica.snapshots.complete
    assert newest is not None, "a compacted log must have a snapshot"
    install = follower.install
    if install is None or (
        install.snapshot is not newest
        and (install.snapshot.is_released or not _is_active(replica, follower))
    ):
        install = follower.begin_snapshot_transfer(newest, replica.now_ns)
        announce = True
    if install.snapshot.is_released and install.answered:
        replica.snapshots.is_awaited = True
    initial_chunks = replica.settings.initial_chunks_inflight
    for position, data in install.take_chunks(replica.now_ns, round_number, initial_chunks):
        install.bytes_sent += len(data)
        replica.counters.chunks_sent += 1
        message = _make_install_snapshot_message(replica, install, round_number)
        message.install_snapshot.position = position
        message.install_snapshot.data = data
        replica.send(follower.node, message)
        announce = False
    if announce:
        replica.counters.heartbeats_sent += 1
        replica.send(follower.node, _make_install_snapshot_message(replica, install, round_number))


def _make_install_snapshot_message(
    replica: Replica, install: SnapshotTransfer, round_number: int
) -> raft_pb2.RaftMessage:
    request = raft_pb2.InstallSnapshot(
        snapshot=install.snapshot.header, round=round_number, position=install.position
    )
    return raft_pb2.RaftMessage(term=replica.term, install_snapshot=request)


def report_snapshot_sent(replica: Replica, to: NodeId, install: SnapshotTransfer) -> None:
    replica.counters.snapshots_sent += 1
    event = event_pb2.SnapshotSent(
        to=to,
        index=install.snapshot.header.index,
        bytes=install.bytes_sent,
        duration_ns=replica.now_ns - install.began_ns,
    )
    replica.emit_event(event_pb2.Event(snapshot_sent=event))


def _is_active(replica: Replica, follower: Progress) -> bool:
    """Return whether the follower has responded lately. A transfer that can resume waits longer."""
    timeout_ns = replica.settings.election_timeout_max_ns
    if follower.is_in_transfer and follower.needs_entries_after_index >= replica.log.start_index:
        timeout_ns *= replica.settings.transfer_silence_timeouts
    return replica.now_ns - follower.heard_ns < timeout_ns


def oldest_needed_index(replica: Replica, followers: Iterable[Progress]) -> Index | None:
    """Return the log index after which entries must be kept for the active followers.

    A follower that is installing a snapshot needs the entries after that snapshot. One that needs a
    new snapshot anyway does not count. Return None if no follower counts.
    """
    responsive = (peer for peer in followers if _is_active(replica, peer))
    indexes = (
        peer.needs_entries_after_index
        for peer in responsive
        if peer.install is None or not peer.install.snapshot.is_released
    )
    return min((index for index in indexes if index >= replica.log.start_index), default=None)


# A snapshot is late if the log has meanwhile grown by more than this fraction of what is written
# plus ``snapshot_bytes``. That bounds the log, and the writes pace the snapshot without bursts.
LOG_GROWTH_FRACTION = 0.1
# Entries that active followers lack are kept although a snapshot covers them, up to this many times
# ``snapshot_entries`` and ``snapshot_bytes``. Otherwise a follower on a slow link would need the
# next snapshot as soon as it has installed one, and so on for ever.
RETENTION_FACTOR = 4
# Or up to this many times the snapshot's size, because a fixed limit fails once the state is large
# (hashicorp/consul#9609). A link that is faster than the writes carries a snapshot before the log
# has grown by its size, and the snapshot may be as far behind when the transfer begins.
RETENTION_SNAPSHOTS = 2


class Compaction:
    """Limits the size of a node's log by taking snapshots and dropping the entries they cover."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._to_index: Index = 0  # the log is dropped up to here, step by step
        self._tail_index: Index = 0  # earlier entries are kept only for followers that lack them
        self._step_due_ns = 0
        self._frees_space = False  # the snapshot in progress follows many deletes

    @property
    def due_ns(self) -> int | None:
        """The time of the next compaction step, or None if no compaction is in progress."""
        if self._replica.log.start_index < self._to_index:
            return self._step_due_ns
        return self._replica.snapshots.due_ns

    def run_due_step(self, now_ns: int, followers: Iterable[Progress]) -> None:
        """Run the step that is due. It keeps the entries that a leader's ``followers`` need."""
        replica = self._replica
        replica.snapshots.release_stale(replica.machine)
        if self._to_index < self._tail_index:
            self._release_retained_entries(now_ns, followers)
        if replica.log.start_index < self._to_index:
            if now_ns >= self._step_due_ns:
                self._drop_entry_batch(now_ns)
            return
        snapshots = replica.snapshots
        if snapshots.due_ns is None:
            if not replica.snapshot_due:
                return
            self._begin_snapshot(now_ns)
        if snapshots.due_ns is None or now_ns < snapshots.due_ns:
            return
        for _ in range(replica.settings.chunks_per_step_max):
            writes = snapshots.next_chunk(now_ns)
            if writes is None:
                self._finish_snapshot(now_ns, followers)
                return
            replica.effects.append(Persist(writes))
            if not self._is_snapshot_urgent():
                return

    def _release_retained_entries(self, now_ns: int, followers: Iterable[Progress]) -> None:
        """Drop the entries that no follower needs any more. A few can wait for a snapshot."""
        replica = self._replica
        covered_bytes = replica.log.handed_bytes - replica.applied_bytes
        if covered_bytes <= replica.settings.snapshot_bytes // 2:
            return
        lacked_from = oldest_needed_index(replica, followers)
        if lacked_from is None or lacked_from >= self._tail_index:
            self._to_index, self._step_due_ns = self._tail_index, now_ns

    def _is_snapshot_urgent(self) -> bool:
        replica, snapshots = self._replica, self._replica.snapshots
        reference_bytes = snapshots.written_bytes + replica.settings.snapshot_bytes
        return snapshots.is_awaited or replica.applied_bytes > LOG_GROWTH_FRACTION * reference_bytes

    def _begin_snapshot(self, now_ns: int) -> None:
        replica = self._replica
        index = replica.machine.applied_index
        header = raft_pb2.Snapshot(
            index=index,
            term=replica.log.term_at(index),
            configuration=replica.configurations.at(index).to_message(),
            cluster_time_ms=replica.machine.time_ms,
        )
        replica.snapshots.begin(header, replica.machine, now_ns)
        self._frees_space = replica.has_state_shrunk
        versions = replica.machine.versions
        replica.snapshot_schedule.on_begun(versions.size_bytes)
        versions.peak_bytes = versions.size_bytes
        replica.applied_bytes = 0

    def _finish_snapshot(self, now_ns: int, followers: Iterable[Progress]) -> None:
        replica, settings = self._replica, self._replica.settings
        header, began_ns, writes = replica.snapshots.finish()
        replica.effects.append(Persist(writes))
        tail_bytes = settings.snapshot_bytes // 2
        if self._frees_space:
            # The tail may hold the deleted values.
            tail_bytes = min(tail_bytes, header.bytes)
        to_index = replica.log.compaction_index_keeping_tail(
            header.index, settings.snapshot_trailing_entries, tail_bytes
        )
        self._tail_index = to_index
        lacked_from = oldest_needed_index(replica, followers)
        if lacked_from is not None and lacked_from < to_index:
            kept_index = replica.log.compaction_index_keeping_tail(
                header.index,
                min(header.index - lacked_from, RETENTION_FACTOR * settings.snapshot_entries),
                RETENTION_FACTOR * settings.snapshot_bytes,
            )
            proportional_index = replica.log.compaction_index_keeping_tail(
                header.index, header.index - lacked_from, RETENTION_SNAPSHOTS * header.bytes
            )
            to_index = min(to_index, kept_index, proportional_index)
        self._to_index = max(to_index, replica.log.start_index)
        self._step_due_ns = now_ns + settings.compaction_gap_ns
        replica.counters.snapshots_taken += 1
        event = event_pb2.SnapshotTaken(
            index=header.index,
            bytes=header.bytes,
            duration_ns=now_ns - began_ns,
            entries_dropped=self._to_index - replica.log.start_index,
        )
        replica.emit_event(event_pb2.Event(snapshot_taken=event))

    def _drop_entry_batch(self, now_ns: int) -> None:
        log, settings = self._replica.log, self._replica.settings
        to_index = min(self._to_index, log.start_index + settings.entries_dropped_per_step)
        self._replica.effects.append(Persist(log.compact(to_index)))
        self._step_due_ns = now_ns + settings.compaction_gap_ns
