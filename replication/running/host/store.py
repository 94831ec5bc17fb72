"""A node's storage: an append-only log of commits on disk, and ordered maps in memory.

Writes are buffered in memory and reach the file in commits: one ``sync`` writes and syncs
everything appended so far (group commit). The offset of the last sync is tracked, so that a node
without a simulated disk can imitate a power loss by truncating the file there. (Killing the process
alone loses nothing: the page cache survives it.) Compaction occasionally rewrites the log with only
the live data. The maps hold small values themselves, and of large ones only the position in the
file, so a snapshot on disk takes no memory. ``store_format`` describes the file.
"""

import fcntl
import logging
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from threading import Lock, Thread
from time import monotonic

from replication.errors import ConfigError, CorruptStore, is_disk_full
from replication.protocol import Put, Write
from replication.running.host.config import STORE_MARKER_FILE, SYNC_ALWAYS
from replication.running.host.disk_fault import DiskFault
from replication.running.host.sorted_map import Extent, SortedMap, StoredValue
from replication.running.host.store_compaction import (
    COMPACTION_UNSYNCED_BYTES_MAX,
    Compaction,
    free_file,
    require_free_space,
)
from replication.running.host.store_format import (
    EXTENT_BYTES_MIN,
    FRAME_HEADER_BYTES,
    HEADER_BYTES,
    SPACES_MAX,
    Payload,
    encode_erase_record,
    encode_file_header,
    encode_put_header,
    encode_space_record,
    join_parts,
    read_value,
    recover_log,
    write_all,
    write_frame,
)

log = logging.getLogger("replication.running.host")

COMPACTION_BYTES_MIN = 4 * 1024 * 1024  # below this a log is read in milliseconds anyway
# A log is compacted at a multiple of its live data, so rewriting it copies less than it frees. Each
# file draws its multiple from this range, because replicas of the same data grow at the same rate.
COMPACTION_GROWTH_RANGE = (2.25, 3.25)
# Without clients, compaction delays no request, so it is worthwhile for less garbage.
IDLE_GARBAGE_BYTES_MIN = 256 * 1024
IDLE_GARBAGE_FRACTION = 0.25
# The wait after a failed compaction doubles from the first of these to the second.
COMPACTION_RETRY_S_MIN = 5
COMPACTION_RETRY_S_MAX = 300


