"""A node's storage: an append-only log of commits on disk, and ordered maps in memory.

Writes are buffered in memory and reach the file in commits: one ``sync`` writes and syncs
everything appended so far (group commit). The offset of the last sync is tracked, so that a node
without a simulated disk can imitate a power loss by truncating the file there. (Killing the process
alone loses nothing: the page cache survives it.) Compaction occasionally rewrites the log with only
the live data. The maps hold small values themselves, and of large ones only the position in the
file, so a snapshot on disk takes no memory.

    file    = header frame*
    header  = magic (8 bytes) salt (8) checksum of both (u32)
    frame   = marker (4) length (u32) checksum (u32) payload        little-endian
    payload = record*
    record  = kind (u8) space (u8) size of a (u32) size of b (u32) a b

A frame holds one commit and is atomic. Its checksum also covers the file's salt and the frame's
offset, so that a stale frame, or a copy of one inside a client's value, is never accepted as valid.
"""

import errno
import fcntl
import os
import struct
import time
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from threading import Condition, Lock, Thread
from typing import BinaryIO, NamedTuple
from zlib import crc32

from replication.errors import ConfigError, CorruptStore
from replication.host.config import STORE_MARKER_FILE, SYNC_ALWAYS
from replication.host.sorted_map import RECORD_OVERHEAD_BYTES, Extent, SortedMap, StoredValue
from replication.protocol import Put, Write

EXTENT_BYTES_MIN = 16 * 1024  # smaller values stay in memory


class DiskFault:
    """An injected disk fault that slows or stalls syncs, or fails writes as a full disk does.

    The event loop's thread sets the fault; it takes effect on the disk thread.
    """

    def __init__(self) -> None:
        self.slow_ns = 0
        self.stalled = False
        self.full = False
        self.syncs_slowed = 0
        self.syncs_stalled = 0
        self.refused_write = False
        self._changed = Condition()

    def set(self, *, slow_ns: int, stalled: bool, full: bool) -> None:
        """Replace the active fault; a blocked sync may resume at once."""
        with self._changed:
            self.slow_ns, self.stalled, self.full = slow_ns, stalled, full
            self._changed.notify_all()

    def on_write(self) -> None:
        """Raise OSError (ENOSPC) if a full disk is being simulated. Call it before each write."""
        with self._changed:  # locked, so the caller of set() learns whether a write failed
            if self.full:
                self.refused_write = True
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), "injected disk fault")

    def on_sync(self) -> None:
        """Block the calling thread for as long as the injected fault slows or stalls a sync."""
        if not (self.slow_ns or self.stalled):
            return
        with self._changed:
            if self.slow_ns:
                self.syncs_slowed += 1
                until_ns = time.monotonic_ns() + self.slow_ns
                while self.slow_ns and (left_ns := until_ns - time.monotonic_ns()) > 0:
                    self._changed.wait(left_ns / 1e9)
            if self.stalled:
                self.syncs_stalled += 1
                self._changed.wait_for(lambda: not self.stalled)


MAGIC = b"replog\x00\x01"  # the last byte is the format
HEADER_BYTES = 20
MARKER = b"\xf7fr\x01"
SPACES_MAX = 256

_FRAME = struct.Struct("<4sII")
_CHECKSUM_PREFIX = struct.Struct("<8sQI")
_RECORD = struct.Struct("<BBII")
_PUT, _ERASE, _ERASE_TO_LAST, _DEFINE_SPACE = 1, 2, 3, 4
_MALFORMED_RECORD_ERRORS = (struct.error, KeyError, ValueError)  # KeyError: an undefined space

assert _RECORD.size == RECORD_OVERHEAD_BYTES


def encode_file_header(salt: bytes) -> bytes:
    assert len(salt) == 8
    return MAGIC + salt + crc32(MAGIC + salt).to_bytes(4, "little")


