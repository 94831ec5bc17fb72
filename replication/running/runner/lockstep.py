"""Keeps the workloads and faults of clusters that run at the same time in step."""

import asyncio
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from replication.plan.model import ResolvedFault
from replication.system import Clock


@dataclass(frozen=True, slots=True)
class Ready:
    """A cluster is ready for its workload."""


@dataclass(frozen=True, slots=True)
class Start:
    """All clusters are ready, and this workload begins at this time of the machine."""

    monotonic_ns: int


@dataclass(frozen=True, slots=True)
class Waiting:
    """A cluster is between two slices of its load, and waits for ``Proceed``."""

    needs_machine: bool  # it proceeds alone; otherwise all clusters proceed together


@dataclass(frozen=True, slots=True)
class Proceed:
    """The answer to ``Waiting``."""


@dataclass(frozen=True, slots=True)
class FaultTarget:
    """A cluster is about to get a fault."""

    number: int
    resolved: ResolvedFault | None  # None: no node matched its target, or the run has ended


class Lockstep:
    """One cluster's end of the exchange with the coordinator, ``cluster.together``."""

    def __init__(
        self,
        send: Callable[[Ready | Waiting | FaultTarget], None],
        followed_faults: Iterable[int],
        takes_turns: bool = False,
    ) -> None:
        """``followed_faults`` are the numbers of the faults whose nodes another cluster chooses.

        If the cluster ``takes_turns``, no other has load during a slice of its own.
        """
        loop = asyncio.get_running_loop()
        self._send = send
        self.takes_turns = takes_turns
        self._may_proceed = asyncio.Event()
        self._start: asyncio.Future[int] = loop.create_future()
        self._targets: dict[int, asyncio.Future[ResolvedFault | None]] = {
            number: loop.create_future() for number in followed_faults
        }

    def receive(self, message: Start | Proceed | FaultTarget) -> None:
        """Handle a message of the coordinator. Only the first target of each fault counts."""
        if isinstance(message, Start):
            if not self._start.done():
                self._start.set_result(message.monotonic_ns)
        elif isinstance(message, Proceed):
            self._may_proceed.set()
        elif (target := self._targets.get(message.number)) and not target.done():
            target.set_result(message.resolved)

    async def agree_on_start_ns(self, clock: Clock) -> int:
        """Wait until all clusters are ready, and return the start of the workload on ``clock``."""
        self._send(Ready())
        monotonic_ns = await self._start
        return clock.now_ns() + max(0, monotonic_ns - time.monotonic_ns())

    async def wait_for_slice(self) -> None:
        """Wait until this cluster may run its next slice."""
        await self._wait(Waiting(needs_machine=self.takes_turns))

    async def wait_for_all(self) -> None:
        """Wait until every cluster has run its slices up to this point."""
        await self._wait(Waiting(needs_machine=False))

    async def _wait(self, message: Waiting) -> None:
        self._may_proceed.clear()
        self._send(message)
        await self._may_proceed.wait()

    async def followed_fault(self, number: int) -> ResolvedFault | None:
        """Wait until the other cluster gets this fault; None if this one chooses the nodes."""
        return await self._targets[number] if number in self._targets else None

    def announce(self, number: int, resolved: ResolvedFault | None) -> None:
        self._send(FaultTarget(number, resolved))
