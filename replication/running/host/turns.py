"""Decides when a node's next turn begins, so that the inputs which have arrived share one sync.

grpc.aio hands over one message of a stream at a time, each through another thread, and cannot tell
whether more are buffered. A message that comes directly after a turn or after another message has
probably been waiting. The turn is then postponed until the stream has been quiet for a moment.
An idle node, or a client with one operation in flight, never causes such a wait.
"""

import asyncio
from collections.abc import Callable
from time import monotonic_ns, process_time_ns

from replication.node.cpu_limit import CpuLimit
from replication.running.host.timers import TimerfdClock

QUIET_NS = 300_000  # gRPC hands over a buffered message sooner than this
POSTPONEMENT_NS_MAX = 4_000_000
SMOOTHING = 8  # each turn has this fraction of the weight in the means
# A message causes up to five turns in the cluster: at this node, at its peers, and for their
# answers. At a node that is always busy, messages should be three times as far apart.
TURNS_PER_SEND_INTERVAL = 15
SEND_INTERVAL_NS_MAX = 15_000_000
SMALL_CPU_SHARE = 0.2  # below it, that limit grows in proportion


class TurnScheduler:
    """Calls ``run_turn`` soon after an input, within the node's CPU share."""

    def __init__(self, run_turn: Callable[[], None]) -> None:
        self._run_turn = run_turn
        self._loop = asyncio.get_running_loop()
        self._timers = TimerfdClock()
        self.cpu_limit: CpuLimit | None = None
        self.is_scheduled = False
        self._scheduled_ns = 0
        self._active_ns = 0  # the end of the last turn, or the last message of a stream
        self._quiet_ns = 0  # no turn begins earlier
        self._turn_end_ns = 0
        self._mean_turn_ns = 0
        self._mean_period_ns = 0  # from the end of one turn to the end of the next

    @property
    def send_interval_ns(self) -> int:
        """The interval below which the messages of a stream cost more than they save in latency."""
        share = 1 if self.cpu_limit is None else self.cpu_limit.share
        turn_ns = self._mean_turn_ns / share
        utilisation = min(1, turn_ns / max(1, self._mean_period_ns))
        limit_ns = SEND_INTERVAL_NS_MAX * max(1, SMALL_CPU_SHARE / share)
        return int(min(TURNS_PER_SEND_INTERVAL * turn_ns * utilisation, limit_ns))

    def cpu_wait_s(self) -> float:
        """Return how long further work has to wait because of the CPU limit, if there is one."""
        if self.cpu_limit is None:
            return 0
        # Event loops round to whole milliseconds; the rest is left for the next wait.
        return self.cpu_limit.wait_ns(monotonic_ns(), process_time_ns()) // 1_000_000 / 1000

    def schedule(self) -> None:
        """Ensure that a turn follows."""
        if self.is_scheduled:
            return
        self.is_scheduled = True
        self._scheduled_ns = self._timers.now_ns()
        if wait_s := self.cpu_wait_s():
            self._loop.call_later(wait_s, self._begin_turn)
        else:
            self._loop.call_soon(self._begin_turn)

    def on_stream_message(self) -> None:
        """Note a message from a stream that has other operations in flight."""
        now_ns = self._timers.now_ns()
        if now_ns - self._active_ns < QUIET_NS:
            self._quiet_ns = now_ns + QUIET_NS
        self._active_ns = now_ns

    def close(self) -> None:
        self._timers.close()

    def _begin_turn(self) -> None:
        begin_ns = self._timers.now_ns()
        if begin_ns < self._quiet_ns <= self._scheduled_ns + POSTPONEMENT_NS_MAX:
            self._timers.at(self._quiet_ns, self._begin_turn)
            return
        self.is_scheduled = False
        self._run_turn()
        end_ns = self._timers.now_ns()
        self._mean_turn_ns += (end_ns - begin_ns - self._mean_turn_ns) // SMOOTHING
        self._mean_period_ns += (end_ns - self._turn_end_ns - self._mean_period_ns) // SMOOTHING
        self._active_ns = self._turn_end_ns = end_ns
