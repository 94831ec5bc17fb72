"""Limits the operations that a store has in flight.

Further operations wait in the client. If they waited in gRPC or in a node instead, their attempts
would time out and be resent, which adds to the load.
"""

import asyncio
import heapq
import queue
import time
from itertools import count

from replication.errors import Expired
from replication.protocol import SECOND_NS

OPERATIONS_IN_FLIGHT_MAX = 128


def seconds_until(time_ns: int) -> float:
    return max(0, time_ns - time.monotonic_ns()) / SECOND_NS


class ThreadPermits:
    """A semaphore for threads. Unlike the standard one it is reentrant, as finalizers need."""

    def __init__(self) -> None:
        self._free: queue.SimpleQueue[None] = queue.SimpleQueue()
        for _ in range(OPERATIONS_IN_FLIGHT_MAX):
            self.release()

    def acquire(self, deadline_ns: int) -> None:
        """Take a permit, or raise Expired at the deadline."""
        try:
            self._free.get(timeout=seconds_until(deadline_ns))
        except queue.Empty:
            raise Expired() from None

    def release(self) -> None:
        self._free.put(None)


class TaskPermits:
    """A semaphore for tasks, which serves the earliest deadline first.

    All waiting tasks share one timer, which costs much less than ``asyncio.timeout`` for each.
    """

    def __init__(self) -> None:
        self._free = OPERATIONS_IN_FLIGHT_MAX
        # A heap of deadline, order of arrival, and whether the task has got a permit.
        self._waiting: list[tuple[int, int, asyncio.Future[bool]]] = []
        self._arrivals = count()
        self._timer: asyncio.TimerHandle | None = None

    async def acquire(self, deadline_ns: int) -> None:
        """Take a permit, or raise Expired at the deadline."""
        turn: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        if self._free:
            self._free -= 1
            turn.set_result(True)
        else:
            heapq.heappush(self._waiting, (deadline_ns, next(self._arrivals), turn))
            if self._waiting[0][2] is turn:
                self._restart_timer()
        try:
            if turn.done():
                # The other tasks of a burst start first. Otherwise their time on the event loop
                # would count against this operation's first attempt.
                await asyncio.sleep(0)
            elif not await turn:
                raise Expired()
        except asyncio.CancelledError:
            if not turn.cancelled() and turn.result():
                self.release()
            raise

    def release(self) -> None:
        while self._waiting:
            _, _, turn = heapq.heappop(self._waiting)
            if not turn.cancelled():
                turn.set_result(True)
                return
        self._free += 1

    def _restart_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        delay_s = seconds_until(self._waiting[0][0])
        self._timer = asyncio.get_running_loop().call_later(delay_s, self._expire)

    def _expire(self) -> None:
        now_ns = time.monotonic_ns()
        while self._waiting and self._waiting[0][0] <= now_ns:
            _, _, turn = heapq.heappop(self._waiting)
            if not turn.cancelled():
                turn.set_result(False)
        if self._waiting:
            self._restart_timer()
