"""The leader's view of one follower's replication progress, and flow control."""

from collections import deque
from dataclasses import dataclass
from enum import Enum

from leader.raft.log import Index
from leader.raft.snapshots import Complete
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
                   (``Install``); when it is installed, PROBE begins at the next entry.

    A heartbeat is an AppendEntries without entries at ``next_index``: it probes a silent follower
    again, and finds out if the last append of a burst was lost. In SNAPSHOT it is an
    InstallSnapshot without data, which asks how far the follower is.
    """

    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


@dataclass(slots=True)
class Install:
    """A snapshot on its way to one follower: go-back-N over its chunks."""

    snapshot: Complete
    began_ns: int
    answered: bool = False  # the follower has said how much it has
    received: int = 0  # chunks that the follower has
    received_round: int = 0  # the newest round when it said so
    position: int = 0  # chunks it has once everything in flight arrives
    bytes_sent: int = 0
    _gone_back_to: int = -1

    def next_chunk(self) -> bytes | None:
        """Return the chunk at ``position`` and advance; None if nothing may be sent now."""
        chunks = self.snapshot.chunks
        end = min(self.received + CHUNKS_INFLIGHT_MAX, len(chunks))
        if not self.answered or self.position >= end:
            return None
        data = chunks[self.position]
        self.position += 1
        self.bytes_sent += len(data)
        return data

    def take(self, result: raft_pb2.InstallSnapshotResult, newest_round: int) -> bool:
        """Handle a response; return whether the snapshot is installed."""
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
        return self.received >= len(self.snapshot.chunks)


class Progress:
    """One follower. ``match_index < next_index`` always holds; ``match_index`` never falls."""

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
        self.next_index = next_index
        self.round_confirmed = 0
        self.heard_ns = now_ns  # when it last answered this leader
        self._probing = False
        self.install: Install | None = None  # in SNAPSHOT
        # The last index and the size of each unanswered append.
        self._inflight: deque[tuple[Index, int]] = deque()
        self._inflight_bytes = 0
        self._inflight_max = inflight_max
        self._inflight_bytes_max = inflight_bytes_max

    @property
    def needed_from(self) -> Index:
        """The index after which the follower lacks entries, once it has what is in flight."""
        return self.match_index if self.install is None else self.install.snapshot.header.index

    def may_send(self) -> bool:
        """Return whether an append with entries may leave now."""
        if self.state is State.PROBE:
            return not self._probing
        if self.state is State.SNAPSHOT:
            return False
        return (
            len(self._inflight) < self._inflight_max
            and self._inflight_bytes < self._inflight_bytes_max
        )

    def sent(self, last_index: Index, size: int) -> None:
        """Note that entries ``next_index`` to ``last_index`` were sent."""
        if self.state is State.PROBE:
            self._probing = True
            return
        self._inflight.append((last_index, size))
        self._inflight_bytes += size
        self.next_index = last_index + 1

    def accepted(self, match_index: Index) -> bool:
        """Note that the logs are equal up to ``match_index``; return whether it advanced."""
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

    def refused(self, prev_index: Index, next_index: Index) -> bool:
        """Note that the follower lacks the entry at ``prev_index``; False if the answer is stale.

        The logs can match before ``next_index`` at best; see ``Log.last_not_above``.
        """
        if self.state is State.REPLICATE:
            if prev_index <= self.match_index:
                return False
            self._probe()
            self.next_index = self.match_index + 1
        elif self.state is State.SNAPSHOT:
            return False
        else:
            if prev_index != self.next_index - 1 or prev_index <= self.match_index:
                return False
            self.next_index = max(min(prev_index, next_index), self.match_index + 1)
        self._probing = False
        return True

    def begin_install(self, snapshot: Complete, now_ns: int) -> Install:
        """Begin to send ``snapshot``: the log does not go back far enough."""
        self._probe()
        self.state = State.SNAPSHOT
        self.next_index = snapshot.header.index + 1
        self.install = Install(snapshot, now_ns)
        return self.install

    def end_install(self, match_index: Index) -> None:
        """Go on with the log from ``match_index``: the snapshot is installed or not needed."""
        self._probe()
        self.install = None
        self.match_index = max(self.match_index, match_index)
        self.next_index = self.match_index + 1

    def _probe(self) -> None:
        self.state = State.PROBE
        self._probing = False
        self._inflight.clear()
        self._inflight_bytes = 0
