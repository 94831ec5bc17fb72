"""A node's clocks with injected offset, drift and strobe, in real and simulated runs."""

from dataclasses import dataclass

from replication.protocol import Instant

MILLION = 1_000_000


@dataclass(frozen=True, slots=True)
class ClockFault:
    """A fault injected into a node's clocks."""

    offset_ns: int = 0  # of the wall clock; negative: behind
    drift_ppm: int = 0  # parts per million by which both clocks run fast; negative: slow
    strobe_ns: int = 0  # the offset toggles on and off at this interval; 0: always on


class FaultyClock:
    """A node's monotonic and wall clocks, derived from the true time of its machine.

    Drift changes the rate of both clocks, so timeouts also fire early or late. Offset and strobe
    affect only the wall clock. Monotonic time never jumps, even across a restart: time gained or
    lost through a fault is kept. The wall clock is corrected when no fault is active, as after an
    NTP step.
    """

    __slots__ = (
        *("_fault", "_gained_ns", "_local_ns", "_base_offset_ns", "_base_ppm", "_strobe_ns"),
        *("_true_ns", "ppm", "wall_offset_ns"),
    )

    def __init__(self, wall_offset_ns: int = 0, ppm: int = 0) -> None:
        """``wall_offset_ns`` and the drift ``ppm`` are permanent; injected faults add to them."""
        self._base_offset_ns = self.wall_offset_ns = wall_offset_ns
        self._base_ppm = self.ppm = ppm
        self._true_ns = 0  # when the fault last changed
        self._local_ns = 0  # the monotonic reading then
        self._gained_ns = 0  # how much of that is due to faults
        self._strobe_ns = 0
        self._fault = ClockFault()

    def monotonic_ns_at(self, true_ns: int) -> int:
        """Return what the node's monotonic clock reads at the real time ``true_ns``.

        ``true_ns`` must not be earlier than the last call of ``set_fault``.
        """
        elapsed_ns = true_ns - self._true_ns
        if self.ppm:
            elapsed_ns += elapsed_ns * self.ppm // MILLION
        return self._local_ns + elapsed_ns

    def instant(self, true_ns: int) -> Instant:
        """Return what the node's monotonic and wall clocks read at the real time ``true_ns``."""
        elapsed_ns = true_ns - self._true_ns
        if self.ppm:
            elapsed_ns += elapsed_ns * self.ppm // MILLION
        local_ns = self._local_ns + elapsed_ns
        wall_ns = local_ns + self.wall_offset_ns
        if self._strobe_ns and (true_ns - self._true_ns) // self._strobe_ns % 2:
            wall_ns -= self._fault.offset_ns
        return Instant(local_ns, wall_ns)

    def true_time_of(self, local_ns: int) -> int:
        """Return the earliest true time at which the monotonic clock reads ``local_ns`` or more."""
        if not self.ppm:
            return self._true_ns + local_ns - self._local_ns
        true_ns = self._true_ns + (local_ns - self._local_ns) * MILLION // (MILLION + self.ppm)
        while self.monotonic_ns_at(true_ns) < local_ns:
            true_ns += 1
        return true_ns

    def set_fault(self, true_ns: int, fault: ClockFault) -> None:
        """Replace the active fault from ``true_ns`` on."""
        self._gained_ns += (true_ns - self._true_ns) * self._fault.drift_ppm // MILLION
        self._local_ns = self.monotonic_ns_at(true_ns)
        self._true_ns = true_ns
        self.wall_offset_ns += fault.offset_ns - self._fault.offset_ns
        if not fault.drift_ppm:
            # Correct the wall clock; the monotonic clock keeps what it gained.
            self.wall_offset_ns = self._base_offset_ns + fault.offset_ns - self._gained_ns
        self.ppm = self._base_ppm + fault.drift_ppm
        self._strobe_ns = fault.strobe_ns
        self._fault = fault
