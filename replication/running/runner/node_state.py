"""Derives the state of one node from its active faults, on every kind of ``System``.

- The node is down while any fault keeps it down.
- Otherwise it is paused while any fault pauses it.
- A node that is down starts only when no fault pauses it, and its disk is neither stalled nor full.
  A new process could not recover its log or open its ports in those states.
- Clock faults add up, and so do disk faults. The system keeps both across restarts.

A node that is already in the state of a fault is evidence for that fault.
"""

import asyncio
from dataclasses import replace
from typing import Protocol, TypeVar

from replication.errors import ConfigError
from replication.node.clock import add_clock_faults
from replication.plan.model import ClockFault, DiskEffect, DiskFault
from replication.protocol import NodeId
from replication.system import DiskCounts, DiskState, Evidence, NoAnswer, System

T = TypeVar("T")


class Departures(Protocol):
    """The membership changes of nodes that announce their shutdown, as those of Galera do."""

    async def depart(self, node: NodeId) -> None:
        """Remove a node that is about to stop, so that majorities no longer count it."""

    async def readmit(self) -> None:
        """Add the nodes that have departed and run again."""


class NodeFaultState:
    """The active process, clock and disk faults of one node, by fault number.

    Hold ``lock`` to inject or heal a fault: a node must not be killed while it is being started.
    """

    def __init__(self, system: System, node: NodeId) -> None:
        self.system = system
        self.node = node
        self.lock = asyncio.Lock()
        self.departures: Departures | None = None  # None: a stopped node remains a member
        self.was_taken_down = False  # a fault ended its last process, and none has started since
        self._down_faults: set[int] = set()  # faults that keep it down
        self._pauses: set[int] = set()
        self._brief_pauses: set[int] = set()  # these end with the process
        self._clock_faults: dict[int, ClockFault] = {}
        self._disk_faults: dict[int, DiskFault] = {}
        self._is_paused = False
        self._is_wiped = False  # and not started since
        self._awaits_start = False

    # The derived state.

    @property
    def disk_state(self) -> DiskState:
        faults = self._disk_faults.values()
        effects = {fault.effect for fault in faults}
        return DiskState(
            slow_ns=sum(fault.slow_ns for fault in faults),
            stalled=DiskEffect.STALL in effects,
            full=DiskEffect.FULL in effects,
        )

    @property
    def _hangs(self) -> bool:
        return bool(self._pauses) or self.disk_state.stalled

    def _still_down(self) -> Evidence:
        return Evidence(f"{self.node} was already down", True)

    async def reconcile(self) -> list[Evidence]:
        """Pause, resume or start the process as the active faults require; return the evidence."""
        system, node = self.system, self.node
        evidence = []
        should_pause = bool(self._pauses or self._brief_pauses)
        if not system.is_running(node):
            self._forget_process()
        elif should_pause != self._is_paused:
            self._is_paused = should_pause
            evidence.append(await (system.pause(node) if should_pause else system.resume(node)))
        may_start = not (self._down_faults or self._hangs or self.disk_state.full)
        # A paused node may still exit because of a write that its full disk has refused.
        if self._awaits_start and may_start and not self._is_paused:
            self._awaits_start = self.was_taken_down = self._is_wiped = False
            if not system.is_running(node):
                evidence.append(await system.start_node(node))
                if self.departures is not None:
                    await self.departures.readmit()
        return evidence

    def _forget_process(self) -> None:
        self._is_paused = False
        self._brief_pauses.clear()

    # Crashes and shutdowns.

    def keep_down(self, number: int) -> None:
        """Keep the node down until fault ``number`` is healed, even if other faults end first."""
        self._down_faults.add(number)

    async def release_and_restart(self, number: int) -> list[Evidence]:
        """Stop keeping the node down for fault ``number``, and restart it as soon as it may start.

        Returns the evidence of the restart. The list is empty if the node is already running, or if
        another fault still keeps it down.
        """
        self._down_faults.discard(number)
        return await self.start()

    async def start(self) -> list[Evidence]:
        """Start the node now, or else when its faults allow that."""
        self._awaits_start = True
        return await self.reconcile()

    async def kill(self) -> Evidence:
        has_cause = self.was_taken_down or self._awaits_start or self.disk_state.full
        if has_cause and not self.system.is_running(self.node):
            return self._still_down()
        return self._record_exit(await self.system.kill(self.node))

    async def shut_down(self) -> Evidence:
        """Stop the node gracefully. In some systems it leaves the membership first.

        A node that is paused or has a stalled disk cannot shut down, so it is killed.
        """
        if self._hangs or not self.system.is_running(self.node):
            return await self.kill()
        if self.departures is not None:
            await self.departures.depart(self.node)
        return self._record_exit(await self.system.terminate(self.node))

    async def cut_power(self, *, torn: bool) -> list[Evidence]:
        """Kill the node and discard its unsynced writes, which a dead process may have left too."""
        was_running = self.system.is_running(self.node)
        evidence = await self.system.cut_power(self.node, torn=torn)
        if was_running:
            return [*map(self._record_exit, evidence)]
        return [self._still_down(), *evidence]

    def _record_exit(self, evidence: Evidence) -> Evidence:
        if self.system.is_running(self.node):
            return evidence
        self.was_taken_down = True
        self._forget_process()
        # With a faulty disk, the last sync may fail or take too long for a clean exit.
        return replace(evidence, confirmed=True) if self._disk_faults else evidence

    async def wipe(self) -> Evidence:
        """Erase the disk of a node that is down."""
        if self._is_wiped:
            return Evidence(f"the disk of {self.node} was already erased", True)
        self._is_wiped = True
        return await self.system.wipe(self.node)

    # Pauses.

    async def pause(self, number: int) -> list[Evidence]:
        """Keep the node from running until ``resume`` is called for fault ``number``."""
        self._pauses.add(number)
        evidence = await self.reconcile()
        if self.system.is_running(self.node):
            return evidence or [Evidence(f"{self.node} was already paused", True)]
        # A database's failover monitor may be restarting the node.
        return [await self.kill(), *await self.start()]

    async def resume(self, number: int) -> list[Evidence]:
        """End the pause of fault ``number``. The node runs unless another fault prevents that."""
        self._pauses.discard(number)
        self._brief_pauses.discard(number)
        return await self.reconcile()

    async def pause_briefly(self, number: int) -> bool:
        """Pause the current process until ``resume`` or its end; return whether it is paused."""
        self._brief_pauses.add(number)
        evidence = await self.reconcile()
        return self._is_paused and all(each.confirmed for each in evidence)

    # Clocks and disks.

    async def set_clock(self, number: int, fault: ClockFault | None) -> tuple[int, int] | NoAnswer:
        """Set the clock fault ``number``, or clear it if ``fault`` is None.

        Returns the wall clock's error in nanoseconds before and after the change, or NoAnswer if
        the node did not respond. Raises ConfigError if the sum of the drifts would stop the clock.
        """
        _set_or_clear(self._clock_faults, number, fault)
        try:
            return await self.system.set_clock(self.node, add_clock_faults(self._clock_faults))
        except NoAnswer as reason:
            return reason
        except ConfigError:
            # The run ends, and healing its other faults must not fail in the same way.
            self._clock_faults.clear()
            raise

    async def set_disk(self, number: int, fault: DiskFault | None) -> DiskCounts | NoAnswer:
        """Set the disk fault ``number``. If ``fault`` is None, clear it; then call ``reconcile``.

        Returns how many syncs were affected so far, or NoAnswer if the node did not respond.
        """
        _set_or_clear(self._disk_faults, number, fault)
        try:
            return await self.system.set_disk(self.node, self.disk_state)
        except NoAnswer as reason:
            return reason


def _set_or_clear(faults: dict[int, T], number: int, fault: T | None) -> None:
    if fault is None:
        faults.pop(number, None)
    else:
        faults[number] = fault
