"""Loopback ports that a test binds later."""

import atexit
from collections import deque

from replication.addons.engines.sandbox.relay import bind_socket

RESERVED_MAX = 64
_reservations = deque()


def free_port() -> int:
    """Return a port that is not assigned to another socket until ``RESERVED_MAX`` calls later.

    The reserving socket never listens, so a socket with SO_REUSEADDR can bind the port too.
    """
    _release(keep=RESERVED_MAX)
    _reservations.append(bind_socket("127.0.0.1", 0))
    return int(_reservations[-1].getsockname()[1])


@atexit.register
def _release(keep: int = 0) -> None:
    while len(_reservations) > keep:
        _reservations.popleft().close()
