"""The fault state of one node. Faults may overlap, and each is healed separately."""

import asyncio
from typing import TypeVar

from replication.plan.model import ClockFault, DiskEffect, DiskFault
from replication.protocol import NodeId
from replication.system import DiskCounts, DiskState, Evidence, NoAnswer, System

T = TypeVar("T")


class Machine:
    """The active process, clock and disk faults of one node, by fault number.

    Hold ``busy`` to inject or heal a fault: a node must not be killed while it is being started.
    """

    def __init__(self, system: System, node: NodeId) -> None:
        self.system = system
        self.node = node
        self.busy = asyncio.Lock()
        self._down: set[int] = set()  # faults that keep it down
        self._clocks: dict[int, ClockFault] = {}
        self._disks: dict[int, DiskFault] = {}

    def keep_down(self, number: int) -> None:
        """Keep the node down until this fault is healed, even if other faults are."""
        self._down.add(number)

    async def bring_back(self, number: int) -> list[Evidence]:
        """Start the node, unless it is running or another fault keeps it down."""
        self._down.discard(number)
        if self._down or self.system.is_running(self.node):
            return []
        return [await self.system.start_node(self.node)]

    async def set_clock(self, number: int, fault: ClockFault | None) -> tuple[int, int] | NoAnswer:
        """Set the clock fault ``number``, or clear it with None; active faults add up.

        Returns the wall clock's error before and after, in ns, or NoAnswer with the reason. A
        paused node gets the change when it resumes.
        """
        _put(self._clocks, number, fault)
        faults = self._clocks.values()
        combined = ClockFault(
            offset_ns=sum(active.offset_ns for active in faults),
            drift_ppm=sum(active.drift_ppm for active in faults),
            strobe_ns=max((active.strobe_ns for active in faults), default=0),
        )
        try:
            return await self.system.set_clock(self.node, combined)
        except NoAnswer as reason:
            return reason

    async def set_disk(self, number: int, fault: DiskFault | None) -> DiskCounts | NoAnswer:
        """Set the disk fault ``number``, or clear it with None; active faults add up.

        Returns how many syncs were affected so far, or NoAnswer with the reason.
        """
        _put(self._disks, number, fault)
        faults = self._disks.values()
        effects = {active.effect for active in faults}
        combined = DiskState(
            slow_ns=sum(active.slow_ns for active in faults),
            stalled=DiskEffect.STALL in effects,
            full=DiskEffect.FULL in effects,
        )
        try:
            return await self.system.set_disk(self.node, combined)
        except NoAnswer as reason:
            return reason


def _put(faults: dict[int, T], number: int, fault: T | None) -> None:
    if fault is None:
        del faults[number]
    else:
        faults[number] = fault
