"""Sends two-phase commit messages between nodes, and appends them to the logs of ranges."""

from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.peers import Peers
from leader.v1.sharded_pb2 import RangeCommand, Transaction
from replication.protocol import NodeId


class Letters:
    """Outbox of transaction steps, sent with the next flush.

    A step that a node sends to itself is delivered in its next turn. Only then is the state that
    the step depends on durable, as it is when other nodes receive it.
    """

    def __init__(self, groups: Groups, peers: Peers) -> None:
        self._groups = groups
        self._peers = peers
        self._written: list[tuple[NodeId, Transaction]] = []
        self._own: list[Transaction] = []

    def to(self, node: NodeId, step: Transaction) -> None:
        """Send a step to one node."""
        self._written.append((node, step))

    def to_leaders(self, step: Transaction, everybody: bool = False) -> None:
        """Send a step to the leaders of its keys' ranges; broadcast it if one is unknown."""
        self._to({self._leader(self._groups.of(lock.key)) for lock in step.locks}, step, everybody)

    def to_decider(self, step: Transaction) -> None:
        """Send a step to the leader of the coordinating range."""
        group = self._groups.named(step.group)
        self._to({"" if group is None else self._leader(group)}, step)

    def _to(self, nodes: set[NodeId], step: Transaction, everybody: bool = False) -> None:
        if everybody or "" in nodes:
            nodes = {self._groups.node, *self._peers}
        for node in sorted(nodes):
            self.to(node, step)

    def _leader(self, group: Group) -> NodeId:
        return group.core.known_leader if group.holds else ""

    def log(self, group: Group, step: Transaction) -> bool:
        """Append a step to the log of a range; return False if this node cannot append now.

        In that case the step will be resent.
        """
        leader = group.core.leader
        if leader is None or leader.refusal() is not None:
            return False
        self._groups.wake(group)
        leader.append_extension(RangeCommand(transaction=step).SerializeToString())
        self._groups.take(group, [])
        return True

    def take(self) -> list[tuple[NodeId, Transaction]]:
        """Empty the outbox: return the steps for other nodes, and queue those for this node."""
        written, self._written = self._written, []
        node = self._groups.node
        self._own += [step for to, step in written if to == node]
        return [(to, step) for to, step in written if to != node]

    @property
    def waiting(self) -> bool:
        """Whether steps that this node sent to itself await delivery."""
        return bool(self._own)

    def take_own(self) -> list[Transaction]:
        """Return the steps that this node sent to itself before the last flush."""
        own, self._own = self._own, []
        return own
