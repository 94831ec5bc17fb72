"""Undo records for the file data and directory changes that a power loss discards."""

import errno
import os
import shutil
import tempfile
from pathlib import Path
from random import Random
from typing import NamedTuple

from replication.addons.engines.disk.fuse import BLOCK

BLOCK_LOSS_PROBABILITY = 0.5  # probability that a torn write loses a given block


class FileUndoLog:
    """Saves what is needed to roll one file back to its last durable state.

    The durable file has data up to some offset, and zeros from there to its end. Sizes are in the
    journal, so they may become durable before the data does.
    """

    def __init__(self, descriptor: int, now_s: float) -> None:
        """Start tracking a file that has not changed since its last sync."""
        self.since_s = now_s
        self.written_bytes = 0
        self.changes_layout = False  # if writing the data out changes the file's size or extents
        self._emptied = False
        self.replaces = False  # if it replaces older contents, it is written before the journal
        self._descriptor = descriptor
        self._blocks: dict[int, bytes] = {}  # durable contents of the changed blocks
        self._data_end = self._size = os.fstat(descriptor).st_size
        # The next journal commit makes this end of the data and this size durable.
        self._pending_sizes = self._data_end, self._size

    def save_blocks(self, start: int, end: int) -> None:
        """Save the blocks that are about to change; ``end`` may lie beyond the end of the file."""
        for block in range(start // BLOCK, -(-min(end, self._data_end) // BLOCK)):
            if block not in self._blocks:
                self._blocks[block] = os.pread(self._descriptor, BLOCK, block * BLOCK)

    def resize(self, size: int) -> None:
        """Record that the file is about to be truncated or extended."""
        end = -(-size // BLOCK) * BLOCK
        if end < self._data_end and _has_no_data_after(self._descriptor, end):
            # Logs are often preallocated, and truncated when they are reopened.
            zeros = dict.fromkeys(range(end // BLOCK, -(-self._data_end // BLOCK)), bytes(BLOCK))
            self._blocks = zeros | self._blocks
        self.save_blocks(size, self._data_end)
        self._pending_sizes = min(self._pending_sizes[0], size), size
        self._emptied |= size == 0

    def record_close(self) -> None:
        """Record that the file was closed.

        If the file had been truncated to zero, its new data counts as replacing the old contents.
        Like ext4, the next journal commit then makes that data durable.
        """
        self.replaces |= self._emptied

    def allocate(self, end: int) -> None:
        """Record that the file is extended with zeros to at least ``end``."""
        self._pending_sizes = self._pending_sizes[0], max(self._pending_sizes[1], end)

    def commit_journal(self) -> None:
        """Record a journal commit, which makes the sizes durable."""
        self._data_end, self._size = self._pending_sizes
        for block in [number for number in self._blocks if number * BLOCK >= self._data_end]:
            del self._blocks[block]

    def roll_back(self, torn: Random | None) -> None:
        """Roll the file back to its durable state, as a power loss would.

        If ``torn`` is given, it picks a random part of the unsynced data to survive.
        """
        data, appended = self._data_end, os.fstat(self._descriptor).st_size - self._data_end
        for block, original in self._blocks.items():
            # Truncated blocks are always restored, never torn.
            is_whole = (block + 1) * BLOCK > self._pending_sizes[0]
            if torn is None or is_whole or torn.random() < BLOCK_LOSS_PROBABILITY:
                os.pwrite(self._descriptor, original, block * BLOCK)
        if torn is not None and appended > 0:
            data += torn.randint(0, appended)
        os.ftruncate(self._descriptor, data)
        os.ftruncate(self._descriptor, max(data, self._size))


def _has_no_data_after(descriptor: int, start: int) -> bool:
    try:
        os.lseek(descriptor, start, os.SEEK_DATA)
    except OSError as error:
        return error.errno == errno.ENXIO
    return False


class FolderHandle:
    """A folder identified by an open file descriptor, which stays valid across renames."""

    __slots__ = ("descriptor",)

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor


class DirectoryChange(NamedTuple):
    """The information needed to undo one directory change.

    The change is a rename, or the creation of an entry if ``old_folder`` is None.
    """

    folder: FolderHandle
    name: bytes
    old_folder: FolderHandle | None = None
    old_name: bytes = b""


class DirectoryUndoLog:
    """Records unsynced creations, renames and deletions, so a power loss can undo them."""

    def __init__(self, place: Path) -> None:
        """Create an empty log, with a trash folder in ``place`` that holds deleted files.

        ``place`` must be on the same file system as the files.
        """
        self._trash_path = Path(tempfile.mkdtemp(prefix=".deleted-", dir=place))
        self._trash_folder = FolderHandle(os.open(self._trash_path, os.O_PATH | os.O_CLOEXEC))
        self._count = 0
        self._moves: list[DirectoryChange] = []

    def record_creation(self, folder: FolderHandle, name: bytes) -> None:
        self._moves.append(DirectoryChange(folder, name))

    def move(self, folder: FolderHandle, name: bytes, to: FolderHandle, new: bytes) -> None:
        """Move ``name`` to the name ``new``, which must not exist in ``to``, and log the change."""
        os.rename(name, new, src_dir_fd=folder.descriptor, dst_dir_fd=to.descriptor)
        self._moves.append(DirectoryChange(to, new, folder, name))

    def delete(self, folder: FolderHandle, name: bytes) -> None:
        """Delete a file or an empty folder by moving it to the trash, so it can be restored."""
        self._count += 1
        self.move(folder, name, self._trash_folder, str(self._count).encode())

    def commit_journal(self) -> None:
        """Make all logged directory changes permanent, as a file system journal commit does."""
        for folder, name, *_ in self._moves:
            if folder is self._trash_folder:
                _remove_entry(folder, name)
        self._moves.clear()

    def roll_back(self) -> int:
        """Undo all uncommitted changes; return how many there were."""
        for folder, name, old_folder, old_name in reversed(self._moves):
            if old_folder is None:
                _remove_entry(folder, name)
            else:
                current_fd, old_fd = folder.descriptor, old_folder.descriptor
                os.rename(name, old_name, src_dir_fd=current_fd, dst_dir_fd=old_fd)
        count = len(self._moves)
        self._moves.clear()
        return count

    def close(self) -> None:
        """Permanently remove the deleted files."""
        os.close(self._trash_folder.descriptor)
        shutil.rmtree(self._trash_path)


def _remove_entry(folder: FolderHandle, name: bytes) -> None:
    try:
        os.unlink(name, dir_fd=folder.descriptor)
    except IsADirectoryError:
        os.rmdir(name, dir_fd=folder.descriptor)
