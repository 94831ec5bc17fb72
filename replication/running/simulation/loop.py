"""Virtual time: a queue of actions in integer nanoseconds, and an asyncio loop on top of it.

Every asyncio wait happens in virtual time, ordered with all other actions of the timeline. So the
code that runs a plan on real systems (``replication.running.runner``) runs unchanged.
"""

import asyncio
import operator
import sys
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from contextvars import Context
from functools import partial
from heapq import heappop, heappush
from itertools import count
from types import FrameType
from typing import Any, TypeAlias, TypeVar, cast

from replication.protocol import SECOND_NS

Action: TypeAlias = Callable[[Any], None]
Callback: TypeAlias = Callable[..., object]


class Timeline:
    """A queue of timed actions. Actions due at the same time run in insertion order.

    Ties never depend on memory addresses or hash order, so two runs that add the same actions
    perform them in the same order.
    """

    __slots__ = ("actions_run", "heap", "next_sequence", "now_ns")

    def __init__(self) -> None:
        self.now_ns = 0
        self.actions_run = 0
        # Links and nodes push to the heap directly: calling ``schedule_at`` would double the cost.
        self.heap: list[tuple[int, int, Action, Any]] = []
        self.next_sequence = count(1).__next__

    def schedule_at(self, when_ns: int, action: Action, argument: Any = None) -> None:
        """Schedule ``action(argument)`` for the time ``when_ns``, which must not be in the past."""
        heappush(self.heap, (when_ns, self.next_sequence(), action, argument))

    def schedule_after(self, delay_ns: int, action: Action, argument: Any = None) -> None:
        self.schedule_at(self.now_ns + delay_ns, action, argument)

    def run(self, until_ns: int) -> None:
        """Perform all actions due by ``until_ns``, new ones included; then advance to that time."""
        heap = self.heap
        done = 0
        try:
            while heap and heap[0][0] <= until_ns:
                when_ns, _, action, argument = heappop(heap)
                assert when_ns >= self.now_ns, "virtual time never decreases"
                self.now_ns = when_ns
                done += 1
                action(argument)
        finally:
            self.actions_run += done
        self.now_ns = max(self.now_ns, until_ns)

    def next_action_ns(self) -> int | None:
        return self.heap[0][0] if self.heap else None


# Virtual time per call of ``Timeline.run``: Python 3.11 optimises a function that is called often,
# not one that loops for long.
RUN_SLICE_NS = 10_000_000

T = TypeVar("T")


