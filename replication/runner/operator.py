"""Executes membership changes and leadership transfers, and tracks the members."""

import asyncio
from collections.abc import Mapping, Sequence

from replication.client import command
from replication.client.command import CommandSession
from replication.errors import Indefinite, OperationError
from replication.plan.model import FaultKind, PlannedFault, ResolvedFault
from replication.protocol import NodeId
from replication.runner.faults import Note
from replication.runner.node_state import Machine
from replication.system import Evidence, System
from replication.v1 import control_pb2

VIEW_TIMEOUT_S = 0.25
# The faults that ``Operator.carry_out`` implements.
COMMAND_KINDS = (FaultKind.TRANSFER, FaultKind.JOIN, FaultKind.LEAVE, FaultKind.REPLACE)


class Operator:
    """Sends operator commands to one cluster; commands may overlap."""

    def __init__(
        self, system: System, members: Sequence[NodeId], machines: Mapping[NodeId, Machine]
    ) -> None:
        self.members = list(members)  # current members, updated by commands
        self.ran = list(members)  # past and present members
        self._system = system
        self._machines = machines
        self._unsure = False  # True if ``members`` may be out of date

    async def carry_out(self, resolved: ResolvedFault, leader: NodeId | None, note: Note) -> None:
        """Carry out a fault that is a command, and note the result."""
        node = resolved.nodes[0] if resolved.nodes else None
        kind = resolved.planned.kind
        if kind is FaultKind.TRANSFER:
            await self._ask(command.transfer(node), node, leader, node, note)
            return
        assert node is not None, "a membership change has a target"
        if kind is FaultKind.JOIN:
            await self._start(node, note)
            await self._change(command.add(node), None, leader, node, note)
        elif kind is FaultKind.LEAVE:
            await self._change(command.remove(node), node, leader, None, note)
        else:
            await self._replace(resolved.planned, node, leader, note)

    async def _start(self, node: NodeId, note: Note) -> None:
        self.ran.append(node)
        note(await self._system.start_node(node))

    async def _replace(
        self, fault: PlannedFault, node: NodeId, leader: NodeId | None, note: Note
    ) -> None:
        """Kill ``node`` and replace it with a spare; restart it if the change is refused."""
        machine = self._machines[node]
        async with machine.busy:
            machine.keep_down(fault.number)
            if self._system.is_running(node):
                note(await self._system.kill(node))
            else:
                note(Evidence(f"{node} was already down", True))
        await self._start(fault.spare, note)
        leader = None if leader == node else leader
        request = command.replace(node, fault.spare)
        done = await self._change(request, node, leader, fault.spare, note)
        if not done and node in self.members:
            async with machine.busy:
                note(*await machine.bring_back(fault.number))

    async def _change(
        self,
        request: control_pb2.CommandRequest,
        leaves: NodeId | None,
        leader: NodeId | None,
        comes: NodeId | None,
        note: Note,
    ) -> bool:
        """Request a membership change; query the members if it appears to have failed."""
        done = await self._ask(request, leaves, leader, comes, note)
        if done:
            self.members[:] = [member for member in self.members if member != leaves]
            self.members += () if comes is None else (comes,)
        else:
            self._unsure = True
            await self.review()
        return done

    async def _ask(
        self,
        request: control_pb2.CommandRequest,
        last: NodeId | None,
        leader: NodeId | None,
        about: NodeId | None,
        note: Note,
    ) -> bool:
        """Retry a command until it succeeds, is refused for good or times out; True on success.

        After success, the status of the node ``about`` is recorded as evidence.
        """
        # A leaving node is asked last, since the others stay; a replaced one is dead.
        replaced = request.replace_member.node
        candidates = sorted(
            (member for member in self.members if member != replaced),
            key=lambda member: member == last,
        )
        session = CommandSession(candidates, leader, request)
        response = await self._answer(session)
        if response is None:
            note(Evidence(session.problem(), False))
            return False
        note(Evidence(session.words(response), True))
        if about is not None:
            statuses = await self._system.statuses([about])
            silent = Evidence(f"{about} does not respond", False)
            note(Evidence(command.looks(statuses[about]), True) if about in statuses else silent)
        return True

    async def _answer(self, session: CommandSession) -> control_pb2.CommandResponse | None:
        clock = self._system.clock
        give_up_ns = clock.now_ns() + command.LIMIT_NS
        while (left_ns := give_up_ns - clock.now_ns()) > 0:
            timeout_s = min(command.ATTEMPT_NS, left_ns) / 1e9
            try:
                return await self._system.command(session.node, session.request, timeout_s)
            except OperationError as error:
                if not session.failed(error):
                    return session.done_before()
            await asyncio.sleep(command.PAUSE_NS / 1e9)
        session.failed(Indefinite("TIMEOUT", "the command did not complete in time"))
        return None

    async def review(self) -> None:
        """Ask the cluster for its members, if a change may have failed."""
        if self._unsure:
            statuses = await self._system.statuses(self.ran, VIEW_TIMEOUT_S)
            self.members[:] = command.members(self.ran, [*statuses.values()]) or self.members
