"""The monitor on every node: it suspects the primary, votes, and carries out the failover.

It works like Redis Sentinel. A monitor that has not heard the primary for ``detection_timeout``
considers it down (S_DOWN) and asks the others. When a majority agrees (O_DOWN), it asks for their
votes for a failover to the next epoch. A monitor votes once per epoch, and not while it hears the
primary, so an epoch has one failover at most. With a majority of votes the monitor promotes the
most advanced of the voters.

With fencing, a vote is also a promise: the voter's replica accepts nothing of older epochs from
then on (as an *acceptor* in Paxos, or a term in Raft §5.1). Without it, the replica follows the old
primary until it hears of the new one.

With manual failover a monitor becomes a candidate only on an operator's command, or if its own node
was the primary. That node gets votes at once: it cannot be serving while it requests them.
"""

from dataclasses import dataclass, field
from random import Random
from typing import TypeAlias

from leader.primary_backup.replica import Replica
from leader.primary_backup.settings import FailoverMode
from leader.raft.membership import majority
from replication.protocol import NodeId
from replication.v1 import event_pb2

Position: TypeAlias = tuple[int, int]  # (epoch, index) of the last record

# Spreads the requests for votes of monitors that suspect the primary at the same moment.
JITTER_SHARE = 4
JITTER_NS_MAX = 1_000_000_000  # Redis: up to 1 s
# Caps on the settings while a cluster has no primary yet, so that it starts quickly.
FIRST_HEARTBEAT_NS = 50_000_000
FIRST_TIMEOUT_NS = 400_000_000


@dataclass(slots=True)
class Failover:
    """One attempt of this monitor to replace the primary."""

    epoch: int
    until_ns: int  # when it is given up
    decide_ns: int | None = None  # with a majority of votes: when to stop waiting for more
    target: NodeId = ""  # the node to promote, once decided
    votes: dict[NodeId, Position] = field(default_factory=dict)
    refused: set[NodeId] = field(default_factory=set)


