"""The simulated hardware; the defaults resemble node processes on one machine.

These parameters describe the environment, not a protocol: delays (four distributions, in integer
nanoseconds), disks, processors and clocks.
"""

from collections.abc import Callable
from dataclasses import dataclass
from math import exp, log
from random import Random
from typing import TypeAlias

from replication.protocol import MILLISECOND_NS

Sampler: TypeAlias = Callable[[], int]


@dataclass(frozen=True, slots=True)
class Constant:
    """A fixed delay."""

    value_ns: int

    def sampler(self, rng: Random) -> Sampler:
        """Return a function that draws once per call; this one draws nothing from ``rng``."""
        value_ns = self.value_ns
        return lambda: value_ns


@dataclass(frozen=True, slots=True)
class Uniform:
    """A delay distributed uniformly between the bounds, both inclusive."""

    low_ns: int
    high_ns: int

    def sampler(self, rng: Random) -> Sampler:
        low_ns, width, draw = self.low_ns, self.high_ns - self.low_ns + 1, rng.random
        return lambda: low_ns + int(draw() * width)


@dataclass(frozen=True, slots=True)
class Exponential:
    """A minimum plus an exponential wait, as in the queue of a lightly loaded switch."""

    floor_ns: int
    mean_extra_ns: int

    def sampler(self, rng: Random) -> Sampler:
        floor_ns, mean, draw = self.floor_ns, self.mean_extra_ns, rng.random
        return lambda: floor_ns + int(-mean * log(1.0 - draw()))


@dataclass(frozen=True, slots=True)
class Lognormal:
    """A delay with a long tail, as of disks and of networks with many hops.

    p99 is median times e^(2.33 sigma): sigma 0.3 gives 2.0, sigma 0.5 gives 3.2.
    """

    median_ns: int
    sigma: float

    def sampler(self, rng: Random) -> Sampler:
        median_ns, sigma, draw = self.median_ns, self.sigma, rng.gauss
        return lambda: int(median_ns * exp(draw(0.0, sigma)))


Delay: TypeAlias = Constant | Uniform | Exponential | Lognormal


MICROSECOND_NS = 1_000


@dataclass(frozen=True, slots=True)
class NetworkSettings:
    """The simulated network. Delays are one way; links are FIFO unless ``reorder`` is set.

    ``loss``, ``duplicate`` and ``reorder`` are probabilities per message between nodes and apply
    throughout the run, in addition to the link faults of the plan. A reordered message is held back
    by up to ``reorder_hold_ns`` while later ones pass. When a node restarts, the fraction
    ``replay`` of the last messages to it is delivered again. ``bandwidth_bytes_per_second`` is per
    link, 0 for no limit. Delays between regions come from the plan. ``count_bytes`` measures
    message sizes for the history; without it bytes are reported as 0.
    """

    within: Delay = Exponential(90 * MICROSECOND_NS, 40 * MICROSECOND_NS)
    clients: Delay = Exponential(120 * MICROSECOND_NS, 60 * MICROSECOND_NS)
    loss: float = 0.0
    duplicate: float = 0.0
    reorder: float = 0.0
    reorder_hold_ns: int = 5 * MILLISECOND_NS
    replay: float = 0.0
    bandwidth_bytes_per_second: int = 0
    count_bytes: bool = True


@dataclass(frozen=True, slots=True)
class DiskSettings:
    """``commit`` is how long one sync takes, however much it covers (group commit).

    With ``sync`` off nothing waits for the disk, and losing power loses what the operating system
    had not written back by itself, which it does after ``write_back_ns``.
    """

    commit: Delay = Lognormal(500 * MICROSECOND_NS, 0.35)
    sync: bool = True
    write_back_ns: int = 5_000 * MILLISECOND_NS


@dataclass(frozen=True, slots=True)
class ProcessorSettings:
    """The CPU cost on a node's single thread: per event loop turn, peer message and request.

    A turn begins ``turn_ns`` after its first input arrives and handles all inputs received by then.
    Its effects are emitted when it ends, and new inputs wait until then, so a node saturates at a
    request rate of ``1 / request_ns``. ``requests_max`` bounds the operations accepted but not yet
    answered, ``messages_max`` the frames waiting for a turn. Peers close a connection that accepts
    no data for ``stall_ns``, and connect to a started or restarted process within ``reconnect_ns``;
    messages sent in between are lost.
    """

    turn_ns: int = 100 * MICROSECOND_NS
    message_ns: int = 10 * MICROSECOND_NS
    request_ns: int = 150 * MICROSECOND_NS
    requests_max: int = 8192
    messages_max: int = 16_384
    stall_ns: int = 500 * MILLISECOND_NS
    reconnect_ns: int = 80 * MILLISECOND_NS
    start_ns: int = 350 * MILLISECOND_NS  # from exec to serving, of a restarted process
    start_jitter_ns: int = 100 * MILLISECOND_NS
    start_spread_ns: int = 5 * MILLISECOND_NS  # all members start within this interval


@dataclass(frozen=True, slots=True)
class ClockSettings:
    """Every node draws its wall clock's offset and its drift uniformly within these bounds."""

    offset_ns_max: int = 0
    drift_ppm_max: int = 0


@dataclass(frozen=True, slots=True)
class SimulationSettings:
    network: NetworkSettings = NetworkSettings()
    disk: DiskSettings = DiskSettings()
    processor: ProcessorSettings = ProcessorSettings()
    clock: ClockSettings = ClockSettings()
