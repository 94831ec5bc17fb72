"""Performs a core's effects in order, with many persists per sync (group commit).

The rule (duty 1 of ``replication.protocol``): effects are performed in the order in which the core
listed them, across calls, and none before the persists that precede it are durable. So an effect
after an unsynced persist is queued, as is every later one; a completed sync releases the queue up
to the last batch it covered. While one sync is in flight, new writes accumulate for the next.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from queue import Empty, SimpleQueue
from threading import Thread
from time import monotonic_ns
from typing import TYPE_CHECKING, TypeAlias

from replication.host.store import Store
from replication.protocol import Effect, Observe, Persist, Reply, Send

if TYPE_CHECKING:
    from replication.host.node import HostNode

InLine: TypeAlias = Send | Reply | Observe | Callable[[], None]


class Performer:
    """Performs the effects of one core, on the thread that owns the core."""

    def __init__(self, store: Store, outlet: "HostNode", syncer: "DiskThread | None") -> None:
        """Released effects go to the node. Without a disk thread, writes count as durable."""
        self._store = store
        self._outlet = outlet
        self._syncer = syncer
        self._appended = 0  # the last batch handed to the store
        self._durable = 0  # the last batch that counts as durable
        # Queued effects, each with the number of the batch it waits for.
        self._waiting: deque[tuple[int, InLine]] = deque()
        self._syncing = False
        self._sync_begin_ns = 0
        self.last_sync = (0, 0)  # when it began and ended, on the monotonic clock
        self.persists = 0

    def perform(self, effects: Sequence[Effect]) -> None:
        """Perform the effects that need not wait and queue the rest; ``commit`` must follow."""
        for effect in effects:
            if isinstance(effect, Persist):
                self._appended = self._store.append(effect.writes)
                self.persists += 1
                continue
            if isinstance(effect, Observe):
                # Timestamp the core's decision, however long the event is then queued.
                effect.event.monotonic_ns = monotonic_ns()
            if self._appended > self._durable:
                self._waiting.append((self._appended, effect))
            else:
                self._leave(effect)

    def after_writes(self, call: Callable[[], None]) -> None:
        """Run ``call`` once all writes appended so far are durable, in order with the effects."""
        if self._appended > self._durable:
            self._waiting.append((self._appended, call))
        else:
            call()

    def commit(self) -> None:
        """Start a sync of the newly appended batches, unless one is already in flight."""
        if self._appended == self._durable:
            return
        if self._syncer is None:
            self._sync_begin_ns = monotonic_ns()
            self.synced(self._store.sync())
        elif not self._syncing:
            self._syncing = True
            self._sync_begin_ns = monotonic_ns()
            self._syncer.request()

    def synced(self, sequence: int) -> None:
        """Release the effects that waited for batches up to ``sequence``; sync newer batches."""
        self._syncing = False
        self._durable = sequence
        self.last_sync = self._sync_begin_ns, monotonic_ns()
        waiting = self._waiting
        while waiting and waiting[0][0] <= sequence:
            self._leave(waiting.popleft()[1])
        self.commit()

    @property
    def waiting(self) -> int:
        """Return how many effects wait for a sync."""
        return len(self._waiting)

    @property
    def idle(self) -> bool:
        """Return whether everything is durable and nothing waits."""
        return self._appended == self._durable and not self._waiting

    def _leave(self, effect: InLine) -> None:
        if isinstance(effect, Reply):
            self._outlet.reply(effect)
        elif isinstance(effect, Send):
            self._outlet.send(effect)
        elif isinstance(effect, Observe):
            self._outlet.observe(effect)
        else:
            effect()


_STOP = object()
_SYNC = object()
_COMPACT = object()


class DiskThread:
    """The one thread that waits for the disk: syncs on request, compacts in between."""

    def __init__(
        self,
        store: Store,
        loop: asyncio.AbstractEventLoop,
        synced: Callable[[int], None],
        failed: Callable[[BaseException], None],
    ) -> None:
        """Start the thread; both callbacks run on ``loop``."""
        self._store = store
        self._loop = loop
        self._synced = synced
        self._failed = failed
        self._requests: SimpleQueue[object] = SimpleQueue()
        self.syncs = 0
        self.compactions = 0
        self._thread = Thread(target=self._run, name="disk", daemon=True)
        self._thread.start()

    def request(self) -> None:
        """Sync everything appended so far, then run the callback. One request at a time."""
        self._requests.put(_SYNC)

    def compact(self) -> None:
        """Finish the compaction that the store has begun; syncs take priority."""
        self._requests.put(_COMPACT)

    def stop(self) -> None:
        """Stop the thread after its pending requests; a compaction is left unfinished."""
        self._requests.put(_STOP)
        self._thread.join()

    def _run(self) -> None:
        compacting = False
        try:
            while True:
                try:
                    request = self._requests.get(block=not compacting)
                except Empty:
                    compacting = not self._store.compact_step()
                    self.compactions += not compacting
                    continue
                if request is _STOP:
                    return
                if request is _COMPACT:
                    compacting = True
                else:
                    sequence = self._store.sync()
                    self.syncs += 1
                    self._loop.call_soon_threadsafe(self._synced, sequence)
        except Exception as error:
            self._loop.call_soon_threadsafe(self._failed, error)
