"""The arrivals of an open loop, which slow down if the load generator cannot keep up with them.

A generator that only fell further behind would start every request after its timeout, and the
cluster would seem to fail. So when it has been late for a while, all later arrivals are postponed
by the excess. It then offers the highest rate that it can, and the end of the plan is never sent.

A slow cluster never postpones an arrival, since only the lateness of timers counts. So there is no
coordinated omission. Neither does one stall of the machine, if the generator then catches up.
"""

from collections.abc import Callable
from functools import partial
from heapq import heappop, heappush
from itertools import count
from math import inf
from typing import TypeAlias

from replication.protocol import MILLISECOND_NS
from replication.system import Clock

LAG_NS_MAX = 10 * MILLISECOND_NS
CATCH_UP_NS = 200 * MILLISECOND_NS  # for which the lag may exceed that limit

Arrival: TypeAlias = Callable[[int], None]  # receives its due time, which includes the delay


class ArrivalSchedule:
    """Calls each arrival at its planned time plus ``delay_ns``."""

    def __init__(self, clock: Clock, end_ns: int | None = None) -> None:
        """Arrivals that are delayed beyond ``end_ns`` are called at that time."""
        self.delay_ns = 0
        self._end_ns = end_ns
        self._clock = clock
        self._late_since_ns: int | None = None
        # Timers cannot be moved, so delayed arrivals wait here by planned time, and share one.
        self._delayed: list[tuple[int, int, Arrival]] = []
        self._numbers = count()
        self._timer_ns: float = inf
        self._is_probing = False

    def at(self, planned_ns: int, arrival: Arrival) -> None:
        if self.delay_ns:
            heappush(self._delayed, (planned_ns, next(self._numbers), arrival))
            self._arm_timer()
        else:
            self._clock.at(planned_ns, partial(self._on_planned_time, planned_ns, arrival))

    def record_overdue(self, planned_ns: int) -> None:
        """Note an arrival that needs no timer, because its client was busy beyond its time.

        The lag of a probe then shows whether the cluster or this process has kept the client busy.
        """
        if not self._is_probing:
            self._is_probing = True
            now_ns = self._clock.now_ns()
            self._clock.at(now_ns, partial(self._on_probe, now_ns, planned_ns))

    def _on_probe(self, due_ns: int, planned_ns: int) -> None:
        self._is_probing = False
        self._record_lag(due_ns, planned_ns)

    def _on_planned_time(self, planned_ns: int, arrival: Arrival) -> None:
        if self.delay_ns:
            self.at(planned_ns, arrival)
        else:
            self._start(planned_ns, arrival)

    def _next_due_ns(self) -> int:
        due_ns = self._delayed[0][0] + self.delay_ns
        return due_ns if self._end_ns is None else min(due_ns, self._end_ns)

    def _arm_timer(self) -> None:
        due_ns = self._next_due_ns()
        if due_ns < self._timer_ns:
            self._timer_ns = due_ns
            self._clock.at(due_ns, partial(self._on_timer, due_ns))

    def _on_timer(self, timer_ns: int) -> None:
        if timer_ns != self._timer_ns:
            return
        # A probe may have added to the delay since the timer was set.
        if self._next_due_ns() <= self._clock.now_ns():
            planned_ns, _, arrival = heappop(self._delayed)
            self._timer_ns = -inf  # the arrival schedules its successor, which needs no timer yet
            self._start(planned_ns, arrival)
        self._timer_ns = inf
        if self._delayed:
            self._arm_timer()

    def _start(self, planned_ns: int, arrival: Arrival) -> None:
        self._record_lag(planned_ns + self.delay_ns, planned_ns)
        arrival(planned_ns + self.delay_ns)

    def _record_lag(self, due_ns: int, planned_ns: int) -> None:
        """Handle a timer that was due at ``due_ns``, for an arrival planned at ``planned_ns``."""
        now_ns = self._clock.now_ns()
        excess_ns = now_ns - due_ns - LAG_NS_MAX
        if excess_ns < -LAG_NS_MAX // 2:
            self._late_since_ns = None
        elif self._late_since_ns is None:
            self._late_since_ns = now_ns if excess_ns > 0 else None
        elif excess_ns > 0 and now_ns - self._late_since_ns > CATCH_UP_NS:
            self.delay_ns = max(self.delay_ns, now_ns - planned_ns - LAG_NS_MAX)
