"""Performs a simulated node's effects (writes, messages, replies) in order, with group commit.

The ordering rule is that of ``host.effects``, and ``tests/running/host/test_effects.py`` checks
both implementations against the rule. A shared implementation would slow the simulation down.
"""

from collections.abc import Callable, Sequence
from typing import Any, Protocol, TypeAlias

from replication.node.invariants import Invariants
from replication.protocol import Effect, NodeId, Observe, Persist, Reply, Send
from replication.running.simulation.disk import Disk, DiskFull
from replication.running.simulation.invariants import ClientCall, CoreFailed
from replication.running.simulation.loop import Timeline
from replication.running.simulation.network import VirtualLink
from replication.v1 import event_pb2

QueuedEffect: TypeAlias = Effect | Callable[[], None]  # a callback runs in order with the effects


class EffectTarget(Protocol):
    """The parts of a ``node.VirtualNode`` on which its effects act."""

    name: NodeId
    timeline: Timeline
    disk: Disk
    links: dict[NodeId, VirtualLink]
    calls: dict[int, ClientCall]
    events: list[tuple[int, NodeId, event_pb2.Event]]
    watchers: list[Invariants[Any]]

    def exit_on_disk_failure(self) -> None: ...


class VirtualEffectQueue:
    """The effects of one simulated process, some of which wait for a disk sync."""

    def __init__(self, node: EffectTarget) -> None:
        self._node = node
        self._timeline, self._disk, self._links = node.timeline, node.disk, node.links
        self._calls = node.calls  # of this process
        self._syncs = node.disk.is_sync_enabled
        self._unwritten: list[Persist] = []  # gathered for the next sync
        self._after_next_sync: list[QueuedEffect] = []
        self._after_current_sync: list[QueuedEffect] = []  # waits for the sync in flight
        self.syncing = False
        self.frozen = False  # the process is paused: syncs complete, but effects wait
        self._synced_while_paused = False  # the sync in flight completed during the pause
        self._stalled = False  # the sync in flight is overdue because the disk is stalled
        self._write_refused = False  # a write failed because the disk was full
        self.closed = False  # the process is dead: queued effects are discarded

    def perform(self, effects: Sequence[QueuedEffect], leave_ns: int) -> None:
        """Perform ``effects`` in order. Those that wait for no sync leave at ``leave_ns``."""
        queue: list[QueuedEffect] | None = None
        if self.syncing:
            queue = self._after_next_sync if self._unwritten else self._after_current_sync
        links = self._links
        touched: list[VirtualLink] = []
        for effect in effects:
            kind = type(effect)
            if kind is Persist:
                if self._syncs:
                    self._unwritten.append(effect)  # type: ignore[arg-type]
                    queue = self._after_next_sync
                elif not self._write_unsynced(effect):  # type: ignore[arg-type]
                    queue = self._after_current_sync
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
                self._perform_effect(effect, leave_ns)
        for link in touched:
            link.send_frame(leave_ns)
        if self._unwritten and not self.syncing:
            self._begin_sync(leave_ns)

    def after_writes(self, call: Callable[[], None]) -> None:
        """Run ``call`` once earlier writes are durable and earlier effects are performed."""
        if self.syncing:
            (self._after_next_sync if self._unwritten else self._after_current_sync).append(call)
        else:
            call()

    def resume(self) -> None:
        """Resume after a pause, and perform the effects whose sync completed during the pause."""
        self.frozen = False
        if self._synced_while_paused:
            self._synced_while_paused = False
            self._release_effects()

    def sync_all_writes(self) -> None:
        """Make all writes durable at once, for a clean shutdown."""
        if self.syncing and not self._synced_while_paused:
            self._disk.end_sync()
        if self._unwritten and not self._disk.full:
            self._disk.begin_sync(self._unwritten)
            self._disk.end_sync()

    def _write_unsynced(self, persist: Persist) -> bool:
        """Write to the page cache, and return whether the disk has accepted the write."""
        try:
            self._disk.write_unsynced(self._timeline.now_ns, persist)
        except DiskFull:
            self._on_disk_full(self._timeline.now_ns)
            return False
        return True

    def _begin_sync(self, when_ns: int) -> None:
        self.syncing = True
        persists, self._unwritten = self._unwritten, []
        self._after_current_sync, self._after_next_sync = self._after_next_sync, []
        try:
            duration_ns = self._disk.begin_sync(persists)
        except DiskFull:
            self._on_disk_full(when_ns)
            return
        self._timeline.schedule_at(when_ns + duration_ns, self._on_sync_complete)

    def complete_stalled_sync(self) -> None:
        """End a disk stall by completing the sync that it blocked, if there is one."""
        if self._stalled:
            self._stalled = False
            self._on_sync_complete(None)

    def _on_sync_complete(self, _: None) -> None:
        if self.closed:
            return
        if self._disk.stalled:
            self._stalled = True
            self._disk.stuck += 1
            return
        self._disk.end_sync()
        if self.frozen:
            self._synced_while_paused = True
        else:
            self._release_effects()

    def _release_effects(self) -> None:
        self.syncing = False
        released = self._after_current_sync
        now_ns = self._timeline.now_ns
        if self._unwritten:
            self._begin_sync(now_ns)
        else:
            self._after_current_sync = []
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
                    self._perform_effect(effect, now_ns)
        except AssertionError as error:
            raise CoreFailed(self._node.name, error) from error
        for link in touched:
            link.send_frame(now_ns)

    def _perform_effect(self, effect: QueuedEffect, leave_ns: int) -> None:
        kind = type(effect)
        if kind is Reply:
            self._send_reply(effect, leave_ns)  # type: ignore[arg-type]
        elif kind is Observe:
            event = effect.event  # type: ignore[union-attr]
            event.node = self._node.name
            self._node.events.append((event.monotonic_ns, self._node.name, event))
        else:
            effect()  # type: ignore[operator]

    def _send_reply(self, effect: Reply, leave_ns: int) -> None:
        call = self._calls.pop(effect.request_id, None)
        assert call is not None, f"request {effect.request_id} is answered twice"
        for watcher in self._node.watchers:
            watcher.replied(self._node.name, call.body, effect.result)
        call.answer(call, leave_ns, effect.result)

    def _on_disk_full(self, when_ns: int) -> None:
        # A refused write acts as a sync that never ends, so no later effect is performed.
        self.syncing = self._write_refused = True
        self._timeline.schedule_at(when_ns, self._exit_on_disk_failure)

    def exit_if_write_refused(self) -> None:
        """End the process now, before its scheduled exit, if a write has failed on a full disk.

        Call it when the disk has space again, or the process would run on without that write.
        """
        if self._write_refused:
            self._exit_on_disk_failure(None)

    def _exit_on_disk_failure(self, _: None) -> None:
        if not self.closed:
            self._node.exit_on_disk_failure()
