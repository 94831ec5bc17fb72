"""The primary: accepts writes, replicates them, and acknowledges them as its mode requires."""

from collections import deque

from leader.primary_backup.progress import UNANSWERED_MAX, Standby, Transfer
from leader.primary_backup.replica import Replica
from leader.primary_backup.settings import Mode, lossless_standbys, reached_by
from leader.raft.deadlines import Deadlines
from leader.raft.log import Index
from leader.raft.membership import majority
from leader.raft.reads import Keys
from leader.raft.state_machine import Outcome, write_response
from leader.raft.writes import Check, Command, checks_of, conflict, holds, versions_of
from leader.v1 import primary_backup_pb2
from replication.errors import Conflict, LeadershipLost, NotLeader, Overloaded, QuorumTimeout
from replication.protocol import NodeId, RequestId
from replication.v1 import event_pb2, storage_pb2


class Primary:
    """The primary role of one node in one epoch.

    Everything that comes in between two calls of ``flush`` shares one message per standby and one
    write to disk. The messages are listed before the write, so standbys write at the same time. The
    primary's own copy counts at once: effects that depend on it are listed after the ``Persist``.

    Two indices follow from what the standbys have:

    * ``commit_index``: what reads see and standbys apply. Every majority includes a holder, unless
      the mode asks for fewer standbys than that. As in Raft §5.4.2, records of older epochs are
      committed by a later one of this epoch, never by counting copies.
    * the acknowledged index: on as many standbys as the mode asks for.
    """

    def __init__(self, replica: Replica, now_ns: int, delay_ns: int = 0) -> None:
        """Begin to serve after ``delay_ns``."""
        self.replica = replica
        self.epoch = replica.state.config_epoch
        settings = replica.settings
        next_index = replica.log.last_index + 1
        self.standbys = {
            peer: Standby(peer, next_index, now_ns, settings.lease_ns) for peer in replica.peers
        }
        self._opens_ns = now_ns + delay_ns
        # Without fencing a promoted node needs no answers before it serves.
        self._asks_nobody = not settings.fencing or not replica.peers
        self.confirmed = self._asks_nobody and not delay_ns
        self.standbys_needed = settings.standbys_needed(len(replica.members))
        self.alone = False  # semi-sync: fell back to async
        self._lossless_standbys = lossless_standbys(len(replica.members))
        self._lease_until_ns = now_ns + settings.detection_timeout_ns  # for the first answers
        self._heartbeat_due_ns = now_ns
        self._writes: dict[Index, tuple[RequestId, type[Command]]] = {}
        self._write_deadlines: Deadlines[Index] = Deadlines(self._writes)
        # Replies that wait for a record to commit: its index, and the keys to read or the conflict.
        self._answers: dict[RequestId, tuple[Index, Keys | Conflict]] = {}
        self._answer_deadlines: Deadlines[RequestId] = Deadlines(self._answers)
        # (index, appended at, keys)
        self._unacknowledged: deque[tuple[Index, int, list[str]]] = deque()
        self._newest: dict[str, tuple[Index, storage_pb2.Version]] = {}  # not acknowledged yet
        self._transfers = 0
        for index in range(replica.commit_index + 1, next_index):
            data = replica.log.data_at(index)
            self._note(index, primary_backup_pb2.LogRecord.FromString(data), now_ns)
        # Commits the older epochs' records before the first read.
        self.first_index = self._append(primary_backup_pb2.LogRecord(epoch=self.epoch), now_ns)

    # Client requests.

    def submit_write(
        self, now_ns: int, request_id: RequestId, body: Command, deadline_ns: int
    ) -> None:
        """Append a write. A compare-and-set is decided here, since one node orders all writes.

        A conflict reveals the write that caused it, so the reply waits until that is committed.
        """
        replica = self.replica
        if len(self._unacknowledged) >= replica.settings.unacknowledged_records_max:
            replica.reply(request_id, Overloaded("too many writes are waiting for standbys"))
            return
        for check in checks_of(body):
            if not self._holds(check):
                based_on, _ = self._newest.get(check.key, (0, None))
                self._answer(request_id, based_on, conflict(check.key), deadline_ns)
                return
        replica.counters.writes += 1
        record = primary_backup_pb2.LogRecord(epoch=self.epoch)
        for key, version in versions_of(body):
            record.changes.add(key=key, version=version)
        index = self._append(record, now_ns)
        self._writes[index] = (request_id, type(body))
        self._write_deadlines.add(deadline_ns, index)

    def _holds(self, check: Check) -> bool:
        newest = self._newest.get(check.key)
        return holds(check, self.replica.database.get(check.key) if newest is None else newest[1])

    def submit_read(self, request_id: RequestId, keys: Keys, deadline_ns: int) -> None:
        """Answer a read once the records of older epochs are committed (Raft §8)."""
        self._answer(request_id, self.first_index, keys, deadline_ns)

    def _answer(
        self, request_id: RequestId, based_on: Index, answer: Keys | Conflict, deadline_ns: int
    ) -> None:
        """Reply once the record at ``based_on`` is committed: until then it may be lost."""
        if based_on <= self.replica.commit_index:
            self._reply(request_id, answer)
            return
        self._answers[request_id] = (based_on, answer)
        self._answer_deadlines.add(deadline_ns, request_id)

    def _reply(self, request_id: RequestId, answer: Keys | Conflict) -> None:
        result = answer if isinstance(answer, Conflict) else self.replica.read(answer)
        self.replica.reply(request_id, result)

    # Lease and timers.

    def holds_lease(self, now_ns: int) -> bool:
        """Return whether a majority cannot have voted for another primary yet.

        Each node of a majority answered a message that was sent less than ``lease`` ago, and does
        not vote within ``detection_timeout`` of its arrival. That period starts later than the
        lease and lasts longer.
        """
        if not self.replica.settings.fencing:
            return True
        # The result is cached until the earliest time at which it can change.
        if now_ns >= self._lease_until_ns:
            self._lease_until_ns = max(self._lease_until_ns, self._confirmed_until_ns(now_ns))
        return now_ns < self._lease_until_ns

    def confirm(self, now_ns: int) -> bool:
        """Return True once, when a majority has answered and this primary begins to serve."""
        if self.confirmed or now_ns < self._opens_ns:
            return False
        if not self._asks_nobody:
            if now_ns >= self._confirmed_until_ns(now_ns):
                return False
            self._lease_until_ns = self._confirmed_until_ns(now_ns)
        self.confirmed = True
        return True

    def _confirmed_until_ns(self, now_ns: int) -> int:
        """Return when the lease expires, given the responses so far."""
        confirmed = [standby.confirmed_ns for standby in self.standbys.values()]
        contact_ns = reached_by([now_ns, *confirmed], majority(len(self.replica.members)))
        return contact_ns + self.replica.settings.lease_ns

    def flush(self, now_ns: int) -> None:
        """Send standbys what they lack, write new records to disk, and acknowledge writes."""
        replica = self.replica
        heartbeat = now_ns >= self._heartbeat_due_ns
        if heartbeat:
            self._heartbeat_due_ns = now_ns + replica.settings.heartbeat_ns
        for standby in self.standbys.values():
            self._replicate(standby, now_ns, heartbeat)
        # Without standbys to wait for, this disk write itself commits the records.
        last_index = replica.log.last_index
        replica.persist_log(last_index if self._needed() == 0 else replica.commit_index)
        if heartbeat:
            self._review(now_ns)
        self._acknowledge()

    def expire(self, now_ns: int) -> None:
        """Answer the requests whose deadline has passed. A write may still succeed."""
        for index in self._write_deadlines.due(now_ns):
            request_id, _ = self._writes.pop(index)
            acks = sum(peer.match_index >= index for peer in self.standbys.values())
            self.replica.reply(request_id, QuorumTimeout(1 + acks, 1 + self._needed()))
        for request_id in self._answer_deadlines.due(now_ns):
            index, answer = self._answers.pop(request_id)
            if isinstance(answer, Conflict):
                error = Overloaded("an earlier write to the key is still waiting for standbys")
                self.replica.reply(request_id, error)
                continue
            acks = sum(peer.match_index >= index for peer in self.standbys.values())
            self.replica.reply(request_id, QuorumTimeout(1 + acks, 1 + self._lossless_standbys))
        after_ns = self.replica.settings.async_after_ns
        if after_ns is not None and not self.alone and self._unacknowledged:
            waited_ns = now_ns - self._unacknowledged[0][1]
            if waited_ns >= after_ns:
                self.alone = True
                self._tell_needed(f"a write waited {waited_ns // 10**6} ms for standbys")

    def due_ns(self) -> int:
        """Return when this primary next has something to do."""
        due = [self._heartbeat_due_ns]
        due += [
            deadline_ns
            for deadline_ns in (self._write_deadlines.next_ns(), self._answer_deadlines.next_ns())
            if deadline_ns is not None
        ]
        settings = self.replica.settings
        if not self.confirmed and self._asks_nobody:
            due.append(self._opens_ns)
        if settings.fencing and self.standbys:
            due.append(self._lease_until_ns)
        if settings.async_after_ns is not None and not self.alone and self._unacknowledged:
            due.append(self._unacknowledged[0][1] + settings.async_after_ns)
        return min(due)

    # Responses from standbys.

    def answered(self, now_ns: int, sender: NodeId, result: primary_backup_pb2.Replicated) -> None:
        """Handle a standby's response to records of this epoch."""
        standby = self.standbys[sender]
        if standby.transfer is not None:
            # A resync always runs to completion. Even a standby that matches our oldest record may
            # be unable to follow: its checkpoint may contain conflicting records after it.
            standby.heard(now_ns, result.sent_ns)
        elif result.resync:
            standby.heard(now_ns, result.sent_ns)
            if result.sent_ns >= standby.matched_ns:  # else it has caught up since
                self._begin_transfer(standby)
        else:
            hint = self.replica.log.last_not_above(result.hint_index, result.hint_epoch)
            if standby.answered(now_ns, result, hint):
                self._acknowledge()

    def resync_taken(
        self, now_ns: int, sender: NodeId, taken: primary_backup_pb2.ResyncTaken
    ) -> None:
        """Handle the acknowledgement of a resync chunk."""
        standby = self.standbys[sender]
        standby.heard_ns = now_ns
        transfer = standby.transfer
        if transfer is None or transfer.number != taken.transfer:
            return
        standby.outstanding_ns = None
        if transfer.taken(taken.number):
            standby.transfer = None
            standby.matched_ns = now_ns
            standby.match_index = transfer.index
            standby.next_index = transfer.index + 1
            self._acknowledge()

    def resync_lost(self, now_ns: int, sender: NodeId, lost: primary_backup_pb2.ResyncLost) -> None:
        """Restart a transfer: the standby has restarted since it began."""
        standby = self.standbys[sender]
        standby.heard_ns = now_ns
        if standby.transfer is not None and standby.transfer.number == lost.transfer:
            self._begin_transfer(standby)

    def step_down(self, successor: NodeId, epoch: int) -> None:
        """Fail all pending requests. Records that were neither sent nor stored are discarded."""
        replica = self.replica
        replica.counters.demotions += 1
        handed_index = replica.log.handed_index
        replica.log.truncate(handed_index + 1)
        for index, (request_id, _) in self._writes.items():
            if index > handed_index:
                replica.counters.redirects += 1
                replica.reply(request_id, NotLeader(successor, epoch))
            else:
                replica.reply(request_id, LeadershipLost(self.epoch))
        for request_id in self._answers:
            replica.counters.redirects += 1
            replica.reply(request_id, NotLeader(successor, epoch))

    # Replication.

    def _append(self, record: primary_backup_pb2.LogRecord, now_ns: int) -> Index:
        index = self.replica.append(self.epoch, record.SerializeToString())
        self._note(index, record, now_ns)
        return index

    def _note(self, index: Index, record: primary_backup_pb2.LogRecord, now_ns: int) -> None:
        """Note a record that is not acknowledged yet."""
        self._unacknowledged.append((index, now_ns, [change.key for change in record.changes]))
        for change in record.changes:
            self._newest[change.key] = (index, change.version)

    def _replicate(self, standby: Standby, now_ns: int, heartbeat: bool) -> None:
        replica = self.replica
        log, settings = replica.log, replica.settings
        if heartbeat and standby.transfer is not None:
            standby.retry(now_ns, settings.lease_ns)
        needs_resync = standby.next_index <= log.start_index  # needs records that were trimmed
        # A snapshot for an unresponsive standby would be outdated by the time it returns.
        responsive = now_ns - standby.heard_ns < settings.lease_ns
        if standby.transfer is None and needs_resync and responsive:
            self._begin_transfer(standby)
        message = replica.message()
        append = message.replicate
        append.sent_ns = now_ns
        append.commit_index = replica.commit_index
        if standby.transfer is not None and standby.outstanding_ns is None:
            standby.outstanding_ns = now_ns
            part = replica.message()
            part.resync_chunk.CopyFrom(standby.transfer.chunk)
            replica.send(standby.node, part)
        if standby.transfer is not None or needs_resync:
            append.prev_index = log.start_index  # only a heartbeat, which may not match
        else:
            append.prev_index = standby.next_index - 1
            has_room = len(standby.unanswered) < UNANSWERED_MAX
            if has_room and standby.next_index <= log.last_index:
                append.records.extend(
                    log.batch(
                        standby.next_index,
                        settings.replicate_records_max,
                        settings.replicate_bytes_max,
                    )
                )
                standby.sent(now_ns, log.last_index, append.prev_index + len(append.records))
        if heartbeat or append.records:
            append.prev_epoch = log.epoch_at(append.prev_index)
            replica.send(standby.node, message)

    def _begin_transfer(self, standby: Standby) -> None:
        self._transfers += 1
        self.replica.counters.resyncs += 1
        standby.transfer = Transfer(self.replica, self._transfers)
        standby.outstanding_ns = None
        standby.unanswered.clear()

    def _needed(self) -> int:
        return 0 if self.alone else self.standbys_needed

    def _held_by(self, standbys: int) -> Index:
        """Return the highest index that this node and ``standbys`` others have on disk."""
        own = self.replica.log.handed_index
        if standbys == 0:
            return own
        matches = [standby.match_index for standby in self.standbys.values()]
        return min(own, reached_by(matches, standbys))

    def _acknowledged_index(self) -> Index:
        if self.replica.settings.mode is not Mode.SYNC:
            return self._held_by(self._needed())
        required = [peer.match_index for peer in self.standbys.values() if peer.required]
        return min([self._held_by(self._lossless_standbys), *required])

    def _acknowledge(self) -> None:
        replica = self.replica
        index = self._held_by(min(self._needed(), self._lossless_standbys))
        if index > replica.commit_index and replica.log.epoch_at(index) == self.epoch:
            replica.commit(index)
            for request_id, (based_on, answer) in [*self._answers.items()]:
                if based_on <= index:
                    del self._answers[request_id]
                    self._reply(request_id, answer)
        acknowledged = min(self._acknowledged_index(), replica.commit_index)
        while self._unacknowledged and self._unacknowledged[0][0] <= acknowledged:
            index, _, keys = self._unacknowledged.popleft()
            for key in keys:
                if self._newest[key][0] == index:
                    del self._newest[key]
            waiting = self._writes.pop(index, None)
            if waiting is not None:
                outcome = Outcome(self.epoch, index)
                replica.reply(waiting[0], write_response(waiting[1], outcome, replica.node))

    def _review(self, now_ns: int) -> None:
        """Check which standbys lag, which are no longer waited for, and which are back."""
        replica = self.replica
        for standby in self.standbys.values():
            standby.tell_state(replica, now_ns)
            self._review_required(standby, now_ns)
        last_index = replica.log.last_index
        if self.alone and self._held_by(self.standbys_needed) == last_index:
            self.alone = False
            self._tell_needed(f"{self.standbys_needed} standbys have caught up")

    def _review_required(self, standby: Standby, now_ns: int) -> None:
        after_ns = self.replica.settings.remove_standby_after_ns
        if after_ns is None or self.replica.settings.mode is not Mode.SYNC:
            return
        silence_ns = now_ns - standby.heard_ns
        waited_for = sum(peer.required for peer in self.standbys.values())
        if standby.required and silence_ns >= after_ns and waited_for > self._lossless_standbys:
            standby.required = False
            self._tell_needed(f"{standby.node} did not respond for {silence_ns // 10**6} ms")
        elif (
            not standby.required
            and silence_ns < after_ns
            and standby.match_index >= self.replica.commit_index
        ):
            standby.required = True
            self._tell_needed(f"{standby.node} has caught up")

    def _tell_needed(self, reason: str) -> None:
        needed = self._needed()
        if self.replica.settings.mode is Mode.SYNC:
            needed = sum(standby.required for standby in self.standbys.values())
        self.replica.observe(event_pb2.AcknowledgementChanged(standbys=needed, reason=reason))
