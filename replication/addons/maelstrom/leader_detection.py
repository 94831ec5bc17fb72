"""Leader detection from message traffic, since Maelstrom's protocol does not report roles."""

from collections import deque
from collections.abc import Sequence

from replication.protocol import NodeId

WINDOW_ROUNDS = 8  # size of the message window; a round is one message to every other replica


class LeaderDetector:
    """Infers the leader: the only replica that recently exchanged messages with all others.

    A replica qualifies if it sent to all others and reached a majority, as only a leader does with
    its heartbeats (Raft §5.2), or if every delivered message is from or to it. If several qualify,
    there is no leader or the leader is unknown.
    """

    def __init__(self, nodes: Sequence[NodeId]) -> None:
        self._nodes = nodes
        window = WINDOW_ROUNDS * (len(nodes) - 1)
        self._recent_messages: deque[tuple[NodeId, NodeId, bool]] = deque(maxlen=window)
        self.leader: NodeId | None = None
        self.changes = 0  # number of leader changes

    def record_message(self, source: NodeId, destination: NodeId, *, arrives: bool) -> bool:
        """Record a message between replicas; return whether it reveals a new leader."""
        self._recent_messages.append((source, destination, arrives))
        for node in (source, destination):
            if node != self.leader and self._is_only_apparent_leader(node):
                self.leader = node
                self.changes += 1
                return True
        return False

    def forget_node(self, node: NodeId) -> None:
        """Forget the recorded messages of a node that is down or paused, and that it was leader."""
        remaining = [message for message in self._recent_messages if node not in message[:2]]
        self._recent_messages.clear()
        self._recent_messages.extend(remaining)
        if self.leader == node:
            self.leader = None

    def _is_only_apparent_leader(self, node: NodeId) -> bool:
        others = (other for other in self._nodes if other != node)
        return self._is_apparent_leader(node) and not any(map(self._is_apparent_leader, others))

    def _is_apparent_leader(self, node: NodeId) -> bool:
        sent = [(to, arrives) for source, to, arrives in self._recent_messages if source == node]
        addressed = {to for to, _ in sent}
        reached = {to for to, arrives in sent if arrives}
        if len(addressed) == len(self._nodes) - 1 and 2 * (len(reached) + 1) > len(self._nodes):
            return True
        pairs = [{source, to} for source, to, arrives in self._recent_messages if arrives]
        return all(node in pair for pair in pairs) and len(set().union(*pairs)) == len(self._nodes)
