"""Measures how long a run's processes wait for a CPU, and how busy other programs are.

``nice`` on other programs helps little, because Linux first divides CPU time among sessions, and
each node has its own. A load that is meant to saturate the machine is not judged by its waits,
except in the first step of a search. The waits of a database's many threads cannot be summed
meaningfully, so only those of the load generator count for a database.
"""

import asyncio
import os
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from replication.history import MachineReport
from replication.running.host.procfs import process_state
from replication.util.cgroups import cpu_quota
from replication.util.portability import usable_cores

POLL_INTERVAL_S = 0.1  # poll interval; a killed node's wait time since the last poll is lost
# The other times of a core are idle time, and time used by other virtual machines.
BUSY_FIELDS = ("user", "nice", "system", "irq", "softirq")
IDLE_FIELDS = ("idle", "iowait")


@dataclass(slots=True)
class CpuWaitTracker:
    """Accumulates the time that processes wait for a CPU core, unless they are paused or dead."""

    read_wait_ns: Callable[[int], int | None]  # pid -> total wait in nanoseconds; None if unknown
    waited_ns: int = 0
    observed_ns: int = 0
    # By PID: the time of the sample, and the total wait until then.
    _last_samples: dict[int, tuple[int, int]] = field(default_factory=dict)

    def add_sample(self, now_ns: int, pids: Iterable[int]) -> None:
        """Add the time that each process has waited for a CPU since the previous sample."""
        last, self._last_samples = self._last_samples, {}
        for pid in pids:
            waited_ns = self.read_wait_ns(pid)
            if waited_ns is None:
                continue
            self._last_samples[pid] = now_ns, waited_ns
            if pid in last:
                then_ns, before_ns = last[pid]
                self.observed_ns += now_ns - then_ns
                self.waited_ns += waited_ns - before_ns

    @property
    def wait_fraction(self) -> float | None:
        """The fraction of time spent waiting; None if the kernel has no scheduler statistics."""
        return self.waited_ns / self.observed_ns if self.observed_ns else None


def run_queue_wait_ns(pid: int) -> int | None:
    """Return the nanoseconds that the main thread has waited for a core since it started.

    Returns None if the process is paused or gone, or if the kernel has no scheduler statistics.
    """
    try:
        ran_ns, waited_ns, _ = Path(f"/proc/{pid}/schedstat").read_text().split()
    except (OSError, ValueError):
        return None
    return None if process_state(pid) in "TtX" or ran_ns == "0" else int(waited_ns)


class CpuContentionMonitor:
    """Measures CPU contention for the load generator (this process) and the nodes of a cluster."""

    def __init__(
        self, nodes: Callable[[], Iterable[int]], helpers: Callable[[], Iterable[int]] = tuple
    ) -> None:
        """Create a monitor for the processes whose PIDs ``nodes`` and ``helpers`` return.

        ``nodes`` lists the cluster's nodes. ``helpers`` lists other processes that client requests
        pass through, such as a proxy. Each process must be running and do its work on one thread.
        """
        self._node_pids = nodes
        self._helper_pids = helpers
        self._node_wait = CpuWaitTracker(run_queue_wait_ns)
        self._driver_wait = CpuWaitTracker(run_queue_wait_ns)
        self._other_cpu_fraction: float | None = None

    async def poll_until(self, until_ns: int) -> None:
        """Sample CPU wait times periodically until the monotonic clock reaches ``until_ns``."""
        while True:
            now_ns = time.monotonic_ns()
            self._node_wait.add_sample(now_ns, self._node_pids())
            self._driver_wait.add_sample(now_ns, (os.getpid(), *self._helper_pids()))
            if now_ns >= until_ns:
                return
            await asyncio.sleep(min(POLL_INTERVAL_S, (until_ns - now_ns) / 1e9))

    async def measure_until(self, until_ns: int) -> None:
        """Sample CPU wait times until ``until_ns``, and measure other programs' CPU use.

        The CPU use is recorded even if the call is cancelled. The nodes must be descendants of this
        process.
        """
        start_ns, before_s = time.monotonic_ns(), other_programs_use_s()
        try:
            await self.poll_until(until_ns)
        finally:
            elapsed_s = (time.monotonic_ns() - start_ns) / 1e9
            readings = zip(before_s, other_programs_use_s(), strict=False)
            fraction = max(after - before for before, after in readings) / elapsed_s
            self._other_cpu_fraction = min(max(fraction, 0.0), 1.0)

    def report(self) -> MachineReport:
        """Return the fractions of time that nodes and driver waited, and that others used."""
        return MachineReport(
            self._node_wait.wait_fraction, self._driver_wait.wait_fraction, self._other_cpu_fraction
        )


def other_programs_use_s() -> list[float]:
    """Return the CPU time of all processes but this one and its descendants, for each CPU limit.

    The limits are the affinity and any quota. A time is divided by the cores of its limit.
    """
    own_s = sum(map(process_cpu_s, process_tree(os.getpid())))
    busy_s = _core_times_s(BUSY_FIELDS)
    uses_s = [(sum(busy_s) - own_s) / max(len(busy_s), 1)]
    if (quota_s := quota_use_s()) is not None:
        uses_s.append(quota_s - own_s / usable_cores())
    return uses_s


def idle_core_s() -> float:
    """Return the mean time for which the cores that this process may use have been idle."""
    idle_s = _core_times_s(IDLE_FIELDS)
    return sum(idle_s) / max(len(idle_s), 1)


def quota_use_s() -> float | None:
    """Return the CPU time of this process's cgroup divided by its quota; None if none limits it.

    The cores of a throttled cgroup are idle, so ``idle_core_s`` does not show this limit.
    """
    quota = cpu_quota()
    if quota is None or quota.cores > usable_cores() or (used_s := quota.used_s()) is None:
        return None
    return used_s / quota.cores


def _core_times_s(fields: Sequence[str]) -> list[float]:
    """Return the sum of these CPU times for each core that this process may use."""
    usable = os.sched_getaffinity(0)
    cores = (times for core, times in enumerate(psutil.cpu_times(percpu=True)) if core in usable)
    return [sum(getattr(times, name) for name in fields) for times in cores]


def process_tree(pid: int) -> list[int]:
    """Return a process and all its descendants, parents first."""
    try:
        return [pid, *(child.pid for child in psutil.Process(pid).children(recursive=True))]
    except psutil.NoSuchProcess:
        return [pid]


def process_cpu_s(pid: int) -> float:
    """Return the CPU seconds of a process and of its exited children; 0 if it is gone."""
    try:
        times = psutil.Process(pid).cpu_times()
    except psutil.NoSuchProcess:
        return 0.0
    return times.user + times.system + times.children_user + times.children_system
