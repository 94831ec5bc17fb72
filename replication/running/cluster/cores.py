"""Gives CPU-limited nodes (``cluster.cpu_share``) their cores, and keeps those from going idle.

Such nodes sleep most of the time. A core that wakes from an idle state is slow at first, and in a
virtual machine the same work then takes up to twice the CPU time, by a varying amount. A busy loop
with the scheduling policy SCHED_IDLE prevents that, and yields to every other process.

The nodes of all clusters that run together are spread over as many cores as twice the sum of their
shares, and at least two. A pair of clusters whose load runs in slices gets a single core if its
shares are small enough, because cores change their speed independently of each other.

``python cores.py CORE...`` runs these loops until its standard input is closed.
"""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from math import ceil
from pathlib import Path
from typing import NamedTuple

CORES_MIN = 2
UTILISATION_MAX = 0.5  # of the chosen cores, so that the nodes rarely wait for each other
ONE_CORE_SHARE_MAX = 0.72  # of all paired clusters together
# Linux accepts one unprivileged change of an autogroup per interval, on the whole machine.
AUTOGROUP_INTERVAL_S = 0.1
AUTOGROUP_ATTEMPTS = 10
LOWEST_PRIORITY_NICE = 19


class CpuShares(NamedTuple):
    """The nodes of one cluster, and the share of a core that each has; 1 is no limit."""

    nodes: Sequence[str]
    share: float
    is_paired: bool = False  # its throughput is compared with that of a simultaneous cluster


class CoreAllocation(NamedTuple):
    """The cores of one cluster. Nodes without a CPU share have none."""

    by_node: Mapping[str, int]
    kept_awake: Sequence[int]


def allocate_cores(clusters: Sequence[CpuShares], usable_cores: float) -> list[CoreAllocation]:
    """Return the cores of each of the ``clusters`` that run at the same time.

    They get twice their shares, or all cores if there are too few. Cores change their speed
    independently, so small clusters of a paired measurement get the same one.
    """
    limited = [cluster for cluster in clusters if cluster.share < 1]
    if not limited:
        return [CoreAllocation({}, ()) for _ in clusters]
    total = sum(len(cluster.nodes) * cluster.share for cluster in limited)
    cores = sorted(os.sched_getaffinity(0))[: max(CORES_MIN, ceil(total / UTILISATION_MAX))]
    shares_one = all(cluster.is_paired for cluster in limited) and total < ONE_CORE_SHARE_MAX
    load = dict.fromkeys(cores[-1:] if shares_one else cores, 0.0)
    allocations = {}
    for position, cluster in sorted(enumerate(clusters), key=lambda item: -item[1].share):
        by_node = {}
        for node in cluster.nodes if cluster.share < 1 else ():
            core = by_node[node] = min(load, key=load.__getitem__)
            load[core] += cluster.share
        awake = []
        if by_node and can_keep_awake(cores, usable_cores):
            awake = sorted({*cores[:CORES_MIN], *by_node.values()})
        allocations[position] = CoreAllocation(by_node, awake)
    return [allocations[position] for position in range(len(clusters))]


def can_keep_awake(cores: Sequence[int], usable_cores: float) -> bool:
    """Return whether a CPU quota leaves room for busy loops on ``cores`` and the load generator.

    The loops count against the quota despite their priority, and would get the nodes throttled.
    """
    return usable_cores >= min(len(cores) + 1, len(os.sched_getaffinity(0)))


@contextmanager
def cores_kept_awake(cores: Sequence[int]) -> Iterator[None]:
    """Run a busy loop at the lowest priority on each of ``cores``."""
    command = [sys.executable, "-I", "-S", __file__, *map(str, cores)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True) as loops:
        try:
            yield
        finally:
            # A process needs a core to exit. On a busy machine, the loops would wait for seconds.
            _set_session_nice(loops.pid, 0)


def _set_session_nice(pid: int, nice: int) -> None:
    """Set the priority of a process's session, if the kernel divides the CPU among sessions."""
    for _ in range(AUTOGROUP_ATTEMPTS):
        try:
            Path(f"/proc/{pid}/autogroup").write_text(str(nice), encoding="ascii")
        except BlockingIOError:
            time.sleep(AUTOGROUP_INTERVAL_S)
            continue
        except OSError:
            pass  # the kernel has no autogroups
        return


def _run_busy_loops(cores: Sequence[int]) -> None:
    parent, loops = os.getpid(), []
    _set_session_nice(parent, LOWEST_PRIORITY_NICE)
    for core in cores:
        if pid := os.fork():
            loops.append(pid)
            continue
        os.sched_setaffinity(0, [core])
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
        while os.getppid() == parent:
            pass
        os._exit(0)
    sys.stdin.read()
    for pid in loops:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)


if __name__ == "__main__":
    _run_busy_loops([int(core) for core in sys.argv[1:]])
