"""Ensures that a node process does not outlive its launcher."""

import asyncio
import os
import signal
import stat
import sys
from collections.abc import Callable

from replication.errors import ConfigError

_PR_SET_PDEATHSIG = 1


def die_with_launcher() -> None:
    """Have the kernel kill this process when the thread that started it ends. Linux only.

    It works on a stopped process too, which could not notice the end of its stdin.
    """
    if sys.platform != "linux":
        return
    import ctypes

    launcher = os.getppid()
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "prctl(PR_SET_PDEATHSIG)")
    if os.getppid() != launcher:
        # The launcher died before prctl. (If it died even earlier, stdin is at end of file.)
        os.kill(os.getpid(), signal.SIGKILL)


def watch_stdin(loop: asyncio.AbstractEventLoop, on_eof: Callable[[], None]) -> None:
    """Run the callback once when stdin, a pipe from the launcher, reaches end of file.

    Raises ConfigError if stdin is not a pipe: the launcher's exit would go unnoticed.
    """
    descriptor = sys.stdin.fileno() if sys.stdin is not None else -1
    mode = os.fstat(descriptor).st_mode if descriptor >= 0 else 0
    if not (stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)):
        raise ConfigError(["stdin must be a pipe from the launcher"])

    def readable() -> None:
        if not os.read(descriptor, 4096):
            loop.remove_reader(descriptor)
            on_eof()

    loop.add_reader(descriptor, readable)