def encode_frame(salt: bytes, offset: int, payload: bytes) -> bytes:
    """Return ``payload`` with a length and checksum header, for writing at file ``offset``."""
    return _FRAME.pack(MARKER, len(payload), _checksum(salt, offset, payload)) + payload


def encode_put_header(space: int, key: bytes, value: bytes) -> bytes:
    """Return the header of a record that the caller completes with the key and the value."""
    return _RECORD.pack(_PUT, space, len(key), len(value))


def encode_erase_record(space: int, start: bytes, end: bytes | None) -> bytes:
    """Return a record that deletes the keys in [start, end), or all from ``start`` on."""
    if end is None:
        return _RECORD.pack(_ERASE_TO_LAST, space, len(start), 0) + start
    return _RECORD.pack(_ERASE, space, len(start), len(end)) + start + end


def encode_space_record(space: int, name: str) -> bytes:
    """Return a log record that assigns the number ``space`` to the map called ``name``.

    It must be written before the first record that uses the number.
    """
    encoded = name.encode()
    return _RECORD.pack(_DEFINE_SPACE, space, len(encoded), 0) + encoded


def _checksum(salt: bytes, offset: int, payload: bytes) -> int:
    return crc32(payload, crc32(_CHECKSUM_PREFIX.pack(salt, offset, len(payload))))


@dataclass(slots=True)
class RecoveredLog:
    """The key-value maps read back from a store log, and where its valid data ends."""

    salt: bytes = b""  # empty: the header is incomplete, start a new file
    spaces: dict[str, SortedMap] = field(default_factory=dict)
    # The number by which records name each space.
    space_numbers: dict[str, int] = field(default_factory=dict)
    end_offset: int = 0  # offset after the last complete frame
    torn_bytes: int = 0  # after ``end_offset``: a commit that a crash interrupted


def recover_log(file: BinaryIO) -> RecoveredLog:
    """Read a store log file frame by frame, and return the key-value maps that it holds.

    A commit is written only after the previous one was synced, so a crash can tear only the last
    frame: it is skipped and counted in ``torn_bytes``. A bad frame followed by a good one means
    that durable data is damaged, and raises CorruptStore. (With sync off, power loss can look the
    same; acknowledged data is lost then too.) Damage to the very last frame looks like a torn write
    and is treated as one.
    """
    file_bytes = file.seek(0, os.SEEK_END)
    file.seek(0)
    salt = _read_salt(file)
    if not salt:
        return RecoveredLog(torn_bytes=file_bytes)
    recovered = RecoveredLog(salt=salt, end_offset=HEADER_BYTES)
    names: dict[int, str] = {}
    while (payload := _read_frame(file, file_bytes, salt, recovered.end_offset)) is not None:
        try:
            _apply_records(payload, recovered, names)
        except _MALFORMED_RECORD_ERRORS:
            raise CorruptStore(
                f"the frame at offset {recovered.end_offset} has a valid checksum, but a "
                "malformed record"
            ) from None
        recovered.end_offset += _FRAME.size + len(payload)
    recovered.torn_bytes = file_bytes - recovered.end_offset
    if recovered.torn_bytes:
        _raise_if_valid_frame_follows_damage(file, file_bytes, recovered)
    return recovered


def _read_salt(file: BinaryIO) -> bytes:
    """Check the file's header and return its salt; empty if a crash interrupted its creation."""
    header = file.read(HEADER_BYTES)
    if not any(header) and not file.read().strip(b"\0"):
        return b""
    if len(header) < HEADER_BYTES:
        if not MAGIC.startswith(header[: len(MAGIC)]):
            raise CorruptStore("invalid header: the file is not a store log")
        return b""
    if header.startswith(MAGIC[:-1]) and header[len(MAGIC) - 1] > MAGIC[-1]:
        raise CorruptStore(
            f"the store was written by a newer version in format {header[len(MAGIC) - 1]}: "
            "upgrade this program to read it"
        )
    salt = header[len(MAGIC) : len(MAGIC) + 8]
    if header != encode_file_header(salt):
        raise CorruptStore("invalid header: the file is damaged or is not a store log")
    return salt


