"""Block allocation on a simulated disk: which blocks each file has, and how many are free."""

import errno
import os

from replication.addons.engines.disk.fuse import BLOCK

SECTOR = 512  # the unit of st_blocks


class BlockMap:
    """The allocated blocks of one file, and those among them that have been written.

    Both are bit sets, indexed by block number. A block from fallocate(2) is allocated but
    unwritten; a hole is neither.
    """

    def __init__(self, descriptor: int) -> None:
        """Read the allocation of a file from the underlying file system."""
        self._written = _data_blocks(descriptor)
        status = os.fstat(descriptor)
        allocated_bytes = status.st_blocks * SECTOR
        # lseek(2) reports preallocated blocks as holes, but st_blocks includes them.
        has_holes = allocated_bytes < status.st_size
        self._allocated = self._written | (0 if has_holes else _overlapping(0, allocated_bytes))

    def missing_count(self, start: int, end: int) -> int:
        """Return how many blocks of the byte range [start, end) are not allocated."""
        return (_overlapping(start, end) & ~self._allocated).bit_count()

    def writable_end(self, start: int, end: int, free_blocks: int) -> int:
        """Return how far a write of [start, end) gets if it can allocate ``free_blocks``."""
        missing = _overlapping(start, end) & ~self._allocated
        if missing.bit_count() <= free_blocks:
            return end
        for _ in range(free_blocks):
            missing &= missing - 1  # clears the lowest bit
        return max(start, ((missing & -missing).bit_length() - 1) * BLOCK)

    def is_written(self, start: int, end: int) -> bool:
        """Return whether every block of the byte range [start, end) has been written before."""
        return not _overlapping(start, end) & ~self._written

    def write(self, start: int, end: int) -> None:
        """Record a write to the byte range [start, end)."""
        self.allocate(start, end)
        self._written |= _overlapping(start, end)

    def allocate(self, start: int, end: int) -> None:
        """Record that the byte range [start, end) is allocated."""
        self._allocated |= _overlapping(start, end)

    def zero(self, start: int, end: int) -> None:
        """Record that the whole blocks within the byte range [start, end) are unwritten again."""
        self._written &= ~_contained(start, end)

    def release(self, start: int, end: int | None = None) -> int:
        """Free the whole blocks within the byte range [start, end); return how many were freed.

        Without ``end``, the range includes all blocks after ``start``.
        """
        last = self._allocated.bit_length() * BLOCK
        freed = self._allocated & _contained(start, last if end is None else min(end, last))
        self._allocated &= ~freed
        self._written &= ~freed
        return freed.bit_count()


class FreeSpace:
    """The free blocks of a disk, and the number of operations refused for lack of them."""

    def __init__(self) -> None:
        self.blocks: int | None = None  # None while the disk is not full
        self.refused_count = 0

    def set_full(self, full: bool) -> None:
        """Take away all free blocks, or lift the limit. Filling a full disk changes nothing."""
        self.blocks = (self.blocks or 0) if full else None

    def require(self, count: int) -> None:
        """Raise OSError (ENOSPC) unless ``count`` blocks are free."""
        if self.blocks is not None and count > self.blocks:
            self.refused_count += 1
            raise OSError(errno.ENOSPC, "the disk is full")

    def take(self, count: int) -> None:
        """Allocate ``count`` blocks, or raise OSError (ENOSPC)."""
        self.require(count)
        if self.blocks is not None:
            self.blocks -= count

    def release(self, count: int) -> None:
        """Make ``count`` freed blocks available again."""
        if self.blocks is not None:
            self.blocks += count


def _overlapping(start: int, end: int) -> int:
    """Return the bit set of the blocks that overlap the byte range [start, end)."""
    return _bits(start // BLOCK, -(-end // BLOCK)) if start < end else 0


def _contained(start: int, end: int) -> int:
    """Return the bit set of the blocks that lie entirely within the byte range [start, end)."""
    return _bits(-(-start // BLOCK), end // BLOCK)


def _bits(first: int, stop: int) -> int:
    return (1 << stop) - (1 << first) if first < stop else 0


def _data_blocks(descriptor: int) -> int:
    # A preallocated block counts as data for as long as it is in the page cache.
    os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
    blocks = end = 0
    while True:
        try:
            start = os.lseek(descriptor, end, os.SEEK_DATA)
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
            return blocks
        end = os.lseek(descriptor, start, os.SEEK_HOLE)
        blocks |= _overlapping(start, end)
