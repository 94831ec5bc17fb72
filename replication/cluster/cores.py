"""Keeps the cores of CPU-limited nodes from going idle (``cluster.cpu_share``).

Such nodes sleep most of the time. A core that wakes from an idle state is slow at first, and in a
virtual machine the same work then takes up to twice the CPU time, by a varying amount. A busy loop
with the scheduling policy SCHED_IDLE prevents that, and yields to every other process.

``python cores.py CORE...`` runs these loops until its standard input is closed.
"""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import cycle
from math import ceil
from pathlib import Path

CORES_MIN = 2
UTILISATION_MAX = 0.5  # of the chosen cores, so that the nodes rarely wait for each other
ONE_CORE_SHARE_MAX = 0.36  # of one cluster, so that the other of a pair fits on that core too
# Linux accepts one unprivileged change of an autogroup per interval, on the whole machine.
AUTOGROUP_INTERVAL_S = 0.1
AUTOGROUP_ATTEMPTS = 10
LOWEST_PRIORITY_NICE = 19


def choose_cores(total_share: float) -> list[int]:
    """Return the cores for nodes whose shares add up to ``total_share``, or all if too few."""
    return sorted(os.sched_getaffinity(0))[: max(CORES_MIN, ceil(total_share / UTILISATION_MAX))]


def assign_cores(nodes: Sequence[str], share: float, prefers_one_core: bool) -> dict[str, int]:
    """Return the core of each node.

    Cores change their speed independently, so the nodes of a paired measurement prefer the same.
    """
    cores = choose_cores(len(nodes) * share)
    if prefers_one_core and len(nodes) * share < ONE_CORE_SHARE_MAX:
        cores = cores[-1:]
    return dict(zip(nodes, cycle(cores), strict=False))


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
