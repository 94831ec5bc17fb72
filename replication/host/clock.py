"""The clocks that a core sees: the machine's own, unless a clock fault is injected."""

import time

from replication.node.clock import ClockFault, FaultyClock
from replication.protocol import Instant

DRIFT_PPM_MAX = 200_000


class NodeClock:
    """A node's clocks. Use only on the event loop's thread."""

    __slots__ = ("_clock", "_is_accurate")

    def __init__(self) -> None:
        self._clock = FaultyClock()
        self._is_accurate = True  # both clocks equal the machine's: the fast path

    def true_ns(self) -> int:
        """Return the machine's monotonic time, which all nodes and the runner share."""
        return time.monotonic_ns()

    def now(self) -> Instant:
        """Return the time as the core sees it."""
        if self._is_accurate:
            return Instant(time.monotonic_ns(), time.time_ns())
        true_ns = time.monotonic_ns()
        shown = self._clock.instant(true_ns)
        return Instant(shown.monotonic_ns, time.time_ns() + shown.wall_ns - true_ns)

    def wall_error_ns(self) -> int:
        """Return how far the wall clock is ahead right now; negative if it is behind."""
        true_ns = time.monotonic_ns()
        return self._clock.instant(true_ns).wall_ns - true_ns

    def delay_ns(self, until_ns: int) -> int:
        """Return the true time until the monotonic clock reads ``until_ns``; 0 if already past."""
        return max(0, self._clock.when(until_ns) - time.monotonic_ns())

    def set(self, fault: ClockFault) -> None:
        true_ns = time.monotonic_ns()
        self._clock.set(true_ns, fault)
        self._is_accurate = fault == ClockFault() and self._clock.local_ns(true_ns) == true_ns


def problems(fault: ClockFault) -> list[str]:
    errors = []
    if abs(fault.drift_ppm) > DRIFT_PPM_MAX:
        errors.append(f"drift_ppm is {fault.drift_ppm}, expected at most {DRIFT_PPM_MAX}")
    if fault.strobe_ns < 0:
        errors.append("strobe must not be negative")
    return errors
