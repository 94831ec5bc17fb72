"""Routing and retries of an operator's command, as a pure state machine.

The command goes to the leader if one is known, then to the node that a rejection names, otherwise
to all nodes round-robin. Unlike a client's write, a command with an unknown outcome is retried,
since it is idempotent: adding a member twice adds one member.
"""

from collections.abc import Iterable, Sequence

from replication.errors import Conflict, InvalidRequest, NoMember, NotLeader, OperationError
from replication.protocol import MILLISECOND_NS, NodeId
from replication.v1 import control_pb2, event_pb2

ATTEMPT_NS = 5_000 * MILLISECOND_NS  # for one node: data may have to be moved
LIMIT_NS = 10_000 * MILLISECOND_NS  # for all attempts together
PAUSE_NS = 50 * MILLISECOND_NS  # between two attempts: an election takes a few of them


class CommandSession:
    """One command, retried until it succeeds, is permanently rejected, or is abandoned."""

    def __init__(
        self, nodes: Sequence[NodeId], first: NodeId | None, request: control_pb2.CommandRequest
    ) -> None:
        """``first`` is tried first, then ``nodes`` round-robin."""
        assert nodes, "at least one node is required"
        self.request = request
        self.node = first or nodes[0]  # target of the next attempt
        self.attempts = 0
        self.error: OperationError | None = None  # of the last attempt
        self._unsure = False  # whether an attempt may have taken effect
        self._nodes = list(nodes)

    def failed(self, error: OperationError) -> bool:
        """Record the error of an attempt; return whether to retry, at ``node``."""
        self.attempts += 1
        self.error = error
        self._unsure = self._unsure or not error.definite
        if isinstance(error, InvalidRequest | Conflict):
            return False
        hint = error.leader if isinstance(error, NotLeader) else ""
        self.node = self._after() if hint in ("", self.node) else hint
        return True

    def done_before(self) -> control_pb2.CommandResponse | None:
        """Return a success response if a removal was rejected because an earlier attempt did it."""
        removal = self.request.WhichOneof("command") == "remove_member"
        if not (removal and self._unsure and isinstance(self.error, NoMember)):
            return None
        return control_pb2.CommandResponse(
            words=f"already done by an earlier attempt ({self.error.message})"
        )

    def words(self, response: control_pb2.CommandResponse) -> str:
        """Describe the response, as evidence that the command took effect."""
        suffix = f" ({self.attempts + 1} attempts)" if self.attempts else ""
        return f"{response.served.node or self.node} answered: {response.words or 'done'}{suffix}"

    def problem(self) -> str:
        """Describe why the command failed."""
        assert self.error is not None, "no attempt has failed yet"
        return f"{self.node} refused: {self.error.message or self.error.reason}"

    def _after(self) -> NodeId:
        if self.node not in self._nodes:
            return self._nodes[0]
        return self._nodes[(self._nodes.index(self.node) + 1) % len(self._nodes)]


def transfer(to: NodeId | None) -> control_pb2.CommandRequest:
    """Return the command that transfers leadership to ``to``, or to the best candidate."""
    return control_pb2.CommandRequest(
        transfer_leadership=control_pb2.TransferLeadership(to=to or "")
    )


def add(node: NodeId) -> control_pb2.CommandRequest:
    """Return the command that adds a node to the cluster."""
    return control_pb2.CommandRequest(add_member=control_pb2.AddMember(node=node))


def remove(node: NodeId) -> control_pb2.CommandRequest:
    """Return the command that removes a node from the cluster."""
    return control_pb2.CommandRequest(remove_member=control_pb2.RemoveMember(node=node))


def replace(node: NodeId, by: NodeId) -> control_pb2.CommandRequest:
    """Return the command that replaces one node with another."""
    return control_pb2.CommandRequest(replace_member=control_pb2.ReplaceMember(node=node, by=by))


def members(nodes: Iterable[NodeId], statuses: Sequence[control_pb2.NodeStatus]) -> list[NodeId]:
    """Return the members among ``nodes``, according to the serving nodes; empty if none serves.

    Joining and leaving nodes count, since they get the same requests as members.
    """
    serving = [status for status in statuses if status.serving]
    listed = {peer.node for status in serving for peer in status.peers}
    if len(serving) == 1 and listed:
        listed.add(serving[0].node)  # no other serving node can list it
    return [node for node in nodes if node in listed]


def looks(status: control_pb2.NodeStatus) -> str:
    """Describe a node's role: "n4 is leader in term 7"."""
    role = event_pb2.Role.Name(status.role).removeprefix("ROLE_").lower().replace("_", "-")
    term = f" in term {status.term}" if status.term else ""
    return f"{status.node} is {role}{term}" + ("" if status.serving else " and is not serving yet")
