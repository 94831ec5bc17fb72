"""Transfers the leadership of all groups that a node leads, on an operator's command."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from leader.sharded.group import Group
from leader.sharded.groups import Groups
from replication.errors import OperationError, Overloaded
from replication.protocol import NodeId, Reply, RequestId, Response
from replication.v1 import control_pb2, storage_pb2


@dataclass(slots=True)
class _Asked:
    request_id: RequestId
    waiting: set[RequestId]  # transfers that the groups have not answered yet
    groups: int  # number of transfers started
    stay: int = 0  # number of transfers that failed
    failed: OperationError | None = None  # error of the last failed transfer


class Handover:
    """Runs one leadership transfer command at a time."""

    def __init__(
        self,
        groups: Groups,
        numbers: Iterator[RequestId],
        command: Callable[[Group, control_pb2.CommandRequest, RequestId], None],
        reply: Callable[[Reply], None],
    ) -> None:
        """``command`` submits a command to a group led here, with an ID from ``numbers``."""
        self._groups = groups
        self._numbers = numbers
        self._command = command
        self._reply = reply
        self._asked: _Asked | None = None

    def begin(self, request_id: RequestId, to: NodeId) -> None:
        """Transfer every group that this node leads to ``to``, or if empty to the best follower."""
        if self._asked is not None:
            self._reply(Reply(request_id, Overloaded("a leadership transfer is in progress")))
            return
        leads = [] if to == self._groups.node else self._groups.led
        groups = {next(self._numbers): group for group in leads}
        self._asked = _Asked(request_id, set(groups), len(groups))
        transfer = control_pb2.TransferLeadership(to=to)
        for number, group in groups.items():
            self._command(group, control_pb2.CommandRequest(transfer_leadership=transfer), number)
        if not groups:
            self._end(self._asked)

    def moved(self, number: RequestId, result: Response | OperationError) -> None:
        """Record the result of one group's transfer; reply to the operator after the last one."""
        pending = self._asked
        if pending is None or number not in pending.waiting:
            return  # an internal command for leader balancing or membership
        pending.waiting.remove(number)
        if isinstance(result, OperationError):
            pending.stay += 1
            pending.failed = result
        if not pending.waiting:
            self._end(pending)

    def _end(self, asked: _Asked) -> None:
        self._asked = None
        moved = asked.groups - asked.stay
        some = f"{moved} of " if asked.stay else ""
        ranges = "range" if asked.groups == 1 else "ranges"
        summary = f"{self._groups.node} transferred the leadership of {some}{asked.groups} {ranges}"
        served = storage_pb2.Served(node=self._groups.node)
        response = control_pb2.CommandResponse(served=served, words=summary)
        # An error must mean that nothing changed, so partial success is not one.
        refusal = None if moved else asked.failed
        self._reply(Reply(asked.request_id, refusal or response))