class VirtualLoop:
    """A minimal asyncio event loop in virtual time, for tasks, futures, locks and timeouts."""

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self.as_asyncio = cast(asyncio.AbstractEventLoop, self)  # the full type also has sockets

    def run(
        self,
        main: Coroutine[Any, Any, T],
        failed: Callable[[Exception], None],
        interrupted: Callable[[], None],
        after_slice: Callable[[], None] = lambda: None,
        until_ns: int | None = None,
    ) -> T:
        """Perform the actions of the timeline until ``main`` returns; return its result.

        ``failed`` is called with any exception from an action outside ``main``. ``interrupted`` is
        called on KeyboardInterrupt, after which ``main`` is cancelled. Both must ensure that
        ``main`` ends. ``after_slice`` can observe the run without adding to the timeline. A run
        that passes ``until_ns`` is interrupted in the same way.
        """
        with self.as_running_loop(), hang_watchdog(lambda: self._timeline.now_ns):
            task: asyncio.Task[T] = self.create_task(main)
            task.add_done_callback(lambda _: self._timeline.schedule_after(0, _stop_loop))
            while not task.done():
                assert self._timeline.heap, "deadlock: a task waits, but no action is scheduled"
                try:
                    self._timeline.run(self._timeline.now_ns + RUN_SLICE_NS)
                    after_slice()
                    if until_ns is not None and self._timeline.now_ns > until_ns:
                        until_ns = None
                        interrupted()
                        task.cancel()
                except _StopLoop:
                    pass
                except KeyboardInterrupt:
                    interrupted()
                    task.cancel()
                except Exception as error:
                    failed(error)
            return task.result()

    @contextmanager
    def as_running_loop(self) -> Iterator[None]:
        previous = asyncio._get_running_loop()
        asyncio._set_running_loop(self.as_asyncio)
        try:
            yield
        finally:
            asyncio._set_running_loop(previous)

    # The event loop interface that asyncio uses.

    def get_debug(self) -> bool:
        """Return False, since asyncio's slow-callback warnings are useless in virtual time."""
        return False

    def time(self) -> float:
        return self._timeline.now_ns / SECOND_NS

    def create_future(self) -> "asyncio.Future[Any]":
        return asyncio.Future(loop=self.as_asyncio)

    def create_task(self, coro: Any, **options: Any) -> "asyncio.Task[Any]":
        return asyncio.Task(coro, loop=self.as_asyncio, **options)

    def call_soon(
        self, callback: Callback, *args: Any, context: Context | None = None
    ) -> asyncio.Handle:
        """Call ``callback`` at the current time, after all actions that are already due."""
        handle = asyncio.Handle(callback, args, self.as_asyncio, context)
        self._timeline.schedule_after(0, _run_handle, handle)
        return handle

    def call_later(
        self, delay: float, callback: Callback, *args: Any, context: Context | None = None
    ) -> asyncio.TimerHandle:
        handle = asyncio.TimerHandle(self.time() + delay, callback, args, self.as_asyncio, context)
        self._timeline.schedule_after(max(0, round(delay * SECOND_NS)), _run_handle, handle)
        return handle

    def call_at(
        self, when: float, callback: Callback, *args: Any, context: Context | None = None
    ) -> asyncio.TimerHandle:
        return self.call_later(when - self.time(), callback, *args, context=context)

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        """Leave the cancelled timer on the timeline, where it will do nothing."""

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Re-raise the exception of a failed callback, which asyncio would only log."""
        if "handle" in context:
            raise context["exception"]


# In CPU time. A node's step takes far less than a millisecond.
WATCHDOG_INTERVAL_S = 1.5
PROGRESS_NS = 20_000_000  # least virtual time per interval; slower means over a minute per second


@contextmanager
def hang_watchdog(now_ns: Callable[[], int] | None = None) -> Iterator[None]:
    """Raise TimeoutError inside a ``Replica`` that hangs during the ``with`` block.

    A hang is either one endless step, or so many steps that ``now_ns`` barely advances. Only the
    main thread can be interrupted; on other threads the watchdog does nothing.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    from replication.replica import ReplicaCore
    from replication.util.portability import interval_timer

    has_clock = now_ns is not None
    now_ns = now_ns or count(0, PROGRESS_NS).__next__  # manual stepping: assume progress
    then_ns, steps, stalls = now_ns(), 0, 0

    def check_for_hang(number: int, frame: FrameType | None) -> None:
        nonlocal then_ns, steps, stalls
        if sys.gettrace() is not None:
            return  # a debugger is attached
        before, steps = steps, ReplicaCore.steps
        passed_ns = now_ns() - then_ns
        then_ns += passed_ns
        stalls = stalls + 1 if passed_ns < PROGRESS_NS else 0
        while frame is not None and frame.f_globals.get("__name__") != ReplicaCore.__module__:
            frame = frame.f_back
        if frame is None:
            return
        # Idle replicas take no step while the runner compares their contents, but time passes.
        if steps == before and not (has_clock and passed_ns):
            raise TimeoutError("this step does not end; is there an infinite loop?")
        if stalls > 1:
            raise TimeoutError(
                "the replicas are so busy that virtual time barely advances; does each message "
                "cause more messages, or does a timer fire again immediately?"
            )

    with interval_timer("cpu", WATCHDOG_INTERVAL_S, check_for_hang):
        yield


class _StopLoop(Exception):
    pass


def _stop_loop(_: None) -> None:
    raise _StopLoop


def _run_handle(handle: asyncio.Handle) -> None:
    if not handle.cancelled():
        handle._run()


def result_setter(future: "asyncio.Future[T]") -> Callable[[T], None]:
    """Return a callback that sets the result of ``future``, unless the future is already done."""
    return lambda result: None if future.done() else future.set_result(result)


class VirtualClock:
    """The ``replication.system.Clock`` of a simulation."""

    def __init__(self, timeline: Timeline, zero_unix_ns: int) -> None:
        self._timeline = timeline
        self._zero_unix_ns = zero_unix_ns

    def now_ns(self) -> int:
        return self._timeline.now_ns

    def earliest_start_ns(self) -> int:
        return self._timeline.now_ns

    def unix_ns(self) -> int:
        return self._zero_unix_ns

    def cpu_s(self) -> float:
        """Return 0 as the CPU time used, since simulated clients need no CPU time."""
        return 0.0

    def at(self, when_ns: int, call: Callable[[], None]) -> None:
        now_ns = self._timeline.now_ns
        self._timeline.schedule_at(when_ns if when_ns > now_ns else now_ns, operator.call, call)

    async def sleep_until(self, when_ns: int) -> None:
        due: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.at(when_ns, partial(result_setter(due), None))
        await due
