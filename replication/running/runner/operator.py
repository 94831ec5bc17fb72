"""Executes membership changes and leadership transfers, and tracks the members."""

import asyncio
from collections.abc import Mapping, Sequence

from replication.errors import OperationError
from replication.plan.model import FaultKind, ResolvedFault
from replication.protocol import NodeId
from replication.running.client import command
from replication.running.client.command import CommandSession
from replication.running.runner.faults import EvidenceRecorder
from replication.running.runner.node_state import NodeFaultState
from replication.system import Evidence, System
from replication.v1 import control_pb2, event_pb2

STATUS_TIMEOUT_S = 0.25


class Operator:
    """Sends membership changes and leadership transfers to one cluster. They may overlap."""

    def __init__(
        self, system: System, members: Sequence[NodeId], machines: Mapping[NodeId, NodeFaultState]
    ) -> None:
        self.members = list(members)  # current members, updated by commands
        self.all_time_members = list(members)  # past and present members
        # A membership change is retried during the load, and while settling if it is in progress.
        self.load_end_ns = self.settle_end_ns = 0
        self.ended_changes: set[int] = set()  # the faults whose change has succeeded or failed
        self._system = system
        self._machines = machines
        self._members_uncertain = False  # True if ``members`` may be out of date
        self._departed: list[NodeId] = []  # members that are out only while they are shut down
        self._replaced: set[NodeId] = set()  # down for good, but maybe still listed as members
        self._joining: set[NodeId] = set()  # the new nodes of unfinished changes

    async def transfer(
        self, fault: ResolvedFault, leader: NodeId | None, note: EvidenceRecorder
    ) -> None:
        """Transfer the leadership to the target or, without one, to the most suitable node."""
        node = fault.nodes[0] if fault.nodes else None
        request = command.transfer_leadership_request(node)
        await self._send_command(self._new_session(request, node, leader), node, note)
        if node is not None and node == leader:
            note(Evidence(f"{node} was the leader already", False))

    async def split(
        self, fault: ResolvedFault, leader: NodeId | None, note: EvidenceRecorder
    ) -> None:
        """Split the range that contains the fault's key."""
        request = command.split_range_request(fault.planned.parameters["key"])
        await self._send_command(self._new_session(request, None, leader), None, note)

    async def join(
        self, fault: ResolvedFault, leader: NodeId | None, note: EvidenceRecorder
    ) -> None:
        """Start the target, which is a spare, and add it to the cluster."""
        node = fault.nodes[0]
        await self._start_spare(node, note)
        request = command.add_member_request(node)
        await self._change_membership(fault, request, None, leader, node, note)

    async def leave(
        self, fault: ResolvedFault, leader: NodeId | None, note: EvidenceRecorder
    ) -> None:
        """Remove the target from the cluster."""
        node = fault.nodes[0]
        request = command.remove_member_request(node)
        await self._change_membership(fault, request, node, leader, None, note)

    async def _start_spare(self, node: NodeId, note: EvidenceRecorder) -> None:
        self.all_time_members.append(node)
        async with self._machines[node].lock:
            note(*await self._machines[node].start())

    async def replace(
        self, resolved: ResolvedFault, leader: NodeId | None, note: EvidenceRecorder
    ) -> None:
        """Kill the target and replace it with a spare; restart it only if the change fails."""
        fault, node = resolved.planned, resolved.nodes[0]
        machine = self._machines[node]
        async with machine.lock:
            machine.keep_down(fault.number)
            if self._system.is_running(node):
                note(await machine.kill())
            else:
                note(Evidence(f"{node} was already down", True))
        await self._start_spare(fault.spare, note)
        leader = None if leader == node else leader
        request = command.replace_member_request(node, fault.spare)
        if await self._change_membership(resolved, request, node, leader, fault.spare, note):
            self._replaced.add(node)
            self.members[:] = [member for member in self.members if member != node]
        elif node in self.members:
            async with machine.lock:
                note(*await machine.release_and_restart(fault.number))

    async def depart(self, node: NodeId) -> None:
        """Remove a node that is about to stop. The last voter, or one without a majority, stays."""
        if await self._send_quietly(command.remove_member_request(node), node):
            self._departed.append(node)

    async def readmit(self) -> None:
        """Add the nodes that have departed and run again, if the others can accept them."""
        for node in [*self._departed]:
            others = [member for member in self.members if member not in self._departed]
            can_accept = 2 * sum(map(self._system.is_up, others)) > len(others)
            if node in self._departed and can_accept and self._system.is_up(node):
                self._departed.remove(node)
                if not await self._send_quietly(command.add_member_request(node), node):
                    self._departed.append(node)

    async def _send_quietly(self, request: control_pb2.CommandRequest, node: NodeId) -> bool:
        """Send a command about ``node`` that is no fault, and return whether it succeeded."""
        candidates = [member for member in self.members if member not in (*self._departed, node)]
        session = CommandSession([*candidates, node], None, request)
        return await self._retry_until(session, self._timeout_end_ns()) is not None

    async def _change_membership(
        self,
        fault: ResolvedFault,
        request: control_pb2.CommandRequest,
        leaving: NodeId | None,
        leader: NodeId | None,
        joining: NodeId | None,
        note: EvidenceRecorder,
    ) -> bool:
        """Wait for a membership change while the run lasts; return False if it has failed.

        A change that is still in progress at the end has not failed, but does not end either.
        """
        session = self._new_session(request, leaving, leader)
        response = await self._retry_until(session, max(self.load_end_ns, self._timeout_end_ns()))
        if response is None and await self._is_in_progress(session, joining):
            response = await self._retry_until(session, self.settle_end_ns)
        if response is not None:
            await self._record_response(session, response, joining, note)
            self.members[:] = [member for member in self.members if member != leaving]
            self.members += () if joining is None else (joining,)
            self.ended_changes.add(fault.planned.number)
            return True
        is_in_progress = await self._is_in_progress(session, joining)
        if is_in_progress:
            note(Evidence("the change was still in progress at the end of the run", True))
            self._joining.update(() if joining is None else (joining,))
        else:
            note(Evidence(session.describe_failure(), False))
            self.ended_changes.add(fault.planned.number)
        self._members_uncertain = True
        await self.refresh_members()
        return is_in_progress

    async def _is_in_progress(self, session: CommandSession, joining: NodeId | None) -> bool:
        """Return whether a majority serves, and has accepted a change that has no response."""
        if session.is_refused or not session.may_have_applied:
            return False
        statuses = await self._system.statuses(self.members)
        serving = [status for status in statuses.values() if status.serving]
        listed = command.current_members(self.all_time_members, serving)
        if 2 * len(serving) <= len(self.members) or joining not in (None, *listed):
            return False
        return not await self._has_stuck_leader(serving)

    async def _has_stuck_leader(self, statuses: Sequence[control_pb2.NodeStatus]) -> bool:
        """Return whether a leader cannot commit, which without check-quorum it does not notice."""
        waiting = {
            status.node: status.commit_index
            for status in statuses
            if status.role == event_pb2.ROLE_LEADER and status.commit_index < status.last_index
        }
        give_up_ns = self._timeout_end_ns()
        while waiting and self._system.clock.now_ns() < give_up_ns:
            await asyncio.sleep(command.RETRY_PAUSE_NS / 1e9)
            for node, status in (await self._system.statuses([*waiting])).items():
                if status.commit_index > waiting[node]:
                    del waiting[node]
        return bool(waiting)

    def _new_session(
        self,
        request: control_pb2.CommandRequest,
        contact_last: NodeId | None,
        leader: NodeId | None,
    ) -> CommandSession:
        # A leaving node is asked last, since the others stay; a replaced one is dead.
        replaced = request.replace_member.node
        candidates = sorted(
            (member for member in self.members if member != replaced),
            key=lambda member: member == contact_last,
        )
        return CommandSession(candidates, leader, request)

    async def _send_command(
        self, session: CommandSession, evidence_node: NodeId | None, note: EvidenceRecorder
    ) -> None:
        """Send a command that moves no data, with retries, and record its result."""
        response = await self._retry_until(session, self._timeout_end_ns())
        if response is None:
            note(Evidence(session.describe_failure(), False))
        else:
            await self._record_response(session, response, evidence_node, note)

    async def _record_response(
        self,
        session: CommandSession,
        response: control_pb2.CommandResponse,
        evidence_node: NodeId | None,
        note: EvidenceRecorder,
    ) -> None:
        """Record a command's response, and the status of ``evidence_node``, as evidence."""
        note(Evidence(session.describe_response(response), True))
        if evidence_node is not None:
            statuses = await self._system.statuses([evidence_node])
            silent = Evidence(f"{evidence_node} does not respond", False)
            note(
                Evidence(command.describe_role(statuses[evidence_node]), True)
                if evidence_node in statuses
                else silent
            )

    def _timeout_end_ns(self) -> int:
        return self._system.clock.now_ns() + command.COMMAND_TIMEOUT_NS

    async def _retry_until(
        self, session: CommandSession, give_up_ns: int
    ) -> control_pb2.CommandResponse | None:
        """Return the command's response; None if it is refused, or has none by ``give_up_ns``."""
        clock = self._system.clock
        while (left_ns := give_up_ns - clock.now_ns()) > 0:
            timeout_s = min(command.ATTEMPT_TIMEOUT_NS, left_ns) / 1e9
            try:
                return await self._system.command(session.node, session.request, timeout_s)
            except OperationError as error:
                if not session.retry_after_error(error):
                    return session.response_if_already_applied()
            await asyncio.sleep(command.RETRY_PAUSE_NS / 1e9)
        return None

    async def refresh_members(self) -> None:
        """Update ``members`` from the cluster if a membership change has failed or is unfinished.

        A replaced node is no member, and a node that is still joining is one only if it serves.
        """
        await self.readmit()
        if self._members_uncertain:
            statuses = await self._system.statuses(self.all_time_members, STATUS_TIMEOUT_S)
            serving = {node for node, status in statuses.items() if status.serving}
            absent = self._replaced | (self._joining - serving)
            listed = command.current_members(self.all_time_members, [*statuses.values()])
            self.members[:] = [node for node in listed or self.members if node not in absent]


# The handlers of ``FaultScope.CLUSTER``. Each takes the fault, the leader and ``note``.
COMMANDS = {
    FaultKind.TRANSFER: Operator.transfer,
    FaultKind.SPLIT: Operator.split,
    FaultKind.JOIN: Operator.join,
    FaultKind.LEAVE: Operator.leave,
    FaultKind.REPLACE: Operator.replace,
}
