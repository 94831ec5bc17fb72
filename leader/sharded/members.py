"""Cluster membership and the placement of ranges on nodes.

An operator's command changes the configuration of the first range, as in any Raft cluster. The
placement of the other ranges is derived from it. Each leader compares the target placement with the
configuration of its group, and moves towards it one change at a time. A new node needs no list of
ranges: their leaders replicate them to it. A node that is removed from a range keeps its data but
has no vote. If it was down at the time, it learns of its removal from the first node that it asks
for a vote. The other replicas that it knows may all have left the cluster, for example if it lost
its disk. So it also sends its configuration of the range to the nodes that should hold it now.
"""

from collections.abc import Callable
from dataclasses import dataclass

from leader.raft.membership import Configuration
from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.peers import FailureDetector
from leader.sharded.placement import Placement
from leader.v1 import sharded_pb2
from replication.protocol import NodeId, RequestId
from replication.v1 import control_pb2

# All groups are checked this often, unless a check is triggered earlier.
PLACEMENT_CHECK_INTERVAL_NS = 1_000_000_000


@dataclass(slots=True)
class MembershipChange:
    """A membership change that the first range has committed and the others have yet to adopt."""

    request_id: RequestId
    deadline_ns: int
    response: control_pb2.CommandResponse


def stable_configuration(group: Group) -> Configuration | None:
    """Return the configuration of a group, or None while it is changing."""
    replica = group.core.replica
    return None if replica.is_reconfiguring else replica.configuration


def next_membership_command(
    current: Configuration, target: Configuration
) -> control_pb2.CommandRequest | None:
    """Return the next command that moves ``current`` towards ``target``, if one is needed."""
    command = control_pb2.CommandRequest()
    joins = [node for node in target.voters if node not in current.voters]
    leaves = [node for node in current.voters if node not in target.voters]
    extra_learners = [node for node in current.learners if node not in target.members]
    learners = [node for node in target.learners if node not in current.members]
    if joins and leaves:
        command.replace_member.node, command.replace_member.by = leaves[0], joins[0]
    elif joins:
        command.add_member.node = joins[0]
    elif leaves or extra_learners:
        command.remove_member.node = [*leaves, *extra_learners][0]
    elif learners:
        command.add_member.node, command.add_member.learner = learners[0], True
    else:
        return None
    return command


