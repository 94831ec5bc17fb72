"""Lets one cluster at a time use a folder of ``replication up``.

The command takes a flock(2) on the folder before it changes anything there, and the daemon inherits
the lock. The kernel releases it when both have exited, in whatever way.
"""

import contextlib
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from replication.addons.service.control import SOCKET_FILE
from replication.addons.service.discovery import running_daemons
from replication.addons.service.state import STATE_FILE, ClusterState, read_state
from replication.errors import ConfigError

ABANDONED_TIMEOUT_S = 20.0
POLL_INTERVAL_S = 0.01


@contextlib.contextmanager
def lock_for_start(name: str, folder: Path, on_wait: Callable[[], None]) -> Iterator[int]:
    """Create and lock ``folder``, remove a stale state file, and yield the lock's descriptor.

    If a cluster is starting or stopping there, call ``on_wait`` once and wait for the outcome.
    Raises ConfigError if a cluster is up. A start that is refused leaves no new empty folder.
    """
    new_folders = [path for path in (folder, *folder.parents) if not path.exists()]
    has_waited = False
    while True:
        folder.mkdir(parents=True, exist_ok=True)
        if (lock := _try_lock(folder)) is not None:
            break
        if (folder / SOCKET_FILE).exists():
            _require_down(name, folder)
        if not has_waited:
            has_waited = True
            on_wait()
        time.sleep(POLL_INTERVAL_S)
    try:
        _wait_for_abandoned_daemons(name, folder)
        (folder / STATE_FILE).unlink(missing_ok=True)
        yield lock
    except BaseException:
        with contextlib.suppress(OSError):
            for path in new_folders:
                path.rmdir()
        raise
    finally:
        os.close(lock)


@contextlib.contextmanager
def lock_after_exit(state: ClusterState) -> Iterator[bool]:
    """Lock the folder of a daemon that has exited; yield False if it is gone or has a new cluster.

    The parent of a killed daemon holds the lock a little longer. Raises ConfigError if the lock is
    not released.
    """
    deadline = time.monotonic() + ABANDONED_TIMEOUT_S
    while (lock := _try_lock(state.folder)) is None:
        stored = read_state(state.folder)
        if stored is None or stored.supervisor_pid != state.supervisor_pid:
            yield False
            return
        if time.monotonic() >= deadline:
            raise ConfigError([f"{state.name} has not stopped yet; repeat the command"])
        time.sleep(POLL_INTERVAL_S)
    try:
        yield True
    finally:
        os.close(lock)


def _try_lock(folder: Path) -> int | None:
    """Return a descriptor that holds the lock; None if ``folder`` is locked or does not exist."""
    import fcntl  # not at the top, because other platforms import this module too

    try:
        descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    except FileNotFoundError:
        return None
    with contextlib.suppress(BlockingIOError, FileNotFoundError):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        # The previous holder may have removed the folder in the meantime.
        if os.path.samestat(os.fstat(descriptor), folder.stat()):
            return descriptor
    os.close(descriptor)
    return None


def _require_down(name: str, folder: Path) -> None:
    state = read_state(folder)
    if state is not None and state.is_alive:
        hint = f"stop it first: replication down {state.command_options}"
        raise ConfigError([f"{name} is already up (backend {state.backend}); {hint}"])


def _wait_for_abandoned_daemons(name: str, folder: Path) -> None:
    """Wait for the exit of a daemon whose ``folder`` was deleted, since it cleans up that path."""
    deadline = time.monotonic() + ABANDONED_TIMEOUT_S
    while pids := [pid for pid, used in running_daemons() if used == folder]:
        if time.monotonic() >= deadline:
            problem = f"an earlier daemon of {name} is still running without its files"
            raise ConfigError([f"{problem}; stop it: kill {pids[0]}"])
        time.sleep(POLL_INTERVAL_S)