class Monitor:
    """One node's failure detector for the primary, and its failover attempts."""

    def __init__(self, replica: Replica, rng: Random) -> None:
        self._replica = replica
        self._rng = rng
        self.heard_ns = 0  # last contact with the primary
        self.suspects = False
        self.failover: Failover | None = None
        self._down_ns = 0  # suspected if silent until then
        self._quiet_until_ns = 0  # this monitor starts no failover before then
        self._repeat_ns = 0
        self._agree: set[NodeId] = set()
        self._promised_elsewhere = 0  # the newest epoch that another node voted in
        self._manual = replica.settings.failover is FailoverMode.MANUAL
        self.ordered = False  # an operator has ordered a failover

    def start(self, now_ns: int) -> None:
        """Start monitoring. A restarted node may have heard from a primary just before."""
        self.heard_ns = now_ns
        at_once = self._replica.state.epoch == 0 or self._resumes
        self._down_ns = now_ns + (self._heartbeat_ns if at_once else self._timeout_ns)
        self._quiet_until_ns = self._down_ns + self._jitter_ns()
        if not self._replica.state.primary:
            # Stagger by priority, so that a preferred node reaches all voters before the next one
            # becomes a candidate.
            rank = self._replica.settings.rank(self._replica.node)
            self._quiet_until_ns += rank * FIRST_TIMEOUT_NS

    @property
    def _resumes(self) -> bool:
        """Whether this node was the primary and resumes that role, as failover is manual."""
        return self._manual and self._replica.state.primary == self._replica.node

    @property
    def _waits_for_nobody(self) -> bool:
        """Whether there is no primary that may still be alive."""
        return not self._replica.state.primary or self._resumes

    @property
    def _heartbeat_ns(self) -> int:
        heartbeat_ns = self._replica.settings.heartbeat_ns
        return min(heartbeat_ns, FIRST_HEARTBEAT_NS) if self._waits_for_nobody else heartbeat_ns

    @property
    def _timeout_ns(self) -> int:
        timeout_ns = self._replica.settings.detection_timeout_ns
        return min(timeout_ns, FIRST_TIMEOUT_NS) if self._waits_for_nobody else timeout_ns

    def _jitter_ns(self) -> int:
        return self._rng.randrange(max(1, min(self._timeout_ns // JITTER_SHARE, JITTER_NS_MAX)))

    def heard(self, now_ns: int) -> None:
        """Note a message from the current primary."""
        self.heard_ns = now_ns
        self._down_ns = now_ns + self._timeout_ns
        self.failover = None
        self.ordered = False
        if self.suspects:
            self.suspects = False
            self._replica.observe(event_pb2.PeerTrusted(peer=self._replica.state.primary))

    def promised_elsewhere(self, epoch: int) -> None:
        """Note an epoch that another node has voted in: a failover needs a newer one."""
        self._promised_elsewhere = max(self._promised_elsewhere, epoch)

    def abdicated(self, now_ns: int) -> None:
        """Note that this node was the primary and knows no other: a failover is due."""
        self.heard_ns = now_ns
        self._down_ns = now_ns
        self._quiet_until_ns = now_ns + self._timeout_ns + self._jitter_ns()
        self.suspects = False
        self.failover = None

    def down(self, now_ns: int) -> bool:
        """Return whether this monitor considers the primary down (S_DOWN)."""
        return now_ns >= self._down_ns

    def wake(self, now_ns: int) -> None:
        """Run the failover steps that are due. Not called while this node is the primary."""
        if not self.down(now_ns):
            return
        if not self.suspects:
            self._suspect(now_ns)
        failover = self.failover
        if failover is not None:
            if now_ns >= failover.until_ns:
                self.failover = failover = None
                self._quiet_until_ns = now_ns + self._jitter_ns()
            elif failover.decide_ns is not None and now_ns >= failover.decide_ns:
                self._decide(failover)
        if now_ns >= self._repeat_ns:
            self._repeat_ns = now_ns + self._heartbeat_ns
            if failover is None:
                # Opinions change: nodes that hear the primary again no longer agree.
                self._agree = {self._replica.node}
            self._ask()
        self._stand_if_agreed(now_ns)

    def wake_at(self) -> int:
        """Return when ``wake`` next has something to do."""
        if not self.suspects:
            return self._down_ns
        due = [self._repeat_ns]
        if self.failover is not None:
            due.append(self.failover.until_ns)
            if self.failover.decide_ns is not None and not self.failover.target:
                due.append(self.failover.decide_ns)
        elif self._may_stand():
            due.append(self._quiet_until_ns)
        return min(due)

    @property
    def _majority(self) -> int:
        return majority(len(self._replica.members))

    def _suspect(self, now_ns: int) -> None:
        self.suspects = True
        self._agree = {self._replica.node}
        self._repeat_ns = now_ns
        self._quiet_until_ns = max(self._quiet_until_ns, now_ns + self._jitter_ns())
        primary = self._replica.state.primary
        if primary and primary != self._replica.node:
            silence = event_pb2.PeerSuspected(peer=primary, silence_ns=now_ns - self.heard_ns)
            self._replica.observe(silence)

    def _ask(self) -> None:
        """Send the current phase's outstanding requests: down reports, votes, or the promotion."""
        replica, failover = self._replica, self.failover
        for peer in replica.peers:
            message = replica.message()
            if failover is None:
                message.ask_down.SetInParent()
            elif not failover.target:
                if peer in failover.votes or peer in failover.refused:
                    continue
                message.ask_failover.new_epoch = failover.epoch
            elif peer == failover.target:
                message.promote.new_epoch = failover.epoch
            else:
                continue
            replica.send(peer, message)

    # O_DOWN.

    def opinion(self, now_ns: int, sender: NodeId, down: bool) -> None:
        """Record whether another monitor considers the primary down."""
        if self.suspects and down:
            self._agree.add(sender)
            self._stand_if_agreed(now_ns)
        elif not down:
            self._agree.discard(sender)

    def _may_stand(self) -> bool:
        if self._manual and self._replica.state.primary:
            return self.ordered or self._resumes
        return len(self._agree) >= self._majority

    def _stand_if_agreed(self, now_ns: int) -> None:
        if self.failover is not None or not self._may_stand() or now_ns < self._quiet_until_ns:
            return
        replica = self._replica
        epoch = max(replica.state.epoch, self._promised_elsewhere) + 1
        replica.counters.failovers += 1
        replica.save_state(epoch=epoch, voted_for=replica.node)
        self.failover = Failover(epoch, now_ns + self._timeout_ns)
        replica.observe(event_pb2.ElectionStarted(term=epoch, silence_ns=now_ns - self.heard_ns))
        self._repeat_ns = now_ns + self._heartbeat_ns
        self._ask()
        self.voted(now_ns, replica.node, epoch, self.position())

    # The failover.

    def position(self) -> Position:
        """Return the epoch and the index of the last record in this node's log."""
        return (self._replica.log.last_term, self._replica.log.last_index)

    def vote(self, now_ns: int, candidate: NodeId, epoch: int, serves: bool) -> None:
        """Answer a request for a vote in ``epoch``. ``serves``: this node is the primary."""
        replica = self._replica
        state = replica.state
        voted_for = state.voted_for if epoch == state.epoch else ""
        primary_down = self.down(now_ns) or (self._manual and candidate == state.primary)
        granted = (
            not serves and primary_down and epoch >= state.epoch and voted_for in ("", candidate)
        )
        if granted:
            replica.counters.votes_granted += 1
            if not voted_for:
                replica.save_state(epoch=epoch, voted_for=candidate)
                self.failover = None
            self._quiet_until_ns = now_ns + self._timeout_ns + self._jitter_ns()
        else:
            replica.counters.votes_refused += 1
        replica.observe(event_pb2.VoteCast(term=epoch, candidate=candidate, granted=granted))
        last_epoch, last_index = self.position()
        answer = replica.message()
        answer.failover_vote.new_epoch = epoch
        answer.failover_vote.granted = granted
        answer.failover_vote.promised_epoch = state.epoch
        answer.failover_vote.last_epoch = last_epoch
        answer.failover_vote.last_index = last_index
        replica.send(candidate, answer)

    def voted(self, now_ns: int, voter: NodeId, epoch: int, position: Position | None) -> None:
        """Record a vote with the voter's log position, or a refusal (None)."""
        failover = self.failover
        if failover is None or failover.epoch != epoch or failover.target:
            return
        if position is None:
            failover.refused.add(voter)
        else:
            failover.votes[voter] = position
        if len(failover.votes) < self._majority:
            return
        answered = len(failover.votes) + len(failover.refused)
        if self._replica.lossless or answered == len(self._replica.members):
            self._decide(failover)
        elif failover.decide_ns is None:
            # With lossless settings any majority will do. Otherwise acknowledged writes may be on
            # few nodes, and a voter that answers a little later may have more of them.
            failover.decide_ns = now_ns + self._heartbeat_ns

    def _decide(self, failover: Failover) -> None:
        if failover.target:
            return
        node, rank = self._replica.node, self._replica.settings.rank
        failover.target = max(
            failover.votes,
            key=lambda voter: (failover.votes[voter], -rank(voter), voter == node, voter),
        )
        self._ask()