def _read_frame(file: BinaryIO, file_bytes: int, salt: bytes, offset: int) -> bytes | None:
    """Return the payload of the frame at ``offset``, or None if it is truncated or corrupt."""
    if offset + _FRAME.size > file_bytes:
        return None
    file.seek(offset)
    marker, length, checksum = _FRAME.unpack(file.read(_FRAME.size))
    if marker != MARKER or offset + _FRAME.size + length > file_bytes:
        return None
    payload = file.read(length)
    return payload if _checksum(salt, offset, payload) == checksum else None


def _raise_if_valid_frame_follows_damage(
    file: BinaryIO, file_bytes: int, recovered: RecoveredLog
) -> None:
    file.seek(recovered.end_offset)
    rest = file.read()
    found = rest.find(MARKER, 1)
    while found != -1:
        candidate = recovered.end_offset + found
        if _read_frame(file, file_bytes, recovered.salt, candidate) is not None:
            raise CorruptStore(
                f"the frame at offset {recovered.end_offset} is corrupt, but the one at "
                f"{candidate} is valid, so data that was already synced is damaged"
            )
        found = rest.find(MARKER, found + 1)


def _apply_records(payload: bytes, recovered: RecoveredLog, names: dict[int, str]) -> None:
    """Replay the records of one log frame into ``recovered``.

    Raises one of ``_MALFORMED_RECORD_ERRORS`` if the frame has something other than records.
    """
    offset, size = 0, len(payload)
    while offset < size:
        kind, number, a_size, b_size = _RECORD.unpack_from(payload, offset)
        middle = offset + _RECORD.size + a_size
        a = payload[offset + _RECORD.size : middle]
        offset = middle + b_size
        if offset > size:
            raise ValueError("the record is longer than its frame")
        if kind == _PUT:
            data = payload[middle:offset]
            value: StoredValue = data
            if b_size >= EXTENT_BYTES_MIN:
                value = Extent(data)
                value.mark_written(recovered.end_offset + _FRAME.size + middle)
            recovered.spaces[names[number]].put(a, value)
        elif kind == _ERASE:
            recovered.spaces[names[number]].erase(a, payload[middle:offset])
        elif kind == _ERASE_TO_LAST:
            recovered.spaces[names[number]].erase(a, None)
        elif kind == _DEFINE_SPACE:
            names[number] = a.decode()
            recovered.spaces.setdefault(names[number], SortedMap())
            recovered.space_numbers[names[number]] = number
        else:
            raise CorruptStore(f"unknown record kind {kind}; was it written by a newer release?")


def _read_value(descriptor: int, value: StoredValue) -> bytes:
    """Return the bytes of a value of the log at ``descriptor``; raise CorruptStore if damaged."""
    if isinstance(value, bytes):
        return value
    data = value.unwritten
    if data is None:
        data = os.pread(descriptor, value.size, value.offset)
        if crc32(data) != value.checksum:
            raise CorruptStore(f"the value at offset {value.offset} of the store log is corrupt")
    return data


class _Payload(NamedTuple):
    """The records of one frame, and the offsets of the large values within them."""

    data: bytes
    extents: list[tuple[Extent, int]]


def _join_parts(parts: list[bytes], extents: list[tuple[Extent, int]]) -> _Payload:
    """Join records to a payload. ``extents`` has the index in ``parts`` of each large value."""
    offsets, offset, counted = [], 0, 0
    for extent, index in extents:
        offset += sum(map(len, parts[counted:index]))
        counted = index
        offsets.append((extent, offset))
    return _Payload(b"".join(parts), offsets)