class MembershipManager:
    """This node's view of the membership, and the reconfiguration of the groups that it leads."""

    def __init__(
        self,
        groups: Groups,
        peers: FailureDetector,
        placement: Placement,
        command: Callable[[Group, control_pb2.CommandRequest], None],
    ) -> None:
        """``command`` submits an internal command to a group that this node leads."""
        # The newest committed configuration of the first range.
        self.latest_members = sharded_pb2.Members()
        self._groups = groups
        self._peers = peers
        self._placement = placement
        self._submit_command = command
        self._check_due_ns = 0
        self._messages: list[tuple[NodeId, sharded_pb2.Members]] = []

    def take_messages(self) -> list[tuple[NodeId, sharded_pb2.Members]]:
        """Remove and return the queued configurations of ranges, as (recipient, message)."""
        messages, self._messages = self._messages, []
        return messages

    @property
    def is_outside_cluster(self) -> bool:
        """Whether this node is outside the cluster: removed, or not yet added."""
        members = Configuration.from_message(self.latest_members.configuration).members
        return bool(members) and self._groups.node not in members

    def placement_of(self, group: Group) -> Configuration:
        """Return the nodes that should hold a replica of the group's range."""
        members = Configuration.from_message(self.latest_members.configuration)
        return self._placement.of(group.name, members)

    def on_members_message(self, sender: NodeId, members: sharded_pb2.Members) -> None:
        """Adopt a peer's configuration, or answer an outdated one of a removed peer."""
        self._adopt(members)
        group = self._groups.find_by_name(members.group) if members.group else None
        if group is not None and members.index < group.core.replica.configurations.latest_index:
            self.notify_if_removed(group, sender)

    def _adopt(self, members: sharded_pb2.Members) -> None:
        """Adopt a configuration if it is newer, and note if it excludes this node."""
        group = self._groups.find_by_name(members.group)
        if group is not None:
            newer = members.index > group.core.replica.configurations.latest_index
            configuration = members.configuration
            if newer and self._groups.node not in Configuration.from_message(configuration).members:
                group.is_removed = True
        if not members.group and (
            members.index > self.latest_members.index
            or not self.latest_members.configuration.voters
        ):
            self.latest_members, self._check_due_ns = members, 0

    def notify_if_removed(self, group: Group, peer: NodeId) -> None:
        """Tell ``peer`` if it is no member of the group, and this node is sure of the membership.

        The peer ignores the message if it knows a newer configuration.
        """
        members = stable_configuration(group)
        if members is not None and peer not in members.members and group.is_member:
            self._messages.append((peer, _members_message(group, members)))

    def _ask_if_removed(self, group: Group) -> None:
        """Send the group's configuration to its intended replicas that get no vote request."""
        members = stable_configuration(group)
        if members is None:
            return
        for node in self.placement_of(group).voters:
            if node not in members.voters:
                self._messages.append((node, _members_message(group, members)))

    def reconcile_placement(self) -> None:
        """Add and remove replicas of the groups this node leads, towards their target placement."""
        first = self._groups.first
        now_ns = self._groups.now.monotonic_ns
        self._refresh_from_first_range()
        for group in self._groups.awake_groups:
            # A peer that still needs this node's vote wakes the group with its request.
            if group.is_removed and not group.pending_requests:
                self._groups.put_to_sleep(group)
        cluster = Configuration.from_message(self.latest_members.configuration)
        if now_ns < self._check_due_ns or not cluster.voters:
            # After a restart during a change the membership may be unknown, which is not the same
            # as empty.
            return
        self._check_due_ns = now_ns + PLACEMENT_CHECK_INTERVAL_NS
        # A removed node may still lead a group: monitor it until another node takes over.
        leaders = (group.core.known_leader for group in self._groups if group.is_member)
        nodes = dict.fromkeys((*cluster.members, *leaders))
        self._peers.set_monitored_nodes(
            (node for node in nodes if node not in ("", self._groups.node)), now_ns
        )
        for group in self._groups:
            # This node may have been removed while it was paused, and a sleeping group would never
            # find out.
            follows = group.is_member and group.core.leader is None
            if follows and self._groups.node not in self.placement_of(group).members:
                if group.is_asleep:
                    self._groups.wake(group)
                elif group.core.is_orphaned_learner(group.now(self._groups.now)):
                    # A learner requests no votes, so no peer reports its removal to it.
                    group.is_removed = True
                elif not group.core.known_leader:
                    self._ask_if_removed(group)
        for group in self._groups.led_groups:
            members = stable_configuration(group)
            target = self._placement.of(group.name, cluster)
            if group is first or members == target:
                continue
            command = None if members is None else next_membership_command(members, target)
            if members is None or command is not None:
                self._check_due_ns = 0
            if command is not None:
                self._submit_command(group, command)

    def _refresh_from_first_range(self) -> None:
        members = stable_configuration(self._groups.first)
        if members is not None:
            self._adopt(_members_message(self._groups.first, members))

    @property
    def is_placement_complete(self) -> bool:
        """Whether all groups have their target placement, as far as this node knows."""
        return not self.is_missing_assigned_range and all(
            map(self._has_target_placement, self._groups)
        )

    def has_unfinished_change_with_voter(self, node: NodeId) -> bool:
        """Whether ``node`` is a voter of a group that has not yet adopted the last change.

        Such a group may be under-replicated, and lose its majority without ``node``.
        """
        self._refresh_from_first_range()
        return self.is_missing_assigned_range or any(
            node in group.core.replica.configuration.all_voters
            and not self._has_target_placement(group)
            for group in self._groups
        )

    def _has_target_placement(self, group: Group) -> bool:
        members = stable_configuration(group)
        return not group.is_member or (
            members is not None
            and next_membership_command(members, self.placement_of(group)) is None
        )

    @property
    def is_missing_assigned_range(self) -> bool:
        """Whether a range is placed on this node but has not been replicated to it yet.

        The end of one range is the first key of the next, which is also the name of that group.
        """
        cluster = Configuration.from_message(self.latest_members.configuration)
        names = {
            group.keys.end for group in self._groups if group.is_member and group.keys is not None
        }
        return any(
            ((group := self._groups.find_by_name(name)) is None or group.keys is None)
            and self._groups.node in self._placement.of(name, cluster).members
            for name in names
            if name is not None
        )


def _members_message(group: Group, members: Configuration) -> sharded_pb2.Members:
    index = group.core.replica.configurations.latest_index
    return sharded_pb2.Members(group=group.name, index=index, configuration=members.to_message())
