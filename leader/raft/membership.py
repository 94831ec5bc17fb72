"""Cluster membership: quorum arithmetic, configurations, and membership changes.

Nothing else in this package counts nodes.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from functools import cached_property
from itertools import repeat
from typing import TypeAlias

from leader.raft.log import Index
from leader.v1 import raft_pb2
from replication.errors import InvalidRequest, NoMember
from replication.protocol import NodeId, RequestId
from replication.v1 import control_pb2


class Tally(Enum):
    """The outcome of an election so far."""

    PENDING = "pending"
    WON = "won"
    LOST = "lost"


def majority(voters: int) -> int:
    """Return how many of ``voters`` are a majority. Any two majorities share a voter."""
    return voters // 2 + 1


def reached_by_majority(levels: Mapping[NodeId, int], voters: Sequence[NodeId]) -> int:
    """Return the highest level that a majority of ``voters`` has reached; a silent voter has 0.

    Levels may be match indices (the result may be committed, under the condition of Raft §5.4.2),
    confirmed rounds (the last in which the leader still led, dissertation §6.4) or times of contact
    (the last contact with a majority, §6.2).
    """
    ascending = sorted(map(levels.get, voters, repeat(0)))
    return ascending[(len(ascending) - 1) // 2]


def tally(votes: Mapping[NodeId, bool], voters: Sequence[NodeId]) -> Tally:
    """Return how an election among ``voters`` stands; a voter absent from ``votes`` is silent.

    Votes of other nodes do not count (Raft §5.2).
    """
    needed = majority(len(voters))
    granted = sum(votes.get(voter, False) for voter in voters)
    if granted >= needed:
        return Tally.WON
    refused = sum(not votes.get(voter, True) for voter in voters)
    return Tally.LOST if len(voters) - refused < needed else Tally.PENDING


@dataclass(frozen=True)
class Configuration:
    """The voters and the learners of a cluster.

    Voters change by joint consensus (dissertation §4.3), whatever the change: between the old
    voters and the new ones is a configuration in which every decision needs a majority of both.
    That is one entry more than changing one voter at a time (§4.1), and buys two things. A node is
    replaced without an intermediate cluster of even size, which tolerates no more failures. And the
    published proof holds without the amendment that single-server changes needed (Ongaro, raft-dev,
    2015).
    """

    voters: tuple[NodeId, ...]
    outgoing: tuple[NodeId, ...] = ()  # the voters before, in joint consensus
    learners: tuple[NodeId, ...] = ()

    @classmethod
    def of(cls, message: raft_pb2.Configuration) -> "Configuration":
        """Return the configuration in an entry or a snapshot."""
        return cls(tuple(message.voters), tuple(message.outgoing), tuple(message.learners))

    def message(self) -> raft_pb2.Configuration:
        """Return the protobuf form that entries and snapshots store."""
        return raft_pb2.Configuration(
            voters=self.voters, outgoing=self.outgoing, learners=self.learners
        )

    @property
    def is_joint(self) -> bool:
        return bool(self.outgoing)

    @cached_property
    def all_voters(self) -> tuple[NodeId, ...]:
        """Every node whose vote counts, each once."""
        return tuple(dict.fromkeys((*self.voters, *self.outgoing)))

    @cached_property
    def members(self) -> tuple[NodeId, ...]:
        """Every node that should hold the log, each once."""
        return tuple(dict.fromkeys((*self.voters, *self.outgoing, *self.learners)))

    def reached(self, levels: Mapping[NodeId, int]) -> int:
        """Return the highest level that a majority has reached, in joint consensus of both sets."""
        level = reached_by_majority(levels, self.voters)
        return min(level, reached_by_majority(levels, self.outgoing)) if self.outgoing else level

    def tally(self, votes: Mapping[NodeId, bool]) -> Tally:
        """Return how an election stands; in joint consensus both sets must elect."""
        result = tally(votes, self.voters)
        if not self.outgoing or result is Tally.LOST:
            return result
        other = tally(votes, self.outgoing)
        return result if other is Tally.WON else other


class Configurations:
    """The configurations of one log. The last one is in force, committed or not (§4.1).

    Earlier ones are kept as long as a conflict may cut the log and bring them back.
    """

    def __init__(self, first: Configuration) -> None:
        self._keep([(0, first)])

    def _keep(self, known: list[tuple[Index, Configuration]]) -> None:
        # In order of index: the last committed one and any later ones. Index 0: from the start.
        self._known = known
        # These change rarely, and every step asks for them.
        self.latest_index, self.latest = known[-1]
        self.open_changes = len(known) - 1  # not committed yet
        # Every node whose vote counts, or would count after a cut.
        self.voters = frozenset(
            node for _, configuration in known for node in configuration.all_voters
        )

    def at(self, index: Index) -> Configuration:
        """Return the configuration in force when the log ended at ``index``."""
        return next(
            configuration for since, configuration in reversed(self._known) if since <= index
        )

    def append(self, index: Index, configuration: Configuration) -> None:
        """Put ``configuration``, appended at ``index``, in force."""
        assert index > self.latest_index, "entries are appended in order"
        self._keep([*self._known, (index, configuration)])

    def truncate(self, from_index: Index) -> bool:
        """Go back to before ``from_index``; return whether that changes the one in force."""
        if self.latest_index < from_index:
            return False
        self._keep([item for item in self._known if item[0] < from_index])
        return True

    def committed(self, index: Index) -> None:
        """Forget the configurations that a cut can no longer bring back."""
        while len(self._known) > 1 and self._known[1][0] <= index:
            self._keep(self._known[1:])

    def restart(self, index: Index, configuration: Configuration) -> None:
        """Restart from the configuration of a snapshot."""
        self._keep([(index, configuration)])

    def possible(self) -> list[Configuration]:
        """Return the last committed configuration and those that may replace it."""
        return [configuration for _, configuration in self._known]


CATCH_UP_ROUNDS_MAX = 10

Command: TypeAlias = control_pb2.AddMember | control_pb2.RemoveMember | control_pb2.ReplaceMember


@dataclass(slots=True)
class Change:
    """A change that an operator has asked for and that is in progress."""

    request_id: RequestId
    deadline_ns: int
    words: str
    target: Configuration
    joins: NodeId = ""  # a new voter, which has to catch up first
    rounds: int = 0
    round_index: Index = 0
    round_began_ns: int = 0

    def caught_up(self, match_index: Index, last_index: Index, now_ns: int, enough_ns: int) -> bool:
        """Return whether the new voter is near enough; else begin the next round if one has ended.

        A round copies what was in the log when it began. A node that needs less than an election
        timeout for one is near enough not to delay the cluster (§4.2.1). Without rounds, a log that
        grows as fast as it is copied would never be caught up with.
        """
        if self.rounds and match_index < self.round_index:
            return False
        if self.rounds and now_ns - self.round_began_ns < enough_ns:
            return True
        self.rounds += 1
        self.round_index, self.round_began_ns = last_index, now_ns
        return False

    @property
    def hopeless(self) -> bool:
        return self.rounds > CATCH_UP_ROUNDS_MAX


def plan(
    request_id: RequestId, deadline_ns: int, command: Command, now: Configuration
) -> Change | InvalidRequest:
    """Return the change that ``command`` asks for, or what is wrong with it."""
    if isinstance(command, control_pb2.AddMember):
        return _add(request_id, deadline_ns, command, now)
    if isinstance(command, control_pb2.RemoveMember):
        leaves, joins, summary = command.node, "", f"{command.node} is no longer a member"
    elif not command.by:
        return InvalidRequest("replace_member needs a replacement node")
    else:
        leaves, joins = command.node, command.by
        summary = f"{joins} has replaced {leaves}"
    if joins in now.voters and leaves not in now.members:
        return Change(request_id, deadline_ns, summary, now)  # an earlier attempt did it
    if leaves not in now.members:
        return NoMember(leaves, ", ".join(now.members))
    if joins and (joins in now.voters or leaves not in now.voters):
        return InvalidRequest(
            f"{joins} cannot replace {leaves}: the old node must be a voter and the new one "
            "must not"
        )
    voters = tuple(voter for voter in now.voters if voter != leaves)
    if joins:
        voters = (*voters, joins)
    if not voters:
        return InvalidRequest(f"{leaves} is the last voter and cannot be removed")
    learners = tuple(learner for learner in now.learners if learner not in (leaves, joins))
    return Change(request_id, deadline_ns, summary, Configuration(voters, (), learners), joins)


def _add(
    request_id: RequestId, deadline_ns: int, command: control_pb2.AddMember, now: Configuration
) -> Change | InvalidRequest:
    node = command.node
    if not node:
        return InvalidRequest("add_member needs a node")
    if command.learner:
        if node in now.voters:
            return InvalidRequest(f"{node} is a voter; remove it before adding it as a learner")
        learners = tuple(dict.fromkeys((*now.learners, node)))
        target = Configuration(now.voters, (), learners)
        return Change(request_id, deadline_ns, f"{node} is a learner", target)
    voters = tuple(dict.fromkeys((*now.voters, node)))
    learners = tuple(learner for learner in now.learners if learner != node)
    joins = "" if node in now.voters else node
    target = Configuration(voters, (), learners)
    return Change(request_id, deadline_ns, f"{node} is a voter", target, joins)


def next_step(change: Change, now: Configuration) -> Configuration:
    """Return the next configuration to append on the way to the target."""
    if change.joins and change.joins not in now.members:
        return Configuration(now.voters, (), (*now.learners, change.joins))
    if set(change.target.voters) == set(now.voters):
        return change.target
    return Configuration(change.target.voters, now.voters, change.target.learners)
