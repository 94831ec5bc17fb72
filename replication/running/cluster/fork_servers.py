"""Keeps fork servers for later clusters, because their imports are most of a cluster's start."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path

from replication.running.cluster.process import ForkServerProcess

# By backend; None outside ``keeping_fork_servers``.
_idle: ContextVar[dict[str, ForkServerProcess] | None] = ContextVar("idle", default=None)


@contextmanager
def keeping_fork_servers() -> Iterator[None]:
    """Let the clusters of the ``with`` block, which share one event loop, reuse fork servers."""
    idle: dict[str, ForkServerProcess] = {}
    token = _idle.set(idle)
    try:
        yield
    finally:
        _idle.reset(token)
        for server in idle.values():
            server.close()


@contextmanager
def open_fork_server(backend: str, folder: Path, is_temporary: bool) -> Iterator[ForkServerProcess]:
    """Yield a fork server for the nodes in ``folder``. Those left at the end are killed."""
    idle = None if is_temporary else _idle.get()
    server = idle.pop(backend, None) if idle else None
    if server and not server.is_idle:
        server.close()
        server = None
    server = server or ForkServerProcess(backend, folder, is_temporary)
    server.folder = folder
    try:
        yield server
    finally:
        if idle is not None and backend not in idle and server.is_idle:
            idle[backend] = server
        else:
            server.close()
