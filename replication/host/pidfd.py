"""Linux process file descriptors (pidfds), which are safe against PID reuse.

Python has these calls too, but not in builds for an old Linux, such as conda's. Requires kernel 5.3
or later.
"""

import ctypes
import os

# System call numbers, the same on all architectures that Python is built for.
_SEND_SIGNAL = 424
_OPEN = 434


def open_pidfd(pid: int) -> int:
    """Return a pidfd of a process; it becomes readable when the process has exited."""
    return _call(_OPEN, pid, 0)


def send_signal(pidfd: int, number: int) -> None:
    """Send a signal to a process; raise ProcessLookupError if that has ended."""
    _call(_SEND_SIGNAL, pidfd, number, 0, 0)


def _call(number: int, *arguments: int) -> int:
    libc = ctypes.CDLL(None, use_errno=True)
    result = int(libc.syscall(*map(ctypes.c_long, (number, *arguments))))
    if result < 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))
    return result
