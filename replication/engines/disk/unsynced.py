"""Undo records for the file data and directory changes that a power loss discards."""

import errno
import os
import shutil
import tempfile
from pathlib import Path
from random import Random
from typing import NamedTuple

from replication.engines.disk.fuse import BLOCK

PART = 0.5  # probability that a torn write loses a given block


class Data:
    """The durable state of one file, where it differs from what was written.

    The durable file has data up to some offset, and zeros from there to its end. Sizes are in the
    journal, so they may become durable before the data does.
    """

    def __init__(self, descriptor: int, now_s: float) -> None:
        """Start tracking a file that has not changed since its last sync."""
        self.since_s = now_s
        self.written = 0  # bytes
        self._emptied = False
        self.replaces = False  # if it replaces older contents, it is written before the journal
        self._descriptor = descriptor
        self._blocks: dict[int, bytes] = {}  # durable contents of the changed blocks
        self._data = self._size = os.fstat(descriptor).st_size
        self._next = self._data, self._size  # data end and size after the next journal commit

    def keep(self, start: int, end: int) -> None:
        """Save the blocks that are about to change; ``end`` may lie beyond the end of the file."""
        for block in range(start // BLOCK, -(-min(end, self._data) // BLOCK)):
            if block not in self._blocks:
                self._blocks[block] = os.pread(self._descriptor, BLOCK, block * BLOCK)

    def resize(self, size: int) -> None:
        """Record that the file is about to be truncated or extended."""
        end = -(-size // BLOCK) * BLOCK
        if end < self._data and _is_hole(self._descriptor, end):
            # Logs are often preallocated, and truncated when they are reopened.
            zeros = dict.fromkeys(range(end // BLOCK, -(-self._data // BLOCK)), bytes(BLOCK))
            self._blocks = zeros | self._blocks
        self.keep(size, self._data)
        self._next = min(self._next[0], size), size
        self._emptied |= size == 0

    def closed(self) -> None:
        """Record a close: a file that was truncated to zero now counts as a replacement."""
        self.replaces |= self._emptied

    def allocate(self, end: int) -> None:
        """Record that the file is extended with zeros to at least ``end``."""
        self._next = self._next[0], max(self._next[1], end)

    def journaled(self) -> None:
        """Record a journal commit, which makes the sizes durable."""
        self._data, self._size = self._next
        for block in [number for number in self._blocks if number * BLOCK >= self._data]:
            del self._blocks[block]

    def take_back(self, torn: Random | None) -> None:
        """Restore the durable state; ``torn`` randomly picks unsynced data that survives."""
        data, appended = self._data, os.fstat(self._descriptor).st_size - self._data
        for block, original in self._blocks.items():
            # Truncated blocks are always restored, never torn.
            is_whole = (block + 1) * BLOCK > self._next[0]
            if torn is None or is_whole or torn.random() < PART:
                os.pwrite(self._descriptor, original, block * BLOCK)
        if torn is not None and appended > 0:
            data += torn.randint(0, appended)
        os.ftruncate(self._descriptor, data)
        os.ftruncate(self._descriptor, max(data, self._size))


def _is_hole(descriptor: int, start: int) -> bool:
    """Return whether the file has no data from ``start`` to its end."""
    try:
        os.lseek(descriptor, start, os.SEEK_DATA)
    except OSError as error:
        return error.errno == errno.ENXIO
    return False


class Folder:
    """A folder held by descriptor, so that it stays valid across renames."""

    __slots__ = ("descriptor",)

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor


class Move(NamedTuple):
    """Undo record for a rename, or for a creation if there is no ``old_folder``."""

    folder: Folder
    name: bytes
    old_folder: Folder | None = None
    old_name: bytes = b""


class Names:
    """The directory changes not yet committed to the journal, oldest first."""

    def __init__(self, place: Path) -> None:
        """``place`` is a folder on the same file system, in which deleted files are kept."""
        self._kept = Path(tempfile.mkdtemp(prefix=".deleted-", dir=place))
        self._deleted = Folder(os.open(self._kept, os.O_PATH | os.O_CLOEXEC))
        self._count = 0
        self._moves: list[Move] = []

    def made(self, folder: Folder, name: bytes) -> None:
        """Record a new directory entry."""
        self._moves.append(Move(folder, name))

    def move(self, folder: Folder, name: bytes, to: Folder, new: bytes) -> None:
        """Rename an entry; the new name must not exist."""
        os.rename(name, new, src_dir_fd=folder.descriptor, dst_dir_fd=to.descriptor)
        self._moves.append(Move(to, new, folder, name))

    def delete(self, folder: Folder, name: bytes) -> None:
        """Delete a file or an empty folder, reversibly."""
        self._count += 1
        self.move(folder, name, self._deleted, str(self._count).encode())

    def journaled(self) -> None:
        """Record a journal commit, which makes these changes permanent."""
        for folder, name, *_ in self._moves:
            if folder is self._deleted:
                _remove(folder, name)
        self._moves.clear()

    def take_back(self) -> int:
        """Undo all uncommitted changes; return how many there were."""
        for folder, name, old_folder, old_name in reversed(self._moves):
            if old_folder is None:
                _remove(folder, name)
            else:
                current_fd, old_fd = folder.descriptor, old_folder.descriptor
                os.rename(name, old_name, src_dir_fd=current_fd, dst_dir_fd=old_fd)
        count = len(self._moves)
        self._moves.clear()
        return count

    def close(self) -> None:
        """Permanently remove the deleted files."""
        os.close(self._deleted.descriptor)
        shutil.rmtree(self._kept)


def _remove(folder: Folder, name: bytes) -> None:
    try:
        os.unlink(name, dir_fd=folder.descriptor)
    except IsADirectoryError:
        os.rmdir(name, dir_fd=folder.descriptor)
