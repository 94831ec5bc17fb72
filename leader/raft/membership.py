"""Cluster membership: quorum arithmetic, configurations, and membership changes.

All of Raft's majority calculations are in this module.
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
    PENDING = "pending"
    WON = "won"
    LOST = "lost"


def majority(voters: int) -> int:
    return voters // 2 + 1


def highest_value_reached_by_majority(
    levels: Mapping[NodeId, int], voters: Sequence[NodeId]
) -> int:
    """Return the highest value that a majority of ``voters`` has reached or exceeded.

    ``levels`` maps each node to its value, and a missing voter counts as 0. For match indexes, the
    result is the highest index that may be committed (subject to Raft §5.4.2). For heartbeat
    rounds, it is the last round that confirmed the leadership (dissertation §6.4). For contact
    times, it is the time of the last contact with a majority (§6.2).
    """
    ascending = sorted(map(levels.get, voters, repeat(0)))
    return ascending[(len(ascending) - 1) // 2]


def tally(votes: Mapping[NodeId, bool], voters: Sequence[NodeId]) -> Tally:
    """Count the votes of ``voters`` only (Raft §5.2). A missing one has not responded yet."""
    needed = majority(len(voters))
    granted = sum(votes.get(voter, False) for voter in voters)
    if granted >= needed:
        return Tally.WON
    refused = sum(not votes.get(voter, True) for voter in voters)
    return Tally.LOST if len(voters) - refused < needed else Tally.PENDING


@dataclass(frozen=True)
class Configuration:
    """The voters and the learners (non-voting members) of a cluster.

    Every change of voters uses joint consensus (dissertation §4.3): it passes through a
    configuration in which each decision needs a majority of both the old and the new voters. That
    takes one more log entry than changing one voter at a time (§4.1), but has two advantages. A
    node can be replaced without an intermediate cluster of even size, which tolerates no additional
    failure. And the published proof holds without the amendment that single-server changes needed
    (Ongaro, raft-dev, 2015).
    """

    voters: tuple[NodeId, ...]
    outgoing: tuple[NodeId, ...] = ()  # the voters before, in joint consensus
    learners: tuple[NodeId, ...] = ()

    @classmethod
    def from_message(cls, message: raft_pb2.Configuration) -> "Configuration":
        return cls(tuple(message.voters), tuple(message.outgoing), tuple(message.learners))

    def to_message(self) -> raft_pb2.Configuration:
        return raft_pb2.Configuration(
            voters=self.voters, outgoing=self.outgoing, learners=self.learners
        )

    @property
    def is_joint(self) -> bool:
        return bool(self.outgoing)

    @cached_property
    def all_voters(self) -> tuple[NodeId, ...]:
        """All voters without duplicates, including the outgoing voters in joint consensus."""
        return tuple(dict.fromkeys((*self.voters, *self.outgoing)))

    @cached_property
    def members(self) -> tuple[NodeId, ...]:
        return tuple(dict.fromkeys((*self.voters, *self.outgoing, *self.learners)))

    def highest_value_reached_by_quorum(self, levels: Mapping[NodeId, int]) -> int:
        """Return the highest value in ``levels`` that a majority of the voters has reached.

        In joint consensus, majorities of both the old and the new voters must have reached it.
        """
        level = highest_value_reached_by_majority(levels, self.voters)
        if not self.outgoing:
            return level
        return min(level, highest_value_reached_by_majority(levels, self.outgoing))

    def tally(self, votes: Mapping[NodeId, bool]) -> Tally:
        """Count the votes. In joint consensus, winning takes the old and the new majority."""
        result = tally(votes, self.voters)
        if not self.outgoing or result is Tally.LOST:
            return result
        other = tally(votes, self.outgoing)
        return result if other is Tally.WON else other


class ConfigurationHistory:
    """The membership configurations in a node's log.

    The latest configuration is in effect even before it is committed (dissertation §4.1). Earlier
    ones are kept as long as a log truncation could put them back in effect.
    """

    def __init__(self, first: Configuration) -> None:
        self._set_known([(0, first)])

    def _set_known(self, known: list[tuple[Index, Configuration]]) -> None:
        # In order of index: the last committed one and any later ones. Index 0: from the start.
        self._known = known
        # These change rarely, and every step asks for them.
        self.latest_index, self.latest = known[-1]
        self.open_changes = len(known) - 1  # not committed yet
        # Every node whose vote counts, or would count after a cut.
        self.voters = frozenset(node for _, members in known for node in members.all_voters)

    def at(self, index: Index) -> Configuration:
        return next(members for since, members in reversed(self._known) if since <= index)

    def append(self, index: Index, configuration: Configuration) -> None:
        assert index > self.latest_index, "entries are appended in order"
        self._set_known([*self._known, (index, configuration)])

    def truncate(self, from_index: Index) -> bool:
        """Drop the configurations from ``from_index`` on; return whether there were any."""
        if self.latest_index < from_index:
            return False
        self._set_known([item for item in self._known if item[0] < from_index])
        return True

    def prune_committed(self, index: Index) -> None:
        """Drop the configurations that were superseded at or before the commit index ``index``."""
        while len(self._known) > 1 and self._known[1][0] <= index:
            self._set_known(self._known[1:])

    def restart(self, index: Index, configuration: Configuration) -> None:
        self._set_known([(index, configuration)])

    def possibly_active(self) -> list[Configuration]:
        """Return the last committed configuration and those that may replace it."""
        return [configuration for _, configuration in self._known]


CATCH_UP_ROUNDS_MAX = 10

Command: TypeAlias = control_pb2.AddMember | control_pb2.RemoveMember | control_pb2.ReplaceMember


@dataclass(slots=True)
class MembershipChange:
    """A change that an operator has asked for and that is in progress."""

    request_id: RequestId
    deadline_ns: int
    summary: str
    target: Configuration
    joining_node: NodeId = ""  # a new voter, which has to catch up first
    rounds: int = 0
    round_index: Index = 0
    round_began_ns: int = 0

    def caught_up(self, match_index: Index, last_index: Index, now_ns: int, enough_ns: int) -> bool:
        """Return whether the joining node has caught up enough to become a voter.

        The node catches up in rounds, each of which replicates the entries that existed when the
        round began. The node has caught up if it completes a round in less than ``enough_ns``, an
        election timeout (dissertation §4.2.1). After a slower round, this call starts the next one.
        Without rounds, a node would never catch up with a log that grows as fast as it is
        replicated.
        """
        if self.rounds and match_index < self.round_index:
            return False
        if self.rounds and now_ns - self.round_began_ns < enough_ns:
            return True
        self.rounds += 1
        self.round_index, self.round_began_ns = last_index, now_ns
        return False

    @property
    def has_exceeded_rounds(self) -> bool:
        return self.rounds > CATCH_UP_ROUNDS_MAX


def plan_change(
    request_id: RequestId, deadline_ns: int, command: Command, current: Configuration
) -> MembershipChange | InvalidRequest:
    """Plan the change that ``command`` requests, or return why it is invalid for ``current``."""
    if isinstance(command, control_pb2.AddMember):
        return _plan_add_member(request_id, deadline_ns, command, current)
    if isinstance(command, control_pb2.RemoveMember):
        leaves, joins, summary = command.node, "", f"{command.node} is no longer a member"
    elif not command.by:
        return InvalidRequest("replace_member needs a replacement node")
    else:
        leaves, joins = command.node, command.by
        summary = f"{joins} has replaced {leaves}"
    if joins in current.voters and leaves not in current.members:
        # An earlier attempt has made the change.
        return MembershipChange(request_id, deadline_ns, summary, current)
    if leaves not in current.members:
        return NoMember(leaves, ", ".join(current.members))
    if joins and (joins in current.voters or leaves not in current.voters):
        return InvalidRequest(
            f"{joins} cannot replace {leaves}: the old node must be a voter and the new one "
            "must not"
        )
    voters = tuple(voter for voter in current.voters if voter != leaves)
    if joins:
        voters = (*voters, joins)
    if not voters:
        return InvalidRequest(f"{leaves} is the last voter and cannot be removed")
    learners = tuple(learner for learner in current.learners if learner not in (leaves, joins))
    target = Configuration(voters, (), learners)
    return MembershipChange(request_id, deadline_ns, summary, target, joins)


def _plan_add_member(
    request_id: RequestId, deadline_ns: int, command: control_pb2.AddMember, current: Configuration
) -> MembershipChange | InvalidRequest:
    node = command.node
    if not node:
        return InvalidRequest("add_member needs a node")
    if command.learner:
        if node in current.voters:
            return InvalidRequest(f"{node} is a voter; remove it before adding it as a learner")
        learners = tuple(dict.fromkeys((*current.learners, node)))
        target = Configuration(current.voters, (), learners)
        return MembershipChange(request_id, deadline_ns, f"{node} is a learner", target)
    voters = tuple(dict.fromkeys((*current.voters, node)))
    learners = tuple(learner for learner in current.learners if learner != node)
    joins = "" if node in current.voters else node
    target = Configuration(voters, (), learners)
    return MembershipChange(request_id, deadline_ns, f"{node} is a voter", target, joins)


def next_configuration(change: MembershipChange, current: Configuration) -> Configuration:
    """Return the next configuration that the leader must append to carry out ``change``."""
    if change.joining_node and change.joining_node not in current.members:
        return Configuration(current.voters, (), (*current.learners, change.joining_node))
    if set(change.target.voters) == set(current.voters):
        return change.target
    return Configuration(change.target.voters, current.voters, change.target.learners)
