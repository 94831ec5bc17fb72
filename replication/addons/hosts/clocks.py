"""Estimates the offset of another machine's clocks, with a bound on the error.

The other machine reads its clock at some moment between a request and its reply. Assuming the
middle is wrong by at most half of the round trip (Cristian, "Probabilistic clock synchronization",
Distributed Computing 3, 1989), so the fastest of several exchanges is used.
"""

import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from replication.protocol import Instant
from replication.running.host.timers import read_clocks

EXCHANGES_MIN = 3  # the first one may have to connect
MEASUREMENT_NS = 30_000_000  # further exchanges are made until this time has passed


@dataclass(frozen=True, slots=True)
class ClockOffset:
    """By how much another machine's clocks are ahead, give or take ``uncertainty_ns``."""

    monotonic_ns: int
    wall_ns: int
    uncertainty_ns: int


def offset_from_exchange(sent: Instant, remote: Instant, received_ns: int) -> ClockOffset:
    """Return the offset for a reading ``remote`` between ``sent`` and ``received_ns``."""
    half_ns = (received_ns - sent.monotonic_ns + 1) // 2
    return ClockOffset(
        remote.monotonic_ns - sent.monotonic_ns - half_ns,
        remote.wall_ns - sent.wall_ns - half_ns,
        half_ns,
    )


async def measure_offset(read_remote: Callable[[], Awaitable[Instant]]) -> ClockOffset:
    """Return the most precise offset that several calls of ``read_remote`` give."""
    offsets: list[ClockOffset] = []
    end_ns = time.monotonic_ns() + MEASUREMENT_NS
    while len(offsets) < EXCHANGES_MIN or time.monotonic_ns() < end_ns:
        sent = read_clocks()
        offsets.append(offset_from_exchange(sent, await read_remote(), time.monotonic_ns()))
    return min(offsets, key=lambda offset: offset.uncertainty_ns)


def offset_during_run(measured: Sequence[ClockOffset]) -> ClockOffset:
    """Return an offset whose uncertainty covers all measurements, and so the drift between them.

    The wall clock's offset is the first one, since the nodes were started with it.
    """
    low_ns = min(offset.monotonic_ns - offset.uncertainty_ns for offset in measured)
    high_ns = max(offset.monotonic_ns + offset.uncertainty_ns for offset in measured)
    wall_ns = measured[0].wall_ns
    wall_error_ns = max(abs(each.wall_ns - wall_ns) + each.uncertainty_ns for each in measured)
    uncertainty_ns = max((high_ns - low_ns + 1) // 2, wall_error_ns)
    return ClockOffset((low_ns + high_ns) // 2, wall_ns, uncertainty_ns)
