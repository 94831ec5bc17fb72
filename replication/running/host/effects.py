"""Performs a core's effects in order, with many persists per sync (group commit).

The rule (duty 1 of ``replication.protocol``): effects are performed in the order in which the core
listed them, across calls, and none before the persists that precede it are durable. So an effect
after an unsynced persist is queued, as is every later one; a completed sync releases the queue up
to the last batch it covered. While one sync is in flight, new writes accumulate for the next.

A fast disk is synced on the event loop's thread, since two thread switches would cost more than the
wait. Inputs then accumulate in the sockets. A slow disk is synced by ``DiskThread``.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from queue import Empty, SimpleQueue
from threading import Thread
from time import monotonic_ns, thread_time_ns
from typing import Protocol, TypeAlias

from replication.protocol import Effect, Observe, Persist, Reply, Send
from replication.running.host.store import Store

QueuedEffect: TypeAlias = Send | Reply | Observe | Callable[[], None]

# After a longer sync, the next one runs on the disk thread. A busy machine adds a few milliseconds
# of waiting for a core, which that thread would only make worse.
FAST_SYNC_NS_MAX = 10_000_000
COMPACTION_PAUSE_FACTOR = 3  # the pause after a step, divided by the CPU time of the step


class EffectTarget(Protocol):
    """Carries out the effects that no longer wait for the disk; ``node.HostNode`` implements it."""

    def send(self, effect: Send) -> None: ...

    def flush_events(self) -> None: ...

    def flush_links(self) -> None: ...

    def reply(self, effect: Reply) -> None: ...

    def observe(self, effect: Observe) -> None: ...


class EffectExecutor:
    """Sends a core's messages, replies and events once the preceding writes are durable.

    All methods run on the thread that owns the core.
    """

    def __init__(self, store: Store, node: EffectTarget, disk_thread: "DiskThread | None") -> None:
        """Without a ``disk_thread``, writes count as durable without waiting for a disk sync."""
        self._store = store
        self._node = node
        self._disk_thread = disk_thread
        self._appended_batch = 0  # the last batch handed to the store
        self._durable_batch = 0  # the last batch that counts as durable
        # Queued effects, each with the number of the batch it waits for.
        self._queued_effects: deque[tuple[int, QueuedEffect]] = deque()
        self._syncing = False
        self.persists = 0

    def perform(self, effects: Sequence[Effect]) -> None:
        """Perform ``effects`` in order, queueing those that follow a write not yet durable.

        The caller must call ``commit`` afterwards to start the disk sync.
        """
        for effect in effects:
            if isinstance(effect, Persist):
                self._appended_batch = self._store.append(effect.writes)
                self.persists += 1
                continue
            if isinstance(effect, Observe):
                # Timestamp the core's decision, however long the event is then queued.
                effect.event.monotonic_ns = monotonic_ns()
            if self._appended_batch > self._durable_batch:
                self._queued_effects.append((self._appended_batch, effect))
            else:
                self._dispatch(effect)

    def call_when_durable(self, call: Callable[[], None]) -> None:
        """Run ``call`` once all writes so far are durable, after the effects queued before it."""
        if self._appended_batch > self._durable_batch:
            self._queued_effects.append((self._appended_batch, call))
        else:
            call()

    def commit(self) -> None:
        """Start a disk sync of the writes appended since the last one, unless one is running."""
        self._node.flush_events()
        if self._appended_batch == self._durable_batch or self._syncing:
            return
        # The peers write in parallel with this node.
        self._node.flush_links()
        disk = self._disk_thread
        if disk is None:
            self.on_synced(self._store.sync())
        elif disk.is_fast:
            self.on_synced(disk.sync_now())
        else:
            self._syncing = True
            disk.request_sync()

    def on_synced(self, sequence: int) -> None:
        """Perform the effects that waited for the batches up to ``sequence``; sync the rest."""
        self._syncing = False
        self._durable_batch = sequence
        waiting = self._queued_effects
        while waiting and waiting[0][0] <= sequence:
            self._dispatch(waiting.popleft()[1])
        self.commit()

    @property
    def queued_count(self) -> int:
        return len(self._queued_effects)

    @property
    def is_idle(self) -> bool:
        return self._appended_batch == self._durable_batch and not self._queued_effects

    def _dispatch(self, effect: QueuedEffect) -> None:
        if isinstance(effect, Reply):
            self._node.reply(effect)
        elif isinstance(effect, Send):
            self._node.send(effect)
        elif isinstance(effect, Observe):
            self._node.observe(effect)
        else:
            effect()


_STOP = object()
_SYNC = object()
_COMPACT = object()


class DiskThread:
    """A background thread that syncs the store on request and compacts it between syncs."""

    def __init__(
        self,
        store: Store,
        loop: asyncio.AbstractEventLoop,
        on_synced: Callable[[int], None],
        on_error: Callable[[BaseException], None],
    ) -> None:
        """Start the thread; both callbacks run on ``loop``."""
        self._store = store
        self._loop = loop
        self._on_synced = on_synced
        self._on_error = on_error
        self._requests: SimpleQueue[object] = SimpleQueue()
        self.syncs = 0
        self.syncing_ns = 0  # their total duration
        self.compactions = 0  # completed or abandoned
        self._compactions_requested = 0
        self._last_sync_ns = 0
        self._thread = Thread(target=self._run, name="disk", daemon=True)
        self._thread.start()

    @property
    def is_fast(self) -> bool:
        """Whether a sync is expected to be short, and cannot overlap a compaction."""
        fault = self._store.fault
        return (
            self._last_sync_ns <= FAST_SYNC_NS_MAX
            and self.compactions == self._compactions_requested
            and not (fault.slow_ns or fault.stalled or fault.full)
        )

    def sync_now(self) -> int:
        """Sync all appended writes on the calling thread; return the last batch's number."""
        begin_ns = monotonic_ns()
        sequence = self._store.sync()
        self._last_sync_ns = monotonic_ns() - begin_ns
        self.syncs += 1
        self.syncing_ns += self._last_sync_ns
        return sequence

    def request_sync(self) -> None:
        """Sync all appended writes, then call ``on_synced``. One request may be outstanding."""
        self._requests.put(_SYNC)

    def request_compaction(self) -> None:
        """Ask the thread to finish the compaction that the store has begun. Syncs go first."""
        self._compactions_requested += 1
        self._requests.put(_COMPACT)

    def stop(self) -> None:
        """Stop the thread after its pending requests; a compaction is left unfinished."""
        self._requests.put(_STOP)
        self._thread.join()

    def _run(self) -> None:
        step_due_ns: int | None = None  # of a compaction
        try:
            while True:
                wait_s = None if step_due_ns is None else max(0, step_due_ns - monotonic_ns()) / 1e9
                try:
                    request = self._requests.get(timeout=wait_s)
                except Empty:
                    step_due_ns = self._run_compaction_step()
                    continue
                if request is _STOP:
                    return
                if request is _COMPACT:
                    step_due_ns = 0
                else:
                    self._loop.call_soon_threadsafe(self._on_synced, self.sync_now())
        except Exception as error:
            self._loop.call_soon_threadsafe(self._on_error, error)

    def _run_compaction_step(self) -> int | None:
        """Return when the next step is due, or None if this was the last.

        The pause leaves most of the CPU, and of the interpreter's lock, to the event loop.
        """
        cpu_ns = thread_time_ns()
        if self._store.compact_step():
            self.compactions += 1
            return None
        if self._store.is_compaction_behind:
            return 0
        return monotonic_ns() + COMPACTION_PAUSE_FACTOR * (thread_time_ns() - cpu_ns)
