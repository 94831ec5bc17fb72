"""Performs a core's effects in order, with group commit, in virtual time.

The ordering rule is that of ``host.effects``, and ``tests/host/test_effects.py`` checks both
against it. A shared implementation would slow the simulation down.
"""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, TypeAlias

from replication.protocol import Effect, Observe, Persist, Reply, Send
from replication.simulation.disk import DiskFull
from replication.simulation.invariants import CoreFailed
from replication.simulation.network import VirtualLink

if TYPE_CHECKING:
    from replication.simulation.node import VirtualNode

InLine: TypeAlias = Effect | Callable[[], None]  # a callback runs in order with the effects


class VirtualPerformer:
    """The effect queue of one node for one process lifetime.

    An effect after a ``Persist`` waits for the sync that covers it, and so does every later one.
    While a sync is in flight, new writes accumulate for the next.
    """

    def __init__(self, node: "VirtualNode") -> None:
        """Create the queue for the process of ``node`` that is starting now."""
        self._node = node
        self._timeline, self._disk, self._links = node.timeline, node.disk, node.links
        self._calls = node.calls  # of this process
        self._syncs = node.disk.syncs
        self._unwritten: list[Persist] = []  # gathered for the next sync
        self._behind: list[InLine] = []  # waits for the next sync
        self._in_flight: list[InLine] = []  # waits for the sync in flight
        self.syncing = False
        self._sync_begin_ns = 0
        self.last_sync = (0, 0)  # (begin, end)
        self.frozen = False  # the process is paused: syncs complete, but effects wait
        self._ended = False  # the sync in flight completed during the pause
        self._stalled = False  # the sync in flight is overdue because the disk is stalled
        self._refused = False  # a write failed because the disk was full
        self.closed = False  # the process is dead: queued effects are discarded

    def perform(self, effects: Sequence[InLine], leave_ns: int) -> None:
        """Release at ``leave_ns`` the effects that need not wait; queue the rest and sync."""
        queue: list[InLine] | None = None
        if self.syncing:
            queue = self._behind if self._unwritten else self._in_flight
        links = self._links
        touched: list[VirtualLink] = []
        for effect in effects:
            kind = type(effect)
            if kind is Persist:
                if self._syncs:
                    self._unwritten.append(effect)  # type: ignore[arg-type]
                    queue = self._behind
                else:
                    self._write(effect)  # type: ignore[arg-type]
                continue
            if kind is Observe:
                # Timestamp the core's decision, however long the event is then queued.
                effect.event.monotonic_ns = self._timeline.now_ns  # type: ignore[union-attr]
            if queue is not None:
                queue.append(effect)
            elif kind is Send:
                link = links[effect.to]  # type: ignore[union-attr]
                if not link.waiting:
                    touched.append(link)
                link.waiting.append(effect.message)  # type: ignore[union-attr]
            else:
                self._leave(effect, leave_ns)
        for link in touched:
            link.ship(leave_ns)
        if self._unwritten and not self.syncing:
            self._begin_sync(leave_ns)

    def after_writes(self, call: Callable[[], None]) -> None:
        """Run ``call`` once all writes made so far are durable, in order with the effects."""
        if self.syncing:
            (self._behind if self._unwritten else self._in_flight).append(call)
        else:
            call()

    def thaw(self) -> None:
        """Resume after a pause, releasing the effects of a sync that completed meanwhile."""
        self.frozen = False
        if self._ended:
            self._ended = False
            self._let_go()

    def finish(self) -> None:
        """Make all writes durable at once, for a clean shutdown."""
        if self.syncing and not self._ended:
            self._disk.end_sync()
        if self._unwritten and not self._disk.full:
            self._disk.begin_sync(self._unwritten)
            self._disk.end_sync()

    def _write(self, persist: Persist) -> None:
        try:
            self._disk.write_unsynced(self._timeline.now_ns, persist)
        except DiskFull:
            self._refuse(self._timeline.now_ns)

    def _begin_sync(self, when_ns: int) -> None:
        self.syncing = True
        persists, self._unwritten = self._unwritten, []
        self._in_flight, self._behind = self._behind, []
        self._sync_begin_ns = when_ns
        try:
            duration_ns = self._disk.begin_sync(persists)
        except DiskFull:
            self._refuse(when_ns)
            return
        self._timeline.at(when_ns + duration_ns, self._synced)

    def unstall(self) -> None:
        """Complete the overdue sync, if any, at the end of a disk stall."""
        if self._stalled:
            self._stalled = False
            self._synced(None)

    def _synced(self, _: None) -> None:
        if self.closed:
            return
        if self._disk.stalled:
            self._stalled = True
            self._disk.stuck += 1
            return
        self._disk.end_sync()
        if self.frozen:
            self._ended = True
        else:
            self._let_go()

    def _let_go(self) -> None:
        self.syncing = False
        released = self._in_flight
        now_ns = self._timeline.now_ns
        self.last_sync = self._sync_begin_ns, now_ns
        if self._unwritten:
            self._begin_sync(now_ns)
        else:
            self._in_flight = []
        touched: list[VirtualLink] = []
        links = self._links
        try:
            for effect in released:
                if type(effect) is Send:
                    link = links[effect.to]
                    if not link.waiting:
                        touched.append(link)
                    link.waiting.append(effect.message)
                else:
                    self._leave(effect, now_ns)
        except AssertionError as error:
            raise CoreFailed(self._node.name, error) from error
        for link in touched:
            link.ship(now_ns)

    def _leave(self, effect: InLine, leave_ns: int) -> None:
        kind = type(effect)
        if kind is Reply:
            self._reply(effect, leave_ns)  # type: ignore[arg-type]
        elif kind is Observe:
            event = effect.event  # type: ignore[union-attr]
            event.node = self._node.name
            self._node.events.append((event.monotonic_ns, self._node.name, event))
        else:
            effect()  # type: ignore[operator]

    def _reply(self, effect: Reply, leave_ns: int) -> None:
        call = self._calls.pop(effect.request_id, None)
        assert call is not None, f"request {effect.request_id} is answered twice"
        if self._node.watcher is not None:
            self._node.watcher.replied(self._node.name, call.body, effect.result)
        call.answer(call, leave_ns, effect.result)

    def _refuse(self, when_ns: int) -> None:
        self._refused = True
        self._timeline.at(when_ns, self._fail)

    def fail_if_refused(self) -> None:
        """End the process now if a write was refused and it is still running."""
        if self._refused:
            self._fail(None)

    def _fail(self, _: None) -> None:
        if not self.closed:
            self._node.disk_failed()
