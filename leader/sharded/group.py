"""One Raft group on one node: an ordinary ``RaftCore`` with a clock that can be paused.

An idle group sleeps: its clock is paused, so no heartbeat or election timer fires, and the core is
unaware of it. Pausing a follower's clock is safe for Raft's time-based guarantees, because the
follower only refuses votes for longer. A leader whose clock was paused loses its lease on waking.
"""

from collections import deque
from dataclasses import dataclass, field

from leader.raft import RaftCore
from leader.raft.leader import Leader
from leader.sharded.ranges import KeyRange, RangeMachine
from leader.v1 import sharded_pb2
from replication.protocol import Effect, Instant, NodeId

SAMPLE = 100  # number of recently requested keys; a range is split at their median


class GroupLeader(Leader):
    """A leader whose heartbeats are triggered by its node, for all groups at once."""

    def beat(self) -> None:
        """Send a heartbeat with the next flush."""
        self._heartbeat_due_ns = self.replica.now_ns


class GroupCore(RaftCore):
    """The core of one group."""

    leader_type = GroupLeader

    def is_forgotten_learner(self, now: Instant) -> bool:
        """Return whether this node is a non-voter that has lost contact with the leader."""
        silent_ns = now.monotonic_ns - self._last_contact_ns
        votes = self.replica.node in self.replica.configuration.all_voters
        return not votes and silent_ns >= self._settings.election_timeout_max_ns


@dataclass(slots=True)
class Load:
    """The requests to a range since its load was last measured."""

    since_ns: int
    requests: int = 0
    keys: deque[str] = field(default_factory=lambda: deque(maxlen=SAMPLE))

    def note(self, key: str) -> None:
        """Count a request."""
        self.requests += 1
        self.keys.append(key)

    def middle(self, keys: KeyRange) -> str | None:
        """Return the key that splits the load in half, or None if one key has all of it."""
        requested = sorted(key for key in self.keys if key in keys)
        upper = [key for key in requested[len(requested) // 2 :] if key > requested[0]]
        return upper[0] if upper else None


class Group:
    """One group: named after the first key of its range."""

    def __init__(self, name: str, core: GroupCore, now_ns: int) -> None:
        self.name = name
        self.core = core
        self.effects: list[Effect] = []  # of the current turn
        self.requests = 0  # number of unanswered requests
        self.load = Load(now_ns)
        self.dismissed = False  # notified of its removal, and no leader contact since
        self.rate = 0.0  # requests per second, as last measured by the leader
        self.busy_ns = now_ns  # time of the last request or wake-up
        self._now = self._node_now = Instant(0, 0)
        self._behind_ns = 0  # lag of this group's clock behind the node's
        self._asleep_ns: int | None = None  # when it went to sleep; None while awake

    @property
    def machine(self) -> RangeMachine:
        """The state of the range as this node has applied it."""
        machine = self.core.replica.machine
        assert isinstance(machine, RangeMachine), "a group must have a RangeMachine"
        return machine

    @property
    def keys(self) -> KeyRange | None:
        """The range as this node has applied it; None if it has no state of the group yet."""
        return self.machine.keys

    @property
    def holds(self) -> bool:
        """Whether this node is a member, as far as it knows."""
        replica = self.core.replica
        return replica.node in replica.configuration.members and not self.dismissed

    @property
    def asleep(self) -> bool:
        """Whether the group's clock is paused."""
        return self._asleep_ns is not None

    def now(self, node_now: Instant) -> Instant:
        """Return the time of this group."""
        assert self._asleep_ns is None, "a sleeping group must be woken before use"
        if node_now is not self._node_now:
            self._node_now = node_now
            self._now = Instant(node_now.monotonic_ns - self._behind_ns, node_now.wall_ns)
        return self._now

    def deadline_ns(self, node_ns: int) -> int:
        """Convert a time on the node's clock to this group's clock."""
        return node_ns - self._behind_ns

    def take_effects(self) -> list[Effect]:
        """Empty the outbox and return what was in it."""
        effects, self.effects = self.effects, []
        return effects

    def wake_at(self) -> int | None:
        """Return the time of the group's next timer on the node's clock, or None."""
        due_ns = self.core.wake_at()
        return None if due_ns is None or self.asleep else due_ns + self._behind_ns

    def sleep(self, now_ns: int) -> None:
        """Pause the clock."""
        self._asleep_ns = now_ns

    def wake(self, now_ns: int, silent_ns: int = 0) -> None:
        """Resume the clock; the leader's node has been silent for the last ``silent_ns``."""
        assert self._asleep_ns is not None, "only a sleeping group can be woken"
        self._behind_ns += max(0, now_ns - self._asleep_ns - silent_ns)
        self._asleep_ns = None
        self.busy_ns = now_ns
        if self.core.leader is not None:
            self.core.leader.lease.lapse()

    def beat(self) -> None:
        """Send a heartbeat with the next flush, if this node is the leader."""
        if isinstance(self.core.leader, GroupLeader):
            self.core.leader.beat()

    def is_level(self, silent: set[NodeId]) -> bool:
        """Return whether this leader is idle and all followers not in ``silent`` are caught up."""
        leader, replica = self.core.leader, self.core.replica
        if leader is None or self.requests or leader.commands.transfer is not None:
            return False
        if self.machine.transactions:
            return False
        last_index = replica.log.last_index
        return replica.commit_index == last_index and all(
            follower.match_index == last_index or follower.node in silent
            for follower in leader.followers.values()
        )

    def sleep_word(self) -> sharded_pb2.Sleep:
        """Return the notice that a leader sends to its followers when it goes to sleep."""
        replica = self.core.replica
        return sharded_pb2.Sleep(
            group=self.name, term=replica.term, commit_index=replica.commit_index
        )

    def may_sleep(self, sender: NodeId, word: sharded_pb2.Sleep) -> bool:
        """Return whether this follower has caught up with its leader, which is going to sleep.

        If not, it stays awake, times out, and wakes the leader by requesting votes.
        """
        core, replica = self.core, self.core.replica
        return (
            core.known_leader == sender
            and replica.term == word.term
            and replica.commit_index == replica.log.last_index == word.commit_index
            and not self.requests
        )
