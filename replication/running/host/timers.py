"""Precise timers for the load generator and the nodes, multiplexed onto one kernel timer.

asyncio rounds its timers up to whole milliseconds and uvloop to the nearest one. Comparing
latencies of about 1 ms needs more precision, and busy-waiting would use up one of two cores. A
timerfd (Linux) wakes the loop within about 0.1 ms. Python has no binding before 3.13, hence ctypes.
"""

import asyncio
import ctypes
import os
import time
from collections.abc import Callable
from heapq import heappop, heappush

from replication.protocol import SECOND_NS, Instant

_TFD_TIMER_ABSTIME = 1
LEAD_IN_NS = 20_000_000
# Overdue timers run for this long at a time, so that they cannot keep the loop from its sockets.
TIME_SLICE_NS = 1_000_000
# A wake-up costs more than a request. Beyond this rate, timers share one and are up to 1 ms late.
WAKE_INTERVAL_NS = 1_000_000
WAKES_IN_BURST = 8


def read_clocks() -> Instant:
    """Return the monotonic and the wall-clock time of the same moment.

    The process may be preempted between the two calls, so the fastest of three readings is used.
    """
    readings = []
    for _ in range(3):
        instant = Instant(time.monotonic_ns(), time.time_ns())
        readings.append((time.monotonic_ns() - instant.monotonic_ns, instant))
    return min(readings, key=lambda reading: reading[0])[1]


class _Timespec(ctypes.Structure):
    _fields_ = (("seconds", ctypes.c_long), ("nanoseconds", ctypes.c_long))


class _Itimerspec(ctypes.Structure):
    _fields_ = (("interval", _Timespec), ("value", _Timespec))


class TimerfdClock:
    """A precise clock with timers, built on a Linux timerfd; time 0 is its creation.

    It implements ``replication.system.Clock`` and belongs to one running event loop.

    Timers cannot be cancelled: a callback must check whether it still has anything to do.
    """

    def __init__(self) -> None:
        zero = read_clocks()
        self.zero_ns = zero.monotonic_ns  # all processes of a machine share that clock
        self._zero_unix_ns = zero.wall_ns
        self._heap: list[tuple[int, int, Callable[[], None]]] = []
        self._sequence = 0  # so that timers with the same deadline fire in the order they were set
        self._armed_ns = 0  # deadline of the kernel timer; 0 if disarmed
        self._spec = _Itimerspec()
        self._paid_ns = 0  # until when the wake-ups so far have used up their rate
        # PyDLL keeps the GIL: these calls take a microsecond, while reacquiring the GIL from one
        # of gRPC's threads may take much longer.
        self._libc = ctypes.PyDLL(None, use_errno=True)
        self._descriptor = self._libc.timerfd_create(
            time.CLOCK_MONOTONIC, os.O_NONBLOCK | os.O_CLOEXEC
        )
        if self._descriptor < 0:
            raise OSError(ctypes.get_errno(), "timerfd_create")
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(self._descriptor, self._run_due_timers)

    def now_ns(self) -> int:
        return time.monotonic_ns() - self.zero_ns

    def earliest_start_ns(self) -> int:
        """Return the earliest time at which the workload can start: shortly after now.

        The margin, LEAD_IN_NS, leaves time to finish the setup.
        """
        return self.now_ns() + LEAD_IN_NS

    def unix_ns(self) -> int:
        return self._zero_unix_ns

    def cpu_s(self) -> float:
        return time.process_time()

    def at(self, when_ns: int, call: Callable[[], None]) -> None:
        self._sequence += 1
        when_ns += self.zero_ns
        heappush(self._heap, (when_ns, self._sequence, call))
        if not self._armed_ns or when_ns < self._armed_ns:
            self._arm_kernel_timer(when_ns)

    async def sleep_until(self, when_ns: int) -> None:
        due: asyncio.Future[None] = self._loop.create_future()
        self.at(when_ns, lambda: None if due.done() else due.set_result(None))
        await due

    def close(self) -> None:
        self._heap.clear()
        self._loop.remove_reader(self._descriptor)
        os.close(self._descriptor)

    def _run_due_timers(self) -> None:
        try:
            os.read(self._descriptor, 8)
        except BlockingIOError:
            return
        # The kernel timer is armed once at the end, not for each timer that the callbacks set.
        self._armed_ns = 1
        heap, end_ns = self._heap, time.monotonic_ns() + TIME_SLICE_NS
        try:
            while heap and heap[0][0] <= time.monotonic_ns() < end_ns:
                heappop(heap)[2]()
        finally:
            self._armed_ns = 0
            if heap:
                self._arm_kernel_timer(self._next_wake_ns(heap[0][0]))

    def _next_wake_ns(self, due_ns: int) -> int:
        """Return when to wake for the timer at ``due_ns``: later, if wake-ups are too frequent."""
        now_ns = time.monotonic_ns()
        if due_ns <= now_ns:
            return due_ns
        limit_ns = now_ns + (WAKES_IN_BURST + 1) * WAKE_INTERVAL_NS
        self._paid_ns = min(max(self._paid_ns, now_ns) + WAKE_INTERVAL_NS, limit_ns)
        return max(due_ns, self._paid_ns - WAKES_IN_BURST * WAKE_INTERVAL_NS)

    def _arm_kernel_timer(self, when_ns: int) -> None:
        self._armed_ns = when_ns
        # A time of zero would disarm it.
        value = self._spec.value
        value.seconds, value.nanoseconds = divmod(max(when_ns, 1), SECOND_NS)
        self._libc.timerfd_settime(
            self._descriptor, _TFD_TIMER_ABSTIME, ctypes.byref(self._spec), None
        )
