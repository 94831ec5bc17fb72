"""Routing and retries of an operator's command, as a pure state machine.

The command goes to the leader if one is known, then to the node that a rejection names, otherwise
to all nodes round-robin. Unlike a client's write, a command with an unknown outcome is retried,
since it is idempotent: adding a member twice adds one member.
"""

from collections.abc import Iterable, Sequence

from replication.errors import Conflict, InvalidRequest, NoMember, NotLeader, OperationError
from replication.protocol import MILLISECOND_NS, NodeId
from replication.v1 import control_pb2, event_pb2

ATTEMPT_TIMEOUT_NS = 5_000 * MILLISECOND_NS  # for one node; the work goes on after it
# For all attempts together. A membership change moves data, and gets at least this long.
COMMAND_TIMEOUT_NS = 10_000 * MILLISECOND_NS
RETRY_PAUSE_NS = 50 * MILLISECOND_NS  # between two attempts: an election takes a few of them


class CommandSession:
    """The retry state of one command, until it succeeds, is rejected for good or is abandoned."""

    def __init__(
        self, nodes: Sequence[NodeId], first: NodeId | None, request: control_pb2.CommandRequest
    ) -> None:
        """Prepare to send ``request`` to the node ``first``, then to ``nodes`` in turn."""
        assert nodes, "at least one node is required"
        self.request = request
        self.node = first or nodes[0]  # target of the next attempt
        self.attempts = 0
        self.error: OperationError | None = None  # of the last attempt
        self.may_have_applied = False  # whether an attempt may have taken effect
        self._nodes = list(nodes)

    @property
    def is_refused(self) -> bool:
        """Whether the last attempt was rejected for good."""
        return isinstance(self.error, InvalidRequest | Conflict)

    def retry_after_error(self, error: OperationError) -> bool:
        """Record a failed attempt; return whether to retry, at the node now in ``self.node``."""
        self.attempts += 1
        self.error = error
        self.may_have_applied = self.may_have_applied or not error.definite
        if self.is_refused:
            return False
        hint = error.leader if isinstance(error, NotLeader) else ""
        self.node = self._next_node() if hint in ("", self.node) else hint
        return True

    def response_if_already_applied(self) -> control_pb2.CommandResponse | None:
        """Return a success response if an earlier attempt has evidently removed the member.

        That is the case if an attempt had an unknown outcome and the last one was rejected because
        the node is not a member. In every other case the result is None.
        """
        removal = self.request.WhichOneof("command") == "remove_member"
        if not (removal and self.may_have_applied and isinstance(self.error, NoMember)):
            return None
        return control_pb2.CommandResponse(
            words=f"already done by an earlier attempt ({self.error.message})"
        )

    def describe_response(self, response: control_pb2.CommandResponse) -> str:
        """Return a line that says which node confirmed the command and what it replied."""
        suffix = f" ({self.attempts + 1} attempts)" if self.attempts else ""
        return f"{response.served.node or self.node} answered: {response.words or 'done'}{suffix}"

    def describe_failure(self) -> str:
        """Return a line that says which node refused the command, or that it timed out."""
        assert self.error is not None, "no attempt has failed yet"
        reason = self.error.message or self.error.reason
        if self.is_refused:
            return f"{self.node} refused: {reason}"
        return f"the command did not complete in time; last error: {reason}"

    def _next_node(self) -> NodeId:
        if self.node not in self._nodes:
            return self._nodes[0]
        return self._nodes[(self._nodes.index(self.node) + 1) % len(self._nodes)]


def transfer_leadership_request(to: NodeId | None) -> control_pb2.CommandRequest:
    """Return the command that makes ``to`` the leader; for None, the leader picks a node."""
    return control_pb2.CommandRequest(
        transfer_leadership=control_pb2.TransferLeadership(to=to or "")
    )


def split_range_request(at: str) -> control_pb2.CommandRequest:
    """Return the command that splits a key range, so that a new one begins at the key ``at``."""
    return control_pb2.CommandRequest(split_range=control_pb2.SplitRange(at=at))


def add_member_request(node: NodeId) -> control_pb2.CommandRequest:
    """Return the command that adds a node to the cluster."""
    return control_pb2.CommandRequest(add_member=control_pb2.AddMember(node=node))


def remove_member_request(node: NodeId) -> control_pb2.CommandRequest:
    """Return the command that removes a node from the cluster."""
    return control_pb2.CommandRequest(remove_member=control_pb2.RemoveMember(node=node))


def replace_member_request(node: NodeId, by: NodeId) -> control_pb2.CommandRequest:
    """Return the command that replaces one node with another."""
    return control_pb2.CommandRequest(replace_member=control_pb2.ReplaceMember(node=node, by=by))


def current_members(
    nodes: Iterable[NodeId], statuses: Sequence[control_pb2.NodeStatus]
) -> list[NodeId]:
    """Return those of ``nodes`` that the serving nodes report as cluster members.

    The result is empty if no status is from a serving node. Joining and leaving nodes count, since
    they get the same requests as members.
    """
    serving = [status for status in statuses if status.serving]
    # A learner whose entry was overwritten never times out, and still lists the old members.
    term = max((status.term for status in serving), default=0)
    serving = [status for status in serving if status.term == term]
    listed = {peer.node for status in serving for peer in status.peers}
    if len(serving) == 1 and listed:
        listed.add(serving[0].node)  # no other serving node can list it
    return [node for node in nodes if node in listed]


def role_name(status: control_pb2.NodeStatus) -> str:
    """Return a node's role as a word, such as "pre-candidate"."""
    return event_pb2.Role.Name(status.role).removeprefix("ROLE_").lower().replace("_", "-")


def describe_role(status: control_pb2.NodeStatus) -> str:
    """Describe a node's role: "n4 is leader in term 7"."""
    role, term = role_name(status), f" in term {status.term}" if status.term else ""
    return f"{status.node} is {role}{term}" + ("" if status.serving else " and is not serving yet")