# Written between two syncs of the log: about a millisecond of work.
COMPACTION_STEP_BYTES = 256 * 1024
# Encoding a record takes as long as copying this many bytes.
_RECORD_COST_BYTES = 256
# Commits wait while the new log is synced, so no sync may have more than this to write.
COMPACTION_UNSYNCED_BYTES_MAX = 2 * 1024 * 1024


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
        self.salt = os.urandom(8)
        self.end = HEADER_BYTES
        self.synced_bytes = 0
        self.moved_extents: list[tuple[Extent, int]] = []  # with their offsets in the new log
        self._tail: deque[_Payload] = deque()  # the commits made since it began
        self._committed_bytes = 0
        self._matched_bytes = 0  # of those, the bytes that earlier steps have made up for
        live = [(name, numbers[name], space) for name, space in spaces.items()]
        self._payloads = _chunk_live_pairs(old_fd, live)
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o644)
        os.pwrite(self.fd, encode_file_header(self.salt), 0)

    def add_commit(self, payload: _Payload) -> None:
        self._tail.append(payload)
        self._committed_bytes += len(payload.data)

    def copy_step(self) -> bool:
        """Copy some live pairs, or after them some commits; return whether the log has caught up.

        A step grows by twice the bytes committed since the last one, so no load outruns it.
        """
        unmatched_bytes = self._committed_bytes - self._matched_bytes
        self._matched_bytes += unmatched_bytes
        extra_end = self.end + 2 * unmatched_bytes
        for payload in self._payloads:
            self._write(payload)
            if self.end >= extra_end:
                return False
        while self._tail and self.end < extra_end + COMPACTION_STEP_BYTES:
            self._write(self._tail.popleft())
        return not self._tail

    def copy_remaining_commits(self) -> None:
        while self._tail:
            self._write(self._tail.popleft())

    def _write(self, payload: _Payload) -> None:
        for extent, offset in payload.extents:
            self.moved_extents.append((extent, self.end + _FRAME.size + offset))
        self.end += _write_frame(self.fd, self.salt, self.end, payload.data)

    def sync(self) -> None:
        if self.synced_bytes < self.end:
            os.fsync(self.fd)
            self.synced_bytes = self.end

    def abandon(self) -> None:
        os.close(self.fd)
        self.path.unlink(missing_ok=True)


def _chunk_live_pairs(old_fd: int, live: list[tuple[str, int, SortedMap]]) -> Iterator[_Payload]:
    """Encode the live pairs as log payloads of at most about ``COMPACTION_STEP_BYTES``."""
    parts: list[bytes] = []
    extents: list[tuple[Extent, int]] = []
    size = 0
    for name, number, pairs in live:
        parts.append(encode_space_record(number, name))
        for key, value in pairs.scan():
            data = _read_value(old_fd, value)
            parts += (encode_put_header(number, key, data), key, data)
            if isinstance(value, Extent):
                extents.append((value, len(parts) - 1))
            size += _RECORD_COST_BYTES + len(key) + len(data)
            if size >= COMPACTION_STEP_BYTES:
                yield _join_parts(parts, extents)
                parts, extents, size = [], [], 0
    if parts:
        yield _join_parts(parts, extents)


COMPACTION_BYTES_MIN = 4 * 1024 * 1024  # below this a log is read in milliseconds anyway
# A log is compacted at a multiple of its live data, so rewriting it copies less than it frees. Each
# file draws its multiple from this range, because replicas of the same data grow at the same rate.
COMPACTION_GROWTH_RANGE = (2.25, 3.25)
# Without clients, compaction delays no request, so it is worthwhile for less garbage.
IDLE_GARBAGE_BYTES_MIN = 256 * 1024
IDLE_GARBAGE_FRACTION = 0.25


