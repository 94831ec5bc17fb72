"""A node's clocks with injected offset, drift and strobe, in real and simulated runs."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from replication.errors import ConfigError
from replication.protocol import Instant

MILLION = 1_000_000


@dataclass(frozen=True, slots=True)
class ClockFault:
    """A fault injected into a node's clocks."""

    offset_ns: int = 0  # of the wall clock; negative: behind
    drift_ppm: int = 0  # parts per million by which both clocks run fast; negative: slow
    strobe_ns: int = 0  # the offset toggles on and off at this interval; 0: always on
    # Of a sum of faults: each of them, with its number. Each strobe toggles only its own offset.
    parts: tuple[tuple[int, "ClockFault"], ...] = ()


def add_clock_faults(faults: Mapping[int, ClockFault]) -> ClockFault:
    """Return the sum of a node's active ``faults``, which are given by their numbers."""
    return ClockFault(
        offset_ns=sum(fault.offset_ns for fault in faults.values()),
        drift_ppm=sum(fault.drift_ppm for fault in faults.values()),
        strobe_ns=max((fault.strobe_ns for fault in faults.values()), default=0),
        parts=tuple(faults.items()),
    )


def require_running_clock(node: str, fault: ClockFault, base_ppm: int = 0) -> None:
    """Raise ConfigError if ``fault`` would stop a clock with the permanent drift ``base_ppm``."""
    if base_ppm + fault.drift_ppm > -MILLION:
        return
    causes = [f"fault {number}" for number, part in fault.parts if part.drift_ppm]
    if base_ppm:
        causes.append("simulation.clock")
    raise ConfigError([describe_stopped_clock(node, causes, base_ppm + fault.drift_ppm)])


def describe_stopped_clock(node: str, causes: Sequence[str], drift_ppm: int) -> str:
    """Return the error for drifts whose sum would stop a clock, or make it run backwards."""
    return (
        f"the drifts of {', '.join(causes)} add up to {drift_ppm} ppm on {node}, "
        f"which stops its clocks; expected a sum above -{MILLION}"
    )


class FaultyClock:
    """A node's monotonic and wall clocks, derived from the true time of its machine.

    Drift changes the rate of both clocks, so timeouts also fire early or late. Offset and strobe
    affect only the wall clock. Monotonic time never jumps, even across a restart: time gained or
    lost through a fault is kept. The wall clock is corrected when no drift is active, as after an
    NTP step.
    """

    __slots__ = (
        *("_fault", "_gained_ns", "_local_ns", "_base_offset_ns", "base_ppm", "_strobes"),
        *("_true_ns", "ppm", "wall_offset_ns"),
    )

    def __init__(self, wall_offset_ns: int = 0, ppm: int = 0) -> None:
        """``wall_offset_ns`` and the drift ``ppm`` are permanent; injected faults add to them."""
        self._base_offset_ns = self.wall_offset_ns = wall_offset_ns
        self.base_ppm = self.ppm = ppm
        self._true_ns = 0  # when the fault last changed
        self._local_ns = 0  # the monotonic reading then
        self._gained_ns = 0  # how much of that is due to faults
        # The true time at which each active strobe began, by its fault's number and the fault.
        self._strobes: dict[tuple[int, ClockFault], int] = {}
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
        if self._strobes:
            for (_, strobe), start_ns in self._strobes.items():
                if (true_ns - start_ns) // strobe.strobe_ns % 2:
                    wall_ns -= strobe.offset_ns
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
        """Replace the active fault from ``true_ns`` on. A strobe that continues keeps its phase."""
        assert self.base_ppm + fault.drift_ppm > -MILLION, "the clock keeps running"
        parts = fault.parts or ((0, fault),)
        self._gained_ns += (true_ns - self._true_ns) * self._fault.drift_ppm // MILLION
        self._local_ns = self.monotonic_ns_at(true_ns)
        self._true_ns = true_ns
        self.wall_offset_ns += fault.offset_ns - self._fault.offset_ns
        if not any(part.drift_ppm for _, part in parts):
            # Correct the wall clock; the monotonic clock keeps what it gained.
            self.wall_offset_ns = self._base_offset_ns + fault.offset_ns - self._gained_ns
        self.ppm = self.base_ppm + fault.drift_ppm
        self._strobes = {
            (number, part): self._strobes.get((number, part), true_ns)
            for number, part in parts
            if part.strobe_ns
        }
        self._fault = fault
