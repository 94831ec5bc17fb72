"""Rewrites a store's log with only its live data, in steps that delay no commit for long."""

import errno
import fcntl
import os
import sys
import time
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from threading import Lock

from replication.running.host.sorted_map import Extent, SortedMap
from replication.running.host.store_format import (
    FRAME_HEADER_BYTES,
    HEADER_BYTES,
    Payload,
    encode_file_header,
    encode_put_header,
    encode_space_record,
    join_parts,
    read_value,
    write_all,
    write_frame,
)

# Written between two syncs of the log: about a millisecond of work.
COMPACTION_STEP_BYTES = 256 * 1024
# The backlog from commits is spread over about this many steps.
BACKLOG_STEPS = 8
# Encoding a record takes as long as copying this many bytes.
_RECORD_COST_BYTES = 256
# Commits wait while the new log is synced, so no sync may have more than this to write.
COMPACTION_UNSYNCED_BYTES_MAX = 2 * 1024 * 1024
FREED_BYTES_PER_STEP = 1024 * 1024
FREEING_PAUSE_FACTOR = 3  # the pause after a step, divided by the duration of the step


class Compaction:
    """A compaction in progress: a new log next to the old one, filled step by step.

    It copies the live pairs while they change, and then all commits since it began. Replaying those
    is idempotent, and completes every batch of which the copy has a part. It is created on the
    thread that owns the store; everything else runs on the thread that syncs.
    """

    def __init__(
        self, path: Path, old_fd: int, numbers: Mapping[str, int], spaces: Mapping[str, SortedMap]
    ) -> None:
        self.path = path
        self.last_batch: int | None = None  # that the finished copy of the live pairs may include
        self.may_be_renamed = False  # from then on it cannot be abandoned
        self.salt = os.urandom(8)
        self.end = HEADER_BYTES
        self.synced_bytes = 0
        self.moved_extents: list[tuple[Extent, int]] = []  # with their offsets in the new log
        self._tail: deque[Payload] = deque()  # the commits made since it began
        # Each commit adds twice its size, so that no load outruns the copy.
        self._backlog_bytes = 0
        live = [(name, numbers[name], space) for name, space in spaces.items()]
        self._payloads = _chunk_live_pairs(old_fd, live)
        # With sync off, commits are written by the other thread, and one may cancel the copy.
        self._write_lock = Lock()
        self._is_cancelled = False
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o644)
        try:
            write_all(self.fd, encode_file_header(self.salt), 0)
        except OSError:
            self.abandon()
            raise

    @property
    def is_behind(self) -> bool:
        """Whether the steps would have to grow, unless they follow each other without a pause."""
        return self._backlog_bytes > BACKLOG_STEPS * COMPACTION_STEP_BYTES

    def add_commit(self, payload: Payload) -> None:
        self._tail.append(payload)
        self._backlog_bytes += 2 * len(payload.data)

    def copy_step(self) -> bool:
        """Copy some live pairs, or after them some commits; return whether the log has caught up.

        A step takes only a part of the backlog. Writes accumulate during a long step, so taking all
        of it would make each step longer than the last.
        """
        extra_end = self.end + self._backlog_bytes // BACKLOG_STEPS
        for payload in self._payloads:
            self._write(payload)
            if self.end >= extra_end:
                return False
        while self._tail and self.end < extra_end + COMPACTION_STEP_BYTES:
            self._write(self._tail.popleft())
        return not self._tail

    def copy_remaining_commits(self) -> None:
        self._raise_if_cancelled()
        while self._tail:
            self._write(self._tail.popleft())

    def _write(self, payload: Payload) -> None:
        for extent, offset in payload.extents:
            self.moved_extents.append((extent, self.end + FRAME_HEADER_BYTES + offset))
        with self._write_lock:
            self._raise_if_cancelled()
            self.end += write_frame(self.fd, self.salt, self.end, payload.data)
        self._backlog_bytes = max(0, self._backlog_bytes - len(payload.data))

    def sync(self) -> None:
        if self.synced_bytes < self.end:
            os.fsync(self.fd)
            self.synced_bytes = self.end

    def rename(self, log_path: Path) -> None:
        """Replace the old log by the copy."""
        try:
            os.rename(self.path, log_path)
        except OSError as error:
            # After any other error, POSIX guarantees that the old log is unaffected.
            self.may_be_renamed = error.errno == errno.EIO
            raise
        self.may_be_renamed = True

    def cancel(self) -> None:
        """Free the space of the copy at once. Any further attempt to write it raises OSError."""
        with self._write_lock:
            self._is_cancelled = True
            os.ftruncate(self.fd, 0)

    def _raise_if_cancelled(self) -> None:
        if self._is_cancelled:
            raise OSError(errno.ENOSPC, "a commit needed the space of the copy")

    def abandon(self) -> None:
        """Delete the copy. If that fails, the next compaction or start does it."""
        with suppress(OSError):
            os.close(self.fd)
        with suppress(OSError):
            self.path.unlink()


def require_free_space(folder_fd: int, size: int) -> None:
    """Raise OSError if a copy of ``size`` bytes would fill the disk, which nodes may share."""
    status = os.fstatvfs(folder_fd)
    free = status.f_bavail * status.f_frsize
    # Some file systems report no sizes at all.
    if status.f_blocks and free < size:
        raise OSError(errno.ENOSPC, f"the copy needs {size} bytes, and {free} are free")


def _chunk_live_pairs(old_fd: int, live: list[tuple[str, int, SortedMap]]) -> Iterator[Payload]:
    """Encode the live pairs as log payloads of at most about ``COMPACTION_STEP_BYTES``."""
    parts: list[bytes] = []
    extents: list[tuple[Extent, int]] = []
    size = 0
    for name, number, pairs in live:
        parts.append(encode_space_record(number, name))
        for key, value in pairs.scan():
            data = read_value(old_fd, value)
            parts += (encode_put_header(number, key, data), key, data)
            if isinstance(value, Extent):
                extents.append((value, len(parts) - 1))
            size += _RECORD_COST_BYTES + len(key) + len(data)
            if size >= COMPACTION_STEP_BYTES:
                yield join_parts(parts, extents)
                parts, extents, size = [], [], 0
    if parts:
        yield join_parts(parts, extents)


def free_file(descriptor: int) -> None:
    """Close a replaced log, after freeing its blocks step by step. It blocks until then.

    Freeing them at once delays every sync on the same disk in proportion to the file's size, above
    all if the file system discards blocks (TRIM). RocksDB's ``DeleteScheduler`` does the same.
    """
    # Closing frees the rest in any case.
    with suppress(OSError):
        size = os.fstat(descriptor).st_size if _is_last_reference(descriptor) else 0
        while size > FREED_BYTES_PER_STEP:
            size -= FREED_BYTES_PER_STEP
            began_s = time.monotonic()
            os.ftruncate(descriptor, size)
            time.sleep(FREEING_PAUSE_FACTOR * (time.monotonic() - began_s))
    os.close(descriptor)


def _is_last_reference(descriptor: int) -> bool:
    """Return whether the file has no name and no other reader, such as a backup in progress."""
    if sys.platform != "linux" or os.fstat(descriptor).st_nlink:
        return False
    try:
        # A write lease is refused if the file has another open descriptor (fcntl(2)).
        fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_WRLCK)
    except OSError:
        return False
    fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_UNLCK)
    return True