class Store:
    """A node's durable key-value storage, made of named ordered maps called spaces.

    It implements ``protocol.Saved``. Writes are durable once ``sync`` has returned.

    ``append``, reads and ``begin_compaction`` run on the thread that owns the core; ``sync`` and
    ``compact_step`` on one other thread, or on the same one. An OSError from any of them makes the
    store unusable: after a failed sync the state of the disk is unknown.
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
            _write_all(self._fd, encode_file_header(self._salt), 0)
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
            return _read_value(self._fd, value)

    def append(self, writes: Sequence[Write]) -> int:
        """Apply ``writes`` in memory as one atomic batch; return the batch's number (from 1).

        The batch is not durable until ``sync`` is called.
        """
        parts: list[bytes] = []
        extents: list[tuple[Extent, int]] = []
        self._begun_batch = self.appended + 1
        name, pack_header = None, _RECORD.pack
        for write in writes:
            if write.space != name:
                name = write.space
                space = self._spaces.get(name) or self._define_space(name, parts)
                number = self._space_numbers[name]
            if isinstance(write, Put):
                key, value = write.key, write.value
                parts += (pack_header(_PUT, number, len(key), len(value)), key, value)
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
                self._write_commit(_join_parts(parts, extents))
            self._written_batch = sequence
            end = self.stored_bytes
        if self._fsync and end > self.synced_bytes:
            self.fault.on_sync()
            os.fdatasync(self._fd)
            self.synced_bytes = end
        return sequence

    def _write_commit(self, payload: _Payload) -> None:
        frame_offset = self.stored_bytes
        self.stored_bytes += _write_frame(self._fd, self._salt, frame_offset, payload.data)
        for extent, offset in payload.extents:
            extent.mark_written(frame_offset + _FRAME.size + offset)
        if self._compaction is not None:
            self._compaction.add_commit(payload)

    @property
    def _live_bytes(self) -> int:
        return sum(space.live_bytes for space in self._spaces.values())

    @property
    def compaction_due(self) -> bool:
        if self._compaction is not None or self.stored_bytes < self._compaction_bytes_min:
            return False
        low, high = COMPACTION_GROWTH_RANGE
        growth = low + (high - low) * self._salt[0] / 255
        return self.stored_bytes > growth * self._live_bytes

    @property
    def idle_compaction_due(self) -> bool:
        """Whether a node that has stopped writing should compact its log."""
        garbage_bytes_min = max(IDLE_GARBAGE_BYTES_MIN, IDLE_GARBAGE_FRACTION * self.stored_bytes)
        garbage_bytes = self.stored_bytes - self._live_bytes
        return self._compaction is None and garbage_bytes >= garbage_bytes_min

    def begin_compaction(self) -> None:
        """Create a new log, which ``compact_step`` fills while commits continue."""
        assert self._compaction is None, "one compaction at a time"
        new_log = self._path.with_suffix(".new")
        self._compaction = Compaction(new_log, self._fd, self._space_numbers, self._spaces)

    def compact_step(self) -> bool:
        """Do a few milliseconds of the compaction; return True when it is complete.

        It cannot complete until the batches that were appended meanwhile are synced. Raises
        CorruptStore if a large value in the old log is damaged.
        """
        rewrite = self._compaction
        assert rewrite is not None, "begin_compaction comes first"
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
            os.rename(rewrite.path, self._path)
            old_fd = self._fd
            self._fd, self._salt, self.stored_bytes = rewrite.fd, rewrite.salt, rewrite.end
            self.synced_bytes = rewrite.synced_bytes
            for extent, offset in rewrite.moved_extents:
                extent.offset = offset
            self._compaction = None
        os.fsync(self._folder_fd)
        # Closing the old log frees its blocks and cached pages, in time proportional to its size.
        Thread(target=os.close, args=(old_fd,), name="close", daemon=True).start()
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


def _write_frame(descriptor: int, salt: bytes, offset: int, payload: bytes) -> int:
    """Write ``payload`` as a frame at ``offset``; return the frame's size in bytes."""
    framed = encode_frame(salt, offset, payload)
    _write_all(descriptor, framed, offset)
    return len(framed)


def _write_all(descriptor: int, data: bytes, offset: int) -> None:
    written = os.pwrite(descriptor, data, offset)
    while written < len(data):
        written += os.pwrite(descriptor, data[written:], offset + written)
