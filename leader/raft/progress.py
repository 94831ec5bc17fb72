"""The leader's view of one follower's replication progress, and flow control."""

from collections import deque
from dataclasses import dataclass
from enum import Enum

from leader.raft.log import Index
from leader.raft.snapshots import CompleteSnapshot
from leader.v1 import raft_pb2
from replication.protocol import NodeId

CHUNKS_INFLIGHT_MAX = 4


class State(Enum):
    """How a leader sends to a follower, as in etcd's raft (``tracker/progress.go``).

        PROBE      The leader does not know where the logs part. One message at a time; each
                   refusal moves ``next_index`` back by an entry or more, usually by a whole term.
        REPLICATE  The logs match at ``match_index``. ``next_index`` runs ahead of the answers, as
                   far as the limits on what is in flight allow. A refusal (a message was lost or
                   overtaken) leads back to PROBE at ``match_index + 1``.
        SNAPSHOT   The leader's log no longer has what the follower lacks. A snapshot is sent
                   (``SnapshotTransfer``); when it is installed, PROBE begins at the next entry.

    A heartbeat is an AppendEntries without entries at ``next_index``: it probes a silent follower
    again, and finds out if the last append of a burst was lost. In SNAPSHOT it is an
    InstallSnapshot without data, which asks how far the follower is.
    """

    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


@dataclass(slots=True)
class SnapshotTransfer:
    """The progress of sending a snapshot to one follower.

    Several chunks may be in flight. After a lost chunk, sending resumes from that chunk
    (go-back-N).
    """

    snapshot: CompleteSnapshot
    began_ns: int
    answered: bool = False  # the follower has said how much it has
    received: int = 0  # chunks that the follower has
    received_round: int = 0  # the newest round when it said so
    position: int = 0  # chunks it has once everything in flight arrives
    bytes_sent: int = 0
    _gone_back_to: int = -1

    def next_chunk(self) -> bytes | None:
        """Take the next chunk to send; None if all are sent or a response must come first."""
        chunks = self.snapshot.chunks
        end = min(self.received + CHUNKS_INFLIGHT_MAX, len(chunks))
        if not self.answered or self.position >= end:
            return None
        data = chunks[self.position]
        self.position += 1
        self.bytes_sent += len(data)
        return data

    def on_response(self, result: raft_pb2.InstallSnapshotResult, newest_round: int) -> bool:
        """Update the transfer from a follower's response; return whether it has all chunks."""
        # Asked after it had more. So it has dropped them, for a late chunk of an older snapshot or
        # for the state that a split has given it.
        dropped = result.received < self.received and result.round > self.received_round
        if dropped:
            self.position = 0
        if not self.answered or result.received > self.received or dropped:
            self.answered = True
            self.received, self.received_round = result.received, newest_round
            self.position = max(self.position, result.received)
        # A chunk was lost. Every later chunk is refused for that, and going back once is enough. If
        # the repetition is lost too, the answer to a heartbeat shows it.
        lost = result.received < result.position and result.received == self.received
        if lost and (result.heartbeat or self._gone_back_to != result.received):
            self._gone_back_to = self.position = result.received
        return self.received >= self.snapshot.header.chunks


