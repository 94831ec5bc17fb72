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
class FaultTarget:
    """A cluster is about to get a fault."""

    number: int
    resolved: ResolvedFault | None  # None: no node matched its target, or the run has ended


class Lockstep:
    """One cluster's end of the exchange with the coordinator, ``cluster.together``."""

    def __init__(
        self, send: Callable[[Ready | FaultTarget], None], followed_faults: Iterable[int]
    ) -> None:
        """``followed_faults`` are the numbers of the faults whose nodes another cluster chooses."""
        loop = asyncio.get_running_loop()
        self._send = send
        self._start: asyncio.Future[int] = loop.create_future()
        self._targets: dict[int, asyncio.Future[ResolvedFault | None]] = {
            number: loop.create_future() for number in followed_faults
        }

    def receive(self, message: Start | FaultTarget) -> None:
        """Handle a message of the coordinator. Only the first target of each fault counts."""
        if isinstance(message, Start):
            if not self._start.done():
                self._start.set_result(message.monotonic_ns)
        elif (target := self._targets.get(message.number)) and not target.done():
            target.set_result(message.resolved)

    async def agree_on_start_ns(self, clock: Clock) -> int:
        """Wait until all clusters are ready, and return the start of the workload on ``clock``."""
        self._send(Ready())
        monotonic_ns = await self._start
        return clock.now_ns() + max(0, monotonic_ns - time.monotonic_ns())

    async def followed_fault(self, number: int) -> ResolvedFault | None:
        """Wait until the other cluster gets this fault; None if this one chooses the nodes."""
        return await self._targets[number] if number in self._targets else None

    def announce(self, number: int, resolved: ResolvedFault | None) -> None:
        self._send(FaultTarget(number, resolved))