class Store:
    """A node's durable key-value storage, made of named ordered maps called spaces.

    It implements ``protocol.Saved``. Writes are durable once ``sync`` has returned.

    ``append``, reads and ``begin_compaction`` run on the thread that owns the core; ``sync`` and
    ``compact_step`` on one other thread, or on the same one. An OSError from any of them makes the
    store unusable: after a failed sync the state of the disk is unknown. A compaction that cannot
    write its copy raises nothing, because the log is intact. It is abandoned, and due again later.
    """

    def __init__(
        self, path: Path, sync_mode: str = SYNC_ALWAYS, compaction_bytes_min: int | None = None
    ) -> None:
        """Open or create the log at ``path`` and read it.

        Raises CorruptStore when the middle of the log is damaged, ConfigError when another process
        holds it.
        """
        self._path = path
        self._fsync = sync_mode == SYNC_ALWAYS
        self._compaction_bytes_min = compaction_bytes_min or COMPACTION_BYTES_MIN
        self._pending: list[bytes] = []
        self._pending_extents: list[tuple[Extent, int]] = []  # with their indexes in _pending
        self._pending_lock = Lock()  # guards _pending and appended against the syncing thread
        self._file_lock = Lock()  # guards the file's end; held while writing, not while syncing
        self._compaction: Compaction | None = None
        self._compaction_retry_s = COMPACTION_RETRY_S_MIN
        self._next_compaction_s = 0.0  # on the monotonic clock
        self._has_lost_power = False  # after a simulated power loss: nothing reaches the file
        self.fault = DiskFault()  # the injected disk fault, normally inactive
        self.appended = 0  # batches, since the store was opened
        self._begun_batch = 0  # the last one that may have changed the maps
        self._written_batch = 0
        self._folder_fd = _lock_folder(path.parent)
        self._check_log_not_lost()
        self._fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        try:
            self._recover()
        except BaseException:
            self.abandon()
            raise

    def _check_log_not_lost(self) -> None:
        """Raise CorruptStore if the log is missing or empty although the node once had one.

        A node that silently restarted empty would have forgotten its votes and acknowledgements.
        """
        size = self._path.stat().st_size if self._path.exists() else 0
        if size < HEADER_BYTES and self._path.with_name(STORE_MARKER_FILE).exists():
            os.close(self._folder_fd)
            state = "is empty" if self._path.exists() else "is missing"
            raise CorruptStore(f"{self._path} {state}, but this node has stored data before")

    def _recover(self) -> None:
        self._path.with_suffix(".new").unlink(missing_ok=True)  # from an unfinished compaction
        try:
            with self._path.open("rb") as file:
                recovered = recover_log(file)
        except CorruptStore as error:
            raise CorruptStore(f"{self._path}: {error}") from None
        self.torn_bytes = recovered.torn_bytes
        self._spaces, self._space_numbers = recovered.spaces, recovered.space_numbers
        self._salt, self.stored_bytes = recovered.salt, recovered.end_offset
        self.recovered_records = sum(len(space.values) for space in self._spaces.values())
        if recovered.torn_bytes:
            os.ftruncate(self._fd, recovered.end_offset)
        if not recovered.salt:
            self._salt = os.urandom(8)
            self.stored_bytes = HEADER_BYTES
            write_all(self._fd, encode_file_header(self._salt), 0)
        # The previous process's writes may not be on disk yet, and this one will rely on them.
        os.fsync(self._fd)
        self._path.with_name(STORE_MARKER_FILE).touch()
        os.fsync(self._folder_fd)
        self.synced_bytes = self.stored_bytes  # the size that would survive a power loss

    def get(self, space: str, key: bytes) -> bytes | None:
        """Return the latest value of ``key``, even if not synced yet, or None if it is missing."""
        pairs = self._spaces.get(space)
        value = None if pairs is None else pairs.values.get(key)
        return None if value is None else self._read(value)

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        """Yield the key-value pairs of ``space`` in key order. Do not append while iterating."""
        pairs = self._spaces.get(space)
        if pairs is not None:
            for key, value in pairs.scan():
                yield key, self._read(value)

    def _read(self, value: StoredValue) -> bytes:
        if isinstance(value, bytes):
            return value
        with self._file_lock:
            return read_value(self._fd, value)

    def append(self, writes: Sequence[Write]) -> int:
        """Apply ``writes`` in memory as one atomic batch; return the batch's number (from 1).

        The batch is not durable until ``sync`` is called.
        """
        parts: list[bytes] = []
        extents: list[tuple[Extent, int]] = []
        self._begun_batch = self.appended + 1
        name = None
        for write in writes:
            if write.space != name:
                name = write.space
                space = self._spaces.get(name) or self._define_space(name, parts)
                number = self._space_numbers[name]
            if isinstance(write, Put):
                key, value = write.key, write.value
                parts += (encode_put_header(number, key, value), key, value)
                if len(value) < EXTENT_BYTES_MIN:
                    space.put(key, value)
                else:
                    extent = Extent(value)
                    extents.append((extent, len(parts) - 1))
                    space.put(key, extent)
            else:
                parts.append(encode_erase_record(number, write.start, write.end))
                space.erase(write.start, write.end)
        with self._pending_lock:
            for extent, index in extents:
                self._pending_extents.append((extent, len(self._pending) + index))
            self._pending += parts
            self.appended += 1
        return self.appended

    def _define_space(self, name: str, parts: list[bytes]) -> SortedMap:
        number = len(self._space_numbers)
        assert number < SPACES_MAX, "too many spaces: use a few spaces with many keys"
        parts.append(encode_space_record(number, name))
        self._space_numbers[name] = number
        self._spaces[name] = SortedMap()
        return self._spaces[name]

    def sync(self) -> int:
        """Write all appended batches to the log file, and return the last batch's number.

        The batches form one atomic commit. The file is synced unless the sync mode is "off".
        """
        with self._file_lock:
            with self._pending_lock:
                parts, self._pending = self._pending, []
                extents, self._pending_extents = self._pending_extents, []
                sequence = self.appended
            if self._has_lost_power:
                return sequence
            if parts:
                self.fault.on_write()
                self._write_commit(join_parts(parts, extents))
            self._written_batch = sequence
            end = self.stored_bytes
        if self._fsync and end > self.synced_bytes:
            self.fault.on_sync()
            os.fdatasync(self._fd)
            self.synced_bytes = end
        return sequence

    def _write_commit(self, payload: Payload) -> None:
        frame_offset = self.stored_bytes
        try:
            size = write_frame(self._fd, self._salt, frame_offset, payload.data)
        except OSError as error:
            if self._compaction is None or not is_disk_full(error):
                raise
            # The copy may have taken the last space. Unlike a sync, a write can be repeated.
            self._compaction.cancel()
            size = write_frame(self._fd, self._salt, frame_offset, payload.data)
        self.stored_bytes += size
        for extent, offset in payload.extents:
            extent.mark_written(frame_offset + FRAME_HEADER_BYTES + offset)
        if self._compaction is not None:
            self._compaction.add_commit(payload)

    @property
    def _live_bytes(self) -> int:
        return sum(space.live_bytes for space in self._spaces.values())

    @property
    def _may_compact(self) -> bool:
        return self._compaction is None and monotonic() >= self._next_compaction_s

    @property
    def compaction_due(self) -> bool:
        if not self._may_compact or self.stored_bytes < self._compaction_bytes_min:
            return False
        low, high = COMPACTION_GROWTH_RANGE
        growth = low + (high - low) * self._salt[0] / 255
        return self.stored_bytes > growth * self._live_bytes

    @property
    def idle_compaction_due(self) -> bool:
        """Whether a node that has stopped writing should compact its log."""
        garbage_bytes_min = max(IDLE_GARBAGE_BYTES_MIN, IDLE_GARBAGE_FRACTION * self.stored_bytes)
        garbage_bytes = self.stored_bytes - self._live_bytes
        return self._may_compact and garbage_bytes >= garbage_bytes_min

    @property
    def is_compaction_behind(self) -> bool:
        return self._compaction is not None and self._compaction.is_behind

    def begin_compaction(self) -> bool:
        """Create a new log, which ``compact_step`` fills while commits continue.

        Returns False if it cannot be created.
        """
        assert self._compaction is None, "one compaction at a time"
        new_log = self._path.with_suffix(".new")
        try:
            require_free_space(self._folder_fd, self._live_bytes)
            self._compaction = Compaction(new_log, self._fd, self._space_numbers, self._spaces)
        except OSError as error:
            self._postpone_compaction(error)
            return False
        return True

    def _postpone_compaction(self, error: OSError) -> None:
        wait_s = self._compaction_retry_s
        log.warning("compaction=abandoned retry_s=%d detail=%r", wait_s, str(error))
        self._next_compaction_s = monotonic() + wait_s
        self._compaction_retry_s = min(2 * wait_s, COMPACTION_RETRY_S_MAX)

    def compact_step(self) -> bool:
        """Do a few milliseconds of the compaction; return True when it is complete or abandoned.

        It cannot complete until the batches that were appended meanwhile are synced. Raises
        CorruptStore if a large value in the old log is damaged.
        """
        rewrite = self._compaction
        assert rewrite is not None, "begin_compaction comes first"
        try:
            return self._advance_compaction(rewrite)
        except OSError as error:
            if rewrite.may_be_renamed:
                raise
            self._postpone_compaction(error)
            with self._file_lock:
                rewrite.abandon()
                self._compaction = None
            return True

    def _advance_compaction(self, rewrite: Compaction) -> bool:
        try:
            has_caught_up = rewrite.copy_step()
        except CorruptStore:
            # A simulated power loss truncates the old log.
            if self._has_lost_power:
                return True
            raise
        if has_caught_up or rewrite.end - rewrite.synced_bytes >= COMPACTION_UNSYNCED_BYTES_MAX:
            rewrite.sync()
        if not has_caught_up:
            return False
        if rewrite.last_batch is None:
            rewrite.last_batch = self._begun_batch
        with self._file_lock:
            if self._has_lost_power:
                return True
            if self._written_batch < rewrite.last_batch:
                return False
            rewrite.copy_remaining_commits()
            if self._fsync:
                rewrite.sync()
            rewrite.rename(self._path)
            old_fd = self._fd
            self._fd, self._salt, self.stored_bytes = rewrite.fd, rewrite.salt, rewrite.end
            self.synced_bytes = rewrite.synced_bytes
            for extent, offset in rewrite.moved_extents:
                extent.offset = offset
            self._compaction = None
        os.fsync(self._folder_fd)
        self._compaction_retry_s = COMPACTION_RETRY_S_MIN
        try:
            Thread(target=free_file, args=(old_fd,), name="free", daemon=True).start()
        except RuntimeError:
            # The process has reached its limit of threads.
            os.close(old_fd)
        return True

    def lose_power(self, torn: Random | None) -> tuple[int, int]:
        """Simulate power loss: discard unsynced writes, and write nothing from now on.

        Returns how many unsynced bytes were lost and how many were kept. If ``torn`` is given, it
        picks a random prefix of the unsynced bytes to keep, which may end inside a frame.
        """
        with self._file_lock:
            self._has_lost_power = True
            with self._pending_lock:
                unwritten = sum(map(len, self._pending))
            unsynced = self.stored_bytes - self.synced_bytes
            kept = 0 if torn is None else torn.randrange(unsynced + 1)
            os.ftruncate(self._fd, self.synced_bytes + kept)
        return unsynced - kept + unwritten, kept

    def close(self) -> None:
        """Sync all appended writes, whatever the sync mode, and close the files.

        A compaction under way is dropped.
        """
        self.sync()
        os.fdatasync(self._fd)
        self.abandon()

    def abandon(self) -> None:
        """Close the files as a crash would: writes appended and not synced are lost."""
        if self._compaction is not None:
            self._compaction.abandon()
            self._compaction = None
        os.close(self._fd)
        os.close(self._folder_fd)


def _lock_folder(folder: Path) -> int:
    # Lock the folder, because compaction replaces the file. Process exit releases the lock.
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(descriptor)
        raise ConfigError([f"{folder} is in use by another process"]) from None
    return descriptor
