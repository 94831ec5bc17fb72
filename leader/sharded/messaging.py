"""Sends two-phase commit messages between nodes, and appends them to the logs of ranges."""

from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.peers import FailureDetector
from leader.v1.sharded_pb2 import RangeCommand, Transaction
from replication.protocol import NodeId


class TransactionOutbox:
    """Queues two-phase commit messages (steps) until the next flush.

    A message that a node sends to itself is also delivered only after the flush. By then the state
    that it depends on is durable, as it is when other nodes receive a message.
    """

    def __init__(self, groups: Groups, peers: FailureDetector) -> None:
        self._groups = groups
        self._peers = peers
        self._outgoing: list[tuple[NodeId, Transaction]] = []
        self._local_steps: list[Transaction] = []

    def send_to_node(self, node: NodeId, step: Transaction) -> None:
        self._outgoing.append((node, step))

    def send_to_leaders(self, step: Transaction, broadcast: bool = False) -> None:
        """Queue a step for the leaders of its keys, or for all nodes if one leader is unknown."""
        leaders = {self._known_leader(self._groups.group_for_key(lock.key)) for lock in step.locks}
        self._send_to_nodes(leaders, step, broadcast)

    def send_to_coordinator(self, step: Transaction) -> None:
        group = self._groups.find_by_name(step.group)
        self._send_to_nodes({"" if group is None else self._known_leader(group)}, step)

    def _send_to_nodes(
        self, nodes: set[NodeId], step: Transaction, broadcast: bool = False
    ) -> None:
        if broadcast or "" in nodes:
            nodes = {self._groups.node, *self._peers}
        for node in sorted(nodes):
            self.send_to_node(node, step)

    def _known_leader(self, group: Group) -> NodeId:
        return group.core.known_leader if group.is_member else ""

    def append_to_log(self, group: Group, step: Transaction) -> bool:
        """Append a two-phase commit message to a range's log; return whether it was appended.

        It is not appended if this node does not lead the range or is rejecting writes. The sender
        then resends the message later.
        """
        leader = group.core.leader
        if leader is None or leader.write_rejection_error() is not None:
            return False
        self._groups.wake(group)
        leader.append_extension(RangeCommand(transaction=step).SerializeToString())
        self._groups.collect_effects(group, [])
        return True

    def take_remote_steps(self) -> list[tuple[NodeId, Transaction]]:
        """Remove and return the queued messages for other nodes, as (recipient, message).

        Messages that this node sent to itself are kept for ``take_local_steps``.
        """
        written, self._outgoing = self._outgoing, []
        node = self._groups.node
        self._local_steps += [step for to, step in written if to == node]
        return [(to, step) for to, step in written if to != node]

    @property
    def has_local_steps(self) -> bool:
        return bool(self._local_steps)

    def take_local_steps(self) -> list[Transaction]:
        """Take the transaction messages this node sent itself before the last flush."""
        own, self._local_steps = self._local_steps, []
        return own