class Progress:
    """The leader's record of one follower's replication progress and in-flight messages.

    ``match_index`` is always less than ``next_index``. It decreases only if the follower has lost
    entries that it acknowledged, because its disk was emptied or restored from a backup. The paper
    excludes that case. Heartbeat rounds tell it from a response that was delayed or duplicated.
    """

    def __init__(
        self,
        node: NodeId,
        next_index: Index,
        inflight_max: int,
        inflight_bytes_max: int,
        now_ns: int,
    ) -> None:
        self.node = node
        self.state = State.PROBE
        self.match_index: Index = 0
        self.match_round = 0  # the leader's newest round when ``match_index`` last increased
        # Responses to earlier rounds may describe a log that the follower has lost.
        self.first_valid_round = 0
        self.next_index = next_index
        self.round_confirmed = 0
        self.heard_ns = now_ns  # when it last answered this leader
        self._probing = False
        self.install: SnapshotTransfer | None = None  # in SNAPSHOT
        # The last index and the size of each unanswered append.
        self._inflight: deque[tuple[Index, int]] = deque()
        self._inflight_bytes = 0
        self._inflight_max = inflight_max
        self._inflight_bytes_max = inflight_bytes_max

    @property
    def needs_entries_after_index(self) -> Index:
        """The index after which the leader must keep entries for this follower."""
        return self.match_index if self.install is None else self.install.snapshot.header.index

    def may_send(self) -> bool:
        if self.state is State.PROBE:
            return not self._probing
        if self.state is State.SNAPSHOT:
            return False
        return (
            len(self._inflight) < self._inflight_max
            and self._inflight_bytes < self._inflight_bytes_max
        )

    def record_sent(self, last_index: Index, size: int) -> None:
        if self.state is State.PROBE:
            self._probing = True
            return
        self._inflight.append((last_index, size))
        self._inflight_bytes += size
        self.next_index = last_index + 1

    def on_append_accepted(self, match_index: Index) -> bool:
        """Record that the logs match up to ``match_index``; return whether that is new."""
        while self._inflight and self._inflight[0][0] <= match_index:
            self._inflight_bytes -= self._inflight.popleft()[1]
        if self.state is not State.SNAPSHOT:
            self.next_index = max(self.next_index, match_index + 1)
        # Even if it is not: a follower that accepts a probe is no longer probed.
        if self.state is State.PROBE and match_index + 1 >= self.next_index:
            self.state = State.REPLICATE
            self._probing = False
        if match_index <= self.match_index:
            return False
        self.match_index = match_index
        return True

    def on_append_rejected(self, prev_index: Index, next_index: Index) -> bool:
        """Move ``next_index`` back after the follower rejected an AppendEntries.

        Return True if the rejection was handled, and False if it was outdated and ignored.
        ``prev_index`` is the index of the entry that did not match. The ``next_index`` argument is
        the highest index from which a retry can succeed (see ``Log.last_index_with_term_at_most``).
        """
        if self.state is State.REPLICATE:
            if prev_index <= self.match_index:
                return False
            self._enter_probe_state()
            self.next_index = self.match_index + 1
        elif self.state is State.SNAPSHOT:
            return False
        else:
            if prev_index != self.next_index - 1 or prev_index <= self.match_index:
                return False
            self.next_index = max(min(prev_index, next_index), self.match_index + 1)
        self._probing = False
        return True

    def has_lost_entries(self, rejected_round: int, match_index_max: Index) -> bool:
        """Return whether a rejection proves that the follower has lost acknowledged entries.

        According to the rejection, the logs match at most up to ``match_index_max``. That proves a
        loss only if the rejected message was sent after the acknowledgement had arrived.
        """
        return match_index_max < self.match_index and rejected_round > self.match_round

    def on_entries_lost(self, match_index_max: Index, newest_round: int) -> None:
        """Forget the follower's acknowledgements, also those in flight, and probe it again."""
        self._enter_probe_state()
        self.install = None
        self.match_index = 0
        self.next_index = match_index_max + 1
        self.first_valid_round = newest_round + 1

    def begin_snapshot_transfer(self, snapshot: CompleteSnapshot, now_ns: int) -> SnapshotTransfer:
        """Start sending ``snapshot``, because the follower needs entries that were compacted."""
        self._enter_probe_state()
        self.state = State.SNAPSHOT
        self.next_index = snapshot.header.index + 1
        self.install = SnapshotTransfer(snapshot, now_ns)
        return self.install

    def end_snapshot_transfer(self, match_index: Index) -> None:
        self._enter_probe_state()
        self.install = None
        self.match_index = max(self.match_index, match_index)
        self.next_index = self.match_index + 1

    def _enter_probe_state(self) -> None:
        self.state = State.PROBE
        self._probing = False
        self._inflight.clear()
        self._inflight_bytes = 0
