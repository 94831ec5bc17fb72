"""The clocks that a core sees: the machine's own, unless a clock fault is injected."""

import time

from replication.node.clock import ClockFault, FaultyClock
from replication.node.link_faults import FAULT_NS_MAX
from replication.protocol import Instant

DRIFT_PPM_MAX = 200_000


class NodeClock:
    """A node's monotonic and wall clocks, with injected faults. Use on the event loop only."""

    __slots__ = ("_clock", "_correction_ns", "_is_accurate", "_read_ns")

    def __init__(self, wall_correction_ns: int = 0) -> None:
        """``wall_correction_ns`` cancels the offset of this machine's clock from the run's."""
        self._correction_ns = wall_correction_ns
        self._clock = FaultyClock()
        self._is_accurate = True  # both clocks equal the machine's: the fast path
        self._read_ns = 0  # the true time of the last reading or change

    def true_ns(self) -> int:
        return time.monotonic_ns()

    def monotonic_ns(self) -> int:
        """Return the monotonic part of ``now``."""
        true_ns = self._read_ns = time.monotonic_ns()
        return true_ns if self._is_accurate else self._clock.monotonic_ns_at(true_ns)

    def now(self) -> Instant:
        """Return the node's monotonic and wall-clock time, including injected clock faults."""
        true_ns, wall_ns = time.monotonic_ns(), time.time_ns() + self._correction_ns
        self._read_ns = true_ns
        if self._is_accurate:
            return Instant(true_ns, wall_ns)
        shown = self._clock.instant(true_ns)
        return Instant(shown.monotonic_ns, wall_ns + shown.wall_ns - true_ns)

    def wall_error_ns(self) -> int:
        """Return how many ns the node's wall clock is ahead of real time; negative if behind."""
        true_ns = time.monotonic_ns()
        return self._clock.instant(true_ns).wall_ns - true_ns

    def delay_ns(self, until_ns: int) -> int:
        """Return the real ns until the node's drifting clock reads ``until_ns``, at least 0."""
        return max(0, self._clock.true_time_of(until_ns) - time.monotonic_ns())

    def set_fault(self, fault: ClockFault, since_ns: int | None = None) -> None:
        """Replace the fault from the true time ``since_ns`` on, by default from now on.

        It never begins before the last reading, or the monotonic clock could go back.
        """
        true_ns = time.monotonic_ns()
        if since_ns is not None:
            true_ns = min(max(since_ns, self._read_ns), true_ns)
        self._read_ns = true_ns
        self._clock.set_fault(true_ns, fault)
        self._is_accurate = (
            fault == ClockFault() and self._clock.monotonic_ns_at(true_ns) == true_ns
        )


def validate_clock_fault(fault: ClockFault) -> list[str]:
    errors = []
    if abs(fault.drift_ppm) > DRIFT_PPM_MAX:
        errors.append(
            f"drift_ppm is {fault.drift_ppm}, expected -{DRIFT_PPM_MAX} to {DRIFT_PPM_MAX}"
        )
    if abs(fault.offset_ns) > FAULT_NS_MAX:
        errors.append(f"offset_ns is {fault.offset_ns}, expected -{FAULT_NS_MAX} to {FAULT_NS_MAX}")
    if fault.strobe_ns < 0:
        errors.append("the strobe interval of a clock fault must not be negative")
    return errors
