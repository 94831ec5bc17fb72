"""Linux process file descriptors (pidfds), which are safe against PID reuse.

Python has these calls too, but not in builds for an old Linux, such as conda's. Requires kernel 5.3
or later.
"""

import ctypes
import os

# System call numbers, the same on all architectures that Python is built for.
_SYS_PIDFD_SEND_SIGNAL = 424
_SYS_PIDFD_OPEN = 434


def open_pidfd(pid: int) -> int:
    """Return a file descriptor for process ``pid`` that becomes readable when it exits."""
    return _syscall(_SYS_PIDFD_OPEN, pid, 0)


def send_signal(pidfd: int, number: int) -> None:
    """Send a signal to a process; raise ProcessLookupError if that has ended."""
    _syscall(_SYS_PIDFD_SEND_SIGNAL, pidfd, number, 0, 0)


def _syscall(number: int, *arguments: int) -> int:
    libc = ctypes.CDLL(None, use_errno=True)
    result = int(libc.syscall(*map(ctypes.c_long, (number, *arguments))))
    if result < 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))
    return result
