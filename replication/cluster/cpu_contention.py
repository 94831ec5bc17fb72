"""CPU contention in a run: run-queue wait of its processes, and CPU use by other processes."""

import asyncio
import os
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from replication.cluster.process import process_stat, process_state
from replication.history import MachineReport

LOOK_S = 0.1  # poll interval; a killed node's wait time since the last poll is lost
TICKS_PER_S = os.sysconf("SC_CLK_TCK")
# Fields of the first line of /proc/stat that don't count as CPU use: idle time, and time used by
# other virtual machines.
NO_WORK = ("idle", "iowait", "steal", "guest", "guest_nice")
STAT = (
    "user",
    "nice",
    "system",
    "idle",
    "iowait",
    "irq",
    "softirq",
    "steal",
    "guest",
    "guest_nice",
)


@dataclass(slots=True)
class Waits:
    """Run-queue wait time of a set of processes, excluding paused and dead ones."""

    read: Callable[[int], int | None]  # pid -> total wait in nanoseconds; None if unknown
    waited_ns: int = 0
    watched_ns: int = 0
    _last: dict[int, tuple[int, int]] = field(default_factory=dict)  # pid -> (when, waited so far)

    def look(self, now_ns: int, pids: Iterable[int]) -> None:
        """Add each process's wait time since the previous poll."""
        last, self._last = self._last, {}
        for pid in pids:
            waited_ns = self.read(pid)
            if waited_ns is None:
                continue
            self._last[pid] = now_ns, waited_ns
            if pid in last:
                then_ns, before_ns = last[pid]
                self.watched_ns += now_ns - then_ns
                self.waited_ns += waited_ns - before_ns

    @property
    def share(self) -> float | None:
        """The fraction of time spent waiting; None if the kernel does not report it."""
        return round(self.waited_ns / self.watched_ns, 4) if self.watched_ns else None


def waited_so_far(pid: int) -> int | None:
    """Return the nanoseconds that the main thread has waited for a core since it started.

    Returns None if the process is paused or gone, or if the kernel has no scheduler statistics.
    """
    try:
        ran_ns, waited_ns, _ = Path(f"/proc/{pid}/schedstat").read_text().split()
    except (OSError, ValueError):
        return None
    return None if process_state(pid) in "TtX" or ran_ns == "0" else int(waited_ns)


class Waiting:
    """Measures CPU contention for the load driver (this process) and the nodes of a cluster."""

    def __init__(
        self, nodes: Callable[[], Iterable[int]], helpers: Callable[[], Iterable[int]] = tuple
    ) -> None:
        """Both callables return PIDs of running processes that do their work on one thread.

        ``helpers`` are processes that the load driver's requests depend on.
        """
        self._pids = nodes
        self._helpers = helpers
        self._nodes = Waits(waited_so_far)
        self._driver = Waits(waited_so_far)
        self._others_share: float | None = None

    async def watch(self, until_ns: int) -> None:
        """Poll until the monotonic clock reaches ``until_ns``."""
        while True:
            now_ns = time.monotonic_ns()
            self._nodes.look(now_ns, self._pids())
            self._driver.look(now_ns, (os.getpid(), *self._helpers()))
            if now_ns >= until_ns:
                return
            await asyncio.sleep(min(LOOK_S, (until_ns - now_ns) / 1e9))

    async def watch_load(self, until_ns: int) -> None:
        """Like ``watch``, but also measure other processes' CPU use, even if cancelled early.

        The nodes must be descendants of this process.
        """
        start_ns, before_s = time.monotonic_ns(), others_s()
        try:
            await self.watch(until_ns)
        finally:
            capacity_s = (time.monotonic_ns() - start_ns) / 1e9 * (os.cpu_count() or 1)
            fraction = (others_s() - before_s) / capacity_s
            self._others_share = round(min(max(fraction, 0.0), 1.0), 4)

    def report(self) -> MachineReport:
        """Return the wait fractions of nodes and driver, and the CPU use of other processes."""
        return MachineReport(self._nodes.share, self._driver.share, self._others_share)


def others_s() -> float:
    """Return the CPU seconds used by all processes except this one and its descendants."""
    ticks = Path("/proc/stat").read_text().partition("\n")[0].split()[1:]
    busy_ticks = sum(
        int(count) for name, count in zip(STAT, ticks, strict=False) if name not in NO_WORK
    )
    return busy_ticks / TICKS_PER_S - sum(map(cpu_s, descendants(os.getpid())))


def descendants(pid: int) -> Iterator[int]:
    """Yield a process and all its descendants, parents first."""
    children: dict[int, list[int]] = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        if fields := process_stat(int(path.parent.name)):
            children.setdefault(int(fields[1]), []).append(int(path.parent.name))
    queue = deque([pid])
    while queue:
        current = queue.popleft()
        yield current
        queue.extend(sorted(children.get(current, ())))


def cpu_s(pid: int) -> float:
    """Return the CPU seconds of a process and of its exited children."""
    return sum(map(int, process_stat(pid)[11:15])) / TICKS_PER_S
