"""Frees the shared memory of a database server that is killed and cannot free it itself.

Files in /dev/shm and System V segments outlive their processes. With namespaces, a server gets its
own /dev/shm and its own IPC namespace, which the kernel frees when the last process has exited.
Otherwise the server must not use /dev/shm, and its System V segments are removed after its exit.
"""

import contextlib
import ctypes
from collections.abc import Collection
from functools import cache
from pathlib import Path

from replication.addons.engines.sandbox.namespaces import command_succeeds, supports_namespaces

SHARED_MEMORY_FOLDER = Path("/dev/shm")
SEGMENT_TABLE = Path("/proc/sysvipc/shm")
IPC_RMID = 0  # the command of shmctl(2) that removes a segment
# Each program replaces itself with the next, so the prefix adds no process.
PRIVATE_SHARED_MEMORY_PREFIX = (
    *("unshare", "--user", "--map-root-user", "--ipc", "--mount", "sh", "-c"),
    *(f'mount -t tmpfs shm {SHARED_MEMORY_FOLDER} && exec "$@"', "sh"),
)


@cache
def _supports_private_shared_memory() -> bool:
    return command_succeeds(*PRIVATE_SHARED_MEMORY_PREFIX, "true")


def private_shared_memory_prefix(*needed_paths: Path) -> tuple[str, ...]:
    """Return the command prefix that gives a program its own shared memory.

    The prefix is empty if the machine does not allow that, or if the new /dev/shm would hide one of
    the ``needed_paths``.
    """
    hidden = SHARED_MEMORY_FOLDER.resolve()
    if any(path.resolve().is_relative_to(hidden) for path in needed_paths):
        return ()
    is_supported = supports_namespaces() and _supports_private_shared_memory()
    return PRIVATE_SHARED_MEMORY_PREFIX if is_supported else ()


def segments_created_by(pids: Collection[int], since_unix_s: float) -> list[int]:
    """Return the ids of the System V segments that ``pids`` have created since a given time.

    The time excludes the segments of earlier processes that had the same ids.
    """
    segments = []
    with contextlib.suppress(FileNotFoundError), SEGMENT_TABLE.open() as table:
        columns = next(table).split()
        for line in table:
            row = dict(zip(columns, map(int, line.split()), strict=True))
            # The kernel's clock counts whole seconds and may be a tick behind.
            if row["cpid"] in pids and row["ctime"] >= int(since_unix_s) - 1:
                segments.append(row["shmid"])
    return segments


def remove_segments_created_by(pids: Collection[int], since_unix_s: float) -> None:
    """Remove the segments that ``segments_created_by`` finds, once no process has them attached."""
    for segment in segments_created_by(pids, since_unix_s):
        ctypes.CDLL(None).shmctl(segment, IPC_RMID, None)
